// ephemeral.js - the ephemeral values, and who keeps each alive.
import {$, el, machine, name, number, program} from './dom.js';
import {keyLink} from './route.js';
import {showTable} from './table.js';

const CLIENT_CHARACTERS = 19; // that the report has of a client's id

/** @param {any} v */
const row = (v) => el('tr', {},
	el('td', {class: 'text'}, v.key == null ? el('span', {class: 'quiet'}, 'in a private directory')
		: el('a', {href: keyLink(v.key), 'data-key': `open ${v.key}`}, name(v.key))),
	el('td', {class: 'text'}, el('bdi', {}, program(v.client ?? v.command, v.client?.length === CLIENT_CHARACTERS)), el('span', {class: 'quiet'}, v.pid && !v.client?.includes(` ${v.pid} `) ? ` pid ${v.pid}` : '', v.client == null ? '' : ' by HTTP')),
	el('td', {class: 'text optional'}, machine(v)));

/** @param {any} cache the report @param {string} text that is searched for, in lower case */
export function showEphemeral(cache, text) {
	const found = cache.ephemeral.filter((/** @type {any} */ v) =>
		[v.key, v.client, v.command, v.host].some((part) => part?.toLowerCase().includes(text)));

	$('ephemeral').hidden = !found.length;
	$('n-ephemeral').textContent = number(cache.n_ephemeral);
	showTable('ephemeral-list', [['Value', 'text'], ['Kept alive by', 'text'], ['On', 'text optional']], found, row,
		cache.n_ephemeral - cache.ephemeral.length);
}
