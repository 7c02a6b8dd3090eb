// Computes where the nodes, links and envelopes go in the picture. All lengths are in pixels, and positions are
// relative to the picture's top left corner.

import { byId } from "./dom.js";
import { nodeNames } from "./view.js";

/** @import { View } from "./types.js" */

/** @typedef {{ x: number, y: number }} Point */
/** @typedef {{ width: number, height: number }} Size */
/** @typedef {Point & Size} Box A rectangle, given by its centre and its size. */
/** @typedef {(fraction: number) => Point} Path A message's route, from its sender at 0 to its receiver at 1. */

/**
 * @typedef {object} Layout
 * @property {Box} area The space between the captions at the top and the clients at the bottom.
 * @property {Box[]} columns A column for each side of a partition, or a single column if there is no partition.
 * @property {Box[]} nodeBoxes In the order of `View.nodes`.
 * @property {(link: string) => Path} pathOf
 */

const MIN_NODE_SIZE = 44;
const MAX_NODE_SIZE = 72;
const NODE_MARGIN = 15;
/** The height that the badges above and below a node add to it. */
const BADGES_HEIGHT = 14;
const CAPTION_PADDING = 9;
const CLIENT_PADDING = 12;

/** The space between a node and the ends of its paths. */
const PATH_CLEARANCE = 3;
// The shapes of paths. Each starts `offset` to the side of a straight line, and bulges further out from there.
const ARC = { offset: 6, maxBulge: 16, lengthPerBulge: 14 };
const LOOP = { offset: 8, bulge: 20, length: 44 };

/** Where along its path an envelope may go, in order of preference. */
const ENVELOPE_FRACTIONS = [0.45, 0.35, 0.55, 0.25, 0.65, 0.15, 0.75];
// If those points are taken, the search moves outwards from them in twelve directions.
const SEARCH_ANGLES = Array.from({ length: 12 }, (_, index) => (index * Math.PI) / 6);
const SEARCH_STEP = 6;

/**
 * Arranges the nodes in a ring. If the network is partitioned, each side gets its own column and ring.
 * @param {View} view
 * @returns {Layout}
 */
export function computeLayout(view) {
  const names = nodeNames(view);
  const isPartitioned = view.sides.length > 0;
  const sides = isPartitioned ? view.sides.map((side) => side.nodes) : [names];

  const area = nodeArea(isPartitioned, visibleClients(view).length > 0);
  const columns = divideIntoColumns(area, sides);
  const nodesPerHeight = names.length < 6 ? 5 : 6;
  const nodeSize = clamp(area.height / nodesPerHeight, MIN_NODE_SIZE, MAX_NODE_SIZE);
  const rings = sides.map((nodes, index) => arrangeInRing(nodes.length, columns[index], nodeSize, isPartitioned));

  /** @param {string} name */
  const boxOf = (name) => {
    const sideIndex = sides.findIndex((nodes) => nodes.includes(name));
    return rings[sideIndex][sides[sideIndex].indexOf(name)];
  };

  /** @param {string} link */
  const pathOf = (link) => {
    const [from, to] = link.split(" ").map(boxOf);
    return from === to ? loopPath(from, area) : arcPath(from, to);
  };

  return { area, columns, nodeBoxes: names.map(boxOf), pathOf };
}

/**
 * Places an envelope on each path, or as close to it as there is room.
 * @param {Path[]} paths
 * @param {Size} size
 * @param {Layout} layout
 * @returns {{ positions: Point[], maxDistance: number }} `maxDistance` is the furthest that any is from its path.
 */
export function placeEnvelopes(paths, size, { area, nodeBoxes }) {
  const obstacles = nodeBoxes.map((node) => ({ ...node, height: node.height + BADGES_HEIGHT }));

  /** @param {Point} point */
  const isFree = ({ x, y }) => {
    const box = { x, y, width: size.width, height: size.height };
    return contains(area, box) && !obstacles.some((obstacle) => overlaps(obstacle, box));
  };

  const positions = [];
  let maxDistance = 0;
  for (const path of paths) {
    const preferredPoints = ENVELOPE_FRACTIONS.map(path);
    let position;
    for (let distance = 0; !position && distance < area.width; distance += SEARCH_STEP) {
      position = preferredPoints.flatMap((point) => pointsAround(point, distance)).find(isFree);
      maxDistance = Math.max(maxDistance, distance);
    }

    position ??= preferredPoints[0];
    positions.push(position);
    obstacles.push({ ...position, ...size });
  }
  return { positions, maxDistance };
}

/**
 * Returns the clients to draw. They appear in the picture only if the run has a clock or a partition.
 * @param {View} view
 */
export function visibleClients({ client, sides }) {
  const showsClients = sides.length > 0 || "timed" in document.body.dataset;
  return client && showsClients ? client.callers : [];
}

export function pictureFontSize() {
  return parseFloat(getComputedStyle(byId("picture")).fontSize);
}

/**
 * Returns the inline style that puts an element at a point.
 * @param {Point} point
 */
export function positionStyle({ x, y }) {
  return `left: ${x}px; top: ${y}px`;
}

/**
 * @param {number} value
 * @param {number} min
 * @param {number} max Takes precedence if it is less than `min`.
 */
export function clamp(value, min, max) {
  return Math.min(Math.max(value, min), max);
}

/**
 * @param {boolean} isPartitioned
 * @param {boolean} hasClients
 * @returns {Box}
 */
