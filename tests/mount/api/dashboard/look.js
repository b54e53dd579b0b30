// look.js URL STATE PICTURE - opens the dashboard in a browser, and waits until it says what it must of this state.
// An error in the page, a request that leaves the node, and a page wider than the screen are failures.
'use strict';

const {chromium} = require('playwright-core');
const {answers, press, shows} = require('./verbs.js');
const letters = require('./letters.js');
const locks = require('./locks.js');
const values = require('./values.js');
const [url, what, picture] = process.argv.slice(2);
const LIMIT_MS = 30000 * (process.env.COORDFS_SLOW || 1);

const LONG_NAME = 'invoices-for-customers-in-the-northern-region';
const sizes = {desk: {width: 1200, height: 800}, phone: {width: 390, height: 800}};

async function isAbove(page, upper, lower) {
	const [a, b] = await Promise.all([upper, lower].map((id) => page.locator(id).boundingBox()));
	if (a.y >= b.y) throw new Error(`${upper} is not above ${lower}`);
}

// Runs in the page, and returns what is wrong there.
function flaws() {
	const pen = document.createElement('canvas').getContext('2d');
	const cut = [...document.querySelectorAll('input[placeholder]')].filter((input) => {
		pen.font = getComputedStyle(input).font;
		return input.clientWidth > 0 && pen.measureText(input.placeholder).width > input.clientWidth - 44; // padding, and the cross
	});
	const badge = /^(\d+) thing/.exec(document.getElementById('state')?.textContent);
	const listed = document.querySelectorAll('#problems li').length;
	const miscounts = badge && listed <= 100 && Number(badge[1]) !== listed;
	return [...cut.map((input) => `"${input.placeholder}" does not fit`), ...(miscounts ? [`the badge counts ${badge[1]} of ${listed}`] : [])];
}

async function hidesTheRoutineOfCron(page) {
	const post = (path, data) => page.request.post(url + path, {data, headers: {Authorization: `Bearer ${process.env.TOKEN}`}, failOnStatusCode: true});

	for (const [lock, dir] of [['cron-a', 'once-per-cron'], ['cron.shop.a', 'once-per-cron.shop'], ['crony', 'last']]) {
		await post('lock/acquire', {lock_id: lock, client_id: 'page'});
		await post('lock/release', {lock_id: lock, client_id: 'page'});
		await post('cache/write', {key: `${dir}/a`, value: '1', sync: true});
		await post('cache/remove', {key: `${dir}/a`});
		await post('cache/remove', {key: dir});
	}
	await shows(page, '#events li', /has released.*crony/);
	await shows(page, '#events li', /last\/a.*was removed/);
	const shown = await page.locator('#events li', {hasText: /cron(\.shop)?[-./]a/}).allTextContents();
	if (shown.length > 0) throw new Error(`the events show the routine of cron: ${shown}`);
}

