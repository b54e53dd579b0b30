// events.js - events as sentences, as they happen.
import {ask} from './ask.js';
import {$, count, el, machine, name, who} from './dom.js';
import {queueLink} from './route.js';

const KEPT = 200;

/** @typedef {Record<string, any> & {event: string, command?: string, pid?: number}} Event */

/** @param {Event} e */
const program = (e) => [el('bdi', {}, who(e)), ` on ${machine(e)}`];
/** @param {Event} e */
const actor = (e) => [e.author?.uid === undefined ? [] : `User ${e.author.uid} on `, name(machine(e)), e.token_name ? [' with the token ', name(e.token_name)] : []];
/** @param {number} node @param {string} [host] */
const subject = (node, host) => (host ? machine({node, host}) : `Node ${node}`);

/** @type {Record<string, (e: Event) => import('./dom.js').Part>} */
const sentences = {
	'lock.granted': (e) => [program(e), ' has got ', name(e.path ?? e.lock)],
	'lock.waiting': (e) => [program(e), ' waits for ', name(e.path ?? e.lock)],
	'lock.released': (e) => [program(e), ' has released ', name(e.path ?? e.lock)],
	'lock.cancelled': (e) => [program(e), ' has given up waiting for ', name(e.path ?? e.lock)],
	'lock.lost': (e) => [program(e), ' has lost ', name(e.path ?? e.lock)],
	'lock.forced': (e) => [e.author ? actor(e) : `User ${e.uid} on ${machine(e)}`, ' has broken the lock ', name(e.path ?? e.lock),
		(e.holders || []).map((/** @type {any} */ h, /** @type {number} */ i) => [i > 0 ? ', ' : ' of ', program(h)])],
	'queue.removed': (e) => [actor(e), ' has removed the queue ', name(e.queue)],
	'queue.purged': (e) => [actor(e), ` has purged ${count(e.messages, `${e.only} message`, `${e.only} messages`)} from `, name(e.queue)],
	'queue.changed': (e) => [actor(e), ' has set ', name(e.settings), ' for ', name(e.queue)],
	'queue.messages_removed': (e) => [actor(e), ` has removed ${count(e.messages, 'message', 'messages')} from `, name(e.queue)],
	'queue.requeued': (e) => [actor(e), ` has requeued ${count(e.messages, 'message', 'messages')} of `, name(e.queue)],
	'queue.restored': (e) => [actor(e), ' has restored ', name(e.queue), ' from a backup'],
	'queue.skipped': (e) => [actor(e), ` has skipped ${count(e.messages, 'lost message', 'lost messages')} of `, name(e.queue)],
	'lock.break_asked': (e) => [actor(e), ' has asked to break the lock ', name(e.path ?? e.lock)],
	'lock.break_announced': (e) => [actor(e), ' has given notice to the holder of ', name(e.path ?? e.lock)],
	'token.created': (e) => [actor(e), ' has made the token ', name(e.name)],
	'token.revoked': (e) => [actor(e), e.which === 'old' ? ' has revoked the old tokens of ' : ' has revoked the token ', name(e.name)],
	'backup.saved': (e) => [actor(e), ' has saved a backup'],
	'backup.not_saved': (e) => [actor(e), ' could not save a backup at its destination'],
	'secret.rotated': (e) => [name(machine(e)), ' has taken the step ', name(e.step), ' in a change of the cluster secret'],
	'node.restart_asked': (e) => [actor(e), ' has asked for a restart'],
	'log.level_asked': (e) => [actor(e), ' has set the log level to ', name(e.level)],
	'salvage.asked': (e) => [actor(e), ' has asked for a salvage'],
	'directory.removed': (e) => [actor(e), ' has removed a directory ', name(e.key || '')],
	'history.set': (e) => [actor(e), ' has set the history of ', name(e.key)],
	'history.ended': (e) => [actor(e), ' has ended the history of ', name(e.key)],
	'history.forgotten': (e) => [actor(e), ` has erased ${count(e.erased, 'former version', 'former versions')} from a history`],
	'access.denied': (e) => [actor(e), ' was refused, as it lacks ', name(e.needs)],
	'lock.deadlock': (e) => [`${count(e.length, 'program', 'programs')} would wait for each other: `,
		(e.cycle || []).map((/** @type {any} */ c, /** @type {number} */ i) => [i > 0 && ', ', el('bdi', {}, who(c)), ' for ', name(c.path ?? c.lock)])],
	'value.changed': (e) => ['The value ', name(e.key), ' has changed'],
	'value.removed': (e) => ['The value ', name(e.key), ' was removed'],
	'queue.dead_letter': (e) => [el('a', {href: queueLink(e.queue, 'dead', String(e.id))}, `Job ${e.id}`), ' of ', name(e.queue), ` has failed ${count(e.deliveries, 'time', 'times')}, and is a dead letter`],
	'queue.reader_failed': (e) => [el('bdi', {}, who(e)), ` has failed after it took ${count(e.count, 'job', 'jobs')} of `, name(e.queue),
		' in quick succession, and may have lost some', e.copies ? ['. This machine has copies in ', name(e.copies)] : []],
	'queue.handover': (e) => ['The messages of ', name(e.queue), ` come from ${machine({node: e.to, host: e.to_host})} now`],
	'leader.changed': (e) => (e.leader ? `${subject(e.leader, e.leader_host)} leads, in term ${e.term}` : 'There is no leader'),
	'session.open': (e) => `${subject(e.node, e.host)} ${e.resumed ? 'is back, and goes on with its locks' : 'takes part'}`,
	'session.lost': (e) => `${subject(e.node, e.host)} has lost its session${e.locks_lost ? `, and ${count(e.locks_lost, 'lock', 'locks')} with it` : ''}`,
	'session.ended': (e) => (e.why === 'expired'
		? `${subject(e.node, e.host)} has been silent for too long, and has lost ${count(e.locks_lost, 'lock', 'locks')}`
		: `${subject(e.node, e.host)} has stopped`),
	'client.joined': (e) => ['The client ', name(machine(e)), ' has come'],
	'client.left': (e) => ['The client ', name(machine(e)), ' has gone'],
	'member.added': (e) => `${subject(e.node, e.host)} at ${e.addr} is a member now`,
	'member.moved': (e) => `${subject(e.node, e.host)} has moved to ${e.addr}`,
	'member.promoted': (e) => `${subject(e.node, e.host)} has a vote now`,
	'member.removed': (e) => `${subject(e.node, e.host)} is no member any more`,
	'node.started': (e) => `${subject(e.node, e.host)} has started, with coordfs ${e.version}`,
	'node.restored': () => 'This node has caught up by a snapshot: it tells nothing of what was before',
	'node.low_space': (e) => (e.low ? 'The disk of this node is almost full' : 'The disk of this node has room again'),
	'events.missed': (e) => `${count(e.count, 'event', 'events')} went by too fast`,
};

