// Draws and sizes the essay's picture. Each move adds a horizontal band, and the nodes' current state comes last.

import { moveControls } from "./content.js";
import { PICTURE_WIDTH, hasNumberedList, isPlayground, isTask, replay } from "./data.js";
import { byId, setChildren } from "./dom.js";
import { currentProgress, currentRun, currentScene, currentScreen, currentScreenIndex } from "./navigation.js";
import { progressOn, reader } from "./navigation.js";

/** @import { Control } from "./content.js" */
/** @import { Run, Screen } from "./data.js" */

/** @typedef {{ run: Run, path: number[], caption?: string }} Figure */

/** The space above and below the drawing, in SVG units. */
const MARGIN = 4;
const MAX_WIDTH_REM = 30;
const DEFAULT_REM_PIXELS = 16;

/**
 * The measurements that stay fixed while the reader plays one run, so that the nodes don't jump between moves.
 * @type {{ screen?: Screen, run?: Run, scale?: number, buttonsHeight?: number }}
 */
let layout = {};

export function resetLayout() {
  layout = {};
}

/**
 * @param {Control[]} options The buttons that share the window with the picture.
 * @param {(options: Control[]) => void} showOptions Displays a set of buttons, so that they can be measured.
 * @param {boolean} animatesLastMove
 */
export function renderPicture(options, showOptions, animatesLastMove) {
  const figure = currentFigure();
  byId("figure").hidden = !figure;
  byId("stage").classList.toggle("wide", !figure);
  byId("caption").textContent = figure?.caption ?? "";

  const screen = currentScreen();
  if (layout.screen !== screen || layout.run !== figure?.run) layout = { screen, run: figure?.run };
  reserveButtonSpace(options, showOptions);

  if (figure) {
    drawFigure(figure, animatesLastMove);
    sizePicture(figure);
    scrollPicture();
  } else {
    setChildren("picture", []);
  }
}

/** @returns {Figure | undefined} */
function currentFigure() {
  const activeRun = currentRun();
  if (activeRun) return { run: activeRun, path: currentProgress().path };
  if (hasNumberedList(currentScreen())) return undefined;

  // A screen without a run keeps the previous picture. At the start of a scene, it previews the first run.
  const { screens } = currentScene();
  const screensSoFar = screens.slice(0, currentScreenIndex() + 1);
  const source = screensSoFar.filter((screen) => screen.runs.length > 0).pop();
  if (!source) {
    const [firstRun] = screens.flatMap((screen) => screen.runs);
    return firstRun && { run: firstRun, path: [] };
  }

  const [run] = source.runs;
  if (!isTask(source)) return { run, path: run.path, caption: source.caption };

  // After a task, show the reader's own solution if there is one.
  const { path } = progressOn(source);
  const { isSolved } = replay(run, path).state;
  return { run, path: isSolved ? path : run.path };
}

/**
 * Reserves space for the tallest set of buttons in the current task, as far as the window allows.
 * @param {Control[]} options
 * @param {(options: Control[]) => void} showOptions
 */
function reserveButtonSpace(options, showOptions) {
  const actions = byId("actions");
  actions.style.minHeight = "";

  const run = currentRun();
  if (!run || !isTask(currentScreen())) return;

  /** @param {Control[]} controls */
  const measure = (controls) => {
    showOptions(controls);
    return actions.offsetHeight;
  };

  if (layout.buttonsHeight === undefined) {
    const states = run.path.map((_, moveCount) => replay(run, run.path.slice(0, moveCount)).state);
    layout.buttonsHeight = Math.max(0, ...states.slice(run.given).map(moveControls).map(measure));
  }
  // Measure the current options last, so that they remain on display.
  layout.buttonsHeight = Math.max(layout.buttonsHeight, measure(options));

  actions.style.minHeight = `${layout.buttonsHeight}px`;
  const overflow = Math.max(0, document.documentElement.scrollHeight - innerHeight);
  actions.style.minHeight = `${Math.max(0, layout.buttonsHeight - overflow)}px`;
}

/**
 * @param {Figure} figure
 * @param {boolean} animatesLastMove
 */
function drawFigure({ run, path }, animatesLastMove) {
  const { moves, state } = replay(run, path);

  let bands = "";
  let top = 0;
  for (const [index, { svg, height }] of moves.entries()) {
    const isDecisive = index + 1 === run.decisive;
    const highlight = isDecisive ? `<rect class="decisive" width="${PICTURE_WIDTH}" height="${height}"></rect>` : "";
    const className = animatesLastMove && index === moves.length - 1 ? "new" : "";
    bands += `<g transform="translate(0 ${top})" class="${className}">${highlight}${svg}</g>`;
    top += height;
  }

  const picture = byId("picture");
  picture.setAttribute("aria-label", state.description);
  picture.innerHTML = `${bands}<g transform="translate(0 ${top})">${state.svg}</g>`;
}

/** @param {Figure} figure */
function sizePicture({ run, path }) {
  const crop = sideCrop();
  const width = PICTURE_WIDTH - 2 * crop;
  const height = drawingHeight(run, path);
  if (!layout.scale) layout.scale = chooseScale(run, width);

  const picture = byId("picture");
  picture.setAttribute("viewBox", `${crop} ${-MARGIN} ${width} ${height}`);
  picture.style.width = `${width * layout.scale}px`;
  picture.style.height = `${height * layout.scale}px`;

  const frame = byId("frame");
  frame.style.setProperty("--drawing", `${Math.ceil(height * layout.scale) + 2 * frame.clientTop}px`);
}

/** Returns how much empty space to cut from each side. Only the opening scene, which has no moves, can spare it. */
function sideCrop() {
  const picture = byId("picture");
  if (reader.sceneIndex > 0 || !(picture instanceof SVGSVGElement)) return 0;

  const { x, width } = picture.getBBox();
  const emptySpace = Math.min(x, PICTURE_WIDTH - x - width);
  return Math.max(0, emptySpace - 2 * MARGIN);
}

/**
 * Returns the largest scale at which the whole run fits. A run that would become too small to read scrolls instead.
 * @param {Run} shownRun
 * @param {number} width In SVG units.
 */
function chooseScale(shownRun, width) {
  const frame = byId("frame");
  const availableHeight = byId("figure").clientHeight - byId("caption").offsetHeight - 2 * frame.clientTop;
  const runs = isPlayground(currentScreen()) ? currentScreen().runs : [shownRun];
  const finalHeight = Math.max(...runs.map((run) => drawingHeight(run, run.path)));

  const rem = parseFloat(getComputedStyle(document.documentElement).fontSize);
  const maxScale = Math.min(frame.clientWidth, MAX_WIDTH_REM * rem) / width;
  // While the reader plays, the labels grow with the page's text. A finished run may shrink further to show more.
  const minScale = currentRun() ? rem / DEFAULT_REM_PIXELS : 1;

  return Math.min(maxScale, Math.max(minScale, availableHeight / finalHeight));
}

/**
 * @param {Run} run
 * @param {number[]} path
 */
function drawingHeight(run, path) {
  const { moves, state } = replay(run, path);
  return moves.reduce((total, move) => total + move.height, state.height + 2 * MARGIN);
}

/** Scrolls to the end of the run, except that a finished run keeps its decisive move in view. */
function scrollPicture() {
  const frame = byId("frame");
  frame.scrollTop = frame.scrollHeight;

  const decisiveMove = frame.querySelector(".decisive");
  if (decisiveMove && !currentRun()) {
    const hiddenHeight = frame.getBoundingClientRect().top - decisiveMove.getBoundingClientRect().top;
    frame.scrollTop -= Math.max(0, hiddenHeight);
  }
}
