//! Adapts the timers to slow links and disks, by the rules of a real node.

use std::{ops::RangeInclusive, time::Duration};

use paxos_process::{Delay, Pace, Process};

use super::{System, engine::Engine};

impl<S: System> Engine<'_, S> {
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

    /// Pings are not simulated as messages. A node gets the minimum delay of each working link, from the time on at which its
    /// first two pings would have returned. So it notices a later change earlier than a real node.
    fn ping(&mut self, from: usize) {
        for to in (0..self.nodes.len()).filter(|to| *to != from) {
            let (peer, sync) = (self.nodes[to].id, self.nodes[to].pace.sync());
            let round_trip = self.conditions.latency[from][to].saturating_add(self.conditions.latency[to][from]);
            let is_cut = self.links.is_cut(from, to, self.now) || self.links.is_cut(to, from, self.now);
            let answers = self.world.is_up(peer) && !is_cut && round_trip <= self.now / 2;
            self.nodes[from].pace.measured(peer, answers.then(|| Delay::new(Duration::from_nanos(round_trip), sync)));
        }
    }
}
