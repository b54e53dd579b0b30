// cron.js - the jobs of `coordctl cron`, and a page for each with its last runs: see ctl/cron/names.h.
import {ask} from './ask.js';
import {$, age, clusterTime, el, empty, facts, moment, name, operand, output, show, span, svg} from './dom.js';
import {cronLink, opened} from './route.js';

export const CRON_DIR = 'once-per-cron';
const JOBS_MAX = 100;
const RUNS_MAX = 21; // the history, and the present run
const BAR = 20, HEIGHT = 60, LOWEST = 4; // of the picture

/** @param {string} job NAME, or CRONTAB/NAME */
const keyOf = (job) => `${CRON_DIR}${job.includes('/') ? '.' : '/'}${job}`;

/** @param {string} job */
const lockOf = (job) => (job.includes('/') ? `cron.${job.replace('/', '.')}` : `cron-${job}`);

/** @param {string} path @param {string} [key] @returns {Promise<any>} `{}` if it is gone or private */
const post = (path, key) => ask(path, {key}).then((answer) => answer.json(), () => ({}));

/** @param {string} key @param {number} line @returns {Promise<any>} null: it is gone, private, or no JSON */
async function read(key, line) {
	const {value} = await post('/cache/read', keyOf(key));
	try {
		return JSON.parse(value.split('\n')[line]);
	} catch (error) {
		return null;
	}
}

/** @param {string} key @returns {Promise<any[]>} */
const readList = (key) => read(key, 0).then((list) => (Array.isArray(list) ? list.filter(Boolean) : []));

/**
 * The report of the locks, if a job runs.
 * @param {any[]} records @returns {Promise<any>}
 */
const locksFor = async (records) => (records.some((r) => r?.last?.result === 'running') ? (await ask('/lock/status')).json() : null);

/**
 * A run whose lock is free is lost.
 * @param {string} job @param {any} record @param {any} locks
 */
function lastRun(job, record, locks) {
	const isFree = locks && locks.total === locks.locks.length && !locks.locks.some((/** @type {any} */ l) => l.name === lockOf(job));
	return record.last?.result === 'running' && isFree ? {...record.last, result: 'lost'} : record.last;
}

/** @param {any} run */
const resultOf = (run) => (run.result === 'failed' ? `failed (${Number(run.status)})` : String(run.skipped ? 'skipped' : run.result));

/**
 * Has the job a line?
 * @param {any} record
 */
const isActive = (record) => record && !record.moved && (record.schedule || record.next);

/** @param {any} run */
const result = (run) => el('span', {class: ['done', 'running', 'skipped'].includes(resultOf(run)) ? null : 'bad'}, name(resultOf(run)));

/** @param {any} record */
function health(record) {
	if (record.paused) return el('span', {class: 'quiet'}, 'paused');
	const isLate = record.next && (record.next + record.grace + 1) * 1000 <= clusterTime();
	let text = record.health || (record.retry ? 'retrying' : 'well');
	if (isLate) text = 'missed';
	return el('span', {class: text === 'well' ? null : 'bad'}, name(String(text)));
}

/** @param {any} record */
const schedule = (record) => name([record.schedule, record.zone].filter(Boolean).join(' '));

/** @param {any} record */
const nextRun = (record) => (record.paused || !record.next ? '–' : moment(Math.min(record.retry || Infinity, record.next) * 1000));

/** @param {number} ms */
const duration = (ms) => (ms < 60000 ? `${(ms / 1000).toFixed(1)} s` : span(ms));

/** @param {string[][]} titles each a text and a class @param {Element[]} rows */
const table = (titles, rows) => el('table', {},
	el('thead', {}, el('tr', {}, titles.map(([text, kind]) => el('th', {class: kind, scope: 'col'}, text)))), el('tbody', {}, rows));

/** @param {string} [dir] @returns {Promise<string[]>} */
const namesIn = async (dir) => ((await post('/cache/list', dir)).entries || []).map((/** @type {any} */ e) => e.name);

/** @param {string} dir */
const jobsIn = async (dir) => (await namesIn(dir)).filter((job) => !job.includes('@')).map((job) => `${dir}/${job}`.slice(CRON_DIR.length + 1));

