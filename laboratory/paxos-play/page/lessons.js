// The lessons. Each is a script with a goal that the page can check. The program behind the page reports the facts.

import { el, fill, recall, remember } from "./dom.js";
import { twoChosen } from "./outcomes.js";
import { LOG_LESSONS } from "./predictions.js";
import { SPLIT } from "./split.js";
import { CLOCK_LESSONS } from "./trials.js";

/** @import { Answer, Time, Timing, View } from "./run.js" */
/**
 * - `page` is the page of the book that explains the rule, and `lab` is the lab in which a student writes it.
 * - `storedAs` is the name under which browsers remember the finished lesson, if that differs from its title.
 * - `topic` is its heading in the list of lessons, if its protocol does not say enough.
 * - `rule` says what has happened, and which rule has caused it. It must be true in every run that reaches the goal.
 * - `needs` names what the page shows beside the picture and the table: the panel `client`, the explanation of each step
 *   (`steps`), the button `finish`, and the buttons of the commands that contain one of its words.
 * @typedef {{ needs: string, title: string, storedAs?: string, topic?: string, page: string, lab?: string, goal: string, hint: string, script: string, rule: string }} Common
 * @typedef {Task | Quiz | Trial} Lesson
 */
/** In a task, the student takes the steps.
 * - `solution` is one way to the goal, as the commands of a script, with comments.
 * - `missing` says what is missing. It returns `null` when the goal is reached.
 * - With `isAsked`, the student must also answer whether a value is chosen, because the goal gives the answer.
 * @typedef {Common & { solution: string, missing: (answer: Answer) => string | null, isAsked?: boolean }} Task
 */
/** A quiz begins at the end of its script, and the student picks what happens next.
 * - Each pick has its run. The right pick has `null`: it leads to the next question, and after the last one to `right`.
 * - The `scene` of a question are further steps before it. All its runs begin with them.
 * - `unseen` are the nodes whose slots the student does not see before a pick.
 * - `others` are runs that the page offers at the end, so that a student who made no mistake sees them too.
 * @typedef {Common & { questions: { text: string, scene?: string, picks: [string, Way | null][] }[], right: Way, unseen?: string[],
 *   others?: [string, Way][], isAboutHeartbeats?: boolean }} Quiz
 */
/** In a trial, the student sets the clock and predicts. Then the clock runs at `speed` until the time `end`.
 * - `result` is the position of the pick that has come true.
 * - `lacks` says which other settings the student must try. It returns `null` if these have shown the rule.
 * @typedef {Common & { predictions: { text: string, picks: (timing: Timing) => string[], result: (time: Time, view: View) => number }[],
 *   speed: string, end: (time: Time) => number, outcome: (time: Time, view: View) => string, lacks: (time: Time) => string | null }} Trial
 */
/** The run after a pick. Nodes with the rule `mutant` take the `steps`, after the script of the quiz or after `script`.
 * @typedef {{ mutant?: string, script?: string, steps: string, outcome?: (answer: Answer) => string | null, why?: string, isSafe?: boolean }} Way
 */

/** Every write is on the disk at once, so the student only decides when messages arrive. */
export const QUICK = "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\n";

/** The chosen values. @param {Answer} answer */
const chosen = ({ view }) => [...new Set(view.chosen?.map(({ value }) => value))];

