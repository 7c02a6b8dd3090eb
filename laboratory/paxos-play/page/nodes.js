// The nodes, each with its memory, its disk, and the messages that are on their way to it.

import { el } from "./dom.js";

/** @import { Action, Envelope, Member, View } from "./run.js" */

/**
 * What the page needs from its owner: `act` carries out a command, `explain` says why one is not possible, and `hold`
 * holds a message back, or releases it. `held` are the messages that are held back, each as sender, receiver and text.
 * @typedef {{ act: (command: string) => void, explain: (why: string) => void, hold: (words: string) => void, held: Set<string> }} Hands
 */

/** The sender, the receiver and the text. Two copies of a message have the same words. @param {Envelope} message */
const words = ({ from, to, text }) => `${from} ${to} ${text}`;

/** A button for a command. If the command is not possible, the button stays in its place and says why.
 * @param {string | Node[]} text @param {Action} action @param {Hands} hands @param {string | null} next @param {string} [name] */
function button(text, action, hands, next, name) {
  const { command, why_not: why } = action;
  const click = () => (why === null ? hands.act(command) : hands.explain(why));
  // A button that replaces its opposite has the same key, so it keeps the focus.
  const key = command.replace(/^heal/, "cut").replace(/^restart/, "crash");
  return el("button", {
    type: "button", click, "data-key": key, "aria-label": name ?? false, "aria-disabled": why !== null && "true", title: why ?? false,
    class: command === next ? "next" : "",
  }, text);
}

/** The last six values of a list. A long log does not fit. @param {string[]} values */
const listed = (values) => `${values.length > 6 ? `${values.length - 6} earlier, ` : ""}${values.slice(-6).join(", ")}`;

/** @param {Envelope} message @param {Hands} hands @param {string | null} next */
function envelope(message, hands, next) {
  const { from, to, text, says, phase, name, why_not } = message;
  const label = `${text} from ${from} to ${to}`;
  const isHeld = hands.held.has(words(message));
  const shown = [el("b", {}, `✉ ${text}`), el("small", {}, `${isHeld ? "held back: " : ""}${says}`)];
  const hold = () => hands.hold(words(message));
  return el("li", { class: `envelope ${phase}${isHeld ? " held" : ""}` },
    button(shown, { command: `deliver ${name}`, why_not }, hands, next, `Deliver ${label}: ${says}`),
    button("Double", { command: `duplicate ${name}`, why_not }, hands, next, `Double ${label}: a copy arrives now`),
    button("Lose", { command: `drop ${name}`, why_not: null }, hands, next, `Lose ${label}`),
    el("button", { type: "button", click: hold, "data-key": `hold ${words(message)}`, "aria-pressed": String(isHeld), "aria-label": `Hold ${label}` }, "Hold"));
}

/** What the application of a node can ask for. All values are typed into one field.
 * @param {Member} node @param {Hands} hands @param {string | null} next */
function requests({ name, requests }, hands, next) {
  const suggested = requests.find((request) => request.value !== null)?.value;
  const value = /** @type {HTMLInputElement} */ (el("input", { type: "text", value: suggested ?? "", maxlength: "40", "aria-label": `Value for ${name}`, "data-key": `value ${name}` }));
  const ask = (/** @type {Member["requests"][number]} */ request) => {
    const typed = value.value.trim().replace(/\s+/g, " ");
    if (request.why_not !== null) hands.explain(request.why_not);
    else if (request.value === null) hands.act(request.command);
    else if (typed === "") hands.explain("the value is empty");
    else hands.act(`${request.command} ${typed}`);
  };
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    ask(requests[0]);
  };
  // The first request is the one that the Enter key sends.
  const buttons = requests.map((request, index) => {
    const isNext = next === [request.command, request.value ?? []].flat().join(" ");
    return el("button", {
      type: index === 0 ? "submit" : "button", click: index > 0 && (() => ask(request)), class: isNext ? "next" : "", "data-key": `${request.name} ${name}`,
      "aria-disabled": request.why_not !== null && "true", "aria-label": request.value === null ? request.asks : `${request.asks} this value`,
    }, request.name);
  });
  return el("form", { submit, class: "requests" }, suggested !== undefined && value, buttons);
}

