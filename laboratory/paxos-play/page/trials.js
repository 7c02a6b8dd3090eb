// The lessons about failure detection. The student sets the clock and predicts. Then the page measures the run, so a verdict
// is right with all settings.

import { counted } from "./dom.js";
import { withLeader } from "./living.js";

/** @import { Trial } from "./lessons.js" */
/** @import { Time, Timing, View } from "./run.js" */

const CRASHED = `${withLeader("multi", 3)}request n1 propose A1:x\nstabilize\nfire n1 Heartbeat\nstabilize\ncrash n1\n`;

/** The three parts of the first outage. `null` if it has not ended. @param {Time} time */
function parts({ outages: [outage] }) {
  const { since, noticed, elected, ended } = outage ?? {};
  return noticed && elected && ended ? [noticed - since, elected - noticed, ended - elected] : null;
}

/** @param {number[]} numbers */
const sum = (numbers) => numbers.reduce((one, other) => one + other);
/** One election after the longest timeout needs a probe, a ballot and a command. @param {Timing} timing */
const limits = ({ timeout, delay }) => [timeout, 2 * timeout + 7 * delay];
/** @param {View} view */
const isSafe = (view) => view.invariants.every((light) => light.broken_by === null);

/** @type {Trial} */
const OUTAGE = {
  title: "How long is the service down?",
  topic: "Failure detection",
  page: "fail-over",
  goal: "The leader n1 has just crashed, but no node knows yet. Set the timeout and delay, then predict.",
  hint: "A node can only detect the crash because the heartbeats stop. It then needs one round trip for its probe, which asks whether the others have lost the leader too, one for the election and one for a command.",
  script: CRASHED,
  needs: "",
  speed: "1000",
  predictions: [
    {
      text: "How long will the client go unanswered?",
      picks: (timing) => {
        const [least, most] = limits(timing);
        return [`less than ${least} ms`, `${least} to ${most} ms`, `more than ${most} ms`];
      },
      result: (time) =>
        limits(time.timing).filter((limit, index) => limit + index <= sum(parts(time) ?? [Infinity])).length,
    },
    {
      text: "Which part will take longest?",
      picks: () => ["noticing the crash", "the election", "the next command"],
      result: (time) => {
        const all = parts(time);
        return all ? all.indexOf(Math.max(...all)) : 1;
      },
    },
  ],
  end: (time) => time.outages[0]?.ended ?? 3000,
  outcome: (time) => {
    const all = parts(time);
    return all
      ? `The service was down for ${sum(all)} ms: ${all[0]} ms until a timer expired, ${all[1]} ms for the election, and ${all[2]} ms for the next command.`
      : "The service is still down, because no election had time to complete.";
  },
  lacks: (time) =>
    sum(parts(time) ?? [Infinity]) <= limits(time.timing)[1] && time.elections <= 2
      ? null
      : "Some elections failed. Try a timeout that is longer than two round trips.",
  rule: "A crashed node sends nothing, so the others must wait for a timeout to detect the failure. The rest of the failover takes a few round trips.",
};

const LENGTH = 2000;

/** @type {Trial} */
const TOO_SHORT = {
  title: "A timeout shorter than a round trip",
  topic: "Failure detection",
  page: "fail-over",
  goal: "The leader n1 has just crashed. Set the minimum timeout below one round trip, such as 100 ms with a 60 ms delay, then predict.",
  hint: "A node waits one round trip for the replies to its probe. As a candidate, it then waits another for the promises. What does it do if its timer expires first?",
  script: CRASHED,
  needs: "",
  speed: "300",
  predictions: [
    {
      text: "How many elections will start in two seconds?",
      picks: () => ["none", "one", "several"],
      result: (time) => Math.min(time.elections, 2),
    },
    {
      text: "Will two values be chosen in one slot?",
      picks: () => ["yes", "no"],
      result: (_, view) => Number(isSafe(view)),
    },
  ],
  end: () => LENGTH,
  outcome: ({ outages, elections, needless }, view) => {
    const down = sum([0, ...outages.map(({ since, ended }) => Math.max(Math.min(ended ?? LENGTH, LENGTH) - since, 0))]);
    const begun =
      elections === 0
        ? "No election started, because every reply to a probe arrived after the next timeout."
        : `${counted(elections, "election")} started, ${needless} of them needlessly.`;
    return `${begun} The service was down for ${down.toLocaleString("en")} of 2,000 ms${isSafe(view) ? ", but all invariants held" : ""}.`;
  },
  lacks: ({ timing: { timeout, delay }, needless }) => {
    if (needless > 1) return null;
    return timeout >= 2 * delay
      ? `Now make the timeout shorter than the round trip of ${2 * delay} ms.`
      : "Now find settings that cause needless elections, such as a 100 ms timeout and a 60 ms delay.";
  },
  rule: "A node can't tell a slow reply from a failure, so a timeout that is too short hurts availability, but never safety.",
};

export const CLOCK_LESSONS = [OUTAGE, TOO_SHORT];
