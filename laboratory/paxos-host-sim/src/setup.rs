//! All that defines one run.

use std::time::Duration;

use paxos_catalogue::{Options, Protocol};
use paxos_quorums::Quorums;
use paxos_sim::timed::Kind;

use crate::mutant::Mutant;

/// What a run may contain. Its seed draws the steps.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The seed.
    pub seed: u64,
    /// Multi-Paxos or Raft.
    pub protocol: Protocol,
    /// The options of the processes.
    pub options: Options,
    /// The first members. If the members can change, some runs begin with n1 alone.
    pub first: Quorums,
    /// How many members the operator may add to their number. With 0, the members never change.
    pub spare: u8,
    /// Some of [`FAULTS`].
    pub faults: Vec<Kind>,
    /// Whether nodes start with old copies of their directories.
    pub has_old_copies: bool,
    /// Whether the disks of leaders are slow, so that a crash can destroy the records of commands that they have
    /// delivered.
    pub has_slow_disks: bool,
    /// Whether nodes start with wrong options, and with old files of members.
    pub has_slips: bool,
    /// Whether the cluster is created again, and other clusters use its former addresses.
    pub has_other_clusters: bool,
    /// How long faults and slips happen.
    pub failing: Duration,
    /// A repair that is taken back.
    pub mutant: Option<Mutant>,
}

/// The kinds of faults that a run can have. The others concern only the protocols and the log.
pub const FAULTS: [Kind; 7] =
    [Kind::Isolated, Kind::OneWay, Kind::Halves, Kind::Paused, Kind::Crashed, Kind::AllCrashed, Kind::Replaced];
