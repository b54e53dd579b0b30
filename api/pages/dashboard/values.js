// values.js - the page of one directory of values. value.js shows a value of it.
import {explain, isRefusal} from './ask.js';
import {Directory} from './directory.js';
import {$, age, el, empty, name, number, show, size} from './dom.js';
import {opened, valuesLink} from './route.js';
import {rewindTables, showTable} from './table.js';
import {lifetime, showValue} from './value.js';

const ROWS = 20; // of a page

const input = /** @type {HTMLInputElement} */ ($('find-values'));

/** @type {Directory | null} */
let directory = null;

/** @param {string} key of a directory */
function crumbs(key) {
	const names = key ? key.split('/') : [];
	return [el('a', {href: valuesLink(''), 'data-key': 'cache'}, 'cache'), names.map((text, i) => {
		const path = names.slice(0, i + 1).join('/');
		return [el('span', {class: 'quiet'}, ' / '), el('a', {href: valuesLink(path), 'data-key': `up ${path}`}, name(text))];
	})];
}

/** @param {string} dir @param {import('./directory.js').Entry} e */
function row(dir, e) {
	const isDirectory = e.type === 'directory';
	const key = dir ? `${dir}/${e.name}` : e.name;
	const href = isDirectory ? valuesLink(key) : valuesLink(dir, e.name);
	const shown = [name(e.name), isDirectory && '/'];
	return el('tr', {},
		el('td', {class: 'text'},
			e.not_utf8 ? [shown, el('span', {class: 'quiet'}, ' (not UTF-8: open it in a mount)')]
				: el('a', {href, class: e.type, 'data-key': `open ${e.name}`}, shown),
			e.type === 'link' && el('span', {class: 'quiet'}, ' → ', e.target == null ? 'a link' : name(e.target))),
		el('td', {}, lifetime(e).map((text) => el('span', {class: 'tag'}, text))),
		el('td', {class: 'num'}, e.type === 'value' && e.size != null && size(e.size)),
		el('td', {class: 'num quiet optional'}, !isDirectory && e.version),
		el('td', {class: 'num quiet optional'}, e.changed > 0 && `${age(e.changed)} ago`));
}

/** @param {Directory} d */
function whyNoRows(d) {
	if (isRefusal(d.error, 404)) return empty('There is no such directory.');
	if (d.error) return empty(`The directory is not shown: ${explain(d.error)}.`);
	if (!d.complete) return empty('Reading the directory …');
	if (d.sorted.length) return empty('No name contains this text.');
	return d.key ? empty('The directory is empty.') : empty('There are no values.', 'coordctl put shop/limit 100');
}

function draw() {
	const d = directory, text = input.value.trim().toLowerCase();
	if (!d) return;
	const found = text ? d.sorted.filter((e) => e.name.toLowerCase().includes(text)) : d.sorted;

	show('h-values', crumbs(d.key), d.sorted.length > 0 && [' ', el('span', {class: 'count'}, number(d.sorted.length), !d.complete && ' so far')]);
	$('values-hidden').hidden = !d.sorted.some((e) => e.mode == null);
	if (!found.length) {
		show('value-list', whyNoRows(d));
		return;
	}
	showTable('value-list', [['Name', 'text'], ['Lifetime'], ['Size', 'num'], ['Version', 'num optional'], ['Changed', 'num optional']],
		found, (e) => row(d.key, e), 0, ROWS);
}

/** Open, refresh or close the directory and its value, as the address says. */
export async function showValues() {
	const key = opened('values');
	if (directory?.key !== key) {
		directory?.close();
		directory = key == null ? null : new Directory(key, draw);
		input.value = '';
		if (directory) rewindTables();
		draw();
	}
	const d = directory;
	await Promise.all([d?.read().then(draw), showValue((text) => d?.byName.get(text))]);
}

input.addEventListener('input', () => {
	rewindTables();
	draw();
});
