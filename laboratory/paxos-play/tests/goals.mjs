// Tests the goal of every task on seeded random runs, without a browser.
//
// The page checks a goal against the run's events. The `STATEMENTS` below say the same thing independently: they ignore
// the events, and search the commands and the states that the student sees.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { request } from "node:http";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import { after, before, test } from "node:test";

import { measureProgress } from "../page/goals.js";
import { LESSONS, commandsOf, lessonNumber } from "../page/lessons.js";

/** @import { Task } from "../page/lessons.js" */
/** @import { View } from "../page/types.js" */

/**
 * A command and the state after it. A run starts with a step that has an empty command.
 * @typedef {{ command: string, view: View }} Step
 */

/** Each run costs a request to the unoptimised program, so only the long checks make thousands for every task. */
const RUNS_PER_TASK = process.env.PAXOS_FULL ? 3000 : 500;
const MAX_RUN_LENGTH = 30;
const VALUES = ["blue", "red", "green"];

/**
 * For each task, whether a run reaches the goal with its last step, and whether the goal is out of reach after it.
 * @type {Record<number, { isReached: (run: Step[]) => boolean, isLost: (run: Step[]) => boolean }>}
 */
const STATEMENTS = {
  1: { isReached: (run) => chosenValues(run).size > 0, isLost: () => false },
  2: {
    isReached(run) {
      const crash = finalCrashOfN1(run);
      const wasAsked = run.slice(0, crash).some(({ command }) => command === "request n1 propose blue");
      const hasLearned = (/** @type {string} */ node) =>
        knowsBlue(run.at(-1), node) && run.slice(crash).some(({ command }) => command.startsWith(`request ${node} `));
      return wasAsked && ["n2", "n3"].some(hasLearned) && !isBlueShared(run);
    },
    isLost: (run) => isBlueShared(run) || [...chosenValues(run)].some((value) => value !== "blue"),
  },
  4: {
    isReached(run) {
      const ballots = blockedBallots(run);
      return ballots.size >= 3 && new Set([...ballots].map(ownerOf)).size === 2 && chosenValues(run).size === 0;
    },
    isLost: (run) => chosenValues(run).size > 0,
  },
  5: {
    isReached(run) {
      const promiseCount = (/** @type {Step} */ step) =>
        nodeOf(step, "n2").disk.filter(({ text }) => text.startsWith("Promised")).length;
      return run.length > 1 && promiseCount(run.at(-1)) < promiseCount(run.at(-2));
    },
    isLost: () => false,
  },
  6: { isReached: (run) => chosenValues(run).size > 1 && run.length <= 13, isLost: (run) => run.length >= 13 },
  7: {
    isReached(run) {
      const crash = finalCrashOfN1(run);
      const hasProposed = run
        .slice(0, crash)
        .some((step) => nodeOf(step, "n1").accepted.some((vote) => / blue in b\d+\.1$/.test(vote)));
      const wasElected = (/** @type {string} */ node) =>
        run.some((step, index) => {
          const { leads } = nodeOf(step, node);
          return index > crash && leads !== null && leads !== nodeOf(run[index - 1], node).leads;
        });
      const hasJustLearned = (/** @type {string} */ node) =>
        run.findIndex((step) => knowsBlue(step, node)) === run.length - 1;
      return hasProposed && ["n2", "n3"].some((node) => wasElected(node) && hasJustLearned(node)) && !isBlueShared(run);
    },
    isLost: (run) => isBlueShared(run) || ["n2", "n3"].every((node) => run.some((step) => knowsBlue(step, node))),
  },
  8: {
    isReached(run) {
      const { nodes, chosen } = run.at(-1).view;
      const fastVotes = nodes
        .flatMap(({ disk }) => disk.map(({ text }) => text))
        .filter((text) => /^Accepted b0\.0 /.test(text));
      return new Set(fastVotes).size > 1 && chosen.length > 0 && chosen.every(({ ballot }) => ballot !== "b0.0");
    },
    isLost: (run) => chosenValues(run).size > 0,
  },
};

const N1_IS_ELECTED = "request n1 campaign; stabilize";
const N1_ASKS_FOR_VOTES = "request n1 propose blue; deliver n1 n2 Prepare; deliver n2 n1 Promise";

