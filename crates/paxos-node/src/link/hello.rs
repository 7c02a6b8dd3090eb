//! The handshake messages. The *caller*, which opened the connection, states its role and its cluster, and the node
//! checks them. If the cluster has a key, both sides also prove that they hold it.
//!
//! ```text
//! caller                                     node
//! Hello ─────────────────────────────────▶   checks the release and that both or neither have a key. Without a key,
//!                                            also checks the cluster, node IDs, protocol and membership
//!       ◀───────────────────────────────── Ok(Challenge), or Err(reason) and the node closes the connection
//! only with a key, and only if the node's proof is valid:
//! Proof ─────────────────────────────────▶   checks the proof, then the cluster, node IDs, protocol and membership
//!       ◀───────────────────────────────── Ok(()), or Err(reason) and the node closes the connection
//! ```
//!
//! This order ensures that a node with a key reveals its cluster's name and members only to callers that also hold the
//! key.
//!
//! # Wire format
//!
//! Each message is a `paxos-codec` frame that contains one little-endian value of at most [`MAX_HANDSHAKE_BYTES`]
//! bytes:
//!
//! | value | payload bytes |
//! |---|---|
//! | Hello | version u16 │ cluster: length u64, text │ keyed u8 (0, 1) │ nonce 32 │ role: u32, 0 a peer, 1 a client, 2 an operator; a peer adds: its node u8 │ the expected node u8 │ membership: length u64, text │ protocol: length u64, text; then the fields |
//! | Challenge | 0 u32 │ node u8 │ keyed u8; with a key: nonce 32 │ proof 32; then the fields |
//! | Proof | proof 32 |
//! | Ok(()) | 0 u32 |
//! | Err | 1 u32 │ reason: length u64, text |
//!
//! If the caller is a peer, the reply to its `Proof` ends with a 32-byte proof of its own.
//!
//! In every version, a `Hello` starts with the version number and rejections have the same format, so nodes that run
//! different versions can still report why they reject each other.
//!
//! The `Hello` and the `Challenge` end with a list of *fields*, which the proofs cover. The list starts with its length
//! (u64), and each field consists of a number (u8), a length (u64) and its bytes. Nodes ignore unknown fields, so new
//! ones can be added without changing the version. A client's list is empty.
//!
//! | field | meaning |
//! |--:|---|
//! | 1 | The [`Introduction`], which contains *data IDs*: the random numbers that identify data directories. |
//! | 3 | The caller's address as text, if its cluster supports membership changes (see `paxos_host::routes`). |
//! | 4 | The [`ClusterId`], which may be empty. |
//! | 5 | The [`Testimony`], in which the sender reports the *pasts* of both nodes: what each is known to have stored. |
//! | 9 | The [`Presence`] of a node whose cluster supports membership changes: its incarnation number, and whether its log confirms its address. |
//! | 12 | The log entries that belong to the testimony, as `(term, slot)` pairs, if the protocol has any. |
//! | 13 | Empty. Releases up to 0.16.0 reject a node that doesn't send it. |
//!
//! If a node uses leases, its membership text ends with its minimum election timeout (see `leases.rs`).
//!
//! # Supported releases
//!
//! Rolling upgrades are supported from release 0.14.0 on. A node rejects a caller of 0.12.2 or earlier, which it
//! recognises by a version below 8 or by a nonce that doesn't offer encryption (see `auth.rs`). A caller with a key
//! checks the node's nonce in the same way. Release 0.13.0 sends the same handshake as 0.14.0, so it is admitted.
//!
//! # Forged rejections
//!
//! Anyone can reject a `Hello`, so a caller with a key only logs such a rejection and retries. It acts on the reason
//! only if the expected peer has first proved that it holds the key (`auth.rs` computes the proofs).

use std::{collections::BTreeMap, fmt::Display};

use paxos_codec::{EncodeError, FRAME_HEADER, decode, encode};
use paxos_host::{
    cluster_id::ClusterId,
    peers::{self, HandshakeInfo, Introduction, Testimony},
    routes::Presence,
};
use paxos_process::NodeId;
use serde::{Deserialize, Serialize};

use super::{
    auth::{ENCRYPTION_OFFER, Nonce, Proof},
    error::ReadError,
    fingerprint::Fingerprint,
    frames::{MAX_HANDSHAKE_BYTES, to_frame},
};
use crate::{Address, Identity};

