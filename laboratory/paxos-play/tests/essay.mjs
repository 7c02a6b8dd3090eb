// Browser tests for the essay "Invent Paxos", run by `cargo xtask page`. SCREENSHOTS=FOLDER saves every screen.

import assert from "node:assert/strict";
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";

import { open, start, translator, withoutFeatures, withoutRecentCss } from "./browser.mjs";

// The file stands alone, as after a download.
const folder = mkdtempSync(join(tmpdir(), "paxos-essay-"));
const docs = (/** @type {string} */ file) => new URL(`../../../docs/${file}`, import.meta.url);
for (const file of ["invent.html", "invent.zh.html"]) copyFileSync(docs(file), join(folder, file));
const browser = start();

after(async () => {
  await browser.stop();
  rmSync(folder, { recursive: true });
});

/**
 * @param {string} address
 * @param {Parameters<typeof open>[2]} screen
 * @param {(page: Awaited<ReturnType<typeof open>>) => Promise<void>} steps
 */
async function read(address, screen, steps) {
  const page = await open(browser, `${pathToFileURL(folder).href}/${address}`, screen);
  try {
    await page.until(`document.readyState === "complete" && location.protocol === "file:"`);
    await steps(page);
    assert.deepEqual(page.errors, []);
    assert.deepEqual(await page.value(`performance.getEntriesByType("resource").map((it) => it.name)`), []);
  } finally {
    await page.close();
  }
}

const TITLE = `document.getElementById("title").textContent`;
const TEXT = `document.getElementById("text").textContent`;
const BUTTONS = `[...document.querySelectorAll("button")].map((it) => it.textContent)`;

const PICTURE = `document.getElementById("picture").ariaLabel`;

/**
 * Runs in the page. Returns what a reader could not see or read on this screen.
 * @param {boolean} mayScroll
 */
function problems(mayScroll) {
  const all = (/** @type {string} */ selector) =>
    [...document.querySelectorAll(selector)].filter((it) => it.getClientRects().length > 0);
  const box = (/** @type {Element} */ it) => it.getBoundingClientRect();
  const overlap = (/** @type {DOMRect} */ one, /** @type {DOMRect} */ other) =>
    Math.min(one.right, other.right) - Math.max(one.left, other.left) > 1 &&
    Math.min(one.bottom, other.bottom) - Math.max(one.top, other.top) > 1;
  const parts = all("header, #title, #text > *, #frame, #caption, button");
  const covered = parts.filter((part) => parts.some((other) => other !== part && overlap(box(part), box(other))));
  const outside = parts.filter(
    (it) => box(it).left < 0 || innerWidth < box(it).right || (!mayScroll && innerHeight < box(it).bottom),
  );
  const overflowing = all("#text, #text > *, button").filter(
    (it) => it.scrollHeight > it.clientHeight + 1 || it.scrollWidth > it.clientWidth + 1,
  );

  // The decisive move, or else the last one, must be in the frame, and the frame must fit into the window.
  const frame = all("#frame").map(box)[0];
  const isWatched = all(".wrong, .task").length === 0 && all(".decisive").length > 0;
  const step = all(isWatched ? "#picture > g:has(.decisive) text" : "#picture > g:nth-last-child(2) text");
  const cut = step.filter(
    (it) => box(it).top < frame.top - 2 || frame.bottom + 2 < box(it).bottom || innerHeight < frame.height,
  );
  const isBefore = (/** @type {Element} */ one, /** @type {Element} */ other) =>
    one.compareDocumentPosition(other) & Node.DOCUMENT_POSITION_FOLLOWING;
  const boxes = all("#picture rect.box").map((it) => ({ element: it, area: box(it) }));
  const overdrawn = all("#picture text").filter((it) =>
    boxes.some(({ element, area }) => isBefore(it, element) && overlap(box(it), area)),
  );
  const small = all("#picture text").filter((it) => it.textContent && box(it).height < (innerWidth < 360 ? 9 : 11));
  const links = all("a[href]").filter((it) => !it.getAttribute("href")?.startsWith("#"));
  return Object.entries({ covered, outside, overflowing, cut, overdrawn, small, links }).flatMap(([kind, found]) =>
    found.map((it) => `${kind}: ${it.textContent}`),
  );
}

