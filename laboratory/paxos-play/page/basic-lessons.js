// The first eight lessons, which introduce the rules of Paxos. In most of them, the student reaches a goal by
// delivering messages and crashing nodes. `lessons.js` documents the fields.

import { twoChosen } from "./outcomes.js";
import { GOALS } from "./task-goals.js";

/** @import { Quiz, Task } from "./lessons.js" */

/** A cluster that syncs every write immediately, so that the student only decides when messages arrive. */
export const BASIC_HEADER = "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\n";

/** The menu groups lessons by topic, so lessons 7 and 8 share one to keep it in numerical order. */
const BEYOND_BASIC_PAXOS = "Beyond Basic Paxos";

/** @type {Task} */
const FIRST_PROPOSAL = {
  title: "The first proposal",
  storedAs: "A value is chosen",
  needs: "steps propose deliver",
  page: "five-steps",
  goal: "Get a value chosen.",
  hint:
    "A proposer first collects promises from a majority, and then votes from a majority. " +
    "Two of the three nodes form a majority, and the proposer can count itself.",
  script: BASIC_HEADER,
  solution: `# n1 asks all nodes, including itself, for promises.
request n1 propose blue
deliver n1 n2 Prepare
# n1 and n2 form a majority, so once n1 has n2's promise it may ask for votes.
deliver n2 n1 Promise
# n1 has already voted for blue. Watch what changes when n2 votes too.
deliver n1 n2 Accept`,
  requiresGuess: true,
  checklist: GOALS.valueChosen,
  rule:
    "A majority has voted for the same value in the same ballot. From that moment the value is chosen, " +
    "even if no node has counted the votes yet.",
};

/** @type {Task} */
const PROPOSER_CRASHES = {
  title: "The proposer crashes",
  needs: "steps propose deliver crash restart Retry",
  page: "keep-the-value",
  goal:
    "Let n1 propose blue and crash. Then have another node propose a different value." +
    " It must end up learning blue.",
  hint:
    "Let another node vote for blue before n1 crashes. " +
    "That node's promise will report the vote to the next proposer.",
  script: BASIC_HEADER,
  solution: `request n1 propose blue
deliver n1 n2 Prepare
deliver n2 n1 Promise
# n2 votes for blue. Now blue is chosen, but no node knows it.
deliver n1 n2 Accept
crash n1
# A client asks n3 to propose a different value.
request n3 propose green
deliver n3 n2 Prepare
# n2's promise reports its vote for blue. Watch which value n3 proposes.
deliver n2 n3 Promise
deliver n3 n2 Accept
deliver n2 n3 Accepted`,
  checklist: GOALS.valueSurvives,
  rule:
    "blue outlived its proposer. A later proposer gives up its own value when it hears that blue is chosen, " +
    "and also when the highest vote in its promises is for blue, because blue might then already have been chosen.",
};

/** @type {Quiz} */
const HIGHEST_BALLOT = {
  title: "The highest ballot",
  needs: "steps",
  page: "keep-the-value",
  goal:
    "A client asks n5 to propose green. Promises from n1, n3 and n5 report the votes in the table. " +
    "n5's is the most recent.",
  hint: "Every earlier proposer had to follow the same rule as n5. What does the vote for red tell you about blue?",
  // The right value is not the most frequent one or the newest one, and it is reported neither first nor last.
  script: `${BASIC_HEADER.replace("nodes 3", "nodes 5")}
request n1 propose blue
deliver n1 n2 Prepare
deliver n1 n5 Prepare
deliver n2 n1 Promise
deliver n5 n1 Promise
request n2 propose red
deliver n2 n3 Prepare
deliver n2 n4 Prepare
deliver n3 n2 Promise
deliver n4 n2 Promise
deliver n2 n3 Accept
deliver n2 n4 Accept
deliver n1 n5 Accept
${"drop 0\n".repeat(12)}request n5 propose green
deliver n5 n3 Prepare
deliver n3 n5 Promise
deliver n5 n1 Prepare
`,
  hiddenNodes: ["n2", "n4"],
  questions: [
    {
      text: "Which value must n5 propose?",
      picks: [
        [
          "blue",
          {
            mutant: "M3d",
            steps: n5Proposes("blue"),
            outcome: twoChosen,
            why: "blue was reported more often and had the most recent vote, but its ballot was lower.",
          },
        ],
        ["red", null],
        [
          "green",
          {
            mutant: "M3b",
            steps: n5Proposes("green"),
            outcome: twoChosen,
            why: "A proposer may use its own value only if no promise reports a vote.",
          },
        ],
      ],
    },
  ],
  correctBranch: { steps: n5Proposes("red") },
  rule:
    "n5 proposed red, because ballot b1.2 is higher than b1.1. The proposer of b1.2 followed the same rule, " +
    "so no value other than red can be chosen in a lower ballot.",
};

