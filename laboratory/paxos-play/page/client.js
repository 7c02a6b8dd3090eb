// The client panel of a replicated log. The student can send a numbered command that appends a letter to the replicated
// text, retry the last command, or read the text.

import { commandButton } from "./controls.js";
import { byId, el, setChildren } from "./dom.js";
import { isNodeUp, nodeNames } from "./view.js";

/** @import { ControlContext } from "./controls.js" */
/** @import { Call, Caller, View } from "./types.js" */

const MAX_LISTED_CALLS = 3;
const SINGLE_LETTER = /^\p{L}$/u;

/** The node that requests go to. The student's choice lasts until the program suggests a different node. */
let receiver = "";
let suggestedReceiver = "";

/**
 * @param {View} view
 * @param {ControlContext} context
 */
export function renderClient(view, context) {
  const { client } = view;
  const panel = byId("client");
  panel.hidden = client === null;
  if (client === null) {
    setChildren(panel);
    return;
  }

  if (client.node !== suggestedReceiver || !nodeNames(view).includes(receiver)) {
    receiver = client.node;
    suggestedReceiver = client.node;
  }

  // Requests can't cross a partition, so the sender is the client on the receiver's side.
  const sender = client.callers.find(({ side }) => side.includes(receiver)) ?? client.callers[0];
  setChildren(panel, requestForm(view, sender, client.read, context), callHistory(client.calls, sender));
}

/**
 * @param {View} view
 * @param {Caller} sender
 * @param {number} readNumber The number to give the next read.
 * @param {ControlContext} context
 */
function requestForm(view, sender, readNumber, context) {
  const { next: commandPrefix, letter, again: lastCommand } = sender;
  const obstacle = isNodeUp(view, receiver) ? null : `${receiver} is down`;
  const propose = `request ${receiver} propose`;
  const retry = {
    command: `${propose} ${lastCommand}`,
    why_not: lastCommand === null ? "the client hasn't sent a command yet" : obstacle,
  };
  const read = { command: `request ${receiver} read ${readNumber}`, why_not: obstacle };

  const hidden = !context.isOffered("propose");
  const letterField = el("input", {
    type: "text",
    value: letter,
    maxlength: "1",
    autocapitalize: "none",
    "aria-label": "Letter to append",
    "data-key": "letter",
  });
  const isSuggested = context.suggestedCommand === `${propose} ${commandPrefix}${letter}`;
  const sendButton = el(
    "button",
    { hidden, class: isSuggested ? "next" : "", "data-key": "send", "aria-disabled": obstacle !== null && "true" },
    "Send",
  );

  /** @param {Event} event */
  const submit = (event) => {
    event.preventDefault();
    if (obstacle !== null) {
      context.reject(obstacle);
    } else if (!SINGLE_LETTER.test(letterField.value)) {
      context.reject("type a letter for the command to append");
    } else {
      context.execute(`${propose} ${commandPrefix}${letterField.value}`);
    }
  };

  return el(
    "form",
    { submit, class: "actions" },
    el("h2", {}, view.sides.length > 0 ? "Clients" : "Client"),
    el("label", { hidden }, el("code", {}, commandPrefix), letterField),
    receiverMenu(view, context),
    sendButton,
    commandButton("Send again", retry, context),
    commandButton("Read", read, context),
  );
}

/**
 * @param {View} view
 * @param {ControlContext} context
 */
function receiverMenu(view, context) {
  const options = nodeNames(view).map((name) =>
    el("option", { value: name, selected: name === receiver }, `to ${name}`),
  );
  const hidden = !context.isOffered("propose");
  const menu = el("select", { hidden, "aria-label": "Node to send the request to", "data-key": "receiver" }, options);

  menu.addEventListener("change", () => {
    receiver = menu.value;
    renderClient(view, context);
  });
  return menu;
}

/**
 * Lists the latest requests. Before the first request, it explains the notation for commands instead.
 * @param {Call[]} calls
 * @param {Caller} sender
 */
function callHistory(calls, { name, next, letter }) {
  if (calls.length === 0) {
    const explanation = `${next}${letter} is client ${name}'s command 1, which appends ${letter} to the text.`;
    return el("p", { class: "note" }, explanation);
  }

  return el("ul", { id: "calls", "aria-label": "Recent requests" }, calls.slice(-MAX_LISTED_CALLS).map(callItem));
}

/** @param {Call} call */
function callItem({ what, node, answer, failure, harm }) {
  const request = [el("code", {}, what), ` to ${node}: `];
  const response = `response “${answer}”`;

  if (harm !== null) return el("li", { class: "harm" }, "✗ ", request, el("s", {}, response), ` is ${harm}`);
  if (answer !== null) return el("li", {}, request, el("b", {}, response));
  if (failure !== null) return el("li", {}, request, el("span", { class: "bad" }, failure));
  return el("li", {}, request, el("span", { class: "note" }, "no response yet"));
}
