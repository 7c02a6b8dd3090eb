// Draws the picture of the cluster, with the nodes in a ring and piles of messages on the links between them. It also
// animates the changes from one picture to the next.

import { renderBackground } from "./background.js";
import { byId, classNames, el, prefersReducedMotion, setChildren, svgEl } from "./dom.js";
import { envelopeIcon, fitPiles, groupIntoPiles, pileButton } from "./envelopes.js";
import { computeLayout, positionStyle } from "./layout.js";
import { actsOn, cutLinks, describeNode, isLeader, linkOf, promisedLabel } from "./view.js";

/** @import { ControlContext } from "./controls.js" */
/** @import { Pile } from "./envelopes.js" */
/** @import { Box, Layout, Path, Point } from "./layout.js" */
/** @import { Member, Moved, View } from "./types.js" */

const TRAVEL_DURATION_MS = 450;
/** The delay between the animations of two messages in the same step. */
const STAGGER_DELAY_MS = 120;
/** How far a lost message falls from its path, in pixels. */
const FALL_DISTANCE = 40;
/** The points along a path that an arrow's shaft connects. They stop just short of the tip. */
const SHAFT_FRACTIONS = Array.from({ length: 21 }, (_, step) => step / 20.4);

/**
 * The previous picture, from which the animations start.
 * @type {{ partition: string, nodeBoxes: Box[], pilePositions: Map<string, Point> }}
 */
let previous = { partition: "", nodeBoxes: [], pilePositions: new Map() };

/**
 * @param {View} view
 * @param {ControlContext} context
 * @param {object} [options]
 * @param {string[]} [options.quorum] The nodes to highlight because their votes chose a value.
 * @param {boolean} [options.animatesStep] Whether to animate the messages of the last step.
 */
export function renderRing(view, context, { quorum = [], animatesStep = false } = {}) {
  const layout = computeLayout(view);
  const { nodeBoxes } = layout;
  const piles = groupIntoPiles(view, context);
  const { className, size, positions } = fitPiles(piles, layout);

  const nodeButtons = view.nodes.map((node, index) => nodeButton(node, nodeBoxes[index], view, context, quorum));
  const pileButtons = piles.map((pile, index) => pileButton(pile, positions[index], context));

  const ring = byId("ring");
  ring.className = className;
  ring.style.cssText = `--node: ${nodeBoxes[0].width}px; --width: ${size.width}px; --height: ${size.height}px`;
  renderBackground(view);
  setChildren(ring, linkMarkings(view, piles, layout, context), nodeButtons, pileButtons);

  const partition = view.sides.map((side) => side.nodes.join()).join(" ");
  if (typeof ring.animate === "function" && !prefersReducedMotion()) {
    if (partition !== previous.partition) animateNodes(nodeButtons);
    if (animatesStep) animateStep(view.moved, piles, pileButtons, layout);
  }

  const pilePositions = new Map(piles.map((pile, index) => [pile.link, positions[index]]));
  previous = { partition, nodeBoxes, pilePositions };
}

/**
 * @param {Member} node
 * @param {Point} position
 * @param {View} view
 * @param {ControlContext} context
 * @param {string[]} quorum
 */
function nodeButton(node, position, view, context, quorum) {
  const { name } = node;
  const { suggestedCommand } = context;
  const undelivered = node.up ? [] : view.messages.filter((message) => message.to === name);

  const ownCommand = new RegExp(`^(request|sync|fire|crash|restart|lose) ${name}\\b`);
  const isSuggested =
    ownCommand.test(suggestedCommand ?? "") || undelivered.some((message) => actsOn(suggestedCommand, message));
  const isInViolation = view.invariants.some(({ facts }) => facts.some((fact) => fact.nodes.includes(name)));
  const className = classNames(
    "node",
    !node.up && "down",
    isLeader(node) && !node.is_taking_over && "leader",
    quorum.includes(name) && "voted",
    (node.role === "spare" || node.role === "removed") && "outside",
    isInViolation && "accused",
    isSuggested && "next",
  );

  // Skip the promises for individual slots, which look like "s0: b1.1".
  const promised = node.promised.find((ballot) => !ballot.includes(" "));
  const upperText = upperBadgeText(node);
  const lowerText = lowerBadgeText(node, undelivered.length);

  return el(
    "button",
    {
      type: "button",
      class: className,
      style: positionStyle(position),
      title: promised ? `${promisedLabel(view)}: ${promised}` : false,
      "data-key": name,
      "aria-label": `Node ${name}, ${describeNode(node)}`,
      "aria-expanded": String(context.selected === name),
      "aria-controls": "selected",
      click: (event) => context.select(context.selected === name ? null : name, event),
    },
    el("b", {}, name),
    promised && el("small", {}, promised),
    upperText && el("span", { class: "above" }, upperText),
    lowerText && el("span", { class: "below" }, lowerText),
  );
}

/** @param {Member} node */
function upperBadgeText(node) {
  if (!node.up) return "down";
  if (!isLeader(node)) return null;
  return node.is_taking_over ? "taking over" : "★ leader";
}

