// The lesson about a split network. Nodes of `paxos-lab-log` play what the student has picked.

import { answeredLate, oldValue, sidesDiffer } from "./outcomes.js";
import { led, settle } from "./predictions.js";

/** @import { Quiz } from "./lessons.js" */

const CUTS = ["n1", "n2"].flatMap((one) =>
  ["n3", "n4", "n5"].flatMap((other) => [`cut ${one} ${other}`, `cut ${other} ${one}`]),
);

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
export const SPLIT = {
  title: "Two sides, two leaders",
  topic: "Network partitions",
  needs: "client",
  page: "fail-over",
  goal: "The network is partitioned. n1 still thinks it is the leader, but n3, n4 and n5 have elected n3.",
  hint: "n1 can't tell a network partition from the crash of three nodes. What would n3, n4 and n5 do in each case?",
  script: `${led("n1", "nodes 5")}\nrequest n1 propose A1:x\n${settle("n1")}\n${CUTS.join("\n")}\nrequest n3 campaign\nstabilize\n`,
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
            steps: `${WRITES}\nrequest n1 read 1`,
            outcome: oldValue,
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
  right: {
    steps: `${HEALING}\nstabilize\n# Client A still has no response, so it retries with the new leader.\nrequest n3 propose A2:y\ndeliver\ndeliver`,
    outcome: answeredLate,
  },
  rule: "At most one side can hold a majority of all nodes, and only that side serves clients. The other waits, and catches up once the partition heals.",
};
