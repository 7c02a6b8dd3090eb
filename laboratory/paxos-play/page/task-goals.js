// The goals of the tasks in `basic-lessons.js`. `goals.js` documents the fields, and `tests/goals.mjs` compares each
// goal with an independent statement of it.

import { isLeader, isNodeUp } from "./view.js";

/** @import { Condition, Goal } from "./goals.js" */
/** @import { RunEvent, View } from "./types.js" */

/** @type {Goal} */
const VALUE_CHOSEN = {
  conditions: [
    { text: "A node is asked to propose", isMetBy: ({ kind }) => kind === "asked" },
    { text: "A majority promises, and it asks for votes", isMetBy: ({ kind }) => kind === "proposed" },
    { text: "A value is chosen, and you say so", isMetBy: ({ kind }) => kind === "chosen" },
  ],
};

/** @type {Condition} */
const N1_CRASHES = {
  text: "n1 crashes and stays down",
  isMetBy: ({ kind, node }) => kind === "crashed" && node === "n1",
  isUndoneBy: ({ kind, node }) => kind === "restarted" && node === "n1",
};

/** @type {Goal} */
const VALUE_SURVIVES = {
  conditions: [
    {
      text: "Only n1 is asked to propose blue",
      isMetBy: (event) => isBlue(event, "asked") && event.node === "n1",
      isUndoneBy: sharesBlue,
    },
    N1_CRASHES,
    {
      text: "Another node is asked to propose another value",
      isMetBy: (event) => event.kind === "asked" && event.node !== "n1" && event.value !== "blue",
      advise: adviseIfBlueIsStranded,
    },
    {
      text: "That node learns blue",
      isMetBy: (event, since) => isBlue(event, "learned") && eventsOf(since, "asked", event.node).length > 0,
      advise: adviseIfBlueIsStranded,
    },
  ],
  lostBy(event) {
    if (event.kind === "chosen" && event.value !== "blue") return `${event.value} is chosen, so blue never will be.`;
    return lossIfBlueIsShared(event);
  },
};

/** @type {Goal} */
const PROPOSERS_BLOCKED = {
  conditions: [
    { text: "One of them blocks a ballot of the other", isMetBy: isBlockedByRival },
    {
      text: "The same happens the other way round",
      isMetBy: (event, [first]) => isBlockedByRival(event) && event.ballot?.owner !== first.ballot?.owner,
    },
    {
      text: "A third ballot is blocked, with nothing chosen",
      isMetBy(_event, _since, past) {
        const ballots = past.filter(isBlockedByRival).map(({ ballot }) => `${ballot?.round} ${ballot?.owner}`);
        return new Set(ballots).size >= 3;
      },
    },
  ],
  lostBy: ({ kind, value }) => kind === "chosen" && `${value} is chosen, because a majority voted in one ballot.`,
};

/** @type {Goal} */
const PROMISE_LOST = {
  conditions: [
    {
      text: "n2 writes a promise and doesn't sync it",
      isMetBy: ({ kind, node }) => kind === "wrote_promise" && node === "n2",
      isUndoneBy: ({ kind, node }) => (kind === "synced" || kind === "crashed") && node === "n2",
      advise: (view) => !isNodeUp(view, "n2") && "n2 crashed without losing a promise. Restart it.",
    },
    {
      text: "n2 crashes and loses the promise",
      isMetBy: ({ kind, node }) => kind === "lost_promise" && node === "n2",
    },
  ],
};

const MAX_STEPS_TO_VIOLATION = 12;

/** @type {Goal} */
const TWO_VALUES_CHOSEN = {
  conditions: [
    { text: "A value is chosen", isMetBy: ({ kind }) => kind === "chosen" },
    {
      text: `A different value is chosen within ${MAX_STEPS_TO_VIOLATION} steps of the start`,
      isMetBy: ({ kind, value }, [first]) => kind === "chosen" && value !== first.value,
    },
  ],
  maxSteps: MAX_STEPS_TO_VIOLATION,
};

