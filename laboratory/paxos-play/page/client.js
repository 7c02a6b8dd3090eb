// The client of a log. It numbers its commands, can send the last one again, and reads the text.

import { button } from "./buttons.js";
import { el, fill, get } from "./dom.js";

/** @import { Hands } from "./buttons.js" */
/** @import { Call, View } from "./run.js" */

/** The receiver that the student has picked. It counts until the suggested one changes. */
let picked = { node: "", instead: "" };

/** @param {Call} call */
function call({ what, node, answer, failure, harm }) {
  if (harm !== null)
    return el(
      "li",
      { class: "harm" },
      "✗ ",
      el("code", {}, what),
      ` to ${node}: `,
      el("s", {}, `response “${answer}”`),
      ` is ${harm}`,
    );
  const result =
    answer === null
      ? el("span", { class: failure === null ? "note" : "bad" }, failure ?? "no response yet")
      : el("b", {}, `response “${answer}”`);
  return el("li", {}, el("code", {}, what), ` to ${node}: `, result);
}

/** @param {View} view @param {Hands} hands */
export function client(view, hands) {
  get("client").hidden = view.client === null;
  if (view.client === null) return fill(get("client"));
  const { node, read, calls, callers } = view.client;
  if (picked.instead !== node || !view.nodes.some(({ name }) => name === picked.node)) picked = { node, instead: node };
  // No request crosses a split, so the client of the receiver's side sends it.
  const { name: sender, next, letter, again } = callers.find(({ side }) => side.includes(picked.node)) ?? callers[0];
  const change = (/** @type {Event} */ event) => {
    picked.node = /** @type {HTMLSelectElement} */ (event.target).value;
    client(view, hands);
  };
  const down = view.nodes.find(({ name }) => name === picked.node)?.up ? null : `${picked.node} is down`;
  const request = `request ${picked.node}`;
  const field = /** @type {HTMLInputElement} */ (
    el("input", {
      type: "text",
      value: letter,
      maxlength: "1",
      autocapitalize: "none",
      "aria-label": "Letter to append",
      "data-key": "letter",
    })
  );
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const why = down ?? (/^\p{L}$/u.test(field.value) ? null : "type a letter for the command to append");
    if (why === null) hands.act(`${request} propose ${next}${field.value}`);
    else hands.explain(why);
  };
  fill(
    get("client"),
    el(
      "form",
      { submit, class: "actions" },
      el("h2", {}, view.sides.length > 0 ? "Clients" : "Client"),
      el("label", { hidden: !hands.needs("propose") }, el("code", {}, next), field),
      el(
        "select",
        {
          change,
          hidden: !hands.needs("propose"),
          "aria-label": "Node to send the request to",
          "data-key": "receiver",
        },
        view.nodes.map(({ name }) => el("option", { value: name, selected: name === picked.node }, `to ${name}`)),
      ),
      el(
        "button",
        {
          hidden: !hands.needs("propose"),
          "data-key": "send",
          "aria-disabled": down !== null && "true",
          class: hands.next === `${request} propose ${next}${letter}` ? "next" : "",
        },
        "Send",
      ),
      button(
        "Send again",
        {
          command: `${request} propose ${again}`,
          why_not: again === null ? "the client hasn't sent a command yet" : down,
        },
        hands,
      ),
      button("Read", { command: `${request} read ${read}`, why_not: down }, hands),
    ),
    calls.length > 0
      ? el("ul", { id: "calls", "aria-label": "Recent requests" }, calls.slice(-3).map(call))
      : el(
          "p",
          { class: "note" },
          `${next}${letter} is client ${sender}'s command 1, which appends ${letter} to the text.`,
        ),
  );
}
