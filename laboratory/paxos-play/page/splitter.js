// Splits the network and heals it, while the clock runs: with a button, a list, or a line through the picture. A split is only
// a row of `cut` commands, so its script also runs in `paxos run`.

import { el, fill, get, label, shape } from "./dom.js";
import { cutLinks } from "./ground.js";
import { layout } from "./places.js";

/** @import { Point } from "./places.js" */
/** @import { View } from "./run.js" */

/** A shorter stroke is a click that has slipped. In pixels. */
const SHORTEST_LINE = 50;

export class Splitter {
  /** `null` while the page offers no split. @type {View | null} */
  view = null;
  /** The name of the newest leader. @type {string | undefined} */
  leader;
  list = /** @type {HTMLSelectElement} */ (get("splits"));

  /** @param {(commands: string[]) => void} add  Adds commands to the run. */
  constructor(add) {
    this.add = add;
    get("cut").addEventListener("click", () => {
      if (this.isCut) add(["heal"]);
      else if (this.leader) this.split([this.leader]);
    });
    this.list.addEventListener("change", () => this.split(this.list.value.split(" | ")[0].split(" ")));
    // In a closed list, each key would select the next split, and so make it. The open list waits for Enter.
    this.list.addEventListener("keydown", (event) => {
      if (!/^(Arrow.*|Page.*|Home|End|\S)$/.test(event.key) || event.ctrlKey || event.metaKey || !this.list.showPicker)
        return;
      event.preventDefault();
      this.list.showPicker();
    });
    get("ring").addEventListener("pointerdown", (event) => this.beginLine(event));
  }

  get isCut() {
    return this.view !== null && cutLinks(this.view).length > 0;
  }

  get names() {
    return this.view?.nodes.map(({ name }) => name) ?? [];
  }

  /** @param {View | null} view @param {string | undefined} leader */
  show(view, leader) {
    const before = this.names.join();
    Object.assign(this, { view, leader });
    document.body.toggleAttribute("data-splits", view !== null);
    if (view === null) return;
    label("cut", this.isCut || view.client === null ? "Heal the network" : "Cut off the leader");
    get("cut").setAttribute("aria-disabled", String(!this.isCut && !leader));
    if (before !== this.names.join()) {
      fill(
        this.list,
        el("option", { value: "", disabled: true }, "Split…"),
        splits(this.names).map((text) => el("option", { value: text }, text)),
      );
    }
    const now = view.sides.length === 2 ? named(view.sides[0].nodes, view.sides[1].nodes) : "";
    if (this.list.value !== now) this.list.value = now;
  }

  /** Separates these nodes from all others. This replaces all earlier cuts. @param {string[]} side */
  split(side) {
    const others = this.names.filter((name) => !side.includes(name));
    if (side.length === 0 || others.length === 0) return;
    const alone = [side, others].find((nodes) => nodes.length === 1);
    const cuts = alone
      ? [`cut ${alone[0]}`]
      : side.flatMap((one) => others.flatMap((other) => [`cut ${one} ${other}`, `cut ${other} ${one}`]));
    this.add(this.isCut ? ["heal", ...cuts] : cuts);
  }

  /** Follows a pointer that was pressed beside the nodes. The browser cancels a finger that scrolls. @param {PointerEvent} first */
  beginLine(first) {
    const [ring, { view }] = [get("ring"), this];
    if (view === null || first.target !== ring || first.button !== 0 || !first.isPrimary) return;
    const { left, top } = ring.getBoundingClientRect();
    const point = (/** @type {PointerEvent} */ { clientX, clientY }) => ({ x: clientX - left, y: clientY - top });
    const [from, listening] = [point(first), new AbortController()];
    const listen = (
      /** @type {"pointermove" | "pointerup" | "pointercancel"} */ type,
      /** @type {(to: Point) => void} */ then,
    ) => addEventListener(type, (event) => event.isPrimary && then(point(event)), { signal: listening.signal });
    const end = () => {
      listening.abort();
      get("stroke").replaceChildren();
    };
    listen("pointermove", ({ x, y }) =>
      get("stroke").replaceChildren(shape("line", { x1: from.x, y1: from.y, x2: x, y2: y })),
    );
    listen("pointercancel", end);
    listen("pointerup", (to) => {
      end();
      const { boxes } = layout(view);
      const isLeft = (/** @type {Point} */ { x, y }) => (to.x - from.x) * (y - from.y) < (to.y - from.y) * (x - from.x);
      if (SHORTEST_LINE <= Math.hypot(to.x - from.x, to.y - from.y))
        this.split(this.names.filter((_, index) => isLeft(boxes[index])));
    });
  }
}

/** The smaller side comes first. @param {string[]} one @param {string[]} other */
const named = (one, other) =>
  [one, other]
    .sort((a, b) => a.length - b.length)
    .map((side) => side.join(" "))
    .join(" | ");

/** All splits into two sides, the most even ones first. @param {string[]} names */
function splits([first, ...rest]) {
  const all = Array.from({ length: 2 ** rest.length - 1 }, (_, bits) => {
    const beside = rest.filter((_, index) => (bits >> index) % 2 === 1);
    return named(
      [first, ...beside],
      rest.filter((name) => !beside.includes(name)),
    );
  });
  return all.sort((one, other) => other.indexOf("|") - one.indexOf("|") || one.localeCompare(other));
}
