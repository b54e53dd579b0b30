// listing.js - reads a list of messages from /queue/peek, a page at a time, or searches all of it.
//
// A page is read again at each refresh. A search reads the list once, so its matches are those of that moment.
import {askJson, isRefusal} from './ask.js';
import {shorten} from './dom.js';

const ROWS = 20; // of a page
const SEARCHED_AT_ONCE = 500;
const MATCHES_AHEAD = 5000; // of the open page: there, a search waits for the reader, to bound its memory
const BODY_CHARACTERS = 300; // in a list
const FAILURE_KEYS = 1024n; // under which coordctl 0.2.0 has stored reasons

/** @typedef {{queue: string, list: string}} Source `list` is "queued", "delayed" or "dead" */
/** @typedef {{messages: any[], first: number, more: boolean}} Page */

/** @type {Map<string, Promise<any>>} values of cache/queue-failures/, by key */
const failures = new Map();

/**
 * Give a dead letter of 0.2.0 its `reason`, or set `hidden` if the reader may not see that.
 * @param {string} queue @param {any} m
 */
export async function findOldReason(queue, m) {
	if (m.reason != null || m.hash == null) return;
	const key = `queue-failures/${queue}/${(BigInt(`0x${m.hash}`) % FAILURE_KEYS).toString(16).padStart(3, '0')}`;
	if (!failures.has(key)) {
		failures.set(key, askJson('/cache/read', {key}).catch((error) => {
			if (!isRefusal(error, 403) && !isRefusal(error, 404)) failures.delete(key); // ask again next time
			return {hidden: isRefusal(error, 403)};
		}));
	}
	const {value, hidden} = await failures.get(key);
	Object.assign(m, {hidden, reason: value?.startsWith(`${m.hash} `) ? value.slice(m.hash.length + 1).trim() : null});
}

/**
 * @param {Source} source @param {string | undefined} after @param {number} count
 * @returns {Promise<{messages: any[], next?: string}>}
 */
export async function peek({queue, list}, after, count) {
	const body = {queue_name: list === 'dead' ? `${queue}@dead` : queue, delayed: list === 'delayed', after, count};
	const answer = await askJson('/queue/peek', body).catch((error) => {
		if (!isRefusal(error, 404)) throw error;
		return {messages: []}; // the queue has never had dead letters
	});
	if (list === 'dead') await Promise.all(answer.messages.map((/** @type {any} */ m) => findOldReason(queue, m)));
	return answer;
}

/** @param {any} m */
const brief = (m) => ({...m, message: [...shorten(m.message, BODY_CHARACTERS)].join('')}); // a copy: a slice keeps the whole text alive

export class Pages {
	/** @param {Source} source */
	constructor(source) {
		this.source = source;
		/** @type {{after?: string, first: number}[]} where each page begins, up to the open one */
		this.starts = [{first: 0}];
		/** @type {{after?: string, first: number} | null} */
		this.next = null;
	}

	/** @returns {Promise<Page>} */
	async read() {
		const start = this.starts[this.starts.length - 1];
		const {messages, next} = await peek(this.source, start.after, ROWS);
		const more = messages.length > 0 && (await peek(this.source, next, 1)).messages.length > 0;
		if (start !== this.starts[this.starts.length - 1]) return this.read(); // the reader has turned the page meanwhile
		if (!messages.length && start.first > 0) {
			this.turn(-1);
			return this.read();
		}
		this.next = more ? {after: next, first: start.first + messages.length} : null;
		return {messages: messages.map(brief), first: start.first, more};
	}

	/** @param {number} step */
	turn(step) {
		if (step > 0 && this.next) this.starts.push(this.next);
		if (step < 0 && this.starts.length > 1) this.starts.pop();
		this.next = null;
	}
}

export class Search {
	/** @param {Source} source @param {string} text in lower case @param {() => void} progress called after each step */
	constructor(source, text, progress) {
		this.source = source;
		this.text = text;
		this.progress = progress;
		/** @type {Map<string, any>} by id */
		this.matches = new Map();
		this.searched = 0; // messages
		this.first = 0; // of the open page
		/** @type {'waits' | 'runs' | 'done' | 'stopped'} */
		this.state = 'waits';
		/** @type {string | undefined} */
		this.after = undefined;
		/** @type {unknown} of the last step, which the next read() repeats */
		this.error = null;
	}

	async run() {
		this.state = 'runs';
		try {
			const {messages, next} = await peek(this.source, this.after, SEARCHED_AT_ONCE);
			if (this.state !== 'runs') return;
			for (const m of messages) {
				if ([m.message, m.reason, m.unique, m.id].some((text) => text?.toLowerCase().includes(this.text))) this.matches.set(m.id, brief(m));
			}
			this.searched += messages.length;
			this.after = next;
			this.error = null;
			this.state = messages.length ? 'waits' : 'done';
			this.progress();
		} catch (error) {
			this.error = error;
			if (this.state === 'runs') this.state = 'waits';
		}
	}

	/**
	 * Get the matches so far, and go on searching.
	 * @returns {Promise<Page>}
	 */
	async read() {
		if (this.state === 'waits' && this.matches.size < this.first + MATCHES_AHEAD) this.run();
		while (this.first > 0 && this.first >= this.matches.size) this.first -= ROWS;
		return {messages: [...this.matches.values()].slice(this.first, this.first + ROWS), first: this.first, more: this.first + ROWS < this.matches.size};
	}

	/** @param {number} step */
	turn(step) {
		this.first = Math.max(0, this.first + step * ROWS);
	}

	stop() {
		this.state = 'stopped';
	}
}
