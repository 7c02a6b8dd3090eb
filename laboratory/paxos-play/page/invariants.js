// Builds the panels for facts that no single node can see: whether the invariants hold, and what the run has cost.

import { collapsible } from "./controls.js";
import { el, pluralise } from "./dom.js";
import { violatedInvariants } from "./view.js";

/** @import { Cost, Light, View } from "./types.js" */

const LAB_CAVEAT =
  "These invariants cover only the log. A node can still execute a command twice or not at all, " +
  "so compare its text with the client's requests.";

/**
 * @param {View} view
 * @param {(position: number) => void} goTo
 * @param {(() => void) | null} onSearch Starts the model checker, if it is available.
 */
export function invariantsPanel(view, goTo, onSearch) {
  const violations = violatedInvariants(view).map((invariant) => violationItem(invariant, goTo));
  const holding = view.invariants.filter((invariant) => invariant.broken_by === null).map(holdingItem);

  const allHold = violations.length === 0;
  const title = allHold
    ? "All invariants hold"
    : `${violations.length} of ${view.invariants.length} invariants violated`;
  const summary = allHold ? "What must always be true" : `Invariants that still hold: ${holding.length}`;

  return el(
    "div",
    { class: "card" },
    el("h2", {}, title),
    allHold && view.protocol === "lab" && el("p", { class: "note" }, LAB_CAVEAT),
    el("ul", { class: "lights" }, violations),
    holding.length > 0 && collapsible("invariants", summary, el("ul", { class: "lights" }, holding)),
    onSearch && el("button", { type: "button", click: onSearch, "data-key": "find" }, "Find a run that violates one…"),
  );
}

/**
 * @param {View} view
 * @param {boolean} revealsChosen False while the student still has to guess whether a value is chosen.
 */
export function costPanel(view, revealsChosen) {
  const { cost } = view;
  if (!cost) return null;

  const headers = ["until", "messages", "delays", "syncs"].map((name) => el("th", { scope: "col" }, name));
  const rows = [
    costRow("a value is chosen", revealsChosen ? formatCost(view.cost_until_chosen) : ["?", "?", "?"]),
    costRow("a node learns it", formatCost(view.cost_until_learned)),
    costRow("now", formatCost(cost)),
  ];
  const table = el(
    "table",
    {},
    el("caption", {}, "A message delay is the time that one message takes to arrive."),
    el("thead", {}, el("tr", {}, headers)),
    el("tbody", {}, rows),
  );

  const summary = `${pluralise(cost.messages, "message")}, ${pluralise(cost.syncs, "disk sync")}`;
  return el("div", { class: "card" }, el("h2", {}, "Cost"), collapsible("cost", summary, table));
}

/** @param {Light} invariant */
function holdingItem({ name, says: statement }) {
  const symbol = el("span", { class: "good", "aria-hidden": "true" }, "● ");
  return el("li", {}, symbol, el("b", {}, name), ` holds. ${statement}`);
}

/**
 * @param {Light} invariant
 * @param {(position: number) => void} goTo
 */
function violationItem({ name, says: statement, broken_by: position, facts }, goTo) {
  const symbol = el("span", { "aria-hidden": "true" }, "✗ ");
  const evidence = facts.map(({ text, at }) => el("li", {}, text, " ", el("small", {}, `(step ${at})`)));
  const click = () => goTo(position ?? 0);

  return el(
    "li",
    { class: "broken" },
    el("p", {}, symbol, el("b", {}, name), ` is violated. The invariant says: “${statement}” But in this run:`),
    el("ul", {}, evidence),
    el("button", { type: "button", click, "data-key": `moment ${name}` }, `Go to the violation (step ${position})`),
  );
}

/**
 * @param {string} milestone
 * @param {string[]} figures
 */
function costRow(milestone, figures) {
  const cells = figures.map((figure) => el("td", {}, figure));
  return el("tr", {}, el("th", { scope: "row" }, milestone), cells);
}

/** @param {Cost | null} cost `null` if the run hasn't reached the milestone. */
function formatCost(cost) {
  return cost ? [cost.messages, cost.delays, cost.syncs].map(String) : ["–", "–", "–"];
}
