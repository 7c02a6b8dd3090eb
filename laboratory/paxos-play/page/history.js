// Writes to the browser's history, so that a reload and the Back and Forward buttons restore what the student saw.

const RETRY_DELAY_MS = 1000;

export class HistoryWriter {
  /** @type {number | undefined} Set while a save is scheduled. */
  timer;

  /** @param {(isPaused?: boolean) => string | null} describe Returns the fragment, or `null` to save nothing. */
  constructor(describe) {
    this.describe = describe;

    // The student may be about to copy the address, and the time moves on even if no save is scheduled.
    addEventListener("blur", () => this.save());
  }

  /** Overwrites the current entry. */
  save(isPaused = false) {
    clearTimeout(this.timer);
    this.timer = undefined;

    const hash = this.describe(isPaused);
    if (!hash) return;

    try {
      history.replaceState(null, "", hash);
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

    this.save(true); // a running clock would leave this entry again as soon as the student returned to it
    try {
      history.pushState(null, "", location.href);
    } catch {
      // If the browser rejects the entry, its Back button returns to an earlier run instead.
    }
  }
}
