// slots.js - counting locks in the report of locks.
//
// The counting lock NAME consists of the slots NAME.1 to NAME.MAX. A program that waits for it is among the waiters of
// each slot, and is counted at the first one only, as in core/reports/waiters.h.

/**
 * @param {string} lock @param {number | undefined} max of a holder or waiter
 * @returns {{of: string, number: number, max: number} | null} null: the lock is no slot
 */
export function slotOf(lock, max) {
	const parts = /^(.+)\.(\d+)$/s.exec(lock);
	return parts && max ? {of: parts[1], number: Number(parts[2]), max} : null;
}

/**
 * Give each lock its `slot`, and leave out the waiters that an earlier slot has.
 * @param {any[]} locks of the report @returns {any[]}
 */
export const withSlots = (locks) => locks.map((l) => {
	const slot = slotOf(l.name, [...l.holders, ...l.waiters].find((c) => c.max)?.max);
	const waiters = l.waiters.filter((/** @type {any} */ w) => !w.max);
	if (!slot || slot.number === 1 || waiters.length === l.waiters.length) return {...l, slot};
	return {...l, slot, waiters, n_waiters: waiters.length};
});
