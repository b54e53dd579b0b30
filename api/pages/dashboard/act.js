// act.js - the buttons that change something, and their answers.
//
// An answer appears at the place of its button, which may be gone by then, and stays until the next click.
// The document then gets the event "acted", whose detail is the id of a single job that has left its list, or null.
import {askJson, explain} from './ask.js';
import {$, count, el, number, show, visible} from './dom.js';

const IDS_MAX = 4096; // of one request
const MARGIN = 8; // pixels around an answer

/** @typedef {{text: string, bad?: boolean, left?: string}} Answer `left`: the id of a job that has left its list */

/**
 * @param {Answer} answer
 * @param {{right: number, top: number, bottom: number} | null} at the button, in the document; null: in the dialog of a job
 */
function say({text, bad}, at) {
	const id = at ? 'said' : 'job-said', said = $(id);
	said.classList.toggle('failed', Boolean(bad));
	show(id, text);
	if (!at) return;
	const above = at.bottom + said.offsetHeight + 2 * MARGIN > scrollY + innerHeight;
	said.style.top = `${above ? at.top - said.offsetHeight - MARGIN : at.bottom + MARGIN}px`;
	said.style.left = `clamp(${MARGIN}px, ${at.right - said.offsetWidth}px, 100% - ${said.offsetWidth + MARGIN}px)`;
}

export function clearAnswers() {
	show('said');
	show('job-said');
}

addEventListener('click', clearAnswers, {capture: true});
addEventListener('keydown', (event) => event.key === 'Escape' && clearAnswers());

/**
 * @param {string} text @param {string} label what it does to which object: show() keeps a button whose label stays
 * @param {() => Promise<Answer>} work @param {string} [question] to confirm first
 */
function button(text, label, work, question) {
	/** @param {MouseEvent} event */
	async function click(event) {
		const target = /** @type {Element} */ (event.currentTarget), box = target.getBoundingClientRect();
		const at = target.closest('dialog') ? null : {right: box.right + scrollX, top: box.top + scrollY, bottom: box.bottom + scrollY};
		// By the second click of a double click, another job's button may have moved here.
		if (event.detail > 1 || (question && !confirm(question))) return;
		say({text: 'Waiting for the cluster …'}, at);
		/** @type {Answer} */
		const answer = await work().catch((error) => ({text: `That did not work: ${explain(error)}.`, bad: true}));
		say(answer, at);
		document.dispatchEvent(new CustomEvent('acted', {detail: answer.left ?? null}));
	}
	return el('button', {class: question && 'danger', 'data-key': label, 'aria-label': label, click}, text);
}

// --- locks and queues -------------------------------------------------------------------------------

/** @param {{name: string, path?: string, token_string: string}} lock with the token of its newest holder */
export function breakButton({name, path = name, token_string: token}) {
	const b = button('Break', `Break the lock ${visible(path)}`, async () => {
		await askJson('/lock/break', {lock_id: name, token});
		return {text: 'The lock is free, or has gone to the next waiter.'};
	}, `Break the lock ${visible(path)}? Its program may go on for a moment while the next one begins.`);
	b.setAttribute('data-token', token);
	return b;
}

/** @param {string} queue @param {boolean} paused now */
export function pauseButton(queue, paused) {
	const verb = paused ? 'Resume' : 'Pause';
	const b = button(verb, `${verb} ${visible(queue)}`, async () => {
		await askJson('/queue/set', {queue_name: queue, paused: !paused});
		return {text: paused ? 'Workers get jobs again.' : 'The queue is paused. Jobs in flight go on, and pushes still work.'};
	});
	b.setAttribute('data-key', 'pause');
	return b;
}

const PURGED = {all: 'waiting, delayed and running jobs', dead: 'dead letters', delayed: 'delayed jobs and pending retries'};

/** @param {string} queue @param {'dead' | 'delayed'} [only] */
export const purgeButton = (queue, only) => button(only ? 'Remove all' : 'Purge', `${only ? `Remove all ${PURGED[only]} of` : 'Purge'} ${visible(queue)}`,
	async () => ({text: `${count((await askJson('/queue/purge', {queue_name: queue, only})).count, 'job is', 'jobs are')} removed.`}),
	`Remove all ${PURGED[only || 'all']} of ${visible(queue)} for good?${only ? '' : ' Its settings and dead letters stay.'}`);

// --- jobs -------------------------------------------------------------------------------------------

/**
 * @param {string} path @param {string} queue @param {string[]} [ids] none: all dead letters
 * @returns {Promise<{count: number, kept: number, full: boolean}>}
 */
async function move(path, queue, ids) {
	const total = {count: 0, kept: 0, full: false};
	let at = 0;
	do {
		const answer = await askJson(path, {queue_name: queue, ids: ids?.slice(at, at + IDS_MAX)});
		total.count += answer.count;
		total.kept += answer.kept || 0;
		total.full = Boolean(answer.full);
		at += IDS_MAX;
	} while (ids && at < ids.length && !total.full);
	return total;
}

/** @param {string} queue @param {string[]} [ids] @returns {Promise<Answer>} */
async function requeue(queue, ids) {
	const moved = await move('/queue/requeue', queue, ids);
	return {bad: moved.kept > 0 || moved.full, text: [`${count(moved.count, 'job is', 'jobs are')} in the queue again.`,
		moved.kept > 0 && `${count(moved.kept, 'stays a dead letter: another job has its key', 'stay dead letters: other jobs have their keys')}.`,
		moved.full && 'The queue has no room for the others.'].filter(Boolean).join(' ')};
}

/** @param {string} queue */
export const retryAllButton = (queue) => button('Retry all', `Retry all dead letters of ${visible(queue)}`, () => requeue(queue),
	`Run all dead letters of ${visible(queue)} again?`);

/**
 * The buttons for the jobs that a search has found.
 * @param {string} queue @param {string[]} ids @param {string} text that was searched @param {string} [retry] the verb for a requeue
 */
export function foundButtons(queue, ids, text, retry) {
	const n = number(ids.length), what = `the ${count(ids.length, 'job', 'jobs')} found for “${visible(text)}”`;
	return [retry && button(`${retry}: ${n} found`, `${retry}: ${what}`, () => requeue(queue, ids), `Put ${what} into the queue now?`), ' ',
		button(`Remove: ${n} found`, `Remove: ${what}`,
			async () => ({text: `${count((await move('/queue/remove', queue, ids)).count, 'job is', 'jobs are')} removed.`}), `Remove ${what} for good?`)];
}

/** @param {string} path @param {string} queue @param {string} id @param {string} done @returns {Promise<Answer>} */
async function moveOne(path, queue, id, done) {
	const moved = await move(path, queue, [id]);
	if (moved.full) return {text: `Job ${id} stays where it is: the queue is full.`, bad: true};
	if (moved.kept) return {text: `Job ${id} stays a dead letter: another job has its key.`, bad: true};
	return {text: `Job ${id} ${moved.count ? done : 'is not there any more'}.`, left: id};
}

/** @param {string} queue @param {string} id @param {string} [retry] the verb for a requeue */
export const jobButtons = (queue, id, retry) => [
	retry && button(retry, `${retry}: job ${id}`, () => moveOne('/queue/requeue', queue, id, 'is in the queue again')), ' ',
	button('Remove', `Remove: job ${id}`, () => moveOne('/queue/remove', queue, id, 'is removed'), `Remove job ${id} for good?`)];
