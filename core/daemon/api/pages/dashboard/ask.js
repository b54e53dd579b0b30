// ask.js - requests to this node, with the token if there is one.
import {$, count} from './dom.js';

let token = sessionStorage.getItem('token');

/** Whoever has shown a token may break locks and send dead letters round. */
export const isOperator = () => token != null;

/** @param {string} path @param {object} [body] @returns {Promise<Response>} */
export async function ask(path, body) {
	const answer = await fetch(path, {cache: 'no-store', method: body ? 'POST' : 'GET', body: body && JSON.stringify(body),
		headers: token ? {Authorization: `Bearer ${token}`} : {}});
	$('login').hidden = answer.status !== 401;
	if (answer.status === 401) throw new Error('token');
	if (!answer.ok) throw new Error((await answer.json().catch(() => ({}))).message || `HTTP ${answer.status}`);
	return answer;
}

$('login').addEventListener('submit', (event) => {
	event.preventDefault();
	token = /** @type {HTMLInputElement} */ ($('token')).value;
	sessionStorage.setItem('token', token);
});

// --- what operators do ----------------------------------------------------------------------------

/** @param {string} text */
export function say(text) {
	$('said').textContent = text;
}

/**
 * Carry out a request of the user, and say how it went.
 * @param {() => Promise<string>} work
 */
export async function act(work) {
	try {
		say(await work());
	} catch (error) {
		say(`That did not work: ${/** @type {Error} */ (error).message}`);
	}
}

/** @param {string} lock @param {number} token of its newest holder */
export async function breakLock(lock, token) {
	// A larger number may have lost digits: without it, all holders lose the lock.
	await ask('/lock/break', {lock_id: lock, ...(Number.isSafeInteger(token) ? {token: String(token)} : {})});
	return 'The lock is free, or has gone to the next waiter.';
}

/** @param {string} queue whose dead letters go back */
export async function requeue(queue) {
	const answer = await (await ask('/queue/requeue', {queue_name: queue})).json();
	return `${count(answer.count, 'message is', 'messages are')} in the queue again.${answer.full ? ' It has no room for the others.' : ''}`;
}
