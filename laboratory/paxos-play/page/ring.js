// The picture of the cluster: the nodes in a ring, and the messages as envelopes on their way. All messages of one link are
// one pile, so that the picture has room for any number of them.

import { hasReceiver, isNext, link, state, words } from "./buttons.js";
import { el, fill, get, prefersStill, shape } from "./dom.js";
import { cutLinks, ground } from "./ground.js";
import { envelopes, layout, letterSize } from "./places.js";

/** @import { Hands } from "./buttons.js" */
/** @import { Box, Point, Way } from "./places.js" */
/** @import { Envelope, Member, View } from "./run.js" */

/** The time that a message takes, and the time between two of them, in milliseconds. */
const [TRAVEL, NEXT] = [450, 120];
/** The size of an envelope without its text. */
const SMALL = [28, 24];
/** The longest detail on an envelope, in letters. */
const MOST_LETTERS = 16;

/** The place of each pile in the last picture. @type {Map<string, Point>} */
let before = new Map();
/** The sides in the last picture, and the places of its nodes. @type {{ sides: string, boxes: Box[] }} */
let last = { sides: "", boxes: [] };

/** @param {Point} point */
const at = ({ x, y }) => `left: ${x}px; top: ${y}px`;

/** Draws the picture. `voters` are the nodes to mark as a quorum. With `isForward`, the messages of the last step move. A node
 * that is down shows only the number of its messages. @param {View} view @param {Hands} hands @param {string[]} voters @param {boolean} isForward */
export function ring(view, hands, voters, isForward) {
  const parent = get("ring");
  const { picture, boxes, wayOf } = layout(view);
  const links = [...new Set(view.messages.filter((message) => hasReceiver(message, view)).map(link))];
  const piles = links.map((ends) => view.messages.filter((message) => link(message) === ends));
  const tops = piles.map(
    (all) => all.find((it) => isNext(it, hands)) ?? all.find((it) => !hands.held.has(words(it))) ?? all[0],
  );
  const { look, size, places } = fitted(tops, links.map(wayOf), boxes, picture);
  const buttons = piles.map((all, index) => pile(all, tops[index], hands, places[index]));
  // The gap between two sides stands for all their links.
  const isAcross = (/** @type {string} */ ends) =>
    view.sides.some(({ nodes }) => ends.split(" ").filter((end) => nodes.includes(end)).length === 1);
  const cut = cutLinks(view)
    .filter((ends) => !isAcross(ends))
    .map(wayOf);
  const weight = (/** @type {Envelope} */ top) => (hands.selected === link(top) || isNext(top, hands) ? "strong" : "");
  const nodes = view.nodes.map((member, index) => node(member, view, hands, voters, boxes[index]));
  parent.className = look;
  parent.style.cssText = `--node: ${boxes[0].width}px; --width: ${size[0]}px; --height: ${size[1]}px`;
  ground(view);
  fill(
    parent,
    shape(
      "svg",
      { "aria-hidden": "true" },
      ...cut.map((it) => arrow(it, "cut")),
      ...tops.map((top) => arrow(wayOf(link(top)), `${top.phase} ${weight(top)}`)),
    ),
    cut.map((it) => el("span", { class: "cut", style: at(it(0.5)), "aria-hidden": "true" }, "✕")),
    nodes,
    buttons,
  );
  const mayMove = typeof parent.animate === "function" && !prefersStill();
  const sides = view.sides.map((side) => side.nodes.join()).join(" ");
  // The nodes move to their sides, so that a student can follow them.
  if (mayMove && sides !== last.sides && boxes.length === last.boxes.length) {
    nodes.forEach((it, index) =>
      it.animate([{ ...frame(last.boxes[index]), offset: 0 }], { duration: TRAVEL, easing: "ease-out" }),
    );
  }
  last = { sides, boxes };
  if (isForward && mayMove) {
    view.moved.forEach((message, index) => travel(message, wayOf(link(message)), index));
    const delay = view.moved.length > 0 ? TRAVEL / 2 : 0;
    links.forEach(
      (ends, index) =>
        before.has(ends) ||
        buttons[index].animate([{ ...frame(wayOf(ends)(0)), opacity: 0, scale: 0.4, offset: 0 }], {
          duration: TRAVEL,
          delay,
          easing: "ease-out",
          fill: "backwards",
        }),
    );
  }
  before = new Map(links.map((ends, index) => [ends, places[index]]));
}

