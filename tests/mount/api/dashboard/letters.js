// letters.js - an operator has 400 dead letters in the queue "mails": see dashboard.sh.
'use strict';

const assert = require('node:assert/strict');
const {answers, press, shows} = require('./verbs.js');

async function look(page) {
	await shows(page, '#problems li', 'Dead letters of mails: 400 messages have failed');
	await shows(page, '#queue-list tr', /mails.*400/);
	assert.doesNotMatch(await page.locator('#queue-list').textContent(), /@dead/);
	const [queues, main] = await Promise.all(['#queues', '#main'].map((id) => page.locator(id).boundingBox()));
	assert.equal(queues.width, main.width);
	await press(page, 'link', '400 dead letters of mails');
	await shows(page, '#tabs', 'Delayed 1'); // a pending retry
	await shows(page, '#failures tbody tr:first-child', /^connection refused.*398398$/);
	await shows(page, '#failures tr', /^550 <b>mailbox<\/b> is full.*11$/);
	await shows(page, '#jobs tr', /reminder.*exit status 9 on old-host/);
	await shows(page, '#jobs tr', /customer3@.*connection refused/);
}

async function turnAllPages(page) {
	const seen = new Set();
	for (let first = 1; first < 400; first += 20) {
		if (first > 1) await page.keyboard.press('Enter'); // the focus stays on the button
		else await page.getByRole('button', {name: 'Next'}).focus();
		await shows(page, '#pages', new RegExp(`^${first}–${first + 19} of 400`));
		for (const body of await page.locator('#jobs code').allTextContents()) seen.add(body);
	}
	assert.equal(seen.size, 400);
	assert.equal(await page.getByRole('button', {name: 'Next'}).getAttribute('aria-disabled'), 'true');
}

async function act(page) {
	const button = (name) => page.getByRole('button', {name});
	const confirmed = (name, text) => {
		page.once('dialog', (dialog) => dialog.accept());
		return answers(page, button(name), text);
	};

	await answers(page, page.locator('#jobs tr', {hasText: 'newsletter'}).getByRole('button', {name: 'Retry'}), 'stays a dead letter: another job has its key');
	await Promise.all([page.waitForEvent('dialog').then((dialog) => dialog.dismiss()), button('Remove all dead letters').click()]);
	await turnAllPages(page);

	await page.fill('#find-jobs', 'MAILBOX');
	await shows(page, '#searched', '1 match in all 400 jobs');
	await shows(page, '#jobs tr', /customer387@.*550 <b>mailbox<\/b> is full/);
	await answers(page, button(/^Retry: job/), 'is in the queue again');
	await shows(page, '#searched', '0 matches');
	await press(page, 'link', /^Queued 2/);
	await page.fill('#find-jobs', 'customer387@');
	await shows(page, '#searched', '1 match in all 2 jobs');

	await press(page, 'link', /^Dead letters 399/);
	await page.fill('#find-jobs', 'customer1');
	await confirmed('Retry: the 110 jobs found', '110 jobs are in the queue again');
	await page.fill('#find-jobs', '');
	await confirmed('Retry all', '288 jobs are in the queue again. 1 stays a dead letter');

	await answers(page, button('Pause mails'), 'The queue is paused');
	await answers(page, button('Resume mails'), 'Workers get jobs again');
	await confirmed('Purge mails', '400 jobs are removed');
	await confirmed('Remove all dead letters', '1 job is removed');
}

module.exports = {act, look};
