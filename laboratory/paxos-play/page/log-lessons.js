// The quizzes about replicated logs. Each asks what a node should do, and the nodes of `paxos-lab-log` then act out the
// student's pick. The correct pick is the one with `null` in place of a branch. `lessons.js` documents the fields.

import { executedTwice, logStuck, readRejected, sameText, staleRead } from "./outcomes.js";
import { textsDiffer, totalCost, twoChosen } from "./outcomes.js";
import { clusterLedBy, elect, settle, vote } from "./steps.js";

/** @import { Branch, Quiz } from "./lessons.js" */

// ---- A stable leader ----

/** @type {Branch} */
const THREE_ELECTIONS = {
  steps: ["y", "z"]
    .map((letter) => `request n1 campaign\nstabilize\nrequest n1 propose ${letter}\nstabilize`)
    .join("\n"),
  outcome: totalCost,
  isSafe: true,
  why: "Each election cost an extra round trip, and the promises reported nothing new.",
};

/** @type {Quiz} */
const ONE_ELECTION = {
  title: "One election, three commands",
  needs: "",
  page: "stable-leader",
  lab: "slots",
  goal: "n1 is the leader, and x is chosen in slot s0. Get y and z chosen with few messages.",
  hint: "Look at what a Prepare contains. Does any part of it depend on the command?",
  script: `${clusterLedBy("n1")}
request n1 propose x
stabilize
`,
  questions: [
    {
      text: "What must n1 send for each of them?",
      picks: [
        ["Prepare, then Accept", THREE_ELECTIONS],
        ["only Accept", null],
      ],
    },
  ],
  correctBranch: { steps: "request n1 propose y\nstabilize\nrequest n1 propose z\nstabilize", outcome: totalCost },
  rule:
    "A Prepare doesn't contain a command, and it covers all later slots. One election is therefore enough, " +
    "and each command takes one round trip instead of two.",
  extraBranches: [["Compare with three elections", THREE_ELECTIONS]],
};

// ---- One promise for all slots ----

const LATE_ACCEPT = `deliver n1 n3 Accept
deliver n3 n1
# No promise has reported a vote in s2, so n2 uses that slot for its next command.
request n2 propose y
${vote("n2", "n3", "b1.2 s2")}`;

/** @type {Quiz} */
const UNUSED_SLOTS = {
  title: "A promise covers unused slots",
  needs: "",
  page: "one-prepare",
  lab: "slots",
  goal: "n3 promised b1.2 to n2 when only s0 and s1 were in use. n1 missed that election.",
  hint: "n3's promise didn't report a vote in s2. What does n2 conclude from that?",
  script: `${clusterLedBy("n1")}
request n1 propose u
request n1 propose v
${settle("n1")}
${elect("n2", "n3")}
drop n2 n1 Prepare
request n1 propose x
drop n1 n2 Accept
`,
  questions: [
    {
      text: "n1 proposes x for s2 in b1.1. What must n3 do?",
      picks: [
        ["refuse", null],
        [
          "vote for x",
          {
            mutant: "slots-used",
            steps: LATE_ACCEPT,
            outcome: twoChosen,
            why: "n2 relied on n3's report that it had not voted in s2.",
          },
        ],
      ],
    },
  ],
  correctBranch: {
    steps: `${LATE_ACCEPT}
${settle("n2")}`,
    outcome: sameText,
  },
  rule:
    "n3 refused x. A leader may propose any command in a slot where no vote was reported, " +
    "so the promise must cover unused slots too.",
};

// ---- The takeover ----

const TAKE_OVER = `deliver n2 n3 Promise
stabilize
# A new command gets the slot after the last one that n3 has used.
request n3 propose z
${settle("n3")}`;

/**
 * Returns a pick in which the new leader proposes the wrong thing in a slot.
 * @param {string} slot
 * @param {string} value
 * @param {Branch["outcome"]} outcome
 * @param {string} why
 * @returns {[string, Branch]}
 */
function wrongFill(slot, value, outcome, why) {
  return [value, { mutant: `pick-${slot}-${value}`, steps: TAKE_OVER, outcome, why }];
}

const WHY_ALREADY_CHOSEN = "The reported vote and n1's vote, which you couldn't see, already formed a majority.";
const WHY_STUCK = "Nodes execute the slots in order.";