/**
 * Runs in the page. Steps through up to `limit` screens with the right arrow key, calling `look` on each.
 * @param {() => string[]} look
 * @param {number} limit
 */
function walk(look, limit) {
  const seen = [];
  for (let last = ""; last !== document.body.innerHTML && seen.length < limit;) {
    last = document.body.innerHTML;
    seen.push({
      text: document.getElementById("text")?.textContent,
      problems: look(),
      isWon: last.includes(`class="won"`),
    });
    document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "ArrowRight", bubbles: true }));
  }
  return seen;
}

// 640 × 360 is also a laptop at a zoom of 200%, and 320 × 256 one at 400%.
const WINDOWS = [
  [390, 700],
  [1280, 720],
  [1920, 1080],
  [375, 553],
  [667, 320],
  [640, 360],
  [320, 256],
];
for (const [file, sizes] of Object.entries({ "invent.html": WINDOWS, "invent.zh.html": [WINDOWS[0], WINDOWS[6]] })) {
  for (const [width, height] of sizes) {
    test(`one key leads through ${file}, and ${width} × ${height} pixels hide nothing`, () =>
      read(file, { width, height, dark: width < 400, still: true }, async (page) => {
        const look = `() => (${problems})(${height < 700})`;
        const seen = [];
        for (let isAtEnd = false; !isAtEnd && seen.length < 300;) {
          if (process.env.SCREENSHOTS) {
            const { data } = await page.send("Page.captureScreenshot");
            writeFileSync(
              join(process.env.SCREENSHOTS, `${file}-${width}x${height}-${String(seen.length).padStart(3, "0")}.png`),
              data,
              "base64",
            );
          }
          isAtEnd =
            !process.env.SCREENSHOTS || (await page.value(`${BUTTONS}.length === 1 && location.hash !== "#start"`));
          seen.push(...(await page.value(`(${walk})(${look}, ${process.env.SCREENSHOTS ? 1 : 300})`)));
        }
        assert.deepEqual(
          seen.filter((it) => it.problems.length > 0),
          [],
        );
        assert.equal(await page.value("location.hash"), "#what-you-have-invented");
        assert.equal(seen.filter((it) => it.isWon).length, 27, "19 tasks and 8 choices");
        assert.equal(await page.value("document.getAnimations().length"), 0, "with reduced motion, nothing moves");
        assert.equal(
          await page.value(`getComputedStyle(document.documentElement).color`),
          width < 400 ? "rgb(230, 233, 237)" : "rgb(27, 31, 36)",
        );
      }));
  }
}

test('a wrong try gets a hint, and "Show me" finds a way from there', () =>
  read("invent.html#5-ask-first", { width: 390, height: 700 }, async (page) => {
    for (const name of ["Next", "Hint"]) await page.click(name);
    assert.match(await page.value(TEXT), /^How long does a reply stay true/);

    // Freeze the animations, which could otherwise finish before the test looks.
    await page.send("Animation.setPlaybackRate", { playbackRate: 0 });
    for (const move of ["n1 asks n2", "The proposal of n1 reaches n2", "n3 asks n2"]) await page.click(move);
    assert.match(await page.value(TEXT), /^n2 reports a vote for blue. So n3 gives up green/);
    assert.ok(await page.value("document.getAnimations().length > 0"), "the messages move");

    await page.click("The proposal of n3 reaches n2");
    assert.match(await page.value(TEXT), /blue stays chosen.*No moves are left/s);
    assert.deepEqual(await page.value(BUTTONS), ["Back", "Try again", "Show me"]);

    await page.click("Show me");
    assert.match(await page.value(TEXT), /^Some of your moves are taken back/);

    for (let move = 0; move < 2; move += 1) await page.click("Show me");
    assert.match(await page.value(TEXT), /is chosen too.*You have broken it/s);
  }));

