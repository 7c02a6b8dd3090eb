// The run: a script and a position in it. The address of the page describes what the page shows, except while
// the clock runs.

import { CUT_SHORT, MAY_BE_CUT, address } from "./address.js";
import { Program } from "./program.js";

/**
 * @typedef {{ command: string, why_not: string | null }} Action
 * @typedef {{ name: string, up: boolean, leads: string | null, is_taking_over: boolean, text: string | null, is_text_wrong: boolean,
 *   role: string | null, promised: string[], accepted: string[],
 *   learned: string[], disk: { text: string, synced: boolean }[], waiting: string[],
 *   requests: { name: string, asks: string, command: string, value: string | null, why_not: string | null }[], actions: Action[] }} Member
 * @typedef {{ from: string, to: string, text: string, says: string, is_routine: boolean, phase: string, name: string, why_not: string | null }} Envelope
 * @typedef {{ name: string, says: string, broken_by: number | null, facts: { text: string, nodes: string[], at: number }[] }} Light
 * @typedef {{ slot: string | null, value: string, ballot: string, voters: string[], since: number }} Chosen
 * @typedef {{ messages: number, delays: number, syncs: number }} Cost
 * @typedef {{ from: string, to: string, text: string, phase: string, is_lost: boolean }} Moved
 * @typedef {{ vote: { value: string, ballot: string, is_synced: boolean } | null, learned: string | null, is_delivered: boolean,
 *   is_in_snapshot: boolean }} Cell
 * @typedef {{ slot: string | null, voters: string[] | null, may_change: boolean, is_pinned: boolean, cells: Cell[] }} Column
 * @typedef {{ what: string, is_read: boolean, node: string, at: number, answer: string | null, failure: string | null, harm: string | null }} Call
 * @typedef {{ node: string, next: string, letter: string, again: string | null, read: number, calls: Call[], callers: Caller[] }} Client
 * @typedef {{ name: string, side: string[], node: string | null, state: string, says: string, next: string, letter: string, again: string | null }} Caller
 * @typedef {{ nodes: string[], count: string, has_quorum: boolean, verdict: string | null }} Side
 * @typedef {{ timeout: number, delay: number }} Timing
 * @typedef {{ at: number, step: number, kind: string, text: string, times: number, again: number[] }} Moment
 * @typedef {{ since: number, noticed: number | null, elected: number | null, ended: number | null }} Outage
 * @typedef {{ now: number, timing: Timing, trips: { since: number, due: number }[], countdowns: { node: string, due: number, longest: number }[],
 *   moments: Moment[], status: string, outages: Outage[], elections: number, needless: number }} Time
 * @typedef {{ protocol: string, about: string, broken_rule: string | null, nodes: Member[], messages: Envelope[], links: Action[],
 *   sides: Side[], invariants: Light[],
 *   question: { text: string, is_so: boolean, is_open: boolean, since: number | null, why: string } | null,
 *   chosen: Chosen[] | null, refused: string[], moved: Moved[], cost: Cost | null, cost_until_chosen: Cost | null, cost_until_learned: Cost | null,
 *   table: { earlier: number, columns: Column[] } | null, client: Client | null, reasons: string[], summary: string[],
 *   effects: string[], time: Time | null, drawing: string, ends: number[] }} View
 * @typedef {{ next: { command: string, text: string, at: number | null } | null, hint: string }} Guide
 * @typedef {{ head: string, commands: string[], comments: string[], at: number, problem: string | null, is_pending: boolean, guide: Guide, view: View,
 *   isGlance?: boolean }} Answer
 * @typedef {{ at: number, appended: string[], due: number | null, problem: string | null, view: View }} Ticked
 */

export class Run {
  /** @param {(answer: Answer) => void} draw  @param {(problem: string) => void} complain */
  constructor(draw, complain) {
    this.draw = draw;
    /** What the page has said about the last question. */
    this.problem = "";
    this.complain = (/** @type {string} */ problem) => complain((this.problem = problem));
    this.program = new Program();
    /** @type {Answer | null} */
    this.answer = null;
    /** The title of the lesson that this run belongs to. @type {string | null} */
    this.lesson = null;
    /** The messages that do not arrive, each as sender, receiver and text. @type {Set<string>} */
    this.held = new Set();
    /** The requests are answered in order, so a slow answer never replaces a newer one. */
    this.last = Promise.resolve();
    /** The number of questions that are not answered yet. */
    this.waiting = 0;
    /** The number of changes of the position. */
    this.count = 0;
    /** @type {number | undefined} */
    this.late = undefined;
    /** The program keeps the boards of each window apart. */
    this.window = Math.floor(Math.random() * 2 ** 32);
  }

