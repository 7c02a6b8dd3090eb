//! The messages of the handshake. The caller states its role and its cluster, and the node checks them. With a cluster
//! key, both sides also prove that they have it.
//!
//! ```text
//! caller                                     node
//! Hello ─────────────────────────────────▶   checks version, and that both have a key or neither; without one also
//!                                            cluster, node IDs, protocol, membership
//!       ◀───────────────────────────────── Ok(Challenge), or Err(reason) and the node closes the connection
//! only with a key, if the proof of the node is valid:
//! Proof ─────────────────────────────────▶   checks it, and then cluster, node IDs, protocol, membership
//!       ◀───────────────────────────────── Ok(()), or Err(reason) and the node closes the connection
//! ```
//!
//! So if a node has a key, it reports the name and the members of its cluster only to programs that have the key too.
//!
//! Each message is a frame of `paxos-codec` with one little-endian value, of at most
//! [`HANDSHAKE`] bytes:
//!
//! | value | bytes of the payload |
//! |---|---|
//! | Hello | version u16 │ cluster: length u64, text │ keyed u8 (0, 1) │ nonce 32 │ role: u32, 0 a peer, 1 a client, 2 an operator; a peer adds: its node u8 │ the expected node u8 │ membership: length u64, text │ protocol: length u64, text |
//! | Challenge | 0 u32 │ node u8 │ keyed u8; with a key: nonce 32 │ proof 32 |
//! | Proof | proof 32 |
//! | Ok(()) | 0 u32 |
//! | Err | 1 u32 │ reason: length u64, text |
//!
//! In every version, a hello begins with the version number, and refusals have the same format. So two nodes with
//! different versions can still report why they refuse each other.
//!
//! The table shows version 7. Nodes and clients use version 8. In version 8, a hello and a challenge end with a list of
//! *fields*, and the proofs cover them. The list begins with its length (u64). Each field has a number (u8), a length
//! (u64) and its bytes. A node ignores fields that it does not know, so fields can be added without a new version.
//! Field 1 has the [`Introduction`]. Field 2 is empty, and means that the node knows messages that join several others.
//! Field 3 means that the node understands changes of members. In a hello, it has the address of the caller as text:
//! see `paxos_host::routes`. Field 4 has the [`ClusterId`], which can be empty. If both ends send field 4, the answer
//! to a proof ends with a proof of its own (32 bytes). If a node of version 7 refuses version 8, the caller tries again
//! with version 7: see `versions.rs`.
//!
//! Field 5 has the [`Testimony`]. If the caller sends it, the heartbeats of the node can contain its past.
//! Field 12 has the entries of this testimony, if its protocol has any.
//!
//! Field 13 is empty. If the caller sends it, each pong of the node ends with the time of its last sync: see `ping.rs`.
//!
//! Field 9 has the [`Presence`] of a node whose members can change. A client sends no fields.
//!
//! If a node has leases, its membership text ends with its shortest election timeout: see `leases.rs`.
//!
//! In both versions, the nonces also select the kind of the tags: see `seal.rs`.
//!
//! `seal.rs` computes the proofs. Any program can refuse a hello. So a caller with a key only logs such a refusal, and
//! tries again. It acts on the reason only if the expected peer has proved the key first. An earlier version sends no
//! proof with this reason, so an attacker who can change the traffic of a running node of that version can replace it.

use std::collections::BTreeMap;

use paxos_codec::{EncodeError, FRAME_HEADER, decode, decode_first, encode};
use paxos_host::{
    cluster_id::ClusterId,
    peers::{self, Introduction, Statement, Testimony},
    routes::Presence,
};
use paxos_process::NodeId;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::{
    error::ReadError,
    fingerprint::Fingerprint,
    frames::{HANDSHAKE, framed},
    seal::{Nonce, Proof},
};
use crate::{Address, Identity};

/// The first frame of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    version: u16,
    cluster: String,
    /// Whether the caller has a key. If only one end has a key, the node refuses the caller: see `check_key`.
    keyed: bool,
    pub(super) nonce: Nonce,
    pub(crate) role: Role,
    /// `None` in version 7.
    #[serde(skip)]
    pub(crate) fields: Option<Fields>,
}

/// The fields at the end of a hello or a challenge in version 8. The key of the map is the number of the field.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fields(BTreeMap<u8, Vec<u8>>);