/** @param {Event} e */
const isBad = (e) => /lost|deadlock|forced|dead_letter|reader_failed|not_saved/.test(e.event) || (e.why === 'expired' && e.event !== 'client.left') || e.leader === 0 || e.low === true;

/**
 * Events of later releases have no sentence yet.
 * @param {Event} e
 */
function plain({event, n, time, ...rest}) {
	return [event, Object.entries(rest).map(([field, value]) => [` ${field} `, name(typeof value === 'string' ? value : JSON.stringify(value))])];
}

/**
 * The locks and records of a cron job's run: the job's page shows the run itself.
 * @param {Event} e
 */
const isCronRoutine = (e) => (/^lock\.(granted|waiting|released|cancelled)$/.test(e.event) && /^cron[-.]/.test(e.lock))
	|| (e.event.startsWith('value.') && /^once-per-cron[./]/.test(e.key));

let find = '';

/** @param {HTMLElement} row */
const hide = (row) => { row.hidden = !(row.textContent || '').toLowerCase().includes(find); };

/**
 * Show only events with this text.
 * @param {string} text in lower case
 */
export function filterEvents(text) {
	find = text;
	for (const row of $('events').children) hide(/** @type {HTMLElement} */ (row));
}

/** @param {Event} e */
function showEvent(e) {
	const list = $('events'), when = e.time ? new Date(e.time) : null;
	const row = el('li', {}, el('time', {datetime: when && when.toISOString()}, when ? when.toLocaleTimeString('en-GB') : ''),
		el('span', {class: isBad(e) ? 'bad' : null}, (sentences[e.event] || plain)(e)));
	hide(/** @type {HTMLElement} */ (row));
	list.prepend(row);
	while (list.children.length > KEPT) list.lastElementChild?.remove();
}

/** Show events until the node ends. Not EventSource: that cannot show a token. */
export async function follow() {
	const answer = await ask('/events?kept=1');
	const reader = /** @type {ReadableStream<Uint8Array>} */ (answer.body).pipeThrough(new TextDecoderStream()).getReader();
	let rest = '';
	$('events').replaceChildren();
	for (;;) {
		const {value, done} = await reader.read();
		if (done) return;
		const lines = (rest + value).split('\n');
		rest = lines.pop() || '';
		lines.map((line) => JSON.parse(line)).filter((e) => e.event !== 'events.idle' && !isCronRoutine(e)).forEach(showEvent);
	}
}
