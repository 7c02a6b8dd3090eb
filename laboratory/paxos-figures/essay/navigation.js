// Tracks where the reader is in the essay and what they have done on each screen. Nothing here draws the page.

import { SCENES, isTask, replay } from "./data.js";
import { ignoreErrors } from "./dom.js";

/** @import { Run, Screen } from "./data.js" */

/**
 * What the reader has done on one screen. Browsers store these fields, so their names must not change.
 * @typedef {object} Progress
 * @property {number[]} path The moves made so far.
 * @property {number | null} picked The repair on display or, in the playground, the rule that is turned off.
 * @property {Set<number>} done The repairs or rules that the reader has played to the end.
 */

export const reader = {
  sceneIndex: 0,

  /** For each scene, the screen that the reader is on or left it on. */
  screenIndices: SCENES.map(() => 0),

  /** @type {Map<Screen, Progress>} */
  progressByScreen: new Map(),

  /**
   * The extra text or button that the last action has brought up. "returned" means that it led to a played scene.
   * @type {"hint" | "rewound" | "returned" | null}
   */
  notice: null,

  /** Whether a link, a bookmark or the browser's history led here, and the reader hasn't used a control since. */
  cameFromUrl: false,
};

export function currentScene() {
  return SCENES[reader.sceneIndex];
}

export function currentScreenIndex() {
  return reader.screenIndices[reader.sceneIndex];
}

export function currentScreen() {
  return currentScene().screens[currentScreenIndex()];
}

export function currentProgress() {
  return progressOn(currentScreen());
}

export function currentRun() {
  return interactiveRun(currentScreen(), currentProgress().picked);
}

export function isOnTitleScreen() {
  return reader.sceneIndex === 0 && currentScreenIndex() === 0;
}

export function isAtEndOfScene() {
  return currentScreenIndex() === currentScene().screens.length - 1;
}

/**
 * Returns the progress on a screen, creating it on first use.
 * @param {Screen} screen
 */
export function progressOn(screen) {
  let progress = reader.progressByScreen.get(screen);
  if (!progress) {
    const [run] = screen.runs;
    progress = { path: run ? run.path.slice(0, run.given) : [], picked: null, done: new Set() };
    reader.progressByScreen.set(screen, progress);
  }
  return progress;
}

/**
 * Returns the run in which the reader makes moves or watches a wrong repair, if there is one.
 * @param {Screen} screen
 * @param {number | null} picked
 * @returns {Run | undefined}
 */
export function interactiveRun(screen, picked) {
  if (isTask(screen)) return screen.runs[picked ?? 0];
  return picked === null ? undefined : screen.repairs[picked].result.runs[0];
}

/**
 * Returns how many moves an interactive run starts with. A wrong repair makes its first move immediately.
 * @param {Screen} screen
 * @param {Run} run
 */
export function initialMoveCount(screen, run) {
  return isTask(screen) ? run.given : run.given + 1;
}

/**
 * Whether the reader has done anything in a scene.
 * @param {number} index
 */
export function hasProgress(index) {
  /** @param {Screen} screen */
  const isPlayed = (screen) => {
    const { path, picked, done } = progressOn(screen);
    return picked !== null || done.size > 0 || path.length > (screen.runs[0]?.given ?? 0);
  };
  return reader.screenIndices[index] > 0 || SCENES[index].screens.some(isPlayed);
}

/**
 * Goes to the screen on which the reader left a scene, and adds a history entry. The opening starts with the title.
 * @param {number} index
 */
export function enterScene(index) {
  reader.sceneIndex = index;
  if (index === 0) showScreen(0);
  reader.notice = hasProgress(index) ? "returned" : null;

  const url = sceneUrl(index);
  if (location.href !== url) ignoreErrors(() => history.pushState(null, "", url));
}

/**
 * Erases the reader's progress in a scene.
 * @param {number} index
 */
export function resetScene(index) {
  reader.screenIndices[index] = 0;
  for (const screen of SCENES[index].screens) {
    reader.progressByScreen.delete(screen);
  }
}

/** Enters the scene that the URL names, or else the first one. */
export function followUrl() {
  const namedIndex = SCENES.findIndex(({ id }) => location.hash === `#${id}`);
  const index = Math.max(namedIndex, 0);

  const url = sceneUrl(index);
  if (location.href !== url) ignoreErrors(() => history.replaceState(null, "", url));

  enterScene(index);
  reader.cameFromUrl = true;
}

export function goForward() {
  if (isAtEndOfScene()) {
    enterScene(reader.sceneIndex + 1);
  } else {
    showScreen(currentScreenIndex() + 1);
  }
}

/** Undoes the last move or pick. If there is none, goes to the previous screen, or where the reader left its scene. */
export function goBack() {
  const run = currentRun();
  const { path, picked } = currentProgress();

  if (run && path.length > initialMoveCount(currentScreen(), run)) {
    path.pop();
  } else if (picked !== null) {
    pick(null);
  } else if (currentScreenIndex() > 0) {
    showScreen(currentScreenIndex() - 1);
  } else {
    enterScene(reader.sceneIndex - 1);
    if (reader.sceneIndex === 0) showScreen(currentScene().screens.length - 1);
  }
}

/**
 * Picks a repair, or a rule to turn off in the playground.
 * @param {number | null} option `null` clears the pick.
 */
export function pick(option) {
  const screen = currentScreen();
  const run = interactiveRun(screen, option);

  const progress = currentProgress();
  progress.picked = option;
  progress.path = run && !isTask(screen) ? run.path.slice(0, initialMoveCount(screen, run)) : [];
}

/** In a task, makes the next move of a solution. In a choice, picks the first repair that hasn't been tried. */
export function showMe() {
  const screen = currentScreen();
  const run = currentRun();
  const { path, done } = currentProgress();
  if (!isTask(screen) || !run) {
    pick(screen.repairs.findIndex((_, index) => !done.has(index)));
    return;
  }

  // Take moves back until the task can be solved again.
  const bestMove = () => replay(run, path).state.bestMove;
  while (bestMove() < 0) {
    reader.notice = "rewound";
    path.pop();
  }

  const followsBook = path.every((move, index) => move === run.path[index]);
  path.push(followsBook ? run.path[path.length] : bestMove());
}

/** @param {number} index */
function showScreen(index) {
  reader.screenIndices[reader.sceneIndex] = index;
}

/**
 * Returns an absolute URL, because a preview may give the page a `<base>`.
 * @param {number} index
 */
function sceneUrl(index) {
  return `${location.href.split("#")[0]}#${SCENES[index].id}`;
}
