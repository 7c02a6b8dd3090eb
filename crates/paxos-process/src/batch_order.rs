//! How a driver, the code that runs a process, orders events when timers are overdue.
//!
//! A timer is *overdue* if its deadline has passed but it hasn't fired yet, for example after a slow disk sync. The
//! other events, messages and requests, are called *inputs*.

use crate::Process;

/// Determines the order of events in a driver's next batch. Real nodes and the simulator follow the same three rules:
///
/// 1. **The earliest overdue timer is the first event in the batch, and the only timer.** Otherwise an earlier event
///    could cancel or restart a timer that is already in the batch, and that timer would still fire.
/// 2. **Inputs never overtake an overdue timer.** The timer might mark the expiry of a lease, and any input might ask
///    for a read. That includes messages as well as requests, because a follower can forward its client's read. The
///    injected bug X2 (see `laboratory/README.md`) breaks this rule.
/// 3. **As an exception, messages do overtake timers that are [waiting for them](Process::awaited).** Safety doesn't
///    depend on such a timer, and the messages may show that a leader or a quorum is still running.
///
/// Collect the inputs first and read the clock afterwards. An input that arrives later must wait for the next clock
/// reading, because a lease may have expired in the meantime. If the collected inputs have to wait, don't collect more
/// or read the clock again until they have been handled. They arrived before the expiry of every lease that was not yet
/// overdue, and on a slow machine newly overdue timers could otherwise starve them forever.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BatchOrder<T> {
    /// The timer that fires at the start of the batch.
    pub first: Option<T>,
    /// Whether the batch may contain messages, including those that the process sent to itself. If not, they wait for
    /// the next batch.
    pub admits_messages: bool,
    /// Whether the batch may contain requests.
    pub admits_requests: bool,
}

impl<T> BatchOrder<T> {
    /// Applies the rules to `timers`, the overdue timers of `process`, ordered from earliest to latest.
    pub fn of<P: Process<Timer = T>>(process: &P, timers: impl IntoIterator<Item = T>) -> Self {
        let mut timers = timers.into_iter();
        let first = timers.next();

        // The remaining timers stay overdue during this batch, so they decide which inputs have to wait.
        let mut later_timers = timers.peekable();
        let admits_requests = later_timers.peek().is_none();
        let admits_messages = later_timers.all(|timer| process.awaited(timer).is_some());
        Self { first, admits_messages, admits_requests }
    }
}
