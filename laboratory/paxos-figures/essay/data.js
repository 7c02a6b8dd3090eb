// Reads the essay's content from the JSON that `src/essay/page.rs` embeds in the page. The generator has already played
// every order of moves, so the scripts contain no protocol logic and only look up the state that follows each move.
//
// The essay consists of *scenes*, each with several *screens*. A *path* lists the index of each move made in a run.

import { byId } from "./dom.js";

/** @typedef {{ id: string, title: string, screens: Screen[] }} Scene */

/**
 * A screen with a hint is a *task*, and one with repairs is a *choice*. Any other screen is just prose.
 * @typedef {object} Screen
 * @property {string} text In HTML.
 * @property {string | null} hint
 * @property {string} caption
 * @property {Run[]} runs Only the playground has several: run 0 follows all rules, and run N leaves out rule N.
 * @property {{ label: string, result: Screen }[]} repairs A wrong repair's result has a run in which it fails.
 */

/**
 * @typedef {object} Run
 * @property {number} start The index of its first state in the pool.
 * @property {number[]} path The moves that the book's still picture shows.
 * @property {number} given How many of those moves are made before the reader's turn.
 * @property {number | null} decisive The move to highlight, counting from 1.
 */

/**
 * @typedef {object} State
 * @property {string} svg The nodes as they are now.
 * @property {number} height
 * @property {string} description The picture in words.
 * @property {string} verdict Empty until the task has no moves left.
 * @property {boolean} isSolved
 * @property {number} bestMove The index of the first move of a shortest solution, or -1 if there is none.
 * @property {Move[]} moves
 */

/**
 * @typedef {object} Move
 * @property {string} label
 * @property {string} narration
 * @property {string} svg The horizontal band that the move adds to the picture.
 * @property {number} height
 * @property {string} target The node or envelope that the reader can click to make the move.
 * @property {number} nextState An index into the pool.
 */

/**
 * `parts` is a pool in which each text, move and state is stored once. Its entries refer to each other by index.
 * @type {{ width: number, labels: Record<string, string>, scenes: Scene[], parts: any[] }}
 */
const essay = JSON.parse(byId("essay").textContent ?? "");

export const PICTURE_WIDTH = essay.width;
export const LABELS = essay.labels;
export const SCENES = essay.scenes;

/**
 * Returns the moves along `path` and the state that they lead to. Throws if one of them doesn't exist.
 * @param {Run} run
 * @param {number[]} path
 */
export function replay(run, path) {
  const moves = [];
  let state = stateAt(run.start);
  for (const index of path) {
    const move = state.moves[index];
    moves.push(move);
    state = stateAt(move.nextState);
  }
  return { moves, state };
}

/** @param {Screen} screen */
export function isTask(screen) {
  return Boolean(screen.hint);
}

/** @param {Screen} screen */
export function isPlayground(screen) {
  return screen.runs.length > 1;
}

/** @param {Screen} screen */
export function hasNumberedList(screen) {
  return screen.text.includes("<ol>");
}

/**
 * Looks up a rule in the summary of all rules, which is the essay's first numbered list.
 * @param {number} number Counting from 1.
 */
export function ruleText(number) {
  const summary = SCENES.flatMap((scene) => scene.screens).find(hasNumberedList);
  return summary?.text.split("<li>")[number].split("</li>")[0] ?? "";
}

/**
 * @param {number} index
 * @returns {State}
 */
function stateAt(index) {
  // The transitions alternate between a move and the state that it leads to.
  const [appearance, bestMoveNumber, ...transitions] = essay.parts[index];
  const moves = [];
  for (let offset = 0; offset < transitions.length; offset += 2) {
    moves.push(moveAt(transitions[offset], transitions[offset + 1]));
  }

  const [svg, height, description, verdict, isSolved] = essay.parts[appearance];
  return {
    svg: textAt(svg),
    height,
    description: textAt(description),
    verdict: textAt(verdict),
    isSolved,
    bestMove: bestMoveNumber - 1,
    moves,
  };
}

/**
 * @param {number} index
 * @param {number} nextState
 * @returns {Move}
 */
function moveAt(index, nextState) {
  const [label, narration, svg, height, target] = essay.parts[index];
  return {
    label: textAt(label),
    narration: textAt(narration),
    svg: textAt(svg),
    height,
    target: textAt(target),
    nextState,
  };
}

/**
 * A text is stored either as a string or as a list of the indices of its pieces.
 * @param {number} index
 * @returns {string}
 */
function textAt(index) {
  const part = essay.parts[index];
  return typeof part === "string" ? part : part.map(textAt).join("");
}
