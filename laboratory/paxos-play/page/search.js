// The dialog in which the model checker looks for a run that violates an invariant. It searches all the runs of a small
// cluster, shortest first.

import { el, setChildren } from "./dom.js";
import { Program } from "./program.js";

/** @import { Answer } from "./types.js" */

/**
 * @typedef {object} SearchResult
 * @property {string | null} breaks The invariant that the search tries to violate, if it targets only one.
 * @property {string} cluster A description of the searched cluster.
 * @property {number} states
 * @property {number} depth The search has covered all runs of up to this many steps.
 * @property {string | null} end Why the search is over, or `null` if a deeper one could find more.
 * @property {string | null} script The counterexample.
 * @property {string | null} blind Why the model checker can't detect this bug.
 */

/** The search deepens by this many steps at a time, so that the dialog can show its progress. */
const DEPTH_INCREMENT = 3;

const NO_BUG_NOTE =
  "These nodes follow the correct protocol, so the model checker should find nothing. To see a violation, " +
  "first select a bug in “New run…”.";

/** The checker has its own connection, so that cancelling a search doesn't affect the current run. */
const checker = new Program();

/**
 * Searches the current run's protocol until the search ends or the student closes the dialog.
 * @param {HTMLDialogElement} dialog
 * @param {Answer} answer
 * @param {(script: string) => void} onPlay Called if the student wants to watch the counterexample.
 */
export async function openSearchDialog(dialog, { head, view }, onPlay) {
  const status = el("p", { role: "status" }, "Searching…");
  const closeButton = el("button", { type: "button", click: () => dialog.close() }, "Stop");
  setChildren(
    dialog,
    el("h2", { id: "dialog-title" }, "Find a run that violates an invariant"),
    el("p", {}, view.broken_rule === null ? NO_BUG_NOTE : `The bug: ${view.broken_rule}.`),
    status,
    closeButton,
  );
  dialog.onclose = () => checker.cancel();
  dialog.showModal();

  const mutant = /^mutant (\S+)/m.exec(head)?.[1] ?? null;
  const result = await search({ protocol: view.protocol, mutant }, dialog, status);
  if (result === null) return;

  closeButton.textContent = "Close";
  const { script } = result;
  if (script === null) return;

  const playButton = el("button", { type: "button", class: "primary" }, "Play this run");
  playButton.addEventListener("click", () => {
    dialog.close();
    onPlay(script);
  });
  closeButton.before(playButton, " ");
  playButton.focus();
}

/**
 * Runs ever deeper searches, reporting each in `status`. Returns `null` if the search fails or is cancelled.
 * @param {{ protocol: string, mutant: string | null }} target
 * @param {HTMLDialogElement} dialog
 * @param {HTMLElement} status
 * @returns {Promise<SearchResult | null>}
 */
async function search(target, dialog, status) {
  try {
    for (let depth = DEPTH_INCREMENT; dialog.open; depth += DEPTH_INCREMENT) {
      const result = await checker.request({ search: { ...target, depth } });
      status.textContent = describeResult(result);
      if (result.end !== null) return result;
    }
  } catch (error) {
    // A cancelled request has no message.
    if (error instanceof Error && error.message !== "") status.textContent = error.message;
  }
  return null;
}

/** @param {SearchResult} result */
function describeResult({ breaks, cluster, states, depth, end, blind }) {
  const invariant = breaks ?? "an invariant";
  const scope = `${states.toLocaleString("en")} states (${cluster})`;
  const nothingSoFar = `No run of up to ${depth} steps violates ${invariant}.`;

  switch (end) {
    case "found":
      return `Found a counterexample after searching ${scope}. No shorter run violates ${invariant}.`;
    case "complete":
      return (
        `No violation was found after searching all ${scope}. ` +
        "In this search, a node's messages to itself arrive immediately."
      );
    case "limit":
      return `${nothingSoFar} The page has reached its limit after searching ${scope}.`;
    case "written":
      return `The model checker can't find this bug: ${blind}. You can play a stored run that exposes it.`;
    default:
      return `${nothingSoFar} Searched ${scope} so far…`;
  }
}
