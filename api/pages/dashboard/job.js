// job.js - the details of one job, in a dialog over the page of its queue. It follows the job from state to state.
import {jobButtons} from './act.js';
import {askJson, explain, isWritable} from './ask.js';
import {$, block, clusterTime, el, empty, exactSpan, facts, machine, moment, name, number, output, show, span, who} from './dom.js';
import {findOldReason} from './listing.js';
import {LISTS, reason} from './messages.js';
import {opened, queueLink} from './route.js';

const dialog = /** @type {HTMLDialogElement} */ ($('job'));

/** @type {Record<string, (job: any) => import('./dom.js').Part>} */
const states = {
	waiting: () => 'waiting',
	delayed: ({due}) => `delayed until ${moment(due * 1000)}, in ${span(due * 1000 - clusterTime())}`,
	in_flight: ({worker: w}) => ['in flight', w && [` for ${span(w.age * 1000)}: `, el('bdi', {}, who(w)), ' on ', el('bdi', {}, machine(w))]],
	dead: () => el('span', {class: 'bad'}, 'dead'),
	done: (job) => [`done at ${moment(job.finished_at * 1000)}, in ${exactSpan(job.duration * 1000)}, on `, el('bdi', {}, machine(job))],
	gone: () => 'gone: it is done, was removed, or was never in this queue',
};

/** @param {any} job */
const details = (job) => [
	facts([['State', states[job.state](job)], ['Failures', job.deliveries != null && number(job.deliveries)],
		['Last failed', job.failed_at && moment(job.failed_at * 1000)], ['Last error', reason(job)], ['Key', job.unique != null && name(job.unique)], ['Encoding', job.encoding]]),
	job.message != null && block('Body', job.message),
	job.excerpt != null && block('Body', job.excerpt + (job.excerpt_cut ? '…' : '')),
	job.result != null && [el('p', {class: 'legend'}, job.result_cut ? 'Result, which is cut' : 'Result'), output('Result', job.result)],
	job.no_result != null && empty(job.no_result === 'no_room' ? 'The result was dropped, as the store was full.' : 'The worker gave no result.'),
	job.output != null && [el('p', {class: 'legend'}, 'Output of the last failure'), output('Output', job.output)]];

/** Open, refresh or close the dialog, as the address says. */
export async function showJob() {
	const queue = opened('queue'), id = opened('job');
	if (queue == null || id == null) {
		dialog.close();
		return;
	}
	const [job, writable] = await Promise.all([askJson('/queue/show', {queue_name: queue, id}).catch((error) => ({error})),
		isWritable({queue_name: queue}).catch(() => false)]);
	if (job.state === 'dead') await findOldReason(queue, job);
	if (queue !== opened('queue') || id !== opened('job')) return;
	show('h-job', 'Job ', name(id));
	show('job-details', job.error ? empty(`The job is not shown: ${explain(job.error)}.`) : details(job));
	show('job-buttons', writable && job.message != null && jobButtons(queue, id, LISTS[job.state]?.retry));
	if (!dialog.open && $('login').hidden) dialog.showModal();
}

function close() {
	if (opened('job') != null) location.replace(queueLink(opened('queue') || '', opened('list')));
}

dialog.addEventListener('close', close);
$('job-close').addEventListener('click', close);
