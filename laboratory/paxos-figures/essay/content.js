// Decides which text and buttons the current screen shows. `page.js` turns them into elements.

import { LABELS, SCENES, isPlayground, replay, ruleText } from "./data.js";
import { currentProgress, currentRun, currentScreen, isAtEndOfScene, isOnTitleScreen, reader } from "./navigation.js";
import { enterScene, goBack, goForward, hasProgress, pick, showMe } from "./navigation.js";
import { eraseAllProgress, eraseScene, placeToResume, restoreSavedPlaces } from "./storage.js";

/** @import { Run, State } from "./data.js" */

/**
 * A description of a button.
 * @typedef {object} Control
 * @property {string} label
 * @property {() => void} action
 * @property {string} [key] Identifies the button. Its label can't, because the browser may translate that.
 * @property {string} [className]
 * @property {string} [target] The node or envelope in the picture that triggers the same action.
 */

/**
 * @typedef {object} Content
 * @property {string} html
 * @property {Control[]} options The moves or repairs to choose from.
 * @property {Control[]} controls The navigation buttons below them.
 */

const BACK = standardControl("back", goBack);
const NEXT = standardControl("next", goForward);
const SHOW_ME = standardControl("show-me", showMe);
const HINT = standardControl("hint", () => {
  reader.notice = "hint";
});

/** @returns {Content} */
export function currentContent() {
  const { html, options, controls } = screenContent();
  return {
    html,
    options: [...options, ...resumeOffer(), ...restartOffer()],
    controls: isOnTitleScreen() ? controls : [BACK, ...controls],
  };
}

/**
 * Returns a control for each move that is possible in `state`.
 * @param {State} state
 * @returns {Control[]}
 */
export function moveControls(state) {
  return state.moves.map(({ label, svg, target }, index) => ({
    label,
    target,
    className: svg.includes("box bad") ? "fault" : "move",
    action: () => currentProgress().path.push(index),
  }));
}

/** @returns {Content} */
function screenContent() {
  const screen = currentScreen();
  const run = currentRun();
  const { picked } = currentProgress();

  if (screen.repairs.length > 0) return run && picked !== null ? wrongRepairContent(run, picked) : choiceContent();
  if (run) return taskContent(run);

  const isLastScreen = reader.sceneIndex === SCENES.length - 1 && isAtEndOfScene();
  return { html: screen.text, options: [], controls: isLastScreen ? [] : [primary(NEXT)] };
}

/**
 * Offers the saved place on the title screen, and on any screen that a URL has led to.
 * @returns {Control[]}
 */
function resumeOffer() {
  const place = isOnTitleScreen() || reader.cameFromUrl ? placeToResume() : undefined;
  if (!place) return [];

  const resume = () => {
    restoreSavedPlaces();
    enterScene(place.sceneIndex);
  };
  return [{ label: `${LABELS.resume} ${SCENES[place.sceneIndex].title}`, className: "offer", action: resume }];
}

/**
 * Offers to erase all progress on the title screen, and a scene's progress when the reader returns to it.
 * @returns {Control[]}
 */
function restartOffer() {
  const className = "offer restart";
  if (isOnTitleScreen()) {
    const hasStarted = placeToResume() || SCENES.some((_, index) => hasProgress(index));
    return hasStarted ? [{ label: LABELS["start-again"], className, action: eraseAllProgress }] : [];
  }

  return reader.notice === "returned" ? [{ label: LABELS["restart-scene"], className, action: eraseScene }] : [];
}

/**
 * Shows a task that is solved, stuck or still open. Solving it in the playground marks the disabled rule as done.
 * @param {Run} run
 * @returns {Content}
 */
