// What came of a student's pick. Each function reads the facts of the run, and returns `null` if they do not show its outcome.

/** @import { Answer, View } from "./run.js" */

/** @param {string[]} words */
const list = (words) => new Intl.ListFormat("en-GB").format(words);
/** @param {string | null} value */
const named = (value) => (value?.startsWith("members ") ? "the membership change" : value);
/** @param {View} view */
const columns = (view) => view.table?.columns ?? [];
/** @param {View} view @param {string} invariant */
const breaks = (view, invariant) =>
  view.invariants.some(({ name, broken_by: by }) => name === invariant && by !== null);

/** @param {Answer} answer */
export function twoChosen({ view: { chosen } }) {
  for (const one of chosen ?? []) {
    const other = chosen?.find(({ slot, value }) => slot === one.slot && value !== one.value);
    if (other)
      return `Now ${one.value} and ${other.value} are both chosen${one.slot === null ? "" : ` in ${one.slot}`}.`;
  }
  return null;
}

/** Two leaders disagree about the voters of a slot. `view.chosen` counts only the true voters, so this reads the table.
 * @param {Answer} answer @param {string[][]} groups  The old voters and the new ones. */
export function twoQuorums({ view }, groups) {
  // A leader also votes if it is no voter, but it does not count this vote.
  const counted = (/** @type {string[]} */ nodes) =>
    groups.flatMap((voters) => {
      const voted = voters.filter((node) => nodes.includes(node));
      return 2 * voted.length > voters.length ? voted : [];
    });
  for (const { slot, cells } of columns(view)) {
    const values = [...new Set(cells.flatMap(({ learned }) => learned ?? []))];
    // The disk also has the votes that a node has replaced.
    const [one, other] = values
      .map((value) =>
        view.nodes
          .filter(({ disk }) =>
            disk.some(({ text }) => text.startsWith("Accepted ") && text.endsWith(` ${slot} ${value}`)),
          )
          .map(({ name }) => name),
      )
      .map(counted)
      .filter((quorum) => quorum.length > 0);
    if (other && !one.some((node) => other.includes(node))) {
      return `In ${slot}, ${list(one)} chose ${named(values[0])}, but ${list(other)} chose ${named(values[1])}: the two quorums don't intersect.`;
    }
  }
  return null;
}

/** @param {Answer} answer */
export function stuck({ view, is_pending: isPending }) {
  const leader = view.nodes.findIndex(({ up, leads }) => up && leads !== null);
  const [hole, ...later] = columns(view)
    .map(({ slot, cells }) => ({ slot, ...cells[leader] }))
    .filter((cell) => !cell.is_delivered);
  const waiting = later.flatMap(({ learned }) => learned ?? []).filter((value) => value !== "no-op");
  return isPending || waiting.length === 0
    ? null
    : `${list(waiting)} ${waiting.length === 1 ? "is" : "are"} chosen but can't be executed, because the leader never fills ${hole.slot}.`;
}

/** @param {Answer} answer */
export function textsDiffer({ view }) {
  const [one, other] = view.nodes.filter(({ up }) => up);
  // A node that is only behind has executed fewer slots, and has the beginning of the other text.
  const last = (/** @type {typeof one} */ node) =>
    columns(view).findLastIndex(({ cells }) => cells[view.nodes.indexOf(node)].is_delivered);
  return last(one) === last(other) && one.text !== other.text
    ? `After executing up to the same slot, ${one.name} has the text “${one.text}”, but ${other.name} has “${other.text}”.`
    : null;
}

/** The first node has learned another value in a slot than a node of the other side. @param {Answer} answer */
export function sidesDiffer({ view }) {
  for (const { slot, cells } of columns(view)) {
    const [{ learned: one }] = cells;
    const other = cells.findIndex(({ learned }) => one !== null && learned !== null && learned !== one);
    if (other >= 0)
      return `In ${slot}, ${view.nodes[0].name} has executed ${one}, but ${view.nodes[other].name} has executed ${cells[other].learned}.`;
  }
  return null;
}

/** The last command was sent to two nodes, and only the second one has answered. @param {Answer} answer */
export function answeredLate({ view }) {
  const last = view.client?.calls.at(-1);
  const first = view.client?.calls.find(({ what, answer }) => what === last?.what && answer === null);
  return first && last?.answer
    ? `${first.node} never responded to ${last.what}. After the partition healed, ${last.node} responded with “${last.answer}”.`
    : null;
}

/** @param {Answer} answer */
export function executedTwice({ view }) {
  const [, letter] = /^(.)\1$/.exec(view.client?.calls.at(-1)?.answer ?? "") ?? [];
  return letter ? `The client wanted one ${letter}, but the text is “${letter}${letter}”.` : null;
}

/** @param {Answer} answer */
export function oldValue({ view }) {
  const [read, write] = [true, false].map((isRead) => view.client?.calls.findLast((call) => call.is_read === isRead));
  return read && write && breaks(view, "FreshReads")
    ? `${read.node} returned the stale text “${read.answer}” after ${write.node} had responded to a write with “${write.answer}”.`
    : null;
}

/** @param {Answer} answer */
export function readRefused({ view }) {
  const read = view.client?.calls.findLast((call) => call.is_read);
  return read?.failure ? `${read.node} has rejected the read.` : null;
}

/** All nodes that are up have the same text. @param {Answer} answer */
export function sameText({ view }) {
  const up = view.nodes.filter((node) => node.up);
  return up.every(({ text }) => text === up[0].text)
    ? `${list(up.map(({ name }) => name))} have the text “${up[0].text}”.`
    : null;
}

/** @param {Answer} answer */
export const cost = ({ view }) =>
  view.cost &&
  `Replicating “${view.nodes[0].text}” took ${view.cost.messages} messages and ${view.cost.syncs} disk syncs.`;

/** The first leader has just refused a command. @param {Answer} answer */
export function windowFull({ view }) {
  const open = columns(view)
    .filter(({ cells: [cell] }) => cell.vote !== null && cell.learned === null)
    .map(({ slot }) => String(slot));
  const [, command] = /n1 refuses (\w+)/.exec(view.effects.join()) ?? [];
  return command ? `n1 rejects ${command} while only ${list(open)} is in flight.` : null;
}
