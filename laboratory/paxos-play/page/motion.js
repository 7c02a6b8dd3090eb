// What moves with the clock: the messages on their way, and the timers around the nodes.

import { link } from "./buttons.js";
import { el, fill, get } from "./dom.js";
import { layout } from "./places.js";
import { icon, kindOf } from "./ring.js";

/** @import { Box, Way } from "./places.js" */
/** @import { Envelope, View } from "./run.js" */

/** The messages that the picture has elements for. @type {Envelope[] | null} */
let drawn = null;

/** A heartbeat is a heart, and its answer a dot, so that the other messages stand out. @param {Envelope} message */
function flying({ text, phase, is_routine: isRoutine }) {
  if (!isRoutine) return el("span", { class: `flying ${phase}` }, icon(), kindOf(text));
  return el("span", { class: "flying routine" }, /^(Heartbeat|AppendEntries)/.test(text) ? "♥" : "•");
}

/** The part of a way on which a message of this size covers no node and no badge of a node, as its beginning and its end.
 * @param {Way} way @param {Box[]} nodes @param {Box[]} badges @param {Box} message */
function clear(way, nodes, badges, { width, height }) {
  const isClear = (/** @type {number} */ part) => {
    const { x, y } = way(part);
    const gaps = (/** @type {Box} */ box) => [
      Math.max(Math.abs(x - box.x) - width / 2, 0),
      Math.max(Math.abs(y - box.y) - height / 2, 0),
    ];
    const isBeside = (/** @type {Box} */ badge) =>
      badge.width / 2 <= gaps(badge)[0] || badge.height / 2 <= gaps(badge)[1];
    return nodes.every((node) => node.width / 2 <= Math.hypot(...gaps(node))) && badges.every(isBeside);
  };
  const parts = Array.from({ length: 41 }, (_, step) => step / 40).filter(isClear);
  return [parts[0] ?? 0.5, parts.at(-1) ?? 0.5];
}

/** Where an element is in the picture. @param {Element} element @returns {Box} */
function boxOf(element) {
  const [{ left, top, width, height }, picture] = [element, get("ring")].map((it) => it.getBoundingClientRect());
  return { x: left + width / 2 - picture.left, y: top + height / 2 - picture.top, width, height };
}

/** Shows the picture at the time `now`. While the clock stands still, the messages are piles that a student can click.
 * @param {View} view @param {number} now @param {boolean} isRunning */
export function move(view, now, isRunning) {
  const messages = isRunning && view.time ? view.messages : null;
  if (messages !== drawn) fill(get("motion"), (messages ?? []).map(flying));
  drawn = messages;
  const { boxes, wayOf } = layout(view);
  const elements = /** @type {HTMLElement[]} */ ([...get("motion").children]);
  const [sizes, badges] = [elements, [...get("ring").querySelectorAll(".node span")]].map((some) => some.map(boxOf));
  messages?.forEach((message, index) => {
    const { since, due } = view.time?.trips[index] ?? { since: 0, due: 1 };
    const part = Math.min(Math.max((now - since) / (due - since), 0), 1);
    const way = wayOf(link(message));
    const [start, end] = clear(way, boxes, badges, sizes[index]);
    const { x, y } = way(start + part * (end - start));
    // A message that cannot arrive fades on its way.
    const opacity = message.why_not === null ? 1 : 1 - part;
    elements[index].style.cssText = `translate: calc(${x}px - 50%) calc(${y}px - 50%); opacity: ${opacity}`;
  });
  for (const node of /** @type {NodeListOf<HTMLElement>} */ (get("ring").querySelectorAll(".node"))) {
    const timer = view.time?.countdowns.find((it) => it.node === node.dataset.key);
    node.toggleAttribute("data-timer", timer !== undefined);
    if (timer) node.style.setProperty("--left", (Math.max(timer.due - now, 0) / timer.longest).toFixed(3));
  }
}
