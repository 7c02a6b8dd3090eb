// The clock of the page. It lets time pass, and asks the program for the commands that are due. The program decides what
// happens when: see `clock.rs` in `paxos-board`.

import { get, onResize, prefersStill } from "./dom.js";
import { move } from "./motion.js";
import { timeOf } from "./run.js";
import { slide, timeline } from "./timeline.js";

/** @import { Answer, Run, Timing } from "./run.js" */

/** At normal speed, a millisecond of the clock takes this many on the page. */
const SLOWER = 35;
/** The time between two steps if the student wants no motion, and the longest time that a frame counts for. So the clock stands
 * still while its window is hidden. Both are milliseconds of the page. */
const [STEP, LONGEST_FRAME] = [700, 100];

const input = (/** @type {string} */ id) => /** @type {HTMLInputElement} */ (get(id));

export class Clock {
  isRunning = false;
  /** The time that the page shows. It can lie between two commands. */
  now = 0;
  /** When the next command is due. `null` if none is. @type {number | null} */
  due = 0;
  /** The settings that the student has changed, until a command records them. @type {Timing | null} */
  wanted = null;
  /** The commands of the student that the next tick adds. @type {string[] | null} */
  added = null;
  /** Whether this tick is under way. */
  isAdding = false;
  /** The time of the page that has passed since the last step. */
  passed = 0;
  /** The position that the page showed last. */
  at = 0;
  frame = 0;
  /** A click is lost if its button is drawn again between the press and the release. */
  isPressed = false;

  /** `isBusy` says whether the student has opened something, so that the clock must wait. `end` is the time at which a
   * lesson stops it. `changed` is called for new settings, and `go` goes back to a position.
   * @param {Run} run @param {{ isBusy: () => boolean, end: () => number, changed: () => void, go: (at: number) => void }} page */
  constructor(run, page) {
    this.run = run;
    this.page = page;
    for (const id of ["picture", "moments"]) get(id).addEventListener("pointerdown", () => (this.isPressed = true));
    for (const type of ["pointerup", "pointercancel"])
      addEventListener(type, () => setTimeout(() => (this.isPressed = false)));
    get("settings").addEventListener("input", () => {
      this.wanted = this.timing;
      this.due = 0;
      page.changed();
    });
    onResize("ring", () => this.paint());
  }

  /** @returns {Timing} */
  get timing() {
    return { timeout: Number(input("timeout").value), delay: Number(input("delay").value) };
  }

  /** Begins another run. @param {Timing | null} wanted */
  reset(wanted) {
    this.halt();
    Object.assign(this, { now: 0, at: -1, wanted });
  }

  /** The command with its time, if the run has a clock. @param {string} command @param {number | null} [at] */
  stamped(command, at) {
    if (!this.isRunning && !this.run.isTimed) return command;
    const settings = this.wanted ? `, timeout ${this.wanted.timeout} ms, delay ${this.wanted.delay} ms` : "";
    return `${command}  # at ${at ?? Math.floor(this.now)} ms${settings}`;
  }

  start() {
    if (this.isRunning) return;
    Object.assign(this, { isRunning: true, due: 0, passed: 0 });
    /** @type {number | undefined} */
    let last;
    const next = (/** @type {number} */ time) => {
      this.frame = requestAnimationFrame(next);
      this.advance(Math.min(time - (last ?? time), LONGEST_FRAME));
      last = time;
    };
    this.frame = requestAnimationFrame(next);
  }

  /** Stops, and leaves the page as it is, because the caller shows something else. */
  halt() {
    cancelAnimationFrame(this.frame);
    Object.assign(this, { isRunning: false, added: null });
  }

  /** Stops, and shows all that a student needs to act by hand. */
  pause() {
    if (!this.isRunning) return;
    // A command that the student has just given must not get lost.
    if (this.added !== null && !this.isAdding) void this.tick();
    this.halt();
    void this.run.refresh();
  }

  /** @param {number} passed  Milliseconds of the page. */
  advance(passed) {
    const [isBusy, end] = [this.page.isBusy(), this.page.end()];
    get("waits").hidden = !isBusy;
    if (isBusy || this.isPressed) return;
    this.passed += passed;
    if (this.passed >= STEP || !prefersStill()) {
      this.now = Math.min(
        this.now + ((this.passed / SLOWER) * 1000) / Number(input("speed").value),
        Math.max(this.now, end),
      );
      this.passed = 0;
      this.paint();
    }
    if (this.run.waiting > 0) return;
    if (this.added !== null || (this.due !== null && this.due <= Math.min(this.now, end))) void this.tick();
    else if (end <= this.now) this.pause();
  }

  /** Adds commands of the student, and lets the clock run. A second click before the answer does nothing. @param {string[]} commands */
  add(commands) {
    this.added ??= commands;
    this.start();
  }

  async tick() {
    const broken = (/** @type {Answer | null} */ answer) =>
      answer?.view.invariants.filter((light) => light.broken_by !== null).length ?? 0;
    const [before, { timing, added }] = [this.run.answer, this];
    // A command of the student and other settings make another future. So does the clock in a run that had none.
    const future = this.wanted !== null || !this.run.isTimed ? [] : null;
    this.isAdding = added !== null;
    const { due, problem } = await this.run
      .tick(Math.floor(this.now), timing, added?.map((command) => this.stamped(command)) ?? future)
      .catch((error) => ({ due: null, problem: String(error.message) }));
    const { answer } = this.run;
    if (added !== null) Object.assign(this, { added: null, isAdding: false });
    if (problem !== null || broken(answer) > broken(before)) {
      this.halt();
      return this.run.refresh(problem);
    }
    if (!answer || (this.wanted && !isSame(this.wanted, timing))) return; // the next frame asks again
    this.due = answer.at < answer.commands.length ? (timeOf(answer.commands[answer.at]) ?? 0) : due;
  }

  /** @param {Answer} answer */
  show(answer) {
    const { time } = answer.view;
    if (!answer.isGlance) this.due = 0;
    // After a pause, the time stays between the two commands.
    this.now = Math.max(time?.now ?? 0, this.isRunning || this.at === answer.at ? this.now : 0);
    this.at = answer.at;
    if (time && this.wanted && isSame(this.wanted, time.timing)) this.wanted = null;
    const timing = this.wanted ?? time?.timing;
    for (const id of /** @type {const} */ (["timeout", "delay"])) {
      const value = timing?.[id] ?? Number(input(id).defaultValue);
      // A script can have settings outside the usual range.
      Object.assign(input(id), {
        min: Math.min(Number(input(id).min), value),
        max: Math.max(Number(input(id).max), value),
        value,
      });
    }
    const { timeout, delay } = this.timing;
    get("timeout-is").textContent = `${timeout} to ${2 * timeout} ms`;
    get("delay-is").textContent = `${delay} ms, so a round trip takes ${2 * delay} ms`;
    timeline(answer.view, this.page.go);
  }

  paint() {
    const view = this.run.answer?.view;
    if (!view) return;
    move(view, this.now, this.isRunning);
    slide(this.now);
  }
}

/** @param {Timing} one @param {Timing} other */
const isSame = (one, other) => one.timeout === other.timeout && one.delay === other.delay;