  /** The script from its beginning to its end, also behind the position. */
  get text() {
    return this.answer ? written(this.answer) : "";
  }

  /** Whether the commands of this run have times. */
  get isTimed() {
    return (
      this.answer !== null &&
      (this.answer.view.time !== null || this.answer.commands.some((command) => timeOf(command) !== null))
    );
  }

  /** The end of the address: the position and the script. */
  get hash() {
    return address(this.text, this.answer?.at ?? 0);
  }

  /** Asks a question when all earlier ones are answered, because it can depend on the last answer. Of the questions with
   * `onlyNewest`, only the last one is asked: a slider makes many.
   * With `isNew`, the question adds a command. If this command is not possible, the run stays as it was.
   * @param {(answer: Answer | null) => object | null} question
   * @param {{ onlyNewest?: boolean, isNew?: boolean, lesson?: string | null, problem?: string | null }} [how]  The lesson of another run. */
  ask(question, { onlyNewest = false, isNew = false, lesson, problem } = {}) {
    const number = onlyNewest ? (this.count += 1) : 0;
    this.waiting += 1;
    this.last = this.last
      .then(async () => {
        const asked = onlyNewest && number !== this.count ? null : question(this.answer);
        if (asked === null) return;
        const answer = /** @type {Answer} */ (await this.program.ask(asked));
        if (isNew && answer.problem !== null) throw new Error(answer.problem);
        this.answer = answer;
        if (lesson !== undefined) this.lesson = lesson;
        this.complain(this.answer.problem ?? problem ?? "");
        this.draw(this.answer);
      })
      .catch((error) => {
        this.complain(error instanceof Error ? error.message : String(error));
      })
      .finally(() => {
        this.waiting -= 1;
        // Also after an error: a student can have typed an address that is not valid.
        if (this.waiting === 0) this.writeAddress();
      });
    return this.last;
  }

  /** Lets the run go on until this time: first with its own further commands, and then with those of the clock. If `added` is
   * given, it replaces the further commands. The answer has only the end of the run, and the address stays as it is, because
   * both would get slow in a long run.
   * @param {number} until @param {Timing} timing @param {string[] | null} added @returns {Promise<Ticked>} */
  tick(until, timing, added) {
    this.waiting += 1;
    const ticked = this.last
      .then(async () => {
        const old = /** @type {Answer} */ (this.answer);
        if (added && old.at < old.commands.length) this.keep();
        const end = added ? old.at : old.commands.length;
        const further = added ?? old.commands.slice(old.at);
        const later = further.findIndex((command, index) => index === MOST_RECORDED || until < (timeOf(command) ?? 0));
        const tick = {
          at: old.at,
          recorded: later < 0 ? further : further.slice(0, later),
          until: later < 0 ? until : null,
          timing,
          held: [...this.held],
        };
        const ask = () =>
          /** @type {Promise<Ticked | null>} */ (this.program.ask({ tick: { tick, window: this.window } }));
        const answer = (await ask()) ?? (await this.program.ask(this.question(this.text, old.at)).then(ask));
        if (answer === null) throw new Error("This page is open in too many windows. Close some of them.");
        const { at, view } = answer;
        const appended = [...(added ?? []).slice(0, at - old.at), ...answer.appended];
        const [commands, comments] = [
          old.commands.slice(0, end).concat(appended),
          old.comments.slice(0, end).concat(appended.map(() => "")),
        ];
        this.answer = { ...old, at, commands, comments, view, isGlance: true };
        this.draw(this.answer);
        return answer;
      })
      .finally(() => (this.waiting -= 1));
    this.last = ticked.then(
      () => {},
      () => {},
    );
    return ticked;
  }

  /** Shows everything about the present position. @param {string | null} [problem] */
  refresh(problem) {
    return this.ask((answer) => answer && this.question(this.text, answer.at), { problem });
  }