test("a wrong repair is played until it fails, also after the right one", () =>
  read("invent.html#3-a-majority", {}, async (page) => {
    for (const name of ["n1 proposes blue", "n3 proposes green", "n2 crashes", "Next", "Next"]) await page.click(name);
    assert.ok(!(await page.value(BUTTONS)).includes("Next"), "the reader must choose");

    await page.click("Let a node vote again");
    assert.match(await page.value(TEXT), /^✓/);

    await page.click("Let blue win a tie");
    for (let move = 0; move < 5; move += 1) await page.click("Next");
    assert.match(await page.value(TEXT), /n1 answers blue.*✗ It was no tie/s);

    await page.click("Choose again");
    assert.ok((await page.value(BUTTONS)).includes("✗ Let blue win a tie"));
  }));

test("Paxos survives a crash, and a click on a node or an envelope makes its move", () =>
  read("invent.html#8-paxos", {}, async (page) => {
    const click = (/** @type {string} */ target) =>
      page.value(`document.querySelector("#picture [data-target='${target}']").dispatchEvent(new MouseEvent("click"))`);
    await click("n1");
    assert.deepEqual(await page.value(`[...document.querySelectorAll(".meant")].map((it) => it.textContent)`), [
      "n1 asks n2",
      "n1 asks n3",
      "n1 crashes",
    ]);

    for (const target of ["n2", "n1", "from n1", "n3", "from n3"]) await click(target);
    assert.match(await page.value(TEXT), /✓ Paxos holds. Rule 3 applied.*without n2/s);
    assert.match(await page.value(PICTURE), /n2 is down.*Chosen: blue/);
  }));

test("the playground shows the harm of each missing rule", () =>
  read("invent.html#10-the-playground", {}, async (page) => {
    await page.click("1 Majority");
    for (let rule = 1; rule <= 7; rule += 1) {
      assert.match(await page.value(TEXT), /What breaks without this rule/);

      for (let move = 0; move < 8 && (await page.value(BUTTONS)).includes("Show me"); move += 1)
        await page.click("Show me");
      assert.match(await page.value(TEXT), /You have broken it/);
      if (rule < 7) await page.click("Turn off the next rule");
    }
    assert.equal((await page.value(BUTTONS)).filter((name) => name.startsWith("✓")).length, 7);
  }));

test("the keyboard alone plays a scene", () =>
  read("invent.html#3-a-majority", {}, async (page) => {
    for (let tab = 0; tab < 15; tab += 1) await page.press("Tab"); // past the links of the scenes, and the picture
    assert.equal(await page.value("document.activeElement.textContent"), "n1 proposes blue");

    for (const key of ["Enter", "Tab", "Enter", "Tab", "Tab", "Enter"]) await page.press(key);
    assert.match(await page.value(TEXT), /You have broken it/);

    await page.press("ArrowLeft");
    assert.match(await page.value(TEXT), /Your turn/);

    for (const key of ["ArrowRight", "Enter"]) await page.press(key);
    assert.match(await page.value(TEXT), /^One vote each/);
  }));

test("the released link of each scene opens it, and an unknown one opens the title", () =>
  read("invent.html#<img>", {}, async (page) => {
    assert.equal(await page.value(TITLE), "How can machines agree?");

    for (const id of "1-one-node 2-copies 3-a-majority 4-vote-again 5-ask-first 6-promises 7-a-restart 8-paxos 9-a-log".split(
      " ",
    )) {
      await page.value(`location.hash = "${id}"`);
      await page.until(`${TITLE}.startsWith("${id[0]}. ")`);
    }
    await page.click("Back");
    assert.deepEqual(await page.value(`[${TITLE}, location.hash]`), ["8. Paxos", "#8-paxos"]);

    await page.value("history.back()");
    await page.until(`${TITLE} === "9. A log"`);
  }));

test("the essay doesn't use the glossary's terms for logs and membership in their everyday sense", () => {
  assert.doesNotMatch(readFileSync(docs("src/invent-paxos.md"), "utf8"), /\b(gap|hole|voter)s?\b/);
});

const PHONE = { width: 390, height: 844, still: true };
const RIGHT = `document.body.dispatchEvent(new KeyboardEvent("keydown", { key: "ArrowRight", bubbles: true }))`;
// The offers to resume or restart depend on how the reader got to a screen, so they aren't part of it.
const OFFERS = `[...document.querySelectorAll("button.offer")].map((it) => it.textContent)`;
const SCREEN = `[${TITLE}, ${TEXT}, ${PICTURE}, ${BUTTONS}.filter((it) => !${OFFERS}.includes(it)), location.hash]`;
const LAST_SCENE = `document.querySelector("#scenes :last-child").hasAttribute("aria-current")`;

