// queue.js - the page of one queue, at #queue=NAME: its chart, workers, and waiting, delayed and dead messages.
//
// The node decides who may see the messages: /queue/peek needs the right to read the queue.
import {act, ask, requeue} from './ask.js';
import {$, axesChart, clusterTime, count, el, machine, name, number, shorten, show, span, visible} from './dom.js';

const LISTED = 20; // messages of each kind
const BODY_CHARACTERS = 400;
const FAILURE_KEYS = 1024n; // as in ctl/failure.c

/** @typedef {import('./dom.js').Part} Part */

/** The queue whose page is open, or null. */
export function openQueue() {
	return new URLSearchParams(location.hash.slice(1)).get('queue');
}

/** @param {string} queue or its dead letters */
export const queueLink = (queue) => `#${new URLSearchParams({queue: queue.replace(/@dead$/, '')})}`;

/** @param {string} path @param {object} body @returns {Promise<any>} the answer, or `{refusal}` */
const post = (path, body) => ask(path, body).then((answer) => answer.json(), (error) => ({refusal: error.message}));

/** @param {[string, string?][]} heads title and class of each column @param {Part[][]} rows */
const table = (heads, rows) => el('table', {},
	el('thead', {}, el('tr', {}, heads.map(([text, kind]) => el('th', {class: kind, scope: 'col'}, text)))),
	el('tbody', {}, rows.map((row) => el('tr', {}, row.map((cell, i) => el('td', {class: heads[i][1]}, cell))))));

/** @param {string} text */
const empty = (text) => el('p', {class: 'empty'}, text);

// --- messages ---------------------------------------------------------------------------------------

/** @param {any} m */
const body = (m) => el('code', {}, m.encoding && el('span', {class: 'quiet'}, 'base64: '), name(shorten(m.message, BODY_CHARACTERS)));

/** @param {any} m @param {Part} [note] */
const message = (m, note) => [body(m), note, el('small', {}, `id ${m.id}`,
	m.deliveries > 0 && `, ${count(m.deliveries, 'failure', 'failures')}`, m.unique != null && [', key ', name(m.unique)])];

/** @param {string} queue @param {any} m @param {string} verb @param {string} path @param {string} done */
const button = (queue, m, verb, path, done) => el('button', {'data-key': `${verb} ${m.id}`, 'aria-label': `${verb}: message ${m.id}`,
	click: () => (verb !== 'Remove' || confirm(`Remove message ${m.id} for good?`)) && act(async () => {
		const answer = await (await ask(path, {queue_name: queue, id: m.id})).json();
		if (answer.full) return 'The queue has as many messages as it may have.';
		if (answer.dropped) return `Message ${m.id} was dropped: the queue has a message with its key.`;
		return answer.count ? `Message ${m.id} ${done}.` : `Message ${m.id} is not there any more.`;
	})}, verb);

/** @param {string} queue @param {any} m @param {string} [retry] the verb for a requeue */
const buttons = (queue, m, retry) => [retry && button(queue, m, retry, '/queue/requeue', 'is in the queue again'), ' ',
	button(queue, m, 'Remove', '/queue/remove', 'is removed')];

/**
 * @param {string} id of the list @param {any} answer of /queue/peek @param {number} total
 * @param {(m: any) => Part[]} row
 */
function showMessages(id, answer, total, row) {
	/** @type {any[]} */
	const messages = (answer.messages || []).slice(0, LISTED);
	$(`n-${id}`).textContent = total ? number(total) : '';
	if (!total) show(id, empty('There are none.'));
	else if (answer.refusal) show(id, empty(`The messages are not shown: ${answer.refusal}.`));
	else {
		show(id, table([['Message', 'text'], ['', 'num deeds']], messages.map(row)),
			total > messages.length && el('p', {class: 'quiet'}, `and ${number(total - messages.length)} more`));
	}
}

/**
 * Add `why` to a dead letter, if `coordctl queue run` has recorded it and the reader may see that.
 * @param {string} queue @param {any} m
 */
async function findReason(queue, m) {
	const key = (BigInt(`0x${m.hash}`) % FAILURE_KEYS).toString(16).padStart(3, '0');
	const {value} = await post('/cache/read', {key: `queue-failures/${queue}/${key}`});
	Object.assign(m, {why: value?.startsWith(`${m.hash} `) ? value.slice(m.hash.length + 1).trim() : null});
}

