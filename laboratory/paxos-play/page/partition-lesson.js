// The quiz about a network partition with a leader on each side. The nodes of `paxos-lab-log` act out the student's
// pick. The correct pick is the one with `null` in place of a branch. `lessons.js` documents the fields.

import { retrySucceeded, staleRead, sidesDiffer } from "./outcomes.js";
import { clusterLedBy, cutBetween, settle } from "./steps.js";

/** @import { Quiz } from "./lessons.js" */

const CUTS = cutBetween(["n1", "n2"], ["n3", "n4", "n5"]);

const WRITES = `# Each client sends a command to the leader on its own side.
request n1 propose A2:y
deliver n1 n2 Accept
deliver n2 n1 Accepted
request n3 propose B1:g
deliver
deliver`;

const HEALING = `${WRITES}
heal
fire n3 Heartbeat
deliver`;

/** @type {Quiz} */
export const PARTITION_LESSON = {
  title: "Two sides, two leaders",
  topic: "Network partitions",
  needs: "client",
  page: "fail-over",
  goal: "The network is partitioned. n1 still thinks it is the leader, but n3, n4 and n5 have elected n3.",
  hint: "n1 can't tell a network partition from the crash of three nodes. What would n3, n4 and n5 do in each case?",
  script: `${clusterLedBy("n1", "nodes 5")}
request n1 propose A1:x
${settle("n1")}
${CUTS.join("\n")}
request n3 campaign
stabilize
`,
  questions: [
    {
      text: "Each leader receives a command. Whose votes does it need?",
      picks: [
        [
          "a majority of its side",
          {
            mutant: "pick-s1-own-side",
            steps: WRITES,
            outcome: sidesDiffer,
            why: "A majority of one side and a majority of the other have no node in common.",
          },
        ],
        ["a majority of all five", null],
      ],
    },
    {
      text: "n3 has responded to client B, but A is still waiting. May n1 serve a read?",
      scene: WRITES,
      picks: [
        [
          "yes, a read changes nothing",
          {
            mutant: "read-at-once",
            steps: `${WRITES}
request n1 read 1`,
            outcome: staleRead,
            why: "n1 can't know what the other side has chosen.",
          },
        ],
        ["no", null],
      ],
    },
    {
      text: "n1 and n2 voted for A2:y in s1. What do they execute there once the network heals?",
      scene: WRITES,
      picks: [
        [
          "A2:y, their vote",
          {
            mutant: "deliver-old-vote",
            steps: HEALING,
            outcome: sidesDiffer,
            why: "A2:y had only two of the five votes, so it was never chosen.",
          },
        ],
        ["B1:g", null],
      ],
    },
  ],
  correctBranch: {
    steps: `${HEALING}
stabilize
# Client A still has no response, so it retries with the new leader.
request n3 propose A2:y
deliver
deliver`,
    outcome: retrySucceeded,
  },
  rule:
    "At most one side can hold a majority of all nodes, and only that side serves clients. The other waits, " +
    "and catches up once the partition heals.",
};