/**
 * @param {Member} node
 * @param {number} undeliveredCount The messages to a crashed node are counted here instead of being drawn.
 */
function lowerBadgeText(node, undeliveredCount) {
  if (node.disk.some((record) => !record.synced)) return "must sync";
  if (node.role && node.role !== "voter") return node.role;
  return undeliveredCount > 0 ? `✉ ${undeliveredCount}` : null;
}

/**
 * Draws an arrow under each pile, and a crossed-out arrow for each cut link.
 * @param {View} view
 * @param {Pile[]} piles
 * @param {Layout} layout
 * @param {ControlContext} context
 */
function linkMarkings(view, piles, { pathOf }, context) {
  // The space between the sides of a partition already shows that the links across it are cut.
  const cutsWithinSides = cutLinks(view).filter((link) => {
    const [from, to] = link.split(" ");
    return view.sides.every(({ nodes }) => nodes.includes(from) === nodes.includes(to));
  });
  const cutPaths = cutsWithinSides.map(pathOf);
  const cutArrows = cutPaths.map((path) => arrow(path, "cut"));
  const crosses = cutPaths.map((path) =>
    el("span", { class: "cut", style: positionStyle(path(0.5)), "aria-hidden": "true" }, "✕"),
  );

  const pileArrows = piles.map(({ link, top }) => {
    const isEmphasised = context.selected === link || actsOn(context.suggestedCommand, top);
    return arrow(pathOf(link), classNames(top.phase, isEmphasised && "strong"));
  });

  return [svgEl("svg", { "aria-hidden": "true" }, ...cutArrows, ...pileArrows), ...crosses];
}

/**
 * @param {Path} path
 * @param {string} className
 */
function arrow(path, className) {
  const points = SHAFT_FRACTIONS.map(path).map(({ x, y }) => `${x},${y}`);
  const shaft = svgEl("polyline", { points: points.join(" ") });

  const tip = path(1);
  const nearTip = path(0.97);
  const degrees = (Math.atan2(tip.y - nearTip.y, tip.x - nearTip.x) * 180) / Math.PI;
  const head = svgEl("path", { d: "M1 0l-10 4.5v-9z", transform: `translate(${tip.x} ${tip.y}) rotate(${degrees})` });

  return svgEl("g", { class: className }, shaft, head);
}

/**
 * Slides the nodes from their previous positions, so that the student can follow them to their new sides.
 * @param {HTMLElement[]} nodeButtons
 */
function animateNodes(nodeButtons) {
  if (nodeButtons.length !== previous.nodeBoxes.length) return;

  for (const [index, button] of nodeButtons.entries()) {
    const start = keyframeAt(previous.nodeBoxes[index], { offset: 0 });
    button.animate([start], { duration: TRAVEL_DURATION_MS, easing: "ease-out" });
  }
}

/**
 * Animates the messages that arrived or were lost, and then lets each new pile emerge from its sender.
 * @param {Moved[]} movedMessages
 * @param {Pile[]} piles
 * @param {HTMLElement[]} pileButtons
 * @param {Layout} layout
 */
function animateStep(movedMessages, piles, pileButtons, { pathOf }) {
  for (const [index, message] of movedMessages.entries()) {
    animateMessage(message, pathOf(linkOf(message)), index * STAGGER_DELAY_MS);
  }

  const delay = movedMessages.length > 0 ? TRAVEL_DURATION_MS / 2 : 0;
  for (const [index, { link }] of piles.entries()) {
    if (previous.pilePositions.has(link)) continue;

    const start = keyframeAt(pathOf(link)(0), { opacity: 0, scale: 0.4, offset: 0 });
    pileButtons[index].animate([start], { duration: TRAVEL_DURATION_MS, delay, easing: "ease-out", fill: "backwards" });
  }
}

/**
 * Moves a message to its receiver. A lost message falls off its path halfway.
 * @param {Moved} message
 * @param {Path} path
 * @param {number} delay In milliseconds.
 */
function animateMessage(message, path, delay) {
  const [kind] = message.text.split(" ");
  const element = el("span", { class: `moving ${message.phase}`, "aria-hidden": "true" }, envelopeIcon(), kind);
  byId("ring").append(element);

  const start = previous.pilePositions.get(linkOf(message)) ?? path(0);
  const fadeStart = path(message.is_lost ? 0.5 : 0.8);
  const end = message.is_lost ? { x: fadeStart.x, y: fadeStart.y + FALL_DISTANCE } : path(1);
  const keyframes = [
    keyframeAt(start, { opacity: 1 }),
    keyframeAt(fadeStart, { opacity: 1 }),
    keyframeAt(end, { opacity: 0 }),
  ];

  const animation = element.animate(keyframes, { duration: TRAVEL_DURATION_MS, delay });
  animation.onfinish = () => element.remove();
}

/**
 * @param {Point} position
 * @param {Keyframe} properties
 */
function keyframeAt({ x, y }, properties) {
  return { left: `${x}px`, top: `${y}px`, ...properties };
}
