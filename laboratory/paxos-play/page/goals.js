// Defines what a task's goal is, and measures a run's progress towards it.
//
// A goal is an ordered list of conditions on the run's events. The page shows the same list as a checklist, so the
// student can see everything that is checked.

/** @import { RunEvent, View } from "./types.js" */

/**
 * @typedef {object} Goal
 * @property {Condition[]} conditions
 * @property {(event: RunEvent, past: RunEvent[]) => string | false} [lostBy] If `event` puts the goal out of reach
 *   whatever the student does next, says why. `past` ends with `event`.
 * @property {number} [maxSteps]
 */

/**
 * @typedef {object} Condition
 * @property {string} text The item in the checklist.
 * @property {(event: RunEvent, since: RunEvent[], past: RunEvent[]) => boolean} isMetBy `since` starts with the event
 *   that met the previous condition, and `past` with the run's first event. Both end with `event`.
 * @property {(event: RunEvent) => boolean} [isUndoneBy] The student must then meet this condition and the later ones
 *   again.
 * @property {(view: View) => string | false} [advise] Helps a student who is working on this condition. It may name
 *   only the controls in the lesson's `needs`.
 */

/**
 * @typedef {object} Progress
 * @property {number} metCount How many of the conditions are met.
 * @property {string | null} loss Why the student has to go back, or `null` if the goal is reached or may still be.
 */

/**
 * Follows a run until it reaches or loses the goal. Later events change nothing, so the student can play on.
 * @param {Goal} goal
 * @param {RunEvent[]} events
 * @param {number} position The number of steps taken.
 * @returns {Progress}
 */
export function measureProgress({ conditions, lostBy, maxSteps = Infinity }, events, position) {
  /** @type {number[]} For each condition that is met, the index of the event that met it. */
  const metAt = [];
  /** @type {RunEvent[]} */
  const past = [];

  for (const event of events.filter(({ at }) => at <= maxSteps)) {
    past.push(event);

    const undone = conditions.slice(0, metAt.length).findIndex(({ isUndoneBy }) => isUndoneBy?.(event));
    if (undone >= 0) metAt.length = undone;

    // One event can meet several conditions in a row.
    while (conditions[metAt.length].isMetBy(event, past.slice(metAt.at(-1)), past)) {
      metAt.push(past.length - 1);
      if (metAt.length === conditions.length) return { metCount: metAt.length, loss: null };
    }

    const loss = lostBy?.(event, past);
    if (loss) return { metCount: metAt.length, loss };
  }

  return { metCount: metAt.length, loss: position >= maxSteps ? `All ${maxSteps} steps are used up.` : null };
}
