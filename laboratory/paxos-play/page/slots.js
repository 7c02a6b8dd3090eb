// The table of slots: a row for each node, and a column for each slot. As in the figures of the book, a vote is tinted, a vote
// for a chosen value also has a thick border, and a learned value is filled. A gap is empty.

import { el, fill, get } from "./dom.js";

/** @import { Cell, Column, View } from "./run.js" */

/** Values that are colours have these hues. */
const HUES = new Map([
  ["blue", 255],
  ["red", 25],
  ["green", 150],
  ["yellow", 90],
]);

/** Equal values have equal colours, so that a column with two values stands out. @param {string} value */
function colour(value) {
  if (/^(no-op|white|black|grey|members \d.*|settled below .*)$/.test(value)) return "--hue: 255; --chroma: 0.02";
  // In a split, client A and another one compete for the same slots. So A has the warm colours, and the others the cold ones.
  const [, client, count] = /^([A-Z])(\d{1,9}):/.exec(value) ?? [];
  if (client)
    return `--hue: ${(client === "A" ? 40 : 215) + ((67 * Number(count) + 23 * client.charCodeAt(0) + 103) % 110)}; --chroma: 0.13`;
  const number = [...value].reduce((sum, letter) => (2 * sum + letter.charCodeAt(0)) % 360, 0);
  return `--hue: ${HUES.get(value) ?? (number * 101 + 15) % 360}; --chroma: 0.13`;
}

/** A change of members is too long for a cell. @param {string} value */
const short = (value) =>
  value
    .replace(
      /^members \d+: ([^,]*)(?:, learners ([^,]*))?.*/,
      (_, voters, learners) => `→ ${voters}${learners ? ` (${learners})` : ""}`,
    )
    .replace(/^settled below .*/, "settled");

/** @param {Cell} cell */
const isUsed = (cell) => cell.vote !== null || cell.learned !== null || cell.is_in_snapshot;

/** @param {Cell} cell @param {boolean} isGap @param {boolean} isUp @param {boolean} hasRivals @param {string[]} chosen */
function cell(
  { vote, learned, is_delivered: isDelivered, is_in_snapshot: isInSnapshot },
  isGap,
  isUp,
  hasRivals,
  chosen,
) {
  const box = (/** @type {string} */ look, /** @type {string} */ says, value = "", note = "") =>
    el(
      "td",
      { class: hasRivals && "clash" },
      el(
        "div",
        { class: `cell ${look}`, role: "img", "aria-label": says, title: says, style: colour(value) },
        el("b", {}, short(value)),
        el("small", {}, note),
      ),
    );
  const voted = vote && `voted for ${vote.value} in ${vote.ballot}${vote.is_synced ? "" : ", not on disk yet"}`;
  if (isInSnapshot) return box("snapshot", "in a snapshot", "", "snapshot");
  if (learned !== null) {
    const waits = isUp && !isDelivered;
    const [value, result] = learned.split(/, (?=executed: )/);
    const note = vote === null || vote.value === value ? vote?.ballot : `voted ${short(vote.value)}`;
    return box(
      "learned",
      [`learned ${learned}`, waits && "not executed", voted].filter(Boolean).join(", "),
      value,
      waits ? "waits" : (result ?? note),
    );
  }
  if (vote && voted)
    return box(
      `vote${chosen.includes(vote.value) ? " chosen" : ""}${vote.is_synced ? "" : " unsafe"}`,
      voted,
      vote.value,
      vote.ballot,
    );
  return isGap ? box("gap", "a gap") : box("", "empty");
}

/** The voters of the slots. Slots with the same voters share a cell. @param {Column[]} columns */
function voters(columns) {
  const texts = columns.map((column) => `${column.voters?.join(" ")}${column.may_change ? " ?" : ""}`);
  const starts = texts.flatMap((text, index) => (text === texts[index - 1] ? [] : index));
  const span = (/** @type {number} */ start, /** @type {number} */ index) => {
    const says =
      columns[start].may_change &&
      `${columns[start].voters?.join(" ")}, unless a membership change is chosen in an earlier slot that is still open`;
    return el(
      "td",
      {
        colspan: String((starts[index + 1] ?? texts.length) - start),
        class: says ? "open" : "",
        title: says,
        "aria-label": says,
      },
      el("span", {}, texts[start]),
    );
  };
  return el("tfoot", { id: "voters" }, el("tr", {}, el("th", { scope: "row" }, "voters"), starts.map(span)));
}

/** The values that are chosen or learned in a slot, if there are several. This must never happen.
 * @param {View} view @param {Column} column */
function rivals({ chosen, invariants }, { slot, cells }) {
  // CASPaxos uses a slot again after it has removed a register.
  if (invariants.every((light) => light.broken_by === null)) return [];
  const learned = cells.flatMap((cell) => cell.learned?.split(", executed: ")[0] ?? []);
  const values = [
    ...new Set([...(chosen ?? []).filter((it) => it.slot === slot).map(({ value }) => value), ...learned]),
  ];
  return values.length > 1 ? values : [];
}

