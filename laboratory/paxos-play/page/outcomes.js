// Describes what came of a student's pick in a quiz. Each exported function looks for one outcome in the finished run.
// It returns a sentence about that outcome, or `null` if the run doesn't show it.

import { isLeader, violatedInvariants } from "./view.js";

/** @import { Answer, Member, View } from "./types.js" */

/**
 * Two different values are chosen in the same slot.
 * @param {Answer} answer
 */
export function twoChosen({ view }) {
  const chosen = view.chosen ?? [];
  for (const { slot, value } of chosen) {
    const rival = chosen.find((other) => other.slot === slot && other.value !== value);
    if (!rival) continue;

    const slotSuffix = slot === null ? "" : ` in ${slot}`;
    return `Now ${value} and ${rival.value} are both chosen${slotSuffix}.`;
  }
  return null;
}

/**
 * Two leaders disagree about a slot's voters, and each has found a quorum for its own value. This reads the table,
 * because `view.chosen` counts only the slot's true voters.
 * @param {Answer} answer
 * @param {string[][]} voterSets The old voters and the new ones.
 */
export function disjointQuorums({ view }, voterSets) {
  for (const { slot, cells } of columnsOf(view)) {
    const values = [...new Set(cells.flatMap((cell) => cell.learned ?? []))];
    const [first, second] = values
      .map((value) => majoritiesAmong(nodesThatVoted(view, slot, value), voterSets))
      .filter((quorum) => quorum.length > 0);
    if (!second || first.some((node) => second.includes(node))) continue;

    const firstChoice = `${formatList(first)} chose ${describeValue(values[0])}`;
    const secondChoice = `${formatList(second)} chose ${describeValue(values[1])}`;
    return `In ${slot}, ${firstChoice}, but ${secondChoice}: the two quorums don't intersect.`;
  }
  return null;
}

/**
 * Chosen commands can't be executed, because the leader has left a gap before them.
 * @param {Answer} answer
 */
export function logStuck({ view, is_pending: isPending }) {
  const leaderIndex = view.nodes.findIndex(isLeader);
  const leaderLog = columnsOf(view).map(({ slot, cells }) => ({ slot, ...cells[leaderIndex] }));
  const [gap, ...laterCells] = leaderLog.filter((cell) => !cell.is_delivered);
  const blocked = laterCells.flatMap((cell) => cell.learned ?? []).filter((value) => value !== "no-op");
  if (isPending || blocked.length === 0) return null;

  const verb = blocked.length === 1 ? "is" : "are";
  return `${formatList(blocked)} ${verb} chosen but can't be executed, because the leader never fills ${gap.slot}.`;
}

/**
 * The first two running nodes have different texts, and not merely because one of them is behind.
 * @param {Answer} answer
 */
export function textsDiffer({ view }) {
  const [first, second] = view.nodes.filter((node) => node.up);
  if (first.text === second.text || lastExecutedColumn(view, first) !== lastExecutedColumn(view, second)) return null;

  return (
    `After executing up to the same slot, ${first.name} has the text “${first.text}”, ` +
    `but ${second.name} has “${second.text}”.`
  );
}

/**
 * The first node and a node on the other side of a partition have learned different values in one slot.
 * @param {Answer} answer
 */
export function sidesDiffer({ view }) {
  for (const { slot, cells } of columnsOf(view)) {
    const value = cells[0].learned;
    const rivalIndex = cells.findIndex(({ learned }) => learned !== null && learned !== value);
    if (value === null || rivalIndex < 0) continue;

    return (
      `In ${slot}, ${view.nodes[0].name} has executed ${value}, ` +
      `but ${view.nodes[rivalIndex].name} has executed ${cells[rivalIndex].learned}.`
    );
  }
  return null;
}

/**
 * The last command was sent to two nodes, and only the second has responded.
 * @param {Answer} answer
 */
export function retrySucceeded({ view }) {
  const retry = view.client?.calls.at(-1);
  const original = view.client?.calls.find((call) => call.what === retry?.what && call.answer === null);
  if (!original || !retry?.answer) return null;

  return (
    `${original.node} never responded to ${retry.what}. ` +
    `After the partition healed, ${retry.node} responded with “${retry.answer}”.`
  );
}

