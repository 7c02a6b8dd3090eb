// Talks to the *program*, the Rust code that runs the real protocols. Requests and responses are JSON.
//
// With `cargo paxos play`, the program is the server that serves this page. In the book, the page is a single file that
// embeds the program as WebAssembly and runs it in a web worker.

/** @typedef {{ ok: boolean, text: string }} RawResponse `text` is JSON if `ok`, and an error message otherwise. */

const ASSERTION_FAILED = "A node has stopped because one of its assertions failed. Go back or start a new run.";
const SERVER_UNREACHABLE =
  "The page can't reach its server. Run the command that opened this page again in your terminal.";
/** A cancelled request fails with an empty message, because there is nothing to tell the student. */
const CANCELLED = "";

const RECONNECT_INTERVAL_MS = 1000;

/** The compressed and encoded WebAssembly, or `null` if a server runs the program. */
const embeddedWasm = document.getElementById("program")?.textContent?.trim() ?? null;

export const isInBook = embeddedWasm !== null;

/** A connection that sends one request at a time. Separate connections don't wait for each other. */
export class Program {
  /** Cancels the request in progress. */
  cancel = () => {};

  /** @type {Worker | null} */
  worker = null;

  /** @type {Promise<unknown>} Resolves when the last queued request is done. */
  queue = Promise.resolve();

  /** Whether the last request reached the program. */
  isReachable = true;

  /** @type {number | undefined} */
  reconnectTimer;

  /** @param {() => void} [onReconnect] If given, it is called when a server that was unreachable is back. */
  constructor(onReconnect) {
    this.onReconnect = onReconnect;
  }

  /**
   * Queues a request and returns the parsed response. If it fails, the error's message is meant for the student.
   * @param {object | string} request
   * @returns {Promise<any>}
   */
  request(request) {
    const response = this.queue.then(async () => {
      const body = JSON.stringify(request);
      const { ok, text } = await (embeddedWasm === null ? this.askServer(body) : this.askWorker(body, embeddedWasm));
      if (!ok) throw new Error(text);
      return JSON.parse(text);
    });

    this.queue = response.catch(() => {});
    return response;
  }

  /**
   * @private
   * @param {string} body
   * @returns {Promise<RawResponse>}
   */
  async askServer(body) {
    const controller = new AbortController();
    this.cancel = () => controller.abort();

    try {
      const response = await fetch("ask", { method: "POST", body, signal: controller.signal });
      const text = response.status === 500 ? ASSERTION_FAILED : await response.text();
      this.isReachable = true;
      return { ok: response.ok, text };
    } catch {
      if (controller.signal.aborted) throw new Error(CANCELLED);

      this.isReachable = false;
      this.scheduleReconnect();
      throw new Error(SERVER_UNREACHABLE);
    }
  }

  /**
   * Tries the server again after a while. If that request fails too, it schedules the next attempt.
   * @private
   */
  scheduleReconnect() {
    if (!this.onReconnect) return;

    const reconnect = () => this.request("start").then(this.onReconnect, () => {});
    clearTimeout(this.reconnectTimer);
    this.reconnectTimer = window.setTimeout(reconnect, RECONNECT_INTERVAL_MS);
  }

  /**
   * @private
   * @param {string} body
   * @param {string} encodedWasm
   * @returns {Promise<RawResponse>}
   */
  askWorker(body, encodedWasm) {
    this.worker ??= startWorker(encodedWasm);
    const { worker } = this;

    return new Promise((resolve, reject) => {
      /** @param {string} message */
      const abort = (message) => {
        worker.terminate();
        this.worker = null;
        reject(new Error(message));
      };

      this.cancel = () => abort(CANCELLED);
      worker.onerror = () => abort("This browser cannot run the page.");
      worker.onmessage = ({ data }) => {
        if (data === null) {
          abort(ASSERTION_FAILED);
        } else {
          resolve(data);
        }
      };
      worker.postMessage(body);
    });
  }
}

/** @param {string} encodedWasm */
function startWorker(encodedWasm) {
  const source = new Blob([`(${workerMain})()`], { type: "text/javascript" });
  const worker = new Worker(URL.createObjectURL(source));
  worker.postMessage(decodeBase85(encodedWasm).buffer);
  return worker;
}

/**
 * Reverses `encode_base85` in `xtask/src/bundle.rs`. Each group of five digits holds four bytes.
 * @param {string} text
 */
function decodeBase85(text) {
  const zeroDigit = "(".charCodeAt(0);
  // Pad a short last group with the highest digit. Its surplus bytes fall outside the array, which ignores them.
  const digits = `${text.replaceAll("~", "<")}||||`;
  const bytes = new Uint8Array(Math.floor((text.length * 4) / 5));

  for (let group = 0; group * 4 < bytes.length; group += 1) {
    let word = 0;
    for (let digit = 0; digit < 5; digit += 1) {
      word = word * 85 + digits.charCodeAt(group * 5 + digit) - zeroDigit;
    }
    for (let byte = 0; byte < 4; byte += 1) {
      bytes[group * 4 + byte] = word >>> (24 - 8 * byte);
    }
  }
  return bytes;
}

/**
 * The worker's code. It is copied into the worker as text, so it can't refer to anything else in this file.
 *
 * The first message is the compressed WebAssembly, and every later one is a request.
 */
function workerMain() {
  const CHUNK_HEADER_BYTES = 8;
  const LITTLE_ENDIAN = true;

  /** @type {Promise<any>} The functions that `paxos-page` exports. */
  let engineReady;

  self.onmessage = async ({ data }) => {
    if (data instanceof ArrayBuffer) {
      engineReady = instantiate(data);
      return;
    }

    const response = await engineReady.then(
      (engine) => respond(engine, data),
      (error) => ({ ok: false, text: `This browser cannot run the page: ${error}` }),
    );
    self.postMessage(response);
  };

  /** @param {ArrayBuffer} compressed */
  async function instantiate(compressed) {
    const stream = new Blob([compressed]).stream().pipeThrough(new DecompressionStream("gzip"));
    const chunks = new DataView(await new Response(stream).arrayBuffer());

    // `sort_functions` in `xtask/src/bundle.rs` has reordered the module. Put each chunk back at its original offset.
    const wasm = new Uint8Array(chunks.byteLength);
    let wasmLength = 0;
    let cursor = 0;
    while (cursor < chunks.byteLength) {
      const offset = chunks.getUint32(cursor, LITTLE_ENDIAN);
      const length = chunks.getUint32(cursor + 4, LITTLE_ENDIAN);
      wasm.set(new Uint8Array(chunks.buffer, cursor + CHUNK_HEADER_BYTES, length), offset);
      wasmLength += length;
      cursor += CHUNK_HEADER_BYTES + length;
    }

    const { instance } = await WebAssembly.instantiate(wasm.subarray(0, wasmLength));
    return instance.exports;
  }

  /**
   * @param {any} engine
   * @param {string} request
   * @returns {RawResponse | null} `null` if an assertion failed, after which the engine is unusable.
   */
  function respond(engine, request) {
    // Allocating can grow the memory and replace its buffer, so read `memory.buffer` only afterwards.
    const requestBytes = new TextEncoder().encode(request);
    const address = engine.question(requestBytes.length);
    new Uint8Array(engine.memory.buffer, address, requestBytes.length).set(requestBytes);

    let ok;
    try {
      ok = engine.answer() === 1;
    } catch {
      return null;
    }

    const responseBytes = new Uint8Array(engine.memory.buffer, engine.text(), engine.length());
    return { ok, text: new TextDecoder().decode(responseBytes) };
  }
}
