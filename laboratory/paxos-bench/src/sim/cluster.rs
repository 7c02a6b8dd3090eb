//! The cluster of a setting, as the engine needs it.

use std::{any::Any, ops::RangeInclusive, time::Duration};

use paxos_catalogue::StoreNode;
use paxos_kv::Output;
use paxos_messages::Timed as _;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{
    Invariant,
    timed::{Conditions, Costs, Hardware, Jitter, Limits, System},
};

use super::gauges::Gauges;
use crate::{
    Setting,
    own::Length,
    steps::OURS,
    store::{size, timeouts},
};

/// The cluster of a setting. `make` creates its nodes.
pub(super) struct Cluster<'a, M> {
    pub(super) setting: &'a Setting,
    pub(super) quorums: Quorums,
    pub(super) make: M,
    /// The lengths of timers that a protocol from outside has chosen itself.
    pub(super) own_length: Option<Length>,
}

impl<M> Cluster<'_, M> {
    /// The delays and costs of the setting, without random faults.
    pub(super) fn conditions(&self) -> Conditions {
        let Setting { nodes, network, costs, .. } = self.setting;
        let row = |from: &usize| nodes.iter().map(|to| network.way(*from, *to)).collect();
        Conditions {
            latency: nodes.iter().map(row).collect(),
            jitter: if 0 < network.jitter { Jitter::Exponential(network.jitter) } else { Jitter::None },
            costs: Costs { step: costs.step, byte: 0, sync: costs.sync },
            ..Conditions::calm(nodes.len())
        }
    }
}

impl<P: StoreNode, M: Fn(NodeId) -> P> System for Cluster<'_, M> {
    type Process = P;
    type Load = Gauges;

    fn setting(&self) -> paxos_sim::Setting {
        let all = NodeSet::first(self.setting.nodes.len() as u8);
        let with_spare_nodes = Quorums::majority(all).ok().filter(|_| all != self.quorums.members());
        paxos_sim::Setting::new(with_spare_nodes.unwrap_or(self.quorums))
    }

    fn make(&self, id: NodeId) -> P {
        (self.make)(id)
    }

    fn clock(&self, timer: P::Timer) -> RangeInclusive<Duration> {
        let own = self.own_length.and_then(|length| length(*(&timer as &dyn Any).downcast_ref()?));
        own.unwrap_or_else(|| timer.length(&timeouts(&self.setting.timing)))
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

    fn load(&self, _: u64) -> Gauges {
        Gauges::new(self.quorums, P::HAS_OWNERS, self.setting.nodes.len())
    }

    /// They are checked at the end of the run.
    fn invariants(&self) -> Vec<Invariant> {
        Vec::new()
    }

    /// The steps of the run decide when it ends.
    fn limits(&self) -> Limits {
        Limits { faults: Duration::MAX, healing: Duration::MAX, choices: usize::MAX }
    }

    fn size(&self, message: &P::Message) -> usize {
        size(message) as usize
    }

    fn answer(&self, output: &Output) -> Option<usize> {
        let Output::Answer { token, reply } = output else { return None };
        (*token != OURS).then(|| size(reply) as usize)
    }

    fn hardware(&self) -> Hardware {
        let crate::Costs { send, kilobyte, wire, written, flush, .. } = self.setting.costs;
        Hardware { send, kilobyte, wire, written, flush, in_order: true, cores: self.setting.cores }
    }

    fn is_measurement(&self) -> bool {
        true
    }
}
