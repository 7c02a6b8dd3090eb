// Drives headless Chromium through a pipe, using the DevTools protocol, so that the tests don't need any packages.

import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";

/** @typedef {(method: string, params: any) => void} Listener */

/** Starts a browser, which all the tests in a file share. */
export function start() {
  const profile = mkdtempSync(join(tmpdir(), "paxos-page-"));
  const flags = [
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    // Otherwise a page may change its address only 200 times in ten seconds, which a fast machine would exceed.
    "--disable-ipc-flooding-protection",
    "--remote-debugging-pipe",
    `--user-data-dir=${profile}`,
  ];
  const browser = spawn(process.env.CHROMIUM ?? "chromium", flags, {
    stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"],
  });
  const input = /** @type {import("node:stream").Writable} */ (browser.stdio[3]);
  const output = /** @type {import("node:stream").Readable} */ (browser.stdio[4]);
  /** @type {Map<number, { resolve: (result: any) => void, reject: (error: Error) => void }>} */
  const pendingCalls = new Map();

  /**
   * The listener of each page.
   * @type {Map<string, Listener>}
   */
  const listeners = new Map();
  let lastId = 0;
  let unread = "";

  const fail = (/** @type {Error} */ error) => pendingCalls.forEach(({ reject }) => reject(error));
  browser.on("error", fail);
  const ended = new Promise((resolve) => browser.on("exit", resolve)).then(() =>
    fail(new Error("the browser has ended")),
  );

  output.on("data", (data) => {
    const messages = (unread + data).split("\0");
    unread = messages.pop() ?? "";
    for (const { id, result, error, method, params, sessionId } of messages.map((message) => JSON.parse(message))) {
      if (method) listeners.get(sessionId)?.(method, params);
      if (error) pendingCalls.get(id)?.reject(new Error(error.message));
      else pendingCalls.get(id)?.resolve(result);
      pendingCalls.delete(id);
    }
  });

  /**
   * @param {string} method
   * @param {object} [params]
   * @param {string} [sessionId]
   * @returns {Promise<any>}
   */
  const send = (method, params = {}, sessionId) =>
    new Promise((resolve, reject) => {
      lastId += 1;
      pendingCalls.set(lastId, { resolve, reject });
      input.write(JSON.stringify({ id: lastId, method, params, sessionId }) + "\0");
    });

  const stop = async () => {
    await send("Browser.close").catch(() => browser.kill());
    await ended;
    rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
  };

  return { send, listeners, stop };
}

/**
 * Runs in the page. Makes time advance only through `pass(milliseconds)`, which resolves once the server or the worker
 * has responded to every request that became due. A test therefore sees the same frames on a slow machine.
 */
function controlFrames() {
  const realFetch = fetch;
  const realPostMessage = Worker.prototype.postMessage;
  const onFrame = requestAnimationFrame;
  let now = 0;
  let pendingRequests = 0;
  let totalRequests = 0;

  globalThis.requestAnimationFrame = (callback) => onFrame(() => callback(now));
  globalThis.fetch = async (...request) => {
    pendingRequests += 1;
    totalRequests += 1;
    try {
      const response = await realFetch(...request);
      const text = await response.text();
      return { ok: response.ok, status: response.status, text: () => text };
    } finally {
      pendingRequests -= 1;
    }
  };

  Worker.prototype.postMessage = function (message) {
    // The worker's first message is its program, to which it doesn't respond.
    if (typeof message === "string") {
      pendingRequests += 1;
      totalRequests += 1;
      this.addEventListener("message", () => (pendingRequests -= 1), { once: true });
    }
    realPostMessage.call(this, message);
  };

  const settle = async () => {
    const deadline = Date.now() + 60_000;
    for (let before = -1; pendingRequests > 0 || before < totalRequests;) {
      if (Date.now() > deadline) throw new Error("the program hasn't answered the page's requests within a minute");

      before = pendingRequests > 0 ? -1 : totalRequests;
      await new Promise((resolve) => onFrame(() => setTimeout(resolve)));
    }
  };

  globalThis.pass = async (time) => {
    await settle(); // a click reaches the program with the next frame
    now += time;
    await settle();
  };
}

/** Runs in the page. Imitates a private window or an old browser, which refuses or lacks each optional feature. */
export function withoutFeatures() {
  const refuse = () => {
    throw new DOMException("refused", "SecurityError");
  };
  for (const name of ["localStorage", "sessionStorage"]) Object.defineProperty(globalThis, name, { get: refuse });
  Object.assign(History.prototype, { pushState: refuse, replaceState: refuse });
  for (const name of ["matchMedia", "ResizeObserver"]) delete globalThis[name];
  for (const name of ["animate", "ariaCurrent", "ariaPressed"]) delete Element.prototype[name];
  delete Array.prototype.toSorted;
}

/**
 * Runs in the page. Defines `translate()`, which replaces each new text with an element, as a browser's translation
 * does.
 */
export function translator() {
  globalThis.translate = () => {
    for (const parent of document.body.querySelectorAll(":not(font, script, style, svg *)")) {
      for (const text of [...parent.childNodes].filter((it) => it instanceof Text && it.data.trim())) {
        text.replaceWith(Object.assign(document.createElement("font"), { textContent: `«${text.data}»` }));
      }
    }
  };
}

/**
 * A style sheet or page as a browser without recent CSS reads it.
 * @param {string} source
 */