  /** Writes the run and its lesson into the history of the browser. Some browsers refuse this after 100 changes in some
   * seconds. Then the address follows later. */
  writeAddress() {
    clearTimeout(this.late);
    if (!this.answer) return;
    try {
      history.replaceState({ lesson: this.lesson }, "", this.hash);
    } catch {
      this.late = window.setTimeout(() => this.writeAddress(), 1000);
    }
  }

  /** Keeps this run in the history of the browser, so that its Back button returns to this run. */
  keep() {
    this.writeAddress();
    try {
      history.pushState(history.state, "", location.href);
    } catch {
      // See `writeAddress`. The Back button then returns to an earlier run.
    }
  }

  /** @param {string} script @param {number | null} at */
  question(script, at) {
    return { show: { script, at, held: [...this.held], window: this.window } };
  }

  /** Shows another run. After a link, the browser has already kept this one.
   * @param {string} script @param {{ at?: number | null, lesson?: string | null, isLink?: boolean }} [how] */
  open(script, { at = 0, lesson = null, isLink = false } = {}) {
    return this.ask(
      () => {
        if (!isLink) this.keep();
        this.held.clear();
        return this.question(script, at);
      },
      { lesson },
    );
  }

  /** Shows the run of a link, or as much of it as has arrived.
   * @param {{ script: string, at: number, damage: string | null }} link @param {string | null} lesson */
  async follow({ script, at, damage }, lesson) {
    const before = this.answer;
    await this.open(script, { at, lesson, isLink: true });
    const isOpen = this.answer !== before;
    if (damage === CUT_SHORT && !isOpen) this.complain(`${damage} What is left of the link is too short to open.`);
    else if (damage !== null || (isOpen && (this.answer?.commands.length ?? at) < at))
      this.complain(`${damage ?? MAY_BE_CUT} ${this.problem}`.trim());
  }

  /** The script up to the position. What comes after it is no longer part of the run, but stays in the history of the
   * browser. @param {Answer} answer @param {string[]} more */
  branch(answer, more) {
    if (answer.at < answer.commands.length) this.keep();
    return written(answer, answer.at) + more.map((command) => `${command}\n`).join("");
  }

  /** Adds a command at the position. With `isQuiet`, heartbeats and their answers then arrive.
   * @param {string} command @param {boolean} isQuiet */
  act(command, isQuiet) {
    return this.ask(
      (answer) => {
        const asked = answer && this.question(this.branch(answer, [command]), null);
        return asked && isQuiet ? { quiet: asked.show } : asked;
      },
      { isNew: true },
    );
  }

  /** Goes to the end of this run. There, lets everything happen, except that the held messages do not arrive. */
  finish() {
    return this.ask(
      (answer) =>
        answer &&
        (answer.at < answer.commands.length
          ? this.question(this.text, null)
          : { finish: this.question(this.text, null).show }),
    );
  }

  /** Holds a message back, or releases it. @param {string} message */
  hold(message) {
    if (!this.held.delete(message)) this.held.add(message);
    return this.refresh();
  }

  /** Goes back by one step. Two quick clicks are two steps. */
  back() {
    return this.ask((answer) => (answer && answer.at > 0 ? this.question(this.text, answer.at - 1) : null));
  }

  /** Goes to another position of the same run. @param {number} at */
  go(at) {
    const isThere = (/** @type {Answer | null} */ answer) => answer !== null && 0 <= at && at <= answer.commands.length;
    return this.ask((answer) => (isThere(answer) ? this.question(this.text, at) : null), { onlyNewest: true });
  }
}

/** The number of commands that one tick replays at most. */
const MOST_RECORDED = 100;

/** The time in the comment after a command, as `timestamp.rs` in `paxos-board` reads it. @param {string} command */
export function timeOf(command) {
  const found = / {2}# at (\d{1,9}) ms(,|$)/.exec(command);
  return found && Number(found[1]);
}

/** The script with its comments, up to a position. @param {Answer} answer */
function written({ head, commands, comments }, end = commands.length) {
  const steps = commands
    .slice(0, end)
    .flatMap((command, index) => (comments[index] ? [`# ${comments[index]}`, command] : [command]));
  return [head, "", ...steps, ""].join("\n");
}
