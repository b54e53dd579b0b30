// lists.js - what needs attention, queues and locks: first what is stuck, then the largest.
import {breakButton} from './act.js';
import {hasToken, isWritable, urlOf} from './ask.js';
import {chart, chartMinutes, unlistedDepths} from './charts.js';
import {$, age, colour, count, el, empty, machine, name, number, sentence, show, visible, who} from './dom.js';
import {cronLink, queueLink} from './route.js';
import {rewindTables, showTable} from './table.js';

/** @typedef {{kind: string, grave: boolean, name?: string, path?: string, text: string, advice: string, worker?: any, reason?: string, hosts?: {node: number, host: string}[]}} Problem */

/** The text that names must contain, in lower case. */
let find = '';

/** @param {string} text */
export function filterLists(text) {
	find = text;
	rewindTables();
}

/** @param {number} id @param {string} [host] */
const dot = (id, host) => el('span', {class: 'dot', node: id, title: machine({node: id, host}), style: `--node:${colour(id)}`});

// --- what needs attention -------------------------------------------------------------------------

/** @type {Record<string, string>} where the reader finds more */
const places = {lock: '#locks', node: '#cluster', 'periodic job': '#periodic', 'cron job': '#cron'};

/** @param {Problem} p @returns {string | undefined} the cron job that it is about: see ctl/cron/title.c */
const cronJob = (p) => (p.kind === 'cron job' ? /^once-per-cron[./]([^@]+)(@unsent)?$/.exec(p.name || '')?.[1] : undefined);

/** @param {Problem} p */
function place(p) {
	const job = cronJob(p);
	if (job) return cronLink(job);
	return ['queue', 'job', 'dead letters'].includes(p.kind) ? queueLink(p.name || '', p.kind === 'dead letters' ? 'dead' : 'queued') : places[p.kind];
}

/** @param {Problem} p */
const title = (p) => {
	const kind = p.kind[0].toUpperCase() + p.kind.slice(1);
	const job = cronJob(p), copy = p.kind === 'cron job' && /^once-per-cron\.?([^/]*)\/(.*)-\w+@/.exec(p.name || '');
	if (job) return [`${kind} `, name(job)];
	if (copy) return ['Crontab ', copy[1] ? [name(copy[1]), ' '] : [], 'on ', name(copy[2])];
	return p.name == null ? kind : [p.kind === 'dead letters' || p.kind === 'job' ? `${kind} of ` : `${kind} `, name(p.path ?? p.name)];
};

/** @param {Problem} p */
const hosts = (p) => p.hosts && [' (', p.hosts.map(({node, host}, i) => [i > 0 && ', ', `node ${node} is `, name(host)]), ')'];

/**
 * A standby waits for its leader's lock for as long as that lives, and a job may be long, so a wait for these is no alarm.
 * Nor is the wait for a client, whose machine may have been taken away.
 * @param {Problem} p
 */
const isWait = (p) => p.kind === 'lock' || p.kind === 'job' || p.kind === 'client';

/**
 * The number of problems in the list, or 0 if none is an alarm.
 * @param {{total: number, problems: Problem[]}} report
 */
export const alarms = ({total, problems}) => (problems.every(isWait) ? 0 : total);

/** @param {{total: number, problems: Problem[]}} report */
export function showProblems({total, problems}) {
	$('attention').hidden = total === 0;
	$('attention').className = problems[0]?.grave ? 'grave' : problems.every(isWait) ? 'calm' : '';
	$('h-attention').textContent = !problems.every(isWait) ? 'Needs attention'
		: problems.some((p) => p.kind === 'job') ? 'Long-running jobs'
			: problems.some((p) => p.kind === 'client') ? 'Clients have gone' : 'Programs wait for locks';
	show('problems', problems.map((p) => el('li', {class: p.grave ? 'grave' : isWait(p) ? 'calm' : null},
		place(p) ? el('a', {href: place(p), 'data-key': `${p.kind} ${p.name}`}, title(p)) : el('b', {}, title(p)),
		': ', sentence(p.text), hosts(p), p.worker && ['. The worker is ', el('bdi', {}, who(p.worker)), p.worker.host && [' on ', name(p.worker.host)]],
		p.reason && el('div', {}, 'The last reason: ', el('span', {class: 'reason'}, name(p.reason))),
		el('div', {class: 'quiet'}, 'Next step: ', sentence(p.advice), '.'))),
	total > problems.length && el('li', {}, `and ${number(total - problems.length)} more`));
}