for (const file of ["invent.html", "invent.zh.html"]) {
  const source = readFileSync(docs(file), "utf8");
  const { labels, scenes } = JSON.parse(source.split(`id="essay">`)[1].split("</script>")[0]);

  /**
   * Writes a changed copy, and returns its name.
   * @param {string} name
   * @param {string} html
   */
  const copy = (name, html) => {
    writeFileSync(join(folder, `${name}-${file}`), html);
    return `${name}-${file}`;
  };

  const stripped = copy("stripped", source.replace(/<script.*?<\/script>/gs, ""));
  for (const [how, address, hasScripts] of [
    ["disabled", file, false],
    ["stripped", stripped, true],
  ]) {
    test(`with scripts ${how}, ${file} shows its opening and how to continue`, () =>
      read(address, { ...PHONE, hasScripts }, async (page) => {
        const shown = await page.value("document.body.innerText");
        for (const { text } of [...scenes[0].screens, { text: labels["no-script"] }])
          assert.ok(shown.includes(text.replace(/<.*?>/g, "")), text);
        assert.equal(
          await page.value(`[...document.querySelectorAll("svg")].filter((it) => it.checkVisibility()).length`),
          scenes[0].screens.length,
        );
      }));
  }

  test(`${file} works in a preview frame`, () =>
    read(copy("frame", `<base href="file:///course/"><iframe width="900" height="700"></iframe>`), {}, async (page) => {
      const inFrame = (/** @type {string} */ expression) => `(({ document }) => ${expression})(frames[0])`;
      await page.value(
        `new Promise((onload) => Object.assign(document.querySelector("iframe"), { onload, srcdoc: ${JSON.stringify(source)} }))`,
      );
      await page.value(inFrame(`document.querySelector("#scenes :nth-child(4)").click()`));
      assert.equal(await page.value(inFrame(TITLE)), scenes[3].title);

      await page.value(inFrame(`(${walk})(() => [], 300)`));
      assert.ok(await page.value(inFrame(LAST_SCENE)));
    }));

  test(`${file} needs no history and no storage`, () =>
    read(file, { first: withoutFeatures }, async (page) => {
      await page.value(`(${walk})(() => [], 300)`);
      assert.ok(await page.value(LAST_SCENE));
    }));

  test(`${file} keeps its colours without recent CSS`, async () => {
    const COLOURS = `["html", "#frame", "button"].map((it) => getComputedStyle(document.querySelector(it))).map((it) => [it.color, it.backgroundColor, it.border])`;
    for (const dark of [false, true]) {
      const seen = [];
      for (const address of [file, copy("old", withoutRecentCss(source))])
        await read(address, { dark }, async (page) => void seen.push(await page.value(COLOURS)));
      assert.deepEqual(seen[1], seen[0]);
    }
  });

  test(`the keys and the focus work in a translation of ${file}`, () =>
    read(`${file}#2-copies`, { first: translator }, async (page) => {
      const seen = [];
      for (const key of ["ArrowRight", "ArrowRight", "ArrowLeft"]) {
        await page.value("translate()");
        await page.press(key);
        seen.push(await page.value(TEXT));
      }
      assert.notEqual(seen[1], seen[0]);
      assert.equal(seen[2], seen[0]);
      assert.equal(await page.value("document.activeElement.textContent"), labels.back);
      assert.match(await page.value(TITLE), /^«/, "a title that stays is not written again");
    }));

  test(`a reload of ${file} keeps the screen, and a later visit offers to resume`, () =>
    read(`${file}#5-ask-first`, PHONE, async (page) => {
      for (let press = 0; press < 3; press += 1) await page.value(RIGHT);
      const before = await page.value(SCREEN);
      await page.leave("location.reload()");
      assert.deepEqual(await page.value(SCREEN), before);

      for (let time = 0; time < 2; time += 1) await page.leave(`sessionStorage.clear(); location.href = "${file}"`);
      assert.equal(await page.value(TITLE), scenes[0].title);

      await page.click(`${labels.resume} ${before[0]}`);
      assert.deepEqual(await page.value(SCREEN), before);
    }));

  /**
   * Opens the essay as in a new tab.
   * @param {Awaited<ReturnType<typeof open>>} page
   * @param {string} hash
   */
  const visit = (page, hash) =>
    page.leave(`sessionStorage.clear(); history.pushState(null, "", "${file}${hash}"); location.reload()`);
  const RESUME = `${BUTTONS}.filter((it) => it.startsWith("${labels.resume}"))`;

  test(`going back in ${file} keeps the saved place`, () =>
    read(`${file}#4-vote-again`, PHONE, async (page) => {
      for (let press = 0; press < 60 && (await page.value(TITLE)) !== scenes[5].title; press += 1)
        await page.value(RIGHT);
      for (let press = 0; press < 3; press += 1) await page.value(RIGHT);
      const before = await page.value(SCREEN);
      const withBrowser = async () => {
        await page.value("history.back()");
        await page.until(`${TITLE} === "${scenes[4].title}"`);
      };
      const withButton = async () => {
        for (let press = 0; press < 5; press += 1) await page.click(labels.back);
        assert.equal(await page.value(TITLE), scenes[4].title);
      };
      for (const goBack of [withBrowser, withButton]) {
        await goBack();
        await visit(page, "");
        assert.deepEqual(await page.value(RESUME), [`${labels.resume} ${before[0]}`], goBack.name);

        await page.click(`${labels.resume} ${before[0]}`);
        assert.deepEqual(await page.value(SCREEN), before, goBack.name);
      }
    }));

  test(`a bookmark of ${file} offers the saved place, and keeps it until the reader plays`, () =>
    read(`${file}#5-ask-first`, PHONE, async (page) => {
      for (let press = 0; press < 3; press += 1) await page.value(RIGHT);
      const before = await page.value(SCREEN);
      await visit(page, "#5-ask-first");
      assert.deepEqual(await page.value(SCREEN), before);

      // These scenes begin with prose, a task, the card of rules, and the playground.
      for (const { id, title } of [2, 3, 8, 11].map((at) => scenes[at])) {
        await visit(page, `#${id}`);
        assert.deepEqual(await page.value(`[${TITLE}, ${RESUME}, (${problems})(false)]`), [
          title,
          [`${labels.resume} ${before[0]}`],
          [],
        ]);
      }
      await page.leave("location.reload()");
      await page.click(`${labels.resume} ${before[0]}`);
      assert.deepEqual(await page.value(SCREEN), before);

      await visit(page, "#2-copies");
      await page.value(RIGHT);
      assert.deepEqual(await page.value(RESUME), []);

      await visit(page, "");
      assert.deepEqual(await page.value(RESUME), [`${labels.resume} ${scenes[2].title}`]);
    }));

  const clickScene = (/** @type {number} */ index) => `document.getElementById("scenes").children[${index}].click()`;
  const FORWARD_THREE_TIMES = [RIGHT, RIGHT, RIGHT].join(";");

  test(`${file} keeps the place in every scene, however the reader leaves it`, () =>
    read(`${file}#4-vote-again`, PHONE, async (page) => {
      const places = [];
      const move = async (/** @type {string} */ statement, /** @type {number} */ index) => {
        await page.value(statement);
        await page.until(`${TITLE} === "${scenes[index].title}"`);
      };
      await page.value(FORWARD_THREE_TIMES);
      await move(clickScene(5), 5);
      await page.value(FORWARD_THREE_TIMES);
      places[5] = await page.value(SCREEN);

      await move("history.back()", 4);
      await page.value(RIGHT);
      places[4] = await page.value(SCREEN);
      await move("history.forward()", 5);
      assert.deepEqual(await page.value(SCREEN), places[5], "Back, Next and Forward");

      for (const reopen of [() => {}, () => page.leave("location.reload()"), () => visit(page, "")]) {
        await reopen();
        for (const index of [4, 5, 5]) {
          await move(clickScene(index), index);
          assert.deepEqual(await page.value(SCREEN), places[index], `scene ${index} after ${reopen}`);
          assert.deepEqual(await page.value(`(${problems})(false)`), []);
        }
      }

      await move(clickScene(4), 4);
      for (let press = 0; press < 60 && (await page.value(TITLE)) !== scenes[5].title; press += 1)
        await page.value(RIGHT);
      assert.deepEqual(await page.value(SCREEN), places[5], "Next leads into the unfinished scene");

      // A scene's last screen is a place too.
      for (let press = 0; press < 60 && (await page.value(TITLE)) === scenes[5].title; press += 1) {
        places[5] = await page.value(SCREEN);
        await page.value(RIGHT);
      }
      await move(clickScene(4), 4);
      await move(RIGHT, 5);
      assert.deepEqual(await page.value(SCREEN), places[5], "Next leads to the last screen of a finished scene");
    }));

  /** Presses the right arrow key until the next scene opens, and returns the last screen before that. */
  const finishScene = (/** @type {Awaited<ReturnType<typeof open>>} */ page) =>
    page.value(`(() => {
      let screen;
      for (let hash = location.hash, press = 0; hash === location.hash && press < 99; press += 1) {
        screen = ${SCREEN};
        ${RIGHT};
      }
      return screen;
    })()`);
  const BACK = `document.querySelector("[data-key='back']").click()`;

  test(`passing through the scenes of ${file} doesn't change where it resumes`, () =>
    read(`${file}#2-copies`, PHONE, async (page) => {
      await finishScene(page);
      await visit(page, "");
      assert.deepEqual(await page.value(RESUME), [`${labels.resume} ${scenes[3].title}`], "the next scene is due");

      await page.value(`${clickScene(5)}; ${FORWARD_THREE_TIMES}`);
      const before = await page.value(SCREEN);
      for (const detour of [
        [clickScene(0), FORWARD_THREE_TIMES],
        [clickScene(2), RIGHT],
        [clickScene(3), BACK, BACK, RIGHT],
        [clickScene(9), BACK, BACK],
        [BACK, BACK, BACK, RIGHT],
      ]) {
        await page.value(detour.join(";"));
        await visit(page, "");
        await page.click(`${labels.resume} ${before[0]}`);
        assert.deepEqual(await page.value(SCREEN), before, detour.join("\n"));
      }
    }));

  test(`going back into an unread scene of ${file} doesn't skip it`, () =>
    read(`${file}#4-vote-again`, PHONE, async (page) => {
      const firstScreen = await page.value(SCREEN);
      await page.value([clickScene(3), clickScene(5), BACK, clickScene(3)].join(";"));
      await finishScene(page);
      assert.deepEqual(await page.value(SCREEN), firstScreen);
    }));

  test(`an older tab of ${file} keeps what a newer one has solved`, () =>
    read(`${file}#3-a-majority`, PHONE, async (older) => {
      const newer = await open(browser, await older.value("location.href"), { ...PHONE, beside: older });
      await newer.until(`document.readyState === "complete" && location.protocol === "file:"`);
      const solved = { 3: await finishScene(newer), 4: await finishScene(newer) };
      await newer.value(FORWARD_THREE_TIMES);
      const latest = await newer.value(SCREEN);

      // The browser passes the changes on to the other tab in order, but not immediately.
      await newer.value(`localStorage.setItem("last change", "made")`);
      await older.until(`localStorage.getItem("last change")`);
      await older.value(`${RIGHT}; ${clickScene(4)}`);
      assert.deepEqual(await older.value(SCREEN), solved[4], "the older tab shows the progress");

      await older.value(`${clickScene(3)}; ${RIGHT}`);
      await older.leave("location.reload()");
      await older.value(RIGHT);
      await visit(older, "");
      for (const [index, screen] of Object.entries({ ...solved, 5: latest })) {
        await older.value(clickScene(Number(index)));
        assert.deepEqual(await older.value(SCREEN), screen);
      }
    }));

  test(`starting ${file} again erases everything, and starting a scene again only that scene`, () =>
    read(file, PHONE, async (page) => {
      const readToEnd = () => page.value(`(${walk})(() => ${BUTTONS}, 300)`);
      const firstReading = await readToEnd();

      await page.value(clickScene(3));
      await page.click(labels["restart-scene"]);
      await page.leave("location.reload()");
      assert.deepEqual(await page.value(OFFERS), []);
      assert.equal(await page.value(`document.querySelectorAll("#moves .move").length`), 2);

      await page.value(clickScene(4));
      assert.match(await page.value(TEXT), /✓/);

      for (const reopen of [() => {}, () => visit(page, "")]) {
        await page.value(clickScene(0));
        await page.click(labels["start-again"]);
        await reopen();
        assert.deepEqual(await readToEnd(), firstReading);
      }
    }));
}