const looks = {
	async prefix(page) {
		await shows(page, '#lock-list tr', 'build');
		await shows(page, '#events li', 'takes part');
		if (page.viewportSize().width < sizes.desk.width) return;
		await press(page, 'link', 'Leases');
		await shows(page, '#lease-list', 'There are no leases');
		await press(page, 'link', 'Values');
		await press(page, 'link', 'motd');
		await shows(page, '#value-contents', 'hello');
		await press(page, 'button', 'Close');
		await page.getByRole('link', {name: 'API', exact: true}).click();
		await page.waitForURL(`${url}docs`);
		if (await page.locator('#explorer').count() === 0) return; // coordd was built without it
		await page.locator('#operations-cluster-getLiveness').click();
		await Promise.all([page.waitForResponse(`${url}livez`), page.getByRole('button', {name: 'Execute'}).click()]);
	},
	async well(page) {
		await shows(page, '#state', 'All is well');
		await shows(page, '#nodes li', 'Node 3');
		await shows(page, '#tolerance', 'Any one server may fail now');
		await shows(page, '#lock-list tr', 'build');
		await shows(page, '#queue-list tr', /mails.*0.*1/);
		await shows(page, '#events li', 'takes part');
		await hidesTheRoutineOfCron(page);
		// Names are anybody's; here they are text, and hide nothing.
		await shows(page, '#lock-list tr', '<img src=x onerror=alert(1)>');
		await shows(page, '#lock-list tr', '⟨202e⟩gnp.exe ␛[31m');
		await shows(page, '#lock-list tr', new RegExp(`release.*${require('node:os').userInfo().username}: sleep.*<b>OPS-17</b>`));
		if (await page.locator('#ring').isVisible()) throw new Error('the ring is on the overview');
		await press(page, 'link', 'Details');
		await shows(page, '#cache tr', /Shared.*\d/);
		await shows(page, '#shares tr', /node 3.*\d+ %/);
		if ((await page.locator('#ring path').count()) < 3) throw new Error('the ring is not drawn');
		await press(page, 'link', 'Overview');
	},
	async blocked(page) {
		await shows(page, '#problems li', 'Lock cache/deploy: 2 programs wait');
		await shows(page, '#lock-list tr', 'cache/deploy');
		await shows(page, '#state', 'Look at 1 lock that others wait for');
		await shows(page, '#waits .lock', 'cache/deploy');
		await shows(page, '#lock-waits', '2 programs wait');
	},
	async clients(page) {
		await shows(page, '#clients', '2 clients');
		await shows(page, '#lock-list tr', `on ${require('node:os').hostname()}`);
		await page.fill('#find', require('node:os').hostname());
		await shows(page, '#clients small', /for .* min/);
		await page.fill('#find', 'no such host');
		await shows(page, '#clients', 'No host has such a name');
	},
	async stuck(page) {
		await shows(page, '#problems li', 'Queue jobs: nobody reads it: 5000 messages');
		await shows(page, '#state', '1 thing needs attention');
		await shows(page, '#queue-list tr', /jobs.*5,000.*nobody/);
		if (page.viewportSize().width < 760) await isAbove(page, '#queues', '#locks');
	},
	letters: letters.look,
	leases: locks.look,
	values: values.look,
	rules: values.lookWithRules,
	async anonymous(page) {
		await shows(page, '#no-token', /no token.*reasons.*buttons.*--http-token/s);
		await page.locator('#queue-list a', {hasText: 'open'}).click();
		await answers(page, page.getByRole('button', {name: 'Pause open'}), 'The queue is paused');
		await page.getByRole('link', {name: 'All queues'}).click();
		await page.locator('#queue-list a', {hasText: 'mails'}).click();
		await page.locator('#jobs tr', {hasText: 'welcome'}).getByRole('link').click();
		await shows(page, '#job', 'welcome');
		if (await page.locator('#queue-page button, #job-buttons button').count()) throw new Error('a button would be refused');
	},
	async jobs(page) {
		await shows(page, '#problems li', /Queue thumbnails: nothing completes.*The worker is sh \d+ on /);
		await shows(page, '#periodic-list tr', /nightly-report.*day.*failed \(3\)/);
		await shows(page, '#ephemeral-list tr', /web\/<b>1.*sleep \d+( pid \d+)? by HTTP/);
		await shows(page, '#lock-list tr', /leader.*sleep \d+ on /);
		await shows(page, '#problems a[href="#periodic"]', 'nightly-report');
		await shows(page, '#periodic-list pre', /^no <b>disk\n\tat main$/);
		await shows(page, '#cron-list tr', /<b>backup.*0 2 \* \* mon-fri UTC.*failed \(3\).*failed/);
		await shows(page, '#problems li', /Cron job shop\/<b>backup/);
		await shows(page, '#problems code', "coordctl cron run 'shop/<b>backup'");
		await page.locator('#problems a', {hasText: '<b>backup'}).click();
		await shows(page, '#cron-run-list tr', /failed \(3\).*no <i>database/);
		await page.getByRole('img', {name: '1 of the last 2 are done'}).waitFor();
		await press(page, 'link', 'Overview');
		await shows(page, '#queue-list tr', LONG_NAME);
		const cut = await page.evaluate(() => [...document.querySelectorAll('td')].some((td) => td.scrollWidth > td.clientWidth));
		if (cut) throw new Error('a name is cut off');
		await page.locator('#queue-list a', {hasText: /^thumbnails$/}).click();
		await shows(page, '.axes', /\d+ min ago.*now/);
		await shows(page, '#workers tr', /sh \d+.*node 1.*panorama\.tiff/);
		await shows(page, '#failures tr', /^exit status 1: not an image.* on .*22$/);
		await press(page, 'link', /^Queued/);
		await shows(page, '#jobs tr', /panorama\.tiff.*in flight/);
		await shows(page, '#jobs tr', 'harbour.jpg');
		await page.locator('#workers a').click();
		await shows(page, '#job', /in flight for .*sh \d+ on .*node 1.*panorama\.tiff/s);
		await press(page, 'button', 'Close');
		await page.locator('#finished tr', {hasText: 'meadow.jpg'}).getByRole('link').click();
		await shows(page, '#job', /State\s*done at.*, in [\d.]+ s, .*meadow\.jpg/s);
		await press(page, 'button', 'Close');
		await press(page, 'link', /^Delayed/);
		await shows(page, '#jobs tr', /sunset\.jpg.*due in \d+ min.*key sunset/);
		await press(page, 'link', /^Dead letters/);
		await shows(page, '#jobs tr', /broken\.png.*exit status 1.*: not an image/);
		await shows(page, '#jobs tr', '<img src=x onerror=alert(1)>');
		await shows(page, '.legend', /since this node started.*2 died.*1 done/);
		await page.locator('#jobs tr', {hasText: 'broken.png'}).getByRole('link').click();
		await shows(page, '#job', /Last failed.*Error: bad header\n\tat decode/s);
		await press(page, 'button', 'Close');
	},
	async majority(page) {
		await shows(page, '#problems li', 'no majority of the nodes answers');
		await shows(page, '#problems li', /Node 2: connection refused \(node 2 is .+\)/);
		await shows(page, '#nodes .dead', 'does not answer');
		await press(page, 'link', 'Details');
		await shows(page, '#ring', 'no leader');
		await press(page, 'link', 'Overview');
	},
	// By keyboard alone: past all else to the queues, to the API, and to one lock of many.
	async keyboard(page) {
		await shows(page, '#state', 'All is well'); // keys go nowhere before there is a page
		await page.goto(url); // it has the token now
		await page.keyboard.press('Tab');
		await page.keyboard.press('Enter');
		await page.waitForURL('**/#queues', {waitUntil: 'commit'});
		await page.locator('#find').focus();
		await page.keyboard.type('no such name');
		await shows(page, '#queue-list, #lock-list', /No .* has this name|There are no queues|Nobody holds/);
		await page.keyboard.press('Tab');
		await page.keyboard.press('Enter');
		await shows(page, '.opblock-summary-path, h1', /\/lock|HTTP API/);
	},
};

