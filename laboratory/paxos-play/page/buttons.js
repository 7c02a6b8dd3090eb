// The buttons of a node, of a message and of a link.

import { el } from "./dom.js";

/** @import { Action, Envelope, Member, View } from "./run.js" */

/**
 * What the page needs from its owner: `act` carries out a command, `explain` says why one is not possible, and `hold`
 * holds a message back, or releases it. `held` are the messages that are held back, each as sender, receiver and text.
 * `next` is the suggested command, and `selected` a node, or the link of a pile of messages.
 * `needs` says whether the lesson needs the button of a command.
 * @typedef {{ needs: (command: string) => boolean, act: (command: string) => void, explain: (why: string) => void, hold: (words: string) => void, held: Set<string>,
 *   next: string | null, selected: string | null, select: (what: string | null, event?: Event) => void }} Hands
 */

/** The sender, the receiver and the text. Two copies of a message have the same words. @param {Envelope} message */
export const words = ({ from, to, text }) => `${from} ${to} ${text}`;

/** @param {{ from: string, to: string }} message */
export const link = ({ from, to }) => `${from} ${to}`;

/** Whether the receiver of a message is running. @param {Envelope} message @param {View} view */
export const hasReceiver = ({ to }, view) => view.nodes.some(({ name, up }) => name === to && up);

/** Whether the next step is about this message. @param {Envelope} message @param {Hands} hands */
export const isNext = ({ name }, { next }) =>
  ["deliver", "duplicate", "drop"].some((verb) => next === `${verb} ${name}`);

/** What a node is doing, in a few words. @param {Member} node */
export function state({ up, leads, role, is_taking_over: isTakingOver }) {
  const elected = isTakingOver ? `elected in ${leads}, still taking over the log` : `leader in ${leads}`;
  const activity = up ? (leads === null ? "running" : elected) : "down";
  return role === null ? activity : `${role}, ${activity}`;
}

/** A button for a command. If the command is not possible, the button stays in its place and says why.
 * @param {string} text @param {Action} action @param {Hands} hands @param {string} [name] */
export function button(text, action, hands, name) {
  const { command, why_not: why } = action;
  const click = () => (why === null ? hands.act(command) : hands.explain(why));
  // A button that replaces its opposite has the same key, so it keeps the focus.
  const key = command
    .replace(/^heal/, "cut")
    .replace(/^restart/, "crash")
    .replace(/ read \d+$/, " read");
  return el(
    "button",
    {
      type: "button",
      click,
      "data-key": key,
      "aria-label": name ?? false,
      "aria-disabled": why !== null && "true",
      title: why ?? false,
      class: command === hands.next ? "next" : "",
      hidden: !hands.needs(command),
    },
    text,
  );
}

/** The last six values of a list. A long log does not fit. @param {string[]} values */
const listed = (values) => `${values.length > 6 ? `${values.length - 6} earlier, ` : ""}${values.slice(-6).join(", ")}`;

/** @param {Envelope} message @param {Hands} hands */
function envelope(message, hands) {
  const { from, to, text, says, phase, name, why_not } = message;
  const label = `${text} from ${from} to ${to}`;
  const isHeld = hands.held.has(words(message));
  const shown = el("p", {}, `${from} → ${to} `, el("b", {}, text), el("small", {}, `${isHeld ? "held: " : ""}${says}`));
  const hold = () => hands.hold(words(message));
  return el(
    "li",
    { class: `envelope ${phase}${isHeld ? " held" : ""}` },
    shown,
    button("Deliver", { command: `deliver ${name}`, why_not }, hands, `Deliver ${label}: ${says}`),
    button("Drop", { command: `drop ${name}`, why_not: null }, hands, `Drop ${label}`),
    el(
      "button",
      {
        type: "button",
        click: hold,
        hidden: !hands.needs("hold"),
        "data-key": `hold ${words(message)}`,
        "aria-pressed": String(isHeld),
        "aria-label": `Hold ${label}`,
      },
      "Hold",
    ),
    button("Duplicate", { command: `duplicate ${name}`, why_not }, hands, `Duplicate ${label}: a copy arrives now`),
  );
}

/** What the application of a node can ask for. All values are typed into one field.
 * @param {Member} node @param {Hands} hands */
function requests({ name, requests }, hands) {
  const suggested = requests.find((request) => request.value !== null)?.value;
  const value = /** @type {HTMLInputElement} */ (
    el("input", {
      type: "text",
      value: suggested ?? "",
      maxlength: "40",
      "aria-label": `Value for ${name}`,
      "data-key": `value ${name}`,
    })
  );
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
    const isSuggested = hands.next === [request.command, request.value ?? []].flat().join(" ");
    return el(
      "button",
      {
        type: index === 0 ? "submit" : "button",
        click: index > 0 && (() => ask(request)),
        class: isSuggested ? "next" : "",
        "data-key": `${request.name} ${name}`,
        hidden: !hands.needs(request.command),
        "aria-disabled": request.why_not !== null && "true",
        "aria-label": request.value === null ? request.asks : `${request.asks} this value`,
      },
      request.name,
    );
  });
  return el(
    "form",
    { submit, class: "actions", hidden: buttons.every((it) => it.hidden) },
    suggested !== undefined && value,
    buttons,
  );
}