/** @type {Quiz} */
const FILL_THE_LOG = {
  title: "Fill the log",
  needs: "",
  page: "holes",
  lab: "takeover",
  goal: "You are n3, the new leader. Promises from n2 and n3 report the votes in the table. n1 is down.",
  hint: "Consider each slot separately. Depending on how n1 voted, could a value already have been chosen there?",
  // Every value that might be chosen really is, so that every unsafe pick does harm. The rejected request for y
  // supplies the value for the pick "a new command".
  script: `${clusterLedBy("n2")}
request n2 propose u
deliver n2 n1 Accept
request n2 propose v
drop n1 n2 Accepted
drop n2 n1 Accept
drop n2 n3 Accept
drop n2 n3 Accept
${elect("n1", "n3")}
request n1 propose w
${vote("n1", "n3", "b2.1 s1")}
request n1 propose k
request n1 propose x
${vote("n1", "n2", "b2.1 s3")}
drop n1 n2 Prepare
${"drop n1 n2 Accept\ndrop n1 n3 Accept\n".repeat(3)}crash n1
request n3 campaign
drop n3 n1 Prepare
request n3 propose y
deliver n3 n2 Prepare
`,
  hiddenNodes: ["n1"],
  questions: [
    {
      text: "What do you propose in s0?",
      picks: [
        ["u", null],
        wrongFill("s0", "no-op", twoChosen, WHY_ALREADY_CHOSEN),
        wrongFill("s0", "nothing", logStuck, WHY_STUCK),
      ],
    },
    {
      text: "What do you propose in s1?",
      picks: [
        wrongFill("s1", "v", twoChosen, "n2 has the longer log, but its vote in s1 has the lower ballot."),
        ["w", null],
        wrongFill("s1", "no-op", twoChosen, WHY_ALREADY_CHOSEN),
        wrongFill("s1", "nothing", logStuck, WHY_STUCK),
      ],
    },
    {
      text: "What do you propose in s2?",
      picks: [
        [
          "x, moved from s3",
          {
            mutant: "takeover-moves",
            steps: TAKE_OVER,
            outcome: twoChosen,
            why: "A value that may already have been chosen must stay in its slot.",
          },
        ],
        [
          "a new command",
          {
            mutant: "pick-s2-y",
            steps: TAKE_OVER,
            outcome: sameText,
            isSafe: true,
            why: "Any value is allowed in s2. But what if no client has a command to send?",
          },
        ],
        ["no-op", null],
        wrongFill("s2", "nothing", logStuck, WHY_STUCK),
      ],
    },
    {
      text: "What do you propose in s3?",
      picks: [
        ["x", null],
        wrongFill("s3", "no-op", twoChosen, WHY_ALREADY_CHOSEN),
        wrongFill("s3", "nothing", twoChosen, "n3 treated s3 as a free slot and used it for its next command."),
      ],
    },
  ],
  correctBranch: { steps: TAKE_OVER, outcome: sameText },
  rule:
    "In each slot, the vote with the highest ballot wins. " +
    "The no-op is safe because a majority promised without reporting a vote in s2, " +
    "so no lower ballot can choose n1's value k. It is needed because x can't be executed until s2 is filled.",
};

// ---- Catching up ----

const HEARTBEAT_ARRIVES = "deliver n2 n1 Heartbeat";

/** @type {Quiz} */
const MY_VOTE = {
  title: "My vote is not the result",
  needs: "",
  page: "catching-up",
  lab: "deliver",
  goal: "You are n1 and have restarted. A heartbeat from n2, the leader in b1.2, says “chosen below s2”.",
  hint:
    "The heartbeat says that the slots below s2 are chosen, but not what their values are. " +
    "Which of your votes could n2 have counted?",
  script: `${clusterLedBy("n1")}
request n1 propose x
drop n1 n2 Accept
drop n1 n3 Accept
crash n1
${elect("n2", "n3")}
drop n2 n1 Prepare
request n2 propose y
drop n2 n1 Accept
stabilize
restart n1
request n2 propose z
stabilize
fire n2 Heartbeat
deliver n2 n3 Heartbeat
deliver n3 n2 Alive
`,
  hiddenNodes: ["n2", "n3"],
  questions: [
    {
      text: "What may you execute when it arrives?",
      picks: [
        [
          "x and z",
          {
            mutant: "deliver-old-vote",
            steps: HEARTBEAT_ARRIVES,
            outcome: textsDiffer,
            why: "The vote for x is from an earlier ballot, and x was never chosen.",
          },
        ],
        [
          "only z",
          {
            mutant: "deliver-hole",
            steps: HEARTBEAT_ARRIVES,
            outcome: textsDiffer,
            why: "z is chosen, but the command in s0 must be executed first.",
          },
        ],
        ["nothing", null],
      ],
    },
  ],
  correctBranch: {
    steps: `${HEARTBEAT_ARRIVES}
# n1 has learned z and asks for the value of s0.
deliver n1 n2 Alive
deliver n2 n1 Learn
stabilize`,
    outcome: sameText,
  },
  rule:
    "Below s2, a vote cast in the leader's ballot is for the chosen value, " +
    "but an older vote may be for a value that lost. n1 therefore fetched the value of s0 before executing z.",
};

