// Tests of the built book as a site below a path, as a git host publishes it. `cargo xtask page` runs them.

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, extname, join } from "node:path";
import { after, before, test } from "node:test";

import { LESSONS } from "../page/lessons.js";
import { open, start } from "./browser.mjs";

const BOOK = dirname(process.env.PAGE ?? "../../docs/book/play.html");
const PATH = "/paxos/";
const TYPES = { ".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml" };

/**
 * The file that the site has at this path.
 * @param {string} path
 */
function fileAt(path) {
  const file = join(BOOK, decodeURIComponent(path.slice(PATH.length)) || "index.html");
  return path.startsWith(PATH) && existsSync(file) ? file : undefined;
}

const server = createServer((request, response) => {
  const { pathname } = new URL(request.url, "http://localhost");
  const file = fileAt(pathname);
  // The browser asks for this icon if a page names none.
  if (!file) return response.writeHead(pathname === "/favicon.ico" ? 204 : 404).end();
  return response
    .writeHead(200, { "content-type": TYPES[extname(file)] ?? "application/octet-stream" })
    .end(readFileSync(file));
});
const browser = start();
let site = "";

before(async () => {
  await once(server.listen(0, "127.0.0.1"), "listening");
  site = `http://127.0.0.1:${server.address().port}${PATH}`;
});

after(async () => {
  await browser.stop();
  server.close();
  server.closeAllConnections();
});

/**
 * Opens a page of the site. It must find all its files.
 * @param {string} address
 * @param {(page: Awaited<ReturnType<typeof open>>) => Promise<void>} steps
 */
async function visit(address, steps) {
  const page = await open(browser, site + address);
  try {
    await steps(page);
    await page.until(`document.readyState === "complete"`);
    assert.deepEqual(page.errors, []);
  } finally {
    await page.close();
  }
}

const link = (/** @type {string} */ text) =>
  `[...document.links].find((it) => it.textContent.includes(${JSON.stringify(text)}))`;

/**
 * @param {Awaited<ReturnType<typeof open>>} page
 * @param {string} text
 */
async function follow(page, text) {
  await page.until(`document.readyState === "complete" && Boolean(${link(text)})`);
  await page.leave(`${link(text)}.click()`);
}

test("each link and picture stays below the path, and finds its file", () => {
  // The page for unknown addresses gets the path of the site when it is published.
  const pages = readdirSync(BOOK).filter(
    (name) => name.endsWith(".html") && name !== "404.html" && !name.startsWith("source-"),
  );
  const broken = [];
  let count = 0;
  for (const name of pages) {
    for (const [, address] of readFileSync(join(BOOK, name), "utf8").matchAll(
      /<(?:a|img|link|script)\s[^>]*?(?:href|src)="([^"]+)"/g,
    )) {
      const target = new URL(address, site + name);
      count += 1;
      if (target.origin === new URL(site).origin && !fileAt(target.pathname)) broken.push(`${name}: ${address}`);
    }
  }
  assert.deepEqual(broken, []);
  assert.ok(pages.length < count);
});

test("a reader goes from the first page to a chapter, and plays its lesson", () =>
  visit("", async (page) => {
    await follow(page, "Why a new proposer must keep the value");
    await follow(page, "Open lesson");
    await page.until(`Boolean(document.getElementById("time")?.textContent)`);
    assert.equal(await page.value("location.pathname"), `${PATH}play.html`);

    await page.click("Next step");
    await page.value(`document.querySelector("#help details").open = true`);
    await follow(page, "Read the chapter");
    await page.until(`location.pathname === "${PATH}keep-the-value.html"`);
  }));

test("the book has the chapter of each lesson", () => {
  assert.deepEqual(
    LESSONS.filter(({ page }) => !fileAt(`${PATH}${page}.html`)),
    [],
  );
});

test("the first page is the introduction, and leads through the essay's chapter to the essay", () =>
  visit("", async (page) => {
    await page.until(`document.querySelector("main h1")?.textContent === "Introduction"`);
    // The sidebar links to every chapter, so look only in the text of the page.
    const chapter = `document.querySelector("main a[href='invent-paxos.html']")`;
    await page.until(`document.readyState === "complete" && Boolean(${chapter})`);
    await page.leave(`${chapter}.click()`);
    await page.until(`location.pathname === "${PATH}invent-paxos.html"`);
    await follow(page, "docs/invent.html");
    await page.until(`document.getElementById("title")?.textContent === "How can machines agree?"`);
  }));

test("the first page leads to the essay, and the essay to the next chapter", () =>
  visit("", async (page) => {
    await follow(page, "docs/invent.html");
    await page.until(`document.getElementById("title")?.textContent === "How can machines agree?"`);
    const preview = await page.value(
      `new URL(document.querySelector("meta[property='og:image']").content, location).pathname`,
    );
    assert.ok(fileAt(preview), preview);

    await follow(page, "中文");
    await page.until(`document.title === "发明 Paxos"`);
    await follow(page, "English");
    await page.until(`document.title === "Invent Paxos"`);
    await page.value(`location.hash = "what-you-have-invented"`);
    await page.until(`document.getElementById("title").textContent === "What you have invented"`);
    for (let step = 0; step < 3; step += 1) await page.press("ArrowRight");
    await follow(page, "Paxos in five steps");
    await page.until(`location.pathname === "${PATH}five-steps.html" && document.title.includes("five steps")`);
  }));

test("the search finds a chapter", () =>
  visit("?search=snapshot", async (page) => {
    await page.until(
      `[...document.querySelectorAll("#mdbook-searchresults a")].some((it) => it.pathname === "${PATH}snapshots.html")`,
    );
  }));