test("a place that the last release saved still opens, also after a move in another scene", () =>
  read("invent.html", {}, async (page) => {
    const stored = Array.from({ length: 15 }, () => ({ path: [], picked: null, done: [] }));
    stored[1].path = [0, 1];
    stored[13].path = [0, 0, 0];
    const place = JSON.stringify({ id: "5-ask-first", position: 1, stored });
    await page.leave(`localStorage.setItem("invent-paxos-en", '${place}'); location.reload()`);
    assert.ok((await page.value(BUTTONS)).includes("Resume: 5. Ask first"));

    await page.value(`document.querySelector("a[href='#2-copies']").click()`);
    await page.click("Next");
    await page.leave("location.reload()");
    await page.value(`document.querySelector("a[href='#5-ask-first']").click()`);
    assert.match(await page.value(PICTURE), /n1 has voted for blue. n2 has not voted. n3 has voted for green/);
  }));

test("each edition keeps its place while the reader plays the other", () =>
  read("invent.html#3-a-majority", {}, async (page) => {
    await page.value(RIGHT);
    const before = await page.value(SCREEN);

    await page.leave(`location.href = "invent.zh.html#3-a-majority"`);
    await page.value(`(${walk})(() => [], 30)`);
    await page.leave(`sessionStorage.clear(); location.href = "invent.html"`);
    await page.click("Resume: 3. A majority");
    assert.deepEqual(await page.value(SCREEN), before);
  }));

