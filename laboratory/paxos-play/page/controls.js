// Builds the panels whose buttons act on a node, a message or a link. Each button runs a script command.

import { classNames, el, pluralise } from "./dom.js";
import { cutLinks, describeNode, holdKey, isNodeUp, linkOf, promisedLabel } from "./view.js";

/** @import { Child } from "./dom.js" */
/** @import { Action, Envelope, Member, NodeRequest, View } from "./types.js" */

/**
 * The state and callbacks that connect the controls to the rest of the page.
 * @typedef {object} ControlContext
 * @property {(command: string) => boolean} isOffered Whether the current lesson shows the button for a command.
 * @property {(command: string) => void} execute
 * @property {(reason: string) => void} reject Tells the student why a command is impossible.
 * @property {(key: string) => void} toggleHold Holds or releases a message.
 * @property {(message: Envelope) => boolean} isHeld
 * @property {string | null} suggestedCommand
 * @property {string | null} selected The selected node, or the link of the selected pile of messages.
 * @property {(target: string | null, event?: Event) => void} select
 */

const MAX_LISTED_VALUES = 6;
const MAX_LISTED_RECORDS = 20;

/** The text of a node's buttons, by the first word of their command. */
const ACTION_LABELS = new Map([
  ["sync", "Sync the disk"],
  ["crash", "Crash"],
  ["restart", "Restart"],
  ["lose", "Lose the disk"],
  ["power-cut", "Cut the power"],
  ["stop", "Stop the process"],
  ["fail", "Make the next sync fail"],
  ["damage", "Corrupt the first record"],
  ["compact", "Compact the log"],
]);

/**
 * Builds the panel for the selected node or pile of messages, if there is one.
 * @param {View} view
 * @param {ControlContext} context
 */
export function selectionPanel(view, context) {
  const { selected } = context;
  if (selected === null) return null;

  const node = view.nodes.find(({ name }) => name === selected);
  if (node) return nodePanel(node, view, context);

  const title = `In flight from ${selected.replace(" ", " to ")}`;
  const messages = view.messages.filter((message) => linkOf(message) === selected);
  return closablePanel(title, context, [el("h2", {}, title), messageList(messages, context)]);
}

/**
 * Builds the panel that lists all messages and links. A single node with its disk has no such panel.
 * @param {View} view
 * @param {ControlContext} context
 */
export function networkPanel(view, context) {
  if (view.table === null) return null;

  const toRunningNodes = view.messages.filter((message) => isNodeUp(view, message.to));
  const toCrashedNodes = view.messages.filter((message) => !isNodeUp(view, message.to));
  const crashedSummary = `Addressed to nodes that are down: ${toCrashedNodes.length}`;

  const cutCount = cutLinks(view).length;
  const linkStatus = cutCount === 0 ? "all working" : `${cutCount} of ${view.links.length} directions cut`;

  return el(
    "div",
    { class: "card", role: "group", "aria-label": "Messages in flight", tabindex: "-1", "data-key": "messages" },
    el("h2", {}, `Messages in flight: ${view.messages.length || "none"}`),
    messageList(toRunningNodes, context),
    toCrashedNodes.length > 0 && collapsible("waiting", crashedSummary, messageList(toCrashedNodes, context)),
    context.isOffered("cut") &&
      collapsible("links", `Links between nodes: ${linkStatus}`, linkButtons(view.links, context)),
  );
}

/**
 * Builds the button for a command. If the command is impossible, the button stays in place and explains why.
 * @param {string} text
 * @param {Action} action
 * @param {ControlContext} context
 * @param {string} [accessibleName]
 */
export function commandButton(text, action, context, accessibleName) {
  const { command, why_not: obstacle } = action;
  // Buttons that replace each other, such as "Crash" and "Restart", share a key so that the focus carries over.
  const key = command
    .replace(/^heal/, "cut")
    .replace(/^restart/, "crash")
    .replace(/ read \d+$/, " read");

  const attributes = {
    type: "button",
    class: command === context.suggestedCommand ? "next" : "",
    title: obstacle ?? false,
    hidden: !context.isOffered(command),
    "data-key": key,
    "aria-label": accessibleName ?? false,
    "aria-disabled": obstacle !== null && "true",
    click: () => attempt(action, context),
  };
  return el("button", attributes, text);
}