/**
 * The client's only command has appended its letter twice.
 * @param {Answer} answer
 */
export function executedTwice({ view }) {
  const text = view.client?.calls.at(-1)?.answer ?? "";
  const isDoubled = text.length === 2 && text[0] === text[1];
  return isDoubled ? `The client wanted one ${text[0]}, but the text is “${text}”.` : null;
}

/**
 * A read has missed a write that completed before it.
 * @param {Answer} answer
 */
export function staleRead({ view }) {
  const read = view.client?.calls.findLast((call) => call.is_read);
  const write = view.client?.calls.findLast((call) => !call.is_read);
  const isStale = violatedInvariants(view).some(({ name }) => name === "FreshReads");
  if (!read || !write || !isStale) return null;

  return (
    `${read.node} returned the stale text “${read.answer}” ` +
    `after ${write.node} had responded to a write with “${write.answer}”.`
  );
}

/**
 * The last read has failed.
 * @param {Answer} answer
 */
export function readRejected({ view }) {
  const read = view.client?.calls.findLast((call) => call.is_read);
  return read?.failure ? `${read.node} has rejected the read.` : null;
}

/**
 * All running nodes have the same text.
 * @param {Answer} answer
 */
export function sameText({ view }) {
  const running = view.nodes.filter((node) => node.up);
  const { text } = running[0];
  if (running.some((node) => node.text !== text)) return null;

  return `${formatList(running.map((node) => node.name))} have the text “${text}”.`;
}

/**
 * Reports how many messages and syncs the run took.
 * @param {Answer} answer
 */
export function totalCost({ view }) {
  const { cost, nodes } = view;
  if (!cost) return null;

  return `Replicating “${nodes[0].text}” took ${cost.messages} messages and ${cost.syncs} disk syncs.`;
}

/**
 * The leader n1 has just rejected a command, because it won't put another slot in flight.
 * @param {Answer} answer
 */
export function windowFull({ view }) {
  const command = /n1 refuses (\w+)/.exec(view.effects.join())?.[1];
  if (!command) return null;

  const slotsInFlight = columnsOf(view)
    .filter(({ cells }) => cells[0].vote !== null && cells[0].learned === null)
    .map(({ slot }) => String(slot));
  return `n1 rejects ${command} while only ${formatList(slotsInFlight)} is in flight.`;
}

/**
 * Finds the votes for a value on the nodes' disks, which also hold the votes that have since been replaced.
 * @param {View} view
 * @param {string | null} slot
 * @param {string} value
 */
function nodesThatVoted(view, slot, value) {
  /** @param {{ text: string }} record */
  const isVote = ({ text }) => text.startsWith("Accepted ") && text.endsWith(` ${slot} ${value}`);
  return view.nodes.filter((node) => node.disk.some(isVote)).map((node) => node.name);
}

/**
 * Returns those of `nodes` that form a majority of a voter set. This leaves out a leader that isn't a voter, which
 * votes but doesn't count its own vote.
 * @param {string[]} nodes
 * @param {string[][]} voterSets
 */
function majoritiesAmong(nodes, voterSets) {
  return voterSets.flatMap((voters) => {
    const supporters = voters.filter((voter) => nodes.includes(voter));
    return supporters.length > voters.length / 2 ? supporters : [];
  });
}

/**
 * @param {View} view
 * @param {Member} node
 */
function lastExecutedColumn(view, node) {
  const nodeIndex = view.nodes.indexOf(node);
  return columnsOf(view).findLastIndex(({ cells }) => cells[nodeIndex].is_delivered);
}

/** @param {View} view */
function columnsOf(view) {
  return view.table?.columns ?? [];
}

/** @param {string} value */
function describeValue(value) {
  return value.startsWith("members ") ? "the membership change" : value;
}

/** @param {string[]} items */
function formatList(items) {
  return new Intl.ListFormat("en-GB").format(items);
}
