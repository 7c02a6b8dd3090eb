// The goals of the tasks in `basic-lessons.js`. `goals.js` documents the fields, and `tests/goals.mjs` compares each
// goal with an independent statement of it.

import { isLeader, isProposing } from "./view.js";

/** @import { Condition, Goal } from "./goals.js" */
/** @import { Envelope, RunEvent, View } from "./types.js" */

const N1_PROPOSES = "request n1 propose blue";
const N1_CAMPAIGNS = "request n1 campaign";
const OTHERS_PROPOSE = ["request n2 propose red", "request n3 propose green"];
const RETRIES = ["fire n1 Retry", "fire n2 Retry"];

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
  isCrash: true,
  moves: ["crash n1"],
};

/** @type {Goal} */
const VALUE_SURVIVES = {
  conditions: [
    {
      text: "Only n1 is asked to propose blue",
      isMetBy: (event) => isBlue(event, "asked") && event.node === "n1",
      isUndoneBy: sharesBlue,
      moves: [N1_PROPOSES, "crash n1"],
    },
    {
      ...N1_CRASHES,
      // A restart ends n1's attempt, whatever messages are still in flight.
      obstacle: (view) =>
        (isIdle(view) || !isProposing(view.nodes[0])) && blueIsStranded(view, [N1_PROPOSES, "fire n1 Retry"]),
      remark: explainIgnoredRequest,
    },
    {
      text: "Another node, which doesn't know blue, is asked to propose another value",
      isMetBy: (event, _since, past) => isRivalRequest(event, past),
      obstacle: (view) => blueIsStranded(view),
      remark: explainIgnoredRequest,
    },
    {
      text: "That node learns blue",
      isMetBy: (event, since, past) =>
        isBlue(event, "learned") && eventsOf(since, "asked", event.node).some((asked) => isRivalRequest(asked, past)),
      obstacle: (view) => blueIsStranded(view),
      moves: ["fire n2 Retry", "fire n3 Retry", ...OTHERS_PROPOSE, "crash n2"],
    },
  ],
  moves: [...OTHERS_PROPOSE, "crash n2"],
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
  moves: [N1_PROPOSES, "request n2 propose red", ...RETRIES],
  lostBy: ({ kind, value }) => kind === "chosen" && `${value} is chosen, because a majority voted in one ballot.`,
};

/** @type {Goal} */
const PROMISE_LOST = {
  conditions: [
    {
      text: "n2 writes a promise and doesn't sync it",
      isMetBy: ({ kind, node }) => kind === "wrote_promise" && node === "n2",
      isUndoneBy: ({ kind, node }) => (kind === "synced" || kind === "crashed") && node === "n2",
      obstacle: n2CannotPromise,
    },
    {
      text: "n2 crashes and loses the promise",
      isMetBy: ({ kind, node }) => kind === "lost_promise" && node === "n2",
      isCrash: true,
      obstacle: () => ({ why: "n2's promise isn't on its disk yet.", moves: ["crash n2"] }),
    },
  ],
  moves: [N1_PROPOSES, ...OTHERS_PROPOSE, "crash n1"],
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
  moves: [N1_PROPOSES, ...OTHERS_PROPOSE, "crash n3"],
};