/**
 * Executes an action, or tells the student why it is impossible.
 * @param {Action} action
 * @param {ControlContext} context
 */
export function attempt(action, context) {
  if (action.why_not === null) {
    context.execute(action.command);
  } else {
    context.reject(action.why_not);
  }
}

/**
 * Builds a `<details>` element. Its `key` keeps it open when the page is redrawn.
 * @param {string} key
 * @param {string} summary
 * @param {...Child} content
 */
export function collapsible(key, summary, ...content) {
  return el("details", { "data-key": key }, el("summary", {}, summary), content);
}

/**
 * @param {Member} node
 * @param {View} view
 * @param {ControlContext} context
 */
function nodePanel(node, view, context) {
  const { name } = node;
  const status = `${describeNode(node)}. ${promisedLabel(view)}: ${listLatest(node.promised)}.`;
  const actionButtons = node.actions.map((action) => nodeActionButton(name, action, context));

  const offersLinks = view.time !== null && context.isOffered("cut");
  const ownLinks = view.links.filter(({ command }) => command.split(" ").includes(name));
  const undelivered = node.up ? [] : view.messages.filter((message) => message.to === name);

  const unsyncedRecords = node.disk.filter((record) => !record.synced).map((record) => record.text);
  const syncedRecords = node.disk.filter((record) => record.synced).map((record) => record.text);

  return closablePanel(`Controls for ${name}`, context, [
    el("h2", {}, name, " ", el("small", {}, status)),
    view.table === null && note(`Accepted: ${listLatest(node.accepted)}`),

    node.requests.length > 0 && requestForm(node, context),
    el("div", { class: "actions" }, actionButtons),
    offersLinks && collapsible("own links", `Cut or heal ${name}'s links`, linkButtons(ownLinks, context)),

    undelivered.length > 0 && note("These messages can still arrive after a restart:"),
    undelivered.length > 0 && messageList(undelivered, context),

    unsyncedRecords.length > 0 && note(el("b", { class: "bad" }, "Not on disk yet: "), unsyncedRecords.join(", ")),
    node.waiting.length > 0 && note(`To be sent after the sync: ${node.waiting.join(", ")}`),
    Boolean(node.text) && note(`Text: “${node.text}”`),
    syncedRecords.length > 0 && diskContents(name, syncedRecords),
  ]);
}

/**
 * @param {string} nodeName
 * @param {Action} action
 * @param {ControlContext} context
 */
function nodeActionButton(nodeName, action, context) {
  const { command } = action;
  const timer = /^fire \S+ (.+)$/.exec(command)?.[1];
  if (timer) return commandButton(`${timer} timer`, action, context, `${timer} timer fires: ${nodeName}`);

  const [verb] = command.split(" ");
  const text = command.includes(" keeping ") ? "Crash after the write" : (ACTION_LABELS.get(verb) ?? command);
  return commandButton(text, action, context, `${text}: ${nodeName}`);
}

/**
 * Builds a button for each request that the node's application can make. The requests share one field for their value.
 * @param {Member} node
 * @param {ControlContext} context
 */
function requestForm({ name, requests }, context) {
  const suggestedValue = requests.find((request) => request.value !== null)?.value;
  const field = el("input", {
    type: "text",
    value: suggestedValue ?? "",
    maxlength: "40",
    "aria-label": `Value for ${name}`,
    "data-key": `value ${name}`,
  });

  const buttons = requests.map((request, index) => {
    // The first button submits the form, so the Enter key sends its request.
    const isDefault = index === 0;
    const takesValue = request.value !== null;
    const command = takesValue ? `${request.command} ${request.value}` : request.command;

    const attributes = {
      type: isDefault ? "submit" : "button",
      class: command === context.suggestedCommand ? "next" : "",
      hidden: !context.isOffered(request.command),
      "data-key": `${request.name} ${name}`,
      "aria-disabled": request.why_not !== null && "true",
      "aria-label": takesValue ? `${request.asks} this value` : request.asks,
      click: !isDefault && (() => sendRequest(request, field.value, context)),
    };
    return el("button", attributes, request.name);
  });

  const hidden = buttons.every((button) => button.hidden);
  const form = el("form", { class: "actions", hidden }, suggestedValue !== undefined && field, buttons);
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    sendRequest(requests[0], field.value, context);
  });
  return form;
}

