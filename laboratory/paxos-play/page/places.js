// Where the sides, the nodes and the envelopes are in the picture, in pixels.

import { get } from "./dom.js";

/** @import { View } from "./run.js" */
/**
 * @typedef {{ x: number, y: number }} Point
 * A rectangle around a point.
 * @typedef {Point & { width: number, height: number }} Box
 * The way of a message: 0 is at its sender, and 1 at its receiver.
 * @typedef {(part: number) => Point} Way
 */

/** The size of the letters in the picture. */
export const letterSize = () => parseFloat(getComputedStyle(get("picture")).fontSize);

/** The clients in the picture. A run without a clock or a split has only the client's panel. @param {View} view */
export const callers = ({ client, sides }) =>
  client && (sides.length > 0 || "timed" in document.body.dataset) ? client.callers : [];

/** The places of the nodes, and the way of each link. Each side of a split has a column, with its caption above its nodes, and its
 * client below them. `picture` is the room between these two. @param {View} view */
export function layout(view) {
  const { clientWidth: width, clientHeight: height } = get("ring");
  const [names, isSplit, line] = [view.nodes.map(({ name }) => name), view.sides.length > 0, 1.2 * letterSize()];
  const above = isSplit ? 2 * line + 9 : 0;
  const below = callers(view).length > 0 ? (isSplit ? 2 : 1) * line + 12 : 0;
  const picture = { x: width / 2, y: (above + height - below) / 2, width, height: height - above - below };
  const sides = isSplit ? view.sides.map(({ nodes }) => nodes) : [names];
  // Each side gets room for its caption, and the nodes share the rest.
  const least = Math.min(8 * letterSize(), width / (sides.length + 1));
  const share = (width - least * sides.length) / names.length;
  const edges = sides.reduce((all, nodes) => [...all, all[all.length - 1] + least + share * nodes.length], [0]);
  const columns = sides.map((_, index) => ({
    ...picture,
    x: (edges[index] + edges[index + 1]) / 2,
    width: edges[index + 1] - edges[index],
  }));
  const size = Math.min(Math.max(picture.height / (names.length < 6 ? 5 : 6), 44), 72);
  const rings = sides.map((nodes, index) => onRing(nodes.length, columns[index], size, isSplit));
  const boxOf = (/** @type {string} */ name) => {
    const side = sides.findIndex((nodes) => nodes.includes(name));
    return rings[side][sides[side].indexOf(name)];
  };
  const boxes = names.map(boxOf);
  const wayOf = (/** @type {string} */ ends) => {
    const [from, to] = ends.split(" ").map(boxOf);
    return way(from, to, picture);
  };
  return { picture, columns, boxes, wayOf };
}

/** Nodes of this size, clockwise from the top, on a ring that fills the room. In the narrow column of a side, the ring is turned, so
 * that no link is short. @param {number} count @param {Box} room @param {number} size @param {boolean} isTurned @returns {Box[]} */
function onRing(count, room, size, isTurned) {
  const angles = Array.from(
    { length: count },
    (_, index) => (2 * Math.PI * index) / count - (isTurned ? Math.PI / 6 : 0),
  );
  /** Stretches the numbers, so that they reach from -1 to 1. */
  const stretched = (/** @type {number[]} */ all) => {
    const [least, most] = [Math.min(...all), Math.max(...all)];
    return all.map((it) => (most - least < 0.01 ? 0 : (2 * it - least - most) / (most - least)));
  };
  const [across, down] = [stretched(angles.map(Math.sin)), stretched(angles.map((angle) => -Math.cos(angle)))];
  const margin = size / 2 + 15;
  // The longest badge of a node is about seven letters wide.
  const reach = Math.max(
    Math.min(room.width / 2 - Math.max(margin + (isTurned ? 8 : 4), 3.6 * letterSize()), 0.7 * room.height),
    0,
  );
  return angles.map((_, index) => ({
    x: room.x + across[index] * reach,
    y: room.y + down[index] * (room.height / 2 - margin),
    width: size,
    height: size,
  }));
}

/** A bow from the edge of one node to the edge of another, so that the two directions of a link are apart. A message of a
 * node to itself makes a loop. @param {Box} from @param {Box} to @param {Point} middle @returns {Way} */
function way(from, to, middle) {
  const isLoop = from === to;
  const [dx, dy] = isLoop ? [middle.x - from.x, middle.y - from.y || 1] : [to.x - from.x, to.y - from.y];
  const [length, edge] = [Math.hypot(dx, dy), from.width / 2 + 3];
  return (part) => {
    const bow = Math.sin(Math.PI * part);
    const along = edge + (isLoop ? 44 * bow : part * (length - 2 * edge));
    const aside = isLoop ? (8 + 20 * bow) * Math.cos(Math.PI * part) : 6 + bow * Math.min(length / 14, 16);
    return { x: from.x + (dx * along + dy * aside) / length, y: from.y + (dy * along - dx * aside) / length };
  };
}

/** A place for an envelope of this size on each way, or as near to it as there is room. `moved` is the largest distance of
 * an envelope from its way. @param {Way[]} ways @param {Box[]} nodes @param {Box} picture @param {number[]} size */
export function envelopes(ways, nodes, picture, [width, height]) {
  // A node has labels above and below it.
  const taken = nodes.map((node) => ({ ...node, height: node.height + 14 }));
  const isFree = (/** @type {Point} */ { x, y }) =>
    2 * Math.abs(x - picture.x) + width <= picture.width &&
    2 * Math.abs(y - picture.y) + height <= picture.height &&
    taken.every((box) => box.width + width < 2 * Math.abs(x - box.x) || box.height + height < 2 * Math.abs(y - box.y));
  let moved = 0;
  const places = ways.map((way) => {
    const points = [0.45, 0.35, 0.55, 0.25, 0.65, 0.15, 0.75].map(way);
    /** @type {Point | undefined} */
    let place;
    for (let distance = 0; !place && distance < picture.width; distance += 6) {
      const around = (/** @type {Point} */ { x, y }) =>
        DIRECTIONS.map((angle) => ({ x: x + distance * Math.cos(angle), y: y + distance * Math.sin(angle) }));
      place = points.flatMap(around).find(isFree);
      moved = Math.max(moved, distance);
    }
    place ??= points[0];
    taken.push({ ...place, width, height });
    return place;
  });
  return { places, moved };
}

const DIRECTIONS = Array.from({ length: 12 }, (_, index) => (index * Math.PI) / 6);
