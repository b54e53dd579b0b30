// cluster.js - the cards of the nodes and clients.
import {age, count, el, name, number, show} from './dom.js';

/**
 * What a node does, as far as this one can see.
 * @param {any} n @param {any} raft
 */
function role(n, raft) {
	if (n.state === 'unknown' && (raft.leader || !n.reachable)) return 'unknown';
	if (!n.reachable || n.state === 'unreachable') return 'does not answer';
	if (!raft.leader) return 'waits for others';
	if (n.catching_up) return `catching up, ${Math.floor(100 * n.catching_up.done / Math.max(n.catching_up.total, 1))} %`;
	if (!n.live) return 'no session';
	if (n.id === raft.leader) return 'leader';
	return n.voter ? 'follower' : 'learner';
}

/** @param {any} nodes */
export const hasTwoVoters = (nodes) => nodes.nodes.filter((/** @type {any} */ n) => n.voter).length === 2;

/** @param {any} nodes */
function toleranceCard(nodes) {
	const n = nodes.failure_tolerance;
	return el('li', {node: 0, id: 'tolerance'},
		el('b', {}, `${n === 0 ? 'No server' : n === 1 ? 'Any one server' : `Any ${n} servers`} may fail now`),
		hasTwoVoters(nodes) && el('small', {}, 'Only two voters: the loss of either stops the cluster'));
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

/** @param {any} nodes @param {any} raft @param {any[] | null} clients that the search has found */
export function showNodes(nodes, raft, clients) {
	show('nodes', nodes.nodes.map((/** @type {any} */ n) => {
		const what = role(n, raft);
		return el('li', {node: n.id, class: ['dead', 'unreachable'].includes(n.state) ? 'dead' : null},
			el('span', {class: what === 'leader' ? 'what leads' : 'what'}, what),
			el('b', {}, `Node ${n.id}`), el('small', {}, n.host && [name(n.host), ' · '], n.addr, n.self ? ' · this one' : ''));
	}), nodes.clients > 0 && clientsCard(nodes.clients, clients),
	'failure_tolerance' in nodes && toleranceCard(nodes)); // a proxy may have asked an older node
}
