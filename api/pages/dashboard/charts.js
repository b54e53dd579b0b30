// charts.js - charts of the last hour, from the samples of /past.
import {el, number, svg} from './dom.js';

const W = 120, H = 30;
const MINUTES = [6, 10, 20, 40, 60]; // the widths that a chart can have

/** @typedef {{kind: string, label: string, samples: number[]}} Series its class, its name, and its samples, oldest first */

/** @typedef {{every_ms: number, waits: number[], cut?: boolean}} Past the report */

/**
 * The time that the samples cover. A node loses them when it is restarted.
 * @param {Past} past
 */
const covered = ({every_ms: every, waits}) => (waits.length * every < 3600000 ? 'since this node started' : 'in the last hour');

/**
 * The width of the charts: it grows with the samples, so that those of a young node are not pressed against the edge.
 * @param {Past} past
 */
export const chartMinutes = ({every_ms: every, waits}) => MINUTES.find((minutes) => waits.length * every <= minutes * 60000) ?? 60;

/**
 * The depths of a queue that the report does not list: it was empty, unless nobody has looked.
 * @param {Past} past
 */
export const unlistedDepths = (past) => (past.waits.length && !past.cut ? [0] : []);

/** @param {string} label @param {Element[]} paths */
const frame = (label, paths) => svg('svg', {class: 'chart', viewBox: `0 0 ${W} ${H}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': label},
	svg('title', {}, label), svg('path', {class: 'base', d: `M0 ${H - 1}H${W}`}), paths);

/** @param {Element} plot @param {number} top @param {Past} past */
function withAxes(plot, top, past) {
	const minutes = chartMinutes(past);
	/** @param {string} kind @param {string[]} labels */
	const axis = (kind, labels) => el('div', {class: kind, 'aria-hidden': 'true'}, labels.map((text) => el('span', {}, text)));
	return el('div', {class: 'axes'}, axis('y', [number(top), '0']), plot, axis('x', [`${minutes} min ago`, `${minutes / 2} min ago`, 'now']));
}

/**
 * A small line that ends now.
 * @param {number[]} samples oldest first @param {Past} past
 * @param {string} what such as "messages in jobs"
 */
export function chart(samples, past, what) {
	const slots = Math.max(chartMinutes(past) * 60000 / past.every_ms, samples.length - 1);
	const top = Math.max(1, ...samples);
	const points = samples.map((d, i) => `${(W - (samples.length - 1 - i) / slots * W).toFixed(1)} ${(H - 2 - d / top * (H - 4)).toFixed(1)}`);
	return frame(`${what} ${covered(past)}: now ${number(samples[samples.length - 1])}, at most ${number(top)}`,
		[svg('path', {class: 'area', d: `M${points[0].split(' ')[0]} ${H - 2}L${points.join('L')}V${H - 2}Z`}), svg('path', {d: `M${points.join('L')}`})]);
}

/**
 * The same, large and with axes.
 * @param {number[]} samples @param {Past} past @param {string} what
 */
export const axesChart = (samples, past, what) =>
	el('div', {}, el('p', {class: 'legend'}, what), withAxes(chart(samples, past, what), Math.max(1, ...samples), past));

/** @param {number[]} counts */
const sum = (counts) => counts.reduce((a, b) => a + b, 0);

/**
 * A stacked bar for each minute, and a legend with their sums.
 * @param {Series[]} series whose samples are counts @param {Past} past
 */
export function barChart(series, past) {
	const n = Math.round(60000 / past.every_ms);
	const minutes = Math.ceil(series[0].samples.length / n);
	const bars = Array.from({length: minutes}, (_, i) => series.map((s) => sum(s.samples.slice(i * n, (i + 1) * n))));
	const top = Math.max(1, ...bars.map(sum));
	const height = (/** @type {number} */ count) => (count / top * (H - 2)).toFixed(2);
	const step = W / chartMinutes(past);
	const paths = series.map((s, k) => svg('path', {class: `bars ${s.kind}`, d: bars.map((bar, i) => (bar[k]
		? `M${W - (minutes - i) * step} ${H - 1}m0 -${height(sum(bar.slice(0, k)))}h${0.8 * step}v-${height(bar[k])}h-${0.8 * step}Z` : '')).join('')}));
	const totals = series.map((s) => `${number(sum(s.samples))} ${s.label}`);
	return el('div', {}, el('p', {class: 'legend'}, `Jobs per minute ${covered(past)}:`, series.map((s, k) => [' ', el('span', {class: s.kind}, totals[k])])),
		withAxes(frame(`Jobs ${covered(past)}: ${totals.join(', ')}`, paths), top, past));
}
