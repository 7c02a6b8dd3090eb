// Tests the goal of every task on seeded random runs, without a browser, against `statements.mjs`.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { request } from "node:http";
import { createInterface } from "node:readline";
import { json } from "node:stream/consumers";
import { after, before, test } from "node:test";

import { advise, measureProgress } from "../page/goals.js";
import { LESSONS, commandsOf, lessonNumber } from "../page/lessons.js";
import { checkAdvice, expectedVerdict, seededRandom } from "./statements.mjs";

/** @import { Task, Trial } from "../page/lessons.js" */
/** @import { Timing, View } from "../page/types.js" */
/** @import { Step } from "./statements.mjs" */

/** Each run costs a request to the unoptimised program, so only the long checks make thousands for every task. */
const RUNS_PER_TASK = process.env.PAXOS_FULL ? 3000 : 500;
const MAX_RUN_LENGTH = 30;
const MAX_ADVISED_STEPS = 120;
const VALUES = ["blue", "red", "green"];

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
  [2, "open", "the node already knew blue", "request n1 propose blue; stabilize; crash n1; request n2 propose red"],
  [
    2,
    "reached",
    "the node has forgotten blue",
    "request n1 propose blue; stabilize; crash n1; crash n2; restart n2; request n2 propose red; stabilize",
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
      if (verdict === "open" && canArise(task, run)) advisedMove(task, run);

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

    // This task only advises the student to answer its question.
    if (task.requiresGuess) return;

    const openRuns = [...runsByLevel]
      .flatMap(([level, runs]) => (level.endsWith("met") ? runs : []))
      .filter((run) => canArise(task, run));
    for (let count = 0; count < RUNS_PER_TASK / 50; count += 1) await followAdvice(task, random.pick(openRuns));
  });
}

for (const [number, expected, name, commands] of EXAMPLES) {
  test(`lesson ${number} is ${expected} if ${name}`, async () => {
    const task = LESSONS[number - 1];
    assert.equal(verdictOf(task, await play(task, commands.split(/;\s+/))), expected);
  });
}

const N1_HAS_A_VOTE = `${N1_IS_ELECTED}; request n1 propose blue; deliver n1 n2 Accept`;
const ACCEPTS_ARE_LOST = "drop n1 n2 Accept; drop n1 n3 Accept";
const N1_PROMISES_AND_CRASHES = "deliver n2 n1 Prepare; crash n1";
const BOTH_RIVALS_ARE_STUCK =
  "drop n1 n3 Prepare; drop n1 n3 Accept; request n2 propose red; request n3 propose green; " +
  "drop n2 n3 Prepare; drop n3 n2 Prepare";
for (const [number, commands, expected] of [
  [2, `${N1_ASKS_FOR_VOTES}; deliver n1 n2 Accept; crash n1; crash n2`, "restart n2"],
  [2, "request n1 propose blue; stabilize; crash n1", "crash n2"],
  [2, `${N1_ASKS_FOR_VOTES}; ${ACCEPTS_ARE_LOST}; request n2 propose red; ${N1_PROMISES_AND_CRASHES}`, null],
  [2, `${N1_ASKS_FOR_VOTES}; deliver n1 n2 Accept; crash n1; ${BOTH_RIVALS_ARE_STUCK}`, "fire n2 Retry"],
  [5, "request n1 propose blue; sync n1; deliver n1 n2 Prepare; sync n2", "request n2 propose red"],
  [
    7,
    `${N1_IS_ELECTED}; request n1 propose blue; ${ACCEPTS_ARE_LOST}; request n2 campaign; ${N1_PROMISES_AND_CRASHES}`,
    null,
  ],
  [
    7,
    `${N1_IS_ELECTED}; request n1 propose blue; ${ACCEPTS_ARE_LOST}; request n1 propose red; ${ACCEPTS_ARE_LOST}; ` +
      `request n2 campaign; ${N1_PROMISES_AND_CRASHES}; deliver n1 n2 Promise b1.2 s0`,
    null,
  ],
  [7, "crash n1", "restart n1"],
  [7, `${N1_HAS_A_VOTE}; crash n1; crash n3`, "restart n3"],
  [
    7,
    `${N1_HAS_A_VOTE}; request n2 campaign; deliver n2 n3 Prepare; deliver n3 n2 Promise; crash n1`,
    "request n3 campaign",
  ],
  [
    7,
    `${N1_HAS_A_VOTE}; deliver n1 n3 Accept; deliver n3 n1 Accepted; fire n1 Heartbeat; deliver n1 n3 Heartbeat; ` +
      "request n2 campaign; deliver n2 n3 Prepare; deliver n3 n2 Promise; crash n1",
    "crash n2",
  ],
]) {
  test(`lesson ${number} advises ${expected ? `“${expected}”` : "nothing"} after “${commands}”`, async () => {
    const task = LESSONS[number - 1];
    const run = await play(task, commands.split("; "));
    assert.equal(advisedMove(task, run), expected);
    await followAdvice(task, run);
  });
}

