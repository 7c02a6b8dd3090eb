// Coordinates the displays of the cluster (the picture, the table of slots and the control panels), and tracks which
// node or pile of messages the student has selected.

import { renderBackground } from "./background.js";
import { renderClient } from "./client.js";
import { networkPanel, selectionPanel } from "./controls.js";
import { byId, onResize, setChildren } from "./dom.js";
import { renderRing } from "./ring.js";
import { renderSlots } from "./slots.js";
import { isNodeUp, linkOf, nodeNames } from "./view.js";

/** @import { ControlContext } from "./controls.js" */
/** @import { Answer, View } from "./types.js" */

export class Cluster {
  /** @type {View | null} */
  view = null;

  /** @type {string[]} The nodes to highlight because their votes chose a value. */
  quorum = [];

  /** While the clock runs, the picture is redrawn only when this changes, so that a node can keep the focus. */
  pictureFingerprint = "";

  lastPosition = 0;

  /**
   * @param {Omit<ControlContext, "suggestedCommand" | "selected" | "select">} callbacks
   * @param {() => void} onRedraw Called after a resize or a selection has redrawn the picture.
   */
  constructor(callbacks, onRedraw) {
    this.onRedraw = onRedraw;
    /** @type {ControlContext} */
    this.context = { ...callbacks, suggestedCommand: null, selected: null, select: this.select.bind(this) };

    onResize("ring", () => this.redraw());
    addEventListener("keydown", (event) => {
      if (event.key === "Escape" && !document.querySelector("dialog[open]")) this.select(null);
    });
    byId("ring").addEventListener("click", (event) => {
      if (event.target === event.currentTarget) this.select(null);
    });
  }

  /**
   * Shows the cluster with all its controls, while the clock is stopped.
   * @param {Answer} answer
   * @param {object} options
   * @param {string[]} options.quorum The nodes to highlight.
   * @param {boolean} options.revealsChosen Whether the student may see which values are chosen.
   */
  show({ view, at, guide }, { quorum, revealsChosen }) {
    const { context } = this;
    const oldSelection = context.selected;
    const hadFocus = ["ring", "selected"].some((id) => byId(id).contains(document.activeElement));

    const isSelectionGone = oldSelection !== null && !isSelectable(view, oldSelection);
    if (isSelectionGone) context.selected = null;
    // Without a table, the node's panel is the only place that shows its state.
    if (view.table === null) context.selected = view.nodes[0].name;
    context.suggestedCommand = guide.next?.command ?? null;

    document.body.dataset.nodes = String(view.nodes.length);
    renderSlots(view, revealsChosen);
    renderClient(view, context);
    setChildren(byId("selected"), selectionPanel(view, context));
    setChildren(byId("network"), networkPanel(view, context));
    renderRing(view, context, { quorum, animatesStep: at > this.lastPosition });

    // When the selected pile disappears, move the focus to its receiver.
    if (isSelectionGone && hadFocus) focusInPicture(oldSelection.split(" ").at(-1));

    this.view = view;
    this.quorum = quorum;
    this.lastPosition = at;
    this.pictureFingerprint = "";
  }

  /**
   * Shows only the nodes and the table, while the clock runs. The messages are left to `motion.js`.
   * @param {Answer} answer
   */
  showRunning({ view, at }) {
    this.view = { ...view, messages: [] };
    this.quorum = [];
    this.lastPosition = at;
    this.context.suggestedCommand = null;

    document.body.dataset.nodes = String(view.nodes.length);
    renderSlots(view, true);

    const fingerprint = fingerprintPicture(view);
    if (fingerprint === this.pictureFingerprint) {
      renderBackground(view);
    } else {
      renderRing(this.view, this.context);
      this.pictureFingerprint = fingerprint;
    }
  }

  /**
   * Opens the panel for a node or a pile of messages. The keyboard focus moves into it, and back when it closes.
   * @param {string | null} target A node, a link, or `null` to close the panel.
   * @param {Event} [event] The click that made the selection.
   */
  select(target, event) {
    const oldSelection = this.context.selected;
    if (!this.view || target === oldSelection) return;

    const panel = byId("selected");
    const hadFocus = panel.contains(document.activeElement);
    this.context.selected = target;
    setChildren(panel, selectionPanel(this.view, this.context));
    this.redraw();

    const isFromKeyboard = event instanceof UIEvent && event.detail === 0;
    if (target === null && hadFocus) {
      focusInPicture(oldSelection);
    } else if (isFromKeyboard) {
      panel.querySelector("article")?.focus();
    }
  }

  redraw() {
    if (this.view) renderRing(this.view, this.context, { quorum: this.quorum });
    this.onRedraw();
  }
}

/**
 * Whether `target` is a node, or a link with a pile of messages in the picture.
 * @param {View} view
 * @param {string} target
 */
function isSelectable(view, target) {
  const hasPile = view.messages.some((message) => linkOf(message) === target && isNodeUp(view, message.to));
  return hasPile || nodeNames(view).includes(target);
}

/**
 * Serialises everything that affects how the nodes and links look.
 * @param {View} view
 */
function fingerprintPicture(view) {
  const nodes = view.nodes.map((node) => [
    node.up,
    node.leads,
    node.is_taking_over,
    node.role,
    node.promised,
    node.disk.at(-1)?.synced,
  ]);
  return JSON.stringify([view.links, view.client === null, nodes]);
}

/** @param {string | null | undefined} key */
function focusInPicture(key) {
  const element = byId("ring").querySelector(`[data-key="${key}"]`);
  if (element instanceof HTMLElement) element.focus({ preventScroll: true });
}
