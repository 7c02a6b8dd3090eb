//! Protects a node's data after the node has detected that the cluster disagrees about what is chosen.
//!
//! A protocol panics if another node contradicts a chosen value, but the node that panics isn't necessarily the faulty
//! one. If a quorum was started from old copies of its data, the node that stops is the only one with all the
//! acknowledged writes. After a restart, that node may no longer know which entries were chosen, and would let the
//! leader overwrite them. To prevent this, it writes a marker file to its data directory, won't start while the marker
//! exists, and tells the operator how to save the writes.

use std::path::{Path, PathBuf};

use paxos_process::NodeId;

use crate::{
    NodeError, Protocol,
    data::markers::{self, DISAGREEMENT_FILE},
    options::{args::quoted, identity::COORDINATION_MACHINE},
};

/// Marks a node's data directory after a disagreement, and explains how to save the data in it.
pub(crate) struct DisagreementGuard {
    data_dir: PathBuf,
    /// The operator's instructions for saving the writes in `data_dir`.
    advice: String,
}

impl DisagreementGuard {
    /// Creates the guard for a node's data directory. `protocol` is `None` for a single-decree node, and `machine` is
    /// the state machine's name, or `None` for the key-value store.
    pub(crate) fn new(node: NodeId, data_dir: &Path, protocol: Option<Protocol>, machine: Option<&str>) -> Self {
        Self { data_dir: data_dir.to_owned(), advice: rescue_advice(node, data_dir, protocol, machine) }
    }

    /// Handles a panic of the node and returns the text to report. If `message` describes a disagreement, this marks
    /// the directory and appends the advice.
    pub(crate) fn handle_panic(&self, message: &str) -> String {
        if !is_disagreement(message) {
            return message.to_owned();
        }

        match markers::write(&self.data_dir, DISAGREEMENT_FILE, message) {
            Ok(()) => self.with_advice(message),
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

    /// Fails if an earlier run marked the directory. Call this before writing anything to the directory.
    pub(crate) fn ensure_unmarked(&self) -> Result<(), NodeError> {
        match markers::read(&self.data_dir, DISAGREEMENT_FILE)? {
            Some(message) => Err(NodeError::Panicked(self.with_advice(&message))),
            None => Ok(()),
        }
    }

    /// Appends the advice and the marker's path to the panic message of a disagreement.
    pub(crate) fn with_advice(&self, message: &str) -> String {
        let message = message.trim_end();
        let marker = self.data_dir.join(DISAGREEMENT_FILE);
        format!("{message}\n{}\nnote: this node won't start while {} exists", self.advice, marker.display())
    }
}

/// Returns whether a panic message reports that the nodes contradict each other. The message of an invariant violation
/// has the form `INVARIANT: details`.
pub(crate) fn is_disagreement(message: &str) -> bool {
    message.split_once(": ").is_some_and(|(invariant, _)| AGREEMENT_INVARIANTS.contains(&invariant))
}

/// Explains how to save the writes in the data directory of `node`. None of the suggested steps modifies that
/// directory.
fn rescue_advice(node: NodeId, data_dir: &Path, protocol: Option<Protocol>, machine: Option<&str>) -> String {
    let data_dir = quoted(&data_dir.display().to_string());
    let copy_step = "stop the clients and all nodes, and copy each data directory";

    let save_steps = match protocol {
        Some(protocol) if protocol.has_leader() => {
            let new_cluster_flag = if machine == Some(COORDINATION_MACHINE) { " --new-cluster" } else { "" };
            // `paxos backup` can't execute the log of a custom state machine, and this node can't start to do so.
            let log_flag = if machine.is_some_and(|name| name != COORDINATION_MACHINE) { " --include-log" } else { "" };
            format!(
                "run `paxos backup {node}.backup --data {data_dir}{log_flag}`. Then `paxos restore {node}.backup \
                 --cluster saved-{node}{new_cluster_flag}` creates a new cluster that contains them\n\
                 help: the other nodes may have acknowledged writes that {node} lacks, so stop the clients and those \
                 nodes, and save each node's data in the same way"
            )
        }
        // These nodes cannot serve reads without a quorum.
        None | Some(Protocol::Cas) => copy_step.into(),
        Some(_) => {
            let example = if machine.is_none() { ", such as `paxos kv range --stale`" } else { "" };
            format!(
                "{copy_step}\n\
                 help: to read what {node} knows, remove the file `{DISAGREEMENT_FILE}` from its copy and start only \
                 {node} with that copy. It then serves stale reads{example}"
            )
        }
    };

    format!(
        "note: the nodes disagree about what is chosen, possibly because other nodes were started with old copies of \
         their data\n\
         help: do not delete or replace the directory {data_dir}, which {ONLY_COPY_MESSAGE}\n\
         help: to save these writes, {save_steps}"
    )
}

/// The invariant names that start the panic message of a disagreement. They can't change, because the markers written
/// by released versions also start with them.
const AGREEMENT_INVARIANTS: [&str; 2] = ["Agreement", "Election Safety"];
/// A phrase that appears in the advice for every disagreement. Released tools and `Cause::from_message` search
/// for it, so it can't change.
pub(crate) const ONLY_COPY_MESSAGE: &str = "may have the only copy of acknowledged writes";

#[cfg(test)]
mod tests {
    use paxos_host::peers::OLD_COPY_MESSAGE;

    use super::*;
    use crate::os::cause::{Cause, MUST_STAY_DOWN_ERROR};

    #[test]
    fn only_a_disagreement_prevents_the_next_start() {
        for (message, is_disagreement) in [
            ("Agreement: s3 is chosen, but its entry would be overwritten", true),
            ("Agreement: learned 'a', and now also 'b'", true),
            ("Election Safety: this node and n2 both lead in t3", true),
            ("PromisesOnlyGrow: promised b1.1 after b2.1", false),
            ("no Agreement: the sum is too large", false),
        ] {
            let directory = tempfile::tempdir().unwrap();
            let guard = DisagreementGuard::new(NodeId(1), directory.path(), Some(Protocol::Raft), None);

            let text = guard.handle_panic(message);
            assert!(text.starts_with(message), "{text}");
            assert_eq!(Cause::from_message(&text) == Cause::Disagreement, is_disagreement, "{text}");
            assert_eq!(guard.ensure_unmarked().err(), is_disagreement.then_some(NodeError::Panicked(text)));
        }
    }

    #[test]
    fn advice_is_not_mistaken_for_a_report_of_unusable_data() {
        for protocol in Protocol::ALL {
            let text = rescue_advice(NodeId(1), Path::new("a b"), Some(protocol), Some(COORDINATION_MACHINE));
            assert_eq!(Cause::from_message(&text), Cause::Disagreement, "{text}");
            assert!(!text.contains(OLD_COPY_MESSAGE) && !text.contains(MUST_STAY_DOWN_ERROR), "{text}");
            assert_eq!(text.contains("saved-n1 --new-cluster`"), protocol.has_leader(), "{text}");
        }
    }

    #[test]
    fn stale_reads_are_suggested_only_if_a_single_node_can_serve_them() {
        for protocol in Protocol::ALL {
            let text = rescue_advice(NodeId(1), Path::new("n1"), Some(protocol), None);
            assert_eq!(text.contains("--stale"), !protocol.has_leader() && protocol != Protocol::Cas, "{text}");
        }
    }
}
