// charts.js - charts of the last hour, from the samples of /past.
import {el, number, svg} from './dom.js';

const W = 120, H = 30;

/** @typedef {{kind: string, label: string, samples: number[]}} Series its class, its name, and its samples, oldest first */

/** @param {string} label @param {Element[]} paths */
const frame = (label, paths) => svg('svg', {class: 'chart', viewBox: `0 0 ${W} ${H}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': label},
	svg('title', {}, label), svg('path', {class: 'base', d: `M0 ${H - 1}H${W}`}), paths);

/** @param {Element} plot @param {number} top */
function withAxes(plot, top) {
	/** @param {string} kind @param {string[]} labels */
	const axis = (kind, labels) => el('div', {class: kind, 'aria-hidden': 'true'}, labels.map((text) => el('span', {}, text)));
	return el('div', {class: 'axes'}, axis('y', [number(top), '0']), plot, axis('x', ['60 min ago', '30 min ago', 'now']));
}

/**
 * A small line that ends now.
 * @param {number[]} samples one each `every` ms, oldest first @param {number} every
 * @param {string} what such as "messages in jobs"
 */
export function chart(samples, every, what) {
	const slots = Math.max(3600000 / every, samples.length - 1);
	const top = Math.max(1, ...samples);
	const points = samples.map((d, i) => `${(W - (samples.length - 1 - i) / slots * W).toFixed(1)} ${(H - 2 - d / top * (H - 4)).toFixed(1)}`);
	return frame(`${what} in the last hour: now ${number(samples[samples.length - 1])}, at most ${number(top)}`,
		[svg('path', {class: 'area', d: `M${points[0].split(' ')[0]} ${H - 2}L${points.join('L')}V${H - 2}Z`}), svg('path', {d: `M${points.join('L')}`})]);
}

/**
 * The same, large and with axes.
 * @param {number[]} samples @param {number} every @param {string} what
 */
export const axesChart = (samples, every, what) =>
	el('div', {}, el('p', {class: 'legend'}, what), withAxes(chart(samples, every, what), Math.max(1, ...samples)));

/** @param {number[]} counts */
const sum = (counts) => counts.reduce((a, b) => a + b, 0);

/**
 * A stacked bar for each minute, and a legend with the sums of the hour.
 * @param {Series[]} series whose samples are counts @param {number} every ms that a sample covers
 */
export function barChart(series, every) {
	const n = Math.round(60000 / every);
	const minutes = Math.ceil(series[0].samples.length / n);
	const bars = Array.from({length: minutes}, (_, i) => series.map((s) => sum(s.samples.slice(i * n, (i + 1) * n))));
	const top = Math.max(1, ...bars.map(sum));
	const height = (/** @type {number} */ count) => (count / top * (H - 2)).toFixed(2);
	const paths = series.map((s, k) => svg('path', {class: `bars ${s.kind}`, d: bars.map((bar, i) => (bar[k]
		? `M${W - (minutes - i) * W / 60} ${H - 1}m0 -${height(sum(bar.slice(0, k)))}h${0.8 * W / 60}v-${height(bar[k])}h-${0.8 * W / 60}Z` : '')).join('')}));
	const totals = series.map((s) => `${number(sum(s.samples))} ${s.label}`);
	return el('div', {}, el('p', {class: 'legend'}, 'Jobs per minute. In this hour:', series.map((s, k) => [' ', el('span', {class: s.kind}, totals[k])])),
		withAxes(frame(`Jobs in the last hour: ${totals.join(', ')}`, paths), top));
}
