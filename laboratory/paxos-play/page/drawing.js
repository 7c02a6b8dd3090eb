// The space-time diagram. The program behind the page draws it, as for the book. The page marks the facts that contradict
// the invariant that broke last, and keeps the names of the nodes in view. A click travels in time.

import { get, shape } from "./dom.js";

/** @import { Answer } from "./run.js" */

/** Makes `old` equal to `now`, but keeps all children that are equal: the layout of a long drawing is slow.
 * @param {Element} old @param {Element} now */
function become(old, now) {
  for (const { name, value } of now.attributes) old.setAttribute(name, value);
  const [before, after] = [[...old.children], [...now.children]];
  before.slice(after.length).forEach((child) => child.remove());
  after.forEach((child, index) => {
    if (index >= before.length) old.append(child);
    else if (child.tagName === "g" && before[index].tagName === "g") become(before[index], child);
    else if (!child.isEqualNode(before[index])) before[index].replaceWith(child);
  });
}

/** Shows the drawing in `paper`. A click calls `go` with the position of the command at this height. The drawing does not give
 * the answer to a question that the student has not answered: it hides the marks of chosen values below the height `open`.
 * @param {HTMLElement} paper @param {Answer} answer @param {number} open @param {(position: number) => void} go */
export function draw(paper, { view, at }, open, go) {
  get("drawing").hidden = view.table === null;
  paper.hidden = view.drawing === "";
  get("about-drawing").textContent = paper.hidden
    ? "The diagram isn't shown for timed runs of more than 1,000 steps."
    : "Time runs from top to bottom. Click a moment to go back to it.";
  if (view.drawing === "") return;
  const now = new DOMParser().parseFromString(view.drawing, "image/svg+xml").documentElement;
  const [heads, svg] = paper.querySelectorAll("svg");
  const width = Number(now.getAttribute("width"));
  now.setAttribute("aria-label", `Space-time diagram of ${at} ${at === 1 ? "step" : "steps"}`);
  const marks = [...now.querySelectorAll(".decide.strong")].filter((mark) => open < Number(mark.getAttribute("y")));
  marks.forEach((mark) => mark.remove());
  const sheet = now.querySelector(".paper");
  const names = /** @type {Element} */ (now.cloneNode(false));
  names.setAttribute("viewBox", `0 0 ${width} 28`);
  names.setAttribute("height", "28");
  names.append(...[sheet, ...now.querySelectorAll('text[y="20"]')].flatMap((part) => part?.cloneNode(true) ?? []));
  become(heads, names);
  const [broken] = [...view.invariants].sort((one, other) => (other.broken_by ?? 0) - (one.broken_by ?? 0));
  for (const position of new Set(broken?.facts.map((fact) => fact.at))) {
    const top = view.ends[position - 2] ?? 0;
    const size = { x: 0, y: top, width: "100%", height: Math.max(view.ends[position - 1] - top, 4), class: "moment" };
    sheet?.after(shape("rect", size));
  }
  become(svg, now);
  svg.onclick = (event) => {
    const scale = svg.getBoundingClientRect().height / Number(svg.getAttribute("height"));
    const height = (event.clientY - svg.getBoundingClientRect().top) / scale;
    const position = view.ends.findIndex((end) => height <= end);
    go(position < 0 ? at : position + 1);
  };
  // The text stays readable on a phone: a drawing that would shrink more than this scrolls.
  for (const part of [heads, svg]) part.style.minWidth = `${0.85 * width}px`;
  paper.scrollTop = paper.scrollHeight;
}
