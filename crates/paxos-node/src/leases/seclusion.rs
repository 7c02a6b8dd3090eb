//! The time after a start in which a process receives no message, because it may have confirmed a lease.
//!
//! Each promise and each vote is a message, also if a node gives it to itself. So a process without messages can
//! neither lead nor help another node to lead, whatever its protocol and its quorums are. The node has no connections
//! in this time, and the messages of the process to itself wait here. Requests do not wait: the node reports its
//! status, refuses what needs a leader, and stops when it is asked to.
//!
//! The caller passes the current time, so this module never reads the system clock.

use std::time::Instant;

use paxos_process::{Event, EventOf, Process};

/// Keeps messages from a process until a time.
pub(crate) struct Seclusion<P: Process> {
    /// `None` when it is over.
    end: Option<Instant>,
    withheld: Vec<EventOf<P>>,
}

impl<P: Process> Seclusion<P> {
    pub(crate) const fn until(end: Option<Instant>) -> Self {
        Self { end, withheld: Vec::new() }
    }

    /// When [`filter`](Self::filter) must be called again. `None` if it needs no more calls.
    pub(crate) const fn end(&self) -> Option<Instant> {
        self.end
    }

    /// Takes the messages out of `batch`. After the end, puts them all back at its beginning.
    pub(crate) fn filter(&mut self, batch: &mut Vec<EventOf<P>>, now: Instant) {
        if self.end.is_some_and(|end| now < end) {
            self.withheld.extend(batch.extract_if(.., |event| matches!(event, Event::Receive { .. })));
        } else {
            self.end = None;
            batch.splice(..0, self.withheld.drain(..));
        }
    }

    /// When a timer begins that is set at `now`, and that waits for messages. If it began earlier, the node would take
    /// its own seclusion for a failure of the leader, or for a slow network.
    pub(crate) fn begin_of_wait(&self, now: Instant) -> Instant {
        self.end.map_or(now, |end| end.max(now))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use paxos_process::{EffectsOf, NodeId};

    use super::*;

    struct Idle;

    impl Process for Idle {
        type Message = u8;
        type Record = ();
        type Timer = ();
        type Request = ();
        type Output = ();

        fn step(&mut self, _: EventOf<Self>, _: &mut EffectsOf<Self>) {}

        fn replay(&mut self, (): ()) {}

        fn checkpoint(&self) -> Vec<()> {
            Vec::new()
        }
    }

    #[test]
    fn only_messages_wait_and_they_keep_their_order() {
        let (start, second) = (Instant::now(), Duration::from_secs(1));
        let (end, message) = (start + 5 * second, |message| Event::Receive { from: NodeId(1), message });
        let mut seclusion = Seclusion::<Idle>::until(Some(end));
        let mut batch = vec![message(1), Event::Request(()), message(2), Event::Timeout(())];
        seclusion.filter(&mut batch, end - second);
        assert_eq!(batch, [Event::Request(()), Event::Timeout(())]);
        assert_eq!([start, end + second].map(|now| seclusion.begin_of_wait(now)), [end, end + second]);
        batch = vec![message(3)];
        seclusion.filter(&mut batch, end);
        assert_eq!((batch, seclusion.end()), ([1, 2, 3].map(message).into(), None));
    }
}
