// The "Lessons" dialog, which lists the lessons and ticks those that the student has finished.

import { BASIC_LESSONS } from "./basic-lessons.js";
import { el, pluralise, setChildren } from "./dom.js";
import { LESSONS, lessonNumber } from "./lessons.js";
import { isInBook } from "./program.js";
import { loadList, saveList } from "./storage.js";

/** @import { Lesson } from "./lessons.js" */

const STORAGE_KEY = "paxos-lessons";

/** The same as `DEFAULT_PORT` in `paxos-site`. */
const DEFAULT_PORT = "7290";

/** @param {Lesson} lesson */
export function markFinished(lesson) {
  const finished = new Set(loadList(STORAGE_KEY));
  finished.add(storedName(lesson));
  saveList(STORAGE_KEY, [...finished]);
}

/**
 * @param {HTMLDialogElement} dialog
 * @param {(lesson: Lesson) => void} onChoose
 */
export function openLessonDialog(dialog, onChoose) {
  const finishedNames = loadList(STORAGE_KEY);
  const finished = LESSONS.filter((lesson) => finishedNames.includes(storedName(lesson)));

  /** @param {Lesson} lesson */
  const choose = (lesson) => {
    dialog.close();
    onChoose(lesson);
  };

  const topics = [...new Set(LESSONS.map(topicOf))];
  const sections = topics.flatMap((topic) => {
    const lessons = LESSONS.filter((lesson) => topicOf(lesson) === topic);
    const items = lessons.map((lesson) => lessonItem(lesson, finished.includes(lesson), () => choose(lesson)));
    return [el("h3", {}, topic), el("ol", { class: "lessons" }, items)];
  });

  const startAgain = () => confirmClearing(dialog, finished.length, () => choose(LESSONS[0]));
  setChildren(
    dialog,
    el("h2", { id: "dialog-title" }, `Lessons: ${finished.length} of ${LESSONS.length} done`),
    portNote(),
    sections,
    el(
      "div",
      { class: "actions" },
      el("button", { type: "button", click: () => dialog.close() }, "Close"),
      finished.length > 0 && el("button", { type: "button", click: startAgain }, "Start again…"),
    ),
  );
  dialog.showModal();
}

/**
 * @param {Lesson} lesson
 * @param {boolean} isFinished
 * @param {() => void} click
 */
function lessonItem(lesson, isFinished, click) {
  const { title, goal } = lesson;
  const accessibleName = isFinished ? `${title}, done` : title;

  const button = el("button", { type: "button", "aria-label": accessibleName, click }, title, isFinished && " ✓");
  return el("li", { value: String(lessonNumber(lesson)) }, button, el("p", { class: "note" }, goal));
}

/**
 * Asks before clearing the ticks, because that can't be undone.
 * @param {HTMLDialogElement} dialog
 * @param {number} tickCount
 * @param {() => void} onCleared
 */
function confirmClearing(dialog, tickCount, onCleared) {
  const clear = () => {
    saveList(STORAGE_KEY, []);
    onCleared();
  };

  const cancelButton = el("button", { type: "button", click: () => dialog.close() }, "Cancel");
  setChildren(
    dialog,
    el("h2", { id: "dialog-title" }, "Start again?"),
    el("p", {}, `This clears your ${pluralise(tickCount, "tick")} and opens lesson 1.`),
    el("div", { class: "actions" }, el("button", { type: "button", click: clear }, "Clear the ticks"), cancelButton),
  );
  cancelButton.focus();
}

/** Explains why ticks may be missing if the server isn't at its usual port. */
function portNote() {
  if (isInBook || location.port === DEFAULT_PORT) return null;

  return el(
    "p",
    { class: "note" },
    `This page is at port ${location.port || 80} instead of the usual ${DEFAULT_PORT}, and your browser keeps ` +
      "separate ticks for each port. To get back ticks from another port, stop the program that is using that port " +
      "and run your command again with ",
    el("code", {}, "--port"),
    " and its number.",
  );
}

/** @param {Lesson} lesson */
function storedName(lesson) {
  return lesson.storedAs ?? lesson.title;
}

/**
 * Returns a lesson's heading. The lessons under each heading must be consecutive, so that the numbers stay in order.
 * @param {Lesson} lesson
 */
function topicOf(lesson) {
  if (lesson.topic) return lesson.topic;
  return LESSONS.indexOf(lesson) < BASIC_LESSONS.length ? "Single-decree Paxos" : "Replicated logs";
}
