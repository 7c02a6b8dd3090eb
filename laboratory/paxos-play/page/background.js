// Draws the layer behind the nodes in the picture: the sides of a partition, the working links and the clients.

import { byId, classNames, el, setChildren, svgEl } from "./dom.js";
import { computeLayout, visibleClients } from "./layout.js";
import { cutLinks, nodeNames } from "./view.js";

/** @import { Box, Point } from "./layout.js" */
/** @import { Caller, Side, View } from "./types.js" */

/** Symbols that distinguish a client's states without relying on colour. */
const STATE_SYMBOLS = new Map([
  ["answered", "✓ "],
  ["waits", "✗ "],
]);

/** Identifies what is currently drawn. Most commands don't change it, so they need no redraw. */
let lastFingerprint = "";

/** @param {View} view */
export function renderBackground(view) {
  const { area, nodeBoxes, columns } = computeLayout(view);
  const clients = visibleClients(view);

  const fingerprint = JSON.stringify([area, nodeBoxes, cutLinks(view), view.sides, clients]);
  if (fingerprint === lastFingerprint) return;
  lastFingerprint = fingerprint;

  const names = nodeNames(view);
  const badges = clients.map(clientBadge);
  const columnElements = columns.map((column, columnIndex) => {
    const side = view.sides[columnIndex];
    const [firstNode] = side?.nodes ?? names;
    const ownBadges = badges.filter((_, index) => clients[index].side[0] === firstNode);
    return sideColumn(side, column, ownBadges);
  });
  const lines = svgEl("svg", { "aria-hidden": "true" }, ...linkLines(view, nodeBoxes));
  setChildren(byId("ground"), columnElements, lines);

  // Now that the badges are laid out, connect each client to the node that it last contacted.
  const origin = byId("ground").getBoundingClientRect();
  for (const [index, { node, state }] of clients.entries()) {
    if (node === null) continue;

    const { left, width, top } = badges[index].getBoundingClientRect();
    const start = { x: left + width / 2 - origin.left, y: top - origin.top };
    lines.append(line(start, nodeBoxes[names.indexOf(node)], `call ${state}`));
  }
}

/**
 * Returns a line for each link that works in at least one direction.
 * @param {View} view
 * @param {Box[]} nodeBoxes
 */
function linkLines(view, nodeBoxes) {
  const names = nodeNames(view);
  const cut = new Set(cutLinks(view));

  const lines = [];
  for (const [index, name] of names.entries()) {
    for (const [peerIndex, peer] of names.slice(0, index).entries()) {
      const isFullyCut = cut.has(`${name} ${peer}`) && cut.has(`${peer} ${name}`);
      if (!isFullyCut) lines.push(line(nodeBoxes[index], nodeBoxes[peerIndex], "link"));
    }
  }
  return lines;
}

/**
 * @param {Side | undefined} side Undefined for the single column of a network that isn't partitioned.
 * @param {Box} column
 * @param {HTMLElement[]} clientBadges
 */
function sideColumn(side, { x, width }, clientBadges) {
  const style = `left: ${x - width / 2}px; width: ${width}px`;
  const clients = el("p", { class: "clients" }, clientBadges);
  if (!side) return el("div", { style }, clients);

  const { nodes, count, verdict, has_quorum: hasQuorum } = side;
  const verdictLabel = verdict !== null && el("b", {}, `${hasQuorum ? "✓" : "✗"} ${verdict}`);
  const caption = el("p", {}, el("span", {}, count), " ", verdictLabel);

  const attributes = {
    class: classNames("side", hasQuorum && "quorum", !hasQuorum && verdict === null && "unknown"),
    style,
    role: "group",
    "aria-label": `Side with ${nodes.join(", ")}`,
  };
  return el("div", attributes, caption, clients);
}

/** @param {Caller} client */
function clientBadge({ name, state, says }) {
  const status = `${STATE_SYMBOLS.get(state) ?? ""}${says}`;
  return el("span", { class: `caller ${state}` }, el("b", {}, `Client ${name}`), " ", el("span", {}, status));
}

/**
 * @param {Point} from
 * @param {Point} to
 * @param {string} className
 */
function line(from, to, className) {
  return svgEl("line", { class: className, x1: from.x, y1: from.y, x2: to.x, y2: to.y });
}
