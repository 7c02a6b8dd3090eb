// The lessons about the log. Each asks for a prediction, and nodes of `paxos-lab-log` play what the student has picked.

import { cost, executedTwice, oldValue, readRefused, sameText, stuck } from "./outcomes.js";
import { textsDiffer, twoChosen, twoQuorums, windowFull } from "./outcomes.js";

/** @import { Quiz, Way } from "./lessons.js" */

/** A cluster with a leader. @param {string} leader */
export const led = (leader, cluster = "nodes 3") =>
  `protocol lab\n${cluster}\ndisk at-once\nloopback at-once\n\nrequest ${leader} campaign\nstabilize`;
/** @param {string} leader @param {string} voter */
const elect = (leader, voter) =>
  `request ${leader} campaign\ndeliver ${leader} ${voter} Prepare\ndeliver ${voter} ${leader} Promise`;
/** A node votes, and the leader counts the vote. @param {string} leader @param {string} voter @param {string} proposal  Ballot and slot. */
const vote = (leader, voter, proposal) =>
  `deliver ${leader} ${voter} Accept ${proposal}\ndeliver ${voter} ${leader} Accepted ${proposal}`;
/** All messages arrive, and a heartbeat tells the followers what is chosen. @param {string} leader */
export const settle = (leader) => `stabilize\nfire ${leader} Heartbeat\nstabilize`;

/** @type {Way} */
const THREE_ELECTIONS = {
  steps: ["y", "z"]
    .map((letter) => `request n1 campaign\nstabilize\nrequest n1 propose ${letter}\nstabilize`)
    .join("\n"),
  outcome: cost,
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
  script: `${led("n1")}\nrequest n1 propose x\nstabilize\n`,
  questions: [
    {
      text: "What must n1 send for each of them?",
      picks: [
        ["Prepare, then Accept", THREE_ELECTIONS],
        ["only Accept", null],
      ],
    },
  ],
  right: { steps: "request n1 propose y\nstabilize\nrequest n1 propose z\nstabilize", outcome: cost },
  rule: "A Prepare doesn't contain a command, and it covers all later slots. One election is therefore enough, and each command takes one round trip instead of two.",
  others: [["Compare with three elections", THREE_ELECTIONS]],
};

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
  script: `${led("n1")}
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
  right: { steps: `${LATE_ACCEPT}\n${settle("n2")}`, outcome: sameText },
  rule: "n3 refused x. A leader may propose any command in a slot where no vote was reported, so the promise must cover unused slots too.",
};

const TAKE_OVER = `deliver n2 n3 Promise
stabilize
# A new command gets the slot after the last one that n3 has used.
request n3 propose z
${settle("n3")}`;

/** @param {string} slot @param {string} pick @param {Way["outcome"]} outcome @param {string} why @returns {[string, Way]} */
const fills = (slot, pick, outcome, why) => [pick, { mutant: `pick-${slot}-${pick}`, steps: TAKE_OVER, outcome, why }];
const HALF_A_QUORUM = "The reported vote and n1's vote, which you couldn't see, already formed a majority.";
const IN_ORDER = "Nodes execute the slots in order.";

/** @type {Quiz} */
const FILL_THE_LOG = {
  title: "Fill the log",
  needs: "",
  page: "holes",
  lab: "takeover",
  goal: "You are n3, the new leader. Promises from n2 and n3 report the votes in the table. n1 is down.",
  hint: "Consider each slot separately. Depending on how n1 voted, could a value already have been chosen there?",
  // Each value that may be chosen is chosen, so that each unsafe pick does harm. The refused y is for the pick "a new command".
  script: `${led("n2")}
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
  unseen: ["n1"],
  questions: [
    {
      text: "What do you propose in s0?",
      picks: [["u", null], fills("s0", "no-op", twoChosen, HALF_A_QUORUM), fills("s0", "nothing", stuck, IN_ORDER)],
    },
    {
      text: "What do you propose in s1?",
      picks: [
        fills("s1", "v", twoChosen, "n2 has the longer log, but its vote in s1 has the lower ballot."),
        ["w", null],
        fills("s1", "no-op", twoChosen, HALF_A_QUORUM),
        fills("s1", "nothing", stuck, IN_ORDER),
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
        fills("s2", "nothing", stuck, IN_ORDER),
      ],
    },
    {
      text: "What do you propose in s3?",
      picks: [
        ["x", null],
        fills("s3", "no-op", twoChosen, HALF_A_QUORUM),
        fills("s3", "nothing", twoChosen, "n3 treated s3 as a free slot and used it for its next command."),
      ],
    },
  ],
  right: { steps: TAKE_OVER, outcome: sameText },
  rule: "In each slot, the vote with the highest ballot wins. The no-op is safe because a majority promised without reporting a vote in s2, so no lower ballot can choose n1's value k. It is needed because x can't be executed until s2 is filled.",
};