/** @type {Task} */
const LIVELOCK = {
  title: "Two proposers block each other",
  needs: "steps propose deliver Retry",
  page: "two-proposers",
  goal: "Make n1 and n2 block each other, so that votes are refused in three ballots and no value is chosen.",
  hint:
    "Once n1 has its promises, let n3 promise a higher ballot to n2. Only then deliver n1's Accept to n3. " +
    "Fire n1's Retry timer to start its next ballot.",
  script: BASIC_HEADER,
  solution: `request n1 propose blue
deliver n1 n3 Prepare b1.1
deliver n3 n1 Promise b1.1
request n2 propose red
deliver n2 n3 Prepare b1.2
# n3 has promised b1.2, so it refuses to vote in b1.1.
deliver n1 n3 Accept b1.1
deliver n3 n2 Promise b1.2
# n1 tries again with a ballot higher than n2's.
fire n1 Retry
deliver n1 n3 Prepare b2.1
# Now n2 is too late.
deliver n2 n3 Accept b1.2
deliver n3 n1 Promise b2.1
fire n2 Retry
deliver n2 n3 Prepare b2.2
deliver n1 n3 Accept b2.1`,
  checklist: GOALS.proposersBlocked,
  rule:
    "Each time, a node refused to vote because it had already promised a higher ballot. If this goes on, " +
    "it is a livelock: Paxos stays safe, but without a backoff or a leader it may never choose a value.",
};

/** @type {Task} */
const CRASH_BEFORE_SYNC = {
  title: "A crash before the sync",
  needs: "steps propose deliver sync crash restart",
  page: "promises-on-disk",
  goal: "Here you decide when disks sync. Let n2 write a promise and lose it in a crash.",
  hint:
    "A record is durable only after the disk has synced (fsync). Sync n1's disk so that n1 sends its messages, " +
    "but don't sync n2's.",
  script: "protocol basic\nnodes 3\nloopback at-once\n",
  solution: `request n1 propose blue
# n1 sends its first message only after its disk has synced.
sync n1
deliver n1 n2 Prepare
# n2 has written its promise but hasn't synced or sent it yet.
crash n2`,
  checklist: GOALS.promiseLost,
  rule:
    "n2 lost a record, but no other node relies on it. " +
    "A node sends a promise or a vote only after syncing it to disk, " +
    "so after a restart it remembers every one that it has sent.",
};

