// cluster.js - the nodes, and which queues each owns.
import {$, age, colour, count, el, name, number, show, size, svg} from './dom.js';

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
export function showRing(ring, raft) {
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

/**
 * What a node does, as far as this one can see.
 * @param {any} n @param {any} raft
 */
function role(n, raft) {
	if (!n.reachable) return 'does not answer';
	if (!raft.leader) return 'waits for others';
	if (n.catching_up) return `catching up, ${Math.floor(100 * n.catching_up.done / Math.max(n.catching_up.total, 1))} %`;
	if (!n.live) return 'no session';
	if (n.id === raft.leader) return 'leader';
	return n.voter ? 'follower' : 'learner';
}

const CLIENTS_SHOWN = 20;

/**
 * There may be thousands of clients: only a search shows their names.
 * @param {number} total @param {any[] | null} found null: nothing is searched for
 */
function clientsCard(total, found) {
	const more = found ? found.length - CLIENTS_SHOWN : 0;
	return el('li', {node: 0, id: 'clients'}, el('b', {}, count(total, 'client', 'clients')),
		!found && el('small', {}, 'The search finds them by host name'),
		found?.length === 0 && el('small', {}, 'No host has such a name'),
		found?.slice(0, CLIENTS_SHOWN).map((c) => el('small', {}, name(c.host), ` · for ${age(c.opened)}`)),
		more > 0 && el('small', {}, `and ${number(more)} more`));
}

/** @param {any} nodes @param {any} ring @param {any} raft @param {any[] | null} clients that the search has found */
export function showNodes(nodes, ring, raft, clients) {
	show('nodes', nodes.nodes.map((/** @type {any} */ n) => {
		const share = ring.nodes.find((/** @type {any} */ r) => r.id === n.id), what = role(n, raft);
		return el('li', {node: n.id, class: (n.live || n.catching_up) && n.reachable ? null : 'dead'},
			el('span', {class: what === 'leader' ? 'what leads' : 'what'}, what),
			el('b', {}, `Node ${n.id}`), el('small', {}, n.host && [name(n.host), ' · '], n.addr, n.self ? ' · this one' : ''),
			el('small', {}, share ? `${Math.round(share.share * 100)} % of the queues` : 'no queues'));
	}), nodes.clients > 0 && clientsCard(nodes.clients, clients));
}

// States of what this node has: modified, exclusive, shared.
/** @param {any} cache */
function cacheFacts(cache) {
	const {hits, misses} = cache.counters;
	const states = ['M', 'E', 'S'].map((s) => [s, cache.cached.filter((/** @type {any} */ l) => l.state === s).length]);
	return [['Cached', `${size(cache.cached_bytes)} in ${count(cache.lines, 'value', 'values')}`],
		['States', states.map(([s, n]) => `${s} ${n}`).join(' · ')],
		['Hits', hits + misses ? `${Math.round(hits / (hits + misses) * 100)} %` : '–']];
}

/** @param {any} raft @param {any} version @param {any} cache */
export function showRaft(raft, version, cache) {
	const facts = [['Commit', number(raft.commit)], ['Applied', number(raft.applied)],
		['Log', size(raft.log_bytes)], ['Snapshot', raft.snapshot ? `at ${number(raft.snapshot)}` : 'none yet'],
		['Version', version.version], ...cacheFacts(cache)];
	show('raft', facts.map(([name, value]) => el('div', {}, el('dt', {}, name), el('dd', {}, value))));
}
