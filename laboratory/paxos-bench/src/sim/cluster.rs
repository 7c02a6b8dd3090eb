//! Describes a benchmark's [`Setting`] to the simulation engine, by implementing its [`System`] trait.

use std::{any::Any, hash::BuildHasher as _, ops::RangeInclusive, time::Duration};

use foldhash::quality::FixedState;
use paxos_catalogue::StoreNode;
use paxos_kv::{Batch, Output};
use paxos_messages::{Bytes, Timed as _, multi::Entry};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{
    Invariant,
    timed::{Conditions, Costs, Hardware, Jitter, Limits, System},
};

use super::monitor::Monitor;
use crate::{
    Setting,
    memory::MAX_KEPT_VALUE_BYTES,
    node_common::{framed_size, node_timeouts},
    own::TimerLengthFn,
    steps::RUNNER_TOKEN,
};

/// The cluster that the engine simulates.
pub(super) struct Cluster<'a, M> {
    pub(super) setting: &'a Setting,
    pub(super) quorums: Quorums,
    pub(super) make_process: M,
    /// Overrides the timer durations, for an [`OwnLog`](crate::OwnLog) that chooses its own.
    pub(super) timer_length: Option<TimerLengthFn>,
}

impl<M> Cluster<'_, M> {
    /// Returns the setting's delays and costs, without any random faults.
    pub(super) fn conditions(&self) -> Conditions {
        let Setting { nodes, network, costs, .. } = self.setting;
        let delays_from = |from: &usize| nodes.iter().map(|to| network.way(*from, *to)).collect();
        Conditions {
            latency: nodes.iter().map(delays_from).collect(),
            jitter: if network.jitter > 0 { Jitter::Exponential(network.jitter) } else { Jitter::None },
            costs: Costs { step: costs.step, byte: 0, sync: costs.sync },
            ..Conditions::calm(nodes.len())
        }
    }
}

impl<P: StoreNode, M: Fn(NodeId) -> P> System for Cluster<'_, M> {
    type Process = P;
    type Load = Monitor;

    fn setting(&self) -> paxos_sim::Setting {
        // Nodes that join later must be simulated too, so in that case use majority quorums over all nodes.
        let all_nodes = NodeSet::first(self.setting.nodes.len() as u8);
        let with_spare_nodes = Quorums::majority(all_nodes).ok().filter(|_| all_nodes != self.quorums.members());
        paxos_sim::Setting::new(with_spare_nodes.unwrap_or(self.quorums))
    }

    fn make(&self, id: NodeId) -> P {
        (self.make_process)(id)
    }

    fn clock(&self, timer: P::Timer) -> RangeInclusive<Duration> {
        let own_duration = |timer_length: TimerLengthFn| {
            let own_log_timer = (&timer as &dyn Any).downcast_ref()?;
            timer_length(*own_log_timer)
        };
        self.timer_length.and_then(own_duration).unwrap_or_else(|| timer.length(&node_timeouts(&self.setting.timing)))
    }

    fn measures_delays(&self) -> bool {
        true
    }

    fn joins(&self) -> bool {
        true
    }

    fn sends_together(&self) -> bool {
        true
    }

    fn works_during_syncs(&self) -> bool {
        true
    }

    fn load(&self, _seed: u64) -> Monitor {
        Monitor::new(self.quorums, P::HAS_OWNERS, self.setting.nodes.len())
    }

    /// The runner checks the invariants itself, at the end of the run.
    fn invariants(&self) -> Vec<Invariant> {
        Vec::new()
    }

    /// Sets no limits, because the benchmark's steps decide when the run ends.
    fn limits(&self) -> Limits {
        Limits { faults: Duration::MAX, healing: Duration::MAX, choices: usize::MAX }
    }

    fn size(&self, message: &P::Message) -> usize {
        framed_size(message) as usize
    }

    /// Returns the size of a response to a client, or `None` for any other output.
    fn answer(&self, output: &Output) -> Option<usize> {
        let Output::Answer { token, reply } = output else { return None };
        (*token != RUNNER_TOKEN).then(|| framed_size(reply) as usize)
    }

    fn hardware(&self) -> Hardware {
        let crate::Costs { send, kilobyte, wire, written, flush, .. } = self.setting.costs;
        Hardware { send, kilobyte, wire, written, flush, in_order: true, cores: self.setting.cores }
    }

    fn is_measurement(&self) -> bool {
        true
    }

    /// Only `Validity` needs them, and it doesn't apply to a store that proposes batches.
    fn keeps_requested_values(&self) -> bool {
        false
    }

    fn abbreviation(&self) -> Option<fn(&mut Entry<Batch>)> {
        (self.setting.workload.payload > MAX_KEPT_VALUE_BYTES).then_some(replace_with_hash)
    }
}

/// Replaces a large batch with its 64-bit hash, which is enough to tell whether two nodes voted for the same batch.
fn replace_with_hash(entry: &mut Entry<Batch>) {
    if let Entry::Command(batch) = entry
        && batch.len() > MAX_KEPT_VALUE_BYTES
        && batch.change().is_none()
    {
        let hash = FixedState::default().hash_one(&*batch);
        *batch = Bytes::from(&hash.to_le_bytes()).into();
    }
}
