// Saves and restores the reader's *place* in each scene: their current screen, and their progress on every screen.
//
// Local storage has each scene's place under its own key, and a copy of the latest one, which the reader can resume.
// Saving never undoes a finished screen or moves a place back, because the reader may be looking back or using an older
// tab. Session storage always has the place on display, for a reload.

import { LABELS, SCENES, isPlayground, isTask, replay } from "./data.js";
import { ignoreErrors } from "./dom.js";
import { currentScene, currentScreenIndex, initialMoveCount, interactiveRun, progressOn } from "./navigation.js";
import { hasProgress, reader, resetScene } from "./navigation.js";

/** @import { Screen } from "./data.js" */
/** @import { Progress } from "./navigation.js" */

/** @typedef {{ sceneIndex: number, screenIndex: number, progress: Progress[] }} Place */

const LATEST_PLACE_KEY = `invent-paxos-${LABELS.language}`;
const SCENE_KEYS = SCENES.map(({ id }) => `${LATEST_PLACE_KEY}-${id}`);

export function saveForReload() {
  ignoreErrors(() => sessionStorage.setItem(LATEST_PLACE_KEY, serialise(currentPlace())));
}

/**
 * Saves only if the reader has got further, in this scene or by reaching it. The opening has nothing to lose.
 * @param {Screen} playedScreen Where the reader has just acted. This tab's copy of other screens may be out of date.
 */
export function saveForNextVisit(playedScreen) {
  const { sceneIndex } = reader;
  const saved = savedPlace(SCENE_KEYS[sceneIndex]);
  const progress = currentScene().screens.map((screen, index) => {
    const shown = progressOn(screen);
    const old = saved?.progress[index] ?? shown;
    const kept = screen === playedScreen && !isFinished(screen, old) ? shown : old;
    return { ...kept, done: new Set([...old.done, ...shown.done]) };
  });
  const place = { sceneIndex, screenIndex: Math.max(saved?.screenIndex ?? 0, currentScreenIndex()), progress };

  const hasAdvanced = saved ? serialise(place) !== serialise(saved) : sceneIndex > 0 && hasProgress(sceneIndex);
  const isNextScene = sceneIndex === (savedPlace(LATEST_PLACE_KEY)?.sceneIndex ?? 0) + 1;
  if (hasAdvanced || isNextScene) save(place);
}

/** Restores the reader's place in every scene that they have played, except the one on display. */
export function restoreSavedPlaces() {
  // Earlier versions saved only the latest place, which the next move in another scene would overwrite.
  const latest = savedPlace(LATEST_PLACE_KEY);
  if (latest && !savedPlace(SCENE_KEYS[latest.sceneIndex])) save(latest);

  for (const place of SCENE_KEYS.map(savedPlace)) {
    if (place && place.sceneIndex !== reader.sceneIndex) restorePlace(place);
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
  for (const key of [LATEST_PLACE_KEY, ...SCENE_KEYS]) ignoreErrors(() => localStorage.removeItem(key));
}

/** Erases the reader's progress in the current scene, both on the page and in storage. */
export function eraseScene() {
  resetScene(reader.sceneIndex);
  save(currentPlace());
}

/**
 * @param {Screen} screen
 * @param {Progress} progress
 */
function isFinished(screen, { path, picked }) {
  // Only the correct repair has no run.
  const run = interactiveRun(screen, picked);
  return run ? !isPlayground(screen) && replay(run, path).state.isSolved : picked !== null;
}

/** @param {Place} place */
function save(place) {
  for (const key of [SCENE_KEYS[place.sceneIndex], LATEST_PLACE_KEY]) {
    ignoreErrors(() => localStorage.setItem(key, serialise(place)));
  }
}

/** @param {string} key */
function savedPlace(key) {
  return ignoreErrors(() => parsePlace(localStorage.getItem(key)));
}

/** @returns {Place} */
function currentPlace() {
  const progress = currentScene().screens.map(progressOn);
  return { sceneIndex: reader.sceneIndex, screenIndex: currentScreenIndex(), progress };
}

/** @param {Place} place */
function serialise({ sceneIndex, screenIndex, progress }) {
  const stored = progress.map(({ path, picked, done }) => ({ path, picked, done: [...done] }));
  return JSON.stringify({ id: SCENES[sceneIndex].id, position: screenIndex, stored });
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
  if (![...screens.keys()].includes(screenIndex) || stored.length > screens.length) return undefined;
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
  const isValidPick = [null, ...options.keys()].includes(picked);
  if (!isValidPick || !Array.isArray(path)) return false;

  const run = interactiveRun(screen, picked);
  return !run || replay(run, path).moves.length >= initialMoveCount(screen, run);
}
