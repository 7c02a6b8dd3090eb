//! Determines from a node's log why the node exited. [`Cause`] itself is defined in `os/cause.rs`.

use paxos_host::peers::OLD_COPY_MESSAGE;
use paxos_process::NodeId;
use serde::Deserialize as _;
use serde_json::Value;

use super::{Cause, LocalCluster};
use crate::{
    data::disagreement::ONLY_COPY_MESSAGE,
    os::cause::{CANNOT_LISTEN_ERROR, MUST_STAY_DOWN_ERROR},
};

impl Cause {
    /// Extracts the cause from a line of a JSON log. An unknown cause becomes [`Other`](Self::Other).
    #[must_use]
    pub fn in_line(line: &Value) -> Self {
        match line.get("cause") {
            Some(cause) => Self::deserialize(cause).unwrap_or_default(),
            None => Self::from_message(line["message"].as_str().unwrap_or_default()),
        }
    }

    /// Whether the node must not be restarted, because it would fail again or could do harm.
    pub(crate) const fn prevents_restart(self) -> bool {
        matches!(self, Self::OldCopy | Self::Disagreement | Self::NoRecovery)
    }

    /// Infers the cause from an error message that has no `cause` field, such as one that a custom program has printed
    /// as plain text.
    pub(crate) fn from_message(message: &str) -> Self {
        let phrases = [
            (ONLY_COPY_MESSAGE, Self::Disagreement),
            (OLD_COPY_MESSAGE, Self::OldCopy),
            (MUST_STAY_DOWN_ERROR, Self::NoRecovery),
            (CANNOT_LISTEN_ERROR, Self::PortTaken),
        ];
        phrases.into_iter().find(|(phrase, _)| message.contains(phrase)).map_or(Self::Other, |(_, cause)| cause)
    }
}

impl LocalCluster {
    /// Whether the node has lost its data and its protocol has no recovery rule. The other cases of
    /// [`Cause::NoRecovery`] need different advice, which is in the node's [last message](Self::last_log_message).
    pub fn lacks_recovery_rule(&self, node: NodeId) -> bool {
        self.cause(node) == Cause::NoRecovery && self.last_log_message(node).contains(MUST_STAY_DOWN_ERROR)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::Protocol;

    #[test]
    fn the_message_is_used_only_if_the_cause_field_is_missing() {
        // The path in this message happens to contain the phrase that identifies `NoRecovery`.
        let misleading_message = "cannot read /must stay down permanently/wal";
        for (line, expected) in [
            (json!({ "message": "any words", "cause": "old-copy" }), Cause::OldCopy),
            (json!({ "message": misleading_message, "cause": "other" }), Cause::Other),
            (json!({ "message": misleading_message, "cause": "of-a-later-version" }), Cause::Other),
            (json!({ "message": "cannot listen on 127.0.0.1:7001" }), Cause::PortTaken),
            (Value::Null, Cause::Other),
        ] {
            assert_eq!(Cause::in_line(&line), expected, "{line}");
        }
    }

    #[test]
    fn the_causes_and_messages_of_released_nodes_are_recognised() {
        for (expected, cause, message) in [
            (Cause::PortTaken, "port-taken", "cannot listen on 127.0.0.1:7001: Address already in use"),
            (Cause::NoRecovery, "no-recovery", "If the data is lost, this node must stay down permanently"),
            (Cause::OldCopy, "old-copy", "n3 has an old copy of its data: the node must stay down permanently"),
            (Cause::Disagreement, "disagreement", "The directory n3 may have the only copy of acknowledged writes"),
        ] {
            assert_eq!(Cause::in_line(&json!({ "cause": cause })), expected);
            assert_eq!(Cause::in_line(&json!({ "message": message })), expected);
        }
    }

    #[test]
    fn the_last_log_message_includes_its_help_and_note_lines() {
        let directory = tempfile::tempdir().unwrap();
        let cluster =
            LocalCluster::create(None, directory.path(), Protocol::Raft, Protocol::Raft.quorums(), 1, None).unwrap();
        let error = "n1 found no data\nnote: it must stay down permanently\nhelp: replace it";

        for last_entry in [error.to_owned(), json!({ "message": error }).to_string()] {
            let log = format!("an earlier error\nhelp: earlier advice\n{last_entry}\n");
            std::fs::write(cluster.log(NodeId(1)), log).unwrap();
            assert_eq!(cluster.last_log_message(NodeId(1)), error);
        }
    }
}
