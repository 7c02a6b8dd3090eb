// The current run, which consists of a script and a position in it. Every change is a request to the program, whose
// answer the page then draws. The URL always describes the run on display, except while the clock is running.

import { POSSIBLY_TRUNCATED, TRUNCATED, formatHash } from "./address.js";
import { Program } from "./program.js";

/** @import { LinkedRun } from "./address.js" */
/** @import { Answer, TickResult, Timing } from "./types.js" */

/**
 * @typedef {object} OpenOptions
 * @property {number | null} [at] The position to show, or `null` for the end. Defaults to the start.
 * @property {string | null} [lesson] The title of the lesson that the run belongs to.
 * @property {boolean} [isLink] Whether the browser has navigated to the run, and so has added a history entry itself.
 * @property {Timing} [timing] The settings for the clock.
 */

const MAX_REPLAYED_PER_TICK = 100;
const HISTORY_RETRY_DELAY_MS = 1000;

export class Run {
  program = new Program();

  /** @type {Answer | null} The program's latest answer. */
  answer = null;

  /** @type {string | null} The title of the lesson that this run belongs to. */
  lesson = null;

  /** @type {Set<string>} The `holdKey` of each message that the student is holding back. */
  heldMessages = new Set();

  /** The problem with the last request, or an empty string. */
  problem = "";

  /** Requests run one after another, so that a slow answer never replaces a newer one. */
  queue = Promise.resolve();
  pendingRequests = 0;

  /** Counts the calls to `goTo`, so that it can skip all but the latest. */
  seekCount = 0;

  /** @type {number | undefined} */
  historyRetryTimer;

  /** Lets the program keep the runs in different browser windows apart. */
  windowId = Math.floor(Math.random() * 2 ** 32);

  /**
   * @param {(answer: Answer) => void} onAnswer
   * @param {(problem: string) => void} onProblem
   */
  constructor(onAnswer, onProblem) {
    this.onAnswer = onAnswer;
    this.onProblem = onProblem;
  }

  /** The whole script, including the commands after the current position. */
  get script() {
    return this.answer ? formatScript(this.answer) : "";
  }

  /** The URL fragment that opens this run at its current position. */
  get hash() {
    return formatHash(this.script, this.answer?.at ?? 0);
  }

  get isAtEnd() {
    return !this.answer || this.answer.at >= this.answer.commands.length;
  }

  /** Whether the run's commands have timestamps. */
  get isTimed() {
    if (!this.answer) return false;

    const { view, commands } = this.answer;
    return view.time !== null || commands.some((command) => timestampOf(command) !== null);
  }

  /**
   * Replaces this run with another.
   * @param {string} script
   * @param {OpenOptions} [options]
   */
  open(script, { at = 0, lesson = null, isLink = false } = {}) {
    const buildRequest = () => {
      if (!isLink) this.pushHistory();
      this.heldMessages.clear();
      return { show: this.requestBody(script, at) };
    };
    return this.send(buildRequest, { lesson });
  }

  /**
   * Opens as much of a linked run as possible, and warns if the link is incomplete.
   * @param {LinkedRun} link
   * @param {string | null} lesson
   */
  async openLink({ script, at, damage }, lesson) {
    const previousAnswer = this.answer;
    await this.open(script, { at, lesson, isLink: true });

    const opened = this.answer === previousAnswer ? null : this.answer;
    const isMissingCommands = opened !== null && opened.commands.length < at;
    if (damage === TRUNCATED && !opened) {
      this.report(`${damage} What is left of the link is too short to open.`);
    } else if (damage !== null || isMissingCommands) {
      this.report(`${damage ?? POSSIBLY_TRUNCATED} ${this.problem}`.trim());
    }
  }

  /**
   * Adds a command at the current position. Any later commands are dropped, but remain in the browser's history.
   * @param {string} command
   * @param {boolean} deliversHeartbeats Whether heartbeats and their replies then arrive automatically.
   */
  append(command, deliversHeartbeats) {
    const buildRequest = () => {
      if (!this.answer) return null;
      if (!this.isAtEnd) this.pushHistory();

      const body = this.requestBody(`${formatScript(this.answer, this.answer.at)}${command}\n`, null);
      return deliversHeartbeats ? { quiet: body } : { show: body };
    };
    return this.send(buildRequest, { discardOnProblem: true });
  }

