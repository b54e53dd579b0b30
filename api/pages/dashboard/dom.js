// dom.js - builds parts of the page. Names are anybody's, so all text goes through text nodes.

/** @typedef {Node | string | null | undefined | false | any[]} Part */

/** @param {string} id @returns {HTMLElement} */
export const $ = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/**
 * Nodes of the cluster that follow each other have different colours.
 * @param {number} id
 */
export const colour = (id) => (id > 0 ? `var(--n${(id - 1) % 7})` : 'var(--quiet)');

/** @param {Element} element @param {Record<string, any>} attributes @param {Part[]} children */
function fill(element, attributes, children) {
	for (const [name, value] of Object.entries(attributes)) {
		if (name === 'node') {
			/** @type {HTMLElement} */ (element).style.setProperty('--node', colour(value));
		} else if (name === 'click') {
			element.addEventListener('click', value);
		} else if (value !== false && value != null) {
			element.setAttribute(name, value === true ? '' : String(value));
		}
	}
	element.append(.../** @type {any[]} */ (children).flat(Infinity).filter((c) => c != null && c !== false));
	return element;
}

/** @param {string} tag @param {Record<string, any>} [attributes] @param {Part[]} children */
export const el = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);

/** @param {string} tag @param {Record<string, any>} [attributes] @param {Part[]} children */
export const svg = (tag, attributes = {}, ...children) =>
	fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

/**
 * Replace what is in an element, unless it looks the same: a reader keeps its place. The focus stays on the button
 * with the same `data-key`, or else goes to the element.
 * @param {string} id @param {Part[]} children
 */
export function show(id, ...children) {
	const old = $(id), now = el('div', {}, ...children);
	if (old.childNodes.length === now.childNodes.length && [...old.childNodes].every((c, i) => c.isEqualNode(now.childNodes[i]))) return;
	const key = old.contains(document.activeElement) ? /** @type {HTMLElement} */ (document.activeElement).dataset.key : null;
	old.replaceChildren(...now.childNodes);
	if (!key) return;
	const same = [.../** @type {NodeListOf<HTMLElement>} */ (old.querySelectorAll('[data-key]'))].find((e) => e.dataset.key === key);
	if (!same) old.tabIndex = -1;
	(same || old).focus({preventScroll: true});
}

/** @param {Part} text @param {string} [example] */
export const empty = (text, example) => el('p', {class: 'empty'}, text, example && el('code', {}, visible(example)));

/** @param {[string, Part][]} pairs a term and its value; those without a value are left out */
export const facts = (pairs) =>
	el('dl', {class: 'facts'}, pairs.map(([term, value]) => value && el('div', {}, el('dt', {}, term), el('dd', {}, value))));

// --- text ---------------------------------------------------------------------------------------

/**
 * Characters that cannot be seen, or turn the text around them, become visible.
 * @param {string} text
 */
export const visible = (text) => text.replace(/[\p{Cc}\u200b-\u200f\u2028-\u202e\u2060-\u206f\ufeff]/gu,
	(c) => (c < ' ' ? String.fromCodePoint(0x2400 + c.charCodeAt(0)) : `⟨${c.charCodeAt(0).toString(16)}⟩`));

/**
 * A text that users have chosen. It may be right-to-left.
 * @param {string} text
 */
export const name = (text) => el('bdi', {}, visible(text));

/**
 * A name as the last word of a shell's command.
 * @param {string} text
 */
export const operand = (text) => (text[0] === '-' ? '-- ' : '') + (/^[\w%+,./:@-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

/**
 * A sentence of the node, which puts commands into backticks.
 * @param {string} text
 */
export const sentence = (text) => text.split(/`([^`]+)`/).map((part, i) => (i % 2 ? el('code', {}, part) : part));

/**
 * A text of many lines that users have chosen. Tabs stay.
 * @param {string} label @param {string} text
 */
export const block = (label, text) => el('pre', {tabindex: 0, 'data-key': label, role: 'group', 'aria-label': label}, text.replace(/[^\n\t]+/g, visible));

/**
 * What a program has written, without the colour codes that a client of the API may have left in it.
 * @param {string} label @param {string} text
 */
// eslint-disable-next-line no-control-regex
export const output = (label, text) => block(label, text.replace(/\x1b\[[ -?]*[@-~]|\r(?=\n)/g, ''));

/** @param {number} ms Unix time */
export const moment = (ms) => new Date(ms).toLocaleString('en-GB');

/** @param {number} n */
export const number = (n) => n.toLocaleString('en');

/** @param {number} n @param {string} one @param {string} many */
export const count = (n, one, many) => `${number(n)} ${n === 1 ? one : many}`;

let ahead = 0; // of the cluster's clock, against the browser's

/** @param {number} time the cluster's Unix time in ms; 0: the node does not know it */
export function setTime(time) {
	if (time) ahead = time - Date.now();
}

/** The cluster's Unix time in ms. */
export const clusterTime = () => Date.now() + ahead;

/** @param {number} since Unix time in ms */
export const age = (since) => span(clusterTime() - since);

/** @param {number} ms */
export function span(ms) {
	const s = Math.max(0, Math.round(ms / 1000));
	if (s < 60) return '< 1 min'; // a page that changes each second is hard to read
	if (s < 7200) return `${Math.floor(s / 60)} min`;
	if (s < 172800) return `${Math.floor(s / 3600)} h`;
	return `${Math.floor(s / 86400)} days`;
}

/** @type {[number, string][]} */
const UNITS = [[86400, 'd'], [3600, 'h'], [60, 'min'], [1, 's']];

/**
 * A time in its two largest units, such as "1 h 30 min".
 * @param {number} ms
 */
export function exactSpan(ms) {
	if (ms < 1000) return `${Math.round(ms / 100) / 10} s`;
	const s = Math.round(ms / 1000), i = UNITS.findIndex(([length]) => s >= length);
	const [length, unit] = UNITS[i], [smaller, smallerUnit] = UNITS[i + 1] ?? UNITS[i];
	const rest = Math.floor(s % length / smaller);
	return `${Math.floor(s / length)} ${unit}${rest ? ` ${rest} ${smallerUnit}` : ''}`;
}

/** @param {number} bytes */
export const size = (bytes) =>
	bytes < 1024 ? `${bytes} B` : bytes < 1048576 ? `${(bytes / 1024).toFixed(1)} KiB` : `${(bytes / 1048576).toFixed(1)} MiB`;

/** @param {string} text @param {number} max */
export const shorten = (text, max) => (text.length > max ? `${text.slice(0, max - 1)}…` : text);

/**
 * The name of a program, or the id of an HTTP client. That of coordctl ends with random digits: see caller_choose().
 * @param {string} [text] @param {boolean} [cut] some of the digits may be missing
 */
export const program = (text, cut) => visible(text?.replace(cut ? /( \d+) [0-9a-f]*$/ : /( \d+) [0-9a-f]{16}$/, '$1') || 'a program');

/** @param {{command?: string, pid?: number, pod?: string}} claim */
export const who = (claim) => program(claim.command) + (claim.pid ? ` ${claim.pid}` : '') +
	(claim.pod ? ` in ${visible(claim.pod)}` : '');

/**
 * A node by host name and number; a client, whose number has 33 bits or more, by host name alone.
 * @param {Record<string, any>} of has `node`, and `host` if that is known
 */
export function machine({node, host}) {
	if (node >= 2 ** 32) return visible(host || 'a client');
	return host ? `${visible(host)} (node ${node})` : `node ${node}`;
}