/** What is missing until another node has found and proposed blue, after n1 has proposed it and crashed. @param {Answer} answer */
function foundByAnother({ commands, at, view }) {
  const done = commands.slice(0, at);
  if (!done.includes("request n1 propose blue")) return "n1 has not been asked to propose blue.";
  const hasVote = view.nodes.slice(1).some(({ accepted }) => accepted.some((vote) => /^(s\d+: )?blue /.test(vote)));
  if (!done.includes("crash n1"))
    return hasVote ? "Another node has voted for blue. Now crash n1." : "No other node has voted for blue.";
  if (done.some((command) => /^request n[2-9] propose blue$/.test(command)))
    return "You asked another node to propose blue. Go back and give it a different value.";
  const learned = view.nodes
    .slice(1)
    .flatMap((node) => node.learned)
    .map((value) => value.replace(/^s\d+: /, ""))
    .filter((value) => value !== "no-op");
  const isLost = !hasVote && !view.messages.some(({ text }) => text.startsWith("Accept") && text.includes("blue"));
  if (learned.length === 0)
    return isLost
      ? "No other node can vote for blue any more. Go back and let one vote before n1 crashes."
      : "No other node has learned a value.";
  if (!learned.includes("blue"))
    return `${learned[0]} is chosen. Go back and let another node vote for blue before n1 crashes.`;
  const isAgain = view.chosen?.some(({ value, ballot }) => value === "blue" && !ballot.endsWith(".1"));
  return isAgain ? null : "blue was chosen in n1's ballot, but no other node has proposed it again.";
}

/** n5 gets its last promise, and a majority votes for its proposal. @param {string} value */
const proposing = (value) =>
  `deliver n1 n5 Promise\ndeliver n5 n1 Accept b1.5 ${value}\ndeliver n5 n3 Accept b1.5 ${value}`;