  /** Goes to the end of the script. If already there, completes all pending work except for the held messages. */
  finish() {
    return this.send(() => {
      if (!this.answer) return null;

      const body = this.requestBody(this.script, null);
      return this.isAtEnd ? { finish: body } : { show: body };
    });
  }

  /** Goes back one step. Unlike with `goTo`, two quick calls both take effect. */
  back() {
    return this.send(() => this.answer && this.seekRequest(this.answer.at - 1));
  }

  /**
   * Moves to a position. Dragging the slider causes many calls, so each one cancels those still in the queue.
   * @param {number} position
   */
  goTo(position) {
    this.seekCount += 1;
    const seekNumber = this.seekCount;
    return this.send(() => (seekNumber === this.seekCount ? this.seekRequest(position) : null));
  }

  /**
   * Fetches the full answer for the current position.
   * @param {string | null} [problem] A message to show with it.
   */
  refresh(problem) {
    return this.send(() => this.answer && this.seekRequest(this.answer.at), { problem });
  }

  /** @param {string} key The `holdKey` of the message to hold or release. */
  toggleHold(key) {
    if (this.heldMessages.has(key)) {
      this.heldMessages.delete(key);
    } else {
      this.heldMessages.add(key);
    }
    return this.refresh();
  }

  /**
   * Advances to the time `until`, first with the script's remaining commands and then with those that the clock
   * schedules. To keep long runs fast, it fetches only a partial answer and doesn't update the URL.
   * @param {number} until
   * @param {Timing} timing
   * @param {string[] | null} replacement Commands that replace the rest of the script.
   */
  tick(until, timing, replacement) {
    this.pendingRequests += 1;
    const result = this.queue
      .then(() => this.applyTick(until, timing, replacement))
      .finally(() => {
        this.pendingRequests -= 1;
      });

    // The caller handles any error, and the queue carries on either way.
    const ignore = () => {};
    this.queue = result.then(ignore, ignore);
    return result;
  }

  /**
   * @private
   * @param {number} until
   * @param {Timing} timing
   * @param {string[] | null} replacement
   */
  async applyTick(until, timing, replacement) {
    const previous = /** @type {Answer} */ (this.answer);
    if (replacement && !this.isAtEnd) this.pushHistory();

    // The clock may schedule its own commands only once the recorded ones have run out.
    const remaining = replacement ?? previous.commands.slice(previous.at);
    const recorded = commandsDueBy(until, remaining);
    const isExhausted = recorded.length === remaining.length;
    const tick = { at: previous.at, recorded, until: isExhausted ? until : null, timing, held: [...this.heldMessages] };
    const result = await this.requestTick(tick);

    const keptCount = replacement ? previous.at : previous.commands.length;
    const appliedReplacement = replacement?.slice(0, result.at - previous.at) ?? [];
    const newCommands = [...appliedReplacement, ...result.appended];
    this.answer = {
      ...previous,
      at: result.at,
      view: result.view,
      commands: previous.commands.slice(0, keptCount).concat(newCommands),
      comments: previous.comments.slice(0, keptCount).concat(newCommands.map(() => "")),
      isPartial: true,
    };

    this.onAnswer(this.answer);
    return result;
  }

  /**
   * @private
   * @param {{ at: number }} tick
   * @returns {Promise<TickResult>}
   */
  async requestTick(tick) {
    const request = { tick: { tick, window: this.windowId } };
    const result = await this.program.request(request);
    if (result !== null) return result;

    // The program no longer has this window's run at that position, so send the whole script and try again.
    await this.program.request({ show: this.requestBody(this.script, tick.at) });
    const retryResult = await this.program.request(request);
    if (retryResult === null) throw new Error("This page is open in too many windows. Close some of them.");
    return retryResult;
  }