/** @type {Task} */
const WRONG_ACCEPTOR = {
  title: "Break a wrong acceptor",
  needs: "steps propose deliver sync crash restart",
  page: "crash-and-disk",
  goal:
    "These acceptors reply before syncing their state to disk. Get two different " +
    "values chosen in at most 12 steps.",
  hint:
    "Let a node promise n2 that it will refuse n1's lower ballot. Then crash that node, " +
    "so that it forgets the promise while n2 still relies on it.",
  script: "protocol basic\nnodes 3\nloopback at-once\nmutant M1\n",
  solution: `request n1 propose a
request n2 propose b
sync n1
deliver n1 n2 Prepare b1.1
# n1 may now ask for votes for a.
deliver n2 n1 Promise b1.1
sync n2
deliver n2 n3 Prepare b1.2
# n3 has promised to refuse b1.1, but that promise isn't on its disk.
deliver n3 n2 Promise b1.2
deliver n2 n3 Accept b1.2 b
# The crash destroys n3's promise and its vote.
crash n3
restart n3
# n3 has forgotten its promise, so it votes in the lower ballot.
deliver n1 n3 Accept b1.1 a`,
  checklist: GOALS.twoValuesChosen,
  rule:
    "A node replied before its state was on disk, and then lost that state in a crash. " +
    "Another node still relied on the reply, so two different values were chosen.",
};

/** @type {Task} */
const NEW_LEADER = {
  title: "A new leader finishes old work",
  topic: BEYOND_BASIC_PAXOS,
  needs: "steps propose deliver campaign crash restart finish",
  page: "holes",
  goal:
    "The nodes now replicate a log. Elect n1, and let it propose blue and crash. " +
    "Elect another node and let it learn blue.",
  hint:
    "It is enough for one other node to vote for blue. " +
    "The new leader finds that vote in the promises and proposes the value again.",
  script: "protocol multi\nnodes 3\ndisk at-once\nloopback at-once\n",
  solution: `request n1 campaign
# n1 is elected once, for all slots of the log.
stabilize
request n1 propose blue
deliver n1 n2 Accept
crash n1
request n2 campaign
deliver n2 n3 Prepare
# This promise makes n2 the leader. It proposes the value of its own earlier vote again.
deliver n3 n2 Promise
stabilize`,
  checklist: GOALS.workFinished,
  rule:
    "blue outlived its leader. Unless a new leader hears that a slot is decided, it proposes the highest vote " +
    "that its promises report for that slot again, because the value may already have been chosen.",
};

/** @type {Task} */
const FAST_COLLISION = {
  title: "A collision in Fast Paxos",
  topic: BEYOND_BASIC_PAXOS,
  needs: "steps propose deliver Retry finish",
  page: "fast",
  goal:
    "In Fast Paxos, any node can propose directly. Make two proposals collide, " +
    "then get one chosen in a later ballot.",
  hint:
    "With four nodes, a value needs three votes in the fast ballot. " +
    "Give each value two votes to cause a collision, and then let the protocol finish.",
  script: "protocol fast\nnodes 4\nquorums fast\ndisk at-once\nloopback at-once\n",
  solution: `request n1 propose blue
request n4 propose red
deliver n1 n2 Accept
# Two nodes have voted for blue and two for red, so neither can get three votes.
deliver n4 n3 Accept
deliver n2 n1 Accepted
# n3's vote for red reveals the collision to n1. Watch what it proposes, and in which ballot.
deliver n3 n1 Accepted
deliver n1 n2 Accept b0.1
deliver n1 n3 Accept b0.1`,
  checklist: GOALS.collisionResolved,
  rule:
    "Two values received votes in the fast ballot, and neither reached a quorum. To recover, " +
    "a node collected the votes and proposed a value in a higher ballot, which allows only one proposal.",
};

export const BASIC_LESSONS = [
  FIRST_PROPOSAL,
  PROPOSER_CRASHES,
  HIGHEST_BALLOT,
  LIVELOCK,
  CRASH_BEFORE_SYNC,
  WRONG_ACCEPTOR,
  NEW_LEADER,
  FAST_COLLISION,
];

/**
 * Returns the steps in which n5 gets its last promise and a majority votes for its proposal.
 * @param {string} value
 */
function n5Proposes(value) {
  return `deliver n1 n5 Promise
deliver n5 n1 Accept b1.5 ${value}
deliver n5 n3 Accept b1.5 ${value}`;
}
