// value.js - one value or symbolic link, in a dialog over its directory. Long contents have pages, and bytes that are no
// text are a hex dump.
import {askJson, explain, isRefusal} from './ask.js';
import {$, block, count, el, empty, exactSpan, facts, moment, name, show} from './dom.js';
import {showHistory} from './history.js';
import {opened, valuesLink} from './route.js';
import {pager} from './table.js';

const PAGE_CHARACTERS = 16384, PAGE_BYTES = 512, LINE_BYTES = 16;
const REREAD_BYTES_PER_MS = 32; // the largest value is read again after a minute, or when its entry has changed

/** @typedef {import('./directory.js').Entry} Entry */
/**
 * @typedef {{key: string, listed?: string, rereadAt: number, version?: string, text: string, binary: boolean, error?: unknown}} Contents
 * `listed`: the version of its entry before the read. With `binary`, each character of `text` is a byte
 */

const dialog = /** @type {HTMLDialogElement} */ ($('value'));

/** @type {Contents | null} */
let contents = null;
let page = 0;
let reads = 0; // begun
let shownRead = 0; // the latest of them that is shown

/** @param {Entry} e @returns {string[]} */
export const lifetime = (e) => [...(e.ephemeral ? ['ephemeral'] : []), ...(e.ttl ? [`ttl ${exactSpan(e.ttl * 1000)}`] : [])];

/** @returns {string | null} */
function openedKey() {
	const dir = opened('values'), value = opened('value');
	if (dir == null || value == null) return null;
	return dir ? `${dir}/${value}` : value;
}

/** @param {string} key @param {string | undefined} listed @returns {Promise<Contents>} */
async function read(key, listed) {
	try {
		const {value, encoding, version} = await askJson('/cache/read', {key, follow: true});
		return {key, listed, version, text: encoding ? atob(value) : value, binary: Boolean(encoding),
			rereadAt: performance.now() + value.length / REREAD_BYTES_PER_MS};
	} catch (error) {
		return {key, listed, error, text: '', binary: false, rereadAt: 0};
	}
}

/** @param {string} key @param {string | undefined} listed */
async function reread(key, listed) {
	const mine = ++reads, fresh = await read(key, listed);
	if (key !== openedKey() || mine < shownRead) return;
	shownRead = mine;
	if (contents?.key !== key) page = 0;
	contents = fresh;
}

/** @param {string} bytes @param {number} offset of the first one */
function hexDump(bytes, offset) {
	const lines = [];
	for (let at = 0; at < bytes.length; at += LINE_BYTES) {
		const line = bytes.slice(at, at + LINE_BYTES);
		const hex = [...line].map((c) => c.charCodeAt(0).toString(16).padStart(2, '0')).join(' ');
		lines.push(`${(offset + at).toString(16).padStart(6, '0')}  ${hex.padEnd(3 * LINE_BYTES)} ${line.replace(/[^ -~]/g, '.')}`);
	}
	return lines.join('\n');
}

/**
 * Move a place in a text out of the middle of a surrogate pair.
 * @param {string} text @param {number} at
 */
const atCharacter = (text, at) => (/[\udc00-\udfff]/.test(text.charAt(at)) ? at + 1 : at);

/** @param {Contents} c @param {Entry | undefined} entry */
function whyNoContents({key, error}, entry) {
	if (isRefusal(error, 413)) return empty('This value is too large for the HTTP API, which returns up to 2 MiB. Read it in a mount:', `less cache/${key}`);
	if (/** @type {import('./ask.js').Refusal} */ (error).code === 'is_dir') {
		return el('p', {}, el('a', {href: valuesLink(key), 'data-key': 'directory'}, 'Open the directory'));
	}
	if (!isRefusal(error, 404)) return empty(`The contents are not shown: ${explain(error)}.`);
	if (entry?.type === 'link') return empty('The target of the link does not exist.');
	return empty(entry ? 'The value has just been removed, or its name is not UTF-8: only a mount can read such a name.' : 'There is no such value.');
}

/** @param {Contents} c @param {Entry | undefined} entry */
function drawContents(c, entry) {
	const step = c.binary ? PAGE_BYTES : PAGE_CHARACTERS, {length} = c.text;
	page = Math.max(0, Math.min(page, Math.ceil(length / step) - 1));
	const first = page * step, part = c.text.slice(atCharacter(c.text, first), atCharacter(c.text, first + step));

	$('value-contents').className = c.binary ? 'hex' : '';
	show('value-kind', c.binary && 'These bytes are not text.');
	show('value-pages', length > step && pager({first, rows: Math.min(step, length - first), more: first + step < length,
		total: c.binary ? count(length, 'byte', 'bytes') : count(length, 'character', 'characters')}, (by) => {
		page += by;
		if (contents) drawContents(contents, entry);
	}));
	if (c.error) show('value-contents', whyNoContents(c, entry));
	else if (length) show('value-contents', block('Contents', c.binary ? hexDump(part, first) : part));
	else show('value-contents', empty('The value is empty.'));
}

/** @param {Contents} c @param {Entry | undefined} entry */
const attributes = (c, entry) => facts([
	['Link to', entry?.target != null && name(entry.target)],
	['Size', entry?.type === 'value' && entry.size != null && count(entry.size, 'byte', 'bytes')],
	['Version', c.version ?? entry?.version],
	['Changed', entry?.changed > 0 && moment(entry?.changed)],
	['Mode', entry?.mode && `${entry.mode}, uid ${entry.uid}`],
	['TTL', entry?.ttl && `removed after ${exactSpan(entry.ttl * 1000)} without a change`],
	['Ephemeral', entry?.ephemeral && 'removed when its program or lease ends']]);

/**
 * Open, refresh or close the dialog, as the address says.
 * @param {(name: string) => Entry | undefined} entryOf looks a name up in the open directory
 */
export async function showValue(entryOf) {
	const key = openedKey(), entry = () => entryOf(opened('value') || '');
	if (key == null) {
		contents = null;
		dialog.close();
		await showHistory(null);
		return;
	}
	if (contents?.key !== key || contents.listed !== entry()?.version || performance.now() >= contents.rereadAt) {
		await reread(key, entry()?.version);
	}
	if (key !== openedKey() || contents?.key !== key) return;
	show('h-value', name(key));
	show('value-facts', attributes(contents, entry()));
	drawContents(contents, entry());
	if (!dialog.open && $('login').hidden) dialog.showModal();
	await showHistory(key);
}

function close() {
	if (openedKey() != null) location.replace(valuesLink(opened('values') || ''));
}

dialog.addEventListener('close', close);
$('value-close').addEventListener('click', close);
