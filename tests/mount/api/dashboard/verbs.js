// verbs.js - what the tests of the dashboard do with a page.
'use strict';

const NEAR = 40; // pixels between a button and its answer

async function shows(page, selector, text) {
	await page.locator(selector, {hasText: text}).first().waitFor().catch(async () => {
		const found = await page.locator(`#state, ${selector}`).allInnerTexts();
		throw new Error(`${selector} does not show ${text}: ${JSON.stringify(found.slice(0, 10))}`);
	});
}

const press = (page, role, name) => page.getByRole(role, {name}).click();

// Clicks the button, and waits for its answer, which must be on the screen, next to where the button was.
async function answers(page, button, text) {
	await page.locator('h1').dispatchEvent('click'); // removes the last answer, which may cover the button
	await page.evaluate(() => addEventListener('click', (event) => { window.clicked = {x: event.pageX, y: event.pageY}; }, {capture: true, once: true}));
	await button.click();
	await shows(page, '#said', text);
	const distance = await page.evaluate(() => {
		const box = document.getElementById('said').getBoundingClientRect();
		const x = window.clicked.x - scrollX, y = window.clicked.y - scrollY;
		return box.top < 0 || box.bottom > innerHeight + 1 ? Infinity : Math.max(box.left - x, x - box.right, box.top - y, y - box.bottom);
	});
	if (distance > NEAR) throw new Error(`the answer "${text}" is ${distance} pixels from the click`);
}

module.exports = {answers, press, shows};
