//! A period after startup in which a process (the protocol's state machine) receives no messages, because a leader
//! lease that it confirmed before the restart may still be valid.
//!
//! Every promise and vote is a message, even when a node sends it to itself. A process that receives no messages can
//! therefore neither become the leader nor help another node to do so, whatever its protocol and quorums. During the
//! quarantine the node has no connections, and the process's messages to itself are held here. Requests aren't held:
//! the node still reports its status, rejects anything that needs a leader, and stops when asked to.
//!
//! The caller passes in the current time, so this module never reads the system clock.

use std::time::Instant;

use paxos_process::{Event, EventOf, Process};

/// Withholds messages from a process until a given time.
pub(crate) struct Quarantine<P: Process> {
    /// When the quarantine ends, or `None` if it is over.
    end: Option<Instant>,
    /// The messages that arrived during the quarantine, oldest first.
    withheld_messages: Vec<EventOf<P>>,
}

impl<P: Process> Quarantine<P> {
    /// Creates a quarantine that lasts until `end`. With `None`, nothing is withheld.
    pub(crate) const fn until(end: Option<Instant>) -> Self {
        Self { end, withheld_messages: Vec::new() }
    }

    /// Returns when the quarantine ends, at which point [`filter`](Self::filter) must be called again. Returns `None`
    /// if no more calls are needed.
    pub(crate) const fn end(&self) -> Option<Instant> {
        self.end
    }

    /// During the quarantine, removes the messages from `batch` and holds them. Afterwards, inserts all withheld
    /// messages at the front of `batch`.
    pub(crate) fn filter(&mut self, batch: &mut Vec<EventOf<P>>, now: Instant) {
        if self.end.is_some_and(|end| now < end) {
            self.withheld_messages.extend(batch.extract_if(.., |event| matches!(event, Event::Receive { .. })));
        } else {
            self.end = None;
            batch.splice(..0, self.withheld_messages.drain(..));
        }
    }

    /// Returns when a timer that is set at `now` and waits for messages should start running. If it started during the
    /// quarantine, the node would mistake the silence for a failed leader or a slow network.
    pub(crate) fn timer_start(&self, now: Instant) -> Instant {
        self.end.map_or(now, |end| end.max(now))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use paxos_process::{EffectsOf, NodeId};

    use super::*;

    /// A process that does nothing. The test only needs its types.
    struct IdleProcess;

    impl Process for IdleProcess {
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
    fn only_messages_are_withheld_and_their_order_is_preserved() {
        let start = Instant::now();
        let second = Duration::from_secs(1);
        let end = start + 5 * second;
        let receive = |message| Event::Receive { from: NodeId(1), message };
        let mut quarantine = Quarantine::<IdleProcess>::until(Some(end));

        let mut batch = vec![receive(1), Event::Request(()), receive(2), Event::Timeout(())];
        quarantine.filter(&mut batch, end - second);
        assert_eq!(batch, [Event::Request(()), Event::Timeout(())]);
        assert_eq!([start, end + second].map(|now| quarantine.timer_start(now)), [end, end + second]);

        batch = vec![receive(3)];
        quarantine.filter(&mut batch, end);
        assert_eq!((batch, quarantine.end()), ([1, 2, 3].map(receive).into(), None));
    }
}
