// Defines what a lesson is, and lists all the lessons.
//
// There are three kinds. In a *task*, the student takes steps to reach a goal. In a *quiz*, the student picks what a
// node should do and watches the result. In a *trial*, the student sets the clock and predicts what it will measure.

import { BASIC_LESSONS } from "./basic-lessons.js";
import { CLOCK_LESSONS } from "./clock-lessons.js";
import { LOG_LESSONS } from "./log-lessons.js";
import { MEMBERSHIP_LESSON } from "./membership-lesson.js";
import { PARTITION_LESSON } from "./partition-lesson.js";

/** @import { TaskFields } from "./task.js" */
/** @import { Answer, Time, Timing, View } from "./types.js" */

/**
 * @typedef {Task | Quiz | Trial} Lesson
 * @typedef {LessonFields & TaskFields} Task
 * @typedef {LessonFields & QuizFields} Quiz
 * @typedef {LessonFields & TrialFields} Trial
 */

/**
 * @typedef {object} LessonFields
 * @property {string} title
 * @property {string} [storedAs] The name in saved progress, if the title has changed since.
 * @property {string} [topic] Its heading in the list of lessons. By default, the protocol determines this.
 * @property {string} page The chapter of the book that explains the rule.
 * @property {string} [lab] The lab in which the student implements the rule.
 * @property {string} needs What to show besides the picture and the table, separated by spaces: `client` (the panel),
 *   `steps` (the explanations), `finish` (the button), or a word from each command that a task allows.
 * @property {string} [speed] The value for the speed menu, if the lesson doesn't start at normal speed.
 * @property {string} goal
 * @property {string} hint
 * @property {string} script The lesson starts at the end of this script.
 * @property {string} rule Explains what happened and why. It must be true of every run that reaches the goal.
 */

/**
 * @typedef {object} QuizFields
 * @property {QuizQuestion[]} questions
 * @property {Branch} correctBranch Played once all questions have been answered correctly.
 * @property {[label: string, branch: Branch][]} [extraBranches] Offered at the end, so that a student who made no
 *   mistakes can see them too.
 * @property {string[]} [hiddenNodes] The nodes whose slots are hidden until the student has picked.
 */

/**
 * @typedef {object} QuizQuestion
 * @property {string} text
 * @property {string} [scene] Further steps before the question. All its branches start with them.
 * @property {[label: string, branch: Branch | null][]} picks The correct pick is the one without a branch.
 */

/**
 * A run that shows the consequences of a pick.
 * @typedef {object} Branch
 * @property {string} [mutant] The altered rule that makes the nodes follow the pick.
 * @property {string} [script] Replaces the quiz's script.
 * @property {string} steps The commands that follow the script.
 * @property {(answer: Answer) => string | null} [outcome] Describes how the run ended.
 * @property {string} [why] Explains what is wrong with the pick.
 * @property {boolean} [isSafe] Whether the pick is harmless, although it isn't the best.
 */

/**
 * @typedef {object} TrialFields
 * @property {Prediction[]} predictions
 * @property {(time: Time) => number} endTime When the clock stops.
 * @property {(time: Time, view: View) => string} outcome
 * @property {(time: Time) => string | null} [explainException] Replaces the rule if it doesn't explain this run.
 * @property {(time: Time) => string | null} checkSettings Suggests other settings, unless these have shown the rule.
 */

/**
 * @typedef {object} Prediction
 * @property {string} text
 * @property {(timing: Timing) => string[]} picks
 * @property {(time: Time, view: View) => number} correctPick The index of the pick that came true.
 */

/**
 * The book and saved links refer to lessons by number, so keep this order.
 * @type {Lesson[]}
 */
export const LESSONS = [...BASIC_LESSONS, ...LOG_LESSONS, MEMBERSHIP_LESSON, ...CLOCK_LESSONS, PARTITION_LESSON];

/** @param {Lesson} lesson */
export function lessonNumber(lesson) {
  return LESSONS.indexOf(lesson) + 1;
}

/** @param {string} hash A URL fragment, such as `#lesson-9`. */
export function lessonForHash(hash) {
  return LESSONS.find((lesson) => hash === `#lesson-${lessonNumber(lesson)}`);
}

/**
 * Returns the commands in a lesson's script. A blank line separates them from the header.
 * @param {string} script
 */
export function commandsOf(script) {
  const body = script.split("\n\n")[1] ?? "";
  return body.split("\n").filter((line) => line !== "" && !line.startsWith("#"));
}

/**
 * Returns the complete script for a branch of a quiz.
 * @param {Quiz} quiz
 * @param {Branch} branch
 */
export function scriptOf(quiz, { mutant, script = quiz.script, steps }) {
  const mutantLine = mutant ? `mutant ${mutant}\n` : "";
  return `${mutantLine}${script}${steps}\n`;
}
