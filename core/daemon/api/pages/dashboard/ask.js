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

/**
 * Push each dead letter again, and then acknowledge it: a failure may double it, but not lose it.
 * @param {string} dead
 */
export async function requeue(dead) {
	const queue = dead.slice(0, -'@dead'.length);
	let first = null, n = 0;
	for (;;) {
		const m = await (await ask('/queue/pop', {queue_name: dead, ttl: 30, encoding: 'base64'})).json();
		if (m.message == null) break;
		if (first != null && BigInt(m.id) > first) { // it has failed again since
			await ask('/queue/nack', {queue_name: dead, id: m.id});
			break;
		}
		const pushed = await (await ask('/queue/push', {queue_name: queue, message: m.message, encoding: 'base64', id: `requeue ${m.id}`})).json();
		await ask('/queue/ack', {queue_name: dead, id: m.id});
		first = first ?? BigInt(pushed.id);
		n++;
	}
	return `${count(n, 'message is', 'messages are')} in the queue again.`;
}
