// Shows the space-time diagram, which the program draws in the same way as for the book. The page highlights the
// evidence for a violation, keeps the node names in view, and lets the student click on a step to go back to it.

import { byId, pluralise, svgEl } from "./dom.js";

/** @import { Answer, View } from "./types.js" */

const HEADER_HEIGHT = 28;
const MIN_HIGHLIGHT_HEIGHT = 4;
/** The diagram scrolls instead of shrinking further, so that its text stays readable on a phone. */
const MIN_SCALE = 0.85;

// Selectors for the parts of the program's SVG.
const BACKGROUND = ".paper";
const NODE_NAMES = 'text[y="20"]';
const CHOSEN_LABELS = ".decide.strong";

/**
 * @param {Answer} answer
 * @param {number} revealedHeight Below this offset, chosen values are hidden so as not to give away an answer.
 * @param {(position: number) => void} goTo
 */
export function renderDiagram({ view, at }, revealedHeight, goTo) {
  const container = byId("paper");
  byId("drawing").hidden = view.table === null || byId("back").hidden; // its controls go back too
  container.hidden = view.drawing === "";
  if (container.hidden) {
    byId("about-drawing").textContent = "The diagram isn't shown for timed runs of more than 1,000 steps.";
    return;
  }
  byId("about-drawing").textContent = "Time runs from top to bottom. Click a moment to go back to it.";

  const diagram = new DOMParser().parseFromString(view.drawing, "image/svg+xml").documentElement;
  diagram.setAttribute("aria-label", `Space-time diagram of ${pluralise(at, "step")}`);
  for (const label of diagram.querySelectorAll(CHOSEN_LABELS)) {
    if (Number(label.getAttribute("y")) > revealedHeight) label.remove();
  }
  highlightLatestViolation(diagram, view);

  const width = Number(diagram.getAttribute("width"));
  const [header, body] = container.querySelectorAll("svg");
  patch(header, copyHeader(diagram, width));
  patch(body, diagram);
  for (const svg of [header, body]) {
    svg.style.minWidth = `${MIN_SCALE * width}px`;
  }
  container.scrollTop = container.scrollHeight;

  body.onclick = (event) => {
    const bounds = body.getBoundingClientRect();
    const scale = bounds.height / Number(body.getAttribute("height"));
    const y = (event.clientY - bounds.top) / scale;
    const commandIndex = view.ends.findIndex((end) => y <= end);
    goTo(commandIndex < 0 ? at : commandIndex + 1);
  };
}

/**
 * Copies the row of node names into its own SVG, which stays in place while the diagram scrolls.
 * @param {Element} diagram
 * @param {number} width
 */
function copyHeader(diagram, width) {
  const header = /** @type {Element} */ (diagram.cloneNode(false));
  header.setAttribute("viewBox", `0 0 ${width} ${HEADER_HEIGHT}`);
  header.setAttribute("height", String(HEADER_HEIGHT));

  for (const part of [diagram.querySelector(BACKGROUND), ...diagram.querySelectorAll(NODE_NAMES)]) {
    if (part) header.append(part.cloneNode(true));
  }
  return header;
}

/**
 * Adds a band behind each step that is evidence for the most recent violation.
 * @param {Element} diagram
 * @param {View} view
 */
function highlightLatestViolation(diagram, view) {
  const [latest] = [...view.invariants].sort((a, b) => (b.broken_by ?? 0) - (a.broken_by ?? 0));
  const positions = new Set(latest?.facts.map((fact) => fact.at));

  for (const position of positions) {
    const commandIndex = position - 1;
    const top = view.ends[commandIndex - 1] ?? 0;
    const height = Math.max(view.ends[commandIndex] - top, MIN_HIGHLIGHT_HEIGHT);
    diagram.querySelector(BACKGROUND)?.after(svgEl("rect", { x: 0, y: top, width: "100%", height, class: "moment" }));
  }
}

/**
 * Updates `target` to match `source`. It keeps the unchanged children, because laying out a long diagram is slow.
 * @param {Element} target
 * @param {Element} source Its changed children are moved into `target`.
 */
function patch(target, source) {
  for (const { name, value } of source.attributes) {
    target.setAttribute(name, value);
  }

  const oldChildren = [...target.children];
  const newChildren = [...source.children];
  for (const surplus of oldChildren.slice(newChildren.length)) {
    surplus.remove();
  }

  for (const [index, newChild] of newChildren.entries()) {
    const oldChild = oldChildren[index];
    if (!oldChild) {
      target.append(newChild);
    } else if (oldChild.tagName === "g" && newChild.tagName === "g") {
      patch(oldChild, newChild);
    } else if (!newChild.isEqualNode(oldChild)) {
      oldChild.replaceWith(newChild);
    }
  }
}
