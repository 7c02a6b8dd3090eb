//! A simulated cluster in which requests and link failures happen at fixed times, with no random faults. Use it to
//! measure the cost of a request, or to show that a protocol makes progress in a particular situation.

use std::{collections::VecDeque, hash::Hash, ops::RangeInclusive, time::Duration};

use paxos_messages::{Observed, Phase};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_sim::{
    Happening, Setting, World,
    timed::{Limits, Load, System},
};
use serde::{Serialize, de::DeserializeOwned};

/// A cluster with a fixed schedule of events. Run it with [`simulate_under`](paxos_sim::timed::simulate_under).
#[derive(Debug)]
pub struct Schedule<P: Process, F> {
    /// The quorums of the cluster.
    pub quorums: Quorums,
    /// Creates each node.
    pub make: F,
    /// Returns the range of durations for a node's timer.
    pub clock: fn(NodeId, P::Timer) -> RangeInclusive<Duration>,
    /// The requests as `(time, node, request)`, sorted by time. There must be at least one.
    pub requests: Vec<(Duration, NodeId, P::Request)>,
    /// The link failures as `(time, sender, receiver)`.
    pub cuts: Vec<(Duration, NodeId, NodeId)>,
    /// The time at which the run ends.
    pub end: Duration,
}

impl<P, F> System for Schedule<P, F>
where
    P: Observed<Record: Serialize + DeserializeOwned> + Clone + Eq + Hash,
    F: Fn(NodeId, Quorums) -> P,
{
    type Process = P;
    type Load = ScheduleLoad<P>;

    fn setting(&self) -> Setting {
        Setting::new(self.quorums)
    }

    fn make(&self, id: NodeId) -> P {
        (self.make)(id, self.quorums)
    }

    fn clock(&self, _: P::Timer) -> RangeInclusive<Duration> {
        unreachable!("each node can have its own timers")
    }

    fn clock_of(&self, node: NodeId, timer: P::Timer) -> RangeInclusive<Duration> {
        (self.clock)(node, timer)
    }

    fn load(&self, _: u64) -> ScheduleLoad<P> {
        ScheduleLoad { remaining_requests: self.requests.clone().into(), messages: 0, syncs: 0, outputs: Vec::new() }
    }

    fn limits(&self) -> Limits {
        Limits { faults: self.end, healing: Duration::ZERO, choices: usize::MAX }
    }

    fn cuts(&self) -> Vec<(Duration, NodeId, NodeId)> {
        self.cuts.clone()
    }

    /// Returns 1 for a message that proposes a value and 0 for all others, so that `Costs::byte` delays only proposals.
    fn size(&self, message: &P::Message) -> usize {
        usize::from(P::phase(message) == Phase::Propose)
    }
}

/// The workload for a [`Schedule`]. It makes the scheduled requests and records what happens after the last one.
/// Earlier events aren't counted.
#[derive(Clone, Debug)]
pub struct ScheduleLoad<P: Process> {
    remaining_requests: VecDeque<(Duration, NodeId, P::Request)>,
    /// The number of messages sent between different nodes.
    pub messages: u32,
    /// The total number of syncs on all disks.
    pub syncs: u32,
    /// The outputs as `(time, node, output)`.
    pub outputs: Vec<(Duration, NodeId, P::Output)>,
}

impl<P: Observed + Clone + Hash> Load<P> for ScheduleLoad<P> {
    /// Makes the requests that are due, and returns the time of the next one.
    fn ask(&mut self, now: Duration, _: &World<P>, requests: &mut Vec<(NodeId, P::Request)>) -> Option<Duration> {
        while let Some((_, id, request)) = self.remaining_requests.pop_front_if(|(due, ..)| *due <= now) {
            requests.push((id, request));
        }
        self.remaining_requests.front().map(|(due, ..)| *due)
    }

    fn see(&mut self, now: Duration, happening: &Happening<'_, P>) {
        if !self.remaining_requests.is_empty() {
            return;
        }

        match happening {
            Happening::Sent(packet) if packet.from != packet.to => self.messages += 1,
            Happening::Synced(_) => self.syncs += 1,
            Happening::Told(id, output) => self.outputs.push((now, *id, (*output).clone())),
            _ => {}
        }
    }

    fn on_faults_end(&mut self, _: Duration) {}

    /// Always true, because a scheduled run doesn't check for recovery.
    fn has_recovered(&self, _: NodeSet, _: &World<P>) -> bool {
        true
    }
}
