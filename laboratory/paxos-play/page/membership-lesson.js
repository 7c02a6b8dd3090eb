// The quiz about membership changes, in which a change takes effect α slots after the slot where it is chosen. The
// nodes of `paxos-lab-log` act out the student's pick. `lessons.js` documents the fields.

import { disjointQuorums, windowFull } from "./outcomes.js";
import { clusterLedBy, elect, settle, vote } from "./steps.js";

/** @import { Branch, Quiz } from "./lessons.js" */
/** @import { Answer } from "./types.js" */

const OLD_VOTERS = "n1 n2 n3";
const NEW_VOTERS = "n4 n5 n6";
const UNKNOWN = "not known yet";

const CATCH_UP = `# n1 fetches the earlier slots and then executes its own value.
fire n2 Heartbeat
deliver n2 n1 Heartbeat
deliver n1 n2 Alive`;

const TWO_IN_FLIGHT = "request n1 propose x\nrequest n1 propose y";

/** @type {Branch} */
const KEEPS_OLD_VOTERS = {
  mutant: "members-bold",
  steps: `${TWO_IN_FLIGHT}
${["s2", "s0", "s1"].map((slot) => vote("n1", "n2", `b1.1 ${slot}`)).join("\n")}
# n4 learns s0 and s1, so it knows that n4, n5 and n6 vote in s2.
deliver n1 n4 Accept b1.1 s0
deliver n1 n4 Accept b1.1 s1
fire n1 Heartbeat
deliver n1 n4 Heartbeat
${elect("n4", "n5")}
request n4 propose z
${vote("n4", "n5", "b1.4 s2")}`,
  outcome: oldAgainstNew,
  why: "n1 proposed in s2 before it had learned the value of s0.",
};

const WAITING = { steps: "request n1 propose x", outcome: windowFull, isSafe: true };

/** @type {Quiz} */
export const MEMBERSHIP_LESSON = {
  title: "Who votes in this slot?",
  needs: "",
  page: "members",
  lab: "members",
  goal: "n1, n2 and n3 are the voters, and α is 2. In s0, n1 has just proposed replacing them with n4, n5 and n6.",
  hint:
    "A membership change takes effect α slots after the slot in which it is chosen. " +
    "Does n1 know yet what is chosen in s0?",
  script: `${clusterWithWindow(2)}request n1 propose members 1: n4 n5 n6, window 2
`,
  questions: [
    {
      text: "Who votes in s0?",
      picks: [
        [OLD_VOTERS, null],
        [NEW_VOTERS, switchesTooEarly(0, "pick-s0-new-voters")],
      ],
    },
    {
      text: "Who votes in s1?",
      picks: [
        [OLD_VOTERS, null],
        [NEW_VOTERS, switchesTooEarly(1, "pick-s1-new-voters")],
        [
          UNKNOWN,
          {
            ...WAITING,
            mutant: "members-waits",
            why: "But waiting is as slow as using α = 1. With α = 2, the value in s0 can't change who votes in s1.",
          },
        ],
      ],
    },
    {
      text: "Who votes in s2?",
      picks: [
        [OLD_VOTERS, KEEPS_OLD_VOTERS],
        [NEW_VOTERS, switchesTooEarly(2, "members-proposed")],
        [UNKNOWN, null],
      ],
    },
  ],
  correctBranch: {
    steps: `${TWO_IN_FLIGHT}
# n1 has rejected y, because it can't know the voters of s2 until it has learned s0.
${vote("n1", "n2", "b1.1 s0")}
request n1 propose y
${settle("n1")}`,
  },
  rule:
    "The value in s0 determines who votes in s2, so n1 waited until it had learned that value. In the meantime, " +
    "up to α = 2 slots could be in flight.",
  extraBranches: [
    ["What if n1 does not wait?", KEEPS_OLD_VOTERS],
    [
      "What if α is 1?",
      {
        ...WAITING,
        script: clusterWithWindow(1),
        steps: TWO_IN_FLIGHT,
        why:
          "Another leader could get a membership change chosen in any open slot. With α = 1, " +
          "each slot must therefore wait a round trip for the previous one.",
      },
    ],
  ],
};

/**
 * Returns a script with three voters, led by n1, and three spare nodes.
 * @param {number} alpha
 */
function clusterWithWindow(alpha) {
  const header = `nodes 6\noption members 3\noption window ${alpha}`;
  return `${clusterLedBy("n1", header)}\n`;
}

/**
 * Returns the branch in which n1 already counts the new voters in `slot`. The old voters then elect n2 and choose other
 * values, one of which replaces the membership change.
 * @param {number} slot
 * @param {string} mutant
 * @returns {Branch}
 */
function switchesTooEarly(slot, mutant) {
  const steps = ["x", "y"].slice(0, slot).map((value) => `request n1 propose ${value}`);
  for (const voter of ["n4", "n5"]) {
    steps.push(vote("n1", voter, `b1.1 s${slot}`));
  }

  steps.push("# n2 and n3 have not received the change, so they still count the old voters.", elect("n2", "n3"));
  for (const [index, value] of ["u", "v", "w"].slice(0, slot + 1).entries()) {
    steps.push(`request n2 propose ${value}`, vote("n2", "n3", `b1.2 s${index}`));
  }

  if (slot > 0) steps.push(CATCH_UP + "\ndeliver n2 n1 Learn".repeat(slot));

  return {
    mutant,
    steps: steps.join("\n"),
    outcome: oldAgainstNew,
    why: "The membership change had only been proposed, and n2 never saw it.",
  };
}

/**
 * Describes a slot in which the old voters and the new ones chose different values.
 * @param {Answer} answer
 */
function oldAgainstNew(answer) {
  return disjointQuorums(answer, [OLD_VOTERS.split(" "), NEW_VOTERS.split(" ")]);
}