  /**
   * Queues a request and draws its answer. Errors are shown to the student instead of being thrown.
   * @private
   * @param {() => object | null} buildRequest Called once all earlier requests are done, because it may depend on their
   *   answers. It returns `null` to skip the request.
   * @param {object} [options]
   * @param {boolean} [options.discardOnProblem] Leaves the run unchanged if a command is impossible.
   * @param {string | null} [options.lesson] The lesson to switch to.
   * @param {string | null} [options.problem] A message to show if the answer has none of its own.
   */
  send(buildRequest, { discardOnProblem = false, lesson, problem } = {}) {
    const exchange = async () => {
      const request = buildRequest();
      if (request === null) return;

      /** @type {Answer} */
      const answer = await this.program.request(request);
      if (discardOnProblem && answer.problem !== null) throw new Error(answer.problem);

      this.answer = answer;
      if (lesson !== undefined) this.lesson = lesson;
      this.report(answer.problem ?? problem ?? "");
      this.onAnswer(answer);
    };

    this.pendingRequests += 1;
    this.queue = this.queue
      .then(exchange)
      .catch((error) => this.report(error instanceof Error ? error.message : String(error)))
      .finally(() => {
        this.pendingRequests -= 1;
        // Do this after an error too, because the student may have typed an invalid URL.
        if (this.pendingRequests === 0) this.updateUrl();
      });
    return this.queue;
  }

  /**
   * Returns the request that shows a position in this run, or `null` if there is no such position.
   * @private
   * @param {number} position
   */
  seekRequest(position) {
    const exists = this.answer !== null && position >= 0 && position <= this.answer.commands.length;
    return exists ? { show: this.requestBody(this.script, position) } : null;
  }

  /**
   * @private
   * @param {string} script
   * @param {number | null} at A position, or `null` for the end.
   */
  requestBody(script, at) {
    return { script, at, held: [...this.heldMessages], window: this.windowId };
  }

  /**
   * @private
   * @param {string} problem
   */
  report(problem) {
    this.problem = problem;
    this.onProblem(problem);
  }

  /**
   * Stores the run and its lesson in the current history entry.
   * @private
   */
  updateUrl() {
    clearTimeout(this.historyRetryTimer);
    if (!this.answer) return;

    try {
      history.replaceState({ lesson: this.lesson }, "", this.hash);
    } catch {
      // Some browsers allow only 100 changes within a few seconds.
      this.historyRetryTimer = window.setTimeout(() => this.updateUrl(), HISTORY_RETRY_DELAY_MS);
    }
  }

  /**
   * Adds a history entry, so that the browser's Back button returns to the run as it is now.
   * @private
   */
  pushHistory() {
    this.updateUrl();
    try {
      history.pushState(history.state, "", location.href);
    } catch {
      // If the browser rejects the entry, its Back button returns to an earlier run instead.
    }
  }
}

/**
 * Returns the time in a command's trailing comment, or `null` if it has none. See `timestamp.rs` in `paxos-board`.
 * @param {string} command
 */
export function timestampOf(command) {
  const match = / {2}# at (\d{1,9}) ms(,|$)/.exec(command);
  return match ? Number(match[1]) : null;
}

/**
 * Returns the leading commands that are due by `time`, up to the limit for one tick.
 * @param {number} time
 * @param {string[]} commands
 */
function commandsDueBy(time, commands) {
  const batch = commands.slice(0, MAX_REPLAYED_PER_TICK);
  const firstLater = batch.findIndex((command) => (timestampOf(command) ?? 0) > time);
  return firstLater < 0 ? batch : batch.slice(0, firstLater);
}

/**
 * Writes out a script with its comments.
 * @param {Answer} answer
 * @param {number} [commandCount] How many of its commands to include.
 */
function formatScript({ head, commands, comments }, commandCount = commands.length) {
  const lines = [head, ""];
  for (const [index, command] of commands.slice(0, commandCount).entries()) {
    if (comments[index]) lines.push(`# ${comments[index]}`);
    lines.push(command);
  }
  return `${lines.join("\n")}\n`;
}
