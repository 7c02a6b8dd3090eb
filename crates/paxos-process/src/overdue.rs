//! What a driver does first when timers are overdue.

use crate::Process;

/// The order of the events in the next batch of a driver. Real nodes and the simulator use the same three rules:
///
/// 1. **The earliest overdue timer is the first event, and the only timer.** An earlier event could cancel or restart a
///    timer that is already in the batch, and the timer would fire nevertheless.
/// 2. **No input passes an overdue timer.** The timer can be the end of a lease, and any input can ask for a read: a request,
///    but also a message with which a follower passes on the read of its client (mutant X2).
/// 3. **Messages do pass the timers that [wait for them](Process::awaited).** Safety does not depend on such a timer, and the
///    messages can show that a leader or a quorum is still running.
///
/// First collect the inputs, and then look at the clock. An input that arrives later must wait for the next look, because a
/// lease may have ended by then. If inputs have to wait, collect no others and do not look again until they are handled. They have
/// arrived before the end of every lease that was not overdue, and on a slow machine, new timers could keep them out permanently.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Overdue<T> {
    /// The timer that fires at the beginning of the batch.
    pub first: Option<T>,
    /// Whether the batch may contain messages, also those of the process to itself. If not, they wait for the next batch.
    pub admits_messages: bool,
    /// Whether the batch may contain requests.
    pub admits_requests: bool,
}

impl<T> Overdue<T> {
    /// `timers` are the timers of `process` whose time is over, the earliest first.
    pub fn of<P: Process<Timer = T>>(process: &P, timers: impl IntoIterator<Item = T>) -> Self {
        let mut timers = timers.into_iter();
        let (first, mut others) = (timers.next(), timers.peekable());
        let admits_requests = others.peek().is_none();
        Self { first, admits_messages: others.all(|timer| process.awaited(timer).is_some()), admits_requests }
    }
}