/** The book names the lessons by their places in this list. @type {Lesson[]} */
export const LESSONS = [
  {
    title: "The first proposal",
    storedAs: "A value is chosen",
    needs: "steps propose deliver",
    page: "five-steps",
    goal: "Get a value chosen.",
    hint: "A proposer first collects promises from a majority, and then votes from a majority. Two of the three nodes form a majority, and the proposer can count itself.",
    script: QUICK,
    solution: `# n1 asks all nodes, including itself, for promises.
request n1 propose blue
deliver n1 n2 Prepare
# n1 and n2 form a majority, so once n1 has n2's promise it may ask for votes.
deliver n2 n1 Promise
# n1 has already voted for blue. Watch what changes when n2 votes too.
deliver n1 n2 Accept`,
    isAsked: true,
    missing: (answer) => (chosen(answer).length > 0 ? null : "No value has a majority of the votes in one ballot yet."),
    rule: "A majority has voted for the same value in the same ballot. From that moment the value is chosen, even if no node has counted the votes yet.",
  },
  {
    title: "The proposer crashes",
    needs: "steps propose deliver crash",
    page: "keep-the-value",
    goal: "Let n1 propose blue and crash. Then have another node propose a different value. It must end up learning blue.",
    hint: "Let another node vote for blue before n1 crashes. That node's promise will report the vote to the next proposer.",
    script: QUICK,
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
    missing: foundByAnother,
    rule: "A promise reported a vote for blue, so the next proposer proposed blue instead of its own value. It had to, because blue might already have been chosen.",
  },
  {
    title: "The highest ballot",
    needs: "steps",
    page: "keep-the-value",
    goal: "A client asks n5 to propose green. Promises from n1, n3 and n5 report the votes in the table. n5's is the most recent.",
    hint: "Every earlier proposer had to follow the same rule as n5. What does the vote for red tell you about blue?",
    // The right value is not the most frequent one or the newest one, and it is reported neither first nor last.
    script: `${QUICK.replace("nodes 3", "nodes 5")}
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
    unseen: ["n2", "n4"],
    questions: [
      {
        text: "Which value must n5 propose?",
        picks: [
          [
            "blue",
            {
              mutant: "M3d",
              steps: proposing("blue"),
              outcome: twoChosen,
              why: "blue was reported more often and had the most recent vote, but its ballot was lower.",
            },
          ],
          ["red", null],
          [
            "green",
            {
              mutant: "M3b",
              steps: proposing("green"),
              outcome: twoChosen,
              why: "A proposer may use its own value only if no promise reports a vote.",
            },
          ],
        ],
      },
    ],
    right: { steps: proposing("red") },
    rule: "n5 proposed red, because ballot b1.2 is higher than b1.1. The proposer of b1.2 followed the same rule, so no value other than red can be chosen in a lower ballot.",
  },
  {
    title: "Two proposers block each other",
    needs: "steps propose deliver Retry",
    page: "two-proposers",
    goal: "Make n1 and n2 block each other, so that votes are refused in three ballots and no value is chosen.",
    hint: "Once n1 has its promises, let n3 promise a higher ballot to n2. Only then deliver n1's Accept to n3. Fire n1's Retry timer to start its next ballot.",
    script: QUICK,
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
    missing: (answer) => {
      const { refused } = answer.view;
      if (chosen(answer).length > 0)
        return "A value has been chosen. Go back and let a node promise a higher ballot before it votes.";
      const proposers = new Set(refused.map((ballot) => ballot.split(".")[1]));
      if (refused.length < 3) return `Votes were refused in ${refused.length} of 3 ballots.`;
      return proposers.size > 1 ? null : "Only one proposer was refused. The other one must be refused too.";
    },
    rule: "Each time, a node refused to vote because it had already promised a higher ballot. If this goes on, it is a livelock: Paxos stays safe, but without a backoff or a leader it may never choose a value.",
  },
  {
    title: "A crash before the sync",
    needs: "steps propose deliver sync crash restart",
    page: "promises-on-disk",
    goal: "Here you decide when disks sync. Let n2 write a promise and lose it in a crash.",
    hint: "A record is durable only after the disk has synced (fsync). Sync n1's disk so that n1 sends its messages, but don't sync n2's.",
    script: "protocol basic\nnodes 3\nloopback at-once\n",
    solution: `request n1 propose blue
# n1 sends its first message only after its disk has synced.
sync n1
deliver n1 n2 Prepare
# n2 has written its promise but hasn't synced or sent it yet.
crash n2`,
    missing: ({
      view: {
        effects,
        nodes: [, n2],
      },
    }) => {
      if (effects.some((effect) => /n2 forgets [1-9]/.test(effect))) return null;
      if (!n2.up) return "n2 is down. Go back and let it write a promise before it crashes.";
      return n2.disk.some(({ synced }) => !synced)
        ? "n2 has written a record, but its disk has not synced. Now crash n2."
        : "n2 has no unsynced record to lose in a crash.";
    },
    rule: "n2 lost a record, but no other node relies on it. A node sends a promise or a vote only after syncing it to disk, so after a restart it remembers every one that it has sent.",
  },
  {
    title: "Break a wrong acceptor",
    needs: "steps propose deliver sync crash restart",
    page: "crash-and-disk",
    goal: "These acceptors reply before syncing their state to disk. Get two different values chosen in at most 12 steps.",
    hint: "Let a node promise n2 that it will refuse n1's lower ballot. Then crash that node, so that it forgets the promise while n2 still relies on it.",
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
    missing: (answer) => {
      if (answer.at > 12) return `This run has taken ${answer.at} steps, but the limit is 12.`;
      return chosen(answer).length > 1 ? null : "Two different values have not been chosen yet.";
    },
    rule: "A node replied before its state was on disk, and then lost that state in a crash. Another node still relied on the reply, so two different values were chosen.",
  },
  {
    title: "A new leader finishes old work",
    needs: "steps propose deliver campaign crash finish",
    page: "holes",
    goal: "The nodes now replicate a log. Let the leader n1 propose blue and crash. Elect another node and let it learn blue.",
    hint: "It is enough for one other node to vote for blue. The new leader finds that vote in the promises and proposes the value again.",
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
    missing: foundByAnother,
    rule: "The new leader found a vote for blue in the promises and proposed blue again in its own ballot. It does this for every slot with a reported vote, because the value may already have been chosen.",
  },
  {
    title: "A collision in Fast Paxos",
    needs: "steps propose deliver Retry finish",
    page: "fast",
    goal: "In Fast Paxos, any node can propose directly. Make two proposals collide, then get one chosen in a later ballot.",
    hint: "With four nodes, a value needs three votes in the fast ballot. Give each value two votes to cause a collision, and then let the protocol finish.",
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
deliver n1 n3 Accept b0.1
deliver n2 n1 Accepted b0.1
deliver n3 n1 Accepted b0.1`,
    missing: ({ view }) => {
      const fast = new Set(
        view.nodes.flatMap(({ disk }) =>
          disk.map(({ text }) => text).filter((text) => text.startsWith("Accepted b0.0 ")),
        ),
      );
      if (view.chosen?.some(({ ballot }) => ballot === "b0.0"))
        return "A value was chosen in the fast ballot b0.0. Go back and let each value get two votes.";
      if (fast.size === 0) return "No node has voted in the fast ballot b0.0.";
      if (fast.size < 2) return "All votes in the fast ballot b0.0 are for the same value.";
      return view.nodes.some(({ learned }) => learned.length > 0) ? null : "No node has learned a value.";
    },
    rule: "Two values received votes in the fast ballot, and neither reached a quorum. To recover, a node picked one of the reported values and proposed it in a higher ballot, which allows only one proposal.",
  },
  ...LOG_LESSONS,
  ...CLOCK_LESSONS,
  SPLIT,
];

