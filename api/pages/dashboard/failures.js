// failures.js - why jobs fail: a queue's retries and dead letters by their reason, and the last reason of a failing queue.
import {askJson, explain, isRefusal} from './ask.js';
import {$, count, el, empty, name, number, show} from './dom.js';
import {peek} from './listing.js';
import {queueLink} from './route.js';
import {showTable} from './table.js';

const READ_AT_ONCE = 500;
const READS = 4; // of each list
const FRESH_MS = 3000; // the lists are not read again sooner
const HOSTS = 3; // that a row names

/** @typedef {{reason: string, jobs: number, dead: number, hosts: Set<string>, list: string, id: string}} Group */

let last = {queue: '', at: 0};

/**
 * The reason without what differs from job to job: the machine, and the job's own text.
 * @param {any} m @returns {{reason: string, host?: string}}
 */
function commonPart(m) {
	const [, what, host, how, said] = /^(exit status \d+|timeout.*?|lost touch with the cluster) on (\S+?)( \(killed by .*?\))?(: .*)?$/s.exec(m.reason) || [];
	const job = m.message.trim();
	/** @param {string} text */
	const withoutJob = (text) => (job && job.length <= text.length
		? text.replace(new RegExp(`(?<!\\w)${job.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')}(?!\\w)`, 'g'), '…') : text);
	return what ? {reason: what + (how || '') + withoutJob(said || ''), host} : {reason: withoutJob(m.reason)};
}

/**
 * Add the failed jobs at the head of a list to their groups.
 * @param {Map<string, Group>} groups @param {string} queue @param {string} list @param {number} wanted the most that it can have
 * @param {Set<string>} seen ids: a retry may be in two lists
 */
async function addList(groups, queue, list, wanted, seen) {
	/** @type {string | undefined} */
	let after;
	for (let i = 0, end = seen.size + wanted; i < READS && seen.size < end; i++) {
		/** @type {{messages: any[], next?: string}} */
		const {messages, next} = await peek({queue, list}, after, READ_AT_ONCE);
		for (const m of messages) {
			if (seen.has(m.id) || (!m.reason && list !== 'dead')) continue;
			const {reason, host} = m.reason ? commonPart(m) : {reason: 'no reason is known', host: undefined};
			const group = groups.get(reason) || {reason, jobs: 0, dead: 0, hosts: new Set(), list, id: m.id};
			groups.set(reason, group);
			seen.add(m.id);
			group.jobs++;
			if (list === 'dead') group.dead++;
			if (host) group.hosts.add(host);
		}
		if (!messages.length) return;
		after = next;
	}
}

/** @param {string} queue @param {Group} g */
function row(queue, g) {
	const hosts = [...g.hosts].slice(0, HOSTS).map((host, i) => [i ? ', ' : ' · on ', name(host)]);
	return el('tr', {},
		el('td', {class: 'text'}, el('span', {class: 'reason'}, name(g.reason)), el('small', {},
			el('a', {href: queueLink(queue, g.list, g.id), 'data-key': `example ${g.reason}`}, `Example: job ${g.id}`),
			hosts, g.hosts.size > HOSTS && ` and ${number(g.hosts.size - HOSTS)} more`)),
		el('td', {class: 'num'}, number(g.jobs)), el('td', {class: 'num'}, number(g.dead)));
}

export function closeFailures() {
	last = {queue: '', at: 0};
	$('failures-part').hidden = true;
}

/** @param {string} queue @param {number} toRetry @param {number} dead */
export async function showFailures(queue, toRetry, dead) {
	if (toRetry + dead === 0) return closeFailures();
	if (last.queue === queue && performance.now() < last.at + FRESH_MS) return;
	const mine = last = {queue, at: performance.now()}, groups = new Map(), seen = new Set();
	let error;
	try {
		await addList(groups, queue, 'delayed', toRetry, seen);
		await addList(groups, queue, 'queued', toRetry - seen.size, seen);
		await addList(groups, queue, 'dead', dead, seen);
	} catch (refusal) {
		error = refusal;
	}
	if (mine !== last) return;

	$('failures-part').hidden = false;
	$('n-failures').textContent = number(toRetry + dead);
	show('failures-read', !error && seen.size < toRetry + dead && `These are the reasons of ${count(seen.size, 'job', 'jobs')}, the first of each list.`);
	if (error) show('failures', empty(`The reasons are not shown: ${explain(error)}.`));
	else showTable('failures', [['Reason', 'text'], ['Jobs', 'num'], ['Dead', 'num']], [...groups.values()].sort((a, b) => b.jobs - a.jobs), (g) => row(queue, g), 0);
}

/** @type {Map<string, {job: string, reason?: string}>} by the name of the queue */
let lastReasons = new Map();

/**
 * Give each problem of a failing queue the `reason` of its job, if the reader may see that. Nothing waits for the
 * answers, which a later call adds.
 * @param {any[]} problems
 */
export function addLastReasons(problems) {
	const known = lastReasons;
	lastReasons = new Map();
	for (const p of problems.filter((problem) => problem.job)) {
		const entry = known.get(p.name) || {job: ''};
		lastReasons.set(p.name, entry);
		p.reason = entry.reason;
		if (entry.job === p.job) continue;
		entry.job = p.job;
		askJson('/queue/show', {queue_name: p.name, id: p.job}).then((m) => { entry.reason = m.reason; }, (error) => {
			if (!isRefusal(error, 403)) entry.job = ''; // ask again next time
		});
	}
}
