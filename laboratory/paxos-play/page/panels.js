// A pause shows only the nodes, the slots, the story and the next move. The student opens the other panels, and the browser
// remembers them.

import { el, fill, get, recall, remember } from "./dom.js";

/** The elements that a pause folds, and their names. */
const PANELS = new Map([
  ["guide", "Reasons for each step"],
  ["network", "Messages and links"],
  ["client", "Commands and reads"],
  ["settings", "Timeout and delay"],
  ["truth", "Invariants and cost"],
  ["drawing", "Diagram of the run"],
]);
const KEY = "paxos-panels";

/** Fills the list of panels. @param {() => void} changed */
export function offerPanels(changed) {
  const open = new Set(recall(KEY));
  const fold = () => PANELS.forEach((_, id) => get(id).classList.toggle("folded", !open.has(id)));
  const toggle = (/** @type {string} */ id) => {
    if (!open.delete(id)) open.add(id);
    remember(KEY, [...open]);
    fold();
    changed();
  };
  fold();
  fill(
    get("panels"),
    [...PANELS].map(([id, name]) =>
      el("label", {}, el("input", { type: "checkbox", checked: open.has(id), change: () => toggle(id) }), name),
    ),
  );
}
