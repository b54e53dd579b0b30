// values.js - an operator browses cache/: see dashboard.sh.
'use strict';

const assert = require('node:assert/strict');
const {press, shows} = require('./verbs.js');

const NAMES = Number(process.env.DASHBOARD_NAMES);
const MARKUP = '<img src=x onerror=alert(1)>';

const open = (page, name) => page.locator('#value-list').getByRole('link', {name, exact: true}).click();

async function reads(page, name, text) {
	await open(page, name);
	await shows(page, '#value[open]', text);
	await press(page, 'button', 'Close');
	await page.locator('#value').waitFor({state: 'hidden'});
}

async function look(page) {
	await press(page, 'link', 'Values');
	await open(page, 'shop/');
	await shows(page, '#value-list tr', /^limit\s*4 B\d+/);
	await shows(page, '#value-list tr', /^session\s*ttl 1 h 30 min/);
	await shows(page, '#value-list tr', /^current → limit/);
	await shows(page, '#value-list tr', /^huge\s*3\.0 MiB/);
	await shows(page, '#value-list tr', /^café\s*0 B/);
	await shows(page, '#value-list tr', /^café \(not UTF-8/);
	await reads(page, 'limit', /shop\/limit.*4 bytes.*Version\s*\d+.*100/s);
	await reads(page, MARKUP, '<script>alert(1)</script>␛');
}

// The answers of a node with a large directory, whose making would take minutes.
function pageOfMany(route) {
	const {cursor} = route.request().postDataJSON(), first = Number(cursor);
	const entries = Array.from({length: first < 100000 ? 10000 : 0}, (_, i) => ({name: `user-${first + i}`, type: 'value', version: '1', size: 1, mode: '0644'}));
	return route.fulfill({json: {entries, cursor: String(first + entries.length), reset: cursor === '', more: first + 10000 < 100000}});
}

async function findsAmong(page, total, last) {
	await shows(page, '#h-values', new RegExp(` ${total.toLocaleString('en')}$`));
	await press(page, 'button', 'Next');
	await shows(page, '#value-list .pager', `21–40 of ${total.toLocaleString('en')}`);
	assert.equal(await page.locator('#value-list tbody tr').count(), 20);
	await page.fill('#find-values', last);
	await shows(page, '#value-list tr', last);
}

async function act(page) {
	const post = (path, data) => page.request.post(new URL(path, page.url()).href, {data, headers: {Authorization: `Bearer ${process.env.TOKEN}`}});

	await reads(page, 'current', /Link to\s*limit.*100/s);
	await reads(page, 'dangling', 'The target of the link does not exist');
	await reads(page, 'logo.png', /not text.*000000 {2}89 50 4e 47 00 +\.PNG\./s);
	await reads(page, 'huge', /too large.*in a mount/s);
	await open(page, 'long');
	await shows(page, '#value-pages', '1–16,384 of 108,894 characters');
	await press(page, 'button', 'Next');
	await shows(page, '#value-contents', /\n5000\n/);
	await page.keyboard.press('Escape');

	await open(page, 'limit');
	await post('cache/write', {key: 'shop/limit', value: '250'});
	await shows(page, '#value', /3 bytes.*250/s);
	await shows(page, '#value-changes tr', /token .* on .*written\s*3 B/s);
	await page.locator('#value-changes button').first().click();
	await shows(page, '#value-comparison', /Before\s*100\s*After.*250/s);
	await post('cache/remove', {key: 'shop/limit'});
	await shows(page, '#value', 'There is no such value');
	await shows(page, '#value-changes tr', 'removed');
	await press(page, 'button', 'Close');

	await open(page, 'all');
	await press(page, 'link', 'Open the directory');
	await findsAmong(page, NAMES, `user-${NAMES}`);
	await page.route('**/cache/list', (route) => (route.request().postDataJSON().key === 'large' ? pageOfMany(route) : route.continue()));
	await page.goto(`${page.url().split('#')[0]}#values=large`);
	await findsAmong(page, 100000, 'user-99999');
}

// The token may read only shop/session.
async function lookWithRules(page) {
	await press(page, 'link', 'Values');
	await open(page, 'shop/');
	await shows(page, '#values-hidden', 'only for the keys that your token may read');
	await shows(page, '#value-list tr', /^session\s*ttl/);
	await shows(page, '#value-list tr', /^huge\s*\d+$/);
	await shows(page, '#value-list tr', /^current → a link/);
	await reads(page, 'long', /not shown: your token has no rule that allows read:cache\/shop\/long/);
	await open(page, 'session');
	await shows(page, '#value[open]', /removed after 1 h 30 min.*of ann/s);
}

module.exports = {act, look, lookWithRules};