function taskContent(run) {
  const screen = currentScreen();
  const { path, picked: disabledRule, done } = currentProgress();
  const { moves, state } = replay(run, path);

  const hasMoved = path.length > run.given;
  const rewindNote = reader.notice === "rewound" ? `${LABELS.rewound} ` : "";
  const narration = hasMoved ? `<p>${rewindNote}${moves[moves.length - 1].narration}</p>` : "";
  const hint = callout("hint", screen.hint ?? "");

  const tryAgain = standardControl("try-again", () => path.splice(run.given));
  // The playground is the only task that the reader may skip.
  const skip = isPlayground(screen) ? [NEXT] : [];

  if (state.isSolved) {
    if (disabledRule) done.add(disabledRule);

    const nextRule = screen.runs.findIndex((_, rule) => rule > 0 && !done.has(rule));
    const tryNextRule = { label: LABELS["another-rule"], action: () => pick(nextRule) };
    const controls = nextRule < 0 ? [tryAgain, primary(NEXT)] : [primary(tryNextRule), ...skip];
    return { html: narration + successCallout(state.verdict), options: [], controls };
  }

  if (state.moves.length === 0) {
    const html = `${narration}<p>${state.verdict}</p>${hint}`;
    return { html, options: [], controls: [primary(tryAgain), SHOW_ME, ...skip] };
  }

  // The hint replaces the goal, unless the goal says which rule is turned off.
  const showsHint = reader.notice === "hint";
  let html = narration;
  if (!showsHint || disabledRule) html += callout("task", goalText(disabledRule, hasMoved));
  if (showsHint) html += hint;
  return { html, options: moveControls(state), controls: [HINT, SHOW_ME, ...skip] };
}

/**
 * @param {number | null} disabledRule
 * @param {boolean} hasMoved
 */
function goalText(disabledRule, hasMoved) {
  const screen = currentScreen();
  if (disabledRule) return `${LABELS["rule-is-off"]} <s>${ruleText(disabledRule)}</s>`;
  return isPlayground(screen) && hasMoved ? LABELS["all-rules"] : screen.text;
}

/**
 * Lists the repairs, either before the reader has picked one or after they have picked the correct one.
 * @returns {Content}
 */
function choiceContent() {
  const { text, repairs } = currentScreen();
  const { picked, done } = currentProgress();

  const options = repairs.map(({ label }, index) => {
    const action = () => pick(index);
    if (index === picked) return { label: `✓ ${label}`, className: "repair", action };
    if (done.has(index)) return { label: `✗ ${label}`, className: "repair tried", action };
    return { label, className: picked === null ? "repair" : "repair tried", action };
  });

  if (picked === null) return { html: callout("task", text), options, controls: [SHOW_ME] };
  return { html: successCallout(repairs[picked].result.text), options, controls: [primary(NEXT)] };
}

/**
 * Steps through the run in which a repair fails, and marks that repair as done at the end.
 * @param {Run} run
 * @param {number} repairIndex
 * @returns {Content}
 */
function wrongRepairContent(run, repairIndex) {
  const repair = currentScreen().repairs[repairIndex];
  const { path, done } = currentProgress();
  const { moves, state } = replay(run, path);
  const narration = `<p>${moves[moves.length - 1].narration}</p>`;

  if (state.moves.length > 0) {
    const html = narration + callout("task", `${LABELS.watch} <strong>${repair.label}</strong>`);
    const nextMove = standardControl("next", () => path.push(0));
    return { html, options: [], controls: [primary(nextMove)] };
  }

  done.add(repairIndex);
  const html = narration + callout("wrong", `<strong>✗</strong> ${repair.result.text}`);
  const chooseAgain = { label: LABELS["choose-again"], action: () => pick(null) };
  return { html, options: [], controls: [primary(chooseAgain), SHOW_ME] };
}

/**
 * @param {string} key Also selects the label.
 * @param {() => void} action
 * @returns {Control}
 */
function standardControl(key, action) {
  return { label: LABELS[key], key, action };
}

/** @param {Control} control */
function primary(control) {
  return { ...control, className: "primary" };
}

/**
 * @param {string} className
 * @param {string} html
 */
function callout(className, html) {
  return `<div class="${className}">${html}</div>`;
}

/** @param {string} html */
function successCallout(html) {
  return callout("won", `<strong>✓</strong> ${html}`);
}