function nodeArea(isPartitioned, hasClients) {
  const { clientWidth: width, clientHeight: height } = byId("ring");
  const lineHeight = 1.2 * pictureFontSize();
  const textHeight = isPartitioned ? 2 * lineHeight : lineHeight;

  const top = isPartitioned ? textHeight + CAPTION_PADDING : 0;
  const bottom = hasClients ? textHeight + CLIENT_PADDING : 0;
  return { x: width / 2, y: (top + height - bottom) / 2, width, height: height - top - bottom };
}

/**
 * Gives each side enough width for its caption, and shares out the rest by number of nodes.
 * @param {Box} area
 * @param {string[][]} sides
 */
function divideIntoColumns(area, sides) {
  const captionWidth = Math.min(8 * pictureFontSize(), area.width / (sides.length + 1));
  const widthPerNode = (area.width - captionWidth * sides.length) / sides.flat().length;

  const columns = [];
  let left = 0;
  for (const nodes of sides) {
    const right = left + captionWidth + widthPerNode * nodes.length;
    columns.push({ ...area, x: (left + right) / 2, width: right - left });
    left = right;
  }
  return columns;
}

/**
 * Places nodes clockwise from the top, on a ring that is stretched to fill the column.
 * @param {number} count
 * @param {Box} column
 * @param {number} nodeSize
 * @param {boolean} isNarrow In the narrow column of a partition, the ring is rotated to avoid short links.
 * @returns {Box[]}
 */
function arrangeInRing(count, column, nodeSize, isNarrow) {
  const rotation = isNarrow ? Math.PI / 6 : 0;
  const angles = Array.from({ length: count }, (_, index) => (2 * Math.PI * index) / count - rotation);
  const unitXs = normalise(angles.map(Math.sin));
  const unitYs = normalise(angles.map((angle) => -Math.cos(angle)));

  // A node's longest badge is about seven letters wide.
  const halfBadgeWidth = 3.6 * pictureFontSize();
  const marginY = nodeSize / 2 + NODE_MARGIN;
  const marginX = Math.max(marginY + (isNarrow ? 8 : 4), halfBadgeWidth);

  const maxRadiusX = 0.7 * column.height;
  const radiusX = Math.max(Math.min(column.width / 2 - marginX, maxRadiusX), 0);
  const radiusY = column.height / 2 - marginY;
  return angles.map((_, index) => ({
    x: column.x + unitXs[index] * radiusX,
    y: column.y + unitYs[index] * radiusY,
    width: nodeSize,
    height: nodeSize,
  }));
}

/**
 * Scales numbers to span the range from -1 to 1. If they are all about equal, they become 0.
 * @param {number[]} values
 */
function normalise(values) {
  const min = Math.min(...values);
  const max = Math.max(...values);
  const range = max - min;
  return values.map((value) => (range < 0.01 ? 0 : (2 * value - min - max) / range));
}

/**
 * Returns a path between two nodes. It curves to one side, which keeps the two directions of a link apart.
 * @param {Box} from
 * @param {Box} to
 * @returns {Path}
 */
function arcPath(from, to) {
  const direction = { x: to.x - from.x, y: to.y - from.y };
  const length = Math.hypot(direction.x, direction.y);
  const inset = from.width / 2 + PATH_CLEARANCE;
  const bulge = Math.min(length / ARC.lengthPerBulge, ARC.maxBulge);

  return (fraction) => {
    const forwards = inset + fraction * (length - 2 * inset);
    const sideways = ARC.offset + Math.sin(Math.PI * fraction) * bulge;
    return offsetPoint(from, direction, forwards, sideways);
  };
}

/**
 * Returns the path of a node's messages to itself, a loop that points towards the picture's centre.
 * @param {Box} node
 * @param {Point} centre
 * @returns {Path}
 */
function loopPath(node, centre) {
  // The direction must not be zero, even for a node at the centre.
  const direction = { x: centre.x - node.x, y: centre.y - node.y || 1 };
  const inset = node.width / 2 + PATH_CLEARANCE;

  return (fraction) => {
    const angle = Math.PI * fraction;
    const forwards = inset + LOOP.length * Math.sin(angle);
    const sideways = (LOOP.offset + LOOP.bulge * Math.sin(angle)) * Math.cos(angle);
    return offsetPoint(node, direction, forwards, sideways);
  };
}

/**
 * @param {Point} origin
 * @param {Point} direction A vector of any length except zero.
 * @param {number} forwards The distance to move along `direction`.
 * @param {number} sideways The distance to move at a right angle to it.
 */
function offsetPoint(origin, { x: dx, y: dy }, forwards, sideways) {
  const length = Math.hypot(dx, dy);
  return {
    x: origin.x + (dx * forwards + dy * sideways) / length,
    y: origin.y + (dy * forwards - dx * sideways) / length,
  };
}

/**
 * @param {Point} centre
 * @param {number} radius
 */
function pointsAround({ x, y }, radius) {
  return SEARCH_ANGLES.map((angle) => ({ x: x + radius * Math.cos(angle), y: y + radius * Math.sin(angle) }));
}

/**
 * @param {Box} outer
 * @param {Box} inner
 */
function contains(outer, inner) {
  return (
    2 * Math.abs(inner.x - outer.x) + inner.width <= outer.width &&
    2 * Math.abs(inner.y - outer.y) + inner.height <= outer.height
  );
}

/**
 * @param {Box} a
 * @param {Box} b
 */
function overlaps(a, b) {
  return 2 * Math.abs(a.x - b.x) <= a.width + b.width && 2 * Math.abs(a.y - b.y) <= a.height + b.height;
}
