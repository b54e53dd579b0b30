// directory.js - keeps a sorted copy of one directory of values, however large it is.
//
// It reads the pages of /cache/list, and then only the changes. These lack changes of attributes, such as a new ttl, so
// the copy is also read anew from time to time: the larger the directory, the rarer.
import {askJson} from './ask.js';

const REREAD_MS_PER_ENTRY = 2;

/** @typedef {{name: string, type: string, version: string} & Record<string, any>} Entry */

/** @param {Entry} a @param {Entry} b */
function directoriesFirst(a, b) {
	const byType = Number(b.type === 'directory') - Number(a.type === 'directory');
	return byType || (a.name < b.name ? -1 : 1);
}

/**
 * A name that is not UTF-8 may read like another one. No name contains a slash.
 * @param {Entry} e
 */
function identity(e) {
	return e.not_utf8 ? `/${e.name}` : e.name;
}

export class Directory {
	/** @param {string} key empty: cache/ itself @param {() => void} progress called after each page of the first reading */
	constructor(key, progress) {
		this.key = key;
		this.progress = progress;
		/** @type {Map<string, Entry>} by name */
		this.byName = new Map();
		/** @type {Entry[]} */
		this.sorted = [];
		this.cursor = '';
		this.rereadAt = 0; // by performance.now()
		this.complete = false; // all pages were read once
		this.reading = false;
		this.closed = false;
		/** @type {unknown} of the last reading */
		this.error = null;
	}

	/** @param {Map<string, Entry>} byName */
	publish(byName) {
		this.byName = byName;
		this.sorted = [...byName.values()].sort(directoriesFirst);
	}

	async readPages() {
		let byName = this.byName, changed = false, reset = false, more = true;
		let cursor = performance.now() < this.rereadAt ? this.cursor : '';
		while (more && !this.closed) {
			const page = await askJson('/cache/list', {key: this.key || undefined, cursor, details: true, timeout: 0});
			if (page.reset) byName = new Map();
			for (const entry of page.entries) {
				if (entry.type === 'removed') byName.delete(identity(entry));
				else byName.set(identity(entry), entry);
			}
			reset = reset || page.reset;
			changed = changed || page.reset || page.entries.length > 0;
			({cursor, more} = page);
			if (more && !this.complete) {
				this.publish(byName);
				this.progress();
			}
		}
		if (changed) this.publish(byName);
		if (reset) this.rereadAt = performance.now() + byName.size * REREAD_MS_PER_ENTRY;
		this.cursor = cursor;
		this.complete = true;
	}

	/** Bring the copy up to date, unless that is under way. */
	async read() {
		if (this.reading) return;
		this.reading = true;
		try {
			await this.readPages();
			this.error = null;
		} catch (error) {
			this.error = error;
			this.rereadAt = 0;
			this.complete = false;
			this.publish(new Map());
		}
		this.reading = false;
	}

	close() {
		this.closed = true;
	}
}