const MARK = "deliver n2 n1 Heartbeat";

/** @type {Quiz} */
const MY_VOTE = {
  title: "My vote is not the result",
  needs: "",
  page: "catching-up",
  lab: "deliver",
  goal: "You are n1 and have restarted. A heartbeat from n2, the leader in b1.2, says “chosen below s2”.",
  hint: "The heartbeat says that the slots below s2 are chosen, but not what their values are. Which of your votes could n2 have counted?",
  script: `${led("n1")}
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
  unseen: ["n2", "n3"],
  isAboutHeartbeats: true,
  questions: [
    {
      text: "What may you execute when it arrives?",
      picks: [
        [
          "x and z",
          {
            mutant: "deliver-old-vote",
            steps: MARK,
            outcome: textsDiffer,
            why: "The vote for x is from an earlier ballot, and x was never chosen.",
          },
        ],
        [
          "only z",
          {
            mutant: "deliver-hole",
            steps: MARK,
            outcome: textsDiffer,
            why: "z is chosen, but the command in s0 must be executed first.",
          },
        ],
        ["nothing", null],
      ],
    },
  ],
  right: {
    steps: `${MARK}\n# n1 has learned z and asks for the value of s0.\ndeliver n1 n2 Alive\ndeliver n2 n1 Learn\nstabilize`,
    outcome: sameText,
  },
  rule: "Below s2, a vote cast in the leader's ballot is for the chosen value, but an older vote may be for a value that lost. n1 therefore fetched the value of s0 before executing z.",
};

/** @param {string} command */
const sendAgain = (command) => `${elect("n2", "n3")}\nstabilize\nrequest n2 propose ${command}\n${settle("n2")}`;

/** @type {Quiz} */
const SENT_TWICE = {
  title: "Sent twice",
  needs: "client",
  page: "exactly-once",
  lab: "once",
  goal: "You are client A and want to append x once. You sent A1:x, your command number 1, but n1 crashed without responding.",
  hint: "You can't know whether your command was chosen. How can a node tell a retry from a new command?",
  script: `${led("n1")}
request n1 propose A1:x
deliver n1 n2 Accept
drop n1 n3 Accept
drop n2 n1 Accepted
crash n1
`,
  unseen: ["n1", "n2", "n3"],
  questions: [
    {
      text: "What do you send to the next leader?",
      picks: [
        ["A1:x", null],
        [
          "A2:x",
          {
            steps: sendAgain("A2:x"),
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
            steps: sendAgain("A1:x"),
            outcome: executedTwice,
            why: "Paxos chooses one value for each slot. It doesn't detect duplicates across slots.",
          },
        ],
        [
          "the leader",
          {
            mutant: "once-leader",
            steps: sendAgain("A1:x"),
            outcome: textsDiffer,
            why: "The follower didn't recognise the duplicate.",
          },
        ],
        ["all", null],
      ],
    },
  ],
  right: { steps: sendAgain("A1:x"), outcome: sameText },
  rule: "A1:x was chosen in two slots but executed only once. Every node stores each client's latest sequence number and response, so all nodes skip the same duplicates.",
};

const REPLACED = `# n2 and n3 elect n2 and choose a write. None of n2's messages reaches n1.
${elect("n2", "n3")}
request n2 propose A2:y
${vote("n2", "n3", "b1.2 s1")}
# The write has completed. Only now does a client ask n1 for the text.`;

