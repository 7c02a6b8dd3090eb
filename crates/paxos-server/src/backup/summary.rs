//! The metadata in a backup's header, and its description for users.

use std::fmt;

use paxos_messages::Ballot;
use paxos_process::{NodeId, NodeSet};
use serde::{Deserialize, Serialize, Serializer};

use crate::{Protocol, operator::formatting::names, options::identity::COORDINATION_MACHINE};

/// Describes where a backup comes from and what may be missing from it. `Display` formats this as sentences for users.
// This struct is also the file's header, so storing another field requires a new format version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Summary {
    /// The name of the cluster.
    pub cluster: String,
    /// The node from which the backup was taken. If it combines several nodes, this is the one with the lowest ID, and
    /// the other fields describe what they knew between them.
    pub node: NodeId,
    /// The protocol of the cluster.
    #[serde(serialize_with = "as_variant")]
    pub protocol: Protocol,
    /// The name of the state machine, or `None` for the key-value store.
    pub machine: Option<String>,
    /// When the backup was taken, in seconds since the Unix epoch.
    pub time: u64,
    /// The number of slots in the backup, including those in its snapshot.
    pub slots: u64,
    /// Whether the backup is guaranteed to include every write that was acknowledged before the backup started.
    pub is_complete: bool,
    /// The number of slots at the end of the backup that the node didn't know to be chosen. The backup includes
    /// their writes anyway.
    pub unconfirmed: u64,
    /// The number of votes that were omitted from the backup because the node had no value for an earlier slot.
    pub left_out: u64,
    /// Whether the node was recovering from data loss, had received only part of a snapshot, or had been rolled back to
    /// an old copy of its data. A node that is only missing recent entries doesn't count.
    pub is_behind: bool,
    /// For an incomplete Raft backup, the term of the last entry in the log. The file doesn't store it.
    #[serde(skip)]
    pub last_term: Option<u64>,
    /// For an incomplete Multi-Paxos backup, the highest ballot in which any of its nodes has voted. The file doesn't
    /// store it.
    #[serde(skip)]
    pub last_ballot: Option<Ballot>,
    /// The nodes that the backup combines, if there are several. The file doesn't store them.
    #[serde(skip)]
    pub(crate) combined_nodes: NodeSet,
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { cluster, node, slots, unconfirmed, left_out, .. } = self;
        let custom_machine = self.machine.as_deref().map(|name| match name {
            COORDINATION_MACHINE => "the coordination service".into(),
            _ => format!("the state machine {name:?}"),
        });
        let machine = custom_machine.as_deref().unwrap_or("the key-value store");
        let protocol = self.protocol.title();
        let is_combined = !self.combined_nodes.is_empty();
        let source = if is_combined { names(self.combined_nodes) } else { node.to_string() };

        writeln!(
            f,
            "The backup contains {machine} before slot {slots}, taken from {source} of cluster {cluster:?} \
             ({protocol})."
        )?;
        if is_combined {
            return self.describe_combination(f);
        }
        if self.is_complete {
            return f.write_str("It includes every write that was acknowledged before the backup started.");
        }

        // The backup is incomplete, so add a sentence for each thing that is known about the missing data.
        write!(f, "Acknowledged writes may be missing, because {node} may not have received all of them.")?;
        if let Some(term) = self.last_term {
            write!(f, "\nThe last entry in {node}'s log is from term {term}.")?;
        }
        if let Some(ballot) = self.last_ballot {
            write!(f, "\n{node} last voted in ballot {ballot}.")?;
        }
        if *unconfirmed > 0 {
            write!(
                f,
                "\n{node} did not know whether its entries from slot {} onwards were chosen. The backup includes \
                 them, although some may never have been acknowledged.",
                slots.saturating_sub(*unconfirmed)
            )?;
        }
        if *left_out > 0 {
            write!(
                f,
                "\n{node} had no value for slot {slots}, so the backup omits its {left_out} vote{} for later slots.",
                if *left_out == 1 { "" } else { "s" }
            )?;
        }
        if self.is_behind {
            write!(
                f,
                "\n{node} had lost data or was far behind, so a lot may be missing. Use another node if you can."
            )?;
        }
        Ok(())
    }
}

impl Summary {
    /// Says what is confirmed and what may be missing in a backup that combines several nodes.
    fn describe_combination(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { slots, unconfirmed, left_out, .. } = self;
        f.write_str("Acknowledged writes may be missing if only other nodes stored them.")?;

        if *unconfirmed == 0 {
            f.write_str("\nEvery slot in the backup is confirmed to be chosen.")?;
        } else if unconfirmed == slots {
            f.write_str("\nNo slot is confirmed to be chosen, so some writes may never have been acknowledged.")?;
        } else {
            write!(
                f,
                "\nThe slots before slot {} are confirmed to be chosen. The backup includes the later ones too, \
                 although some may never have been acknowledged.",
                slots - unconfirmed
            )?;
        }
        if *left_out > 0 {
            write!(
                f,
                "\nNone of these nodes had a value for slot {slots}, so the backup omits {left_out} later slot{}.",
                if *left_out == 1 { "" } else { "s" }
            )?;
        }
        if self.is_behind {
            f.write_str("\nThese nodes had lost data or were far behind, so a lot may be missing.")?;
        }
        Ok(())
    }
}

/// Serialises `protocol` as an enum variant, which is the form that its `Deserialize` implementation expects.
fn as_variant<S: Serializer>(protocol: &Protocol, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_unit_variant("Protocol", *protocol as u32, protocol.name())
}
