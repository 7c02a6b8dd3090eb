// The banner above the picture, which shows a lesson's goal or its verdict.

import { byId, el, setChildren, setText } from "./dom.js";

/**
 * @param {string[]} lines Empty lines are skipped.
 * @param {Node[]} footer
 * @param {"right" | "wrong" | "safe" | ""} [result] Determines the banner's colour.
 */
export function showBanner(lines, footer, result = "") {
  const shownLines = lines.filter((line) => line !== "");
  const spans = shownLines.flatMap((line, index) => [index > 0 && " ", el("span", {}, line)]);

  byId("lesson").dataset.result = result;
  // Update the existing element, because a screen reader wouldn't announce a new one.
  setText("goal", shownLines.join(" "), spans);
  setChildren(byId("after"), footer);
}

/**
 * @param {string} text
 * @param {() => void} click
 */
export function button(text, click, className = "") {
  return el("button", { type: "button", class: className, click, "data-key": text }, text);
}