// --- queues -----------------------------------------------------------------------------------------

const RATE_COUNTS = 15; // over which a rate is taken: producers often push in bursts

/** @type {{at: number, pushed: number, done: number}[]} the latest counts of messages, the oldest first */
const moved = [];

/** @param {{pushed: number, done: number}} report */
function showRates({pushed, done}) {
	const at = performance.now(), before = moved.at(0);
	moved.push({at, pushed, done});
	if (moved.length > RATE_COUNTS) moved.shift();
	$('queue-rates').hidden = !before || (pushed === before.pushed && done === before.done);
	if (!before) return;
	const rate = (/** @type {number} */ now, /** @type {number} */ then) => Math.max(0, (now - then) * 1000 / (at - before.at)).toFixed(1);
	$('queue-rates').textContent = `${rate(pushed, before.pushed)} messages pushed and ${rate(done, before.done)} done per second`;
}

/**
 * Make the dead letters a field of their queue. If that queue is gone, they get an empty one.
 * @param {any[]} rows of the report @returns {any[]}
 */
function withDeadLetters(rows) {
	const queues = new Map(rows.filter((q) => !q.name.endsWith('@dead')).map((q) => [q.name, {...q, dead: 0}]));
	for (const letters of rows.filter((q) => q.name.endsWith('@dead') && q.depth > 0)) {
		const queue = letters.name.slice(0, -'@dead'.length);
		queues.set(queue, {name: queue, depth: 0, in_hand: 0, readers: 0, ...queues.get(queue), dead: letters.depth});
	}
	return [...queues.values()];
}

/** @param {any} q @param {boolean} stuck */
function readers(q, stuck) {
	if (q.paused) return el('span', {class: 'waiting'}, 'paused');
	if (q.readers == null) return el('span', {title: `node ${q.owner} does not answer`}, '?');
	if (q.in_hand && !q.readers) return 'busy';
	if (q.readers) return number(q.readers);
	return q.depth ? el('span', {class: stuck ? 'bad' : 'waiting'}, 'nobody') : '0';
}

/** @param {any} report @param {Problem[]} problems @param {any} past */
export function showQueues(report, problems, past) {
	const stuck = new Set(problems.filter((p) => p.kind === 'queue').map((p) => p.name));
	const depths = new Map(past.queues.map((/** @type {any} */ q) => [q.id, q.depths]));
	const all = withDeadLetters(report.queues), missing = report.total - report.queues.length;
	const queues = all.filter((q) => q.name.toLowerCase().includes(find));
	/** @param {any} q */
	const rank = (q) => (stuck.has(q.name) ? 2 : q.dead ? 1 : 0);

	showRates(report);
	$('n-queues').textContent = all.length ? number(all.length + missing) : '';
	if (!queues.length) {
		show('queue-list', all.length ? empty('No queue has this name.')
			: empty('There are no queues.', `curl -d '{"queue_name":"jobs","message":"hello"}' ${urlOf('/queue/push')}`));
		return;
	}
	queues.sort((a, b) => rank(b) - rank(a) || b.depth - a.depth);
	showTable('queue-list', [['Queue', 'name'], ['Messages', 'num'], ['In flight', 'num optional'], ['Dead', 'num'], ['Readers', 'num'],
		['Oldest', 'num optional'], [`Last ${chartMinutes(past)} min`, 'num optional']], queues,
		(q) => el('tr', {class: rank(q) ? 'stuck' : null},
			el('td', {class: 'text'}, el('a', {href: queueLink(q.name), 'data-key': `open ${q.name}`}, name(q.name))),
			el('td', {class: 'num'}, number(q.depth), q.delayed > 0 && el('small', {}, `+ ${number(q.delayed)} delayed`)),
			el('td', {class: 'num optional'}, q.in_hand == null ? '?' : number(q.in_hand)),
			el('td', {class: 'num quiet'}, q.dead ? el('a', {class: 'bad', href: queueLink(q.name, 'dead'), 'data-key': `dead ${q.name}`,
				'aria-label': `${count(q.dead, 'dead letter', 'dead letters')} of ${visible(q.name)}`}, number(q.dead)) : '–'),
			el('td', {class: 'num'}, readers(q, stuck.has(q.name))),
			el('td', {class: 'num quiet optional'}, q.oldest ? age(q.oldest) : '–'),
			el('td', {class: 'num optional'}, chart([...(depths.get(q.id) || unlistedDepths(past)), q.depth], past, `Messages in ${visible(q.name)}`))),
		missing);
}

