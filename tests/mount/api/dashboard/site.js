// site.js URL PAGE... - reads the manual's site in a browser: its colours, its search, and what axe says of each page.
'use strict';

const assert = require('node:assert');
const axe = require('axe-core');
const {chromium} = require('playwright-core');
const {shows} = require('./verbs.js');
const [url, ...pages] = process.argv.slice(2);
const LIMIT_MS = 30000 * (process.env.COORDFS_SLOW || 1);

const background = (page, selector) => page.locator(selector).first().evaluate((e) => getComputedStyle(e).backgroundColor);

async function violations(page, name) {
	await page.goto(url + name);
	await page.evaluate(axe.source);
	const found = await page.evaluate(() => window.axe.run({resultTypes: ['violations']}));
	return found.violations.map((v) => `${name}: ${v.id}, ${v.nodes.length} times: ${v.nodes[0].html.slice(0, 200)}`);
}

async function finds(page, words, heading) {
	await page.fill('input[name=query]', words);
	await page.keyboard.press('End'); // the theme searches when a key is released
	await shows(page, '.md-search-result__item', heading);
}

async function read(browser) {
	const light = await browser.newPage({colorScheme: 'light', viewport: {width: 390, height: 800}});
	const dark = await browser.newPage({colorScheme: 'dark'});
	const wrong = [];

	for (const page of [light, dark]) {
		page.setDefaultTimeout(LIMIT_MS);
		for (const name of pages) wrong.push(...await violations(page, name));
	}
	assert(wrong.length === 0, wrong.join('\n'));
	await finds(dark, 'semaphore', 'At most three at once');
	await finds(dark, 'mutex', 'Locks');
	await finds(dark, 'leader election', 'One leader');

	const ofPages = await background(dark, 'body');
	await dark.goto(`${url}docs/pictures/locks.svg`);
	assert.strictEqual(await background(dark, 'svg'), ofPages);
}

(async () => {
	const args = process.getuid() === 0 ? ['--no-sandbox'] : []; // it does not start as root otherwise
	const browser = await chromium.launch({executablePath: process.env.CHROMIUM, args, timeout: LIMIT_MS});
	await read(browser).finally(() => browser.close());
})().catch((error) => {
	console.error(error);
	process.exit(1);
});
