// details.js - the page of details: the hash ring, and this node's log and cache.
import {askJson} from './ask.js';
import {$, colour, count, el, facts, machine, number, show, size, svg} from './dom.js';
import {table} from './table.js';

/**
 * A piece of a ring, in turns.
 * @param {number} from @param {number} to @param {number} inner @param {number} outer
 */
function arc(from, to, inner, outer) {
	const point = (/** @type {number} */ turn, /** @type {number} */ r) => {
		const a = (turn - 0.25) * 2 * Math.PI;
		return `${(Math.cos(a) * r).toFixed(2)} ${(Math.sin(a) * r).toFixed(2)}`;
	};
	const large = to - from > 0.5 ? 1 : 0;
	return `M${point(from, outer)}A${outer} ${outer} 0 ${large} 1 ${point(to, outer)}` +
		`L${point(to, inner)}A${inner} ${inner} 0 ${large} 0 ${point(from, inner)}Z`;
}

/** @param {any} ring @param {any} raft */
function showRing(ring, raft) {
	const parts = [];
	const circle = ring.circle;
	for (let i = 0, from = 0; i < circle.length; i++) {
		if (i + 1 === circle.length || circle[i + 1] !== circle[from]) {
			// A full circle would begin where it ends.
			const end = Math.min((i + 1) / circle.length, from / circle.length + 0.9999);
			parts.push(svg('path', {d: arc(from / circle.length, end, 78, 104), style: `fill:${colour(circle[from])}`}));
			from = i + 1;
		}
	}
	const shares = ring.nodes.map((/** @type {any} */ n) => `node ${n.id}: ${Math.round(n.share * 100)} %`).join(', ');
	$('ring').setAttribute('aria-label', shares ? `Hash ring; ${shares}` : 'Hash ring, empty');
	$('ring').replaceChildren(
		...parts,
		parts.length ? '' : svg('circle', {r: 91, style: 'fill:none;stroke:var(--line);stroke-width:26'}),
		svg('text', {class: 'ring-leader', y: 2}, raft.leader ? `node ${raft.leader}` : 'no leader'),
		svg('text', {class: 'ring-term', y: 24}, raft.leader ? `leads in term ${raft.term}` : `term ${raft.term}`));
}

/** @param {any} ring @param {any} nodes */
function showShares(ring, nodes) {
	const byId = [...ring.nodes].sort((a, b) => a.id - b.id);
	show('shares', table([['Node', 'text'], ['Weight', 'num'], ['Share', 'num']], byId.map((n) => el('tr', {},
		el('td', {class: 'text'}, el('span', {class: 'dot', node: n.id}),
			el('bdi', {}, machine({node: n.id, host: nodes.nodes.find((/** @type {any} */ m) => m.id === n.id)?.host}))),
		el('td', {class: 'num'}, number(n.weight)), el('td', {class: 'num'}, `${Math.round(n.share * 100)} %`)))));
}

/** @param {any} raft @param {any} version */
function showLog(raft, version) {
	show('raft', facts([['Node', `${machine({node: raft.id})}, ${raft.role}`], ['Version', version.version], ['Term', number(raft.term)],
		['Committed', number(raft.commit)], ['Applied', number(raft.applied)], ['Log', size(raft.log_bytes)],
		['Snapshot', raft.snapshot ? `at ${number(raft.snapshot)}` : 'none yet']]));
}

const STATES = [['M', 'Modified', 'changed here, and not written back yet'], ['E', 'Exclusive', 'only this node may read and change them'],
	['S', 'Shared', 'this node and others may read them']];

/** @param {any} cache */
function showCache(cache) {
	const {hits, misses} = cache.counters;
	show('cache', facts([['In the cluster', `${size(cache.value_bytes)} in ${count(cache.values, 'value', 'values')}`],
		['Cached here', `${size(cache.cached_bytes)} in ${count(cache.lines, 'value', 'values')}`],
		['Hits', hits + misses ? `${Math.round(hits / (hits + misses) * 100)} %` : '–']]),
	table([['State', 'text'], ['Values', 'num']], STATES.map(([state, title, meaning]) => el('tr', {},
		el('td', {class: 'text'}, title, el('span', {class: 'quiet'}, `: ${meaning}`)),
		el('td', {class: 'num'}, number(cache.cached.filter((/** @type {any} */ l) => l.state === state).length))))),
	cache.cached.length < cache.lines && el('p', {class: 'quiet'}, `These are the states of the ${number(cache.cached.length)} values that were used last.`));
}

export async function showDetails() {
	const [ring, raft, nodes, version, cache] = await Promise.all(['/ring', '/raft/status', '/nodes', '/version', '/cache/status'].map((path) => askJson(path)));
	showRing(ring, raft);
	showShares(ring, nodes);
	showLog(raft, version);
	showCache(cache);
}
