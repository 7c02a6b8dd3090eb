// Facts about the whole cluster that no node can see: the invariants and the cost.

import { counted, el } from "./dom.js";

/** @import { Cost, Light, View } from "./run.js" */

/** @param {Light} light @param {(position: number) => void} go */
function invariant(light, go) {
  const { name, says, broken_by: by, facts } = light;
  if (by === null)
    return el(
      "li",
      {},
      el("span", { class: "good", "aria-hidden": "true" }, "● "),
      el("b", {}, name),
      ` holds. ${says}`,
    );
  return el(
    "li",
    { class: "broken" },
    el(
      "p",
      {},
      el("span", { "aria-hidden": "true" }, "✗ "),
      el("b", {}, name),
      ` is violated. The invariant says: “${says}” But in this run:`,
    ),
    el(
      "ul",
      {},
      facts.map(({ text, at }) => el("li", {}, text, " ", el("small", {}, `(step ${at})`))),
    ),
    el(
      "button",
      { type: "button", click: () => go(by), "data-key": `moment ${name}` },
      `Go to the violation (step ${by})`,
    ),
  );
}

/** Until the student has answered the question, the table does not say whether a value is chosen.
 * @param {View} view @param {boolean} isAnswered */
function costs({ cost, cost_until_chosen: chosen, cost_until_learned: learned }, isAnswered) {
  const row = (/** @type {string} */ name, /** @type {Cost | null} */ cost, none = "–") =>
    el(
      "tr",
      {},
      el("th", { scope: "row" }, name),
      ...(cost === null ? [none, none, none] : [cost.messages, cost.delays, cost.syncs]).map((cell) =>
        el("td", {}, String(cell)),
      ),
    );
  return el(
    "table",
    {},
    el("caption", {}, "A message delay is the time that one message takes to arrive."),
    el(
      "thead",
      {},
      el(
        "tr",
        {},
        ["until", "messages", "delays", "syncs"].map((name) => el("th", { scope: "col" }, name)),
      ),
    ),
    el(
      "tbody",
      {},
      isAnswered ? row("a value is chosen", chosen) : row("a value is chosen", null, "?"),
      row("a node learns it", learned),
      row("now", cost),
    ),
  );
}

/** @param {View} view @param {boolean} isAnswered @param {(position: number) => void} go @param {(() => void) | null} find */
export function truth(view, isAnswered, go, find) {
  const broken = view.invariants.filter((light) => light.broken_by !== null);
  const whole = view.invariants.filter((light) => light.broken_by === null);
  return [
    el(
      "div",
      { class: "card" },
      el(
        "h2",
        {},
        broken.length === 0
          ? "All invariants hold"
          : `${broken.length} of ${view.invariants.length} invariants violated`,
      ),
      broken.length === 0 &&
        view.protocol === "lab" &&
        el(
          "p",
          { class: "note" },
          "These invariants cover only the log. A node can still execute a command twice or not at all, so compare its text with the client's requests.",
        ),
      el(
        "ul",
        { class: "lights" },
        broken.map((light) => invariant(light, go)),
      ),
      whole.length > 0 &&
        el(
          "details",
          { "data-key": "invariants" },
          el(
            "summary",
            {},
            broken.length === 0 ? "What must always be true" : `Invariants that still hold: ${whole.length}`,
          ),
          el(
            "ul",
            { class: "lights" },
            whole.map((light) => invariant(light, go)),
          ),
        ),
      find && el("button", { type: "button", click: find, "data-key": "find" }, "Find a run that violates one…"),
    ),
    view.cost &&
      el(
        "div",
        { class: "card" },
        el("h2", {}, "Cost"),
        el(
          "details",
          { "data-key": "cost" },
          el("summary", {}, `${counted(view.cost.messages, "message")}, ${counted(view.cost.syncs, "disk sync")}`),
          costs(view, isAnswered),
        ),
      ),
  ];
}
