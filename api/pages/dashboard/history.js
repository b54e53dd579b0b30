// history.js - the changes of the open value, and its text before and after one of them.
import {askJson, explain, isRefusal} from './ask.js';
import {block, el, empty, machine, moment, name, shorten, show, size} from './dom.js';
import {showTable} from './table.js';

const ROWS = 5, SHOWN_CHARACTERS = 16384;

/** @typedef {{time: string, before: string, key: string, change: string, size?: number, author: Record<string, any>}} Change */

/** @type {string | null} */
let openKey = null;
/** @type {Change | null} */
let chosen = null;

/** @param {string} key @param {string} at */
async function textAt(key, at) {
	try {
		const {value, encoding, size: bytes} = await askJson('/history/read', {key, at});
		if (encoding) return empty(`${size(bytes)} that are not text.`);
		return value ? block(`Contents at ${at}`, shorten(value, SHOWN_CHARACTERS)) : empty('The value was empty.');
	} catch (error) {
		return empty(isRefusal(error, 404) ? 'There was no such value.' : `The contents are not shown: ${explain(error)}.`);
	}
}

/** @param {Change} change */
async function compare(change) {
	chosen = change;
	const [before, after] = await Promise.all([textAt(change.key, change.before), textAt(change.key, change.time)]);
	if (chosen !== change) return;
	show('value-comparison', el('div', {}, el('h3', {}, 'Before'), before),
		el('div', {}, el('h3', {}, `After ${moment(Date.parse(change.time))}`), after));
}

/** @param {Record<string, any>} author */
function who(author) {
	const user = author.uid != null ? `uid ${author.uid}` : author.token_name && `token ${author.token_name}`;
	return author.passed_on || !author.node ? 'unknown' : [user && [name(user), ' on '], machine(author)];
}

/** @param {Change} change */
const row = (change) => el('tr', {}, el('td', {title: change.time}, moment(Date.parse(change.time))), el('td', {}, who(change.author)),
	el('td', {}, change.change.replace('_', ' ')), el('td', {class: 'num optional'}, change.size != null && size(change.size)),
	el('td', {}, el('button', {'data-key': change.time, click: () => compare(change)}, 'Compare')));

/**
 * The list of histories comes first: a question about a key that a token's rules forbid is logged as a refusal.
 * @param {string} key @returns {Promise<any>} null: the reader may use no history of the key
 */
async function changesOf(key) {
	const {histories} = await askJson('/history/changes', {});
	return histories.some((/** @type {{key: string}} */ h) => key.startsWith(`${h.key}/`)) ? askJson('/history/changes', {key}) : null;
}

function clear() {
	chosen = null;
	['value-history', 'value-changes', 'value-comparison'].forEach((id) => show(id));
}

/**
 * Most values have no history, and most users may not read one, so a refusal shows nothing.
 * @param {string | null} key null: the dialog is closed
 */
export async function showHistory(key) {
	if (key !== openKey) clear();
	openKey = key;
	const answer = key?.includes('/') && await changesOf(key).catch(() => false);
	if (answer === null && key === openKey) clear(); // the history may have ended
	if (!answer || key !== openKey) return;
	const changes = answer.changes.filter((/** @type {Change} */ change) => change.key === key);
	const since = moment(Date.parse(answer.histories[0].since));
	show('value-history', el('h3', {}, answer.more ? 'The latest changes' : `${changes.length ? 'Changes' : 'No changes'} since ${since}`));
	if (!changes.length) show('value-changes');
	else showTable('value-changes', [['Time'], ['Author'], ['Change'], ['Size', 'num optional'], ['Texts']], changes, row, 0, ROWS);
}
