//! Protects the data of a node that has found a violated invariant of agreement.
//!
//! A protocol panics if another node contradicts what is chosen. The node that panics need not be the one that is
//! wrong: if a quorum has started with old copies of its data, the only node with all acknowledged writes is the one
//! that stops. At its next start, it may not know any more which entries were chosen, and would let the leader replace
//! them. So the node marks its directory, does not start while the mark is there, and says how to save the writes.

use std::path::{Path, PathBuf};

use paxos_process::NodeId;

use crate::{
    NodeError, Protocol,
    data::marks::{self, DISAGREEMENT},
    options::{args::quoted, identity::COORDINATION},
};

/// The data of a node, and what it needs to explain how to save them.
pub(crate) struct Evidence {
    data: PathBuf,
    advice: String,
}

impl Evidence {
    /// A node of a single decision has no `protocol`.
    pub(crate) fn new(node: NodeId, data: &Path, protocol: Option<Protocol>, machine: Option<&str>) -> Self {
        Self { data: data.to_owned(), advice: advice(node, data, protocol, machine) }
    }

    /// Call this when the node has panicked with `message`. After a disagreement, marks the directory and adds the
    /// advice.
    pub(crate) fn secure(&self, message: &str) -> String {
        if !is_disagreement(message) {
            return message.to_owned();
        }
        match marks::write(&self.data, DISAGREEMENT, message) {
            Ok(()) => self.explained(message),
            Err(error) => {
                format!(
                    "{message}\n\
                     {}\n\
                     help: do not start this node again. It couldn't mark its directory to prevent that: {error}",
                    self.advice
                )
            }
        }
    }

    /// Fails if an earlier run has marked the directory. Call this before anything is written there.
    pub(crate) fn refuse_start(&self) -> Result<(), NodeError> {
        marks::read(&self.data, DISAGREEMENT)?
            .map_or(Ok(()), |message| Err(NodeError::Panicked(self.explained(&message))))
    }

    /// The message in the mark, with the advice.
    pub(crate) fn explained(&self, message: &str) -> String {
        let message = message.trim_end();
        let mark = self.data.join(DISAGREEMENT);
        format!("{message}\n{}\nnote: this node won't start while {} exists", self.advice, mark.display())
    }
}

/// Whether the last words of a node up to 0.5.0 mean [`Disagreement`](crate::cluster::Cause::Disagreement).
/// [`LocalCluster::cause`](crate::cluster::LocalCluster::cause) works with all versions.
pub fn has_disagreed(last_words: &str) -> bool {
    last_words.contains(ONLY_COPY)
}

/// Whether a panic with this message reports that the nodes contradict each other.
pub(crate) fn is_disagreement(message: &str) -> bool {
    message.split_once(": ").is_some_and(|(name, _)| INVARIANTS.contains(&name))
}

/// How to save the writes in the directory `data` of `node`. No step changes this directory.
fn advice(node: NodeId, data: &Path, protocol: Option<Protocol>, machine: Option<&str>) -> String {
    let data = quoted(&data.display().to_string());
    let copy = "stop the clients and all nodes, and copy each data directory";
    let save = match protocol {
        Some(protocol) if protocol.has_leader() => {
            let new = if machine == Some(COORDINATION) { " --new-cluster" } else { "" };
            format!(
                "run `paxos backup {node}.backup --data {data}`. Then `paxos restore {node}.backup --cluster \
                 saved-{node}{new}` creates a new cluster that contains them\n\
                 help: the other nodes may have acknowledged writes that {node} lacks, so stop the clients and those \
                 nodes, and save each node's data in the same way"
            )
        }
        // These nodes cannot read without a quorum.
        None | Some(Protocol::Cas) => copy.into(),
        Some(_) => {
            let example = if machine.is_none() { ", such as `paxos kv range --stale`" } else { "" };
            format!(
                "{copy}\n\
                 help: to read what {node} knows, remove the file `{DISAGREEMENT}` from its copy and start only \
                 {node} with that copy. It then serves stale reads{example}"
            )
        }
    };
    format!(
        "note: the nodes disagree about what is chosen, possibly because other nodes were started with old copies of \
         their data\n\
         help: do not delete or replace the directory {data}, which {ONLY_COPY}\n\
         help: to save these writes, {save}"
    )
}

/// The names with which the protocols begin the message of such a panic. The marks of released nodes begin with them
/// too, so they cannot change.
const INVARIANTS: [&str; 2] = ["Agreement", "Election Safety"];
/// Released tools, and callers of [`has_disagreed`], look for these words, so they cannot change.
const ONLY_COPY: &str = "may have the only copy of acknowledged writes";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{has_old_copy, must_stay_down};

    #[test]
    fn only_a_disagreement_forbids_the_next_start() {
        for (message, expected) in [
            ("Agreement: s3 is chosen, but its entry would be overwritten", true),
            ("Agreement: learned 'a', and now also 'b'", true),
            ("Election Safety: this node and n2 both lead in t3", true),
            ("PromisesOnlyGrow: promised b1.1 after b2.1", false),
            ("no Agreement: the sum is too large", false),
        ] {
            let directory = tempfile::tempdir().unwrap();
            let evidence = Evidence::new(NodeId(1), directory.path(), Some(Protocol::Raft), None);
            let text = evidence.secure(message);
            assert!(text.starts_with(message) && has_disagreed(&text) == expected, "{text}");
            assert_eq!(evidence.refuse_start().err(), expected.then_some(NodeError::Panicked(text)));
        }
    }

    #[test]
    fn the_advice_is_not_taken_for_that_about_useless_data() {
        for protocol in Protocol::ALL {
            let text = advice(NodeId(1), Path::new("a b"), Some(protocol), Some(COORDINATION));
            assert!(has_disagreed(&text) && !has_old_copy(&text) && !must_stay_down(&text), "{text}");
            assert_eq!(text.contains("saved-n1 --new-cluster`"), protocol.has_leader(), "{text}");
        }
    }

    #[test]
    fn stale_reads_are_advised_only_where_one_node_can_serve_them() {
        for protocol in Protocol::ALL {
            let text = advice(NodeId(1), Path::new("n1"), Some(protocol), None);
            assert_eq!(text.contains("--stale"), !protocol.has_leader() && protocol != Protocol::Cas, "{text}");
        }
    }
}
