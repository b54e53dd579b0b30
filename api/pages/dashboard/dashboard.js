// dashboard.js - the cluster as this node sees it, live.
//
// Reports are asked for while somebody looks at the page; events come as a stream. What needs attention is decided by
// the node, in core/reports/problems/.
import {clearAnswers} from './act.js';
import {ask, isRefusal} from './ask.js';
import {hasTwoVoters, showNodes} from './cluster.js';
import {showCronJob, showCronJobs} from './cron.js';
import {showDetails} from './details.js';
import {$, count, machine, setTime} from './dom.js';
import {showEphemeral} from './ephemeral.js';
import {filterEvents, follow} from './events.js';
import {addLastReasons} from './failures.js';
import {showJob} from './job.js';
import {showLeases} from './leases.js';
import {alarms, filterLists, showLocks, showProblems, showQueues} from './lists.js';
import {showPeriodic} from './periodic.js';
import {closeQueue, showQueue} from './queue.js';
import {opened, openedPage} from './route.js';
import {withSlots} from './slots.js';
import {showValues} from './values.js';
import {showWaits} from './waits.js';

const EVERY_MS = 1000;
const PERIODIC_EVERY_MS = 5000; // each job costs a request

/** @param {string} kind @param {string} text */
function state(kind, text) {
	const s = $('state');
	s.className = `state ${kind}`;
	if (s.textContent !== text) s.textContent = text; // said once by screen readers
}

const paths = ['/problems', '/queue/status', '/lock/status', '/past', '/raft/status', '/nodes', '/cache/status'];

const searched = () => /** @type {HTMLInputElement} */ ($('find')).value.trim().toLowerCase();

/** @param {string} text in lower case */
async function findClients(text) {
	const {clients} = await (await ask('/clients')).json();
	return clients.filter((/** @type {any} */ c) => (c.host || '').toLowerCase().includes(text));
}

async function refresh() {
	const [problems, queues, locks, past, raft, nodes, cache] = await Promise.all(paths.map(async (path) => (await ask(path)).json()));
	const clients = nodes.clients > 0 && searched() ? await findClients(searched()) : null;
	const n = alarms(problems);

	locks.locks = withSlots(locks.locks);
	setTime(raft.time);
	document.title = `${n ? `(${n}) ` : ''}coordfs · ${machine({node: raft.id})}`;
	if (n) state(problems.problems[0].grave ? 'bad' : 'warm', `${count(n, 'thing needs', 'things need')} attention`);
	else if (problems.problems.some((/** @type {any} */ p) => p.kind === 'job')) state('calm', 'Some jobs run long');
	else if (problems.problems.some((/** @type {any} */ p) => p.kind === 'client')) state('calm', 'Some clients have gone');
	else if (problems.total) state('calm', `Look at ${count(problems.total, 'lock', 'locks')} that others wait for`);
	else if (hasTwoVoters(nodes)) state('calm', 'No server may fail');
	else state('good', 'All is well');
	addLastReasons(problems.problems);
	showProblems(problems);
	showQueues(queues, problems.problems, past);
	showLocks(locks, problems.problems, past);
	showWaits(locks.locks);
	showEphemeral(cache, searched());
	showNodes(nodes, raft, clients);
	$('main').setAttribute('aria-busy', 'false');
}

/** @param {number} ms */
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

/** @param {() => Promise<void>} work */
async function keep(work) {
	for (;;) {
		if (!document.hidden) {
			try {
				await work();
				document.body.classList.remove('stale');
			} catch (error) {
				document.body.classList.add('stale');
				state('bad', isRefusal(error, 401) ? 'A token is needed' : 'This node does not answer. What is shown is old');
			}
		}
		await pause(EVERY_MS);
	}
}

$('find').addEventListener('input', () => {
	const text = searched();
	filterLists(text);
	filterEvents(text);
	refresh().catch(() => {}); // the next one says what is wrong
});

/**
 * For parts whose requests may wait for the cluster, which must not hold up refresh(). That says what is wrong.
 * @param {() => Promise<void>} work @param {number} ms
 */
async function keepApart(work, ms) {
	for (;; await pause($('login').hidden ? ms : EVERY_MS)) {
		if (!document.hidden) await work().catch(() => {});
	}
}

const refreshQueue = async () => { await Promise.all([showQueue(), showJob()]); };

async function refreshPage() {
	await showValues(); // it also closes its dialog when another page is open
	if (openedPage() === 'leases') await showLeases();
	if (openedPage() === 'details') await showDetails();
}

/** @param {string} page */
function showPage(page) {
	for (const main of document.querySelectorAll('main')) main.hidden = main.dataset.page !== page;
	for (const link of $('menu').querySelectorAll('a')) link.setAttribute('aria-current', link.dataset.pages?.split(' ').includes(page) ? 'page' : 'false');
	$('find').hidden = page !== 'overview';
}

/** @type {string | null} */
let shownQueue = null;

function route() {
	const queue = opened('queue'), cron = opened('cron'), changed = queue !== shownQueue;
	shownQueue = queue;
	showPage(openedPage());
	clearAnswers();
	refreshPage().catch(() => {});
	if (changed) closeQueue();
	refreshQueue().then(() => changed && $('h-queue').focus(), () => {});
	for (const id of ['h-cron-job', 'cron-overview', 'cron-run-list']) $(id).replaceChildren();
	showCronJob().then(() => cron != null && $('h-cron-job').focus(), () => {});
}

addEventListener('hashchange', route);
document.addEventListener('acted', () => (shownQueue == null ? refresh() : refreshQueue()).catch(() => {}));
route();
keep(refresh);
keepApart(refreshQueue, EVERY_MS);
keepApart(refreshPage, EVERY_MS);
keepApart(() => (opened('cron') == null ? showCronJobs() : showCronJob()), PERIODIC_EVERY_MS);
keepApart(showPeriodic, PERIODIC_EVERY_MS);
keep(async () => {
	await follow().catch(() => {}); // refresh() says what is wrong
});
