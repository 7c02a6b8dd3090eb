// Shows the history of a timed run: a strip that marks outages and elections, the status of the service, and a list of
// events, called *moments*.

import { byId, el, setChildren, setText } from "./dom.js";
import { allInvariantsHold } from "./view.js";

/** @import { Moment, Outage, View } from "./types.js" */

/** The simulated time that fits on the strip. */
const STRIP_DURATION_MS = 1500;

/** Symbols that distinguish the kinds of moment without relying on colour. */
const SYMBOLS = new Map([
  ["crash", "✕"],
  ["cut", "✂"],
  ["repair", "↺"],
  ["down", "■"],
  ["timeout", "◷"],
  ["election", "▲"],
  ["needless", "⚠"],
  ["leader", "★"],
  ["rivals", "⚠"],
  ["answer", "✓"],
]);
const KINDS_ON_STRIP = ["crash", "cut", "repair", "election", "needless", "leader"];

/** Identifies what is currently drawn. Most commands don't change it, so they need no redraw. */
let lastFingerprint = "";

/**
 * @param {View} view
 * @param {(position: number) => void} goTo
 */
export function renderTimeline(view, goTo) {
  const { moments = [], status = "", outages = [], elections = 0, needless = 0 } = view.time ?? {};
  const hasClient = view.client !== null;
  const isSafe = allInvariantsHold(view);
  const isIdle = view.messages.length === 0 && view.time?.countdowns.length === 0;

  const history = [moments.at(-1), moments.map((moment) => moment.times), outages.at(-1), elections];
  const fingerprint = JSON.stringify([history, status, isSafe, isIdle, hasClient, byId("back").hidden]);
  if (fingerprint === lastFingerprint) return;
  lastFingerprint = fingerprint;

  byId("strip").hidden = !hasClient;
  setChildren(byId("band"), outages.map(outageBar));
  setChildren(byId("marks"), moments.flatMap(stripMarkers));
  setChildren(
    byId("counts"),
    hasClient && [counter("Elections", elections), counter("needless", needless, needless > 0 ? "bad" : "")],
    el("b", { class: isSafe ? "good" : "bad" }, isSafe ? "✓ All invariants hold" : "✗ An invariant is violated"),
  );

  const isInOutage = outages.at(-1)?.ended === null;
  // A lesson locks the settings while it measures a run.
  setText("status", byId("settings").hasAttribute("disabled") ? status.replace(/ To recover, .*/, "") : status);
  byId("status").className = hasClient && !isInOutage ? "up" : "down";
  byId("idle").hidden = !isIdle;
  // Keep the sliders visible during a pause if the student needs them to end the outage.
  byId("settings").classList.toggle("needed", status.includes("raise the timeout"));

  renderMoments(moments, status, goTo);
}

/**
 * Scrolls the strip to the current time.
 * @param {number} now The simulated time in milliseconds.
 */
export function scrollTimeline(now) {
  const start = Math.max(now - STRIP_DURATION_MS, 0);
  byId("strip").style.cssText = `--now: ${now.toFixed(1)}; --start: ${start.toFixed(1)}; --span: ${STRIP_DURATION_MS}`;
  byId("time").textContent = `${Math.floor(now).toLocaleString("en")} ms`;
}

/**
 * Lists the moments, newest first, except for the one that the status line already shows.
 * @param {Moment[]} moments
 * @param {string} status
 * @param {(position: number) => void} goTo
 */
function renderMoments(moments, status, goTo) {
  const statusMoment = moments.findLast((moment) => moment.text === status);
  const listed = moments.filter((moment) => moment !== statusMoment);
  const items = listed.map((moment) => momentItem(moment, goTo));
  replaceKeepingPlace(byId("moments"), items.reverse());

  // A screen reader announces only the status and the newest moment.
  setText("newest", listed.at(-1)?.text ?? "");
}

/**
 * Replaces the items of a list. If the student has scrolled down, the items that they are reading stay in place.
 * @param {HTMLElement} list
 * @param {HTMLElement[]} items
 */
function replaceKeepingPlace(list, items) {
  const buttons = () => [...list.querySelectorAll("button")];
  const { scrollTop } = list;
  const anchor = scrollTop > 0 ? buttons().find((button) => button.offsetTop >= scrollTop) : undefined;
  const anchorTop = anchor?.offsetTop ?? 0;

  setChildren(list, items);

  const newAnchor = anchor && buttons().find((button) => button.dataset.key === anchor.dataset.key);
  if (newAnchor) list.scrollTop = scrollTop + newAnchor.offsetTop - anchorTop;
}

/**
 * @param {Moment} moment
 * @param {(position: number) => void} goTo
 */
function momentItem({ at, step, kind, text, times, again: recurrences }, goTo) {
  const canGoBack = !byId("back").hidden;
  const timeButton = el(
    "button",
    {
      type: "button",
      "data-key": `moment ${step} ${text}`,
      "aria-label": canGoBack && `Go back to ${at} ms`,
      disabled: !canGoBack,
      click: () => goTo(step),
    },
    `${at} ms`,
  );
  const symbol = el("span", { class: "symbol", "aria-hidden": "true" }, SYMBOLS.get(kind) ?? "");
  const recurrenceNote = times > 1 && el("i", {}, `(${times - 1} more like this, until ${recurrences.at(-1)} ms)`);

  return el("li", { class: kind }, timeButton, symbol, el("span", {}, text, " ", recurrenceNote));
}

/** @param {Outage} outage */
function outageBar({ since, ended }) {
  const label = ended === null ? "down" : `${ended - since} ms`;
  return el("span", { class: "outage", style: `--at: ${since}; --end: ${ended ?? "var(--now)"}` }, el("b", {}, label));
}

/**
 * Returns a marker for each occurrence of a moment since the clock started.
 * @param {Moment} moment
 */
function stripMarkers({ at, again: recurrences, kind }) {
  if (!KINDS_ON_STRIP.includes(kind)) return [];

  const times = [at, ...recurrences].filter((time) => time > 0);
  return times.map((time) => el("span", { class: `mark ${kind}`, style: `--at: ${time}` }, SYMBOLS.get(kind)));
}

/**
 * @param {string} name
 * @param {number} count
 */
function counter(name, count, className = "") {
  return el("span", { class: className }, `${name}: `, el("b", {}, String(count)));
}