/** @type {Way} */
const AT_ONCE = {
  mutant: "read-at-once",
  steps: `${REPLACED}\nrequest n1 read 1`,
  outcome: oldValue,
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
  script: `${led("n1")}\nrequest n1 propose A1:x\n${settle("n1")}\n`,
  questions: [
    {
      text: "When may n1 serve a read?",
      picks: [
        ["at once", AT_ONCE],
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
            steps: `request n1 read 1\n# n3's reply is delayed.\ndeliver n1 n3 Question\n${REPLACED}\nrequest n1 read 2\ndeliver n3 n1 Confirm`,
            outcome: oldValue,
            why: "n3 sent that confirmation before n2 was elected.",
          },
        ],
        ["it does not count", null],
      ],
    },
  ],
  right: {
    steps: `${REPLACED}\nrequest n1 read 1\ndeliver n1 n3 Question\ndeliver n3 n1 Refused`,
    outcome: readRefused,
  },
  rule: "n1 asked for confirmation after the read started. Every majority includes a node that elected n2 and therefore refuses to confirm, so n1 could not return its stale text.",
  others: [["Let n1 respond at once", AT_ONCE]],
};

/** Three voters and three other nodes. @param {number} alpha */
const withWindow = (alpha) => `${led("n1", `nodes 6\noption members 3\noption window ${alpha}`)}\n`;

const [OLD, NEW, UNKNOWN] = ["n1 n2 n3", "n4 n5 n6", "not known yet"];
/** @type {Way["outcome"]} */
const oldAgainstNew = (answer) => twoQuorums(answer, [OLD.split(" "), NEW.split(" ")]);

const CATCH_UP = `# n1 fetches the earlier slots and then executes its own value.
fire n2 Heartbeat
deliver n2 n1 Heartbeat
deliver n1 n2 Alive`;

/** n1 counts the new voters in a slot, and then the old voters replace the change.
 * @param {number} slot @param {string} mutant @returns {Way} */
const tooEarly = (slot, mutant) => ({
  mutant,
  steps: [
    ...["x", "y"].slice(0, slot).map((letter) => `request n1 propose ${letter}`),
    ...["n4", "n5"].map((voter) => vote("n1", voter, `b1.1 s${slot}`)),
    "# n2 and n3 have not received the change, so they still count the old voters.",
    elect("n2", "n3"),
    ...["u", "v", "w"]
      .slice(0, slot + 1)
      .map((letter, index) => `request n2 propose ${letter}\n${vote("n2", "n3", `b1.2 s${index}`)}`),
    ...(slot === 0 ? [] : [CATCH_UP + "\ndeliver n2 n1 Learn".repeat(slot)]),
  ].join("\n"),
  outcome: oldAgainstNew,
  why: "The membership change had only been proposed, and n2 never saw it.",
});

const TWO_IN_FLIGHT = "request n1 propose x\nrequest n1 propose y";

/** @type {Way} */
const TOO_BOLD = {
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
const WHO_VOTES = {
  title: "Who votes in this slot?",
  needs: "",
  page: "members",
  lab: "members",
  goal: "n1, n2 and n3 are the voters, and α is 2. In s0, n1 has just proposed replacing them with n4, n5 and n6.",
  hint: "A membership change takes effect α slots after the slot in which it is chosen. Does n1 know yet what is chosen in s0?",
  script: `${withWindow(2)}request n1 propose members 1: n4 n5 n6, window 2\n`,
  questions: [
    {
      text: "Who votes in s0?",
      picks: [
        [OLD, null],
        [NEW, tooEarly(0, "pick-s0-new-voters")],
      ],
    },
    {
      text: "Who votes in s1?",
      picks: [
        [OLD, null],
        [NEW, tooEarly(1, "pick-s1-new-voters")],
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
        [OLD, TOO_BOLD],
        [NEW, tooEarly(2, "members-proposed")],
        [UNKNOWN, null],
      ],
    },
  ],
  right: {
    steps: `${TWO_IN_FLIGHT}\n# n1 has rejected y, because it can't know the voters of s2 until it has learned s0.\n${vote("n1", "n2", "b1.1 s0")}\nrequest n1 propose y\n${settle("n1")}`,
  },
  rule: "The value in s0 determines who votes in s2, so n1 waited until it had learned that value. In the meantime, up to α = 2 slots could be in flight.",
  others: [
    ["What if n1 does not wait?", TOO_BOLD],
    [
      "What if α is 1?",
      {
        ...WAITING,
        script: withWindow(1),
        steps: TWO_IN_FLIGHT,
        why: "Another leader could get a membership change chosen in any open slot. With α = 1, each slot must therefore wait a round trip for the previous one.",
      },
    ],
  ],
};

export const LOG_LESSONS = [ONE_ELECTION, UNUSED_SLOTS, FILL_THE_LOG, MY_VOTE, SENT_TWICE, OLD_LEADER, WHO_VOTES];
