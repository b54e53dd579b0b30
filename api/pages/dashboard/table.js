// table.js - tables, and the buttons that turn their pages.
import {el, number, show} from './dom.js';

const ROWS = 12; // of a page

/** @typedef {import('./dom.js').Part} Part */
/** @typedef {[string, string?][]} Heads title and class of each column */

/** @param {Heads} heads @param {Element[]} rows */
export const table = (heads, rows) => el('table', {},
	el('thead', {}, el('tr', {}, heads.map(([text, kind]) => el('th', {class: kind, scope: 'col'}, text)))), el('tbody', {}, rows));

/**
 * The buttons are never `disabled`, which would take the focus from a keyboard's user at the last page.
 * @param {{first: number, rows: number, total: Part, more: boolean}} page `first` counts from 0
 * @param {(step: number) => void} turn
 */
export function pager({first, rows, total, more}, turn) {
	/** @param {string} text @param {number} step @param {boolean} possible */
	const button = (text, step, possible) =>
		el('button', {'data-key': text, 'aria-disabled': String(!possible), click: () => possible && turn(step)}, text);
	return el('div', {class: 'pager'}, el('span', {class: 'quiet'}, `${number(first + 1)}–${number(first + rows)}`, total && [' of ', total]),
		button('Previous', -1, first > 0), button('Next', 1, more));
}

/** @type {Map<string, {page: number, redraw: () => void}>} by the id of the element */
const tables = new Map();

export const rewindTables = () => tables.forEach((t) => { t.page = 0; });

/**
 * Show a page of a list that the browser has in full.
 * @param {string} id of the element @param {Heads} heads @param {any[]} items @param {(item: any) => Element} row
 * @param {number} missing items that the node has left out @param {number} [perPage]
 */
export function showTable(id, heads, items, row, missing, perPage = ROWS) {
	const t = tables.get(id) || {page: 0, redraw() {}};
	tables.set(id, t);
	t.redraw = () => showTable(id, heads, items, row, missing, perPage);
	t.page = Math.max(0, Math.min(t.page, Math.ceil(items.length / perPage) - 1));
	const first = t.page * perPage, rows = items.slice(first, first + perPage).map(row);
	show(id, items.length > perPage && pager({first, rows: rows.length, total: number(items.length), more: first + perPage < items.length}, (step) => {
		t.page += step;
		t.redraw();
	}), table(heads, rows), missing > 0 && el('p', {class: 'quiet'}, `and ${number(missing)} more, which the report does not have`));
}