/** @type {Goal} */
const WORK_FINISHED = {
  conditions: [
    {
      text: "n1 is elected",
      isMetBy: ({ kind, node }) => kind === "elected" && node === "n1",
      advise: adviseIfN1IsNotLeader,
    },
    {
      text: "n1 proposes blue (no other node is asked to)",
      isMetBy: (event) => isBlue(event, "proposed") && event.node === "n1",
      isUndoneBy: sharesBlue,
      advise: adviseIfN1IsNotLeader,
    },
    { ...N1_CRASHES, advise: (view) => adviseIfBlueIsStranded(view) && adviseIfN1IsNotLeader(view) },
    {
      text: "Another node is elected",
      isMetBy: ({ kind, node }) => kind === "elected" && node !== "n1",
      advise: adviseIfBlueIsStranded,
    },
    {
      text: "Only then does it learn blue",
      isMetBy: (event, since, past) =>
        isBlue(event, "learned") &&
        eventsOf(since, "elected", event.node).length > 0 &&
        eventsOf(past, "learned", event.node).find(({ value }) => value === "blue") === event,
      advise: (view) => adviseIfBlueIsStranded(view) || adviseIfLeaderKnowsBlue(view),
    },
  ],
  lostBy(event, past) {
    const isKnownToAll = isBlue(event, "learned") && ["n2", "n3"].every((node) => hasLearnedBlue(past, node));
    if (isKnownToAll) return "n2 and n3 have both learned blue, so a new leader has no work left to finish.";
    return lossIfBlueIsShared(event);
  },
};

/** @type {Goal} */
const COLLISION_RESOLVED = {
  conditions: [
    { text: "A value gets a vote in the fast ballot b0.0", isMetBy: isFastVote },
    {
      text: "So does another value",
      isMetBy: (event, [first]) => isFastVote(event) && event.value !== first.value,
    },
    {
      text: "Only then is a value chosen, in a later ballot",
      isMetBy: ({ kind, ballot }) => kind === "chosen" && ballot?.owner !== null,
    },
  ],
  lostBy({ kind, value, ballot }) {
    if (kind !== "chosen") return false;
    return ballot?.owner === null
      ? `${value} is chosen in the fast ballot.`
      : `${value} is chosen without a collision.`;
  },
};

export const GOALS = {
  valueChosen: VALUE_CHOSEN,
  valueSurvives: VALUE_SURVIVES,
  proposersBlocked: PROPOSERS_BLOCKED,
  promiseLost: PROMISE_LOST,
  twoValuesChosen: TWO_VALUES_CHOSEN,
  workFinished: WORK_FINISHED,
  collisionResolved: COLLISION_RESOLVED,
};

/**
 * If another node is asked to propose blue, learning blue no longer shows that n1's value has survived.
 * @param {RunEvent} event
 */
function sharesBlue(event) {
  return isBlue(event, "asked") && event.node !== "n1";
}

/** @param {RunEvent} event */
function lossIfBlueIsShared(event) {
  return sharesBlue(event) && `${event.node} was asked to propose blue, but only n1 may be.`;
}

/** @param {View} view */
function adviseIfBlueIsStranded({ events, messages }) {
  const hasOtherVote = events.some((event) => isBlue(event, "voted") && event.node !== "n1");
  const mayStillVote = messages.some(({ from, phase }) => from === "n1" && phase === "propose");
  return !hasOtherVote && !mayStillVote && "No other node has voted for blue. You can restart n1 and let it try again.";
}

/** @param {View} view */
function adviseIfN1IsNotLeader({ nodes: [n1] }) {
  return !isLeader(n1) && "Only a leader can propose, so elect n1 first: ask it to lead, and deliver the messages.";
}

/** @param {View} view */
function adviseIfLeaderKnowsBlue({ events, nodes }) {
  const leaders = nodes.filter(isLeader);
  const isKnown = leaders.length > 0 && leaders.every(({ name }) => hasLearnedBlue(events, name));
  return isKnown && `${leaders[0].name} already knew blue. Ask a node that doesn't know it to lead.`;
}

/**
 * Whether a node refused to vote in a ballot of n1 or n2 because it had promised a ballot of the other one.
 * @param {RunEvent} event
 */
function isBlockedByRival({ kind, ballot, promised }) {
  const owners = [ballot?.owner, promised?.owner];
  return kind === "refused" && owners.includes("n1") && owners.includes("n2");
}

/** @param {RunEvent} event */
function isFastVote({ kind, ballot }) {
  return kind === "voted" && ballot?.owner === null;
}

/**
 * @param {RunEvent} event
 * @param {RunEvent["kind"]} kind
 */
function isBlue(event, kind) {
  return event.kind === kind && event.value === "blue";
}

/**
 * @param {RunEvent[]} events
 * @param {string} node
 */
function hasLearnedBlue(events, node) {
  return eventsOf(events, "learned", node).some(({ value }) => value === "blue");
}

/**
 * @param {RunEvent[]} events
 * @param {RunEvent["kind"]} kind
 * @param {string} node
 */
function eventsOf(events, kind, node) {
  return events.filter((event) => event.kind === kind && event.node === node);
}
