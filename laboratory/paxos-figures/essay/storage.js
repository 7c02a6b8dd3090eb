// Saves and restores the reader's *place* in each scene: their current screen, and their progress on every screen.
//
// Local storage has each scene's place under its own key, so that two tabs don't overwrite each other's scenes, and a
// copy of the latest one, which the reader can resume. It changes only when the reader moves on, because looking back
// or opening a bookmark must not overwrite it. Session storage always has the place on display, for a reload.

import { LABELS, SCENES, isTask, replay } from "./data.js";
import { ignoreErrors } from "./dom.js";
import { currentScene, currentScreenIndex, initialMoveCount, interactiveRun, progressOn } from "./navigation.js";
import { reader, resetScene } from "./navigation.js";

/** @import { Scene, Screen } from "./data.js" */
/** @import { Progress } from "./navigation.js" */

/** @typedef {{ sceneIndex: number, screenIndex: number, progress: Progress[] }} Place */

const LATEST_PLACE_KEY = `invent-paxos-${LABELS.language}`;

export function saveForReload() {
  ignoreErrors(() => sessionStorage.setItem(LATEST_PLACE_KEY, serialisePlace()));
}

/** Skips the opening scene, which has nothing to lose. */
export function saveForNextVisit() {
  if (reader.sceneIndex === 0) return;

  for (const key of [sceneKey(currentScene()), LATEST_PLACE_KEY]) {
    ignoreErrors(() => localStorage.setItem(key, serialisePlace()));
  }
}

/** Restores the reader's place in every scene that they have played on an earlier visit. */
export function restoreSavedPlaces() {
  // Earlier versions saved only the latest place, which the next move in another scene would overwrite.
  ignoreErrors(() => {
    const json = localStorage.getItem(LATEST_PLACE_KEY) ?? "";
    const key = sceneKey(JSON.parse(json));
    if (!localStorage.getItem(key)) localStorage.setItem(key, json);
  });

  for (const scene of SCENES) {
    const place = savedPlace(sceneKey(scene));
    if (place) restorePlace(place);
  }
}

/** Returns the place to restore after a reload. A reload keeps the URL fragment, whereas reopening the file doesn't. */
export function placeBeforeReload() {
  const place = ignoreErrors(() => parsePlace(sessionStorage.getItem(LATEST_PLACE_KEY)));
  return place && location.hash === `#${SCENES[place.sceneIndex].id}` ? place : undefined;
}

/** Returns the place where the reader last played, unless it is in the current scene. */
export function placeToResume() {
  const place = savedPlace(LATEST_PLACE_KEY);
  return place?.sceneIndex === reader.sceneIndex ? undefined : place;
}

/**
 * Restores a scene's screen and progress, without entering the scene.
 * @param {Place} place
 */
export function restorePlace({ sceneIndex, screenIndex, progress }) {
  resetScene(sceneIndex);
  reader.screenIndices[sceneIndex] = screenIndex;

  for (const [index, screenProgress] of progress.entries()) {
    reader.progressByScreen.set(SCENES[sceneIndex].screens[index], screenProgress);
  }
}

/** Erases the reader's progress in every scene, both on the page and in storage. */
export function eraseAllProgress() {
  for (const index of SCENES.keys()) resetScene(index);
  for (const key of [...SCENES.map(sceneKey), LATEST_PLACE_KEY]) ignoreErrors(() => localStorage.removeItem(key));
}

/** @param {Scene} scene */
function sceneKey({ id }) {
  return `${LATEST_PLACE_KEY}-${id}`;
}

/** @param {string} key */
function savedPlace(key) {
  return ignoreErrors(() => parsePlace(localStorage.getItem(key)));
}

function serialisePlace() {
  const { id, screens } = currentScene();
  const stored = screens.map(progressOn).map((progress) => ({ ...progress, done: [...progress.done] }));
  return JSON.stringify({ id, position: currentScreenIndex(), stored });
}

/**
 * Another version of the essay may have saved a place that doesn't fit this one. In that case, this function either
 * returns `undefined` or throws. A place still fits a scene that has gained screens at its end.
 * @param {string | null} json
 * @returns {Place | undefined}
 */
function parsePlace(json) {
  /** @type {{ id: string, position: number, stored: Progress[] }} */
  const { id, position: screenIndex, stored } = JSON.parse(json ?? "{}");
  const sceneIndex = SCENES.findIndex((scene) => scene.id === id);
  if (sceneIndex < 0) return undefined;

  const { screens } = SCENES[sceneIndex];
  if (!isIndexOf(screens, screenIndex) || stored.length > screens.length) return undefined;
  if (!stored.every((progress, index) => isReachable(screens[index], progress))) return undefined;

  const progress = stored.map(({ path, picked, done }) => ({ path, picked, done: new Set(done) }));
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
