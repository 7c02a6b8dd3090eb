//! Defines the settings that a replica must keep for as long as it keeps its records.

use alloc::string::ToString;
use core::fmt;

use paxos_process::NodeId;
use paxos_quorums::Quorums;

/// The settings that give a replica's records their meaning. A vote that was cast among three nodes is no vote among
/// five, so a replica that replayed its records with other settings could help to choose a second value.
#[derive(Clone, Copy, Debug)]
pub struct Identity {
    /// The replica's own ID.
    pub node: NodeId,
    /// The log's initial members and their quorums.
    pub quorums: Quorums,
    /// Whether commands can change the membership.
    pub is_changeable: bool,
}

impl Identity {
    /// Checks the text of a stored identity.
    ///
    /// # Panics
    ///
    /// Panics if `stored` describes another identity.
    pub fn assert_matches(&self, stored: &str) {
        let own = self.to_string();
        assert!(
            own == stored,
            "these records were written by `{stored}`, but this replica is `{own}`\n\
             help: give each node its own records, and always create it with the cluster's initial members and quorums, \
             even after a membership change\n\
             note: restarting with other settings cannot reconfigure a cluster, because two values could be chosen"
        );
    }
}

/// Formats the identity as in `n1 in {n1,n2,n3} 2 of 3, changeable`. Logs store this text, so it must not change.
impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, quorums, is_changeable } = self;
        let kind = if *is_changeable { "changeable" } else { "fixed" };
        write!(f, "{node} in {} {quorums}, {kind}", quorums.members())
    }
}
