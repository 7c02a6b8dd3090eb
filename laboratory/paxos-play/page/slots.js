// Draws the table of slots, with a row for each node and a column for each slot. As in the book's figures, a vote is
// tinted, a vote for a chosen value also has a thick border, and a learned value is filled.
//
// An empty cell before a used one is a *gap* in that node's log. It isn't necessarily a hole, because the other nodes
// may have chosen a value there.

import { byId, classNames, el, pluralise, setChildren } from "./dom.js";
import { clamp } from "./layout.js";
import { abbreviate, colourStyle } from "./values.js";
import { allInvariantsHold, isLeader, isRaft } from "./view.js";

/** @import { Cell, Column, Member, View } from "./types.js" */

/** @typedef {Column & { chosenValues: string[], conflictingValues: string[] }} AnnotatedColumn */
/** @typedef {{ className: string, description: string, value?: string, note?: string }} CellContent */

const MAX_TEXT_LENGTH = 7;
/** The space to leave beside a sticky column when scrolling, in pixels. */
const STICKY_MARGIN = 4;

/** @type {Map<string | null, string>} Each slot's cells in the previous table, as JSON. */
let previousCells = new Map();

/**
 * @param {View} view
 * @param {boolean} revealsChosen False while the student still has to guess whether a value is chosen.
 */
export function renderSlots(view, revealsChosen) {
  const { table } = view;
  byId("log").hidden = table === null;
  if (table === null) return;

  const columns = table.columns.map((column) => ({
    ...column,
    chosenValues: revealsChosen ? chosenValuesIn(column, view) : [],
    conflictingValues: conflictingValuesIn(column, view),
  }));

  const headers = columns.map(columnHeader);
  const textHeader = view.client && el("th", { scope: "col", class: "text" }, "text");
  const headerRow = el("tr", {}, el("td"), headers, textHeader);
  const nodeRows = view.nodes.map((_, index) => nodeRow(view, index, columns));

  const pinnedIndex = columns.findIndex((column) => column.is_pinned);
  if (pinnedIndex >= 0) {
    for (const row of [headerRow, ...nodeRows]) {
      // Each row starts with a cell for the node's name.
      row.children[pinnedIndex + 1].classList.add("pinned");
    }
  }

  const footer = columns[0]?.voters && votersFooter(columns);
  setChildren(byId("slots"), el("table", {}, el("thead", {}, headerRow), el("tbody", {}, nodeRows), footer));
  renderLegend(view, revealsChosen);
  scrollToLatestChange(columns, headers);
}

/**
 * @param {Column} column
 * @param {View} view
 */
function chosenValuesIn(column, view) {
  return (view.chosen ?? []).filter(({ slot }) => slot === column.slot).map(({ value }) => value);
}

/**
 * Returns the values that are chosen or learned in a slot if there are several, which only a bug can cause.
 * @param {Column} column
 * @param {View} view
 */
function conflictingValuesIn(column, view) {
  // CASPaxos legitimately reuses a slot after it has removed a register.
  if (allInvariantsHold(view)) return [];

  const learnedValues = column.cells.flatMap((cell) => cell.learned?.split(", executed: ")[0] ?? []);
  const values = new Set([...chosenValuesIn(column, view), ...learnedValues]);
  return values.size > 1 ? [...values] : [];
}

/** @param {AnnotatedColumn} column */
function columnHeader({ slot, conflictingValues }) {
  const name = slot ?? "the decision";
  if (conflictingValues.length === 0) return el("th", { scope: "col" }, name);

  const conflict = conflictingValues.map(abbreviate).join(" ≠ ");
  return el("th", { scope: "col", class: "clash" }, `✗ ${name}`, el("small", {}, conflict));
}

/**
 * @param {View} view
 * @param {number} nodeIndex
 * @param {AnnotatedColumn[]} columns
 */