/** The largest envelopes that have room near their ways: with their details, with their kinds alone, or without any text.
 * @param {Envelope[]} tops @param {Way[]} ways @param {Box[]} nodes @param {Box} picture */
function fitted(tops, ways, nodes, picture) {
  const letter = letterSize();
  const widest = (/** @type {(text: string) => string} */ part) =>
    Math.max(56, ...tops.map(({ text }) => widthOf(part(text), letter))) + 12;
  const sizes = new Map([
    ["", [Math.max(widest(kindOf), widest(detailOf)), 2.3 * letter + 8]],
    ["brief", [widest(kindOf), letter + 12]],
  ]);
  for (const [look, size] of tops.length <= 14 ? sizes : []) {
    const { places, moved } = envelopes(ways, nodes, picture, size);
    if (moved <= 24) return { look, size, places };
  }
  return { look: "crowded", size: SMALL, places: envelopes(ways, nodes, picture, SMALL).places };
}

/** @param {Member} member @param {View} view @param {Hands} hands @param {string[]} voters @param {Point} place */
function node(member, view, hands, voters, place) {
  const { name, up, leads, role, promised, disk } = member;
  const waiting = up ? [] : view.messages.filter(({ to }) => to === name);
  const looks = {
    node: true,
    down: !up,
    leader: up && leads !== null && !member.is_taking_over,
    voted: voters.includes(name),
    outside: role === "spare" || role === "removed",
    accused: view.invariants.some((light) => light.facts.some((fact) => fact.nodes.includes(name))),
    next:
      new RegExp(`^(request|sync|fire|crash|restart|lose) ${name}\\b`).test(hands.next ?? "") ||
      waiting.some((it) => isNext(it, hands)),
  };
  const above = up ? leads !== null && (member.is_taking_over ? "taking over" : "★ leader") : "down";
  const count = waiting.length > 0 && `✉ ${waiting.length}`;
  const below = disk.some(({ synced }) => !synced) ? "must sync" : (role !== "voter" && role) || count;
  const promise = promised.find((ballot) => !ballot.includes(" "));
  return el(
    "button",
    {
      type: "button",
      class: Object.entries(looks)
        .flatMap(([look, isSo]) => (isSo ? look : []))
        .join(" "),
      style: at(place),
      click: (event) => hands.select(hands.selected === name ? null : name, event),
      "data-key": name,
      title: promise ? `Promised: ${promise}` : false,
      "aria-label": `Node ${name}, ${state(member)}`,
      "aria-expanded": String(hands.selected === name),
      "aria-controls": "selected",
    },
    el("b", {}, name),
    promise && el("small", {}, promise),
    above && el("span", { class: "above" }, above),
    below && el("span", { class: "below" }, below),
  );
}

/** The first click selects a pile, and the second one delivers its top message.
 * @param {Envelope[]} all @param {Envelope} top @param {Hands} hands @param {Point} place */
function pile(all, top, hands, place) {
  const isSelected = hands.selected === link(top);
  const click = (/** @type {Event} */ event) => {
    if (!isSelected) hands.select(link(top), event);
    else if (top.why_not === null) hands.act(`deliver ${top.name}`);
    else hands.explain(top.why_not);
  };
  const isHeld = hands.held.has(words(top));
  return el(
    "button",
    {
      type: "button",
      click,
      style: at(place),
      "data-key": link(top),
      title: `${top.text}: ${top.says}`,
      class: `pile ${top.phase}${isHeld ? " held" : ""}${isNext(top, hands) ? " next" : ""}`,
      "aria-label": `Envelope from ${top.from} to ${top.to}: ${top.text}${all.length > 1 ? `, and ${all.length - 1} more` : ""}${isHeld ? ", held" : ""}`,
      "aria-expanded": String(isSelected),
      "aria-controls": "selected",
    },
    el("b", {}, kindOf(top.text)),
    el("small", {}, isHeld ? "held" : detailOf(top.text)),
    icon(),
    all.length > 1 && el("i", {}, String(all.length)),
  );
}