/** Runs that are easy to misjudge, each with its lesson and verdict. The random runs also branch off from them. */
const EXAMPLES = [
  [5, "open", "a crash loses another kind of record", "request n2 propose red; crash n2"],
  [
    5,
    "open",
    "the promise reaches the disk",
    "request n1 propose a; sync n1; deliver n1 n2 Prepare; crash n2 keeping 1",
  ],
  [
    8,
    "lost",
    "the second value comes after the decision",
    `request n1 propose a; fire n1 Retry; deliver n1 n2 Prepare; deliver n1 n3 Prepare; deliver n2 n1 Promise;
     deliver n3 n1 Promise; deliver n1 n2 Accept b1.1; deliver n1 n3 Accept b1.1; deliver n2 n1 Accepted;
     deliver n3 n1 Accepted; request n4 propose b`,
  ],
  [
    8,
    "reached",
    "Finish resolves the collision",
    "request n1 propose a; request n4 propose b; deliver n4 n3 Accept; stabilize",
  ],
  [
    2,
    "open",
    "n1 crashes last",
    `${N1_ASKS_FOR_VOTES}; deliver n1 n2 Accept; request n3 propose green; stabilize; crash n1`,
  ],
  [
    2,
    "reached",
    "n3 hears the result from n1",
    `${N1_ASKS_FOR_VOTES}; deliver n1 n2 Accept; deliver n2 n1 Accepted; crash n1; request n3 propose green;
     deliver n1 n3 Learn`,
  ],
  [
    7,
    "lost",
    "n1 crashes last",
    `${N1_IS_ELECTED}; request n1 propose blue; deliver n1 n2 Accept; request n2 campaign; stabilize; fire n2 Heartbeat;
     stabilize; crash n1`,
  ],
  [7, "open", "n1 is asked to propose before it leads", "request n1 propose blue"],
  [
    7,
    "open",
    "red is chosen in an earlier slot",
    `${N1_IS_ELECTED}; request n1 propose red; stabilize; request n1 propose blue; deliver n1 n2 Accept; crash n1`,
  ],
  [
    7,
    "reached",
    "blue is finished after red",
    `${N1_IS_ELECTED}; request n1 propose red; stabilize; request n1 propose blue; deliver n1 n2 Accept; crash n1;
     request n2 campaign; stabilize`,
  ],
  [
    2,
    "open",
    "n1 restarts",
    `${N1_ASKS_FOR_VOTES}; deliver n1 n2 Accept; deliver n2 n1 Accepted; crash n1; restart n1;
     request n3 propose green; deliver n1 n3 Learn`,
  ],
  [
    8,
    "lost",
    "all fast votes are for one value",
    `request n1 propose a; deliver n1 n2 Accept; fire n1 Retry; deliver n1 n2 Prepare; deliver n1 n3 Prepare;
     deliver n2 n1 Promise; deliver n3 n1 Promise; deliver n1 n2 Accept b1.1; deliver n1 n3 Accept b1.1`,
  ],
  [
    7,
    "open",
    "a node is elected after it has learned blue",
    `${N1_IS_ELECTED}; request n1 propose blue; deliver n1 n2 Accept; request n2 campaign; deliver n2 n3 Prepare;
     deliver n3 n2 Promise; deliver n2 n3 Accept; deliver n3 n2 Accepted; crash n1; crash n2; restart n2;
     request n2 campaign; deliver n2 n3 Prepare; deliver n3 n2 Promise`,
  ],
  [
    7,
    "reached",
    "the second new leader finishes the work",
    `${N1_IS_ELECTED}; request n1 propose blue; deliver n1 n2 Accept; request n2 campaign; deliver n2 n3 Prepare;
     deliver n3 n2 Promise; deliver n2 n3 Accept; crash n1; request n3 campaign; deliver n3 n2 Prepare;
     deliver n2 n3 Promise; deliver n3 n2 Accept; deliver n2 n3 Accepted; fire n3 Heartbeat`,
  ],
  [
    7,
    "lost",
    "the new leader only passes on what it knew",
    `${N1_IS_ELECTED}; request n1 propose blue; deliver n1 n2 Accept; deliver n2 n1 Accepted; fire n1 Heartbeat;
     deliver n1 n2 Heartbeat; crash n1; request n2 campaign; stabilize; fire n2 Heartbeat; stabilize`,
  ],
];

/** The words with which advice refers to a control, by the word in `needs` that shows the control. */
const CONTROL_WORDS = { restart: /restart/i, campaign: /to lead|elect/i, Retry: /retry/i, clock: /clock|timer/i };

const TASKS = LESSONS.filter((lesson) => "solution" in lesson);
/** @type {import("node:child_process").ChildProcess} */
let program;
let url = "";

before(async () => {
  program = spawn(process.env.PLAY ?? "paxos-play", ["play", "--json"], { stdio: ["ignore", "pipe", "inherit"] });
  const [line] = await once(createInterface({ input: program.stdout }), "line");
  url = JSON.parse(line).url;
});

after(() => {
  program.kill("SIGINT");
});