test("the text about the overwritten vote stands beside the reader's own run", () =>
  read("invent.html#5-ask-first", {}, async (page) => {
    const seen = await page.value(`(${walk})(() => ${PICTURE}, 60)`);
    const pictureBeside = (/** @type {string} */ words) => seen.find(({ text }) => text.includes(words)).problems;
    assert.match(pictureBeside("overwrote a vote"), /Chosen: blue. Chosen: green/);
    assert.doesNotMatch(pictureBeside("Rule 5."), /Chosen: blue/);
  }));

test(`moves that don't need the repair get no tick, and "Show me" leads to moves that do`, () =>
  read("invent.html#6-promises", {}, async (page) => {
    for (let press = 0; press < 60 && !(await page.value(TEXT)).startsWith("Repeat"); press += 1)
      await page.value(RIGHT);
    for (const move of ["n3 asks n2", "The proposal of n3 reaches n2", "n1 asks n2", "n1 asks n2 again"])
      await page.click(move);
    await page.click("The proposal of n1 reaches n2");
    assert.match(await page.value(TEXT), /^[^✓]*did not need your repair/);

    for (let move = 0; move < 10 && (await page.value(BUTTONS)).includes("Show me"); move += 1)
      await page.click("Show me");
    assert.match(await page.value(TEXT), /✓ Your repair holds. Rule 6 applied/);
  }));

