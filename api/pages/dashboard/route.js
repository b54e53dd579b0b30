// route.js - what is open, as the address says it: #queue=NAME&list=dead&job=ID, or #cron=NAME.

/** @param {'queue' | 'list' | 'job' | 'cron'} part @returns {string | null} */
export const opened = (part) => new URLSearchParams(location.hash.slice(1)).get(part);

/** @param {string} job */
export const cronLink = (job) => `#${new URLSearchParams({cron: job})}`;

/** @param {string} queue or its dead letters @param {string | null} [list] @param {string} [job] */
export function queueLink(queue, list = queue.endsWith('@dead') ? 'dead' : null, job = undefined) {
	return `#${new URLSearchParams({queue: queue.replace(/@dead$/, ''), ...(list && {list}), ...(job && {job})})}`;
}