const ASKS_TOO_EARLY = `${N1_ASKS_FOR_VOTES}; deliver n1 n2 Accept; request n3 propose green`;
const TOO_EARLY = /^n3 was asked to propose green too early\. Only a request after n1's crash counts\./;
const N1_RESTARTS = "request n1 propose blue; crash n1; request n3 propose green; restart n1";
for (const [number, commands, expected] of [
  [2, N1_RESTARTS, /^n1 didn't stay down, so asking n3 .* Let n1 crash again .* You can ask n1 to propose blue\.$/],
  [2, `${N1_RESTARTS}; crash n1`, /^n1 didn't stay down, .* after n1's latest crash counts\..* You can restart n1\.$/],
  [2, "request n1 propose blue; crash n1; restart n1; request n3 propose green", /^n1 didn't stay down, /],
  [2, "request n1 propose blue; stabilize", /You can crash n1, as the goal requires\.$/],
  [2, "request n1 propose blue; stabilize; crash n1", /You can crash n2, so that it forgets the result\.$/],
  [2, ASKS_TOO_EARLY, TOO_EARLY],
  [2, `${ASKS_TOO_EARLY}; crash n1`, TOO_EARLY],
  [2, `${ASKS_TOO_EARLY}; stabilize; crash n1`, TOO_EARLY],
  [2, `${ASKS_TOO_EARLY}; crash n1; request n2 propose red`, /^$/],
  [2, "request n1 propose blue; stabilize; crash n1; request n2 propose red", /^n2 already knew blue when it was/],
  [5, "request n1 propose blue; sync n1; deliver n1 n2 Prepare", /You can crash n2, as the goal requires\.$/],
]) {
  test(`lesson ${number} gives the reason for its advice after “${commands}”`, async () => {
    const task = LESSONS[number - 1];
    assert.match(adviceOf(task, await play(task, commands.split("; "))), expected);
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

test("lesson 16 explains the part that it marks as the longest, with all the settings that it accepts", async () => {
  const trial = LESSONS[15];
  const longestStages = new Set();

  for (const delay of [5, 10, 20, 35, 60, 100]) {
    const timeouts = [4 * delay + 1, 5 * delay, 150, 300, 500].filter((timeout) => timeout > 4 * delay);
    for (const timeout of timeouts) {
      const time = await measure(trial, { timeout, delay });
      const { picks, correctPick } = trial.predictions[1];
      const longest = picks()[correctPick(time)];
      const verdict = `${trial.outcome(time)} ${trial.explainException?.(time) ?? trial.rule}`;
      const context = `${timeout} ms, ${delay} ms, ${longest}: ${verdict}`;
      longestStages.add(longest);

      const [{ since, noticed, elected }] = time.outages;
      const elections = time.moments.filter(({ text, at }) => / starts .*election/.test(text) && at <= elected).length;
      assert.ok(verdict.includes(elections > 1 ? `for ${elections} elections,` : "for the election,"), context);
      assert.equal(verdict.includes("must wait for a timeout"), longest === "noticing the crash", context);
      assert.equal(verdict.includes("it was repeated"), longest === "the election", context);

      // The first winner needs only a single election.
      const firstWin = time.moments.find(({ text, at }) => text.includes("becomes the leader") && at > since).at;
      if (longest === "the election") assert.ok(elections > 1 && firstWin - noticed < noticed - since, context);
    }
  }

  assert.deepEqual([...longestStages].sort(), ["noticing the crash", "the election"]);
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
 * The random runs also crash nodes in the tasks that offer no crash, and therefore no restart.
 * @param {Task} task
 * @param {Step[]} run
 */
function canArise({ needs }, run) {
  return needs.includes("crash") || run.at(-1).view.nodes.every((node) => node.up);
}

/**
 * Checks the advice in an open task, and returns the command that it suggests, if any.
 * @param {Task} task
 * @param {Step[]} run
 */
function advisedMove(task, run) {
  const { view, guide } = run.at(-1);
  const advice = adviceOf(task, run);
  checkRemarkOnRequest(advice, run);
  return checkAdvice(task, advice, view, guide.next !== null);
}

/**
 * Compares the reason why a request doesn't count in lesson 2 with the order of the student's commands.
 * @param {string} advice
 * @param {Step[]} run
 */
function checkRemarkOnRequest(advice, run) {
  const commands = run.map(({ command }) => command);
  const request = commands.findLastIndex((command) => /^request n[23] propose (?!blue)/.test(command));
  const followsCrash = commands.slice(0, request).includes("crash n1");
  const isN1Up = run.at(-1).view.nodes[0].up;
  const context = `${commands.join("\n")}\n${advice}`;

  if (advice.includes("too early")) assert.ok(!followsCrash, context);
  if (advice.includes("didn't stay down")) {
    assert.ok(followsCrash && run.slice(request).some(({ view }) => view.nodes[0].up), context);
    assert.match(advice, isN1Up ? /Let n1 crash again/ : /latest crash/, context);
  }
}

/**
 * @param {Task} task
 * @param {Step[]} run
 */
function adviceOf(task, run) {
  const { view, guide } = run.at(-1);
  return advise(task.checklist, progressOf(task, run).metCount, { view, guide, at: run.length - 1 });
}

/**
 * Checks that following the advice, or else "Next step", doesn't go round in circles, and that no node ignores it.
 * @param {Task} task
 * @param {Step[]} start
 */
async function followAdvice(task, start) {
  for (let run = start; verdictOf(task, run) === "open";) {
    assert.ok(run.length < start.length + MAX_ADVISED_STEPS, scriptOf(task, run));

    const move = advisedMove(task, run);
    run = await extend(task, run, move ?? run.at(-1).guide.next.command);
    const hasActed = run.at(-1).view.effects.some((effect) => !effect.startsWith("output"));
    assert.ok(hasActed || !move?.startsWith("request"), scriptOf(task, run));
  }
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
  const { view, guide, problem } = await ask({ show: { script, held: [] } });

  assert.equal(problem, null, script);
  return [...run, { command, guide, view: { ...view, drawing: "" } }];
}

/**
 * @param {Task} task
 * @param {Step[]} run
 */
function scriptOf(task, run) {
  return task.script + run.map(({ command }) => `${command}\n`).join("");
}

/**
 * Runs the clock until the end of a trial, and returns what it has measured.
 * @param {Trial} trial
 * @param {Timing} timing
 */
async function measure(trial, timing) {
  const window = 1;
  let { at, view } = await ask({ show: { script: trial.script, held: [], window } });

  for (let due = 0; due <= trial.endTime(view.time);) {
    const tick = { at, recorded: [], until: due + timing.delay, timing, held: [] };
    ({ at, view, due } = await ask({ tick: { tick, window } }));
  }
  return view.time;
}

/** @param {object} body */
async function ask(body) {
  const sent = request(`${url}ask`, { method: "POST" }).end(JSON.stringify(body));
  const [response] = await once(sent, "response");
  return json(response);
}
