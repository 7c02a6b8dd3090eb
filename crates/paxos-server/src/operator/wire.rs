//! The requests that a node reads from a connection: those of [`Ask`], and newer [questions](Question).
//!
//! `Ask` and `Reply` are released, so they get no more variants. A question is encoded like one more variant of `Ask`.
//! Each question has its own type of answer, which travels as the bytes of a found value.

use std::fmt;

use paxos_codec::{decode, encode};
use paxos_host::reachability::Calls;
pub(crate) use paxos_host::reachability::Strays;
use paxos_kv::{Ask, Found, Reply, Survey};
use paxos_node::ClientError;
use paxos_process::NodeSet;
use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{
        DeserializeOwned, DeserializeSeed, EnumAccess, VariantAccess, Visitor,
        value::{EnumAccessDeserializer, U32Deserializer},
    },
};

/// A request about one node, which this node answers at once. Operators can send it too. A node that does not know a
/// question closes the connection. Add new variants at the end, because their position is their number on the wire.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Question {
    /// Begin a download of the records of this node. The answer is its ID: see `backup/downloads.rs`.
    Backup,
    /// Send the next page of this download.
    BackupPage(u64),
    /// Return the digests of the state. If it is still at the slot `wanted`, begin one more.
    Samples { wanted: Option<paxos_messages::Slot> },
    /// Return an `Option<Versions>`. Only a state machine of your own has some.
    Versions,
    /// Return an `Option<Program>`.
    Program,
    /// Call these members, and return an `Option<CallResults>`: see `node/reachability.rs`.
    Reach(Calls),
    /// Return the members that answer at another address than their own.
    Strays,
    /// Return the `Readiness`.
    Readiness,
    /// Return an `Option<Status>` without the digest.
    Counters,
}

/// The versions of the state machine on one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Versions {
    /// The newest version that the program of the node has.
    pub program: u32,
    /// The version after the slots that the node has applied.
    pub in_effect: u32,
    /// The voters and learners, if they can change.
    pub(crate) members: Option<NodeSet>,
}

/// A request to a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum WireAsk {
    /// This has the same bytes as the `Ask` alone.
    Ask(Ask),
    Question(Question),
    /// Only the node itself sends this, so it has no bytes.
    Survey(Box<Survey>),
}

/// The reply that carries the answer to a question. The answer must fit into a frame of 1 MiB.
pub(crate) fn pack(answer: &impl Serialize) -> Reply {
    let mut bytes = Vec::new();
    Reply::Found(Found::Value(encode(answer, &mut bytes).ok().map(|()| bytes.into())))
}

/// The answer that [`pack`] has put into `reply`.
pub(crate) fn unpack<T: DeserializeOwned>(reply: &Reply) -> Result<T, ClientError> {
    let answer = if let Reply::Found(Found::Value(Some(bytes))) = reply { decode(bytes.as_slice()).ok() } else { None };
    answer.ok_or_else(|| ClientError::Misunderstood("unexpected response".into()))
}

impl From<Ask> for WireAsk {
    fn from(ask: Ask) -> Self {
        Self::Ask(ask)
    }
}

impl From<Question> for WireAsk {
    fn from(question: Question) -> Self {
        Self::Question(question)
    }
}

impl Serialize for WireAsk {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Survey(_) => serializer.serialize_unit(), // the handle measures each request
            Self::Ask(ask) => ask.serialize(serializer),
            Self::Question(question) => serializer.serialize_newtype_variant("Ask", QUESTION, "Question", question),
        }
    }
}

impl<'de> Deserialize<'de> for WireAsk {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_enum("Ask", &[], ByNumber)
    }
}

/// Reads the number of the variant, which decides the type of the rest.
struct ByNumber;

impl<'de> Visitor<'de> for ByNumber {
    type Value = WireAsk;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a request")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<WireAsk, A::Error> {
        match data.variant()? {
            (QUESTION, rest) => rest.newtype_variant().map(WireAsk::Question),
            (number, rest) => Ask::deserialize(EnumAccessDeserializer::new(Numbered(number, rest))).map(WireAsk::Ask),
        }
    }
}

/// A variant whose number has already been read.
struct Numbered<V>(u32, V);

impl<'de, V: VariantAccess<'de>> EnumAccess<'de> for Numbered<V> {
    type Error = V::Error;
    type Variant = V;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, V), V::Error> {
        Ok((seed.deserialize(U32Deserializer::<V::Error>::new(self.0))?, self.1))
    }
}

/// The number after that of the last variant of `Ask`.
const QUESTION: u32 = 11;

#[cfg(test)]
mod tests {
    use paxos_codec::encode_long;
    use paxos_kv::Command;

    use super::*;

    #[test]
    fn released_requests_keep_their_bytes_and_older_nodes_cannot_mistake_a_question() {
        for ask in [Ask::Execute(Command::Open { nonce: 7 }), Ask::Status, Ask::Founding] {
            let bytes = encode_long(&ask).unwrap();
            let ask = WireAsk::from(ask);
            assert_eq!((decode::<WireAsk>(&bytes).unwrap(), encode_long(&ask).unwrap()), (ask, bytes));
        }
        let bytes = encode_long(&WireAsk::from(Question::Backup)).unwrap();
        assert_eq!(decode::<WireAsk>(&bytes).unwrap(), Question::Backup.into());
        assert!(decode::<Ask>(&bytes).is_err());
    }
}
