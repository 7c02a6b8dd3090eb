// Checks the goals of the lessons in which the student takes the steps. Each exported function returns a sentence about
// what is still missing, or `null` once its goal is reached.

/** @import { Answer, View } from "./types.js" */

const MIN_REFUSED_BALLOTS = 3;
const MAX_STEPS_TO_VIOLATION = 12;

/**
 * Some value is chosen.
 * @param {Answer} answer
 */
export function checkChosen({ view }) {
  return countChosenValues(view) > 0 ? null : "No value has a majority of the votes in one ballot yet.";
}

/**
 * n1 has proposed blue and crashed, and another node has found that value and proposed it again.
 * @param {Answer} answer
 */
export function checkRecovery({ commands, at, view }) {
  const applied = commands.slice(0, at);
  const otherNodes = view.nodes.slice(1);
  const votes = otherNodes.flatMap((node) => node.accepted).map(withoutSlot);
  const hasBlueVote = votes.some((vote) => vote.startsWith("blue "));

  if (!applied.includes("request n1 propose blue")) return "n1 has not been asked to propose blue.";
  if (!applied.includes("crash n1")) {
    return hasBlueVote ? "Another node has voted for blue. Now crash n1." : "No other node has voted for blue.";
  }
  if (applied.some((command) => /^request n[2-9] propose blue$/.test(command))) {
    return "You asked another node to propose blue. Go back and give it a different value.";
  }

  const learned = otherNodes
    .flatMap((node) => node.learned)
    .map(withoutSlot)
    .filter((value) => value !== "no-op");
  if (learned.length === 0) {
    const isBlueInFlight = view.messages.some(({ text }) => text.startsWith("Accept") && text.includes("blue"));
    if (hasBlueVote || isBlueInFlight) return "No other node has learned a value.";
    return "No other node can vote for blue any more. Go back and let one vote before n1 crashes.";
  }
  if (!learned.includes("blue")) {
    return `${learned[0]} is chosen. Go back and let another node vote for blue before n1 crashes.`;
  }

  const isChosenAgain = view.chosen?.some(({ value, ballot }) => value === "blue" && proposerOf(ballot) !== "n1");
  return isChosenAgain ? null : "blue was chosen in n1's ballot, but no other node has proposed it again.";
}

/**
 * Two proposers have repeatedly had their proposals refused, and nothing is chosen.
 * @param {Answer} answer
 */
export function checkLivelock({ view }) {
  const { refused } = view;
  if (countChosenValues(view) > 0) {
    return "A value has been chosen. Go back and let a node promise a higher ballot before it votes.";
  }
  if (refused.length < MIN_REFUSED_BALLOTS) {
    return `Votes were refused in ${refused.length} of ${MIN_REFUSED_BALLOTS} ballots.`;
  }

  const refusedProposers = new Set(refused.map(proposerOf));
  return refusedProposers.size > 1 ? null : "Only one proposer was refused. The other one must be refused too.";
}

/**
 * n2 has just lost an unsynced record in a crash.
 * @param {Answer} answer
 */
export function checkLostWrite({ view }) {
  if (view.effects.some((effect) => /n2 forgets [1-9]/.test(effect))) return null;

  const n2 = view.nodes[1];
  if (!n2.up) return "n2 is down. Go back and let it write a promise before it crashes.";
  if (n2.disk.every((record) => record.synced)) return "n2 has no unsynced record to lose in a crash.";
  return "n2 has written a record, but its disk has not synced. Now crash n2.";
}

/**
 * Two different values are chosen within the step limit.
 * @param {Answer} answer
 */
export function checkViolation({ at, view }) {
  if (at > MAX_STEPS_TO_VIOLATION) return `This run has taken ${at} steps, but the limit is ${MAX_STEPS_TO_VIOLATION}.`;
  return countChosenValues(view) > 1 ? null : "Two different values have not been chosen yet.";
}

/**
 * Two values have collided in the fast ballot of Fast Paxos, and a node has learned the result of a later ballot.
 * @param {Answer} answer
 */
export function checkCollision({ view }) {
  if (view.chosen?.some(({ ballot }) => ballot === "b0.0")) {
    return "A value was chosen in the fast ballot b0.0. Go back and let each value get two votes.";
  }

  const records = view.nodes.flatMap((node) => node.disk).map((record) => record.text);
  const distinctFastVotes = new Set(records.filter((record) => record.startsWith("Accepted b0.0 ")));
  if (distinctFastVotes.size === 0) return "No node has voted in the fast ballot b0.0.";
  if (distinctFastVotes.size === 1) return "All votes in the fast ballot b0.0 are for the same value.";

  return view.nodes.some((node) => node.learned.length > 0) ? null : "No node has learned a value.";
}

/** @param {View} view */
function countChosenValues(view) {
  return new Set(view.chosen?.map(({ value }) => value)).size;
}

/** @param {string} ballot For example "b3.1", which belongs to n1. */
function proposerOf(ballot) {
  return `n${ballot.split(".")[1]}`;
}

/** @param {string} entry A vote or a learned value. In a log, it has a prefix such as "s0: ". */
function withoutSlot(entry) {
  return entry.replace(/^s\d+: /, "");
}
