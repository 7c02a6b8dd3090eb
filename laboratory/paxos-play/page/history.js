// Writes to the browser's history, so that a reload and the Back and Forward buttons restore what the student saw.

/** @import { Progress } from "./progress.js" */

/**
 * What a history entry stores besides its URL. A link shares only the URL, and entries from older versions of the page
 * lack some of these fields.
 * @typedef {object} EntryState
 * @property {string | null} [lesson] The title of the lesson that the run belongs to.
 * @property {Progress} [progress] The student's answers in that lesson.
 * @property {string[]} [held] The `holdKey` of each message that the student is holding back.
 * @property {boolean} [isRunning] Whether the clock is running.
 */

const RETRY_DELAY_MS = 1000;

export class HistoryWriter {
  /** @type {number | undefined} Set while a save is scheduled. */
  timer;

  /** @param {() => { hash: string, state: EntryState } | null} describe Returns `null` to leave the history alone. */
  constructor(describe) {
    this.describe = describe;

    // The student may be about to copy the address.
    addEventListener("blur", () => {
      if (this.timer !== undefined) this.save();
    });
  }

  /** Overwrites the current entry. */
  save() {
    clearTimeout(this.timer);
    this.timer = undefined;

    const entry = this.describe();
    if (!entry) return;

    try {
      history.replaceState(entry.state, "", entry.hash);
    } catch {
      // Some browsers allow only 100 changes within a few seconds.
      this.saveWithin(RETRY_DELAY_MS);
    }
  }

  /**
   * Schedules a save unless one is already scheduled, so that a stream of changes results in only a few writes.
   * @param {number} delayMs
   */
  saveWithin(delayMs) {
    this.timer ??= window.setTimeout(() => this.save(), delayMs);
  }

  /** Adds an entry, so that the browser's Back button returns to the page as it is now. */
  push() {
    if (!this.describe()) return;

    this.save();
    try {
      history.pushState(history.state, "", location.href);
    } catch {
      // If the browser rejects the entry, its Back button returns to an earlier run instead.
    }
  }
}

/** @returns {EntryState} The state of the entry that the browser is at. */
export function currentEntryState() {
  return history.state ?? {};
}
