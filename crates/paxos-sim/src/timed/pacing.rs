//! Adapts the timers to slow links and disks, by the rules of a real node.

use std::{ops::RangeInclusive, time::Duration};

use paxos_process::{Delay, Pace, Process};

use super::{System, agenda::Time, engine::Engine};

impl<S: System + ?Sized> Engine<'_, S> {
    /// The range for the length of a timer that is set now.
    pub(super) fn lengths(
        &mut self,
        position: usize,
        timer: <S::Process as Process>::Timer,
    ) -> RangeInclusive<Duration> {
        let id = self.nodes[position].id;
        let usual = self.system.clock_of(id, timer);
        if !self.system.measures_delays() {
            return usual;
        }
        self.ping(position);
        let (node, process, now) = (&mut self.nodes[position], self.world.process(id), Duration::from_nanos(self.now));
        let is_quorum = |nodes| process.is_quorum(nodes);
        let silence = process.awaited(timer).map(|awaited| node.silence.length(awaited, now, usual.clone()));
        let pace = process.wait(timer).map(|wait| node.pace.length(id, wait, &is_quorum, usual.clone()));
        silence.into_iter().chain(pace).fold(usual, Pace::longer)
    }

    /// Pings are not simulated as messages. A node gets the minimum delay of each working link, from the time on at
    /// which its first two pings would have returned. So it notices a later change earlier than a real node.
    fn ping(&mut self, from: usize) {
        for to in (0..self.nodes.len()).filter(|to| *to != from) {
            let (peer, sync) = (self.nodes[to].id, self.nodes[to].pace.sync());
            let delay =
                self.answers(from, to).then(|| Delay::new(Duration::from_nanos(self.round_trip(from, to)), sync));
            self.nodes[from].pace.measured(peer, delay);
        }
    }

    /// Whether the second node answers the pings of the first one.
    pub(super) fn answers(&self, from: usize, to: usize) -> bool {
        let is_cut = self.links.is_cut(from, to, self.now) || self.links.is_cut(to, from, self.now);
        self.world.is_up(self.nodes[to].id) && !is_cut && self.round_trip(from, to) <= self.now / 2
    }

    fn round_trip(&self, from: usize, to: usize) -> Time {
        self.conditions.latency[from][to].saturating_add(self.conditions.latency[to][from])
    }
}
