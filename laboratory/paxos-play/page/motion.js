// Animates the parts of the picture that move with the clock: the messages in flight and the timers around the nodes.

import { byId, el, setChildren } from "./dom.js";
import { envelopeIcon, messageKind } from "./envelopes.js";
import { clamp, computeLayout } from "./layout.js";
import { linkOf } from "./view.js";

/** @import { Box, Path } from "./layout.js" */
/** @import { Envelope, View } from "./types.js" */

/** The number of steps in which a path is searched for its unobstructed part. */
const PATH_STEPS = 40;

/** @type {Envelope[] | null} The messages that currently have an element. */
let renderedMessages = null;

/**
 * Draws one frame. While the clock is stopped, `ring.js` shows the messages as clickable piles instead.
 * @param {View} view
 * @param {number} now The simulated time in milliseconds.
 * @param {boolean} isRunning
 */
export function renderMotion(view, now, isRunning) {
  const messages = isRunning && view.time ? view.messages : null;
  if (messages !== renderedMessages) {
    setChildren(byId("motion"), messages?.map(messageElement));
    renderedMessages = messages;
  }

  if (messages) positionMessages(view, now);
  updateTimers(view, now);
}

/**
 * Draws a heartbeat as a heart and its reply as a dot, so that the other messages stand out.
 * @param {Envelope} message
 */
function messageElement({ text, phase, is_routine: isRoutine }) {
  if (!isRoutine) return el("span", { class: `flying ${phase}` }, envelopeIcon(), messageKind(text));

  const isHeartbeat = /^(Heartbeat|AppendEntries)/.test(text);
  return el("span", { class: "flying routine" }, isHeartbeat ? "♥" : "•");
}

/**
 * @param {View} view
 * @param {number} now
 */
function positionMessages(view, now) {
  // Take all measurements before moving anything, so that the browser lays out the page only once.
  const { nodeBoxes, pathOf } = computeLayout(view);
  const elements = /** @type {HTMLElement[]} */ ([...byId("motion").children]);
  const messageBoxes = elements.map(measure);
  const badgeBoxes = [...byId("ring").querySelectorAll(".node span")].map(measure);

  for (const [index, message] of view.messages.entries()) {
    const { since, due } = view.time?.trips[index] ?? { since: 0, due: 1 };
    const progress = clamp((now - since) / (due - since), 0, 1);

    const path = pathOf(linkOf(message));
    const { start, end } = unobstructedRange(path, messageBoxes[index], nodeBoxes, badgeBoxes);
    const { x, y } = path(start + progress * (end - start));

    // A message that can't arrive fades out along the way.
    const opacity = message.why_not === null ? 1 : 1 - progress;
    elements[index].style.cssText = `translate: calc(${x}px - 50%) calc(${y}px - 50%); opacity: ${opacity}`;
  }
}

/**
 * Tells the style sheet what fraction of each node's timer is left.
 * @param {View} view
 * @param {number} now
 */
function updateTimers(view, now) {
  const nodes = /** @type {NodeListOf<HTMLElement>} */ (byId("ring").querySelectorAll(".node"));
  for (const node of nodes) {
    const timer = view.time?.countdowns.find((countdown) => countdown.node === node.dataset.key);
    node.toggleAttribute("data-timer", timer !== undefined);
    if (!timer) continue;

    const fractionLeft = Math.max(timer.due - now, 0) / timer.longest;
    node.style.setProperty("--left", fractionLeft.toFixed(3));
  }
}

/**
 * Returns the first and last fractions of `path` at which the message covers neither a node nor a node's badge. If
 * there are none, the message stays in the middle.
 * @param {Path} path
 * @param {Box} message
 * @param {Box[]} nodes
 * @param {Box[]} badges
 */
function unobstructedRange(path, message, nodes, badges) {
  const clearFractions = [];
  for (let step = 0; step <= PATH_STEPS; step += 1) {
    const fraction = step / PATH_STEPS;
    const box = { ...message, ...path(fraction) };

    // Nodes are circles, whereas badges are rectangles.
    const coversNode = nodes.some((node) => {
      const { dx, dy } = distanceToCentre(box, node);
      return Math.hypot(dx, dy) < node.width / 2;
    });
    const coversBadge = badges.some((badge) => {
      const { dx, dy } = distanceToCentre(box, badge);
      return dx < badge.width / 2 && dy < badge.height / 2;
    });
    if (!coversNode && !coversBadge) clearFractions.push(fraction);
  }

  return { start: clearFractions[0] ?? 0.5, end: clearFractions.at(-1) ?? 0.5 };
}

/**
 * Returns the distance along each axis from the edge of `box` to the centre of `other`.
 * @param {Box} box
 * @param {Box} other
 */
function distanceToCentre(box, other) {
  return {
    dx: Math.max(Math.abs(box.x - other.x) - box.width / 2, 0),
    dy: Math.max(Math.abs(box.y - other.y) - box.height / 2, 0),
  };
}

/**
 * Returns an element's box in the picture's coordinates.
 * @param {Element} element
 * @returns {Box}
 */
function measure(element) {
  const { left, top, width, height } = element.getBoundingClientRect();
  const origin = byId("ring").getBoundingClientRect();
  return { x: left + width / 2 - origin.left, y: top + height / 2 - origin.top, width, height };
}