/** The content of each slot in the last table. @type {Map<string | null, string>} */
let before = new Map();

/** Draws the table, and scrolls to the last slot that has changed. @param {View} view
 * @param {boolean} isAnswered  Until the student has answered the question, the table does not show whether a value is chosen. */
export function slots(view, isAnswered) {
  const { table, nodes, client, protocol, time } = view;
  get("log").hidden = table === null;
  if (table === null) return;
  const { columns, earlier } = table;
  const clashes = columns.map((column) => rivals(view, column));
  const known = isAnswered ? view.chosen : null;
  const chosen = columns.map(({ slot }) => (known ?? []).filter((it) => it.slot === slot).map(({ value }) => value));
  const row = (
    /** @type {View["nodes"][number]} */ { name, up, leads, text, is_text_wrong: isWrong },
    /** @type {number} */ index,
  ) => {
    const last = columns.findLastIndex(({ slot, cells }) => slot?.startsWith("s") && isUsed(cells[index]));
    return el(
      "tr",
      { class: up ? "" : "down" },
      el(
        "th",
        { scope: "row" },
        name,
        up && leads !== null && el("span", { class: "star", role: "img", "aria-label": "elected" }, "★"),
      ),
      columns.map(({ cells, voters }, place) =>
        cell(
          cells[index],
          place < last,
          up,
          clashes[place].length > 0,
          voters?.includes(name) === false ? [] : chosen[place],
        ),
      ),
      client &&
        el(
          "td",
          { class: "text", title: text ?? false },
          isWrong
            ? el("span", { class: "harm" }, `✗ “${ending(text ?? "", 7)}”`)
            : text === null
              ? "down"
              : `“${ending(text, 7)}”`,
        ),
    );
  };
  const heads = columns.map(({ slot }, place) =>
    clashes[place].length === 0
      ? el("th", { scope: "col" }, slot ?? "the decision")
      : el(
          "th",
          { scope: "col", class: "clash" },
          `✗ ${slot ?? "the decision"}`,
          el("small", {}, clashes[place].map(short).join(" ≠ ")),
        ),
  );
  const parent = get("slots");
  const rows = [
    el("tr", {}, el("td"), heads, client && el("th", { scope: "col", class: "text" }, "text")),
    ...nodes.map(row),
  ];
  const pinned = columns.findIndex((column) => column.is_pinned);
  if (pinned >= 0) rows.forEach((it) => it.children[pinned + 1].classList.add("pinned"));
  fill(
    parent,
    el("table", {}, el("thead", {}, rows[0]), el("tbody", {}, rows.slice(1)), columns[0]?.voters && voters(columns)),
  );
  const key = (/** @type {string} */ look, /** @type {string} */ text) =>
    el("span", {}, el("i", { class: `cell ${look}` }), text);
  const isRaft = protocol.endsWith("raft");
  fill(
    get("legend"),
    key("vote", isRaft ? "stored" : "voted"),
    known && key("vote chosen", "chosen"),
    key("learned", isRaft ? "known to be committed" : "learned"),
    parent.querySelector(".unsafe") && key("vote unsafe", "not on disk yet"),
    parent.querySelector(".gap") && key("gap", "gap in this node's log"),
    parent.querySelector(".open") && el("span", { class: "open" }, "? voters can still change"),
    parent.querySelector(".clash") && el("b", { class: "bad" }, "✗ two values in one slot"),
    parent.querySelector(".harm") && el("b", { class: "bad" }, "✗ text doesn't match the log"),
    time && client && el("span", {}, "A1:x is client A's command 1: append x"),
    earlier > 0 && el("span", {}, `${earlier} earlier ${earlier === 1 ? "slot" : "slots"} not shown`),
  );
  const changed =
    heads.find((head) => head.matches(".clash")) ??
    heads[columns.findLastIndex(({ slot, cells }) => cells.some(isUsed) && before.get(slot) !== JSON.stringify(cells))];
  before = new Map(columns.map(({ slot, cells }) => [slot, JSON.stringify(cells)]));
  if (!changed) return;
  // The names and the texts stay at the two edges, and cover the slots there.
  const [names, texts, kept] = ["thead td", ".text", ".pinned"].map(
    (edge) => (parent.querySelector(edge)?.clientWidth ?? 0) + 4,
  );
  const least = changed.offsetLeft + changed.offsetWidth + texts - parent.clientWidth;
  parent.scrollLeft = Math.min(Math.max(parent.scrollLeft, least), changed.offsetLeft - names - kept);
}

/** Commands append, so the end of a long text says most. @param {string} text @param {number} most */
const ending = (text, most) => ([...text].length > most ? `…${[...text].slice(1 - most).join("")}` : text);
