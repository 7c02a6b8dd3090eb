// What lies below the nodes in the picture: the sides of a split network, the links that work, and the clients.

import { el, fill, get, shape } from "./dom.js";
import { callers, layout } from "./places.js";

/** @import { Box, Point } from "./places.js" */
/** @import { Caller, Side, View } from "./run.js" */

/** The signs of a client's states. Their shapes differ, so that no colour is needed to tell them apart. */
const SIGNS = new Map([
  ["answered", "✓ "],
  ["waits", "✗ "],
]);

/** What the page has drawn last. Most commands change nothing of it. */
let drawn = "";

/** The links that are cut, each as its sender and its receiver. @param {View} view */
export const cutLinks = (view) =>
  view.links.filter(({ command }) => command.startsWith("heal ")).map(({ command }) => command.slice("heal ".length));

/** @param {View} view */
export function ground(view) {
  const { picture, boxes, columns } = layout(view);
  const [cut, clients] = [cutLinks(view), callers(view)];
  const now = JSON.stringify([picture, boxes, cut, view.sides, clients]);
  if (now === drawn) return;
  drawn = now;
  const names = view.nodes.map(({ name }) => name);
  const links = names.flatMap((one, index) =>
    names
      .slice(0, index)
      .filter((other) => !cut.includes(`${one} ${other}`) || !cut.includes(`${other} ${one}`))
      .map((other) => line(boxes[index], boxes[names.indexOf(other)], "link")),
  );
  const lines = shape("svg", { "aria-hidden": "true" }, ...links);
  const chips = clients.map(chip);
  const chipsOf = (/** @type {string[]} */ nodes) => chips.filter((_, index) => clients[index].side[0] === nodes[0]);
  fill(
    get("ground"),
    columns.map((column, index) => side(view.sides[index], column, chipsOf(view.sides[index]?.nodes ?? names))),
    lines,
  );
  const origin = get("ground").getBoundingClientRect();
  clients.forEach(({ node, state }, index) => {
    const { left, width, top } = chips[index].getBoundingClientRect();
    if (node !== null)
      lines.append(
        line({ x: left + width / 2 - origin.left, y: top - origin.top }, boxes[names.indexOf(node)], `call ${state}`),
      );
  });
}

/** A whole network has one column, without a side. @param {Side | undefined} side @param {Box} column @param {HTMLElement[]} chips */
function side(side, { x, width }, chips) {
  const place = `left: ${x - width / 2}px; width: ${width}px`;
  if (!side) return el("div", { style: place }, el("p", { class: "clients" }, chips));
  const { nodes, count, verdict, has_quorum: hasQuorum } = side;
  return el(
    "div",
    {
      class: `side ${hasQuorum ? "quorum" : verdict === null ? "unknown" : ""}`,
      style: place,
      role: "group",
      "aria-label": `Side with ${nodes.join(", ")}`,
    },
    el("p", {}, el("span", {}, count), " ", verdict !== null && el("b", {}, `${hasQuorum ? "✓" : "✗"} ${verdict}`)),
    el("p", { class: "clients" }, chips),
  );
}

/** @param {Caller} caller */
const chip = ({ name, state, says }) =>
  el(
    "span",
    { class: `caller ${state}` },
    el("b", {}, `Client ${name}`),
    " ",
    el("span", {}, `${SIGNS.get(state) ?? ""}${says}`),
  );

/** @param {Point} from @param {Point} to @param {string} look */
const line = (from, to, look) => shape("line", { class: look, x1: from.x, y1: from.y, x2: to.x, y2: to.y });
