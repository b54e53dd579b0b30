// waits.js - the graph of programs that wait for locks of others.
//
// Arrows lead from a waiter to its lock, and from there to the holders. Each program and each lock has a cell of its
// own in a grid, and all text is inside these cells, so no label can cover another.
import {$, el, machine, name, program, show, svg, visible, who} from './dom.js';

const GRAPH_MAX = 40; // programs
const [PROGRAM_W, LOCK_W, GAP_X] = innerWidth > 760 ? [158, 132, 38] : [108, 72, 24]; // three columns fit a phone
const H = 46, GAP_Y = 10;
const HEAD = 3; // pixels between an arrow and its cell

/** @typedef {{claim?: any, lock?: string, to: Cell[], column: number, row: number}} Cell a program or a lock; -1: not placed yet */
/** @typedef {{lock: Cell, waiters: Cell[]}} Wait */

/** @param {any[]} locks with their slots @returns {Wait[]} */
function findWaits(locks) {
	/** @type {Map<string, Cell>} */
	const programs = new Map();
	/** @param {any[]} claims @returns {Cell[]} without those that the graph has no room for */
	const cells = (claims) => [...new Set(claims.flatMap((claim) => {
		const key = `${claim.node}/${claim.pid}/${claim.pid ? '' : claim.command}`;
		if (!programs.has(key) && programs.size < GRAPH_MAX) programs.set(key, {claim, to: [], column: -1, row: -1});
		return programs.get(key) ?? [];
	}))];
	/** @type {Wait[]} */
	const waits = [];
	/** @param {string} title @param {any[]} holders @param {any[]} claims that wait */
	function add(title, holders, claims) {
		const to = cells(holders.slice(0, GRAPH_MAX / 2)), waiters = cells(claims);
		if (!to.length || !waiters.length) return;
		const lock = {lock: title, to, column: -1, row: -1};
		for (const w of waiters) w.to.push(lock);
		waits.push({lock, waiters});
	}
	for (const l of locks) {
		if (programs.size === GRAPH_MAX) break;
		const forAnySlot = l.slot ? l.waiters.filter((/** @type {any} */ w) => w.max) : [];
		const forThis = l.waiters.filter((/** @type {any} */ w) => !forAnySlot.includes(w));
		if (forAnySlot.length) add(l.slot.of, locks.filter((other) => other.slot?.of === l.slot.of).flatMap((other) => other.holders), forAnySlot);
		if (forThis.length && l.holders.length) add(l.path ?? l.name, l.holders, forThis);
	}
	return waits;
}

/**
 * Put a cell to the right of all that it waits for. Programs get even columns, and locks odd ones.
 * @param {Cell} cell @param {Cell[]} path the cells that lead here: waits may form a cycle
 */
function chooseColumn(cell, path) {
	if (cell.column >= 0 || path.includes(cell)) return;
	for (const next of cell.to) chooseColumn(next, [...path, cell]);
	cell.column = Math.max(cell.claim ? 0 : 1, ...cell.to.map((next) => next.column + 1));
}

/** @param {Wait[]} waits @returns {Cell[]} */
function layOut(waits) {
	/** @type {number[]} rows in use, for each column */
	const filled = [];
	const placed = [];
	for (const {lock, waiters} of waits) {
		const fresh = [...new Set([...lock.to, lock, ...waiters])].filter((cell) => cell.row < 0);
		for (const cell of fresh) chooseColumn(cell, []);
		const top = Math.max(...fresh.map((cell) => filled[cell.column] || 0)); // the cells of one lock begin in one row
		for (const cell of fresh) {
			cell.row = Math.max(top, filled[cell.column] || 0);
			filled[cell.column] = cell.row + 1;
		}
		placed.push(...fresh);
	}
	return placed;
}

/** @param {Cell} cell */
function frame({claim, column, row}) {
	const x = Math.floor(column / 2) * (PROGRAM_W + LOCK_W + 2 * GAP_X) + (claim ? 0 : PROGRAM_W + GAP_X);
	return {x, y: row * (H + GAP_Y), width: claim ? PROGRAM_W : LOCK_W, height: H};
}

/** @param {Cell} from @param {Cell} to */
function arrow(from, to) {
	const a = frame(from), b = frame(to), y1 = a.y + H / 2, y2 = b.y + H / 2;
	const closesCycle = b.x > a.x;
	// An arrow that closes a cycle goes back below the cells of its row.
	const d = closesCycle ? `M${a.x + a.width / 2} ${a.y + H}v${GAP_Y / 2}H${b.x + b.width + GAP_X / 2}V${y2}H${b.x + b.width + HEAD}`
		: `M${a.x} ${y1}C${a.x - GAP_X / 2} ${y1} ${b.x + b.width + GAP_X * 0.7} ${y2} ${b.x + b.width + HEAD} ${y2}`;
	return svg('path', {d, class: closesCycle && 'cycle', 'marker-end': 'url(#head)'});
}

/** @param {Cell} cell */
function box(cell) {
	const {claim, lock = ''} = cell;
	if (!claim) return svg('foreignObject', frame(cell), el('div', {class: 'lock', title: visible(lock)}, name(lock)));
	return svg('foreignObject', frame(cell), el('div', {class: 'program', node: claim.node, title: `${who(claim)} on ${machine(claim)}`},
		el('bdi', {}, program(claim.command), claim.pid > 0 && ` ${claim.pid}`), el('bdi', {class: 'quiet'}, machine(claim))));
}

/** @param {Wait} wait */
function describe({lock, waiters}) {
	const names = (/** @type {Cell[]} */ cells) => cells.map((cell) => who(cell.claim)).join(', ');
	return `${visible(lock.lock || '')} is held by ${names(lock.to)}, and wanted by ${names(waiters)}`;
}

/** @param {any[]} locks with their slots */
export function showWaits(locks) {
	const waits = findWaits(locks), cells = layOut(waits), frames = cells.map(frame);

	$('waiting').hidden = !waits.length;
	show('waits', waits.length > 0 && svg('svg', {class: 'graph', role: 'img', 'aria-label': waits.map(describe).join('; '),
		width: Math.max(...frames.map((f) => f.x + f.width)) + (cells.some((cell) => cell.to.some((to) => to.column > cell.column)) ? GAP_X : 0),
		height: Math.max(...frames.map((f) => f.y + H)) + GAP_Y},
	svg('defs', {}, svg('marker', {id: 'head', viewBox: '0 0 8 8', refX: 7, refY: 4, markerWidth: 6, markerHeight: 6, orient: 'auto'},
		svg('path', {d: 'M0 0L8 4L0 8Z'}))),
	cells.map((cell) => cell.to.map((to) => arrow(cell, to))), cells.map(box)));
}