/** @type {Goal} */
const WORK_FINISHED = {
  conditions: [
    {
      text: "n1 is elected",
      isMetBy: ({ kind, node }) => kind === "elected" && node === "n1",
      obstacle: n1IsNotLeader,
    },
    {
      text: "n1 proposes blue (no other node is asked to)",
      isMetBy: (event) => isBlue(event, "proposed") && event.node === "n1",
      isUndoneBy: sharesBlue,
      obstacle: n1IsNotLeader,
    },
    { ...N1_CRASHES, obstacle: (view) => isIdle(view) && blueIsStranded(view, [N1_PROPOSES, N1_CAMPAIGNS]) },
    {
      text: "After that, another node is elected",
      isMetBy: ({ kind, node }) => kind === "elected" && node !== "n1",
      obstacle: (view) => blueIsStranded(view) || electionIsNeeded(view),
    },
    {
      text: "Only then does it learn blue",
      isMetBy: (event, since, past) =>
        isBlue(event, "learned") &&
        eventsOf(since, "elected", event.node).length > 0 &&
        eventsOf(past, "learned", event.node).find(({ value }) => value === "blue") === event,
      obstacle: (view) => blueIsStranded(view) || (isIdle(view) && electionIsNeeded(view)),
    },
  ],
  moves: [N1_PROPOSES, N1_CAMPAIGNS],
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
  moves: [N1_PROPOSES, ...OTHERS_PROPOSE, ...RETRIES],
  lostBy({ kind, value, ballot }) {
    if (kind !== "chosen") return false;
    return `${value} is chosen ${ballot?.owner === null ? "in the fast ballot" : "without a collision"}.`;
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

/**
 * Whether `event` asks a node other than n1 for another value. A node that knows blue would just repeat it, until a
 * crash makes it forget.
 * @param {RunEvent} event
 * @param {RunEvent[]} past
 */
function isRivalRequest(event, past) {
  const { kind, node, value } = event;
  const earlier = past.slice(0, past.indexOf(event)).filter((other) => other.node === node);
  const knowsBlue = earlier.findLast((other) => ["learned", "crashed"].includes(other.kind))?.kind === "learned";
  return kind === "asked" && node !== "n1" && value !== "blue" && !knowsBlue;
}

/**
 * Says why the latest request for another value, if there was one, hasn't met its condition.
 * @param {RunEvent[]} past
 */
function explainIgnoredRequest(past) {
  const request = past.findLast(({ kind, node, value }) => kind === "asked" && node !== "n1" && value !== "blue");
  if (!request) return false;

  const { node, value } = request;
  if (!isRivalRequest(request, past)) {
    return `${node} already knew blue when it was asked to propose ${value}, so that request doesn't count.`;
  }

  const followsCrash = eventsOf(past.slice(0, past.indexOf(request)), "crashed", "n1").length > 0;
  if (!followsCrash) return `${node} was asked to propose ${value} too early. Only a request after n1's crash counts.`;

  // A request after a crash fails to count only if n1 has restarted, whether before the request or after it.
  const isDown = eventsOf(past, "crashed", "n1").length > eventsOf(past, "restarted", "n1").length;
  const remedy = isDown
    ? "Only a request after n1's latest crash counts."
    : "Let n1 crash again once another node has voted for blue, and then make a new request.";
  return `n1 didn't stay down, so asking ${node} to propose ${value} doesn't count. ${remedy}`;
}

/** @param {View} view */
function blueIsStranded({ table, messages }, moves = ["restart n1"]) {
  const cells = table?.columns.flatMap((column) => column.cells.slice(1)) ?? [];
  const hasOtherVote = cells.some(({ vote, learned }) => vote?.value === "blue" || learned === "blue");
  const mayStillVote = messages.some(mayPassOnBlue);
  return !hasOtherVote && !mayStillVote && { why: "No other node has a vote for blue, so n1 must try again.", moves };
}

/** @param {Envelope} message */
function mayPassOnBlue({ from, text, phase, why_not: obstacle }) {
  if (phase === "propose") return /\bblue\b/.test(text);

  // In a log, a promise has several parts, and the one that reports blue counts only once all have arrived. A promise
  // to a node that is down is useless, because that node has abandoned its ballot.
  return from === "n1" && text.startsWith("Promise") && obstacle === null;
}

/** @param {View} view */
function n2CannotPromise({ events, messages, nodes }) {
  const [, n2] = nodes;
  if (!n2.up) return { why: "n2 crashed without losing a promise.", moves: ["restart n2"] };
  if (n2.learned.length > 0) return { why: "n2 no longer makes promises.", moves: ["crash n2"] };

  const isUnsent = nodes.some(({ waiting }) => waiting.some((text) => text.startsWith("Prepare")));
  const isInFlight = messages.some(({ to, text }) => to === "n2" && text.startsWith("Prepare"));
  const why = "n2 promises only when it gets a Prepare, and none is on its way.";
  return events.length > 0 && !isUnsent && !isInFlight && { why, moves: PROMISE_LOST.moves ?? [] };
}

/** @param {View} view */
function n1IsNotLeader(view) {
  const why = "n1 isn't the leader, so it can't propose.";
  return !isLeader(view.nodes[0]) && !isElecting(view) && { why, moves: [N1_CAMPAIGNS] };
}

/** @param {View} view */
function electionIsNeeded(view) {
  const candidates = ["n2", "n3"].filter((node) => !hasLearnedBlue(view.events, node));
  const why = "A node that hasn't learned blue must win an election while n1 is down.";
  const isDue = isIdle(view) || (view.nodes.some(isLeader) && !isElecting(view));
  // A node that already leads has to crash before it can be elected again.
  const moves = [...candidates.map((node) => `request ${node} campaign`), ...candidates.map((node) => `crash ${node}`)];
  return isDue && { why, moves };
}

/** @param {View} view */
function isElecting({ messages }) {
  return messages.some(({ text, why_not: obstacle }) => obstacle === null && /^(Prepare|Promise)/.test(text));
}

/** @param {View} view */
function isIdle({ messages }) {
  return messages.every((message) => message.why_not !== null);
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
