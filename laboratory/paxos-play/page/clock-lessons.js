// The lessons about failure detection. The student sets the clock and makes predictions. The page then measures the
// run, so its verdict is correct for any settings.

import { pluralise } from "./dom.js";
import { timedScriptWithLeader } from "./presets.js";
import { allInvariantsHold } from "./view.js";

/** @import { Trial } from "./lessons.js" */
/** @import { Time, Timing, View } from "./types.js" */

/** How long the first lesson waits for the outage to end. */
const FAILOVER_TIMEOUT_MS = 3000;
/** How long the second lesson runs. */
const OBSERVATION_MS = 2000;

const LEADER_HAS_CRASHED = `${timedScriptWithLeader("multi", 3)}request n1 propose A1:x
stabilize
fire n1 Heartbeat
stabilize
crash n1
`;

const FAILOVER_STAGES = ["noticing the crash", "the election", "the next command"];

/** @type {Trial} */
const OUTAGE_LENGTH = {
  title: "How long is the service down?",
  topic: "Failure detection",
  page: "fail-over",
  goal: "The leader n1 has just crashed, but no node knows yet. Keep the timeout above two round trips, then predict.",
  hint:
    "A node can only detect the crash because the heartbeats stop. It then needs one round trip for its probe, " +
    "which asks whether the others have lost the leader too, one for the election and one for a command.",
  script: LEADER_HAS_CRASHED,
  needs: "",
  predictions: [
    {
      text: "How long will the client go unanswered?",
      picks(timing) {
        const { min, max } = expectedOutage(timing);
        return [`less than ${min} ms`, `${min} to ${max} ms`, `more than ${max} ms`];
      },
      correctPick(time) {
        const { min, max } = expectedOutage(time.timing);
        const duration = outageDuration(time);
        if (duration < min) return 0;
        return duration <= max ? 1 : 2;
      },
    },
    {
      text: "Which part will take longest?",
      picks: () => FAILOVER_STAGES,
      correctPick: (time) => FAILOVER_STAGES.indexOf(longestStage(time)),
    },
  ],
  endTime: (time) => time.outages[0]?.ended ?? FAILOVER_TIMEOUT_MS,
  outcome: describeFailover,
  // With the settings that the lesson requires, a single election is always shorter than the wait for a timer.
  explainException: (time) =>
    longestStage(time) === "the election"
      ? "The election took longest because it was repeated: another timeout started a new election before the " +
        "service was back. A single election would have taken less time than noticing the crash."
      : null,
  checkSettings({ timing }) {
    const twoRoundTrips = 4 * timing.delay;
    if (timing.timeout > twoRoundTrips) return null;
    return `Now make the timeout longer than two round trips, which take ${twoRoundTrips} ms.`;
  },
  rule:
    "A crashed node sends nothing, so the others must wait for a timeout to detect the failure. " +
    "The rest of the failover takes a few round trips.",
};

/** @type {Trial} */
const SHORT_TIMEOUT = {
  title: "A timeout shorter than a round trip",
  topic: "Failure detection",
  page: "fail-over",
  goal:
    "The leader n1 has just crashed. Set the minimum timeout below one round trip, " +
    "such as 100 ms with a 60 ms delay, then predict.",
  hint:
    "A node waits one round trip for the replies to its probe. As a candidate, " +
    "it then waits another for the promises. What does it do if its timer expires first?",
  script: LEADER_HAS_CRASHED,
  needs: "",
  speed: "300",
  predictions: [
    {
      text: "How many elections will start in two seconds?",
      picks: () => ["none", "one", "several"],
      correctPick: (time) => Math.min(time.elections, 2),
    },
    {
      text: "Will two values be chosen in one slot?",
      picks: () => ["yes", "no"],
      correctPick: (_, view) => (allInvariantsHold(view) ? 1 : 0),
    },
  ],
  endTime: () => OBSERVATION_MS,
  outcome: (time, view) => `${describeElections(time)} ${describeDowntime(time, view)}`,
  checkSettings({ timing }) {
    const roundTrip = 2 * timing.delay;
    if (timing.timeout < roundTrip) return null;
    return `Now make the timeout shorter than the round trip of ${roundTrip} ms.`;
  },
  rule:
    "A node can't tell a slow reply from a failure, so a timeout that is too short hurts availability, " +
    "but never safety.",
};

export const CLOCK_LESSONS = [OUTAGE_LENGTH, SHORT_TIMEOUT];

/**
 * Returns how long an outage lasts if the first election succeeds. The maximum allows for the longest timeout, a round
 * trip each for the probe, the ballot and a command, and one delay to spare.
 * @param {Timing} timing
 */
function expectedOutage({ timeout, delay }) {
  return { min: timeout, max: 2 * timeout + 7 * delay };
}

/**
 * Returns the duration of each of the `FAILOVER_STAGES` in the first outage, or `null` if it hasn't ended.
 * @param {Time} time
 */
function stageDurations(time) {
  const { since, noticed, elected, ended } = time.outages[0] ?? {};
  if (!noticed || !elected || !ended) return null;

  return [noticed - since, elected - noticed, ended - elected];
}

/**
 * Returns the longest of the `FAILOVER_STAGES`. If the outage hasn't ended, that is the election.
 * @param {Time} time
 */
function longestStage(time) {
  const durations = stageDurations(time);
  return durations ? FAILOVER_STAGES[durations.indexOf(Math.max(...durations))] : "the election";
}

/** @param {Time} time */
function outageDuration(time) {
  return stageDurations(time)?.reduce((total, duration) => total + duration) ?? Infinity;
}

/** @param {Time} time */
function describeFailover(time) {
  const durations = stageDurations(time);
  if (!durations) return "The service is still down, because no election had time to complete.";

  const [detection, election, command] = durations;
  const [{ elections }] = time.outages;
  const attempts = elections > 1 ? pluralise(elections, "election") : "the election";
  return (
    `The service was down for ${outageDuration(time)} ms: ${detection} ms until a timer expired, ` +
    `${election} ms for ${attempts}, and ${command} ms for the next command.`
  );
}

/** @param {Time} time */
function describeElections({ elections, needless }) {
  if (elections === 0) return "No election started, because every reply to a probe arrived after the next timeout.";
  return `${pluralise(elections, "election")} started, ${needless} of them needlessly.`;
}

/**
 * @param {Time} time
 * @param {View} view
 */
function describeDowntime(time, view) {
  let downtime = 0;
  for (const { since, ended } of time.outages) {
    const end = Math.min(ended ?? Infinity, OBSERVATION_MS);
    downtime += Math.max(end - since, 0);
  }

  const share = `${downtime.toLocaleString("en")} of ${OBSERVATION_MS.toLocaleString("en")} ms`;
  const safetyNote = allInvariantsHold(view) ? ", but all invariants held" : "";
  return `The service was down for ${share}${safetyNote}.`;
}