function nodeRow(view, nodeIndex, columns) {
  const node = view.nodes[nodeIndex];
  const star = isLeader(node) && el("span", { class: "star", role: "img", "aria-label": "elected" }, "★");
  const header = el("th", { scope: "row" }, node.name, star);

  // Only a log, whose slots are named s0, s1 and so on, can have gaps.
  const lastUsedIndex = columns.findLastIndex(({ slot, cells }) => slot?.startsWith("s") && isUsed(cells[nodeIndex]));
  const cells = columns.map((column, index) => {
    const content = cellContent(column.cells[nodeIndex], node, column, index < lastUsedIndex);
    return el("td", { class: column.conflictingValues.length > 0 && "clash" }, cellBox(content));
  });

  return el("tr", { class: node.up ? "" : "down" }, header, cells, view.client && textCell(node));
}

/**
 * @param {Cell} cell
 * @param {Member} node
 * @param {AnnotatedColumn} column
 * @param {boolean} isLaterSlotUsed
 * @returns {CellContent}
 */
function cellContent(cell, node, column, isLaterSlotUsed) {
  const { vote, learned } = cell;
  if (cell.is_in_snapshot) return { className: "snapshot", description: "in a snapshot", note: "snapshot" };
  if (learned !== null) return learnedContent(learned, vote, node.up && !cell.is_delivered);

  if (vote) {
    const isVoter = column.voters?.includes(node.name) ?? true;
    const isChosen = isVoter && column.chosenValues.includes(vote.value);
    const className = classNames("vote", isChosen && "chosen", !vote.is_synced && "unsafe");
    return { className, description: describeVote(vote), value: vote.value, note: vote.ballot };
  }

  return isLaterSlotUsed ? { className: "gap", description: "a gap" } : { className: "", description: "empty" };
}

/**
 * @param {string} learned The value, possibly followed by the result of executing it.
 * @param {Cell["vote"]} vote
 * @param {boolean} awaitsExecution
 * @returns {CellContent}
 */
function learnedContent(learned, vote, awaitsExecution) {
  const [value, result] = learned.split(/, (?=executed: )/);

  let description = `learned ${learned}`;
  if (awaitsExecution) description += ", not executed";
  if (vote) description += `, ${describeVote(vote)}`;

  const voteNote = vote && vote.value !== value ? `voted ${abbreviate(vote.value)}` : vote?.ballot;
  const note = awaitsExecution ? "waits" : (result ?? voteNote);
  return { className: "learned", description, value, note };
}

/** @param {NonNullable<Cell["vote"]>} vote */
function describeVote(vote) {
  return `voted for ${vote.value} in ${vote.ballot}${vote.is_synced ? "" : ", not on disk yet"}`;
}

/** @param {CellContent} content */
function cellBox({ className, description, value = "", note = "" }) {
  const attributes = {
    class: `cell ${className}`,
    style: colourStyle(value),
    title: description,
    role: "img",
    "aria-label": description,
  };
  return el("div", attributes, el("b", {}, abbreviate(value)), el("small", {}, note));
}

/**
 * Shows the state of the node's application.
 * @param {Member} node
 */
function textCell({ text, is_text_wrong: isWrong }) {
  const attributes = { class: "text", title: text ?? false };
  const quoted = `“${truncateStart(text ?? "")}”`;

  if (isWrong) return el("td", attributes, el("span", { class: "harm" }, `✗ ${quoted}`));
  return el("td", attributes, text === null ? "down" : quoted);
}

/**
 * Keeps the end of a long text, because that is where commands append.
 * @param {string} text
 */
function truncateStart(text) {
  const characters = [...text];
  if (characters.length <= MAX_TEXT_LENGTH) return text;
  return `…${characters.slice(-(MAX_TEXT_LENGTH - 1)).join("")}`;
}

/**
 * Lists each slot's voters. Neighbouring slots with the same voters share a cell.
 * @param {Column[]} columns
 */
