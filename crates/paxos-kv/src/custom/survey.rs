//! Tracks which program each member is running, so that the leader can decide when to switch to a new version of the
//! state machine and which commands are safe to propose. A *program* describes the versions that a node's executable
//! contains. A member is *silent* if it didn't respond to the latest survey.

use alloc::collections::BTreeMap;
use core::fmt;

use paxos_codec::{decode_long, encode_long};
use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

use super::{encoding::Switch, layout::Layout, program::Program};
use crate::Request;

/// One node's knowledge of the programs that all voters and learners are running.
///
/// The nodes of `paxos-server` collect this information themselves. If you drive a [`Service`](crate::Service)
/// yourself, pass it a survey's [`request`](Self::request) periodically. Otherwise a new log starts with its leader's
/// version and never leaves it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    /// Whether all programs have the same commands. This is encoded as the first byte, so that the rest usually doesn't
    /// have to be decoded.
    is_uniform: bool,
    /// The node that took the survey.
    node: NodeId,
    programs: BTreeMap<NodeId, Program>,
    /// The members that have just reported their programs.
    answered: NodeSet,
}

impl Survey {
    /// Creates the survey that `node` has taken. `programs` contains each member's last known program, and `answered`
    /// lists the members that have just reported theirs.
    #[must_use]
    pub fn new(node: NodeId, programs: BTreeMap<NodeId, Program>, answered: NodeSet) -> Self {
        let is_uniform = programs
            .get(&node)
            .is_some_and(|own_program| programs.values().all(|program| own_program.has_same_commands(program)));
        Self { is_uniform, node, programs, answered }
    }

    /// Returns the request that passes this survey to its node's service. The request doesn't get a response.
    #[must_use]
    pub fn request(&self) -> Request {
        Request::Survey(encode_long(self).unwrap_or_default().into())
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        decode_long(bytes).ok()
    }

    /// Whether all programs in an encoded survey have the same commands, without decoding it. An empty slice counts as
    /// uniform.
    pub(super) fn is_uniform(bytes: &[u8]) -> bool {
        bytes.first() != Some(&0)
    }

    /// Returns the version of the oldest program.
    #[must_use]
    pub fn oldest(&self) -> u32 {
        self.programs.values().map(Program::version).min().unwrap_or(1)
    }

    /// Returns one of the peers that read the log differently from this node, if most of the members do. This node must
    /// then stop. Only peers that have just responded count, and only the versions up to `in_effect`.
    #[doc(hidden)]
    #[must_use]
    pub fn overruling_peer(&self, in_effect: u32) -> Option<NodeId> {
        let own_program = self.programs.get(&self.node)?;
        let peers = self.nodes_where(|node, program| {
            self.answered.contains(node) && own_program.conflict_up_to(in_effect, program).is_some()
        });
        if 2 * peers.len() > self.programs.len() { peers.iter().next() } else { None }
    }

    /// Returns the version switch that a leader may propose, if any. All members must have responded, because a silent
    /// one may have been rolled back to an older program. While the log has no commands, a majority is enough, so that
    /// a new cluster works before all its nodes are running.
    pub(super) fn allowed_switch(&self, is_log_empty: bool) -> Option<Switch> {
        let silent_count = self.nodes_where(|node, _| !self.answered.contains(node)).len();
        let may_start_log = is_log_empty && 2 * silent_count < self.programs.len();
        let all_ready = self.nodes_blocking(self.oldest()).is_empty();

        if all_ready || may_start_log {
            Some(Switch { version: self.oldest(), only_if_empty: !all_ready })
        } else {
            None
        }
    }

    /// Returns the nodes that prevent `version` from taking effect: those that are older or silent, and those whose
    /// types differ from this node's and would therefore upgrade to a different state.
    pub(super) fn nodes_blocking(&self, version: u32) -> NodeSet {
        let has_conflict = |program: &Program| {
            self.programs.get(&self.node).and_then(|own_program| own_program.conflict(program)).is_some()
        };
        self.nodes_where(|node, program| {
            program.version() < version || !self.answered.contains(node) || has_conflict(program)
        })
    }

    /// Returns the nodes that have `version` but would decode `command` differently from this node, or fail to decode
    /// it.
    pub(super) fn nodes_misreading(&self, version: u32, command: &[u8]) -> NodeSet {
        let command_layout =
            |node| -> Option<&Layout> { Some(&self.programs.get(&node)?.types.get(&version)?.commands) };
        let own_layout = command_layout(self.node).filter(|commands| commands.decodes_same_as(commands, command));

        // If this node can't decode the command, check only whether each node can decode it by itself.
        self.nodes_where(|node, _| {
            command_layout(node)
                .is_some_and(|node_layout| !own_layout.unwrap_or(node_layout).decodes_same_as(node_layout, command))
        })
    }

    /// Returns the members for which `predicate` holds, given their ID and program.
    fn nodes_where(&self, predicate: impl Fn(NodeId, &Program) -> bool) -> NodeSet {
        self.programs.iter().filter(|(node, program)| predicate(**node, program)).map(|(node, _)| *node).collect()
    }
}

/// The error for a request that was rejected, and not executed, because some members can't execute it yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Outdated {
    /// The nodes that aren't responding, or that run an older program or one whose types differ from the leader's.
    pub nodes: NodeSet,
    /// The version that is in effect.
    pub in_effect: u32,
    /// The version of the program that sent the request.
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