// What an operator does on the page at the end, after the pictures.
const deeds = {
	async jobs(page) {
		page.on('dialog', (dialog) => dialog.accept());
		await answers(page, page.locator('#jobs tr', {hasText: '<img'}).getByRole('button', {name: 'Remove'}), 'is removed');
		await page.locator('#jobs tr', {hasText: 'broken.png'}).getByRole('link').click();
		await page.locator('#job').getByRole('button', {name: 'Retry'}).click();
		await shows(page, '#job', /State\s*waiting.*is in the queue again/s);
		await page.keyboard.press('Escape');
		await shows(page, '#jobs', 'There are no dead letters');
		await page.getByRole('link', {name: 'All queues'}).click();
		await shows(page, '#queue-list tr', 'thumbnails');
	},
	async blocked(page) {
		page.on('dialog', (dialog) => dialog.accept());
		await answers(page, page.getByRole('button', {name: 'Break the lock cache/deploy'}), 'The lock is free');
	},
	letters: letters.act,
	values: values.act,
};

async function look(browser, size, colorScheme) {
	const page = await browser.newPage({viewport: sizes[size], colorScheme, ignoreHTTPSErrors: true});
	const wrong = [];

	page.setDefaultTimeout(LIMIT_MS);
	page.on('pageerror', (error) => wrong.push(error.message));
	page.on('requestfailed', (request) => console.error(`${request.url()}: ${request.failure().errorText}`));
	page.on('request', (request) => {
		if (!/^(data:|blob:)/.test(request.url()) && !request.url().startsWith(url)) wrong.push(request.url());
	});
	await page.goto(url, {waitUntil: 'commit'});
	if (process.env.TOKEN) {
		await page.locator('#token').fill(process.env.TOKEN);
		await page.keyboard.press('Enter');
	}
	await looks[what](page);
	const wide = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
	if (wide > 0) wrong.push(`${wide} pixels too wide`);
	wrong.push(...await page.evaluate(flaws));
	if (what !== 'keyboard') await page.screenshot({path: `${picture}-${what}-${size}.png`, fullPage: true});
	if (size === 'phone' && deeds[what]) await deeds[what](page);
	if (wrong.length) throw new Error(`${size}, ${colorScheme}: ${wrong.join('; ')}`);
	await page.close();
}

(async () => {
	const args = process.getuid() === 0 ? ['--no-sandbox'] : []; // it does not start as root otherwise
	args.push('--disable-gpu'); // to emulate one costs more than all else
	const browser = await chromium.launch({executablePath: process.env.CHROMIUM, args, timeout: LIMIT_MS});
	try {
		await look(browser, 'desk', what === 'majority' ? 'dark' : 'light');
		if (!['keyboard', 'anonymous', 'rules'].includes(what)) await look(browser, 'phone', what === 'majority' ? 'light' : 'dark');
	} finally {
		await browser.close();
	}
})().catch((error) => {
	console.error(error);
	process.exit(1);
});
