// Shows a task, the kind of lesson in which the student takes steps to reach a goal.

import { button, showBanner } from "./banner.js";
import { el } from "./dom.js";
import { clearQuestion } from "./guide.js";

/** @import { Task } from "./lessons.js" */
/** @import { Tutor } from "./tutor.js" */
/** @import { Answer } from "./types.js" */

/**
 * @typedef {object} TaskFields
 * @property {string} solution Script commands that reach the goal, with comments.
 * @property {(answer: Answer) => string | null} checkGoal Says what is still missing, or returns `null` at the goal.
 * @property {boolean} [requiresGuess] Whether the student must first say whether a value is chosen, because reaching
 *   the goal would give that away.
 */

/**
 * @param {Tutor} tutor
 * @param {Task} task
 * @param {Answer} answer
 * @param {boolean | null} guessResult
 * @returns {boolean} Whether the task hides the question "Is a value chosen now?".
 */
export function showTask(tutor, task, answer, guessResult) {
  const missing = checkTask(task, answer, guessResult);
  if (missing === null) {
    tutor.showSuccess(task, [task.rule]);
  } else {
    showBanner([`${task.title}: ${task.goal}`], [el("small", {}, missing)]);
  }

  const hidesQuestion = !task.requiresGuess && tutor.neededControls !== null;
  if (hidesQuestion) clearQuestion();
  return hidesQuestion;
}

/**
 * @param {Tutor} tutor
 * @param {Task} task
 */
export function solutionButton({ page }, { script, solution, title }) {
  return button("Show a solution", async () => {
    await page.openRun(script + solution, { at: 0, lesson: title });
    page.showMessage("One possible solution is loaded. Step through it, or press Play.");
  });
}

/**
 * Says what the student still has to do, or returns `null` if the task is complete.
 * @param {Task} task
 * @param {Answer} answer
 * @param {boolean | null} guessResult
 */
function checkTask(task, answer, guessResult) {
  if (answer.head !== task.script.trim()) {
    return "This run doesn't start from the lesson's setup. Select the lesson again.";
  }
  if (task.requiresGuess) {
    if (guessResult === null) return "Answer the question when you think that a value is chosen.";
    if (!guessResult) return "Your answer was not right. Step forwards or back, then answer again.";
  }
  return task.checkGoal(answer);
}
