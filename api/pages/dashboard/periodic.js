// periodic.js - the last run of each job of `coordctl lock run --once-per`: see ctl/locks/record.h.
import {ask} from './ask.js';
import {$, age, el, name, show} from './dom.js';

const PREFIX = 'once-per-';
const JOBS_MAX = 100;

/** @param {string} path @param {object} body @returns {Promise<any>} `{}` if it is gone or private */
const post = (path, body) => ask(path, body).then((answer) => answer.json(), () => ({}));

/** @param {string} [key] @returns {Promise<string[]>} the keys in a directory of cache/ */
async function keysIn(key) {
	const {entries} = await post('/cache/list', {key});
	return (entries || []).map((/** @type {any} */ e) => (key ? `${key}/${e.name}` : e.name));
}

/** @param {string} key @returns {Promise<any>} null: the value is no record of a run */
async function runOf(key) {
	const {value} = await post('/cache/read', {key});
	const [period, job] = key.slice(PREFIX.length).split('/');
	try {
		const {began, host, result, status} = JSON.parse(value.split('\n')[1]);
		return {period, job, began: Number(began), host: String(host), result: String(result), status: Number(status)};
	} catch (error) {
		return null;
	}
}

/** @param {any} run @param {any} locks the report */
function outcome(run, locks) {
	const isFree = locks.total === locks.locks.length && !locks.locks.some((/** @type {any} */ l) => l.name === run.job);
	const result = run.result === 'running' && isFree ? 'lost' : run.result;
	return el('span', {class: result === 'done' || result === 'running' ? null : 'bad'}, name(result), result === 'failed' && ` (${run.status})`);
}

export async function showPeriodic() {
	const periods = (await keysIn()).filter((key) => key.startsWith(PREFIX)).slice(0, JOBS_MAX);
	const keys = (await Promise.all(periods.map((key) => keysIn(key)))).flat();
	const runs = (await Promise.all(keys.slice(0, JOBS_MAX).map(runOf))).filter(Boolean);
	const locks = runs.length ? await (await ask('/lock/status')).json() : null;

	$('periodic').hidden = !runs.length;
	show('periodic-list', el('table', {},
		el('thead', {}, el('tr', {}, [['Job', 'text'], ['Once per'], ['Last run'], ['On', 'text optional'], ['Result']].map(([text, kind]) => el('th', {class: kind, scope: 'col'}, text)))),
		el('tbody', {}, runs.map((run) => el('tr', {}, el('td', {class: 'text'}, name(run.job)), el('td', {}, name(run.period)),
			el('td', {class: 'quiet'}, `${age(run.began)} ago`), el('td', {class: 'text optional'}, name(run.host)), el('td', {}, outcome(run, locks)))))),
	keys.length > JOBS_MAX && el('p', {class: 'quiet'}, 'coordctl lock runs lists the others'));
}
