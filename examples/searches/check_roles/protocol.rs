//! Describes a protocol to check, and creates its simulated clusters.

use paxos_messages::Tuning;
use paxos_process::NodeId;
use paxos_quorums::Quorums;
use paxos_sim::{Header, Scriptable, World};

/// A protocol, as it is in this copy of the source.
pub(crate) struct Protocol<P> {
    /// The protocol's name on the command line and in scripts.
    pub(crate) name: &'static str,
    pub(crate) goal: Goal,
    /// The number of random runs. Raise it to find rarer bugs.
    pub(crate) random_runs: usize,
    /// The tuning options of real nodes, if the protocol has any. They lead to different paths through the roles.
    pub(crate) shipped_tuning: Option<Tuning>,
    /// Creates a node's replica, with the given tuning if the protocol has one.
    pub(crate) new_replica: fn(NodeId, Quorums, Tuning) -> P,
}

/// What each running node must learn.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Goal {
    /// Any one value, as in Basic Paxos.
    OneValue,
    /// Every command, as in a log.
    EveryCommand,
}

impl<P: Scriptable> Protocol<P> {
    /// Creates the cluster that `header` describes. As in `cargo paxos run`, its replicas have only the tuning options
    /// that the header lists.
    pub(crate) fn new_world(&self, header: &Header) -> World<P> {
        let option_names: Vec<_> = header.options.keys().map(String::as_str).collect();
        let tuning = Tuning::named(&option_names);
        World::new(header.setting(), |id| (self.new_replica)(id, header.quorums, tuning))
    }
}