// --- locks ------------------------------------------------------------------------------------------

const order = new Intl.Collator('en');

/** @type {Map<string, boolean>} by the name of a lock: the last answers of the node */
const breakable = new Map();

/**
 * Answers at once, and asks the node for the next refresh.
 * @param {string} lock
 */
function mayBreak(lock) {
	isWritable({lock_id: lock}).then((may) => breakable.set(lock, may), () => breakable.delete(lock));
	return breakable.get(lock) === true;
}

/** @param {{uid: number, user?: string, token_name?: string}} claim */
const user = (claim) => (claim.token_name ? `token ${visible(claim.token_name)}` : visible(claim.user ?? `uid ${claim.uid}`));

/** @param {any} l */
function holder(l) {
	const first = l.holders[0];
	if (!first) return [dot(l.delegate), el('bdi', {class: 'quiet'}, machine({node: l.delegate, host: l.delegate_host}))]; // only that node knows more
	return [dot(first.node, first.host), el('bdi', {}, user(first)), ': ', el('bdi', {}, who(first)), first.host && el('span', {class: 'quiet'}, ' on ', name(first.host)),
		l.n_holders > 1 && el('span', {class: 'quiet'}, ` and ${l.n_holders - 1} more`),
		first.message && el('small', {}, el('bdi', {}, visible(first.message)))];
}

/** @param {any} report @param {Problem[]} problems @param {any} past */
export function showLocks(report, problems, past) {
	const stuck = new Set(problems.filter((p) => p.kind === 'lock').map((p) => p.name));
	const isStuck = (/** @type {any} */ l) => stuck.has(l.name) || stuck.has(l.slot?.of);
	/** @type {any[]} */
	const used = report.locks.filter((/** @type {any} */ l) => l.n_holders || l.n_waiters || l.mode === 'delegated');
	const locks = used.filter((l) => [l.path ?? l.name, ...l.holders.map(who), ...l.holders.map(user)].some((text) => text.toLowerCase().includes(find)));
	const waits = used.reduce((n, l) => n + l.n_waiters, 0);

	for (const lock of breakable.keys()) if (!used.some((l) => l.name === lock)) breakable.delete(lock);
	$('locks').classList.toggle('idle', !used.length);
	$('n-locks').textContent = used.length ? number(report.total) : '';
	show('lock-waits', past.waits.some(Boolean) || waits ? [chart([...past.waits, waits], past, 'Waits for locks'),
		` ${waits ? `${count(waits, 'program waits', 'programs wait')}` : 'Nobody waits now'}`] : '');
	if (!locks.length) {
		show('lock-list', used.length ? empty('No lock or holder has this name.') : empty('Nobody holds a lock.', 'flock locks/build sleep 10'));
		return;
	}
	const firstSlots = new Map(used.filter((l) => l.slot?.number === 1).map((l) => [l.slot.of, l]));
	const head = (/** @type {any} */ l) => firstSlots.get(l.slot?.of) ?? l; // the slots of a lock stay together
	locks.sort((a, b) => Number(isStuck(b)) - Number(isStuck(a)) || head(b).n_waiters - head(a).n_waiters ||
		order.compare(head(a).path ?? head(a).name, head(b).path ?? head(b).name) || (a.slot?.number ?? 0) - (b.slot?.number ?? 0));
	showTable('lock-list', [['Lock', 'name'], ['Held by', 'holder'], ['For', 'num optional'], ['Waiting', 'num'], ...(hasToken() ? /** @type {[string, string][]} */ ([['', 'num']]) : [])],
		locks, (l) => el('tr', {class: isStuck(l) ? 'stuck' : null},
			el('td', {class: 'text'}, name(l.slot?.of ?? l.path ?? l.name), l.slot && el('span', {class: 'slot'}, ` slot ${l.slot.number} of ${l.slot.max}`)),
			el('td', {class: 'text'}, holder(l)),
			el('td', {class: 'num quiet optional'}, l.holders[0] ? age(l.holders[0].since) : ''),
			el('td', {class: l.n_waiters ? 'num waiting' : 'num quiet'}, l.n_waiters ? number(l.n_waiters) : '–'),
			hasToken() && el('td', {class: 'num'}, l.n_holders > 0 && mayBreak(l.name) && breakButton(l))),
		report.total - report.locks.length);
}