/** What stands before the kind of a message, its kind, and what follows up to the first comma. @param {string} text */
const partsOf = (text) => /^(.*?)\b([A-Z]\w+) ?([^,]*)/.exec(text)?.slice(1) ?? ["", text, ""];

/** @param {string} text */
export const kindOf = (text) => partsOf(text)[1].replace("Entries", "").replace("RequestVote", "Vote?");

/** The longest detail that fits on an envelope without a cut. A slot and a value say more than a ballot. @param {string} text */
function detailOf(text) {
  const [first, , rest] = partsOf(text);
  const votes = [...text.matchAll(/(?:voted |\(s\d+ )(.+? in b[\d.]+)/g)].map(([, vote]) => vote);
  const all =
    first +
    rest.replace(/^\S+ (?:behind \S+ )?(?=s\d+:? )|^\S+ chosen (?=below )| of t\d+$| round \d+$| s\d+\.\.$/g, "");
  const details =
    votes.length > 0
      ? [votes.join(), `${votes.length} ${votes.length === 1 ? "vote" : "votes"}`]
      : [all, all.split(/:? /)[0]];
  return details.find((detail) => detail.length <= MOST_LETTERS) ?? "";
}

/** @type {CanvasRenderingContext2D | null} */
let ruler = null;

/** The width of a text on an envelope, in pixels. @param {string} text @param {number} letter */
function widthOf(text, letter) {
  ruler ??= /** @type {CanvasRenderingContext2D} */ (document.createElement("canvas").getContext("2d"));
  ruler.font = `bold ${letter}px system-ui, sans-serif`;
  return Math.ceil(ruler.measureText(text).width);
}

export const icon = () => shape("svg", { viewBox: "0 0 20 14" }, shape("path", { d: "M1 1h18v12H1zM1 1l9 7 9-7" }));

/** @param {Point[]} all */
const points = (all) => all.map(({ x, y }) => `${x},${y}`).join(" ");

/** @param {Way} way @param {string} look */
function arrow(way, look) {
  const [near, tip] = [way(0.97), way(1)];
  const turn = (Math.atan2(tip.y - near.y, tip.x - near.x) * 180) / Math.PI;
  return shape(
    "g",
    { class: look },
    shape("polyline", { points: points(Array.from({ length: 21 }, (_, step) => way(step / 20.4))) }),
    shape("path", { d: "M1 0l-10 4.5v-9z", transform: `translate(${tip.x} ${tip.y}) rotate(${turn})` }),
  );
}

/** @param {Point} point */
const frame = ({ x, y }) => ({ left: `${x}px`, top: `${y}px` });

/** Moves a message to its receiver. A lost message falls out of its way.
 * @param {View["moved"][number]} message @param {Way} way @param {number} index */
function travel(message, way, index) {
  const moving = el(
    "span",
    { class: `moving ${message.phase}`, "aria-hidden": "true" },
    icon(),
    message.text.split(" ")[0],
  );
  const [start, middle] = [before.get(link(message)) ?? way(0), way(message.is_lost ? 0.5 : 0.8)];
  const end = message.is_lost ? { x: middle.x, y: middle.y + 40 } : way(1);
  get("ring").append(moving);
  const steps = [
    { ...frame(start), opacity: 1 },
    { ...frame(middle), opacity: 1 },
    { ...frame(end), opacity: 0 },
  ];
  moving.animate(steps, { duration: TRAVEL, delay: index * NEXT }).onfinish = () => moving.remove();
}
