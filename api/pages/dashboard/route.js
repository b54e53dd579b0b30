// route.js - what is open, as the address says it: #queue=NAME&list=dead&job=ID, #cron=NAME,
// #values=DIRECTORY&value=NAME, #leases or #details.

/** @param {'queue' | 'list' | 'job' | 'cron' | 'values' | 'value' | 'leases' | 'details'} part @returns {string | null} */
export const opened = (part) => new URLSearchParams(location.hash.slice(1)).get(part);

const PAGES = /** @type {const} */ (['queue', 'cron', 'values', 'leases', 'details']);

export const openedPage = () => PAGES.find((page) => opened(page) != null) ?? 'overview';

/** @param {string} directory empty: cache/ itself @param {string} [value] a name in it */
export const valuesLink = (directory, value) => `#${new URLSearchParams({values: directory, ...(value && {value})})}`;

/** @param {string} key of a value */
export function keyLink(key) {
	const slash = key.lastIndexOf('/');
	return valuesLink(key.slice(0, Math.max(slash, 0)), key.slice(slash + 1));
}

/** @param {string} job */
export const cronLink = (job) => `#${new URLSearchParams({cron: job})}`;

/** @param {string} queue or its dead letters @param {string | null} [list] @param {string} [job] */
export function queueLink(queue, list = queue.endsWith('@dead') ? 'dead' : null, job = undefined) {
	return `#${new URLSearchParams({queue: queue.replace(/@dead$/, ''), ...(list && {list}), ...(job && {job})})}`;
}
