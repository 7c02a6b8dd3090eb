// The cluster: its picture, its table, its client, and the buttons of what the student has selected.

import { hasReceiver, link, network, selection } from "./buttons.js";
import { client } from "./client.js";
import { fill, get, onResize } from "./dom.js";
import { ground } from "./ground.js";
import { ring } from "./ring.js";
import { slots } from "./slots.js";

/** @import { Hands } from "./buttons.js" */
/** @import { Answer, View } from "./run.js" */

export class Cluster {
  /** @type {View | null} */
  view = null;

  /** The nodes whose votes have chosen a value, if the student may see them. @type {string[]} */
  voters = [];

  /** What the picture shows while the clock runs. It is drawn again only if this changes, so a node keeps the focus. */
  looks = "";

  /** The position that the page showed last. */
  at = 0;

  /** `painted` is called when the picture was drawn again without a new answer.
   * @param {Pick<Hands, "act" | "explain" | "hold" | "held" | "needs">} owner @param {() => void} painted */
  constructor(owner, painted) {
    this.painted = painted;
    /** @type {Hands} */
    this.hands = { ...owner, next: null, selected: null, select: (what, event) => this.select(what, event) };
    onResize("ring", () => this.redraw());
    addEventListener(
      "keydown",
      (event) => event.key === "Escape" && !document.querySelector("dialog[open]") && this.select(null),
    );
    get("ring").addEventListener("click", (event) => event.target === event.currentTarget && this.select(null));
  }

  /** @param {Answer} answer @param {string[]} voters
   * @param {boolean} isAsking  Whether a lesson waits for a prediction. The suggested step would play its answer.
   * @param {boolean} isAnswered  Whether the page may show which values are chosen. */
  show({ view, at, guide }, voters, isAsking, isAnswered) {
    const { hands } = this;
    this.looks = "";
    const { selected } = hands;
    const hasFocus = ["ring", "selected"].some((id) => get(id).contains(document.activeElement));
    const isGone =
      selected !== null &&
      !view.nodes.some(({ name }) => name === selected) &&
      !view.messages.some((it) => link(it) === selected && hasReceiver(it, view));
    if (isGone) hands.selected = null;
    // Without a table, only its selection shows the state of the node.
    if (view.table === null) hands.selected = view.nodes[0].name;
    hands.next = isAsking ? null : (guide.next?.command ?? null);
    document.body.dataset.nodes = String(view.nodes.length);
    slots(view, isAnswered && !isAsking);
    client(view, hands);
    fill(get("selected"), selection(view, hands));
    fill(get("network"), network(view, hands));
    ring(view, hands, voters, this.at < at);
    // When a pile is gone, the keyboard continues at its receiver.
    if (isGone && hasFocus) focus(selected.split(" ").at(-1));
    Object.assign(this, { view, voters, at });
  }

  /** Shows the nodes and the table while the clock runs. `motion.js` draws the messages then. @param {Answer} answer */
  glance({ view, at }) {
    const looks = JSON.stringify([
      view.links,
      view.client === null,
      view.nodes.map((it) => [it.up, it.leads, it.is_taking_over, it.role, it.promised, it.disk.at(-1)?.synced]),
    ]);
    Object.assign(this, { view: { ...view, messages: [] }, voters: [], at });
    this.hands.next = null;
    document.body.dataset.nodes = String(view.nodes.length);
    slots(view, true);
    if (this.view && looks !== this.looks) ring(this.view, this.hands, [], false);
    else ground(view);
    this.looks = looks;
  }

  /** Shows the buttons of a node or a pile. After a key, the focus moves to them, and returns when they close.
   * @param {string | null} what @param {Event} [event] */
  select(what, event) {
    const [before, hasFocus] = [this.hands.selected, get("selected").contains(document.activeElement)];
    if (!this.view || what === before) return;
    this.hands.selected = what;
    fill(get("selected"), selection(this.view, this.hands));
    this.redraw();
    if (what === null && hasFocus) focus(before);
    else if (event instanceof UIEvent && event.detail === 0) get("selected").querySelector("article")?.focus();
  }

  redraw() {
    if (this.view) ring(this.view, this.hands, this.voters, false);
    this.painted();
  }
}

/** @param {string | null | undefined} key */
function focus(key) {
  /** @type {HTMLElement | null} */ (get("ring").querySelector(`[data-key="${key}"]`))?.focus({ preventScroll: true });
}
