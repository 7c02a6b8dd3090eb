// Shows a task, the kind of lesson in which the student takes steps to reach a goal.

import { button, showBanner } from "./banner.js";
import { el } from "./dom.js";
import { measureProgress } from "./goals.js";
import { clearQuestion } from "./guide.js";

/** @import { Condition, Goal } from "./goals.js" */
/** @import { Task } from "./lessons.js" */
/** @import { Tutor } from "./tutor.js" */
/** @import { Answer } from "./types.js" */

/**
 * @typedef {object} TaskFields
 * @property {string} solution Script commands that reach the goal, with comments.
 * @property {Goal} checklist The conditions that the sentence in `goal` summarises.
 * @property {boolean} [requiresGuess] Whether the last condition counts only once the student has correctly said that a
 *   value is chosen, because its tick would give that away.
 */

/**
 * The comment on a solution's first command. As part of the script, it identifies the solution after a reload too, and
 * it disappears when the student replaces that command with their own.
 */
const SOLUTION_MARK = "This is one possible solution.";

/**
 * @param {Tutor} tutor
 * @param {Task} task
 * @param {Answer} answer
 * @param {boolean | null} guessResult
 * @returns {boolean} Whether the task hides the question "Is a value chosen now?".
 */
export function showTask(tutor, task, answer, guessResult) {
  // While the clock is running, the answers have no events.
  if (!answer.isPartial) showProgress(tutor, task, answer, guessResult);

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
    const isOpened = await page.openRun(`${script}# ${SOLUTION_MARK}\n${solution}`, { at: 0, lesson: title });
    if (isOpened) page.showMessage("One possible solution is loaded. Step through it, or press Play.");
  });
}

/**
 * @param {Tutor} tutor
 * @param {Task} task
 * @param {Answer} answer
 * @param {boolean | null} guessResult
 */
function showProgress(tutor, task, answer, guessResult) {
  const heading = `${task.title}: ${task.goal}`;
  if (answer.head !== task.script.trim()) {
    showBanner([heading], [note("This run doesn't start from the lesson's setup. Select the lesson again.")]);
    return;
  }

  const { conditions } = task.checklist;
  const progress = measureProgress(task.checklist, answer.view.events, answer.at);
  const isWithheld = task.requiresGuess && !guessResult && !tutor.progress.isCredited;
  const metCount = Math.min(progress.metCount, conditions.length - (isWithheld ? 1 : 0));
  const list = checklist(conditions, metCount);

  const isSolution = answer.comments[0]?.startsWith(SOLUTION_MARK);
  const tryButton = button("Try it yourself", () => tutor.startLesson(task), "primary");

  if (progress.loss !== null) {
    showBanner([heading, `✗ ${progress.loss} Go back and take a different step.`], [list], "wrong");
  } else if (metCount < conditions.length) {
    const advice = advise(task, metCount, answer, guessResult);
    showBanner([heading], advice ? [list, note(advice)] : [list]);
  } else if (isSolution) {
    showBanner(
      ["The solution has reached the goal. To finish the lesson, reach it yourself.", task.rule],
      [list, tryButton],
    );
  } else {
    tutor.showSuccess(task, [task.rule], [list]);
  }
}

/**
 * Returns advice on the first condition that isn't met, if there is any.
 * @param {Task} task
 * @param {number} metCount
 * @param {Answer} answer
 * @param {boolean | null} guessResult
 */
function advise({ checklist: { conditions, maxSteps }, requiresGuess }, metCount, { view, at }, guessResult) {
  if (requiresGuess) {
    if (guessResult === false) return "Your answer was not right. Step forwards or back, then answer again.";
    return "Answer the question when you think that a value is chosen.";
  }
  return conditions[metCount].advise?.(view) || (maxSteps !== undefined && `Steps left: ${maxSteps - at}.`);
}

/**
 * @param {Condition[]} conditions
 * @param {number} metCount
 */
function checklist(conditions, metCount) {
  const items = conditions.map(({ text }, index) => {
    const isMet = index < metCount;
    const mark = el("span", { role: "img", "aria-label": isMet ? "done:" : "to do:" }, isMet ? "✓" : "○");
    return el("li", { class: isMet && "good", "aria-current": index === metCount && "step" }, mark, ` ${text}`);
  });
  return el("ol", { id: "checklist", "aria-label": "The goal's conditions, in order" }, items);
}

/** @param {string} text */
function note(text) {
  return el("small", {}, text);
}