test("a double click counts as one click, on every button and shape", async () => {
  /** Goes through scene 3 with the mouse, and returns the screen after each click. */
  const playScene = async (/** @type {number[]} */ clickCounts) => {
    const screens = [];
    await read("invent.html#3-a-majority", { still: true }, async (page) => {
      const shapes = ["n1", "n3", "n2"].map((node) => `#picture [data-target='${node}']`);
      for (const selector of [...shapes, ".primary", ".primary", ".repair:nth-child(2)", ".primary", ".primary"]) {
        const { x, y, width, height } = await page.value(
          `document.querySelector("${selector}").getBoundingClientRect().toJSON()`,
        );
        const position = { x: x + width / 2, y: y + height / 2 };
        for (const clickCount of clickCounts) {
          for (const type of ["mousePressed", "mouseReleased"])
            await page.send("Input.dispatchMouseEvent", { type, ...position, button: "left", clickCount });
        }
        screens.push(await page.value(SCREEN));
      }
    });
    return screens;
  };
  assert.deepEqual(await playScene([1, 2]), await playScene([1]));
});

test("a stored place that doesn't fit the essay is ignored", () =>
  read("invent.html#2-copies", {}, async (page) => {
    const start = await page.value(TEXT);
    await page.value(RIGHT);
    const [[key, stored]] = await page.value("Object.entries(sessionStorage)");
    const changes = [
      [/"position":1/, `"position":99`],
      [/"path":\[\]/g, `"path":[99]`],
      [/"picked":null/g, `"picked":99`],
      [/}$/, ""],
    ];
    for (const [pattern, replacement] of changes) {
      await page.leave(
        `for (const storage of [sessionStorage, localStorage]) {
          storage.clear();
          storage.setItem("${key}", ${JSON.stringify(stored.replace(pattern, replacement))});
        }
        location.reload()`,
      );
      assert.equal(await page.value(TEXT), start);
    }
  }));