/**
 * @param {NodeRequest} request
 * @param {string} typedValue Ignored if the request doesn't take a value.
 * @param {ControlContext} context
 */
function sendRequest(request, typedValue, context) {
  const value = typedValue.trim().replace(/\s+/g, " ");

  if (request.why_not !== null) {
    context.reject(request.why_not);
  } else if (request.value === null) {
    context.execute(request.command);
  } else if (value === "") {
    context.reject("the value is empty");
  } else {
    context.execute(`${request.command} ${value}`);
  }
}

/**
 * @param {string} nodeName
 * @param {string[]} records
 */
function diskContents(nodeName, records) {
  const items = records.slice(-MAX_LISTED_RECORDS).map((record) => el("li", {}, record));
  const list = el("ol", { start: String(records.length - items.length + 1) }, items);
  return collapsible(`disk ${nodeName}`, `On disk: ${pluralise(records.length, "record")}`, list);
}

/**
 * @param {Envelope[]} messages
 * @param {ControlContext} context
 */
function messageList(messages, context) {
  const items = messages.map((message) => messageItem(message, context));
  return el("ul", { class: "inbox" }, items);
}

/**
 * @param {Envelope} message
 * @param {ControlContext} context
 */
function messageItem(message, context) {
  const { from, to, text, says: meaning, phase, name, why_not } = message;
  const label = `${text} from ${from} to ${to}`;
  const key = holdKey(message);
  const isHeld = context.isHeld(message);

  const deliver = { command: `deliver ${name}`, why_not };
  const drop = { command: `drop ${name}`, why_not: null };
  const duplicate = { command: `duplicate ${name}`, why_not };
  const holdAttributes = {
    type: "button",
    hidden: !context.isOffered("hold"),
    "data-key": `hold ${key}`,
    "aria-pressed": String(isHeld),
    "aria-label": `Hold ${label}`,
    click: () => context.toggleHold(key),
  };

  return el(
    "li",
    { class: classNames("envelope", phase, isHeld && "held") },
    el("p", {}, `${from} → ${to} `, el("b", {}, text), el("small", {}, isHeld ? `held: ${meaning}` : meaning)),
    commandButton("Deliver", deliver, context, `Deliver ${label}: ${meaning}`),
    commandButton("Drop", drop, context, `Drop ${label}`),
    el("button", holdAttributes, "Hold"),
    commandButton("Duplicate", duplicate, context, `Duplicate ${label}: a copy arrives now`),
  );
}

/**
 * Builds a "Cut" or "Heal" button for each direction of a link.
 * @param {Action[]} actions
 * @param {ControlContext} context
 */
function linkButtons(actions, context) {
  const buttons = actions.map((action) => {
    const [verb, from, to] = action.command.split(" ");
    return commandButton(`${verb === "cut" ? "Cut" : "Heal"} ${from} → ${to}`, action, context);
  });
  return el("div", { class: "actions" }, buttons);
}

/**
 * @param {string} name The panel's accessible name.
 * @param {ControlContext} context
 * @param {Child[]} content
 */
function closablePanel(name, context, content) {
  const click = () => context.select(null);
  const closeButton = el(
    "button",
    { type: "button", class: "close", "aria-label": "Close the controls", "data-key": "close", click },
    "✕",
  );
  return el("article", { class: "card", "aria-label": name, tabindex: "-1", "data-key": name }, content, closeButton);
}

/** @param {...Child} content */
function note(...content) {
  return el("p", { class: "note" }, content);
}

/**
 * Lists only the last few values, because a long log wouldn't fit.
 * @param {string[]} values
 */
function listLatest(values) {
  if (values.length === 0) return "nothing yet";

  const latest = values.slice(-MAX_LISTED_VALUES).join(", ");
  const omittedCount = values.length - MAX_LISTED_VALUES;
  return omittedCount > 0 ? `${omittedCount} earlier, ${latest}` : latest;
}
