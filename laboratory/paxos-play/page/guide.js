// Guides the student through a run by asking questions and explaining the last step.

import { byId, el, pluralise, setChildren, setText } from "./dom.js";

/** @import { Answer, Question } from "./types.js" */

const MAX_VISIBLE_REASONS = 4;
const MAX_VISIBLE_EFFECTS = 4;

/**
 * Shows a question with a button for each option.
 * @param {string} text
 * @param {string[]} options
 * @param {(option: string) => void} onPick
 */
export function askQuestion(text, options, onPick) {
  const buttons = options.map((option) =>
    el("button", { type: "button", "data-key": `answer ${option}`, click: () => onPick(option) }, option),
  );
  const buttonGroup = el("span", { role: "group", tabindex: "-1", "aria-labelledby": "asked" }, buttons);

  setChildren(byId("question"), el("span", { id: "asked" }, text), buttons.length > 0 && buttonGroup);
  byId("verdict").textContent = "";
}

export function clearQuestion() {
  askQuestion("", [], () => {});
}

/**
 * Asks whether a value is chosen. The student gets only one guess, because the page then reveals the votes.
 * @param {Question} question
 * @param {string} guess The student's answer, or an empty string before it.
 * @param {(guess: string) => void} onGuess
 */
export function askWhetherChosen({ text, is_so: isChosen, why }, guess, onGuess) {
  const hasGuessed = guess !== "";
  const correctOption = isChosen ? "Yes" : "No";
  const wasCorrect = guess === correctOption;
  askQuestion(text, hasGuessed ? [] : ["Yes", "No"], onGuess);

  const verdict = byId("verdict");
  verdict.dataset.result = wasCorrect ? "right" : "wrong";
  if (hasGuessed) {
    verdict.textContent = `${wasCorrect ? "Right" : "Not quite"}: ${correctOption.toLowerCase()}. ${why}`;
  }
}

/**
 * Describes the protocol, what the last step did and why, and what to do next.
 * @param {Answer} answer
 */
export function renderExplanation(answer) {
  const { view, guide } = answer;
  const hasBug = view.broken_rule !== null;
  byId("about").textContent = hasBug ? `${view.about}. These nodes have a bug: ${view.broken_rule}.` : `${view.about}.`;
  byId("about").classList.toggle("wrong", hasBug);

  setText("hint", guide.hint);
  setText("move", guide.hint);
  renderComments(answer);
  renderEffects(answer);
  renderReasons(view.reasons);
}

/**
 * Shows the script's last comment above the next command. Before the first step, it also shows the introduction.
 * @param {Answer} answer
 */
function renderComments({ head, comments, at }) {
  const headerComments = head.split("\n").filter((line) => line.startsWith("#"));
  const introduction = headerComments.map((line) => line.replace(/^#+\s*/, "")).join("\n");
  const introParagraphs = at === 0 ? introduction.split(/\n{2,}/).filter(Boolean) : [];
  const latestComment = comments.slice(0, at + 1).findLast(Boolean) ?? "";

  const paragraphs = [...introParagraphs, latestComment].map((text) => el("p", {}, text));
  setChildren(byId("comment"), paragraphs);
}

/**
 * Lists the last command and a few of its effects, violations first. The diagram shows the rest.
 * @param {Answer} answer
 */
function renderEffects({ view, at, commands }) {
  const effects = view.summary.length > 0 ? view.summary : view.effects;
  const orderedEffects = [...effects.filter(isViolation), ...effects.filter((effect) => !isViolation(effect))];
  const omittedCount = effects.length - MAX_VISIBLE_EFFECTS;

  const items = orderedEffects.slice(0, MAX_VISIBLE_EFFECTS).map((effect) => {
    const [kind, text] = effect.split(/\s+(.*)/s);
    return el("li", { class: kind }, isViolation(effect) ? `✗ ${text} is violated` : text);
  });
  setChildren(
    byId("effects"),
    at > 0 && el("li", {}, el("code", {}, commands[at - 1])),
    items,
    omittedCount > 0 && el("li", {}, `and ${omittedCount} more`),
  );
}

/** @param {string} effect */
function isViolation(effect) {
  return effect.startsWith("violates");
}

/**
 * Shows the last few explanations, which say how the step ended, and collapses the earlier ones.
 * @param {string[]} reasons
 */
function renderReasons(reasons) {
  const items = reasons.map((reason) => el("li", {}, reason));
  setText("reasons", reasons.slice(-MAX_VISIBLE_REASONS).join(""), items.slice(-MAX_VISIBLE_REASONS));

  const earlierItems = items.slice(0, -MAX_VISIBLE_REASONS);
  const summary = el("summary", {}, `${pluralise(earlierItems.length, "earlier explanation")} for this step`);
  setChildren(byId("earlier"), earlierItems.length > 0 && el("details", {}, summary, el("ul", {}, earlierItems)));
}