// --- the page ---------------------------------------------------------------------------------------

/** @param {any} answer of /queue/workers @param {Map<string, any>} messages by id */
function showWorkers(answer, messages) {
	/** @type {any[]} */
	const workers = (answer.workers || []).slice(0, LISTED);
	$('n-workers').textContent = answer.total ? number(answer.total) : '';
	if (!workers.length) {
		show('workers', empty(answer.refusal ? `They are not known: ${answer.refusal}.` : 'Nobody reads this queue.'));
		return;
	}
	show('workers', table([['Worker', 'text'], ['Current job', 'text'], ['For', 'num']], workers.map((w) => [
		[name(w.command || 'a program'), w.pid ? ` ${w.pid}` : '', w.pod ? [' in ', name(w.pod)] : '',
			el('small', {}, el('bdi', {}, machine(w)))],
		w.id == null ? el('span', {class: 'quiet'}, 'waits for one') : messages.has(w.id) ? message(messages.get(w.id)) : `id ${w.id}`,
		span(w.age * 1000)])),
	answer.total > workers.length && el('p', {class: 'quiet'}, `and ${number(answer.total - workers.length)} more`));
}

/** @param {any} q @param {any} past */
function showOverview(q, past) {
	/** @type {[string, string][]} */
	const facts = [['Done', number(q.done)], ['Died', number(q.died)], ['Attempts', q.max_deliveries ? number(q.max_deliveries) : 'any number'],
		['Backoff', q.backoff_ms ? `${q.backoff_ms / 1000} s` : 'none'], ['Timeout', q.timeout_ms ? `${q.timeout_ms / 1000} s` : 'none']];
	const depths = past.queues.find((/** @type {any} */ known) => known.id === q.id)?.depths || [0];
	show('queue-overview', axesChart([...depths, q.depth], past.every_ms, `Messages in ${visible(q.name)}`),
		el('dl', {class: 'facts'}, facts.map(([term, value]) => el('div', {}, el('dt', {}, term), el('dd', {}, value)))));
}

/** @param {string} queue */
export async function showQueue(queue) {
	const [report, past, workers, waiting, delayed, dead] = await Promise.all([
		ask('/queue/status').then((answer) => answer.json()), ask('/past').then((answer) => answer.json()),
		post('/queue/workers', {queue_name: queue}), post('/queue/peek', {queue_name: queue, count: 5 * LISTED}),
		post('/queue/peek', {queue_name: queue, count: LISTED, delayed: true}), post('/queue/peek', {queue_name: `${queue}@dead`, count: LISTED})]);
	await Promise.all((dead.messages || []).map((/** @type {any} */ m) => findReason(queue, m)));
	if (queue !== openQueue()) return;

	/** @param {string} text */
	const named = (text) => report.queues.find((/** @type {any} */ q) => q.name === text);
	const q = named(queue), nDead = named(`${queue}@dead`)?.depth || 0;
	/** @type {any[]} */
	const messages = waiting.messages || [];
	const inFlight = new Set((workers.workers || []).map((/** @type {any} */ w) => w.id));

	show('h-queue', 'Queue ', name(queue), q?.paused && el('span', {class: 'waiting'}, ' is paused'));
	for (const section of document.querySelectorAll('#queue-page .part')) /** @type {HTMLElement} */ (section).hidden = !q;
	if (!q) {
		show('queue-overview', empty('There is no queue of this name.'));
		return;
	}
	showOverview(q, past);
	showWorkers(workers, new Map(messages.map((m) => [m.id, m])));
	showMessages('waiting-jobs', {...waiting, messages: messages.filter((m) => !inFlight.has(m.id))},
		Math.max(0, q.depth - (q.in_hand || 0)), (m) => [message(m), buttons(queue, m)]);
	showMessages('delayed-jobs', delayed, q.delayed,
		(m) => [message(m, el('small', {}, `due in ${span(m.due * 1000 - clusterTime())}`)), buttons(queue, m, 'Run now')]);
	showMessages('dead-letters', dead, nDead,
		(m) => [message(m, m.why && el('small', {class: 'bad'}, name(m.why))), buttons(queue, m, 'Retry')]);
	$('retry-all').hidden = nDead < 2;
}

$('retry-all').addEventListener('click', () => act(() => requeue(openQueue() || '')));