/** A button for each direction of a link. @param {Action[]} actions @param {Hands} hands */
const links = (actions, hands) =>
  el(
    "div",
    { class: "actions" },
    actions.map((action) => {
      const [verb, from, to] = action.command.split(" ");
      return button(`${verb === "cut" ? "Cut" : "Heal"} ${from} → ${to}`, action, hands);
    }),
  );

/** @param {Member} node @param {View} view @param {Hands} hands */
function member(node, view, hands) {
  const names = new Map([
    ["sync", "Sync the disk"],
    ["crash", "Crash"],
    ["keeping", "Crash after the write"],
    ["restart", "Restart"],
    ["lose", "Lose the disk"],
    ["power-cut", "Cut the power"],
    ["stop", "Stop the process"],
    ["fail", "Make the next sync fail"],
    ["damage", "Corrupt the first record"],
    ["compact", "Compact the log"],
  ]);
  const unsynced = node.disk.filter((record) => !record.synced).map((record) => record.text);
  const synced = node.disk.filter((record) => record.synced).map((record) => record.text);
  const actions = node.actions.map((action) => {
    const timer = /^fire \S+ (.+)$/.exec(action.command)?.[1];
    const text = timer
      ? `${timer} timer`
      : (names.get(/ keeping /.test(action.command) ? "keeping" : action.command.split(" ")[0]) ?? action.command);
    return button(text, action, hands, timer ? `${text} fires: ${node.name}` : `${text}: ${node.name}`);
  });
  const waiting = view.messages.filter((message) => message.to === node.name && !node.up);
  const promised = `Promised: ${listed(node.promised) || "nothing yet"}.`;
  return panel(
    `Controls for ${node.name}`,
    hands,
    [node.name, " ", el("small", {}, `${state(node)}. ${promised}`)],
    view.table === null && el("p", { class: "note" }, `Accepted: ${listed(node.accepted) || "nothing yet"}`),
    node.requests.length > 0 && requests(node, hands),
    el("div", { class: "actions" }, actions),
    view.time !== null &&
      hands.needs("cut") &&
      el(
        "details",
        { "data-key": "own links" },
        el("summary", {}, `Cut or heal ${node.name}'s links`),
        links(
          view.links.filter(({ command }) => command.split(" ").includes(node.name)),
          hands,
        ),
      ),
    waiting.length > 0 && el("p", { class: "note" }, "These messages can still arrive after a restart:"),
    waiting.length > 0 && inbox(waiting, hands),
    unsynced.length > 0 &&
      el("p", { class: "note" }, el("b", { class: "bad" }, "Not on disk yet: "), unsynced.join(", ")),
    node.waiting.length > 0 && el("p", { class: "note" }, `To be sent after the sync: ${node.waiting.join(", ")}`),
    Boolean(node.text) && el("p", { class: "note" }, `Text: “${node.text}”`),
    synced.length > 0 &&
      el(
        "details",
        { "data-key": `disk ${node.name}` },
        el("summary", {}, `On disk: ${synced.length} ${synced.length === 1 ? "record" : "records"}`),
        el(
          "ol",
          { start: String(Math.max(synced.length - 19, 1)) },
          synced.slice(-20).map((record) => el("li", {}, record)),
        ),
      ),
  );
}

/** @param {string} name @param {Hands} hands @param {(string | Node)[]} title @param {...(Node | false)} parts */
const panel = (name, hands, title, ...parts) =>
  el(
    "article",
    { class: "card", "aria-label": name, tabindex: "-1", "data-key": name },
    el("h2", {}, title),
    parts,
    el(
      "button",
      {
        type: "button",
        class: "close",
        click: () => hands.select(null),
        "aria-label": "Close the controls",
        "data-key": "close",
      },
      "✕",
    ),
  );

/** @param {Envelope[]} messages @param {Hands} hands */
const inbox = (messages, hands) =>
  el(
    "ul",
    { class: "inbox" },
    messages.map((message) => envelope(message, hands)),
  );

/** The buttons of the selected node or pile. @param {View} view @param {Hands} hands */
export function selection(view, hands) {
  if (hands.selected === null) return null;
  const node = view.nodes.find(({ name }) => name === hands.selected);
  if (node) return member(node, view, hands);
  const title = `In flight from ${hands.selected.replace(" ", " to ")}`;
  return panel(
    title,
    hands,
    [title],
    inbox(
      view.messages.filter((message) => link(message) === hands.selected),
      hands,
    ),
  );
}

/** All messages as a list, and the links between the nodes. @param {View} view @param {Hands} hands */
export function network(view, hands) {
  const cut = view.links.filter(({ command }) => command.startsWith("heal"));
  const [flying, waiting] = [true, false].map((is) =>
    view.messages.filter((message) => hasReceiver(message, view) === is),
  );
  return (
    view.table &&
    el(
      "div",
      { class: "card", role: "group", "aria-label": "Messages in flight", tabindex: "-1", "data-key": "messages" },
      el("h2", {}, `Messages in flight: ${view.messages.length || "none"}`),
      inbox(flying, hands),
      waiting.length > 0 &&
        el(
          "details",
          { "data-key": "waiting" },
          el("summary", {}, `Addressed to nodes that are down: ${waiting.length}`),
          inbox(waiting, hands),
        ),
      el(
        "details",
        { "data-key": "links" },
        el(
          "summary",
          {},
          cut.length === 0
            ? "Links between nodes: all working"
            : `Links between nodes: ${cut.length} of ${view.links.length} directions cut`,
        ),
        links(view.links, hands),
      ),
    )
  );
}
