//! What a node knows about the programs of the members, and what a leader concludes from it.

use alloc::collections::BTreeMap;
use core::fmt;

use paxos_codec::{decode_long, encode_long};
use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use super::{encoding::Switch, layout::Layout, program::Program};
use crate::Request;

/// The programs of all voters and learners, as one node knows them. The nodes of `paxos-server` collect them. If you
/// drive a [`Service`](crate::Service) yourself, pass it the [`request`](Self::request) from time to time. Without
/// that, a new log begins with the version of its leader, and keeps it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    /// Whether all programs are equal. This is the first byte, so that the rest is usually not decoded.
    is_uniform: bool,
    node: NodeId,
    programs: BTreeMap<NodeId, Program>,
    answered: NodeSet,
}

impl Survey {
    /// The survey of `node`. `programs` has the last known program of each member. The nodes in `answered` have just
    /// reported theirs.
    #[must_use]
    pub fn new(node: NodeId, programs: BTreeMap<NodeId, Program>, answered: NodeSet) -> Self {
        let is_uniform = programs.values().all(|program| Some(program) == programs.get(&node));
        Self { is_uniform, node, programs, answered }
    }

    /// The request that passes this survey to the service of its node. It has no answer.
    #[must_use]
    pub fn request(&self) -> Request {
        Request::survey(encode_long(self).unwrap_or_default().into())
    }

    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        decode_long(bytes).ok()
    }

    pub(super) fn is_uniform(bytes: &[u8]) -> bool {
        bytes.first() != Some(&0)
    }

    /// The version of the oldest program.
    #[must_use]
    pub fn oldest(&self) -> u32 {
        self.programs.values().map(Program::version).min().unwrap_or(1)
    }

    /// The switch that a leader may propose. All members must answer, because a silent one may have returned to an
    /// older program. For a log without commands, a majority is enough, so that a new cluster works before all its
    /// nodes run.
    pub(super) fn switch(&self, is_empty: bool) -> Option<Switch> {
        let silent = self.nodes(|node, _| !self.answered.contains(node)).len();
        let may_begin = is_empty && 2 * silent < self.programs.len();
        let are_ready = self.below(self.oldest()).is_empty();
        (are_ready || may_begin).then(|| Switch { version: self.oldest(), only_if_empty: !are_ready })
    }

    /// The nodes that keep this version from taking effect. A node with other types would upgrade to another state.
    pub(super) fn below(&self, version: u32) -> NodeSet {
        let differs = |program: &Program| self.programs.get(&self.node).and_then(|own| own.conflict(program)).is_some();
        self.nodes(|node, program| program.version() < version || !self.answered.contains(node) || differs(program))
    }

    /// The nodes that have this version, but would not read a command like this node, or not at all.
    pub(super) fn misreading(&self, version: u32, command: &[u8]) -> NodeSet {
        let layout = |node| -> Option<&Layout> { Some(&self.programs.get(&node)?.types.get(&version)?.commands) };
        let own = layout(self.node).filter(|own| own.reads_like(own, command));
        self.nodes(|node, _| layout(node).is_some_and(|its| !own.unwrap_or(its).reads_like(its, command)))
    }

    fn nodes(&self, is_wanted: impl Fn(NodeId, &Program) -> bool) -> NodeSet {
        self.programs.iter().filter(|(node, program)| is_wanted(**node, program)).map(|(node, _)| *node).collect()
    }
}

/// A request was refused and not executed, because not all members can execute it yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Outdated {
    /// The nodes that run an older program or one with other types than the leader, or do not answer.
    pub nodes: NodeSet,
    /// The version that is in effect.
    pub in_effect: u32,
    /// The version of the program that has sent the request.
    pub wanted: u32,
}

impl fmt::Display for Outdated {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { in_effect, wanted, .. } = self;
        let nodes = crate::phrases::list_nodes(self.nodes);
        if in_effect < wanted {
            write!(f, "version {in_effect} is in effect and doesn't support this request. ")?;
            write!(f, "Run version {wanted} on {nodes}, or remove these nodes from the cluster")
        } else {
            write!(
                f,
                "{nodes} cannot read this command, because the commands have changed within version {in_effect}. "
            )?;
            f.write_str("Upgrade these nodes first, and raise VERSION whenever you change the commands")
        }
    }
}

impl core::error::Error for Outdated {}
