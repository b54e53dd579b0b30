// locks.js - waiters of a counting lock, waits that cross, and leases: see dashboard.sh.
'use strict';

const assert = require('node:assert/strict');
const {press, shows} = require('./verbs.js');

async function waitersCountOnce(page) {
	await shows(page, '#lock-waits', '5 programs wait'); // two for the counting lock, and three for others
	await shows(page, '#problems li', 'Lock gpu: 2 programs wait');
	assert.equal(await page.locator('#problems li', {hasText: 'gpu'}).count(), 1);
	assert.deepEqual(await page.locator('#lock-list tr', {hasText: /gpu slot \d of 2/}).locator('.waiting').allTextContents(), ['2']);
}

async function commandsAreCode(page) {
	await shows(page, '#problems li', 'coordctl lock list');
	assert.doesNotMatch(await page.locator('#problems').textContent(), /`/);
	await shows(page, '#problems code', 'coordctl lock list');
}

async function labelsStayApart(page) {
	await shows(page, '#waits', /database-mig/);
	const collisions = await page.evaluate(() => {
		const labels = [...document.querySelectorAll('#waits text, #waits bdi')].map((e) => [e.textContent, e.getBoundingClientRect()]);
		const overlap = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) > 1 && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 1;
		return labels.flatMap(([text, a], i) => labels.slice(i + 1).filter(([, b]) => overlap(a, b)).map(([other]) => `${text} covers ${other}`));
	});
	assert.deepEqual(collisions, []);
	assert.deepEqual((await page.locator('#waits .lock').allTextContents()).sort(), ['database-migration-of-the-shop', 'gpu', 'index', 'schema']);
}

async function leasesAreShown(page) {
	await press(page, 'link', 'Leases');
	await shows(page, '#lease-list tr', /uid \d+.*lock schema.*job \d+ of renders.*value hosts\/<b>a.*2 h.*(2 h|1 h \d+ min)/);
	await shows(page, '#lease-list tr', /uid \d+.*through.*waits for gpu(?!\.)/);
	assert.doesNotMatch(await page.locator('#leases-page').textContent(), /id-of-/);
	await press(page, 'link', 'hosts/<b>a');
	await shows(page, '#value', /Ephemeral.*10\.0\.0\.7/s);
	await press(page, 'button', 'Close');
	await press(page, 'link', 'Leases');
	await shows(page, '#lease-list tr', 'renders');
}

async function look(page) {
	await shows(page, '#lock-list tr', 'gpu');
	const results = await Promise.allSettled([waitersCountOnce, commandsAreCode, labelsStayApart].map((check) => check(page)));
	assert.deepEqual(results.filter((result) => result.reason).map((result) => result.reason.message), []);
	await leasesAreShown(page);
}

module.exports = {look};
