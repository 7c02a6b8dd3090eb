//! The wire format of the `lin-kv` (linearizable key-value store) workload of the Maelstrom test tool: its messages,
//! its error codes and the functions that write them to stdout. `maelstrom.rs` describes three more message types that
//! the nodes use among themselves.
//!
//! Keys and values can be any JSON value. They are stored as JSON text with each object's fields sorted by name, so
//! that equal values have equal bytes.

use paxos_kv::Batch;
use paxos_messages::{Bytes, multi::Message};
use paxos_node::Outbox;
use paxos_process::{NodeId, NodeSet};
use paxos_quick::output::try_say;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tracing::warn;

/// One line on stdin or stdout: a message together with its sender and recipient.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Line {
    /// The sender's name.
    pub src: String,
    /// The recipient's name.
    pub dest: String,
    /// The message itself. Its `type` field says what kind of message it is.
    pub body: Value,
}

/// The first message that a node receives. It contains the node's own name and the names of all nodes, which are in the
/// same order for every node.
#[derive(Debug, Deserialize)]
pub(super) struct Init {
    pub(super) node_id: String,
    pub(super) node_ids: Vec<String>,
}

/// A client's request. `Cas` (compare-and-swap) replaces the value `from` with `to`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(tag = "type", rename_all = "lowercase")]
pub(super) enum ClientRequest {
    Read { key: Value },
    Write { key: Value, value: Value },
    Cas { key: Value, from: Value, to: Value },
}

/// Builds the body of an error response. Every code except [`TIMEOUT`] guarantees that the request has had no effect
/// and never will.
pub(super) fn error_body(code: u64, text: impl ToString) -> Value {
    json!({ "type": "error", "code": code, "text": text.to_string() })
}

/// Error code: the outcome of the operation is unknown.
pub const TIMEOUT: u64 = 0;
/// Error code: the message type isn't supported.
pub(super) const NOT_SUPPORTED: u64 = 10;
/// Error code: the node can't execute the operation at the moment, and hasn't executed it.
pub const UNAVAILABLE: u64 = 11;
/// Error code: the request is invalid.
pub(super) const MALFORMED_REQUEST: u64 = 12;
/// Error code: the key has no value.
pub const KEY_DOES_NOT_EXIST: u64 = 20;
/// Error code: a compare-and-swap found a different value from the one it expected.
pub const PRECONDITION_FAILED: u64 = 22;

/// Encodes a key or a value for storage.
pub(super) fn encode_json(value: &Value) -> Bytes {
    value.to_string().into_bytes().into()
}

/// Sends a replica's messages to its peers by writing one line per recipient to stdout.
pub(super) struct StdoutOutbox {
    /// This node's position in `node_names`.
    pub(super) own_index: usize,
    pub(super) node_names: Vec<String>,
}

impl Outbox<Message<Batch>> for StdoutOutbox {
    fn send(&mut self, to: NodeSet, message: &Message<Batch>) {
        let body = json!({ "type": "paxos", "message": message });
        for (index, name) in self.node_names.iter().enumerate() {
            if to.contains(node_id_at(index)) {
                write_line(&self.node_names[self.own_index], name, &body);
            }
        }
    }
}

/// Responds to `line` with `body`, if it expects a response. A line that is itself a response never does. Otherwise,
/// two nodes that don't know each other's message types could exchange errors forever.
pub(super) fn respond(line: &Line, mut body: Value) {
    let expects_response = !line.body["msg_id"].is_null() && line.body["in_reply_to"].is_null();
    if expects_response {
        body["in_reply_to"] = line.body["msg_id"].clone();
        write_line(&line.dest, &line.src, &body);
    }
}

/// Sends a message by writing it to stdout.
pub(super) fn write_line(src: &str, dest: &str, body: &Value) {
    if let Err(error) = try_say(json!({ "src": src, "dest": dest, "body": body })) {
        warn!(target: "paxos::maelstrom", %error, "cannot write a message"); // equivalent to a lost message
    }
}

/// Returns the ID of the node at position `index` in the `init` message. IDs start at 1.
pub(super) const fn node_id_at(index: usize) -> NodeId {
    NodeId(index as u8 + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_json_values_encode_to_equal_bytes() {
        let original: Value = serde_json::from_str(r#"{"b": [1, null], "a": 2}"#).unwrap();
        let reordered: Value = serde_json::from_str(r#"{"a":2,"b":[1,null]}"#).unwrap();
        assert_eq!(encode_json(&original), encode_json(&reordered));
        assert_ne!(encode_json(&json!(1)), encode_json(&json!("1")));
    }
}