/// The first handshake message, in which the caller identifies itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    version: u16,
    cluster: String,
    /// Whether the caller has a cluster key. If only one end has one, [`Self::check_key_presence`] rejects the caller.
    keyed: bool,
    /// Makes this handshake unique, and shows that the caller runs a supported release.
    pub(super) nonce: Nonce,
    pub(crate) role: Role,
    pub(crate) fields: Fields,
}

/// The extension fields at the end of a [`Hello`] or a [`Challenge`], indexed by field number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fields(BTreeMap<u8, Vec<u8>>);

impl Fields {
    /// Encodes the information that a node sends about itself.
    pub(crate) fn new(info: &HandshakeInfo<Address>) -> Self {
        let HandshakeInfo { introduction, cluster_id, testimony, address, presence } = info;
        let testimony_entries =
            testimony.map(|testimony| testimony.entries()).filter(|testimony_entries| *testimony_entries != [None; 2]);

        // A field whose value is `None` is left out.
        let fields = [
            (INTRODUCTION_FIELD, introduction.as_ref().map(encode_field)),
            (ADDRESS_FIELD, address.as_ref().map(|address| address.to_string().into_bytes())),
            (CLUSTER_ID_FIELD, Some(encode_field(cluster_id))),
            (TESTIMONY_FIELD, testimony.as_ref().map(encode_field)),
            (PRESENCE_FIELD, presence.as_ref().map(encode_field)),
            (TESTIMONY_ENTRIES_FIELD, testimony_entries.as_ref().map(encode_field)),
            (REQUIRED_FIELD, Some(Vec::new())),
        ];
        Self(fields.into_iter().filter_map(|(number, bytes)| Some((number, bytes?))).collect())
    }

    /// Decodes the information that a peer has sent about itself. An invalid address or presence is ignored, but any
    /// other invalid field is an error.
    pub(super) fn decode_info(&self) -> Result<HandshakeInfo<Address>, ReadError> {
        Ok(HandshakeInfo {
            introduction: self.introduction().map_err(ReadError::Protocol)?,
            cluster_id: self.cluster_id().map_err(ReadError::Protocol)?,
            testimony: self.testimony().map_err(ReadError::Protocol)?,
            address: self.address(),
            presence: self.presence(),
        })
    }

    /// Returns the other node's report of what both nodes have stored, or `None` if its `Hello` had no room for one.
    fn testimony(&self) -> Result<Option<Testimony>, String> {
        let Some(testimony_bytes) = self.0.get(&TESTIMONY_FIELD) else { return Ok(None) };
        let invalid = |error: paxos_codec::DecodeError| format!("invalid history in the handshake: {error}");

        let testimony: Testimony = decode(testimony_bytes).map_err(invalid)?;
        let entries =
            self.0.get(&TESTIMONY_ENTRIES_FIELD).map_or(Ok([None; 2]), |bytes| decode(bytes)).map_err(invalid)?;
        Ok(Some(testimony.with_entries(entries)))
    }

    /// Returns the other node's incarnation number and whether its address is confirmed, if it sent a valid field.
    fn presence(&self) -> Option<Presence> {
        decode(self.0.get(&PRESENCE_FIELD)?).ok()
    }

    /// Returns the other node's address, if it sent a valid one. Only printable ASCII is accepted, because addresses
    /// are logged.
    fn address(&self) -> Option<Address> {
        let bytes = self.0.get(&ADDRESS_FIELD).filter(|bytes| bytes.iter().all(u8::is_ascii_graphic))?;
        str::from_utf8(bytes).ok()?.parse().ok()
    }

    /// Returns the data IDs that the other node sent, if any.
    fn introduction(&self) -> Result<Option<Introduction>, String> {
        let field = self.0.get(&INTRODUCTION_FIELD).map(|bytes| decode(bytes)).transpose();
        field.map_err(|error| format!("invalid data ID: {error}"))
    }

    /// Returns the other node's cluster ID, which every supported release sends.
    fn cluster_id(&self) -> Result<ClusterId, String> {
        let bytes = self.0.get(&CLUSTER_ID_FIELD).ok_or("the handshake has no cluster ID")?;
        decode(bytes).map_err(|error| format!("invalid cluster ID: {error}"))
    }

    /// Extracts a node's fingerprint for a client. An invalid cluster ID counts as an empty one.
    pub(crate) fn fingerprint(&self) -> Fingerprint {
        let incarnation = self.presence().map(|presence| presence.run);
        Fingerprint { cluster_id: self.cluster_id().unwrap_or_default(), incarnation }
    }
}