/** The lesson that the end of an address names, such as `#lesson-9`. @param {string} hash */
export const linked = (hash) => LESSONS.find((_, index) => hash === `#lesson-${index + 1}`);

/** The commands of a lesson's script. They follow the empty line after its head. @param {string} script */
export const commandsOf = (script) =>
  (script.split("\n\n")[1] ?? "").split("\n").filter((line) => line !== "" && !line.startsWith("#"));

/** The whole script of a pick. @param {Quiz} quiz @param {Way} way */
export const scriptOf = (quiz, { mutant, script = quiz.script, steps }) =>
  `${mutant ? `mutant ${mutant}\n` : ""}${script}${steps}\n`;

/** The browser remembers the titles of the finished lessons under this key. */
const FINISHED = "paxos-lessons";

/** Remembers a finished lesson. @param {Lesson} lesson */
export const finish = ({ title, storedAs = title }) =>
  remember(FINISHED, [...new Set([...recall(FINISHED), storedAs])]);

/** Opens the dialog with the lessons. @param {HTMLDialogElement} dialog @param {(lesson: Lesson) => void} choose */
export function lessons(dialog, choose) {
  const done = recall(FINISHED);
  const item = (/** @type {Lesson} */ lesson) => {
    const isDone = done.includes(lesson.storedAs ?? lesson.title);
    const open = () => {
      dialog.close();
      choose(lesson);
    };
    return el(
      "li",
      { value: String(LESSONS.indexOf(lesson) + 1) },
      el(
        "button",
        { type: "button", click: open, "aria-label": `${lesson.title}${isDone ? ", done" : ""}` },
        lesson.title,
        isDone && " ✓",
      ),
      el("p", { class: "note" }, lesson.goal),
    );
  };
  const topic = (/** @type {Lesson} */ lesson) => {
    if (lesson.topic) return lesson.topic;
    return /^protocol (basic|fast)/.test(lesson.script) ? "Single-decree Paxos" : "Replicated logs";
  };
  const group = (/** @type {string} */ name) => [
    el("h3", {}, name),
    el("ol", { class: "lessons" }, LESSONS.filter((lesson) => topic(lesson) === name).map(item)),
  ];
  fill(
    dialog,
    el("h2", { id: "dialog-title" }, `Lessons: ${done.length} of ${LESSONS.length} done`),
    [...new Set(LESSONS.map(topic))].flatMap(group),
    el("button", { type: "button", click: () => dialog.close() }, "Close"),
  );
  dialog.showModal();
}