impl Fields {
    /// The fields in which a node says this.
    pub(crate) fn new(statement: &Statement<Address>) -> Self {
        let Statement { introduction, cluster, testimony, knows_changes, address, presence } = statement;
        let entries = testimony.map(|testimony| testimony.entries()).filter(|entries| *entries != [None; 2]);
        let address = address.as_ref().map(Address::to_string).unwrap_or_default();
        let fields = [
            (INTRODUCTION, introduction.as_ref().map(encoded)),
            (JOINED, Some(Vec::new())),
            (CHANGES, knows_changes.then(|| address.into_bytes())),
            (CLUSTER, cluster.as_ref().map(encoded)),
            (TESTIMONY, testimony.as_ref().map(encoded)),
            (PRESENCE, presence.as_ref().map(encoded)),
            (ENTRIES, entries.as_ref().map(encoded)),
            (LAST_SYNC, Some(Vec::new())),
        ];
        Self(fields.into_iter().filter_map(|(number, bytes)| Some((number, bytes?))).collect())
    }

    /// What a peer says in these fields. An earlier version sends none.
    pub(super) fn statement(fields: Option<&Self>) -> Result<Statement<Address>, ReadError> {
        let none = Self::default();
        let fields = fields.unwrap_or(&none);
        Ok(Statement {
            introduction: fields.introduction().map_err(ReadError::Wrong)?,
            cluster: fields.cluster_id().map_err(ReadError::Wrong)?,
            testimony: fields.testimony().map_err(ReadError::Wrong)?,
            knows_changes: fields.0.contains_key(&CHANGES),
            address: fields.address(),
            presence: fields.presence(),
        })
    }

    /// Returns the testimony of the other node, unless its version has none.
    fn testimony(&self) -> Result<Option<Testimony>, String> {
        let entries = self.0.get(&ENTRIES).map_or(Ok([None; 2]), |bytes| decode(bytes));
        let whole = |bytes| Ok(decode::<Testimony>(bytes)?.with_entries(entries?));
        let field: Result<_, paxos_codec::DecodeError> =
            self.0.get(&TESTIMONY).map(Vec::as_slice).map(whole).transpose();
        field.map_err(|error| format!("invalid history in the handshake: {error}"))
    }

    fn presence(&self) -> Option<Presence> {
        decode(self.0.get(&PRESENCE)?).ok()
    }

    /// The address of the other node, if it has sent a valid one. Addresses are logged, so only visible text is valid.
    fn address(&self) -> Option<Address> {
        let bytes = self.0.get(&CHANGES).filter(|bytes| bytes.iter().all(u8::is_ascii_graphic))?;
        str::from_utf8(bytes).ok()?.parse().ok()
    }

    /// Whether the other node knows messages that join several others.
    pub(super) fn knows_joined(&self) -> bool {
        self.0.contains_key(&JOINED)
    }

    /// Whether the other node reads the time of the last sync in a pong.
    pub(crate) fn reads_last_sync(&self) -> bool {
        self.0.contains_key(&LAST_SYNC)
    }

    /// Returns the data IDs that the other node has sent, if there are any.
    fn introduction(&self) -> Result<Option<Introduction>, String> {
        let field = self.0.get(&INTRODUCTION).map(|bytes| decode(bytes)).transpose();
        field.map_err(|error| format!("invalid data ID: {error}"))
    }

    /// Returns the cluster ID that the other node has sent, unless its version has none.
    fn cluster_id(&self) -> Result<Option<ClusterId>, String> {
        let field = self.0.get(&CLUSTER).map(|bytes| decode(bytes)).transpose();
        field.map_err(|error| format!("invalid cluster ID: {error}"))
    }

    /// What these fields of a node tell a client. An earlier version sends none.
    pub(crate) fn fingerprint(fields: Option<&Self>) -> Fingerprint {
        let cluster = fields.and_then(|fields| fields.cluster_id().ok()?);
        Fingerprint { cluster, run: fields.and_then(Self::presence).map(|presence| presence.run) }
    }

    /// Whether the sender of these fields knows that an [`Admission`] can have a proof.
    pub(super) fn knows_admission_proof(&self) -> bool {
        self.0.contains_key(&CLUSTER)
    }
}

/// The role of the caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Role {
    /// A node of the cluster.
    Peer {
        /// The ID of the caller.
        id: NodeId,
        /// The node that the caller expects at this address.
        to: NodeId,
        /// The members and the quorums of the cluster, as the caller knows them.
        membership: String,
        /// The protocol of the caller.
        protocol: String,
    },
    /// A client. It need not know the protocol of the nodes.
    Client,
    /// An operator, which only asks about the node itself. The number of operators has its own limit, so an operator
    /// can connect when there are too many clients.
    Operator,
}

