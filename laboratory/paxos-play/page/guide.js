// The question that the student is asked, and the comments of a script.

import { el, fill, get } from "./dom.js";

/** @import { Answer, View } from "./run.js" */

/** Shows a question, and a button for each answer. @param {string} text @param {string[]} answers @param {(answer: string) => void} answer */
export function ask(text, answers, answer) {
  fill(
    get("question"),
    el("span", { id: "asked" }, text),
    answers.length > 0 &&
      el(
        "span",
        { role: "group", tabindex: "-1", "aria-labelledby": "asked" },
        answers.map((it) => el("button", { type: "button", click: () => answer(it), "data-key": `answer ${it}` }, it)),
      ),
  );
  get("verdict").textContent = "";
}

/** Asks whether a value is chosen. Only the first answer counts, because the page then shows the votes.
 * @param {NonNullable<View["question"]>} question @param {boolean | null} isRight @param {(isRight: boolean) => void} answer */
export function askWhetherChosen({ text, is_so: isSo, why }, isRight, answer) {
  ask(text, isRight === null ? ["Yes", "No"] : [], (it) => answer(isSo === (it === "Yes")));
  get("verdict").dataset.result = isRight ? "right" : "wrong";
  if (isRight !== null)
    get("verdict").textContent = `${isRight ? "Right" : "Not quite"}: ${isSo ? "yes" : "no"}. ${why}`;
}

/** The comments of the script: its introduction at the beginning, and then the last comment above the next step.
 * @param {Answer} answer */
export function comment({ head, comments, at }) {
  const introduction = head
    .split("\n")
    .filter((line) => line.startsWith("#"))
    .map((line) => line.replace(/^#+\s*/, ""));
  const paragraphs = introduction.join("\n").split(/\n{2,}/);
  return [
    ...(at === 0 ? paragraphs : []).map((text) => text !== "" && el("p", {}, text)),
    el("p", {}, comments.slice(0, at + 1).findLast(Boolean) ?? ""),
  ];
}