export const withoutRecentCss = (source) =>
  source.replace(/\b(light-dark|color-mix|oklch|has)\(/g, "unknown(").replace(/(\d)svh\b/g, "$1unknown");

/**
 * Opens `url` in a new window with its own storage.
 * @param {ReturnType<typeof start>} browser
 * @param {string} url
 * @param {{ width?: number, height?: number, dark?: boolean, still?: boolean, hasFrames?: boolean, first?: () => void,
 *   hasScripts?: boolean, beside?: { browserContextId: string } }} [screen] `first` runs before the scripts of each
 *   page. `beside` is another page whose storage this one shares, as a second tab does. Closing either closes both.
 */
export async function open({ send, listeners }, url, screen = {}) {
  const {
    width = 1280,
    height = 1200,
    dark = false,
    still = false,
    hasFrames = false,
    first,
    hasScripts = true,
    beside,
  } = screen;

  /**
   * Errors in the page.
   * @type {string[]}
   */
  const errors = [];
  const { browserContextId } = beside ?? (await send("Target.createBrowserContext"));
  const { targetId } = await send("Target.createTarget", { url: "about:blank", browserContextId });
  const { sessionId } = await send("Target.attachToTarget", { targetId, flatten: true });
  const sendToPage = (/** @type {string} */ method, /** @type {object} */ params = {}) =>
    send(method, params, sessionId);
  listeners.set(sessionId, (method, params) => {
    if (method === "Runtime.exceptionThrown")
      errors.push(params.exceptionDetails.exception?.description ?? "an exception");
    if (method === "Log.entryAdded") errors.push(params.entry.text);
  });

  await sendToPage("Runtime.enable");
  await sendToPage("Log.enable");
  await sendToPage("Emulation.setDeviceMetricsOverride", { width, height, deviceScaleFactor: 1, mobile: width < 500 });
  await sendToPage("Emulation.setEmulatedMedia", {
    features: [
      { name: "prefers-color-scheme", value: dark ? "dark" : "light" },
      { name: "prefers-reduced-motion", value: still ? "reduce" : "no-preference" },
    ],
  });
  await sendToPage("Page.enable");
  for (const script of [hasFrames && controlFrames, first].filter(Boolean)) {
    await sendToPage("Page.addScriptToEvaluateOnNewDocument", { source: `(${script})()` });
  }
  if (!hasScripts) await sendToPage("Emulation.setScriptExecutionDisabled", { value: true });
  await sendToPage("Page.navigate", { url });

  /**
   * Evaluates an expression in the page.
   * @param {string} expression
   */
  const value = async (expression) => {
    const { result, exceptionDetails } = await sendToPage("Runtime.evaluate", {
      expression,
      awaitPromise: true,
      returnByValue: true,
    });
    if (exceptionDetails) throw new Error(exceptionDetails.exception?.description ?? exceptionDetails.text);
    return result.value;
  };

  /**
   * Evaluates an expression to `{ answer }` or `{ error }`. During a navigation, the browser may reject the call or
   * never reply.
   * @param {string} expression
   */
  const tryEvaluate = (expression) =>
    Promise.race([
      value(expression).then(
        (answer) => ({ answer }),
        (error) => ({ error }),
      ),
      delay(3_000, { error: "the page gives no answer" }, { ref: false }),
    ]);

  /**
   * Waits until an expression is true, even across a navigation.
   * @param {string} expression
   */
  const until = async (expression) => {
    let last = {};
    for (const end = Date.now() + 60_000; Date.now() < end; await delay(10)) {
      last = await tryEvaluate(expression);
      if (last.answer) return;
    }
    throw new Error(
      `this never became true: ${expression}\n${last.error ?? (await tryEvaluate("document.body.innerText")).answer}`,
    );
  };

  /**
   * Runs a statement that leaves the page, and waits until the next one is loaded.
   * @param {string} statement
   */
  const leave = async (statement) => {
    await value("globalThis.isOld = true");
    await tryEvaluate(`setTimeout(() => { ${statement} })`);
    await until(`!globalThis.isOld && document.readyState === "complete"`);
  };

  return {
    browserContextId,
    errors,
    value,
    until,
    leave,
    send: sendToPage,

    /**
     * Clicks the control with this accessible name.
     * @param {string} name
     */
    click: (name) =>
      value(`(() => {
      const controls = [...document.querySelectorAll("button")];
      const found = controls.find((it) => (it.getAttribute("aria-label") ?? it.textContent) === ${JSON.stringify(name)});
      if (!found) throw new Error("there is no button " + ${JSON.stringify(name)});
      found.click();
    })()`),

    /**
     * Presses a key, such as `Enter` or `Shift+ArrowDown`.
     * @param {string} keys
     */
    press: async (keys) => {
      const key = keys.replace("Shift+", "");
      const modifiers = key === keys ? 0 : 8;
      const code = { ArrowLeft: 37, ArrowRight: 39, ArrowDown: 40, Enter: 13, Tab: 9 }[key];
      const text = key === "Enter" ? "\r" : undefined;
      await sendToPage("Input.dispatchKeyEvent", {
        type: "keyDown",
        key,
        text,
        modifiers,
        windowsVirtualKeyCode: code,
      });
      await sendToPage("Input.dispatchKeyEvent", { type: "keyUp", key, modifiers, windowsVirtualKeyCode: code });
    },
    close: async () => {
      listeners.delete(sessionId);
      await send("Target.disposeBrowserContext", { browserContextId });
    },
  };
}
