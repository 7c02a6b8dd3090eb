// Browser tests that compare the playground's sentences with the picture beside them, run by `cargo xtask page`.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";

import { PRESETS } from "../page/presets.js";
import { open, start } from "./browser.mjs";

/** @typedef {Awaited<ReturnType<typeof open>>} Page */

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

/**
 * Opens a script after `position` commands, in both the served page and the bundled file. Time passes only when the
 * test calls `pass`.
 * @param {string} name
 * @param {string} script
 * @param {number} position
 * @param {(page: Page) => Promise<void>} steps
 */
function testScript(name, script, position, steps) {
  /** @param {string} address */
  const visit = async (address) => {
    const page = await open(browser, `${address}#${position}:${encodeURIComponent(script)}`, { hasFrames: true });
    try {
      await page.until(`Boolean(document.getElementById("time")?.textContent)`);
      await steps(page);
      assert.deepEqual(page.errors, []);
    } finally {
      await page.close();
    }
  };

  test(name, () => visit(url));
  if (file) test(`${name}, in one file`, () => visit(file));
}

const textOf = (/** @type {string} */ selector) => `document.querySelector(${JSON.stringify(selector)}).textContent`;

/**
 * Returns the descriptions of a node's cells in the table, starting with s0.
 * @param {Page} page
 * @param {number} nodeNumber
 * @returns {Promise<string[]>}
 */
const cellsOf = (page, nodeNumber) =>
  page.value(`[...document.querySelectorAll("#slots tbody tr:nth-child(${nodeNumber}) .cell")].map((it) => it.title)`);

const mutantScript = (/** @type {string} */ name) => readFileSync(`../paxos-mutants/scripts/${name}.script`, "utf8");

testScript(
  "a dropped message is described as lost",
  "protocol basic\nnodes 3\ndisk at-once\nloopback at-once\nrequest n1 propose blue\n",
  1,
  async (page) => {
    await page.click("Envelope from n1 to n2: Prepare b1.1");
    await page.value(`document.querySelector("button[aria-label^='Drop']").click()`);
    await page.until(`${textOf("#effects code")}.startsWith("drop")`);

    assert.match(await page.value(textOf("#effects")), /this message is lost: n1 → n2 +Prepare b1\.1$/);
    assert.match(await page.value(textOf("#hint")), /^n1's Prepare to n2 is lost\./);
  },
);

testScript("the evidence against R3 accounts for both copies of the entry", mutantScript("R3"), 11, async (page) => {
  assert.match(await page.value(textOf("#hint")), /n1 and n2 stored no-op in s0 \(term t1\), but only n1/);
  assert.match((await cellsOf(page, 1))[0], /no-op in t1$/);
  assert.match((await cellsOf(page, 2))[0], /no-op in t1$/);
});

testScript("the evidence against R4 cites the slot and terms in the table", mutantScript("R4"), 13, async (page) => {
  assert.match(await page.value(textOf("#hint")), /n1 stored no-op in s1 \(term t2\).* n3 stored a in s1 \(term t1\)/);
  assert.match((await cellsOf(page, 1))[1], /no-op in t2$/);
  assert.match((await cellsOf(page, 3))[1], /a in t1$/);
});

testScript(
  "a Raft run has terms instead of ballots and promises",
  `protocol raft\nnodes 3\ndisk at-once\nloopback at-once
request n1 campaign
request n2 campaign
request n2 campaign
deliver n2 n3 RequestVote t2
deliver n1 n3 RequestVote
`,
  5,
  async (page) => {
    await page.click("Envelope from n3 to n1: Refused for t2");
    assert.match(await page.value(textOf("#selected")), /n3 refuses because it has reached a higher term/);

    await page.click("Node n1, running");
    assert.match(await page.value(textOf("#selected h2")), /Term: t1\.$/);
    assert.equal(await page.value(`document.querySelector("#ring .node").title`), "Term: t1");

    await page.click("New run…");
    await page.value(`{
      const menu = document.querySelector("dialog [name=protocol]");
      menu.value = "raft";
      menu.dispatchEvent(new Event("change"));
    }`);
    assert.match(await page.value(textOf("dialog [name=quorums]")), /must vote, and two must store an entry$/);
  },
);

testScript(
  "a replaced Raft leader catches up within a few heartbeats of the heal",
  PRESETS.find(({ name }) => name === "Raft, 3 nodes")?.script ?? "",
  3,
  async (page) => {
    const now = async () => Number((await page.value(textOf("#time"))).replace(/\D/g, ""));
    const runUntil = async (/** @type {number} */ time) => {
      for (let frames = 0; (await now()) < time; frames += 1) {
        assert.ok(frames < 2000, "the clock has stopped");
        // Take smaller steps near the end, because the delay depends on which messages the cut interrupts.
        await page.value(`pass(${Math.min(100, (time - (await now())) / 2)})`);
      }
    };

    await page.value(`document.getElementById("speed").selectedOptions[0].value = "20"`);
    await page.click("Run the clock");
    await runUntil(261);
    await page.click("Cut off the leader");
    await runUntil(2400);
    await page.click("Heal the network");
    await page.value("pass(0)");
    assert.match(await page.value(textOf("#status")), /n1 must still catch up, which may take several heartbeats/);

    const heartbeatInterval = 50;
    await runUntil((await now()) + 8 * heartbeatInterval);
    assert.match(await page.value(textOf("#status")), /^The service is up: /);
  },
);
