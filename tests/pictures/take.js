// take.js URL DIRECTORY - takes the pictures of the dashboard: see dashboard.sh.
'use strict';

const {chromium} = require('playwright-core');
const {press, shows} = require('../mount/api/dashboard/verbs.js');
const [url, directory] = process.argv.slice(2);

const WIDTH = 1200, MARGIN = 15;

/** Take the page from its top to the end of an element. */
async function take(page, name, lastPart) {
	await page.mouse.move(0, 0);
	await page.evaluate(() => {
		document.activeElement.blur();
		scrollTo(0, 0);
	});
	const bottom = () => page.locator(lastPart).boundingBox().then(({y, height}) => y + height + MARGIN);
	let height;
	do { // the page is live, and may gain a row meanwhile
		height = await bottom();
		await page.screenshot({path: `${directory}/dashboard-${name}.png`, fullPage: true, clip: {x: 0, y: 0, width: WIDTH, height}});
	} while (height !== await bottom());
}

async function takeAll(page) {
	await page.goto(url);
	await page.addStyleTag({content: 'body { font-family: Inter, system-ui, sans-serif; }'});
	await page.locator('#token').fill(process.env.TOKEN);
	await page.keyboard.press('Enter');
	await shows(page, '#cron-list tr', 'done');
	await page.locator('#events li', {hasText: /has got|has released|has changed/}).nth(6).waitFor();
	await take(page, 'busy-day', '#cron');

	await press(page, 'link', /^thumbnails$/);
	await press(page, 'link', /^Dead letters/);
	await shows(page, '#tabs [aria-current]', 'Dead letters');
	await shows(page, '#workers tr', 'Job');
	await shows(page, '#jobs tr', 'exit status');
	await take(page, 'queue', '#queue-page section:has(#workers)');

	await page.emulateMedia({colorScheme: 'dark'});
	await press(page, 'link', 'Values');
	await press(page, 'link', 'shop/');
	await shows(page, '#value-list tr', 'ephemeral');
	await take(page, 'values', '#values-page section');
}

(async () => {
	const browser = await chromium.launch({executablePath: process.env.CHROMIUM, args: ['--no-sandbox']}); // as root
	try {
		const page = await browser.newPage({viewport: {width: WIDTH, height: 800}});
		page.setDefaultTimeout(30000 * (process.env.COORDFS_SLOW || 1));
		await takeAll(page);
	} finally {
		await browser.close();
	}
})().catch((error) => {
	console.error(error);
	process.exit(1);
});
