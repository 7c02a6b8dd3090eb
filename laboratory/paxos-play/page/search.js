// "Find a run that violates one…": the model checker searches all runs of a small cluster, shortest runs first.

import { el, fill } from "./dom.js";
import { Program } from "./program.js";

/** @import { Answer } from "./run.js" */
/** @typedef {{ breaks: string | null, cluster: string, states: number, depth: number, end: string | null, script: string | null, blind: string | null }} Searched */

/** Each search covers this many more steps than the one before it. So the page can show the progress. */
const STEPS = 3;

const checker = new Program();

/** The result as a sentence. @param {Searched} found */
function verdict({ breaks, cluster, states, depth, end, blind }) {
  const what = breaks ?? "an invariant";
  const searched = `${states.toLocaleString("en")} states (${cluster})`;
  switch (end) {
    case "found":
      return `Found a counterexample after searching ${searched}. No shorter run violates ${what}.`;
    case "complete":
      return `No violation was found after searching all ${searched}. In this search, a node's messages to itself arrive immediately.`;
    case "limit":
      return `No run of up to ${depth} steps violates ${what}. The page has reached its limit after searching ${searched}.`;
    case "written":
      return `The model checker can't find this bug: ${blind}. You can play a stored run that exposes it.`;
    default:
      return `No run of up to ${depth} steps violates ${what}. Searched ${searched} so far…`;
  }
}

/** Opens the dialog, and searches for a run that breaks the protocol of `answer`. `open` gets the script.
 * @param {HTMLDialogElement} dialog @param {Answer} answer @param {(script: string) => void} open */
export async function find(dialog, { head, view }, open) {
  const mutant = /^mutant (\S+)/m.exec(head)?.[1] ?? null;
  const status = el("p", { role: "status" }, "Searching…");
  const close = el("button", { type: "button", click: () => dialog.close() }, "Stop");
  const about =
    view.broken_rule === null
      ? "These nodes follow the correct protocol, so the model checker should find nothing. To see a violation, first select a bug in “New run…”."
      : `The bug: ${view.broken_rule}.`;
  fill(
    dialog,
    el("h2", { id: "dialog-title" }, "Find a run that violates an invariant"),
    el("p", {}, about),
    status,
    close,
  );
  dialog.onclose = () => checker.stop();
  dialog.showModal();
  try {
    for (let depth = STEPS; dialog.open; depth += STEPS) {
      const found = /** @type {Searched} */ (await checker.ask({ search: { protocol: view.protocol, mutant, depth } }));
      status.textContent = verdict(found);
      const { end, script } = found;
      if (end === null) continue;
      close.textContent = "Close";
      if (script === null) return;
      const play = el(
        "button",
        {
          type: "button",
          class: "primary",
          click: () => {
            dialog.close();
            open(script);
          },
        },
        "Play this run",
      );
      close.before(play, " ");
      play.focus();
      return;
    }
  } catch (error) {
    if (error instanceof Error && error.message !== "") status.textContent = error.message;
  }
}
