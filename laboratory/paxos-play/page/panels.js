// The "More panels" menu. A paused run shows only the nodes, the slots, the timeline and the next step. The student can
// turn on the other panels, and the browser remembers that choice.

import { byId, el, setChildren } from "./dom.js";
import { loadList, saveList } from "./storage.js";

const STORAGE_KEY = "paxos-panels";

/** The names of the optional panels, by element ID. */
const OPTIONAL_PANELS = new Map([
  ["guide", "Reasons for each step"],
  ["network", "Messages and links"],
  ["client", "Commands and reads"],
  ["settings", "Timeout and delay"],
  ["truth", "Invariants and cost"],
  ["drawing", "Diagram of the run"],
]);

/**
 * Adds a checkbox for each optional panel, and folds the panels that are turned off.
 * @param {() => void} onChange
 */
export function setUpPanelMenu(onChange) {
  const openPanels = new Set(loadList(STORAGE_KEY));
  foldAllExcept(openPanels);

  /** @param {string} id */
  const toggle = (id) => {
    if (openPanels.has(id)) {
      openPanels.delete(id);
    } else {
      openPanels.add(id);
    }

    saveList(STORAGE_KEY, [...openPanels]);
    foldAllExcept(openPanels);
    onChange();
  };

  const labels = [...OPTIONAL_PANELS].map(([id, name]) => {
    const checkbox = el("input", { type: "checkbox", checked: openPanels.has(id), change: () => toggle(id) });
    return el("label", {}, checkbox, name);
  });
  setChildren(byId("panels"), labels);
}

/** @param {Set<string>} openPanels */
function foldAllExcept(openPanels) {
  for (const id of OPTIONAL_PANELS.keys()) {
    byId(id).classList.toggle("folded", !openPanels.has(id));
  }
}
