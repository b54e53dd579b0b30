// ask.js - requests to this node, with the token if there is one.
import {$} from './dom.js';

let token = sessionStorage.getItem('token');
let changing = false; // the reader wants to enter another token

export const hasToken = () => token != null;

/** The node has answered with an error. */
export class Refusal extends Error {
	/** @param {number} status @param {string} message @param {string} [code] the field `error` of the answer */
	constructor(status, message, code) {
		super(message);
		this.code = code;
		this.status = status;
	}
}

/** @param {unknown} error @param {number} status */
export const isRefusal = (error, status) => error instanceof Refusal && error.status === status;

/**
 * Why a request has failed, as the end of a sentence.
 * @param {unknown} error
 */
export const explain = (error) => (isRefusal(error, 403) && !hasToken()
	? 'without a token, this page may do only what all users may do' : /** @type {Error} */ (error).message);

/**
 * A proxy may serve this page and the API below a prefix.
 * @param {string} path
 */
export const urlOf = (path) => new URL(`.${path}`, location.href).href;

/** @param {string} path @param {object} [body] @returns {Promise<Response>} */
export async function ask(path, body) {
	const answer = await fetch(urlOf(path), {cache: 'no-store', method: body ? 'POST' : 'GET', body: body && JSON.stringify(body),
		headers: token ? {Authorization: `Bearer ${token}`} : {}});
	$('login').hidden = answer.status !== 401 && !changing;
	$('no-token').hidden = answer.status === 401 || hasToken();
	$('change-token').hidden = !hasToken();
	if (answer.status === 401) throw new Refusal(401, 'a token is needed');
	if (answer.ok) return answer;
	const {message, error} = await answer.json().catch(() => ({}));
	throw new Refusal(answer.status, message || `HTTP ${answer.status}`, error);
}

/** @param {string} path @param {object} [body] @returns {Promise<any>} */
export const askJson = async (path, body) => (await ask(path, body)).json();

/**
 * May the reader break this lock, or manage this queue? Only then does the page offer it.
 * @param {{lock_id: string} | {queue_name: string}} what @returns {Promise<boolean>}
 */
export const isWritable = async (what) => (await askJson('/writable', what)).writable;

$('login').addEventListener('submit', (event) => {
	event.preventDefault();
	token = /** @type {HTMLInputElement} */ ($('token')).value;
	sessionStorage.setItem('token', token);
	changing = false;
});

$('change-token').addEventListener('click', () => {
	changing = !changing;
	$('login').hidden = !changing;
	/** @type {HTMLInputElement} */ ($('token')).select();
});