/** A row of what a node knows. @param {string} name @param {string} value */
const row = (name, value) => [el("dt", {}, name), value ? el("dd", {}, value) : el("dd", { class: "none" }, "nothing yet")];

/** @param {Member} node @param {View} view @param {Hands} hands @param {string | null} next */
function card(node, view, hands, next) {
  const names = new Map([["sync", "Sync the disk"], ["crash", "Crash"], ["keeping", "Crash after the write"], ["restart", "Restart"], ["lose", "Lose the disk"], ["power-cut", "Cut the power"],
    ["stop", "Stop the process"], ["fail", "Let the next sync fail"], ["damage", "Damage the first record"], ["compact", "Shorten the log"]]);
  const arriving = view.messages.filter((message) => message.to === node.name);
  const isAccused = view.invariants.some((light) => light.facts.some((fact) => fact.nodes.includes(node.name)));
  const activity = node.up ? (node.leads === null ? "running" : `leads in ${node.leads}`) : "down";
  const state = node.role === null ? activity : `${node.role}, ${activity}`;
  const unsynced = node.disk.filter((record) => !record.synced).map((record) => record.text);
  const synced = node.disk.filter((record) => record.synced).map((record) => record.text);
  const actions = node.actions.map((action) => {
    const timer = /^fire \S+ (.+)$/.exec(action.command)?.[1];
    const text = timer ? `${timer} timer` : names.get(/ keeping /.test(action.command) ? "keeping" : action.command.split(" ")[0]) ?? action.command;
    return button(text, action, hands, next, timer ? `${text} fires: ${node.name}` : `${text}: ${node.name}`);
  });
  return el("article", { class: `node${node.up ? "" : " down"}${isAccused ? " accused" : ""}`, "aria-label": `Node ${node.name}, ${state}`, tabindex: "-1", "data-key": node.name },
    el("h2", {}, node.name, " ", el("small", {}, state)),
    el("dl", {}, row("Promised", listed(node.promised)), row("Accepted", listed(node.accepted)), row("Learned", listed(node.learned))),
    node.requests.length > 0 && requests(node, hands, next),
    el("div", { class: "actions" }, actions),
    unsynced.length > 0 && el("p", { class: "unsynced" }, el("b", {}, "Not on the disk yet: "), unsynced.join(", ")),
    node.waiting.length > 0 && el("p", { class: "note" }, `Sent after the sync: ${node.waiting.join(", ")}`),
    arriving.length > 0 && [el("h3", {}, `On the way to ${node.name}`), el("ul", { class: "inbox" }, arriving.map((message) => envelope(message, hands, next)))],
    synced.length > 0 && el("details", { "data-key": `disk ${node.name}` },
      el("summary", {}, `On the disk: ${synced.length} ${synced.length === 1 ? "record" : "records"}`),
      el("ol", { start: String(Math.max(synced.length - 19, 1)) }, synced.slice(-20).map((record) => el("li", {}, record)))));
}

/** The nodes, and the links between them. @param {View} view @param {Hands} hands @param {string | null} next */
export function nodes(view, hands, next) {
  const cut = view.links.filter((link) => link.command.startsWith("heal"));
  const links = view.links.map((link) => {
    const [verb, from, to] = link.command.split(" ");
    return button(`${verb === "cut" ? "Cut" : "Repair"} ${from} → ${to}`, link, hands, next);
  });
  return [
    el("div", { class: "cards" }, view.nodes.map((node) => card(node, view, hands, next))),
    links.length > 0 && el("details", { "data-key": "links" },
      el("summary", {}, cut.length === 0 ? "Links between nodes: all work" : `Links between nodes: ${cut.length} cut`),
      el("div", { class: "actions" }, links)),
  ];
}