function votersFooter(columns) {
  /** @type {{ names: string | undefined, mayChange: boolean, span: number }[]} */
  const groups = [];
  for (const { voters, may_change: mayChange } of columns) {
    const names = voters?.join(" ");
    const last = groups.at(-1);
    if (last && last.names === names && last.mayChange === mayChange) {
      last.span += 1;
    } else {
      groups.push({ names, mayChange, span: 1 });
    }
  }

  const cells = groups.map(({ names, mayChange, span }) => {
    const caveat = mayChange && `${names}, unless a membership change is chosen in an earlier slot that is still open`;
    const attributes = { colspan: String(span), class: mayChange ? "open" : "", title: caveat, "aria-label": caveat };
    return el("td", attributes, el("span", {}, mayChange ? `${names} ?` : names));
  });
  return el("tfoot", { id: "voters" }, el("tr", {}, el("th", { scope: "row" }, "voters"), cells));
}

/**
 * Explains the styles of the cells. The rarer ones are listed only if the table uses them.
 * @param {View} view
 * @param {boolean} revealsChosen
 */
function renderLegend(view, revealsChosen) {
  const omittedCount = view.table?.earlier ?? 0;
  /** @param {string} selector */
  const tableHas = (selector) => byId("slots").querySelector(selector) !== null;

  setChildren(
    byId("legend"),
    legendEntry("vote", isRaft(view.protocol) ? "stored" : "voted"),
    revealsChosen && view.chosen && legendEntry("vote chosen", "chosen"),
    legendEntry("learned", isRaft(view.protocol) ? "known to be committed" : "learned"),
    tableHas(".unsafe") && legendEntry("vote unsafe", "not on disk yet"),
    tableHas(".gap") && legendEntry("gap", "gap in this node's log"),
    tableHas(".open") && el("span", { class: "open" }, "? voters can still change"),
    tableHas(".clash") && el("b", { class: "bad" }, "✗ two values in one slot"),
    tableHas(".harm") && el("b", { class: "bad" }, "✗ text doesn't match the log"),
    view.time && view.client && el("span", {}, "A1:x is client A's command 1: append x"),
    omittedCount > 0 && el("span", {}, `${pluralise(omittedCount, "earlier slot")} not shown`),
  );
}

/**
 * @param {string} className
 * @param {string} meaning
 */
function legendEntry(className, meaning) {
  return el("span", {}, el("i", { class: `cell ${className}` }), meaning);
}

/**
 * Scrolls to the first slot with a conflict, or else to the last slot that has changed.
 * @param {Column[]} columns
 * @param {HTMLElement[]} headers
 */
function scrollToLatestChange(columns, headers) {
  // A pause brings back the old slots that a running clock omits. They must not count as the latest change.
  if (columns.length > previousCells.size + 1) previousCells.clear();

  const changedIndex = columns.findLastIndex(
    ({ slot, cells }) => cells.some(isUsed) && previousCells.get(slot) !== JSON.stringify(cells),
  );
  previousCells = new Map(columns.map(({ slot, cells }) => [slot, JSON.stringify(cells)]));

  const target = headers.find((header) => header.matches(".clash")) ?? headers[changedIndex];
  if (!target) return;

  // Sticky columns cover both edges: the names and the pinned slot on the left, and the texts on the right.
  const container = byId("slots");
  /** @param {string} selector */
  const stickyWidth = (selector) => (container.querySelector(selector)?.clientWidth ?? 0) + STICKY_MARGIN;

  const minScroll = target.offsetLeft + target.offsetWidth + stickyWidth(".text") - container.clientWidth;
  const maxScroll = target.offsetLeft - stickyWidth("thead td") - stickyWidth(".pinned");
  container.scrollLeft = clamp(container.scrollLeft, minScroll, maxScroll);
}

/** @param {Cell} cell */
function isUsed(cell) {
  return cell.vote !== null || cell.learned !== null || cell.is_in_snapshot;
}
