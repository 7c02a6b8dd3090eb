// The lesson about a split network. Nodes of `paxos-lab-log` play what the student has picked.

import { answeredLate, oldValue, sidesDiffer } from "./outcomes.js";
import { led, settle } from "./predictions.js";

/** @import { Quiz } from "./lessons.js" */

const CUTS = ["n1", "n2"].flatMap((one) => ["n3", "n4", "n5"].flatMap((other) => [`cut ${one} ${other}`, `cut ${other} ${one}`]));

const WRITES = `# Each client asks the leader of its side.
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
  topic: "A split network",
  needs: "client",
  page: "fail-over",
  goal: "The network has split. n1 still believes that it leads, but n3, n4 and n5 have elected n3.",
  hint: "n1 cannot tell a split from three crashes. What would n3, n4 and n5 do in each case?",
  script: `${led("n1", "nodes 5")}\nrequest n1 propose A1:x\n${settle("n1")}\n${CUTS.join("\n")}\nrequest n3 campaign\nstabilize\n`,
  questions: [
    {
      text: "Each leader gets a command. Whose votes does it need?",
      picks: [
        ["a majority of its side", { mutant: "pick-s1-own-side", steps: WRITES, outcome: sidesDiffer, why: "The majorities of two sides have no common node." }],
        ["a majority of all five", null],
      ],
    },
    {
      text: "n3 has answered client B, and A still waits. May n1 answer a read?",
      scene: WRITES,
      picks: [
        ["yes, a read changes nothing", { mutant: "read-at-once", steps: `${WRITES}\nrequest n1 read 1`, outcome: oldValue, why: "n1 cannot know what the other side has chosen." }],
        ["no", null],
      ],
    },
    {
      text: "n1 and n2 have voted for A2:y in s1. What do they execute there after the healing?",
      scene: WRITES,
      picks: [
        ["A2:y, their vote", { mutant: "deliver-old-vote", steps: HEALING, outcome: sidesDiffer, why: "Two of five votes never chose A2:y." }],
        ["B1:g", null],
      ],
    },
  ],
  right: { steps: `${HEALING}\nstabilize\n# Client A still has no answer, so it asks the new leader.\nrequest n3 propose A2:y\ndeliver\ndeliver`, outcome: answeredLate },
  rule: "Only one side can have a majority of all nodes, so only one side answers. The other one waits, and learns the log after the healing.",
};