// ---- Retries ----

/**
 * Returns the steps in which n2 is elected and gets the client's command chosen.
 * @param {string} command
 */
function sendToNewLeader(command) {
  return `${elect("n2", "n3")}
stabilize
request n2 propose ${command}
${settle("n2")}`;
}

/** @type {Quiz} */
const SENT_TWICE = {
  title: "Sent twice",
  needs: "client",
  page: "exactly-once",
  lab: "once",
  goal:
    "You are client A and want to append x once. You sent A1:x, your command number 1, " +
    "but n1 crashed without responding.",
  hint: "You can't know whether your command was chosen. How can a node tell a retry from a new command?",
  script: `${clusterLedBy("n1")}
request n1 propose A1:x
deliver n1 n2 Accept
drop n1 n3 Accept
drop n2 n1 Accepted
crash n1
`,
  hiddenNodes: ["n1", "n2", "n3"],
  questions: [
    {
      text: "What do you send to the next leader?",
      picks: [
        ["A1:x", null],
        [
          "A2:x",
          {
            steps: sendToNewLeader("A2:x"),
            outcome: executedTwice,
            why: "A1:x was already chosen, and a new sequence number makes it a new command.",
          },
        ],
      ],
    },
    {
      text: "A1:x may then be chosen in two slots. Which nodes must track the sequence numbers they execute?",
      picks: [
        [
          "none",
          {
            mutant: "once-no-table",
            steps: sendToNewLeader("A1:x"),
            outcome: executedTwice,
            why: "Paxos chooses one value for each slot. It doesn't detect duplicates across slots.",
          },
        ],
        [
          "the leader",
          {
            mutant: "once-leader",
            steps: sendToNewLeader("A1:x"),
            outcome: textsDiffer,
            why: "The follower didn't recognise the duplicate.",
          },
        ],
        ["all", null],
      ],
    },
  ],
  correctBranch: { steps: sendToNewLeader("A1:x"), outcome: sameText },
  rule:
    "A1:x was chosen in two slots but executed only once. " +
    "Every node stores each client's latest sequence number and response, so all nodes skip the same duplicates.",
};

// ---- Reads ----

const N1_IS_REPLACED = `# n2 and n3 elect n2 and choose a write. None of n2's messages reaches n1.
${elect("n2", "n3")}
request n2 propose A2:y
${vote("n2", "n3", "b1.2 s1")}
# The write has completed. Only now does a client ask n1 for the text.`;

/** @type {Branch} */
const READ_AT_ONCE = {
  mutant: "read-at-once",
  steps: `${N1_IS_REPLACED}
request n1 read 1`,
  outcome: staleRead,
  why: "A leader doesn't notice immediately that it has been replaced.",
};

/** @type {Quiz} */
const OLD_LEADER = {
  title: "The leader that does not know",
  needs: "client",
  page: "reads",
  lab: "read",
  goal: "The leader n1 has executed every command. A read must reflect every write that completed before it started.",
  hint: "What could n2 and n3 do while n1 is cut off from them?",
  script: `${clusterLedBy("n1")}
request n1 propose A1:x
${settle("n1")}
`,
  questions: [
    {
      text: "When may n1 serve a read?",
      picks: [
        ["at once", READ_AT_ONCE],
        ["after it has asked a majority", null],
      ],
    },
    {
      text: "n3's late reply for an earlier read confirms that n1 leads. Does it count for a new read?",
      picks: [
        [
          "it counts",
          {
            mutant: "read-earlier",
            steps: `request n1 read 1
# n3's reply is delayed.
deliver n1 n3 Question
${N1_IS_REPLACED}
request n1 read 2
deliver n3 n1 Confirm`,
            outcome: staleRead,
            why: "n3 sent that confirmation before n2 was elected.",
          },
        ],
        ["it does not count", null],
      ],
    },
  ],
  correctBranch: {
    steps: `${N1_IS_REPLACED}
request n1 read 1
deliver n1 n3 Question
deliver n3 n1 Refused`,
    outcome: readRejected,
  },
  rule:
    "n1 asked for confirmation after the read started. " +
    "Every majority includes a node that elected n2 and therefore refuses to confirm, " +
    "so n1 could not return its stale text.",
  extraBranches: [["Let n1 respond at once", READ_AT_ONCE]],
};

export const LOG_LESSONS = [ONE_ELECTION, UNUSED_SLOTS, FILL_THE_LOG, MY_VOTE, SENT_TWICE, OLD_LEADER];
