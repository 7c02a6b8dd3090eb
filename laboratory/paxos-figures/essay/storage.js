// Saves and restores the reader's *place*: the current screen, and the progress on every screen in its scene.
//
// Session storage always has the latest place, for a reload. Local storage has the place for the next visit. It changes
// only when the reader moves on, because looking back or opening a bookmark must not overwrite it.

import { LABELS, SCENES, isTask, replay } from "./data.js";
import { ignoreErrors } from "./dom.js";
import { currentScene, enterScene, initialMoveCount, interactiveRun, progressOn, reader } from "./navigation.js";

/** @import { Screen } from "./data.js" */
/** @import { Progress } from "./navigation.js" */

/** @typedef {{ sceneIndex: number, screenIndex: number, progress: Progress[] }} Place */

const STORAGE_KEY = `invent-paxos-${LABELS.language}`;

export function saveForReload() {
  ignoreErrors(() => sessionStorage.setItem(STORAGE_KEY, serialisePlace()));
}

export function saveForNextVisit() {
  const hasStarted = reader.sceneIndex > 0 || reader.screenIndex > 0;
  if (hasStarted) ignoreErrors(() => localStorage.setItem(STORAGE_KEY, serialisePlace()));
}

/** Returns the place to restore after a reload. A reload keeps the URL fragment, whereas reopening the file doesn't. */
export function placeBeforeReload() {
  const place = ignoreErrors(() => parsePlace(sessionStorage.getItem(STORAGE_KEY)));
  return place && location.hash === `#${SCENES[place.sceneIndex].id}` ? place : undefined;
}

/** Returns the place saved for this visit, unless the reader is already there. */
export function placeToResume() {
  return ignoreErrors(() => {
    const json = localStorage.getItem(STORAGE_KEY);
    return json === serialisePlace() ? undefined : parsePlace(json);
  });
}

/** @param {Place} place */
export function restorePlace(place) {
  enterScene(place.sceneIndex);
  reader.screenIndex = place.screenIndex;

  for (const [index, screen] of currentScene().screens.entries()) {
    reader.progressByScreen.set(screen, place.progress[index]);
  }
}

function serialisePlace() {
  const { id, screens } = currentScene();
  const stored = screens.map(progressOn).map((progress) => ({ ...progress, done: [...progress.done] }));
  return JSON.stringify({ id, position: reader.screenIndex, stored });
}

/**
 * Another version of the essay may have saved a place that doesn't fit this one. In that case, this function either
 * returns `undefined` or throws.
 * @param {string | null} json
 * @returns {Place | undefined}
 */
function parsePlace(json) {
  const { id, position: screenIndex, stored } = JSON.parse(json ?? "{}");
  const sceneIndex = SCENES.findIndex((scene) => scene.id === id);
  if (sceneIndex < 0) return undefined;

  const { screens } = SCENES[sceneIndex];
  if (!isIndexOf(screens, screenIndex) || stored?.length !== screens.length) return undefined;
  if (!screens.every((screen, index) => isReachable(screen, stored[index]))) return undefined;

  const progress = screens.map((_, index) => ({ ...stored[index], done: new Set(stored[index].done) }));
  return { sceneIndex, screenIndex, progress };
}

/**
 * Whether a reader could have made this progress. Throws if one of its moves doesn't exist.
 * @param {Screen} screen
 * @param {Progress} progress
 */
function isReachable(screen, { path, picked }) {
  const options = isTask(screen) ? screen.runs : screen.repairs;
  const isValidPick = picked === null || isIndexOf(options, picked);
  if (!isValidPick || !Array.isArray(path)) return false;

  const run = interactiveRun(screen, picked);
  return !run || replay(run, path).moves.length >= initialMoveCount(screen, run);
}

/**
 * @param {unknown[]} items
 * @param {number} index
 */
function isIndexOf(items, index) {
  return Number.isInteger(index) && index >= 0 && index < items.length;
}