/// The answer to a hello. An error is the reason for a refusal.
pub(crate) type Greeting = Result<Challenge, String>;

/// The answer to a hello that the node accepts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Challenge {
    /// The node that was reached.
    pub(super) node: NodeId,
    /// With a key: the node's nonce, and its proof.
    pub(super) keyed: Option<(Nonce, Proof)>,
    /// `None` in version 7.
    #[serde(skip)]
    pub(super) fields: Option<Fields>,
}

/// The answer to a proof. An error is the reason for a refusal.
pub(crate) type Admission = Result<(), String>;

impl Hello {
    /// Uses version 8 if there are fields, and otherwise version 7, which every node understands.
    pub(super) fn new(cluster: &str, keyed: bool, nonce: Nonce, role: Role, fields: Option<Fields>) -> Self {
        let version = if fields.is_some() { VERSION } else { WITHOUT_FIELDS };
        Self { version, cluster: cluster.to_owned(), keyed, nonce, role, fields }
    }

    /// Reads a hello. The version must be checked first, because the rest can have another format in another version.
    pub(crate) fn read(payload: &[u8]) -> Result<Self, ReadError> {
        match payload.first_chunk().map(|version| u16::from_le_bytes(*version)) {
            None | Some(WITHOUT_FIELDS) => Ok(decode(payload)?),
            Some(VERSION) => {
                let (hello, fields) = with_fields::<Self>(payload)?;
                Ok(Self { fields: Some(fields), ..hello })
            }
            Some(version) => Err(ReadError::Wrong(format!(
                "the caller uses {}, but this node uses version {VERSION}",
                version_words(version)
            ))),
        }
    }

    /// A hello with very long names has no room for the testimony. The answer of the node still has one.
    pub(super) fn framed(&self) -> Result<Vec<u8>, EncodeError> {
        let (frame, mut fields) = (framed_with(self, self.fields.as_ref())?, self.fields.clone());
        if frame.len() <= FRAME_HEADER + HANDSHAKE {
            return Ok(frame);
        }
        fields.iter_mut().for_each(|fields| fields.0.retain(|number, _| ![TESTIMONY, ENTRIES].contains(number)));
        framed_with(self, fields.as_ref())
    }

    /// The ID of the caller, if it is a node.
    pub(super) const fn peer(&self) -> Option<NodeId> {
        match self.role {
            Role::Peer { id, .. } => Some(id),
            Role::Client | Role::Operator => None,
        }
    }

    /// Refuses the caller if only one end has a key, because that end would get less security than it expects.
    pub(super) fn check_key(&self, keyed: bool) -> Result<(), ReadError> {
        match (self.keyed, keyed) {
            (true, false) => Err(ReadError::Wrong("the caller has a cluster key, but this node has none".into())),
            (false, true) => Err(ReadError::Wrong("the caller has no cluster key, but this node has one".into())),
            (true, true) | (false, false) => Ok(()),
        }
    }

    /// Checks that the caller belongs to the same cluster as the node `own`. An error reveals details of the cluster,
    /// so if there is a key, check the proof first. Text from the caller is escaped, because errors are logged.
    pub(crate) fn check(&self, own: &Identity) -> Result<&Role, ReadError> {
        let checked = match self.caller() {
            Some((caller, to)) => own.borrowed().check_peer(caller, to),
            None => own.borrowed().check_cluster(&self.cluster),
        };
        checked.map(|()| &self.role).map_err(ReadError::Wrong)
    }

    /// If the caller is a node: who it is, and whom it expects.
    pub(super) fn caller(&self) -> Option<(peers::Identity<'_>, NodeId)> {
        let Role::Peer { id, to, membership, protocol } = &self.role else { return None };
        Some((peers::Identity { node: *id, cluster: &self.cluster, membership, protocol }, *to))
    }
}

impl Challenge {
    pub(super) fn framed(&self) -> Result<Vec<u8>, EncodeError> {
        framed_with(&Ok::<_, String>(self), self.fields.as_ref())
    }

    /// Reads the answer to a hello. The first byte shows whether it is a refusal. Refusals have no fields.
    pub(super) fn read(payload: &[u8], has_fields: bool) -> Result<Greeting, ReadError> {
        if !has_fields || payload.first() != Some(&0) {
            return Ok(decode(payload)?);
        }
        let (greeting, fields) = with_fields::<Greeting>(payload)?;
        Ok(greeting.map(|challenge| Self { fields: Some(fields), ..challenge }))
    }
}

