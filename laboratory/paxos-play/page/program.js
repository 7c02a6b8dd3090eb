// The program behind the page runs the real protocol. `cargo paxos play` serves the page and runs the program. The page
// of the book is one file: it contains the program as WebAssembly, and runs it in a worker.

/** The answers when the program stops. */
const STOPPED = "A node has stopped because one of its assertions failed. Go back or start a new run.";
const ENDED = "The page can't reach its server. Run the command that opened this page again in your terminal.";

/** The WebAssembly in this file. `null` if a server runs the program. */
const inFile = document.getElementById("program")?.textContent?.trim() ?? null;
/** Whether the page is a file of the book. */
export const isInBook = inFile !== null;

/** Runs in the worker. The first message is the compressed WebAssembly. Each other message is a question. */
function work() {
  /** @type {Promise<any>} */
  let program;
  /** @param {ArrayBuffer} packed */
  const unpack = async (packed) => {
    const stream = new Blob([packed]).stream().pipeThrough(new DecompressionStream("gzip"));
    // `sort_functions` in `xtask/src/bundle.rs` explains the pieces.
    const pieces = new DataView(await new Response(stream).arrayBuffer());
    const wasm = new Uint8Array(pieces.byteLength);
    let total = 0;
    for (let at = 0; at < pieces.byteLength; ) {
      const length = pieces.getUint32(at + 4, true);
      wasm.set(new Uint8Array(pieces.buffer, at + 8, length), pieces.getUint32(at, true));
      total += length;
      at += 8 + length;
    }
    const { instance } = await WebAssembly.instantiate(wasm.subarray(0, total));
    return instance.exports;
  };
  self.onmessage = async ({ data }) => {
    if (data instanceof ArrayBuffer) {
      program = unpack(data);
      return;
    }
    let engine;
    try {
      engine = await program;
    } catch (error) {
      return self.postMessage({ isAnswered: false, text: `This browser cannot run the page: ${error}` });
    }
    const { memory, question, answer, text, length } = engine;
    const bytes = new TextEncoder().encode(data);
    // This call can replace the memory, so it comes before the access to it.
    const place = question(bytes.length);
    new Uint8Array(memory.buffer, place, bytes.length).set(bytes);
    let isAnswered;
    try {
      isAnswered = answer() === 1;
    } catch {
      // An assertion in a node has failed. The program cannot go on.
      return self.postMessage(null);
    }
    self.postMessage({ isAnswered, text: new TextDecoder().decode(new Uint8Array(memory.buffer, text(), length())) });
  };
}

/** Asks questions, one at a time. Two programs answer independently of each other. */
export class Program {
  /** Ends the question that is being answered. */
  stop = () => {};

  /** @type {Worker | null} */
  worker = null;

  /** Ends when the last question is answered. @type {Promise<any>} */
  last = Promise.resolve();

  /** @param {object | string} question @returns {Promise<any>} */
  ask(question) {
    const answer = this.last.then(() => this.answer(question));
    this.last = answer.catch(() => {});
    return answer;
  }

  /** @param {object | string} question */
  async answer(question) {
    const { isAnswered, text } = await (inFile === null ? this.askServer(question) : this.askWorker(question, inFile));
    if (!isAnswered) throw new Error(text);
    return JSON.parse(text);
  }

  /** @param {object | string} question */
  async askServer(question) {
    const control = new AbortController();
    this.stop = () => control.abort();
    const answer = await fetch("ask", { method: "POST", body: JSON.stringify(question), signal: control.signal }).catch(
      () => {
        throw new Error(control.signal.aborted ? "" : ENDED);
      },
    );
    return { isAnswered: answer.ok, text: answer.status === 500 ? STOPPED : await answer.text() };
  }

  /** @param {object | string} question @param {string} wasm @returns {Promise<{ isAnswered: boolean, text: string }>} */
  askWorker(question, wasm) {
    const worker = (this.worker ??= begin(wasm));
    return new Promise((resolve, reject) => {
      const end = (/** @type {string} */ why) => {
        worker.terminate();
        this.worker = null;
        reject(new Error(why));
      };
      this.stop = () => end("");
      worker.onerror = () => end("This browser cannot run the page.");
      worker.onmessage = ({ data }) => (data === null ? end(STOPPED) : resolve(data));
      worker.postMessage(JSON.stringify(question));
    });
  }
}

/**
 * Reads the digits of base 85 that `xtask/src/bundle.rs` writes. A short last group is filled with the highest digit.
 * @param {string} text
 */
function bytesOf(text) {
  const digits = text.replaceAll("~", "<") + "||||";
  const bytes = new Uint8Array(Math.floor((text.length * 4) / 5));
  for (let group = 0; group * 4 < bytes.length; group += 1) {
    let number = 0;
    for (let at = 0; at < 5; at += 1) number = number * 85 + digits.charCodeAt(group * 5 + at) - 40;
    for (let at = 0; at < 4; at += 1) bytes[group * 4 + at] = number >>> (24 - 8 * at);
  }
  return bytes;
}

/** @param {string} wasm */
function begin(wasm) {
  const worker = new Worker(URL.createObjectURL(new Blob([`(${work})()`], { type: "text/javascript" })));
  worker.postMessage(bytesOf(wasm).buffer);
  return worker;
}