for (const task of TASKS) {
  test(`lesson ${lessonNumber(task)} agrees with a second statement of its goal on random runs`, async () => {
    const random = seededRandom(lessonNumber(task));
    const solution = await play(task, commandsOf(`\n\n${task.solution}`));
    assert.deepEqual(solution.map((_, index) => verdictOf(task, solution.slice(0, index + 1))).slice(-2), [
      "open",
      "reached",
    ]);

    // Blind runs would hardly ever reach a goal. Instead, each run adds a random move to an earlier one, which is drawn
    // from a random level of progress, so that runs near the goal are as common as those near the start.
    /** @type {Map<string, Step[][]>} */
    const runsByLevel = new Map();
    const seen = new Set();
    const counts = { open: 0, reached: 0, lost: 0 };

    const check = (/** @type {Step[]} */ run) => {
      const verdict = verdictOf(task, run);
      const script = scriptOf(task, run);
      assert.equal(verdict, expectedVerdict(task, run), script);
      checkAdvice(task, run);

      seen.add(script);
      counts[verdict] += 1;
      const level = verdict === "open" ? `${progressOf(task, run).metCount} met` : verdict;
      if (run.length <= MAX_RUN_LENGTH) runsByLevel.set(level, [...(runsByLevel.get(level) ?? []), run]);
    };

    const startingRuns = [solution];
    for (const [number, , , commands] of EXAMPLES) {
      // Finish can do so much in one step that the second statement of a single-decree goal can't tell the order.
      const isTooCoarse = commands.includes("stabilize") && !task.script.includes("multi");
      if (number === lessonNumber(task) && !isTooCoarse) startingRuns.push(await play(task, commands.split(/;\s+/)));
    }
    for (const start of startingRuns) start.forEach((_, index) => check(start.slice(0, index + 1)));

    let run = solution.slice(0, 1);
    while (seen.size < RUNS_PER_TASK) {
      if (run.length > MAX_RUN_LENGTH || verdictOf(task, run) !== "open" || random.pick([true, false, false, false])) {
        run = random.pick(random.pick([...runsByLevel.values()]));
      }
      const command = randomMove(task, run.at(-1).view, random);
      run = await extend(task, run, command);
      check(run);
    }

    assert.ok(counts.reached >= 20 && counts.open >= 50, JSON.stringify(counts));
  });
}

for (const [number, expected, name, commands] of EXAMPLES) {
  test(`lesson ${number} is ${expected} if ${name}`, async () => {
    const task = LESSONS[number - 1];
    assert.equal(verdictOf(task, await play(task, commands.split(/;\s+/))), expected);
  });
}

test("the lessons about failure detection require exactly the settings that their goals name", () => {
  for (let timeout = 20; timeout <= 500; timeout += 5) {
    for (let delay = 5; delay <= 100; delay += 5) {
      const accepts = (/** @type {number} */ number) =>
        LESSONS[number - 1].checkSettings({ timing: { timeout, delay }, outages: [], elections: 9, needless: 9 }) ===
        null;
      assert.deepEqual([accepts(16), accepts(17)], [timeout > 4 * delay, timeout < 2 * delay], `${timeout}, ${delay}`);
    }
  }
});

// ---- Verdicts ----

/**
 * @param {Task} task
 * @param {Step[]} run
 */
function progressOf(task, run) {
  return measureProgress(task.checklist, run.at(-1).view.events, run.length - 1);
}

/**
 * @param {Task} task
 * @param {Step[]} run
 */
function verdictOf(task, run) {
  const { metCount, loss } = progressOf(task, run);
  if (metCount === task.checklist.conditions.length) return "reached";
  return loss === null ? "open" : "lost";
}

/**
 * Returns the verdict of the first step that settles the task.
 * @param {Task} task
 * @param {Step[]} run
 */
function expectedVerdict(task, run) {
  const { isReached, isLost } = STATEMENTS[lessonNumber(task)];
  for (let length = 1; length <= run.length; length += 1) {
    if (isReached(run.slice(0, length))) return "reached";
    if (isLost(run.slice(0, length))) return "lost";
  }
  return "open";
}

/**
 * Checks that the advice in an open task names only visible controls, and doesn't send the student back.
 * @param {Task} task
 * @param {Step[]} run
 */
function checkAdvice(task, run) {
  const advice = task.checklist.conditions[progressOf(task, run).metCount]?.advise?.(run.at(-1).view) || "";
  assert.doesNotMatch(advice, /back/i);
  for (const [control, words] of Object.entries(CONTROL_WORDS)) {
    if (!task.needs.split(" ").includes(control)) assert.doesNotMatch(advice, words);
  }
}

// ---- What the student sees ----

/**
 * @param {Step} step
 * @param {string} name
 */
