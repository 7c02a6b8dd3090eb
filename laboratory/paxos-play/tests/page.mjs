// Browser tests for the page, run by `cargo xtask page`. Controls are found by their accessible names.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";

import { formatHash, parseHash } from "../page/address.js";
import { LESSONS, commandsOf, scriptOf } from "../page/lessons.js";
import { PRESETS } from "../page/presets.js";
import { open, start, translator, withoutFeatures, withoutRecentCss } from "./browser.mjs";

const browser = start();
/** @type {import("node:child_process").ChildProcess} */
let program;
/** The address of the served page. */
let url = "";
/** The page as one file, if it was built. */
const file = process.env.PAGE && pathToFileURL(process.env.PAGE).href;

before(async () => {
  program = spawn(process.env.PLAY ?? "paxos-play", ["play", "--json"], { stdio: ["ignore", "pipe", "inherit"] });
  for await (const line of createInterface({ input: /** @type {import("node:stream").Readable} */ (program.stdout) })) {
    url = JSON.parse(line).url;
    break;
  }
});

after(async () => {
  program.kill("SIGINT");
  await browser.stop();
});

/** @typedef {Awaited<ReturnType<typeof open>>} Page */

/**
 * Runs a test against both the served page and the bundled file, if it has been built. Fails if the page logs an
 * error.
 * @param {string} name
 * @param {string} hash
 * @param {(page: Page) => Promise<void>} steps
 * @param {Parameters<typeof open>[2]} [screen]
 */
function testPage(name, hash, steps, screen) {
  test(name, () => inPage(url + hash, steps, screen));
  if (file) test(`${name}, in one file`, () => inPage(file + hash, steps, screen));
}

/** Resolves once the diagram is up to date. The page draws it after everything else. */
const DRAWN = "new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve)))";

/**
 * @param {string} address
 * @param {(page: Page) => Promise<void>} steps
 * @param {Parameters<typeof open>[2]} [screen]
 */
async function inPage(address, steps, screen) {
  const page = await open(browser, address, screen);
  try {
    await page.until(`Boolean(document.getElementById("time")?.textContent)`);
    await steps(page);
    await page.value(DRAWN);
    assert.deepEqual(page.errors, []);
  } finally {
    await page.close();
  }
}

const isAt = (/** @type {number} */ step) => `document.getElementById("where").textContent.startsWith("${step} of ")`;
const hasLearned = (/** @type {string} */ value) =>
  `[...document.querySelectorAll("#slots .learned b")].some((it) => it.textContent === "${value}")`;
const hint = `document.getElementById("hint").textContent`;
const goal = `document.getElementById("goal").textContent`;
const isInLesson = (/** @type {string} */ title) =>
  `${goal}.endsWith(${JSON.stringify(`: ${LESSONS.find((it) => it.title === title).goal}`)})`;
const verdict = `document.getElementById("verdict").textContent`;
const hash = (/** @type {string} */ script, at = 0) => `#${at}:${encodeURIComponent(script)}`;
const ANIMATION = "../../docs/fail-over.gif";
const FIRST_LESSON = "#lesson-1";
const BASIC_HEADER = "protocol basic\nnodes 3\nloopback at-once\n";

/**
 * Shows the buttons of a node.
 * @param {Page} page
 * @param {string | undefined} node
 */
const selectNode = (page, node) =>
  page.value(`document.querySelector('[aria-label^="Node ${node},"][aria-expanded="false"]')?.click()`);

/**
 * Selects the node in the name of a button, and clicks the button.
 * @param {Page} page
 * @param {string} name
 */
async function clickAtNode(page, name) {
  await selectNode(page, /n\d/.exec(name)?.[0]);
  await page.click(name);
}

testPage("a value is chosen with the mouse", FIRST_LESSON, async (page) => {
  await page.click("Ask n1 to propose blue");
  await page.until(isAt(1));
  for (let step = 2; !(await page.value(hasLearned("blue"))); step += 1) {
    assert.ok(step < 40, "the suggested steps lead to a decision");

    await page.click("Next step");
    await page.until(isAt(step));
  }
  await page.click("Yes");
  assert.match(await page.value(verdict), /^Right: yes. n1(,| and) n2.* voted for blue in b1.1. That is a quorum/);
});

testPage("a value is chosen with the keyboard, also after a step back", hash(BASIC_HEADER), async (page) => {
  for (const [key, step] of /** @type {[string, number][]} */ ([
    ["ArrowRight", 1],
    ["ArrowRight", 2],
    ["ArrowLeft", 1],
    ["ArrowRight", 2],
    ["Shift+ArrowDown", 3],
  ])) {
    await page.press(key);
    await page.until(isAt(step));
  }
  assert.ok(await page.value(hasLearned("blue")));
});

testPage(
  "a link opens the same run, and another step begins a branch",
  hash(`${BASIC_HEADER}request n1 propose blue\nsync n1\nstabilize\n`, 1),
  async (page) => {
    await page.until(isAt(1));
    await clickAtNode(page, "Crash: n1");
    await page.until(`document.getElementById("where").textContent === "2 of 2"`);
    assert.match(decodeURIComponent(await page.value("location.hash")), /request n1 propose blue\ncrash n1\n$/);
  },
);

testPage(
  "the next step of a run is its own, the browser returns to a replaced run, and the focus stays near",
  hash(`${BASIC_HEADER}request n1 propose blue\nsync n1\ncrash n3\n`, 2),
  async (page) => {
    await page.value(`document.querySelector('[aria-label="Envelope from n1 to n2: Prepare b1.1"]').focus()`);
    for (const key of ["Enter", "Tab", "Enter"]) await page.press(key);
    await page.until(isAt(3));
    assert.equal(await page.value("document.activeElement.getAttribute('aria-label')"), "Node n2, running");

    await page.value("history.back()");
    await page.until(isAt(2));
    await page.click("Next step");
    await page.until(isAt(3));
    assert.equal(await page.value(`document.querySelectorAll(".node.down").length`), 1);
  },
);

testPage(
  "a broken rule names two facts",
  hash(
    `${BASIC_HEADER}disk at-once\nmutant M7\nrequest n1 propose blue\ndeliver n1 n2 Prepare\ndeliver n2 n1 Promise\n`,
    3,
  ),
  async (page) => {
    await page.until(`document.querySelector(".broken") !== null`);
    assert.match(
      await page.value(`document.querySelector(".broken").innerText`),
      /OnlyChosenIsLearned is violated[^]*has learned blue/,
    );
  },
);

testPage("a rule can be broken by hand", hash(`${BASIC_HEADER}disk at-once\nmutant M7\n`), async (page) => {
  for (const [index, name] of [
    "Ask n1 to propose blue",
    "Deliver Prepare b1.1 from n1 to n2: n1 asks for a promise to refuse lower ballots",
    "Deliver Promise b1.1 from n2 to n1: n2 promises to refuse lower ballots",
  ].entries()) {
    assert.equal(await page.value(`document.querySelector(".broken")`), null);

    await page.click(name);
    await page.until(isAt(index + 1));
  }
  assert.match(
    await page.value(hint),
    /^OnlyChosenIsLearned is violated. The invariant says: “A node learns a value only if that value is chosen.” But in this run: n1 has learned blue/,
  );
});

const mutantScript = (/** @type {string} */ name) =>
  readFileSync(new URL(`../../paxos-mutants/scripts/${name}.script`, import.meta.url), "utf8");
testPage(
  "the drawing marks the two facts, and a click on it goes back",
  hash(mutantScript("M6"), 1000),
  async (page) => {
    await page.until(`document.querySelectorAll("#paper .moment").length === 2`);
    assert.deepEqual(
      await page.value(`[...document.querySelectorAll(".accused")].map((it) => it.firstChild.textContent)`),
      ["n1", "n2"],
    );

    await page.value(`(() => {
    const request = [...document.querySelectorAll("#paper text")].findLast((it) => it.textContent.startsWith("client: propose"));
    request.dispatchEvent(new MouseEvent("click", { bubbles: true, clientY: request.getBoundingClientRect().bottom }));
  })()`);
    await page.until(`document.querySelector("#effects code").textContent.startsWith("request ")`);
  },
);

testPage(
  "the drawing stays whole after a step back from a broken rule",
  hash(mutantScript("M6"), 1000),
  async (page) => {
    await page.until(`document.querySelector(".broken") !== null`);
    await page.click("Back");
    await page.until(`document.querySelector(".broken") === null`);
    await page.value(DRAWN);
    assert.deepEqual(
      await page.value(
        `[...document.querySelectorAll("#paper svg text :not(title, tspan), #paper svg > g")].map((it) => it.tagName)`,
      ),
      ["g", "g"],
    );
  },
);

for (const [name, rule] of [
  ["D1", "DurableBeforeVote"],
  ["S1", "Linearizable"],
]) {
  testPage(`the counterexample of ${name} opens`, hash(mutantScript(name), 1000), async (page) => {
    await page.until(`document.querySelector(".broken") !== null`);
    assert.match(await page.value(`document.querySelector(".broken").innerText`), new RegExp(`${rule} is violated`));

    await page.click("Back");
    await page.click("Back");
    await page.until(
      `/^(\\d+) of (\\d+)$/.exec(document.getElementById("where").textContent).slice(1).reduce((at, all) => all - at) === 2`,
    );
  });
}

testPage("what a student types stays text", FIRST_LESSON, async (page) => {
  const value = "<img src=x onerror=document.title=1>";
  await selectNode(page, "n1");
  await page.value(`document.querySelector('[aria-label="Value for n1"]').value = ${JSON.stringify(value)}`);
  await page.click("Ask n1 to propose this value");
  await page.until(isAt(1));
  await page.click("Finish");
  await page.until(isAt(2));
  assert.equal(await page.value(`document.querySelectorAll("img").length + document.title`), "0Paxos, step by step");
  await page.until(`document.getElementById("paper").textContent.includes("<img")`);
});