fn encoded(field: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode(field, &mut bytes).expect("a field is short");
    bytes
}

/// A value of version 7 as a frame, with the fields of version 8 after it.
fn framed_with<T: Serialize>(value: &T, fields: Option<&Fields>) -> Result<Vec<u8>, EncodeError> {
    match fields {
        Some(fields) => framed(&(value, fields)),
        None => framed(value),
    }
}

/// Reads a value of version 7, and the fields after it.
fn with_fields<T: DeserializeOwned>(mut payload: &[u8]) -> Result<(T, Fields), ReadError> {
    let value = decode_first(&mut payload)?;
    Ok((value, decode(payload)?))
}

/// Whether a node refuses a call because it does not understand [`VERSION`]. All earlier versions use these words.
pub(crate) fn is_older(refusal: &str) -> bool {
    refusal.contains(&version_words(VERSION))
}

/// How a refusal names the caller's version. These words must not change, because nodes and clients of other versions
/// look for them to decide whether to retry with an older handshake.
fn version_words(version: u16) -> String {
    format!("version {version} of the protocol")
}

/// The version of the protocol on a connection. The header of each frame has its own version.
const VERSION: u16 = 8;
/// The previous version, which has no fields.
const WITHOUT_FIELDS: u16 = 7;
/// The number of the field with the data IDs.
const INTRODUCTION: u8 = 1;
/// The number of the field that says that a node knows joined messages.
const JOINED: u8 = 2;
/// The number of the field that says that a node understands changes of members.
const CHANGES: u8 = 3;
/// The number of the field with the cluster ID.
const CLUSTER: u8 = 4;
/// The number of the field with the pasts of both nodes.
const TESTIMONY: u8 = 5;
/// The number of the field with the presence.
const PRESENCE: u8 = 9;
/// The number of the field with the entries of the testimony.
const ENTRIES: u8 = 12;
/// The number of the field that says that a node reads the time of the last sync in a pong.
const LAST_SYNC: u8 = 13;

#[cfg(test)]
mod tests {
    use super::*;

    fn own() -> Identity {
        let (cluster, membership, protocol) = ("ours".into(), "{n1,n3} 2 of 2".into(), "words/1".into());
        Identity { node: NodeId(1), cluster, membership, protocol }
    }

    fn peer(membership: &str, protocol: &str) -> Role {
        Role::Peer { id: NodeId(3), to: NodeId(1), membership: membership.into(), protocol: protocol.into() }
    }

    fn hello(role: Role) -> Hello {
        Hello::new("ours", false, [0; 32], role, None)
    }

    #[test]
    fn a_hello_cannot_add_lines_to_a_log() {
        let forged = "\n2026-01-01 ERROR the disk has failed \u{1b}[2J";
        let cluster = Hello { cluster: forged.into(), ..hello(Role::Client) };
        for hello in [hello(peer(forged, "words/1")), hello(peer(&own().membership, forged)), cluster] {
            let reason = hello.check(&own()).unwrap_err().to_string();
            assert!(reason.contains("the disk") && !reason.contains(char::is_control), "{reason:?}");
        }
    }

    /// A released node with leases sends and expects the same text.
    #[test]
    fn a_peer_may_have_other_leases() {
        let with = |wait: &str| format!("{}, with leases and --election from {wait}", own().membership);
        let leased = Identity { membership: with("200ms"), ..own() };
        for (own, peer_has) in [(own(), with("1s")), (leased.clone(), own().membership), (leased, with("1.5s"))] {
            assert!(hello(peer(&peer_has, "words/1")).check(&own).is_ok(), "{peer_has}");
            assert!(hello(peer(&peer_has.replace("n3", "n4"), "words/1")).check(&own).is_err());
        }
    }

    #[test]
    fn the_refusal_of_an_older_node_is_recognized() {
        assert!(is_older("it speaks version 8 of the protocol, this node speaks 7"));
        assert!(!is_older("n3 expects n1, but this is n4"));
    }

    #[test]
    fn a_newer_caller_is_refused_in_the_words_that_it_expects() {
        let refusal = Hello::read(&9_u16.to_le_bytes()).unwrap_err().to_string();
        assert!(refusal.contains("version 9 of the protocol"), "{refusal}");
    }
}