for (const screen of [PHONE, { width: 1280, height: 720, still: true }]) {
  test(`the nodes stay in place during a task, at ${screen.width} × ${screen.height} pixels`, () =>
    read("invent.html", screen, async (page) => {
      const look = () => ({
        // The key makes a move, except in the playground, where it leads on.
        isOpen:
          ["Hint", "Next"]
            .map((name) => [...document.querySelectorAll("button")].some((it) => it.textContent === name))
            .join() === "true,false",
        node: document.querySelector("#picture > g:last-child .name")?.getBoundingClientRect().toJSON(),
      });
      const seen = (await page.value(`(${walk})(${look}, 300)`)).map(({ text, problems }) => ({ text, ...problems }));
      const moves = seen
        .slice(1)
        .map((after, at) => [seen[at], after])
        .filter(([before]) => before.isOpen && before.node);
      assert.ok(moves.length > 50);

      const jumps = moves.filter(([{ node }, after]) => Math.hypot(after.node.x - node.x, after.node.y - node.y) > 2);
      assert.deepEqual(
        jumps.map(([before, after]) => `${after.node.y - before.node.y}: ${after.text}`),
        [],
      );
    }));
}

test("on a phone, each drawing fills its frame", () =>
  read("invent.html", PHONE, async (page) => {
    const look = () => {
      const frame = document.getElementById("frame");
      const picture = document.getElementById("picture");
      const drawn = picture.getBoundingClientRect().height;
      return frame.clientHeight - drawn > 2 ? [`${drawn} of ${frame.clientHeight} pixels`] : [];
    };
    assert.deepEqual(
      (await page.value(`(${walk})(${look}, 300)`)).filter((it) => it.problems.length > 0),
      [],
    );
  }));

test("in a clone, each edition links to the same scene of the other, and to the chapters", async () => {
  const page = await open(browser, `${docs("invent.html").href}#4-vote-again`, {
    width: 1200,
    height: 630,
    still: true,
  });
  try {
    for (const title of ["4. 再次投票", "4. Vote again"]) {
      await page.until(`Boolean(document.getElementById("edition")?.href)`);
      await page.leave(`document.getElementById("edition").click()`);
      await page.until(`document.getElementById("title")?.textContent === "${title}"`);
    }
    await page.until(`Boolean(document.getElementById("edition").href)`);
    await page.value(`location.hash = "what-you-have-invented"`);
    await page.until(`${TITLE} === "What you have invented"`);
    const links = `() => [...document.querySelectorAll("#text a")].map((it) => it.href)`;
    const seen = await page.value(`(${walk})(${links}, 300)`);
    assert.deepEqual(
      seen.flatMap((it) => it.problems),
      ["src/five-steps.md", "src/one-acceptor.md"].map((chapter) => docs(chapter).href),
    );
    assert.deepEqual(page.errors, []);
    if (process.env.UPDATE_GOLDEN) {
      // Without any progress, the opening screen has no offers.
      await page.value(`location.hash = "start"`);
      await page.until(`document.body.classList.contains("opening")`);
      await page.click("Start again");
      const { data } = await page.send("Page.captureScreenshot");
      writeFileSync(docs("src/figures/invent/preview.png"), data, "base64");
    }
  } finally {
    await page.close();
  }
});