testPage(
  "the student answers whether a value is chosen before the page does",
  hash(`${BASIC_HEADER}request n1 propose blue\nstabilize\n`, 2),
  async (page) => {
    await page.until(isAt(2));
    const shown = () => page.value(`${hint} + document.querySelector("#truth table").textContent`);
    assert.match(await shown(), /^n1 has learned blue.*Crash n2.*a value is chosen\?/);

    await page.click("Yes");
    assert.match(await shown(), /a value is chosen\d/);

    await page.click("Back");
    await page.until(isAt(1));
    assert.match(await shown(), /a value is chosen\?/);
  },
);

testPage(
  "the suggested experiment shows why a chosen value stays",
  hash(`${BASIC_HEADER}request n1 propose blue\nstabilize\nrequest n2 propose red\n`, 3),
  async (page) => {
    await page.until(isAt(3));
    assert.match(await page.value(hint), /^n2 has already learned blue, so it doesn't propose anything. Crash n2/);

    for (const [button, next] of [
      ["Crash: n2", "Restart n2"],
      ["Restart: n2", "n2 doesn't know the result"],
      ["Ask n2 to propose this value", "n2 hasn't synced"],
    ]) {
      await clickAtNode(page, button);
      await page.until(`${hint}.includes(${JSON.stringify(next)})`);
    }
    await page.click("Finish");
    await page.until(
      `/^You asked n2 to propose red, but n[123] and n[123] had already voted for blue.*That value was already chosen/.test(${hint})`,
    );
  },
);

const FAST_PAXOS_RUN =
  "protocol fast\nnodes 4\nquorums fast\ndisk at-once\nloopback at-once\nrequest n1 propose blue\nstabilize\ncrash n2\nrestart n2\nrequest n2 propose red\nstabilize\n";
testPage("a proposer without answers needs its timer", hash(FAST_PAXOS_RUN, 6), async (page) => {
  await page.until(isAt(6));
  assert.match(await page.value(hint), /^n2 won't get any more replies. Fire its Retry timer/);
});

const bookScript = (/** @type {string} */ name) =>
  readFileSync(new URL(`../../../docs/scripts/${name}.script`, import.meta.url), "utf8");
testPage(
  "a script with the beginning of a message highlights and explains it",
  hash(bookScript("keep-the-value"), 6),
  async (page) => {
    await page.until(isAt(6));
    assert.match(
      await page.value(`document.querySelector("#ring .next").ariaLabel`),
      /Promise b1.3 voted blue in b1.1/,
    );

    await page.click("Next step");
    await page.until(isAt(7));
    assert.match(await page.value(hint), /^n2 has already voted for blue in b1.1, so n3 must propose blue/);
  },
);

testPage("a command for all disks is explained", hash(bookScript("promise-after-sync"), 3), async (page) => {
  await page.until(isAt(3));
  assert.equal(await page.value(hint), "Next, all disks sync.");
});

testPage("a student adds a node and removes the leader", FIRST_LESSON, async (page) => {
  const select = (/** @type {string} */ name, /** @type {string} */ choice) =>
    page.value(`(() => {
    const list = document.querySelector("[name=${name}]");
    list.selectedIndex = [...list.options].findIndex((option) => option.text.startsWith("${choice}"));
    list.dispatchEvent(new Event("change"));
  })()`);
  const shows = (/** @type {string} */ label) =>
    page.until(`Boolean(document.querySelector('[aria-label^="Node ${label}"]'))`);
  await page.click("New run…");
  await select("protocol", "Multi-Paxos");
  await select("members", "can change");
  await page.click("Start");
  await shows("n4, spare");
  for (const [button, result] of [
    ["Ask n1 to lead", "n1, voter, leader"],
    ["Ask the leader to add n4 as a learner", "n4, learner"],
    ["Ask the leader to remove n1", "n1, old voter"],
    ["Heartbeat timer fires: n1", "n1, removed"],
  ]) {
    const before = await page.value("location.hash");
    await clickAtNode(page, button);
    await page.until(`location.hash !== ${JSON.stringify(before)}`);
    await page.click("Finish");
    await shows(result);
  }
});

testPage("a stored run can be chosen as a broken rule, and a rule brings its cluster", FIRST_LESSON, async (page) => {
  const choose = (/** @type {string} */ rule) =>
    page.value(`(() => {
    const rules = document.querySelector("[name=mutant]");
    rules.value = "${rule}";
    rules.dispatchEvent(new Event("change"));
  })()`);
  await page.click("New run…");
  await page.value(`document.querySelector("[name=quorums]").value = "flexible"`);
  await choose("M10b");
  await page.click("Start");
  await page.until(`document.querySelectorAll(".node").length === 4`);
  await page.until(`location.hash.includes("M10b")`);
  assert.ok(await page.value(`!location.hash.includes("flexible")`), "with flexible quorums, this rule is not wrong");

  await page.click("New run…");
  await choose("D1");
  await page.click("Start");
  await page.until(`document.getElementById("where").textContent === "0 of 4"`);
});

testPage(
  "a damaged link in an open page keeps the run and its address",
  hash(`${BASIC_HEADER}crash n1\n`, 1),
  async (page) => {
    await page.until(isAt(1));
    await page.value(`location.hash = "#1:protocol%20paxos"`);
    await page.until(`document.getElementById("problem").textContent !== "" && location.hash.includes("crash")`);
    page.errors.length = 0; // the browser reports the refused request
  },
);

testPage("a damaged link shows its problem and an empty board", hash("protocol paxos\nnodes 3\n"), async (page) => {
  await page.until(`document.getElementById("problem").textContent.includes("paxos")`);
  assert.equal(await page.value(`document.querySelectorAll(".node").length`), 3);
  page.errors.length = 0; // the browser reports the refused request
});

testPage(
  "a link that was cut short says so, wherever it was cut",
  hash(`${BASIC_HEADER}request n1 propose “a”\ncut n1 n2\nsync\n`, 1),
  async (page) => {
    await page.until(isAt(1));
    const whole = await page.value("location.hash");
    const problem = `document.getElementById("problem").textContent`;
    assert.equal(await page.value(problem), "", "a link without the count of its lines still opens");

    const script = parseHash(whole).script;
    for (let end = 1; end < whole.length; end += 1) {
      const { script: rest, damage } = parseHash(whole.slice(0, end));
      assert.ok(damage !== null && (script.startsWith(rest) || !rest.includes("\n")), whole.slice(0, end));
    }
    // An older link names a position that its script lacks.
    for (const [link, says, where] of [
      [whole.slice(0, whole.indexOf("%20n2")), "was cut short", "1 of 1"],
      [hash(BASIC_HEADER, 2), "seems to be cut short", "0 of 0"],
    ]) {
      await page.value(`location.hash = ${JSON.stringify(link)}`);
      await page.until(`${problem}.includes("${says}") && ${problem}.includes("mail program")`);
      assert.equal(await page.value(`document.getElementById("where").textContent`), where);
    }
  },
);

testPage(
  "a command that is not possible does not become a part of the run",
  hash("protocol cas\nnodes 3\n"),
  async (page) => {
    await selectNode(page, "n1");
    await page.value(`document.querySelector('[aria-label="Value for n1"]').value = "light blue"`);
    await page.click("Ask n1 to set x to this value");
    await page.until(`document.getElementById("problem").textContent !== ""`);
    assert.equal(await page.value(`document.getElementById("where").textContent`), "0 of 0");
  },
);

const LONG_RUN = `protocol basic\nnodes 5\nloopback at-once\n${"request n1 propose a\nrequest n2 propose b\nsync\ndeliver\n".repeat(50)}`;
testPage(
  "the page fits on a phone, and no control is behind the bar",
  hash(LONG_RUN, 200),
  async (page) => {
    await page.until(`document.querySelectorAll("#paper > svg *").length > 100`);
    assert.ok(await page.value("document.documentElement.scrollWidth <= 360"), "nothing is wider than the screen");

    await selectNode(page, "n1");
    await page.value(
      `document.querySelector('[data-key="links"]').open = true; document.getElementById("position").focus()`,
    );
    let count = 0;
    for (; await page.value(`document.querySelector("main").contains(document.activeElement)`); count += 1) {
      const [top, bar] = await page.value(
        `[document.activeElement.getBoundingClientRect().top, document.getElementById("now").getBoundingClientRect().bottom]`,
      );
      assert.ok(bar <= top, await page.value("document.activeElement.outerHTML"));

      await page.press("Shift+Tab");
    }
    assert.ok(20 < count, `${count} controls were tested`);
  },
  { width: 360, height: 740, dark: true },
);

testPage("a step in a long run changes only a part of the drawing", hash(LONG_RUN, 196), async (page) => {
  await page.until(`document.querySelectorAll("#paper > svg *").length > 100`);
  await page.value(`globalThis.added = 0;
    new MutationObserver((changes) => changes.forEach(({ addedNodes }) => added += addedNodes.length)).observe(document.getElementById("paper"), { childList: true, subtree: true })`);
  await page.click("Next step");
  await page.until(isAt(197));
  await page.value(DRAWN);
  const [added, all] = await page.value(`[added, document.querySelectorAll("#paper > svg *").length]`);
  assert.ok(0 < added && 5 * added < all, `${added} of ${all} elements are new`);
});

testPage("a message that is held back does not arrive", hash(BASIC_HEADER), async (page) => {
  await page.click("Ask n1 to propose blue");
  await page.until(isAt(1));
  await clickAtNode(page, "Sync the disk: n1");
  await page.until(isAt(2));
  await page.click("Hold Prepare b1.1 from n1 to n2");
  await page.click("Hold Prepare b1.1 from n1 to n3");
  await page.click("Finish");
  await page.until(`document.getElementById("finish").getAttribute("aria-disabled") === "true"`);
  assert.equal(await page.value(`document.querySelectorAll("#ring .held").length`), 2);
  assert.equal(await page.value(hasLearned("blue")), false);
});

testPage(
  "Play stops at a command that is not possible",
  hash(`${BASIC_HEADER}request n1 propose a\ndeliver n2 n3 Foo\nsync\n`),
  async (page) => {
    await page.value(`document.getElementById("speed").value = "300"`);
    await page.click("Play");
    await page.until(`document.getElementById("problem").textContent.includes("Foo")`);
    await page.until(`document.getElementById("play").getAttribute("aria-pressed") === "false"`);
    assert.equal(await page.value(`document.getElementById("where").textContent`), "1 of 3");
  },
);

testPage("the page works while the browser refuses a new address", FIRST_LESSON, async (page) => {
  await page.value(`history.replaceState = history.pushState = () => { throw new Error("too often"); }`);
  for (const step of [1, 2]) {
    await page.press("ArrowRight");
    await page.until(isAt(step));
  }
  assert.equal(await page.value(`document.getElementById("problem").textContent`), "");

  await page.value("delete history.replaceState");
  await page.until(`location.hash.startsWith("#2:")`);
});

testPage("keys do nothing behind an open dialog", FIRST_LESSON, async (page) => {
  await page.value(
    `globalThis.clicks = 0; document.getElementById("next").addEventListener("click", () => clicks += 1)`,
  );
  await page.click("New run…");
  await page.value("document.activeElement.blur()");
  await page.press("ArrowRight");
  assert.equal(await page.value("clicks"), 0);

  await page.click("Cancel");
  await page.press("ArrowRight");
  assert.equal(await page.value("clicks"), 1);
});

testPage("the checker finds a run that breaks a wrong rule", hash(`${BASIC_HEADER}mutant M7\n`), async (page) => {
  await page.click("Find a run that violates one…");
  await page.until(`[...document.querySelectorAll("dialog button")].some((it) => it.textContent === "Play this run")`);
  await page.value(`document.getElementById("speed").value = "300"`);
  await page.click("Play this run");
  await page.until(`document.querySelector(".broken") !== null`);
  assert.match(await page.value(`document.getElementById("where").textContent`), /^(\d+) of \1$/);
});

test("each pick of each lesson is played to its outcome", async () => {
  const show = async (/** @type {string} */ script) => {
    const answer = await (
      await fetch(`${url}ask`, { method: "POST", body: JSON.stringify({ show: { script, at: null, held: [] } }) })
    ).json();
    assert.equal(answer.problem, null, script);
    return answer;
  };
  const invariantsHold = ({ view }) => view.invariants.every((light) => light.broken_by === null);
  for (const quiz of LESSONS.filter((lesson) => "questions" in lesson)) {
    const start = await show(quiz.script);
    const right = await show(scriptOf(quiz, quiz.correctBranch));
    assert.deepEqual(start.commands, commandsOf(quiz.script));
    assert.ok(invariantsHold(right) && quiz.correctBranch.outcome?.(right) !== null, quiz.title);

    for (const { text, picks } of quiz.questions)
      assert.equal(picks.filter(([, branch]) => branch === null).length, 1, text);
    for (const [label, branch] of [
      ...quiz.questions.flatMap(({ picks }) => picks),
      ...(quiz.extraBranches ?? []),
    ].filter(([, branch]) => branch)) {
      const name = `${quiz.title}: ${label}`;
      const end = await show(scriptOf(quiz, branch));
      assert.ok(branch.outcome(end) && branch.why, name);
      assert.ok(
        branch.isSafe ? invariantsHold(end) : branch.outcome(right) === null,
        `${name}: only an unsafe pick does harm`,
      );
      if (label === "n4 n5 n6")
        assert.match(branch.outcome(end), /^In s\d, n4 and n5 chose/, "the vote of n1 does not count");
      const before = await show(scriptOf(quiz, { mutant: branch.mutant, steps: "" }));
      assert.deepEqual(before.view.table, start.view.table, `${name}: the pick does not change the past`);
    }
  }
});

/** What the page marks after the first wrong answer to the last question of a lesson. */
const HARM = new Map([
  ["The highest ballot", /^✗ the decision\s+(red ≠ blue|blue ≠ red)$/],
  ["A promise covers unused slots", /^✗ s2\s+x ≠ y/],
  ["Fill the log", /^✗ s3\s+x ≠ no-op/],
  ["My vote is not the result", /^✗ s0\s+y ≠ x,✗ “xz”$/],
  ["Sent twice", /✗ “xx”.*is wrong: executing the log gives “x”$/s],
  ["Two sides, two leaders", /^✗ s1\s+B1:g ≠ A2:y,✗ “xy”,✗ “xy”$/],
  ["The leader that does not know", /^✗ read 2 to n1: response “x” is stale: “y” is missing$/],
  ["Who votes in this slot?", /^✗ s2\s+z ≠ y/],
]);

/**
 * Answers the last question wrongly, and then correctly.
 * @param {Page} page
 * @param {import("../page/lessons.js").Quiz} quiz
 */
async function predict(page, { title, questions, hiddenNodes = [] }) {
  const shown = (/** @type {string} */ parts) =>
    page.value(
      `[...document.querySelectorAll("${parts}")].some((it) => it.checkVisibility({ visibilityProperty: true }))`,
    );
  const watch = async (/** @type {string} */ label, /** @type {string} */ end) => {
    await page.click(label);
    await page.until(`!("unseen" in document.body.dataset)`);
    await page.value(
      `{ const it = document.getElementById("position"); it.value = it.max; it.dispatchEvent(new Event("input")); }`,
    );
    await page.until(`${goal}.includes(${JSON.stringify(end)})`);
  };
  const secrets = [
    "#reasons, #hint, #voters, #drawing",
    ...hiddenNodes.map((node) => `#slots tbody > :nth-child(${node[1]}) .cell`),
  ];
  assert.equal(await shown(secrets.join()), false, title);
  assert.ok(!(await page.value(goal)).includes(title));
  assert.equal(await page.value(`document.getElementById("next").ariaDisabled`), "true");

  const right = questions.map(({ picks }) => picks.find(([, branch]) => !branch)[0]);
  for (const [index, label] of right.slice(0, -1).entries()) {
    await page.click(label);
    await page.until(`document.getElementById("asked").textContent === ${JSON.stringify(questions[index + 1].text)}`);
  }
  const [label, { why, isSafe }] = questions.at(-1).picks.find(([, branch]) => branch);
  await watch(label, why);
  assert.match(await page.value(goal), isSafe ? /^This is safe/ : /^✗/);

  const banner = `getComputedStyle(document.getElementById("lesson")).backgroundColor`;
  const wrong = await page.value(banner);
  const beginnings = await page.value(
    `[...document.querySelectorAll("#reasons li")].map((it) => it.textContent.split(" in s")[0])`,
  );
  assert.deepEqual([...new Set(beginnings)], beginnings, `${title}: nearly equal sentences would hide the mistake`);
  assert.match(
    await page.value(`[...document.querySelectorAll("#slots th.clash, .harm")].map((it) => it.innerText).join()`),
    HARM.get(title) ?? /^$/,
    title,
  );
  if (title === "The highest ballot")
    assert.match(
      await page.value(`document.querySelector(".broken").innerText`),
      /Agreement is violated[^]*blue is chosen/,
    );
  for (const secret of secrets) assert.ok(await shown(secret), title);
  await page.click("Answer again");
  await page.until(`"unseen" in document.body.dataset`);
  await watch(right.at(-1), "✓");
  assert.notEqual(await page.value(banner), wrong);
  assert.equal(await shown(".clash, .harm"), false, title);
}

testPage(
  "a link opens a lesson at its question, and no node or suggestion gives the answer",
  "#lesson-12",
  async (page) => {
    await page.until(isInLesson("My vote is not the result"));
    assert.equal(await page.value("document.activeElement.role"), "group", "the focus is on no answer");

    await selectNode(page, "n2");
    assert.doesNotMatch(await page.value(`document.getElementById("selected").innerText`), /yz|On disk/);
    assert.equal(await page.value(`document.querySelectorAll("main .next").length`), 0);

    await page.value(`location.hash = "#lesson-5"`);
    await page.until(isInLesson("A crash before the sync"));
    await page.value("history.back()");
    await page.until(isInLesson("My vote is not the result"));
  },
);

testPage("after a lesson, another run plays by itself", FIRST_LESSON, async (page) => {
  await page.value(`document.getElementById("speed").selectedOptions[0].value = "1"`);
  await page.click("Lessons");
  await page.click("Who votes in this slot?");
  await page.until(isInLesson("Who votes in this slot?"));
  for (const label of ["n1 n2 n3", "n1 n2 n3", "not known yet"]) await page.click(label);
  await page.until(`${goal}.startsWith("✓")`);
  await page.click("What if n1 does not wait?");
  await page.until(`${goal}.includes("In s2, n1 and n2 chose y, but n4 and n5 chose z")`);
  await page.click("What if α is 1?");
  await page.until(`${goal}.startsWith("This is safe. n1 rejects y while only s0 is in flight.")`);
});

/**
 * Gives a script command with the page's controls.
 * @param {Page} page
 * @param {string} command
 */
async function takeStep(page, command) {
  const [verb, node, ...rest] = command.split(" ");
  if (verb === "stabilize") {
    await page.click("Finish");
  } else if (verb === "deliver") {
    const [to, ...message] = rest;
    const isMessage = `(it) => it.ariaLabel.startsWith("Deliver ${message.join(" ")} ") && it.ariaLabel.includes(" from ${node} to ${to}:")`;
    await page.value(`[...document.querySelectorAll("#network button[aria-label]")].find(${isMessage}).click()`);
  } else if (rest[0] === "propose") {
    await selectNode(page, node);
    await page.value(`document.querySelector('[aria-label="Value for ${node}"]').value = "${rest[1]}"`);
    await page.click(`Ask ${node} to propose this value`);
  } else if (verb === "request") {
    await clickAtNode(page, `Ask ${node} to lead`);
  } else {
    const label = { fire: `${rest[0]} timer fires`, sync: "Sync the disk", crash: "Crash", restart: "Restart" }[verb];
    await clickAtNode(page, `${label}: ${node}`);
  }
}

/**
 * @param {Page} page
 * @param {string[]} commands The first steps of a run.
 */
async function takeSteps(page, commands) {
  for (const [index, command] of commands.entries()) {
    await takeStep(page, command);
    await page.until(isAt(index + 1));
  }
}

/**
 * Solves these lessons, the first of which is open.
 * @param {Page} page
 * @param {number} from
 * @param {number} to
 */
async function solve(page, from, to) {
  for (const [index, lesson] of [...LESSONS.entries()].slice(from, to)) {
    const { title, solution = "", requiresGuess } = lesson;
    await page.until(isInLesson(title));
    if ("questions" in lesson) await predict(page, lesson);
    for (const [step, command] of commandsOf(`\n\n${solution}`).entries()) {
      if (requiresGuess) await page.click("Yes");
      assert.ok(await page.value(`!${goal}.startsWith("✓")`), `${title}: the goal is reached only at the end`);

      await takeStep(page, command);
      await page.until(isAt(step + 1));
    }
    if (requiresGuess) {
      assert.ok(await page.value(`!${goal}.startsWith("✓")`), `${title}: the question comes first`);

      await page.click("Yes");
    }
    await page.until(`${goal}.startsWith("✓ Goal reached: ${title}")`);
    if (lesson.lab) assert.match(await page.value(`document.getElementById("after").textContent`), /the labs|lab next/);
    if (index + 1 < LESSONS.length) await page.click(`Next lesson: ${LESSONS[index + 1].title}`);
  }
}

testPage("each of the lessons 1 to 8 can be solved, and leads to the next one", FIRST_LESSON, (page) =>
  solve(page, 0, 8),
);

testPage("each later lesson can be solved, and leads to the next one", FIRST_LESSON, async (page) => {
  await page.click("Lessons");
  await page.click(LESSONS[8].title);
  await solve(page, 8, 15);
  await page.until(isInLesson(LESSONS[15].title));
});

testPage("the lesson about a split can be solved", "#lesson-18", (page) => solve(page, 17, 18));

test("each lesson shows the buttons that its solution needs", () => {
  for (const { title, needs, solution = "" } of LESSONS) {
    const isOffered = (/** @type {string} */ command) =>
      command
        .replace("stabilize", "finish")
        .split(" ")
        .some((word) => needs.split(" ").includes(word));
    assert.deepEqual(
      commandsOf(`\n\n${solution}`).filter((command) => !isOffered(command)),
      [],
      title,
    );
  }
});

testPage("only a right answer about this moment reaches a goal", hash(BASIC_HEADER), async (page) => {
  await page.click("Lessons");
  await page.click("The first proposal");
  await page.until(`${goal}.startsWith("The first proposal") && ${isAt(0)}`); // the run before the lesson is at step 0 too
  await page.click("Ask n1 to propose blue");
  await page.until(isAt(1));
  await page.click("Finish");
  for (const [answer, expected] of [
    ["No", /^Not quite: yes/],
    ["Yes", /^Right: yes/],
  ]) {
    await page.until(`document.querySelector("#question button") !== null && ${isAt(2)}`);
    assert.equal(await page.value(`${goal}.startsWith("✓")`), false);

    await page.click(/** @type {string} */ (answer));
    assert.match(await page.value(verdict), /** @type {RegExp} */ (expected));
    assert.equal(await page.value(`${goal}.startsWith("✓")`), answer === "Yes");

    for (const [key, step] of /** @type {[string, number][]} */ ([
      ["ArrowLeft", 1],
      ["ArrowRight", 2],
    ])) {
      await page.press(key);
      await page.until(isAt(step));
    }
  }
  assert.ok(await page.value(`${goal}.startsWith("✓")`), "a finished run stays finished");

  for (const step of [1, 0]) {
    await page.press("ArrowLeft");
    await page.until(isAt(step));
  }
  await takeStep(page, "request n1 propose red");
  await page.until(isAt(1));
  await page.click("Finish");
  await page.until(isAt(2));
  assert.equal(await page.value(`${goal}.startsWith("✓")`), false, "the answer was about an earlier run");
});

const ticks = `[...document.querySelectorAll("#checklist [role=img]")].map((it) => it.textContent).join("")`;
const visibleText = `document.body.innerText`;

testPage("a task's checklist fills in, and empties again if a condition is undone", "#lesson-5", async (page) => {
  for (const [index, [command, expected]] of [
    ["request n2 propose red", "○○"],
    ["crash n2", "○○"],
    ["restart n2", "○○"],
    ["request n1 propose blue", "○○"],
    ["sync n1", "○○"],
    ["deliver n1 n2 Prepare", "✓○"],
    ["sync n2", "○○"],
    ["request n2 propose red", "○○"],
    ["sync n2", "✓○"],
    ["crash n2", "✓✓"],
  ].entries()) {
    await takeStep(page, command);
    await page.until(isAt(index + 1));
    assert.equal(await page.value(`${goal}.startsWith("✓")`), expected === "✓✓", command);
    assert.equal(await page.value(ticks), expected, command);
  }
});

testPage("a task says to go back only once it is lost", "#lesson-2", async (page) => {
  await takeSteps(page, [
    "request n1 propose blue",
    "crash n1",
    "request n3 propose green",
    "deliver n3 n2 Prepare",
    "deliver n2 n3 Promise",
  ]);
  assert.doesNotMatch(await page.value(visibleText), /go back/i);

  await takeStep(page, "deliver n3 n2 Accept");
  await page.until(isAt(6));
  assert.match(await page.value(goal), /✗ green is chosen, so blue never will be. Go back/);
});

testPage("a task at a standstill names no hidden control", "#lesson-7", async (page) => {
  await takeSteps(page, ["request n1 propose blue"]);
  assert.doesNotMatch(await page.value(visibleText), /run the clock|go back/i);
  assert.match(await page.value(visibleText), /n1 isn't the leader.*ask n1 to lead/);

  await page.value(`document.getElementById("all").click()`);
  assert.doesNotMatch(await page.value(visibleText), /run the clock/i, "more panels don't bring more controls");
});

testPage("watching a solution doesn't finish the lesson", "#lesson-5", async (page) => {
  await page.click("Show a solution");
  await page.until(`document.getElementById("where").textContent === "0 of 4"`);
  for (const step of [1, 2, 3, 4]) {
    await page.press("ArrowRight");
    await page.until(isAt(step));
  }
  assert.match(await page.value(goal), /^The solution has reached the goal/);

  await page.leave("location.reload()");
  await page.until(`${goal}.startsWith("The solution has reached the goal")`);
  await page.click("Lessons");
  assert.match(await page.value(visibleText), /Lessons: 0 of 18 done/);

  await page.click("Close");
  await page.click("Try it yourself");
  await page.until(`document.getElementById("where").textContent === "0 of 0"`);
  await takeSteps(page, commandsOf(`\n\n${LESSONS[4].solution}`));
  assert.match(await page.value(goal), /^✓ Goal reached/);
});

testPage("the menu lists the lessons in numerical order", FIRST_LESSON, async (page) => {
  await page.click("Lessons");
  assert.deepEqual(
    await page.value(`[...document.querySelectorAll(".lessons li")].map((it) => it.value)`),
    LESSONS.map((_, index) => index + 1),
  );
});

testPage(
  "goal, question and next step are in view together on a phone",
  FIRST_LESSON,
  async (page) => {
    for (const { title } of LESSONS) {
      await page.click("Lessons");
      await page.click(title);
      await page.until(isInLesson(title));
      for (const place of ["0", "document.body.scrollHeight"]) {
        await page.value(`window.scrollTo(0, ${place})`);
        const edges = await page.value(
          `["goal", "question", "next"].map((id) => document.getElementById(id).getBoundingClientRect()).flatMap(({ top, bottom }) => [top, bottom])`,
        );
        assert.ok(
          edges.every((/** @type {number} */ edge) => 0 <= edge && edge <= 640),
          `${title}: ${edges}`,
        );
      }
    }
  },
  { width: 360, height: 640 },
);

const logScript = (/** @type {string} */ protocol, nodes = 3) =>
  `protocol ${protocol}\nnodes ${nodes}\ndisk at-once\nloopback at-once\nrequest n1 campaign\nstabilize\n`;
const namesOf = (/** @type {string} */ parts) =>
  `[...document.querySelectorAll("${parts}")].map((it) => it.ariaLabel ?? it.textContent)`;
/** The parts that are not wholly on the screen, or that something else covers. */
const obscured = (/** @type {string} */ parts) => `[...document.querySelectorAll("${parts}")].filter((it) => {
  const { left, right, top, bottom } = it.getBoundingClientRect();
  const isCovered = !it.contains(document.elementFromPoint((left + right) / 2, (top + bottom) / 2));
  return isCovered || left < 0 || top < 0 || innerWidth < right || innerHeight < bottom;
}).map((it) => it.outerHTML)`;
const ESSENTIAL_PARTS = "body:not([data-unseen]) #next, [data-unseen] #question button, #ring button, #slots tbody th";
const CLIPPED_TEXTS = `[...document.querySelectorAll("#ring:not(.crowded) .pile :is(b, small), #reasons")].filter((it) => it.clientWidth < it.scrollWidth || it.clientHeight + 3 < it.scrollHeight).map((it) => it.textContent)`;
const CROWDED_RUN = `${logScript("multi", 7)}${[2, 3, 4, 5, 6, 7].map((node) => `request n${node} campaign\n`).join("")}request n1 propose a\n`;

for (const [width, height] of [
  [390, 844],
  [1280, 720],
]) {
  testPage(
    `picture, table and next step are in view together at ${width} × ${height}`,
    hash(CROWDED_RUN, 9),
    async (page) => {
      assert.equal((await page.value(namesOf(".pile"))).length, 42);

      await selectNode(page, "n7");
      assert.deepEqual(await page.value(obscured(`${ESSENTIAL_PARTS}, #selected button`)), []);

      for (const { title } of LESSONS) {
        await page.click("Lessons");
        await page.click(title);
        await page.until(isInLesson(title));
        assert.deepEqual(
          await page.value(obscured(`#goal, ${ESSENTIAL_PARTS}, [data-unseen][data-timed] #settings input`)),
          [],
          title,
        );
        assert.deepEqual(await page.value(CLIPPED_TEXTS), [], title);

        const panels = await page.value(
          `[...document.querySelectorAll("main .card")].filter((it) => it.checkVisibility()).length`,
        );
        assert.ok(panels <= 3, `${title} shows ${panels} panels`);
      }
    },
    { width, height, still: true },
  );
}

testPage(
  "envelopes are lost and delivered in the picture, and the table shows the gap",
  hash(`${logScript("small")}request n1 propose a\nrequest n1 propose b\n`, 4),
  async (page) => {
    assert.deepEqual(await page.value(namesOf("#selected button")), []);
    assert.deepEqual(await page.value(namesOf(".leader")), ["Node n1, leader in b1.1"]);

    await page.click("Envelope from n1 to n2: Accept b1.1 s0 a, and 1 more");
    await page.click("Drop Accept b1.1 s0 a from n1 to n2");
    await page.until(isAt(5));
    await page.click("Envelope from n1 to n2: Accept b1.1 s1 b");
    await page.until(isAt(6));
    assert.deepEqual(await page.value(namesOf("#slots tr:nth-child(2) .cell")), [
      "a gap",
      "voted for b in b1.1",
      "empty",
      "empty",
    ]);

    await clickAtNode(page, "Crash: n3");
    await page.until(isAt(7));
    assert.deepEqual(
      await page.value(namesOf(".pile")),
      ["Envelope from n2 to n1: Accepted b1.1 s1"],
      "no envelopes pile up at n3",
    );

    await page.press("Escape");
    assert.deepEqual(await page.value(`[${namesOf("#selected button")}, document.activeElement.ariaLabel]`), [
      [],
      "Node n3, down",
    ]);

    // The value has been chosen for two steps, and the student has not answered.
    await page.value(DRAWN);
    assert.doesNotMatch(await page.value(`document.getElementById("paper").textContent`), /b is chosen/);

    await page.click("Yes");
    await page.until(`document.getElementById("paper").textContent.includes("b is chosen")`);
  },
);

testPage(
  "the client sends a command twice, reads, and the table follows a long log",
  hash(`${logScript("raft")}${"request n1 propose a\nstabilize\n".repeat(8)}`, 18),
  async (page) => {
    for (const [index, button] of ["Send", "Send again", "Finish", "Read", "Finish"].entries()) {
      await page.click(button);
      await page.until(isAt(19 + index));
    }
    assert.deepEqual(
      await page.value(namesOf("#calls li")),
      ["A1:x", "A1:x", "read 1"].map((what) => `${what} to n1: response “aaaaaaaax”`),
    );
    assert.deepEqual(await page.value(namesOf("#reasons li:last-child")), ["n1 responds to read 1 with “aaaaaaaax”."]);
    assert.deepEqual(await page.value(obscured("#client button, .cell[title^='learned A1:x']")), []);

    await page.value(`document.getElementById("quiet").click()`);
    await clickAtNode(page, "Heartbeat timer fires: n1");
    await page.until(isAt(28));
    assert.deepEqual(await page.value(namesOf(".pile")), []);
  },
  { width: 390, height: 844 },
);

/** Records what begins to move, because on a slow machine it can arrive before the test looks. */
const WATCH_MOTION = `globalThis.moved = [];
  const { animate } = Element.prototype;
  Element.prototype.animate = function (...how) { moved.push(this.ariaLabel ?? this.textContent); return animate.apply(this, how); }`;
for (const still of [false, true]) {
  testPage(
    `a message that arrives ${still ? "does not move if the student wants no motion" : "moves to its receiver"}`,
    FIRST_LESSON,
    async (page) => {
      await page.click("Ask n1 to propose blue");
      await page.until(isAt(1));
      await page.value(WATCH_MOTION);
      await page.click("Next step");
      await page.until(isAt(2));
      assert.deepEqual(await page.value("moved"), still ? [] : ["Prepare", "Envelope from n2 to n1: Promise b1.1"]);
    },
    { still },
  );
}

testPage("a script file opens with its comments, and Finish plays it to its end", FIRST_LESSON, async (page) => {
  await page.value(`(() => {
    const files = new DataTransfer();
    const input = document.getElementById("file");
    files.items.add(new File([${JSON.stringify(bookScript("keep-the-value"))}], "my.script"));
    input.files = files.files;
    input.dispatchEvent(new Event("change"));
  })()`);
  const comment = `document.getElementById("comment").textContent`;
  await page.until(
    `${comment}.startsWith("A new proposer keeps a value") && ${comment}.includes("n1 and n2 vote for blue")`,
  );
  await page.click("Finish");
  await page.until(`document.getElementById("where").textContent === "9 of 9"`);
  assert.match(await page.value(comment), /^n2 reports its vote/);
  assert.match(decodeURIComponent(await page.value("location.hash")), /# n2 reports its vote/);
});

testPage("a copied link says where it works", FIRST_LESSON, async (page) => {
  await page.value(`navigator.clipboard.writeText = () => Promise.resolve()`);
  await page.click("Copy link");
  await page.until(`document.getElementById("problem").textContent.includes("only on this machine")`);
});

testPage("a link ends a lesson, and the Back button of the browser returns to it", FIRST_LESSON, async (page) => {
  await page.click("Lessons");
  await page.click("A crash before the sync");
  await page.until(isInLesson("A crash before the sync"));
  await page.value(`location.hash = ${JSON.stringify(hash(`${BASIC_HEADER}request n1 propose blue\ncrash n1\n`, 2))}`);
  await page.until(isAt(2));
  assert.ok(await page.value(`document.getElementById("lesson").hidden`));

  await page.value("history.back()");
  await page.until(`!document.getElementById("lesson").hidden`);
});

testPage("without a clipboard, a script keeps its lines", hash(`${BASIC_HEADER}crash n1\n`, 1), async (page) => {
  await page.until(isAt(1));
  await page.value(`navigator.clipboard.writeText = () => Promise.reject(new Error("not allowed"))`);
  await page.click("Copy script");
  await page.until(`document.querySelector("dialog textarea") !== null`);
  assert.equal(await page.value(`document.querySelector("dialog textarea").value`), `${BASIC_HEADER}\ncrash n1\n`);
});

test("a suggested value that the student has not changed is replaced, and a typed one stays", () =>
  inPage(url + FIRST_LESSON, async (page) => {
    const shown = await page.value(`import("./dom.js").then(({ el, setChildren }) => {
    const parent = document.createElement("div");
    const field = (value) => el("input", { value, "data-key": "value" });
    setChildren(parent, field("blue"));
    setChildren(parent, field("red"));
    const suggested = parent.firstChild.value;
    parent.firstChild.value = "typed";
    setChildren(parent, field("green"));
    return [suggested, parent.firstChild.value];
  })`);
    assert.deepEqual(shown, ["red", "typed"]);
  }));

test("other sites are refused", async () => {
  const status = (/** @type {Record<string, string>} */ headers, path = "/") =>
    new Promise((resolve, reject) => {
      request(url, { headers, path }, (answer) => resolve(answer.resume().statusCode))
        .on("error", reject)
        .end();
    });
  const { host } = new URL(url);
  assert.equal(await status({ host }), 200);
  assert.equal(await status({ host: "example.com" }), 403);
  assert.equal(await status({ host, origin: "http://example.com" }), 403);
  assert.equal(await status({ host: "localhost:8080", origin: "http://localhost:8080" }), 200, "a forwarded port");
  assert.equal(await status({ host, origin: "http://localhost:8080" }), 403, "another page of this machine");
  assert.equal(await status({ host }, `http://${host}/`), 200);
  assert.equal(await status({ host }, "http://example.com/"), 403);
});

/**
 * Sets a slider, as a student does by dragging it.
 * @param {Page} page
 * @param {string} id
 * @param {number} value
 */
const dragSlider = (page, id, value) =>
  page.value(
    `{ const it = document.getElementById("${id}"); it.value = ${value}; it.dispatchEvent(new Event("input", { bubbles: true })); }`,
  );

/**
 * Makes the clock so quick that a test need not wait for it. The test must control the frames, because otherwise the
 * machine's speed would decide when its clicks arrive and which states it gets to see.
 * @param {Page} page
 */
async function speedUpClock(page) {
  assert.ok(await page.value(`"pass" in globalThis`), "open the page with `hasFrames: true`, and use `passUntil`");

  await page.value(`document.getElementById("speed").selectedOptions[0].value = "20"`);
}

const moments = `document.getElementById("moments").textContent`;
const isRunning = `"running" in document.body.dataset`;
const timers = `[...document.querySelectorAll("[data-timer]")].map((it) => Number(it.style.getPropertyValue("--left")))`;

/**
 * Lets time pass in a page whose frames the test controls, until an expression is true.
 * @param {Page} page
 * @param {string} expression
 * @param {() => Promise<void>} [look] Called after each tenth of a second.
 */
async function passUntil(page, expression, look) {
  for (let tenths = 0; !(await page.value(expression)); tenths += 1) {
    assert.ok(tenths < 2000, `this never became true: ${expression}`);

    await page.value("pass(100)");
    await look?.();
  }
}

/**
 * Saves a picture of the page if `SCREENSHOTS` names a folder.
 * @param {Page} page
 * @param {string} name
 */
async function screenshot(page, name) {
  if (process.env.SCREENSHOTS)
    writeFileSync(
      join(process.env.SCREENSHOTS, `${name}.png`),
      (await page.send("Page.captureScreenshot")).data,
      "base64",
    );
}

for (const [width, height] of [
  [1440, 900],
  [390, 844],
]) {
  test(`the page opens with a running cluster, which replaces its crashed leader, at ${width} × ${height}`, () =>
    inPage(
      url,
      async (page) => {
        const look = async (/** @type {string} */ moment) => {
          await screenshot(page, `${width}-${moment}`);
          assert.deepEqual(
            await page.value(
              obscured(
                "#invite, #first, #crash, #run, .node, #slots tbody th, #status, #band, #moments li:first-child",
              ),
            ),
            [],
            moment,
          );
          assert.equal(await page.value("document.documentElement.scrollWidth <= innerWidth"), true);
        };
        await passUntil(page, `${hasLearned("A2:y")} && document.querySelector(".flying svg") !== null`);
        await page.value("pass(100).then(() => pass(100)).then(() => pass(100))");
        await look("1-before");
        await page.click("Crash the leader");
        await passUntil(page, `${moments}.includes("The leader n1 crashes") && !document.querySelector(".flying")`);
        const before = await page.value(timers);
        await page.value("pass(100)");
        assert.deepEqual(
          (await page.value(timers)).map((left, index) => left < before[index]),
          [true, true],
          "both timers run down",
        );

        await passUntil(page, `/n[23] starts an election/.test(${moments})`);
        await page.value("pass(100).then(() => pass(100)).then(() => pass(100))");
        assert.deepEqual(await page.value(`[${namesOf(".node.leader")}, ${namesOf(".outage")}]`), [[], ["down"]]);
        assert.match((await page.value(namesOf(".flying"))).join(), /Prepare/);

        await look("2-election");
        await passUntil(page, `${hasLearned("A5:b")}`);
        assert.match(
          await page.value(`${namesOf(".node.leader")} + ${namesOf(".outage")}`),
          /^Node n[23], leader in b\d.[23]\d{3} ms$/,
        );

        await look("3-after");
      },
      { width, height, hasFrames: true },
    ));
}

for (const { name, script } of PRESETS.slice(1)) {
  testPage(
    `${name} goes on after a fault`,
    "",
    async (page) => {
      await page.value(
        `{ const it = document.getElementById("clusters"); it.value = ${JSON.stringify(script)}; it.dispatchEvent(new Event("change")); }`,
      );
      await page.until(
        `decodeURIComponent(location.hash).includes(${JSON.stringify(script.split("\n\n")[0])}) && ${isRunning}`,
      );
      await speedUpClock(page);
      await passUntil(page, name.startsWith("Basic") ? `${moments}.includes("tries again")` : hasLearned("A2:y"));
      await page.click(name.startsWith("Basic") ? "Restart n3" : "Crash the leader");
      await passUntil(page, `/gets a response again|learns (blue|red)/.test(${moments})`);
      assert.match(await page.value(`document.getElementById("counts").textContent`), /All invariants hold/);
    },
    { hasFrames: true },
  );
}

testPage(
  "a student pauses, acts by hand, goes back, and shares the run",
  "",
  async (page) => {
    await speedUpClock(page);
    await passUntil(page, hasLearned("A2:y"));
    await selectNode(page, "n1");
    await page.click("Crash: n1");
    await passUntil(page, `${moments}.includes("gets a response again")`);
    await page.click("Pause");
    await page.until(`!(${isRunning})`);
    const position = () => page.value(`Number(document.getElementById("position").value)`);
    const paused = await position();
    await page.click("Next step");
    await page.until(isAt(paused + 1));
    await clickAtNode(page, "Restart: n1");
    await page.until(isAt(paused + 2));
    const story = await page.value(moments);
    const election = `[...document.querySelectorAll("#moments li")].find((it) => it.textContent.match(/n[23] becomes the leader in/))`;
    await page.value(`${election}.querySelector("button").click()`);
    // The new leader may also propose in that step, so compare the times with which the moments start.
    const timeOf = (/** @type {string} */ moment) => `${moment}.textContent.match(/[0-9.,]+ m?s/)[0]`;
    await page.until(`${timeOf(`document.querySelector("#moments li")`)} === ${timeOf(election)}`);
    await page.until(`location.hash.startsWith("#${await position()}:")`);
    // The receiver of the link sees the rest of the run as it was, with the restart.
    await inPage(
      await page.value("location.href"),
      async (other) => {
        await speedUpClock(other);
        await other.click("Run the clock");
        await passUntil(other, `${moments}.includes("n1 restarts")`);
        // The clock has run past the end of the shared run, so newer moments may have pushed out the oldest ones.
        const [replayed] = /\d+ ms↺n1 restarts.*/.exec(await other.value(moments));
        assert.equal(replayed, story.slice(0, replayed.length));

        await other.click("Pause");
        await other.until(`!(${isRunning})`);
        await dragSlider(other, "position", paused + 2);
        await other.until(isAt(paused + 2));
        assert.equal(await other.value(moments), story);
      },
      { hasFrames: true },
    );
  },
  { hasFrames: true },
);

const FIVE_NODES = hash(PRESETS[1].script, 3);
const sides = `[...document.querySelectorAll(".side")].map((it) => it.ariaLabel.replace("Side with ", "") + ": " + it.querySelector("b").textContent).join(" | ")`;
const status = `document.getElementById("status").textContent`;
const visible = (/** @type {string} */ parts) =>
  `[...document.querySelectorAll("${parts}")].filter((it) => it.checkVisibility())`;

/**
 * The middle of the first of these parts.
 * @param {Page} page
 * @param {string} part
 */
const centreOf = (page, part) =>
  page.value(
    `(({ x, y, width, height }) => ({ x: x + width / 2, y: y + height / 2 }))(document.querySelector('${part}').getBoundingClientRect())`,
  );

testPage(
  "the network is split and healed with a button, the keyboard, the mouse and a finger, while the clock runs",
  FIVE_NODES,
  async (page) => {
    const becomes = (/** @type {string} */ expected) =>
      page.until(`${sides} === "${expected}" && ${isRunning} && document.getAnimations().length === 0`);
    const heal = () => page.click("Heal the network").then(() => becomes(""));
    await page.click("Cut off the leader");
    await becomes("n1: ✗ no majority | n2, n3, n4, n5: ✓ a majority");
    await heal();
    await page.value(`document.getElementById("splits").focus()`);
    // The first key opens the list.
    for (const key of ["ArrowDown", "ArrowDown", "ArrowDown", "Enter"]) await page.press(key);
    await becomes("n1, n3: ✗ no majority | n2, n4, n5: ✓ a majority");
    assert.doesNotMatch(await page.value(moments), /n1 n2 \|/, "a split that the keys pass is not made");

    await heal();
    // The line passes between the two lowest nodes and the others.
    const high = await centreOf(page, '[data-key="n2"]');
    const low = await centreOf(page, '[data-key="n3"]');
    const line = [0, 1, 2].map((step) => ({ x: high.x - 150 * step, y: (high.y + low.y) / 2 }));
    for (const [index, type] of ["mousePressed", "mouseMoved", "mouseReleased"].entries())
      await page.send("Input.dispatchMouseEvent", { type, ...line[index], button: "left" });
    await becomes("n1, n2, n5: ✓ a majority | n3, n4: ✗ no majority");
    await heal();
    await page.send("Emulation.setTouchEmulationEnabled", { enabled: true });
    for (const [index, type] of ["touchStart", "touchMove", "touchMove", "touchEnd"].entries())
      await page.send("Input.dispatchTouchEvent", { type, touchPoints: line.slice(index, index + 1) });
    await becomes("n1, n2, n5: ✓ a majority | n3, n4: ✗ no majority");
  },
);

/**
 * The messages that lie on a node, and the parts of the picture and the story whose letters are smaller than this.
 * @param {number} pixels
 */
const illegible = (pixels) => `[
  ...${visible(".flying:not(.routine), .pile")}.filter((message) => ${visible(".node")}.some((node) => {
    const [one, other] = [message, node].map((it) => it.getBoundingClientRect());
    const gap = (start, size) => Math.max(Math.abs(one[start] + one[size] / 2 - other[start] - other[size] / 2) - one[size] / 2, 0);
    return Math.hypot(gap("x", "width"), gap("y", "height")) < other.width / 2 - 1;
  })),
  ...${visible(".flying, .pile b, .pile small, .node *, .caller, .side p, #status, #move, #moments span, .cell b")}.filter((it) => parseFloat(getComputedStyle(it).fontSize) < ${pixels}),
].map((it) => it.outerHTML)`;

for (const [width, height, pixels] of [
  [1024, 768, 15],
  [1440, 900, 15],
  [390, 844, 12],
]) {
  test(`one side of a split answers while the other waits, and a pause is calm, at ${width} × ${height}`, () =>
    inPage(
      url + FIVE_NODES,
      async (page) => {
        const isLegible = async () => assert.deepEqual(await page.value(illegible(pixels)), []);
        await page.value(`document.getElementById("speed").selectedOptions[0].value = "200"`);
        await page.click("Run the clock");
        await passUntil(page, hasLearned("A1:x"), isLegible);
        await page.value(
          `{ const it = document.getElementById("splits"); it.value = "n1 n2 | n3 n4 n5"; it.dispatchEvent(new Event("change")); }`,
        );
        await page.value("pass(0).then(() => document.getAnimations().forEach((it) => it.finish()))");
        assert.match(await page.value(status), /^The service is down until n3, n4 or n5 wins an election/);

        await passUntil(page, `document.querySelector(".quorum .caller.answered") !== null`, isLegible);
        assert.deepEqual(await page.value(namesOf(".caller")), [
          "Client A ✗ waiting on A2:y",
          "Client B ✓ completed B1:g",
        ]);

        await screenshot(page, `${width}-split`);
        await page.click("Pause");
        await page.until(`"calm" in document.body.dataset`);
        await screenshot(page, `${width}-pause`);
        await isLegible();
        assert.deepEqual(await page.value(obscured("#cut, #next, .node, #status, #move, #slots tbody th")), []);
        assert.deepEqual(await page.value(`${visible("main .card")}.map((it) => it.id)`), ["picture", "log", "clock"]);

        await page.click("Run the clock");
        await passUntil(page, hasLearned("B9:o"));
        await screenshot(page, `${width}-later`);
        assert.deepEqual(
          await page.value(`[${namesOf(".pinned b")}, ${obscured(".pinned")}]`),
          [["A2:y", "A2:y", "B1:g", "B1:g", "B1:g"], []],
          "the lost votes stay in view",
        );

        await page.click("Heal the network");
        await passUntil(
          page,
          `${moments}.includes("n1 and n2 had voted for A2:y in s1, but there were too few votes")`,
        );
        assert.equal((await page.value(namesOf(".pinned b")))[0], "B1:g");
      },
      { width, height, hasFrames: true, dark: width === 1024 },
    ));
}

testPage(
  "the captions and the clients of narrow sides fit on a phone",
  hash(`${logScript("multi", 7)}cut n1\ncut n2\ncut n3\n`, 5),
  async (page) => {
    for (const sides of [4, 3, 2]) {
      await page.until(`document.querySelectorAll(".side").length === ${sides}`);
      assert.deepEqual(
        await page.value(
          `${visible(".side, .side p")}.filter((it) => it.clientWidth < it.scrollWidth).map((it) => it.textContent)`,
        ),
        [],
      );

      await screenshot(page, `390-${sides}-sides`);
      await page.click("Back");
    }
  },
  { width: 390, height: 844, still: true },
);

for (const dark of [false, true]) {
  testPage(
    `the links have enough contrast in ${dark ? "dark" : "light"} mode`,
    FIVE_NODES,
    async (page) => {
      // The relative luminance and the ratio of 3 for graphics are those of WCAG 2.2, criterion 1.4.11.
      const luminance = (/** @type {string} */ colour) =>
        colour
          .match(/\d+/g)
          .map((part) => ((part / 255 + 0.055) / 1.055) ** 2.4)
          .reduce((sum, part, index) => sum + part * [0.2126, 0.7152, 0.0722][index], 0.05);
      const colours = await page.value(
        `[getComputedStyle(document.querySelector(".link")).stroke, getComputedStyle(document.getElementById("picture")).backgroundColor]`,
      );
      const [low, high] = colours.map(luminance).sort((one, other) => one - other);
      assert.ok(3 <= high / low && (await page.value(namesOf(".link"))).length === 10, `${colours}`);
    },
    { dark },
  );
}

testPage(
  "a pause opens other panels on request and remembers them, and a single link can be cut there",
  FIVE_NODES,
  async (page) => {
    const panels = `${visible("main .card")}.map((it) => it.id || it.dataset.key).join()`;
    await page.until(`${panels} === "picture,log,clock"`);
    await page.value(
      `[...document.querySelectorAll("#panels label")].find((it) => it.textContent === "Messages and links").click()`,
    );
    await page.leave("location.reload()");
    await page.until(`${panels} === "picture,messages,log,clock"`);
    await page.click("Cut n1 → n2");
    await page.until(`${moments}.includes("The link n1 → n2 is cut.") && ${visible("#ring span.cut")}.length === 1`);
  },
);

testPage(
  "after a second crash, the page says that a majority is missing",
  "",
  async (page) => {
    await speedUpClock(page);
    await page.click("Crash the leader");
    await passUntil(page, `${moments}.includes("gets a response again")`);
    await page.click("Crash the leader");
    await passUntil(page, `/which can't reach a majority. .\\d+ more like this/.test(${moments})`);
    assert.match(
      await page.value(status),
      /too few nodes are running: 1 of 3 nodes is not a majority. To recover, restart n1.$/,
    );

    await page.click("Restart n1");
    await passUntil(page, `${status}.startsWith("The service is up")`);
  },
  { hasFrames: true },
);

testPage(
  "the clock goes on from a run that was played by hand",
  hash(`${logScript("multi", 5)}crash n1\n`, 3),
  async (page) => {
    assert.match(await page.value(hint), /You can run the clock/);

    await speedUpClock(page);
    await page.click("Run the clock");
    await passUntil(page, `${moments}.includes("gets a response again")`);
  },
  { hasFrames: true },
);

testPage(
  "the clock runs again after a reload, and a lesson does not ask with the settings of the last run",
  "",
  async (page) => {
    await page.leave("location.reload()");
    await page.until(`"running" in document.body.dataset`);
    await dragSlider(page, "timeout", 400);
    await page.click("Crash the leader");
    await page.click("Crash the leader");
    await page.click("Pause");
    await page.until(`!(${isRunning}) && decodeURIComponent(location.hash).includes("crash n1  # at")`);
    assert.equal(await page.value(`document.getElementById("problem").textContent`), "");

    await page.value(`location.hash = "#lesson-16"`);
    await page.until(`document.getElementById("question").textContent.includes("less than 150 ms")`);
  },
);

testPage("the clock stops when the program gives no answer", "", async (page) => {
  await page.value(
    `{ const { parse } = JSON; JSON.parse = () => { JSON.parse = parse; throw new Error("no answer"); }; }`,
  );
  await page.until(`!(${isRunning}) && document.getElementById("problem").textContent === "no answer"`);
});

testPage("the running cluster leads a beginner to the essay", "", async (page) => {
  await page.leave(`document.getElementById("essay").click()`);
  await page.until(
    `document.title === "Invent Paxos" && document.querySelector("#controls button")?.textContent === "Next"`,
  );
});

testPage("the running cluster leads to lesson 1", "", async (page) => {
  await page.click("Start lesson 1");
  await page.until(`${isInLesson(LESSONS[0].title)} && !(${isRunning}) && document.getElementById("intro").hidden`);
});

for (const still of [false, true]) {
  test(`the clock moves ${still ? "in steps if the student wants no motion" : "in each frame"}`, () =>
    inPage(
      url,
      async (page) => {
        const times = new Set();
        for (let tenth = 0; tenth < 21; tenth += 1)
          times.add(await page.value(`pass(100).then(() => document.getElementById("time").textContent)`));
        assert.equal(times.size, still ? 4 : 21);
      },
      { still, hasFrames: true },
    ));
}

testPage(
  "the lessons about failure detection measure what the student has predicted",
  "#lesson-16",
  async (page) => {
    const predict = async (
      /** @type {string[]} */ picks,
      /** @type {RegExp} */ expected,
      /** @type {string} */ next,
    ) => {
      await page.until(`"unseen" in document.body.dataset`);
      await speedUpClock(page);
      for (const pick of picks) await page.click(pick);
      await passUntil(page, `/Your prediction|Goal reached/.test(${goal})`);
      assert.match(await page.value(goal), expected);
      if (next === "") return;
      await page.click(next);
      await page.until(`"unseen" in document.body.dataset`);
    };
    await predict(
      ["less than 150 ms", "noticing the crash"],
      /^✗ .*“less than 150 ms” was wrong, and “noticing the crash” was right. The service was down for [23]\d\d ms/,
      "Predict again",
    );
    await dragSlider(page, "timeout", 400);
    await predict(
      ["400 to 905 ms", "noticing the crash"],
      /^✓ Goal reached.* down for [4-9]\d\d ms/,
      `Next lesson: ${LESSONS[16].title}`,
    );
    await predict(
      ["one", "no"],
      /^Your prediction.* 1 election started.*Now make the timeout shorter than the round trip of 30 ms/,
      "Try other settings",
    );
    await dragSlider(page, "timeout", 30);
    await dragSlider(page, "delay", 5);
    await predict(["several", "no"], /^Your prediction.*shorter than the round trip of 10 ms/, "Try other settings");
    await dragSlider(page, "delay", 100);
    await predict(
      ["none", "no"],
      /No election started.* down for 2,000 of 2,000 ms, but all invariants held/,
      "Try other settings",
    );
    await dragSlider(page, "timeout", 100);
    await dragSlider(page, "delay", 60);
    await predict(
      ["several", "no"],
      /^✓ Goal reached.* elections started, \d+ of them needlessly.* all invariants held/,
      "",
    );
    const sentences = await page.value(
      `[...document.querySelectorAll("#goal span")].map((it) => it.textContent.split(". ").length)`,
    );
    assert.deepEqual(sentences, [1, 2, 1], "the verdict has three short lines");

    await screenshot(page, "lesson-17");
  },
  { hasFrames: true },
);

testPage(
  "lesson 16 blames a second election if that outlasts the wait for a timer",
  "#lesson-16",
  async (page) => {
    await page.until(`"unseen" in document.body.dataset`);
    await dragSlider(page, "delay", 35);
    await speedUpClock(page);
    for (const pick of ["150 to 545 ms", "noticing the crash"]) await page.click(pick);
    await passUntil(page, `/Your prediction/.test(${goal})`);

    const verdict = await page.value(goal);
    assert.match(verdict, /“noticing the crash” was wrong\..* for 2 elections,.* longest because it was repeated/);
    assert.doesNotMatch(verdict, /must wait for a timeout/);
    await screenshot(page, "lesson-16-second-election");
  },
  { hasFrames: true },
);

testPage(
  "in a translation, the running clock leaves the text of its buttons alone",
  "",
  async (page) => {
    await passUntil(page, hasLearned("A1:x"));
    await page.value(`translate(); globalThis.pressed = document.querySelector("#run font")`);
    await passUntil(page, hasLearned("A2:y"));
    assert.ok(await page.value("pressed.isConnected"), "a click on “Pause” would be lost");

    await page.value("pressed.click()");
    await page.until(`document.getElementById("run").textContent === "Run the clock"`);
  },
  { hasFrames: true, first: translator },
);

testPage(
  "a lesson and the clock need no optional feature of the browser",
  "",
  async (page) => {
    await passUntil(page, hasLearned("A1:x"));
    await page.click("Start lesson 1");
    await page.until(isAt(0));
    await page.click("Ask n1 to propose blue");
    await page.until(isAt(1));
  },
  { hasFrames: true, first: withoutFeatures },
);

for (const dark of [false, true]) {
  testPage(
    `without recent CSS, the ${dark ? "dark" : "light"} page keeps its colours and its layout`,
    hash(`${BASIC_HEADER}request n1 propose blue\nstabilize\n`, 2),
    async (page) => {
      const LOOK = `["body", "#lessons", "#next", "#cut"].map((it) => getComputedStyle(document.querySelector(it)))
      .map((it) => [it.color, it.backgroundColor, it.border, it.display])`;
      await page.until(hasLearned("blue"));
      const before = await page.value(LOOK);
      await page.value(`document.styleSheets[0].disabled = true; document.adoptedStyleSheets = [new CSSStyleSheet()];
      document.adoptedStyleSheets[0].replaceSync(${JSON.stringify(withoutRecentCss(readFileSync("page/style.css", "utf8")))})`);
      assert.deepEqual(await page.value(LOOK), before);
      assert.notEqual(
        await page.value(`getComputedStyle(document.querySelector("#slots .learned")).backgroundColor`),
        "rgba(0, 0, 0, 0)",
      );
      assert.ok(await page.value(`document.getElementById("ring").clientHeight > 200`));
    },
    { dark },
  );
}

test("browsers keep finished lessons under these names, so a lesson with a new title needs `storedAs`", () => {
  assert.deepEqual(
    LESSONS.map(({ title, storedAs = title }) => storedAs),
    [
      "A value is chosen",
      "The proposer crashes",
      "The highest ballot",
      "Two proposers block each other",
      "A crash before the sync",
      "Break a wrong acceptor",
      "A new leader finishes old work",
      "A collision in Fast Paxos",
      "One election, three commands",
      "A promise covers unused slots",
      "Fill the log",
      "My vote is not the result",
      "Sent twice",
      "The leader that does not know",
      "Who votes in this slot?",
      "How long is the service down?",
      "A timeout shorter than a round trip",
      "Two sides, two leaders",
    ],
  );
});

testPage("a chosen slot that one node has missed is a gap, not a hole", "#lesson-11", async (page) => {
  await page.until(isInLesson("Fill the log"));

  assert.equal((await page.value(namesOf("#slots tr:nth-child(3) .cell")))[0], "a gap");
  assert.match(await page.value(`document.getElementById("legend").textContent`), /gap in this node's log/);
  assert.doesNotMatch(await page.value(`document.getElementById("log").innerHTML`), /\bhole\b/);
});

test("the page uses the glossary's definitions", () => {
  const html = readFileSync("page/index.html", "utf8");
  const glossary = readFileSync("../../docs/src/glossary.md", "utf8").replaceAll("*", "");
  const definitionOf = (term) => new RegExp(`<dt>${term}</dt><dd>(.*)</dd>`, "i").exec(html)?.[1] ?? "";

  for (const term of "acceptor candidate gap heartbeat hole leader learner no-op quorum takeover voter".split(" ")) {
    const [, firstSentence] = new RegExp(`^\\| \\[?${term}\\b[^|]*\\| ([^.]*\\.)`, "m").exec(glossary);
    assert.ok(definitionOf(term).startsWith(firstSentence), `${term}: ${firstSentence}`);
  }

  assert.match(definitionOf("proposer"), /^The role/);
  assert.match(definitionOf("promised"), /^The acceptor.*highest-ballot vote/);
  assert.match(definitionOf("accepted"), /^The acceptor/);
  assert.match(definitionOf("chosen"), /^A quorum of acceptors.*committed/);
  assert.match(definitionOf("learner"), /non-voting member/);
  assert.match(definitionOf("deliver"), /message.*application/);
  assert.match(LESSONS[16].hint, /^A node waits.*probe\. As a candidate.*promises/);
  assert.doesNotMatch(glossary, /no-ops in the gaps/, "a value may be chosen in a gap");
  assert.match(glossary, /examples\/README\.md[^]*`learned s0`/);
});

test("every import fits on one line and renames nothing, as the bundler requires", () => {
  for (const folder of ["page", "../paxos-figures/essay"]) {
    for (const name of readdirSync(folder).filter((name) => name.endsWith(".js"))) {
      const imports = readFileSync(join(folder, name), "utf8").match(/^import .*/gm) ?? [];
      for (const line of imports) {
        assert.match(line, /^import \{ \w+(, \w+)* \} from "\.\/[\w-]+\.js";$/, `${folder}/${name}: ${line}`);
      }
    }
  }
});

test("saved links keep their format", () => {
  const link = "#1:%23%201%20lines%0Async%0A";
  assert.equal(formatHash("sync\n", 1), link);
  assert.deepEqual(parseHash(link), { script: "sync\n", at: 1, state: {}, damage: null });
});

testPage(
  "lesson 1 stays finished for a student who finished it under its earlier title",
  FIRST_LESSON,
  async (page) => {
    await page.value(`localStorage.setItem("paxos-lessons", '["A value is chosen"]')`);
    await page.click("Lessons");
    await page.click("The first proposal, done");
  },
);

// Pixels depend on the machine's fonts, so the test compares the texts and styles that the frames were made from.
test("the README's animation shows this page", () =>
  inPage(
    url,
    async (page) => {
      const digest = createHash("sha256").update(readFileSync("page/style.css"));
      /** @type {Buffer[]} */
      const frames = [];
      const HEIGHT = 500;
      const film = async () => {
        const lowest = await page.value(
          `Math.max(...["picture", "clock"].map((id) => document.getElementById(id).getBoundingClientRect().bottom)) - document.querySelector("main").offsetTop`,
        );
        assert.ok(lowest <= HEIGHT, `the edge of the frame cuts off ${lowest - HEIGHT} pixels`);
        if (!process.env.UPDATE_GOLDEN) return;
        const clip = await page.value(
          `({ x: 0, y: document.querySelector("main").offsetTop, width: 1000, height: ${HEIGHT}, scale: 1 })`,
        );
        frames.push(Buffer.from((await page.send("Page.captureScreenshot", { clip })).data, "base64"));
      };
      await page.value(`document.getElementById("speed").selectedOptions[0].value = "700"`);
      // The frames have room for three moments.
      const style =
        "#moments li:nth-child(n + 4), #settings, #words, #by-line { display: none } #ring { height: 20rem !important }";
      await page.value(
        `document.head.append(Object.assign(document.createElement("style"), { textContent: "${style}" }))`,
      );
      // The client has its answer at the crash. A command that it sent again would take two slots, which needs an explanation.
      await passUntil(page, `document.querySelector(".caller").textContent.includes("completed A2:y")`, film);
      await page.click("Crash the leader");
      await passUntil(page, hasLearned("A4:a"), film);
      assert.match(
        await page.value(`document.getElementById("counts").textContent`),
        /^Elections: 1/,
        "a first reader sees the simple case",
      );

      const log = await page.value(namesOf("#slots tbody tr:last-child .cell b"));
      assert.deepEqual(log.filter(Boolean), ["A1:x", "A2:y", "A3:z", "A4:a"]);

      const texts = await page.value(
        `["#by-clock", "#legend", "#counts", "#strip small", "#status", "#moments"].map((it) => document.querySelector(it).textContent).join()`,
      );
      const found = `${digest.update(texts.replace(/\d+ ms/g, "")).digest("hex")}\n`;
      if (process.env.UPDATE_GOLDEN) {
        const filter =
          "tpad=stop_mode=clone:stop_duration=2,split[a][b];[a]palettegen=max_colors=128[p];[b][p]paletteuse=dither=none";
        execFileSync(
          "ffmpeg",
          ["-v", "error", "-y", "-f", "image2pipe", "-framerate", "10", "-i", "-", "-vf", filter, ANIMATION],
          { input: Buffer.concat(frames) },
        );
        writeFileSync("tests/picture.sha256", found);
      }
      assert.equal(
        readFileSync("tests/picture.sha256", "utf8"),
        found,
        "`UPDATE_GOLDEN=1 cargo xtask page` films it again, with ffmpeg",
      );
      assert.ok(statSync(ANIMATION).size <= 1_000_000, "a README loads quickly");
    },
    { width: 1015, height: 670, hasFrames: true },
  ));