function nodeOf({ view }, name) {
  return view.nodes.find((node) => node.name === name);
}

/** @param {Step[]} run */
function chosenValues(run) {
  return new Set(run.at(-1).view.chosen.map(({ value }) => value));
}

/**
 * @param {Step} step
 * @param {string} node
 */
function knowsBlue(step, node) {
  return nodeOf(step, node).learned.some((entry) => entry.endsWith("blue"));
}

/** @param {Step[]} run */
function isBlueShared(run) {
  return run.some(({ command }) => /^request n[23] propose blue$/.test(command));
}

/**
 * Returns the index of the crash since which n1 has been down, or 0 if it is up.
 * @param {Step[]} run
 */
function finalCrashOfN1(run) {
  return (run.findLastIndex((step) => nodeOf(step, "n1").up) + 1) % run.length;
}

/**
 * Returns the ballots of n1 and n2 whose Accept reached a node that had promised a higher ballot of the other one.
 * @param {Step[]} run
 */
function blockedBallots(run) {
  const rank = (/** @type {string} */ ballot) => Number(ballot.slice(1));
  const blocked = new Set();

  for (const [index, step] of [...run.entries()].slice(1)) {
    const isNew = ({ text }) => run[index - 1].view.messages.every((earlier) => earlier.text !== text);
    // A node's Accept reaches the node itself as soon as it is sent.
    const toSelf = step.view.messages.filter(isNew).map(({ from, text }) => ({ to: from, text }));

    for (const { to, text } of [...step.view.moved.filter((message) => !message.is_lost), ...toSelf]) {
      const [kind, ballot] = text.split(" ");
      const [promised] = nodeOf(step, to).promised;
      if (kind !== "Accept" || rank(promised) <= rank(ballot)) continue;
      if ([ballot, promised].map(ownerOf).sort().join() === "1,2") blocked.add(ballot);
    }
  }
  return blocked;
}

/** @param {string} ballot */
function ownerOf(ballot) {
  return ballot.split(".")[1];
}

// ---- Playing ----

/**
 * Picks one of the lesson's moves or, now and then, one that the lesson hides.
 * @param {Task} task
 * @param {View} view
 * @param {ReturnType<typeof seededRandom>} random
 */
function randomMove({ needs }, { nodes, messages, protocol }, random) {
  const isPossible = (/** @type {{ why_not: string | null }} */ move) => move.why_not === null;
  const requests = nodes.flatMap((node) => node.requests.filter(isPossible));
  const actions = nodes.flatMap((node) => node.actions.filter(isPossible));
  const deliverable = messages.filter(isPossible);

  const deliveries = deliverable.map(({ name }) => `deliver ${name}`);
  const others = [
    ...requests.map(({ command, value }) =>
      value === null ? command : `${command} ${random.pick([value, value, ...VALUES])}`,
    ),
    ...actions.map(({ command }) => command).filter((command) => !command.startsWith("lose")),
    ...deliverable.slice(0, 1).flatMap(({ name }) => [`drop ${name}`, `duplicate ${name}`]),
  ];
  const offered = others.filter((command) => command.split(" ").some((word) => needs.split(" ").includes(word)));
  // The other statements can't tell the order of what happens within one step.
  const finish = protocol === "multi" && deliveries.length > 0 ? ["stabilize"] : [];

  const groups = [deliveries, deliveries, deliveries, offered, offered, others, finish];
  return random.pick(random.pick(groups.filter((group) => group.length > 0)));
}

/**
 * @param {Task} task
 * @param {string[]} commands
 */
async function play(task, commands) {
  let run = await extend(task, [], "");
  for (const command of commands) run = await extend(task, run, command);
  return run;
}

/**
 * @param {Task} task
 * @param {Step[]} run
 * @param {string} command
 * @returns {Promise<Step[]>}
 */
async function extend(task, run, command) {
  const script = `${scriptOf(task, run)}${command}\n`;
  const sent = request(`${url}ask`, { method: "POST" }).end(JSON.stringify({ show: { script, held: [] } }));
  const [response] = await once(sent, "response");
  const { view, problem } = await json(response);

  assert.equal(problem, null, script);
  return [...run, { command, view: { ...view, drawing: "" } }];
}

/**
 * @param {Task} task
 * @param {Step[]} run
 */
function scriptOf(task, run) {
  return task.script + run.map(({ command }) => `${command}\n`).join("");
}

/**
 * The Lehmer generator MINSTD.
 * @param {number} seed
 */
function seededRandom(seed) {
  let state = seed;
  return {
    /**
     * @template T
     * @param {T[]} items
     */
    pick(items) {
      state = (state * 48271) % 2147483647;
      return items[state % items.length];
    },
  };
}
