// What has happened in a run with a clock: a strip with the outages and elections, and the last moments in words.

import { el, fill, get, label } from "./dom.js";

/** @import { Moment, Outage, View } from "./run.js" */

/** The milliseconds that the strip shows. */
const SPAN = 1500;
/** The signs of the moments. Their shapes differ, so that no colour is needed to tell them apart. */
const MARKS = new Map([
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
/** The number of moments in the list. */
const SHOWN = 8;

/** What the page has drawn last. Most commands change nothing of it. */
let drawn = "";

/** @param {Outage} outage */
const gap = ({ since, ended }) =>
  el(
    "span",
    { class: "outage", style: `--at: ${since}; --end: ${ended ?? "var(--now)"}` },
    el("b", {}, ended === null ? "down" : `${ended - since} ms`),
  );

/** @param {number} at @param {string} kind */
const mark = (at, kind) =>
  at > 0 &&
  ["crash", "cut", "repair", "election", "needless", "leader"].includes(kind) &&
  el("span", { class: `mark ${kind}`, style: `--at: ${at}` }, MARKS.get(kind));

/** @param {View} view @param {(at: number) => void} go */
export function timeline({ time, client, invariants, messages }, go) {
  const { moments = [], status = "", outages = [], elections = 0, needless = 0 } = time ?? {};
  const isSafe = invariants.every((light) => light.broken_by === null);
  const isIdle = messages.length === 0 && time?.countdowns.length === 0;
  const now = JSON.stringify([
    moments.at(-1),
    moments.map(({ times }) => times),
    status,
    outages.at(-1),
    elections,
    isSafe,
    isIdle,
    client === null,
  ]);
  if (now === drawn) return;
  drawn = now;
  get("strip").hidden = client === null;
  fill(get("band"), outages.map(gap));
  fill(
    get("marks"),
    moments.flatMap(({ at, again, kind }) => [at, ...again].map((time) => mark(time, kind))),
  );
  const count = (/** @type {string} */ name, /** @type {number} */ number, look = "") =>
    el("span", { class: look }, `${name}: `, el("b", {}, String(number)));
  fill(
    get("counts"),
    client && [count("Elections", elections), count("needless", needless, needless > 0 ? "bad" : "")],
    el("b", { class: isSafe ? "good" : "bad" }, isSafe ? "✓ All invariants hold" : "✗ An invariant is violated"),
  );
  const said = (/** @type {Moment} */ { at, step, kind, text, times, again }) =>
    el(
      "li",
      { class: kind },
      el(
        "button",
        {
          type: "button",
          click: () => go(step),
          "data-key": `moment ${step} ${text}`,
          "aria-label": `Go back to ${at} ms`,
        },
        `${at} ms`,
      ),
      el("span", { class: "symbol", "aria-hidden": "true" }, MARKS.get(kind) ?? ""),
      el("span", {}, text, " ", times > 1 && el("i", {}, `(${times - 1} more like this, until ${again.at(-1)} ms)`)),
    );
  // The present cause of an outage stays below the picture, however much happens.
  label("status", status);
  get("status").className = client && outages.at(-1)?.ended !== null ? "up" : "down";
  // A pause must not fold the control that ends this outage.
  get("settings").classList.toggle("needed", status.includes("raise the timeout"));
  const present = moments.findLast(({ text }) => text === status);
  const others = moments.filter((moment) => moment !== present);
  fill(get("moments"), others.slice(-SHOWN).reverse().map(said));
  get("idle").hidden = !isIdle;
  // A screen reader reads only the status and the newest moment.
  label("newest", others.at(-1)?.text ?? "");
}

/** Moves the strip to the time `now`. @param {number} now */
export function slide(now) {
  get("strip").style.cssText =
    `--now: ${now.toFixed(1)}; --start: ${Math.max(now - SPAN, 0).toFixed(1)}; --span: ${SPAN}`;
  get("time").textContent = `${Math.floor(now).toLocaleString("en")} ms`;
}
