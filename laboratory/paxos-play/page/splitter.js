// Lets the student partition and heal the network in a timed run, using a button, a menu or a line drawn through the
// picture. A partition is just a series of `cut` commands, so the resulting script also works with `paxos run`.

import { byId, el, selectById, setChildren, setEnabled, setText, svgEl } from "./dom.js";
import { computeLayout } from "./layout.js";
import { cutBetween } from "./steps.js";
import { cutLinks, nodeNames } from "./view.js";

/** @import { Point } from "./layout.js" */
/** @import { View } from "./types.js" */

/** A stroke of fewer pixels than this is taken to be a click that slipped. */
const MIN_STROKE_LENGTH = 50;

/** The keys that change the selection in a closed `<select>`. */
const SELECTION_KEYS = /^(Arrow.*|Page.*|Home|End|\S)$/;

export class Splitter {
  /** @type {View | null} `null` while partitioning isn't offered. */
  view = null;

  /** @type {string | undefined} The name of the newest leader. */
  leader;

  menu = selectById("splits");

  /** @param {(commands: string[]) => void} execute */
  constructor(execute) {
    this.execute = execute;

    byId("cut").addEventListener("click", () => {
      if (this.hasCutLinks) {
        execute(["heal"]);
      } else if (this.leader) {
        this.isolate([this.leader]);
      }
    });

    this.menu.addEventListener("change", () => {
      const [firstSide] = this.menu.value.split(" | ");
      this.isolate(firstSide.split(" "));
    });

    // In the closed menu, every key press would apply another partition. Open it, so that it waits for Enter.
    this.menu.addEventListener("keydown", (event) => {
      if (!SELECTION_KEYS.test(event.key) || event.ctrlKey || event.metaKey || !this.menu.showPicker) return;
      event.preventDefault();
      this.menu.showPicker();
    });

    byId("ring").addEventListener("pointerdown", (event) => this.startStroke(event));
  }

  get hasCutLinks() {
    return this.view !== null && cutLinks(this.view).length > 0;
  }

  get nodes() {
    return this.view ? nodeNames(this.view) : [];
  }

  /**
   * @param {View | null} view `null` hides the controls.
   * @param {string | undefined} leader
   */
  show(view, leader) {
    const previousNodes = this.nodes;
    this.view = view;
    this.leader = leader;
    document.body.toggleAttribute("data-splits", view !== null);
    if (view === null) return;

    setText("cut", this.hasCutLinks || view.client === null ? "Heal the network" : "Cut off the leader");
    setEnabled("cut", this.hasCutLinks || leader !== undefined);

    if (this.nodes.join() !== previousNodes.join()) {
      const options = allPartitions(this.nodes).map((name) => el("option", { value: name }, name));
      setChildren(this.menu, el("option", { value: "", disabled: true }, "Split…"), options);
    }

    const current = view.sides.length === 2 ? formatPartition(view.sides.map((side) => side.nodes)) : "";
    if (this.menu.value !== current) this.menu.value = current;
  }

  /**
   * Separates some nodes from all the others, replacing any earlier cuts.
   * @param {string[]} side
   */
  isolate(side) {
    const otherSide = this.nodes.filter((node) => !side.includes(node));
    if (side.length === 0 || otherSide.length === 0) return;

    const loneNode = [side, otherSide].find((nodes) => nodes.length === 1)?.[0];
    const cuts = loneNode ? [`cut ${loneNode}`] : cutBetween(side, otherSide);
    this.execute(this.hasCutLinks ? ["heal", ...cuts] : cuts);
  }

  /**
   * Starts a dividing line if the student has pressed on the picture's background.
   * @param {PointerEvent} press
   */
  startStroke(press) {
    const { view } = this;
    if (view === null || press.target !== byId("ring") || press.button !== 0 || !press.isPrimary) return;

    trackStroke(press, (start, end) => {
      if (Math.hypot(end.x - start.x, end.y - start.y) < MIN_STROKE_LENGTH) return;

      const { nodeBoxes } = computeLayout(view);
      this.isolate(this.nodes.filter((_, index) => isLeftOfLine(nodeBoxes[index], start, end)));
    });
  }
}

/**
 * Draws a line that follows the pointer until it is released. The browser cancels a touch that turns into scrolling.
 * @param {PointerEvent} press
 * @param {(start: Point, end: Point) => void} onRelease
 */
function trackStroke(press, onRelease) {
  const { left, top } = byId("ring").getBoundingClientRect();
  const start = { x: press.clientX - left, y: press.clientY - top };
  const listeners = new AbortController();

  /** @param {PointerEvent} event */
  const onPointerEvent = (event) => {
    if (!event.isPrimary) return;

    const end = { x: event.clientX - left, y: event.clientY - top };
    if (event.type === "pointermove") {
      byId("stroke").replaceChildren(svgEl("line", { x1: start.x, y1: start.y, x2: end.x, y2: end.y }));
      return;
    }

    listeners.abort();
    byId("stroke").replaceChildren();
    if (event.type === "pointerup") onRelease(start, end);
  };

  const options = { signal: listeners.signal };
  addEventListener("pointermove", onPointerEvent, options);
  addEventListener("pointerup", onPointerEvent, options);
  addEventListener("pointercancel", onPointerEvent, options);
}

/**
 * @param {Point} point
 * @param {Point} start
 * @param {Point} end
 */
function isLeftOfLine(point, start, end) {
  const crossProduct = (end.x - start.x) * (point.y - start.y) - (end.y - start.y) * (point.x - start.x);
  return crossProduct < 0;
}

/**
 * Formats a partition with its smaller side first, as in "n3 | n1 n2".
 * @param {string[][]} sides
 */
function formatPartition(sides) {
  const sortedSides = [...sides].sort((a, b) => a.length - b.length);
  return sortedSides.map((side) => side.join(" ")).join(" | ");
}

/**
 * Lists every way to divide the nodes into two sides, starting with the most even.
 * @param {string[]} nodes
 */
function allPartitions([firstNode, ...otherNodes]) {
  // Each bit says whether a node joins the first one. The mask with all bits set would leave the other side empty.
  const fullMask = 2 ** otherNodes.length - 1;
  const partitions = [];
  for (let mask = 0; mask < fullMask; mask += 1) {
    const side = [firstNode, ...otherNodes.filter((_, index) => mask & (1 << index))];
    const otherSide = otherNodes.filter((node) => !side.includes(node));
    partitions.push(formatPartition([side, otherSide]));
  }

  // The later the separator, the larger the smaller side.
  return partitions.sort((a, b) => b.indexOf("|") - a.indexOf("|") || a.localeCompare(b));
}
