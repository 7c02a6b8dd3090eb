// Defines a student's progress within a lesson. It is plain data, so that the browser's history can store it together
// with the run that it is about.

/**
 * @typedef {object} Progress
 * @property {number} correctCount How many of a quiz's questions the student has answered correctly.
 * @property {QuizPick | null} pick The pick whose branch is on display.
 * @property {number[]} predictedPicks The index of the student's pick for each prediction made in a trial.
 * @property {TrialVerdict | null} verdict Set once a trial has ended.
 * @property {boolean} isCredited Whether this run has already earned its tick. If the student clears the ticks and then
 *   returns to the run, it doesn't earn another.
 */

/** @typedef {{ label: string, outcome?: string }} QuizPick */
/** @typedef {{ isCorrect: boolean, grading: string, outcome: string, advice: string | null }} TrialVerdict */

/** The changes that apply when the student's own command departs from the run that the picks were about. */
export const NO_PICKS = { pick: null, predictedPicks: [], verdict: null };

/** @type {Progress} */
export const NO_PROGRESS = { ...NO_PICKS, correctCount: 0, isCredited: false };