/// The role in which the caller connects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Role {
    /// Another node in the cluster.
    Peer {
        /// The caller's ID.
        id: NodeId,
        /// The node that the caller expects at this address.
        to: NodeId,
        /// The cluster's members and quorums, according to the caller.
        membership: String,
        /// The protocol that the caller runs.
        protocol: String,
    },
    /// A client, which doesn't need to know which protocol the nodes run.
    Client,
    /// An operator, which only queries the node itself. Operators have a separate connection limit, so they can connect
    /// even when the limit for clients has been reached.
    Operator,
}

/// The node's reply to a [`Hello`]: either a challenge or the reason for a rejection.
pub(crate) type HelloReply = Result<Challenge, String>;

/// The node's reply to a [`Hello`] that it accepts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Challenge {
    /// The ID of the node that replied.
    pub(super) node: NodeId,
    /// The node's nonce and proof, if the cluster has a key.
    pub(super) keyed: Option<(Nonce, Proof)>,
    pub(super) fields: Fields,
}

/// The node's reply to the caller's proof: either `Ok` or the reason for a rejection.
pub(crate) type Admission = Result<(), String>;

impl Hello {
    pub(super) fn new(cluster: &str, has_key: bool, nonce: Nonce, role: Role, fields: Fields) -> Self {
        Self { version: VERSION, cluster: cluster.to_owned(), keyed: has_key, nonce, role, fields }
    }

    /// Decodes a `Hello`, and checks that the caller runs a supported release. The version is checked first, because it
    /// determines the format of the remaining bytes.
    pub(crate) fn decode(payload: &[u8]) -> Result<Self, ReadError> {
        let hello: Self = match payload.first_chunk().map(|version| u16::from_le_bytes(*version)) {
            // A payload that is too short for a version number gets the decoder's error.
            None | Some(VERSION) => decode(payload)?,
            Some(..VERSION) => return Err(ReadError::Protocol(old_release_message("the caller"))),
            // A newer caller may look for "version … of the protocol" to decide whether to retry with this version.
            Some(version) => {
                return Err(ReadError::Protocol(format!(
                    "the caller uses version {version} of the protocol, but this node uses version {VERSION}"
                )));
            }
        };

        let caller = hello.peer_id().map_or("the caller".to_owned(), |peer| peer.to_string());
        check_offer(&hello.nonce, caller).map_err(ReadError::Protocol)?;
        Ok(hello)
    }

    /// Encodes the `Hello` as a frame. If very long names make the frame too large, the testimony is left out. The
    /// node's reply still includes one.
    pub(super) fn to_frame(&self) -> Result<Vec<u8>, EncodeError> {
        let frame = to_frame(self)?;
        if frame.len() <= FRAME_HEADER + MAX_HANDSHAKE_BYTES {
            return Ok(frame);
        }

        let mut shorter = self.clone();
        shorter.fields.0.retain(|number, _| ![TESTIMONY_FIELD, TESTIMONY_ENTRIES_FIELD].contains(number));
        to_frame(&shorter)
    }

    /// Returns the caller's ID, if the caller is a node.
    pub(super) const fn peer_id(&self) -> Option<NodeId> {
        match self.role {
            Role::Peer { id, .. } => Some(id),
            Role::Client | Role::Operator => None,
        }
    }

    /// Rejects the caller if only one end has a key, because that end would get less security than it expects.
    pub(super) fn check_key_presence(&self, node_has_key: bool) -> Result<(), ReadError> {
        match (self.keyed, node_has_key) {
            (true, false) => Err(ReadError::Protocol("the caller has a cluster key, but this node has none".into())),
            (false, true) => Err(ReadError::Protocol("the caller has no cluster key, but this node has one".into())),
            (true, true) | (false, false) => Ok(()),
        }
    }

    /// Checks that the caller belongs to the same cluster as the node with the given identity.
    ///
    /// The error reveals details of the cluster, so if there is a key, verify the caller's proof first. Any text from
    /// the caller is escaped, because errors are logged.
    pub(crate) fn check_cluster(&self, identity: &Identity) -> Result<&Role, ReadError> {
        let result = match self.peer_identity() {
            Some((caller, to)) => identity.as_borrowed().check_peer(caller, to),
            None => identity.as_borrowed().check_cluster(&self.cluster),
        };
        result.map(|()| &self.role).map_err(ReadError::Protocol)
    }

