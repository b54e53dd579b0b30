// queue.js - the page of one queue: its buttons, charts, settings, failures, finished jobs and workers.
//
// The node decides who may see and change the messages.
import {pauseButton, purgeButton} from './act.js';
import {askJson, explain, isWritable} from './ask.js';
import {axesChart, barChart, unlistedDepths} from './charts.js';
import {$, age, clusterTime, el, empty, exactSpan, facts, machine, name, number, shorten, show, span, who} from './dom.js';
import {closeFailures, showFailures} from './failures.js';
import {LISTS, body, closeMessages, showMessages} from './messages.js';
import {opened, queueLink} from './route.js';
import {rewindTables, showTable} from './table.js';

const JOBS_IN_FLIGHT = 200; // whose bodies are read; the node lists as many workers
const BODY_CHARACTERS = 100;

/** @param {any} w a worker without a job */
const idle = (w) => (w.pause ? el('span', {class: 'waiting'}, `pauses after failures, until ${new Date(clusterTime() + w.pause * 1000).toLocaleTimeString('en-GB')}`)
	: el('span', {class: 'quiet'}, 'waits for one'));

/** @param {string} queue @param {any} answer of /queue/workers @param {any[]} messages the first ones of the queue */
function showWorkers(queue, answer, messages) {
	$('n-workers').textContent = answer.total ? number(answer.total) : '';
	if (!answer.workers.length) {
		show('workers', empty(answer.error ? `The workers are not known: ${explain(answer.error)}.` : 'Nobody reads this queue.'));
		return;
	}
	/** @param {string} id */
	const job = (id) => [messages.filter((m) => m.id === id).map((m) => body({...m, message: shorten(m.message, BODY_CHARACTERS)})),
		el('small', {}, el('a', {href: queueLink(queue, opened('list'), id), 'data-key': `open ${id}`}, `Job ${id}`))];
	showTable('workers', [['Worker', 'text'], ['Current job', 'text'], ['For', 'num']], answer.workers, (w) => el('tr', {},
		el('td', {class: 'text'}, el('bdi', {}, who(w)), el('small', {}, el('bdi', {}, machine(w)))),
		el('td', {class: 'text'}, w.id == null ? idle(w) : job(w.id)),
		el('td', {class: 'num'}, span(w.age * 1000))), answer.total - answer.workers.length);
}

/** @param {string} queue @param {any} answer of /queue/finished; null: the queue keeps no jobs */
function showFinished(queue, answer) {
	$('finished-part').hidden = !answer;
	if (!answer?.jobs.length) {
		show('finished', answer && empty(answer.error ? `The jobs are not shown: ${explain(answer.error)}.` : 'No finished job is kept.'));
		return;
	}
	showTable('finished', [['Job', 'text'], ['Machine', 'text'], ['Took', 'num']], answer.jobs, (job) => el('tr', {},
		el('td', {class: 'text'}, body({message: shorten(job.excerpt, BODY_CHARACTERS)}), el('small', {},
			el('a', {href: queueLink(queue, opened('list'), job.id), 'data-key': `open ${job.id}`}, `Job ${job.id}`), ` · done ${age(job.finished_at * 1000)} ago`)),
		el('td', {class: 'text'}, el('bdi', {}, machine(job))),
		el('td', {class: 'num'}, exactSpan(job.duration * 1000))), 0);
}

/** @param {any} q @param {any} past */
function showOverview(q, past) {
	const {depths, done, died, failed} = past.queues.find((/** @type {any} */ known) => known.id === q.id) || {depths: unlistedDepths(past), done: [0], died: [0]};
	const series = [{kind: 'died', label: 'died', samples: died}, {kind: 'done', label: 'done', samples: done}];
	if (failed) series.splice(1, 0, {kind: 'retried', label: 'failed, to be retried', samples: failed.map((/** @type {number} */ n, /** @type {number} */ i) => Math.max(0, n - died[i]))});
	show('queue-overview', el('div', {class: 'charts'}, barChart(series, past), axesChart([...depths, q.depth], past, 'Queued jobs')),
		facts([['Done since this node started', number(q.done)], ['Died since the queue was made', number(q.died)],
			['Lines dropped for lack of a newline', q.dropped_lines > 0 && number(q.dropped_lines)], ['Protected', q.protect && 'yes'],
			['Attempts', q.max_deliveries ? number(q.max_deliveries) : 'any number'],
			['Backoff', q.backoff_ms ? `${q.backoff_ms / 1000} s` : 'none'], ['Timeout', q.timeout_ms ? `${q.timeout_ms / 1000} s` : 'none'],
			['Rate', q.rate !== '0' && q.rate], ['Results are kept for', q.keep_results_ms > 0 && exactSpan(q.keep_results_ms)]]));
}

/** @param {boolean} hidden */
function hideParts(hidden) {
	for (const part of document.querySelectorAll('#queue-page .part')) /** @type {HTMLElement} */ (part).hidden = hidden;
}

/** Empty the page, before it shows another queue. */
export function closeQueue() {
	for (const id of ['h-queue', 'queue-buttons', 'queue-overview']) show(id);
	hideParts(true);
	showFinished('', null);
	closeFailures();
	closeMessages();
	rewindTables();
}

export async function showQueue() {
	const queue = opened('queue');
	if (queue == null) return;
	const [report, past, writable, workers] = await Promise.all([askJson('/queue/status'), askJson('/past'), isWritable({queue_name: queue}),
		askJson('/queue/workers', {queue_name: queue}).catch((error) => ({workers: [], error}))]);
	const inFlight = new Set(/** @type {any[]} */ (workers.workers).map((w) => w.id).filter(Boolean));
	const first = inFlight.size ? await askJson('/queue/peek', {queue_name: queue, count: JOBS_IN_FLIGHT}).catch(() => null) : null;

	/** @param {string} text */
	const named = (text) => report.queues.find((/** @type {any} */ q) => q.name === text);
	const q = named(queue), dead = named(`${queue}@dead`)?.depth || 0;
	const finished = q?.keep_results_ms ? await askJson('/queue/finished', {queue_name: queue}).catch((error) => ({jobs: [], error})) : null;
	if (queue !== opened('queue')) return;

	show('h-queue', 'Queue ', name(queue), q?.paused && el('span', {class: 'waiting'}, ' is paused'));
	show('queue-buttons', q && writable && [pauseButton(queue, Boolean(q.paused)), ' ', purgeButton(queue)]);
	hideParts(!q && !dead);
	if (q) showOverview(q, past);
	else show('queue-overview', empty('There is no queue of this name.'));
	showFinished(queue, finished);
	showWorkers(queue, workers, first?.messages || []);

	let list = opened('list') || '';
	if (!Object.keys(LISTS).includes(list)) {
		list = dead ? 'dead' : 'queued';
		history.replaceState(null, '', queueLink(queue, list, opened('job') || undefined)); // or the list would change by itself
	}
	await showMessages(queue, list, {totals: {queued: q?.depth || 0, delayed: q ? q.delayed + q.retrying : 0, dead}, inFlight, writable});
	if (queue === opened('queue')) await showFailures(queue, q?.to_retry || 0, dead);
}
