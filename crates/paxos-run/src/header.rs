//! The header of a run (one execution of a cluster), which describes its protocol, cluster and options. Also defines
//! [`Scriptable`], the requirements for writing a run down as a text *script*.

use std::{collections::BTreeMap, fmt::Display, hash::Hash, str::FromStr};

use paxos_messages::Observed;
use paxos_process::{NodeSet, Process};
use paxos_quorums::{QuorumError, Quorums};

use crate::{Disk, Loopback, Setting};

/// A process (a protocol state machine) that can be used in scripts. Its messages, records, timers, outputs, requests
/// and decided values (`Decree`) can be formatted as text, and its requests can also be parsed from text.
pub trait Scriptable:
    Observed<Message: Display, Record: Display, Timer: Display, Output: Display, Decree: Display>
    + Process<Request: Display + FromStr<Err: Display>>
    + Clone
    + Eq
    + Hash
{
}

impl<P> Scriptable for P where
    P: Observed<Message: Display, Record: Display, Timer: Display, Output: Display, Decree: Display>
        + Process<Request: Display + FromStr<Err: Display>>
        + Clone
        + Eq
        + Hash
{
}

/// Describes the world (the cluster and its settings) in which a script or a recorded run takes place. `I` is the type
/// that identifies an invariant. Real nodes don't check invariants, so they use the default, `()`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Header<I = ()> {
    /// The name of the protocol, such as `basic`.
    pub protocol: String,
    /// The cluster's members and quorums.
    pub quorums: Quorums,
    /// When a written record becomes durable.
    pub disk: Disk,
    /// When a message that a node sends to itself is delivered.
    pub loopback: Loopback,
    /// The mutant (a deliberately broken version of the protocol) that runs instead of the correct one, if any.
    pub mutant: Option<String>,
    /// Further protocol options, such as the window size. Each protocol defines its own option names.
    pub options: BTreeMap<String, u64>,
    /// The invariant that the run is expected to violate, if any.
    pub expect: Option<I>,
}

impl<I> Header<I> {
    /// Creates the header for a cluster of `node_count` nodes with majority quorums. Each sync and each delivery of a
    /// node's message to itself is a separate step of the run.
    ///
    /// # Errors
    ///
    /// If `node_count` is 0.
    ///
    /// # Panics
    ///
    /// If `node_count` is greater than 63.
    pub fn new(protocol: &str, node_count: u8) -> Result<Self, QuorumError> {
        let Setting { quorums, disk, loopback } = Setting::new(Quorums::majority(NodeSet::first(node_count))?);
        let protocol = protocol.to_owned();
        let options = BTreeMap::new();
        Ok(Self { protocol, quorums, disk, loopback, mutant: None, options, expect: None })
    }

    /// Returns the settings of the world that this header describes.
    #[must_use]
    pub const fn setting(&self) -> Setting {
        Setting { quorums: self.quorums, disk: self.disk, loopback: self.loopback }
    }
}