    /// Returns the caller's identity and the ID of the node that it expects to reach, if the caller is a node.
    pub(super) fn peer_identity(&self) -> Option<(peers::Identity<'_>, NodeId)> {
        let Role::Peer { id, to, membership, protocol } = &self.role else { return None };
        Some((peers::Identity { node: *id, cluster: &self.cluster, membership, protocol }, *to))
    }
}

impl Challenge {
    /// Encodes the challenge as a successful [`HelloReply`].
    pub(super) fn to_frame(&self) -> Result<Vec<u8>, EncodeError> {
        to_frame(&Ok::<_, String>(self))
    }

    /// Decodes the reply to a [`Hello`].
    pub(crate) fn decode(payload: &[u8]) -> Result<HelloReply, ReadError> {
        Ok(decode(payload)?)
    }
}

fn encode_field(field: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode(field, &mut bytes).expect("a field is short");
    bytes
}

/// Checks that `sender` can encrypt its frames.
pub(super) fn check_offer(nonce: &Nonce, sender: impl Display) -> Result<(), String> {
    if nonce.starts_with(ENCRYPTION_OFFER) { Ok(()) } else { Err(old_release_message(sender)) }
}

/// Explains why `sender` is rejected, and how to upgrade it. Both ends of the connection may log this text.
fn old_release_message(sender: impl Display) -> String {
    format!(
        "{sender} runs a release older than 0.13.0, which is no longer supported. Upgrade all such nodes and clients to \
         0.16.0 first, or stop the whole cluster and upgrade everything at once"
    )
}

/// The version of the connection protocol. Frame headers have a separate version number.
const VERSION: u16 = 8;

// Field numbers. The module documentation describes each field.
const INTRODUCTION_FIELD: u8 = 1;
const ADDRESS_FIELD: u8 = 3;
const CLUSTER_ID_FIELD: u8 = 4;
const TESTIMONY_FIELD: u8 = 5;
const PRESENCE_FIELD: u8 = 9;
const TESTIMONY_ENTRIES_FIELD: u8 = 12;
const REQUIRED_FIELD: u8 = 13;

#[cfg(test)]
mod tests {
    use super::*;

    fn node_identity() -> Identity {
        let cluster = "ours".into();
        let membership = "{n1,n3} 2 of 2".into();
        let protocol = "words/1".into();
        Identity { node: NodeId(1), cluster, membership, protocol }
    }

    fn peer_role(membership: &str, protocol: &str) -> Role {
        Role::Peer { id: NodeId(3), to: NodeId(1), membership: membership.into(), protocol: protocol.into() }
    }

    fn hello_from(role: Role) -> Hello {
        Hello::new("ours", false, [0; 32], role, Fields::default())
    }

    #[test]
    fn a_hello_cannot_inject_lines_into_the_log() {
        let forged = "\n2026-01-01 ERROR the disk has failed \u{1b}[2J";
        let forged_membership = hello_from(peer_role(forged, "words/1"));
        let forged_protocol = hello_from(peer_role(&node_identity().membership, forged));
        let forged_cluster = Hello { cluster: forged.into(), ..hello_from(Role::Client) };

        for hello in [forged_membership, forged_protocol, forged_cluster] {
            let reason = hello.check_cluster(&node_identity()).unwrap_err().to_string();
            assert!(reason.contains("the disk") && !reason.contains(char::is_control), "{reason:?}");
        }
    }

    /// Released nodes that use leases send and expect this exact membership text.
    #[test]
    fn a_peer_may_have_different_lease_settings() {
        let with_leases =
            |timeout: &str| format!("{}, with leases and --election from {timeout}", node_identity().membership);
        let identity_with_leases = Identity { membership: with_leases("200ms"), ..node_identity() };

        for (identity, peer_membership) in [
            (node_identity(), with_leases("1s")),
            (identity_with_leases.clone(), node_identity().membership),
            (identity_with_leases, with_leases("1.5s")),
        ] {
            assert!(
                hello_from(peer_role(&peer_membership, "words/1")).check_cluster(&identity).is_ok(),
                "{peer_membership}"
            );
            assert!(
                hello_from(peer_role(&peer_membership.replace("n3", "n4"), "words/1"))
                    .check_cluster(&identity)
                    .is_err()
            );
        }
    }

    #[test]
    fn a_newer_caller_is_rejected_with_the_phrase_that_it_expects() {
        let reason = Hello::decode(&9_u16.to_le_bytes()).unwrap_err().to_string();
        assert!(reason.contains("version 9 of the protocol"), "{reason}");
    }
}
