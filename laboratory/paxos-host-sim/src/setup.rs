//! The parameters that define a simulated run.

use std::time::Duration;

use paxos_catalogue::{Options, Protocol};
use paxos_quorums::Quorums;
use paxos_sim::timed::Kind;

use crate::mutant::Mutant;

/// The parameters of a run. They say which faults and mistakes are possible, and the seed picks the actual steps.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The seed for all random choices.
    pub seed: u64,
    /// The protocol, which must be Multi-Paxos or Raft.
    pub protocol: Protocol,
    /// The protocol options for every replica.
    pub options: Options,
    /// The initial members and their quorums. If the membership can change, some runs start with only n1 instead.
    pub initial_members: Quorums,
    /// How many members the operator may add beyond the initial number. If it is 0, the membership never changes.
    pub spare_members: u8,
    /// The kinds of faults to inject, which must be a subset of [`FAULTS`].
    pub faults: Vec<Kind>,
    /// Whether nodes are sometimes started from old copies of their data directories.
    pub has_old_copies: bool,
    /// Whether leaders have slow disks, so that a crash can destroy the records of commands that they have already
    /// delivered.
    pub has_slow_disks: bool,
    /// Whether the operator sometimes starts nodes with the wrong options or an old `members.toml`. `paxos sweep` calls
    /// these mistakes *slips*.
    pub has_operator_mistakes: bool,
    /// Whether the operator sometimes recreates the cluster, or starts other clusters at its former addresses.
    pub has_other_clusters: bool,
    /// The length of the period in which faults and mistakes occur.
    pub fault_period: Duration,
    /// The bug to reintroduce, if any.
    pub mutant: Option<Mutant>,
}

/// The kinds of faults that this simulation can inject. The other kinds affect only the protocols and the log.
pub const FAULTS: [Kind; 7] =
    [Kind::Isolated, Kind::OneWay, Kind::Halves, Kind::Paused, Kind::Crashed, Kind::AllCrashed, Kind::Replaced];
