// Guides the student through a run by asking questions and explaining the last step.

import { byId, el, pluralise, setChildren, setText } from "./dom.js";

/** @import { Answer, Question } from "./types.js" */

/** The words with which the program's hint suggests each control. */
const SUGGESTIONS = [
  { control: "clock", words: /run the clock/ },
  { control: "propose", words: /a request/ },
  // No lesson offers this experiment, which would compete with the lesson's own goal.
  { control: "experiment", words: /Try to get|ask it to propose/ },
  { control: "campaign", words: /ask a voter to lead/ },
  { control: "restart", words: /restart /i },
  { control: "heal", words: /heal the link/ },
  { control: "Retry", words: /Retry timer/ },
  { control: "Heartbeat", words: /Heartbeat timer/ },
];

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
 * @param {boolean | null} wasCorrect The result of the guess, or `null` before it.
 * @param {(isCorrect: boolean) => void} onGuess
 */
export function askWhetherChosen({ text, is_so: isChosen, why }, wasCorrect, onGuess) {
  const hasGuessed = wasCorrect !== null;
  const correctOption = isChosen ? "Yes" : "No";
  askQuestion(text, hasGuessed ? [] : ["Yes", "No"], (option) => onGuess(option === correctOption));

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
 * When nothing more will happen on its own, the program's hint suggests controls such as the clock. Call this to leave
 * out the suggestions that need a control which the lesson hides.
 * @param {Answer} answer
 * @param {string[]} shownControls
 */
export function replaceIdleHint({ guide, problem, view, at }, shownControls) {
  const explainsViolation = view.invariants.some((light) => light.broken_by === at);
  if (guide.next !== null || problem !== null || explainsViolation) return;

  const hiddenSuggestions = SUGGESTIONS.filter(({ control }) => !shownControls.includes(control));
  const sentences = guide.hint.split(". ");
  const kept = sentences.filter((sentence) => !hiddenSuggestions.some(({ words }) => words.test(sentence)));
  if (kept.length === sentences.length) return;

  if (shownControls.includes("propose")) kept.push("Click a node to see what it can do");
  setText("hint", kept.map((sentence) => (sentence.endsWith(".") ? sentence : `${sentence}.`)).join(" "));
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
