// leases.js - the page of the leases of the cluster: their owners, their time, and what each one holds.
import {askJson, explain} from './ask.js';
import {$, el, empty, exactSpan, machine, name, number, show} from './dom.js';
import {keyLink, queueLink} from './route.js';
import {slotOf} from './slots.js';
import {showTable} from './table.js';

/** @param {string} text token:NAME, uid:N or anonymous */
const owner = (text) => name(text.replace(/^(token|uid):/, '$1 '));

/** @param {string} kind @param {import('./dom.js').Part[]} parts */
const item = (kind, ...parts) => el('li', {}, el('span', {class: 'quiet'}, kind, ' '), parts);

/** @param {string} kind @param {number} total @param {any[]} listed */
const rest = (kind, total, listed) => total > listed.length && el('li', {class: 'quiet'}, `and ${number(total - listed.length)} more ${kind}`);

/** @param {any} lock */
function lockItem(lock) {
	const slot = slotOf(lock.name, lock.max);
	if (!lock.waits) return item('lock', name(lock.name));
	return (!slot || slot.number === 1) && el('li', {}, el('span', {class: 'waiting'}, 'waits for '), name(slot?.of ?? lock.name));
}

/** @param {any} l */
function holdings(l) {
	if (!l.n_locks && !l.n_jobs && !l.n_values) return el('span', {class: 'quiet'}, 'nothing');
	return el('ul', {class: 'plain'},
		l.locks.map(lockItem), rest('locks', l.n_locks, l.locks),
		l.jobs.map((/** @type {any} */ job) => item('job',
			el('a', {href: queueLink(job.queue, 'queued', job.id), 'data-key': `job ${job.id}`}, job.id), ' of ', name(job.queue))),
		rest('jobs', l.n_jobs, l.jobs),
		l.values.map((/** @type {any} */ v) => item('value',
			v.key == null ? 'in a private directory' : el('a', {href: keyLink(v.key), 'data-key': `value ${v.key}`}, name(v.key)))),
		rest('values', l.n_values, l.values));
}

/** @param {any} l */
const row = (l) => el('tr', {},
	el('td', {class: 'text'}, owner(l.owner), el('small', {}, `No. ${l.serial}`, el('span', {class: 'optional'}, ', through ', el('bdi', {}, machine(l))))),
	el('td', {class: 'text'}, holdings(l)),
	el('td', {class: 'num optional'}, exactSpan(l.ttl_ms)),
	el('td', {class: 'num'}, !l.left_exact && el('span', {title: 'at most'}, '≤ '), exactSpan(l.left_ms),
		el('small', {class: 'narrow'}, `of ${exactSpan(l.ttl_ms)}`)));

export async function showLeases() {
	const {total = 0, leases = [], error} = await askJson('/lease/status').catch((error) => ({error}));

	$('n-leases').textContent = total ? number(total) : '';
	$('lease-bounds').hidden = leases.every((/** @type {any} */ l) => l.left_exact);
	if (error) {
		show('lease-list', empty(`The leases are not shown: ${explain(error)}.`));
	} else if (!leases.length) {
		show('lease-list', empty('There are no leases. A lease holds locks, jobs and values at any node, for as long as it is renewed:',
			'coordctl lock acquire --ttl 1h deploy'));
	} else {
		showTable('lease-list', [['Owner', 'owner'], ['Holds', 'text'], ['TTL', 'num optional'], ['Time left', 'num']], leases, row, total - leases.length);
	}
}