export async function showCronJobs() {
	const named = (await namesIn()).filter((dir) => dir.startsWith(`${CRON_DIR}.`)).slice(0, JOBS_MAX);
	const jobs = (await Promise.all([CRON_DIR, ...named].map(jobsIn))).flat();
	/** @type {any[]} */
	const records = [];
	for (let room = JOBS_MAX; room > 0 && records.length < jobs.length; room = JOBS_MAX - records.filter(isActive).length) {
		records.push(...await Promise.all(jobs.slice(records.length, records.length + room).map((job) => read(job, 1))));
	}
	const locks = await locksFor(records);
	const rows = records.flatMap((record, i) => {
		if (!isActive(record)) return [];
		const last = lastRun(jobs[i], record, locks);
		return el('tr', {}, el('td', {class: 'text'}, el('a', {href: cronLink(jobs[i]), 'data-key': jobs[i]}, name(jobs[i]))),
			el('td', {class: 'text optional'}, schedule(record)),
			el('td', {class: 'text'}, last ? [result(last), el('span', {class: 'quiet'}, `, ${age(last.began)} ago`)] : 'none yet'),
			el('td', {class: 'quiet optional'}, nextRun(record)), el('td', {}, health(record)));
	});

	$('cron').hidden = !rows.length;
	show('cron-list', table([['Job', 'text'], ['Schedule', 'text optional'], ['Last run', 'text'], ['Next run', 'optional'], ['State']], rows),
		jobs.length > records.length && el('p', {class: 'quiet'}, 'coordctl cron list has the others'));
}

// --- the page of a job --------------------------------------------------------------------------

/** @type {Record<string, string>} */
const series = {done: 'done', running: 'running', missed: 'missed'};

/**
 * A bar for each run, as high as it was long. A missed time has a low one.
 * @param {any[]} runs
 */
function picture(runs) {
	const lengths = runs.map((run) => Number(run.result === 'running' ? clusterTime() - run.began : run.duration_ms) || 0);
	const longest = Math.max(1, ...lengths), good = runs.filter((run) => run.result === 'done').length;
	const bars = runs.map((run, i) => {
		const height = Math.max(LOWEST, Math.round(HEIGHT * lengths[i] / longest));
		return svg('rect', {class: `bars ${Object.hasOwn(series, run.result) ? series[run.result] : 'died'}`,
			x: i * BAR + 2, y: HEIGHT - height, width: BAR - 4, height}, svg('title', {}, `${moment(run.time * 1000)}: ${resultOf(run)}`));
	});
	return [el('p', {class: 'legend'}, [['done', 'done'], ['died', 'not done'], ['missed', 'missed'], ['running', 'running']].map(([kind, text]) => el('span', {class: kind}, text))),
		el('div', {class: 'axes'}, el('div', {class: 'y'}, el('span', {}, duration(longest)), el('span', {}, '0')),
			svg('svg', {class: 'chart', viewBox: `0 0 ${RUNS_MAX * BAR} ${HEIGHT}`, preserveAspectRatio: 'none', role: 'img',
				'aria-label': `${good} of the last ${runs.length} are done`}, bars),
			el('div', {class: 'x'}, el('span', {}, moment(runs[0].time * 1000))))];
}

/** @param {any} run @param {any[]} outputs */
function runRow(run, outputs) {
	const said = run.token && outputs.find((o) => o.token === run.token);
	return el('tr', {}, el('td', {class: 'text'}, moment(run.time * 1000)), el('td', {class: 'text optional'}, run.host && name(String(run.host))),
		el('td', {class: 'optional'}, run.duration_ms != null && duration(Number(run.duration_ms))),
		el('td', {class: 'text said-by-job'}, result(run), run.until && ` until ${moment(run.until * 1000)}`,
			said && output(`Output of the run ${run.token}`, String(said.output))));
}

export async function showCronJob() {
	const job = opened('cron');
	if (job == null) return;
	const [record, history, outputs] = await Promise.all([read(job, 1), readList(`${job}@runs`), readList(`${job}@output`)]);
	const last = record && lastRun(job, record, await locksFor([record]));
	const runs = last && !history.some((run) => run.token === last.token) ? [...history, last] : history;
	if (job !== opened('cron')) return;

	show('h-cron-job', 'Cron job ', name(job));
	if (isActive(record)) {
		show('cron-overview', [
			runs.length ? picture(runs) : empty('It has not run yet. This starts it now:', `coordctl cron run ${operand(job)}`),
			facts([['State', health(record)], ['Schedule', schedule(record)], ['Next run', nextRun(record)],
				['Last success', record.succeeded ? `${age(record.succeeded * 1000)} ago` : 'none yet'],
				['Other times on', record.differs && el('span', {class: 'bad'}, name(String(record.differs)))]])]);
	} else {
		show('cron-overview', empty(record ? 'No crontab has this job any more.' : 'There is no such job.'));
	}
	$('cron-runs').hidden = !runs.length;
	show('cron-run-list', table([['Time', 'text'], ['On', 'text optional'], ['Took', 'optional'], ['Result', 'text']],
		runs.map((run) => runRow(run, outputs)).reverse()));
}
