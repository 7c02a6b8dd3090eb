//! Performs the handshake over any byte stream, either as the *caller*, which opened the connection, or as the node
//! that accepted it.
//!
//! The caller sends a [`Hello`], and the node replies with a [`Challenge`]. If the cluster has a key, the caller then
//! sends a [`Proof`] that it holds the key, and the node gives its verdict in an [`Admission`]. The first two
//! messages end with extension [`Fields`]. `hello.rs` describes the wire format.

use std::{io, time::Duration};

use paxos_codec::{EncodeError, FRAME_HEADER, MAX_PAYLOAD, decode, encode};
use paxos_process::NodeId;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    time::timeout,
};

use super::{
    auth::{Authenticator, Nonce, Proof, Secret, Side, new_nonce},
    context::NodeContext,
    error::ReadError,
    frames::{Inbound, to_frame},
    hello::{Admission, Challenge, Fields, Hello, HelloReply, Role, check_offer},
    key::Key,
};

/// One end of a connection: a byte stream and the state needed to exchange frames over it.
pub(crate) struct Channel<S> {
    pub(crate) stream: S,
    pub(crate) inbound: Inbound,
    /// Authenticates outgoing frames.
    pub(crate) authenticator: Authenticator,
    /// The secret with which the node authenticates its [`Admission`]. It is set only on the accepting side, and only
    /// if the caller is a peer.
    admission_secret: Option<Box<Secret>>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Channel<S> {
    /// Wraps a stream on which the handshake hasn't started yet.
    pub(crate) fn new(stream: S) -> Self {
        Self { stream, inbound: Inbound::new(), authenticator: Authenticator::disabled(), admission_secret: None }
    }

    /// Reads the next frame and returns its payload.
    pub(crate) async fn read_payload(&mut self) -> Result<Vec<u8>, ReadError> {
        loop {
            if let Some(payload) = self.inbound.next_payload()? {
                return Ok(payload.to_vec());
            }
            self.inbound.read_from(&mut self.stream).await?;
        }
    }

    /// Writes a frame, or fails if it couldn't be encoded.
    async fn write_frame(&mut self, frame: Result<Vec<u8>, EncodeError>) -> Result<(), ReadError> {
        let frame = frame.map_err(|error| ReadError::Protocol(error.to_string()))?;
        Ok(self.stream.write_all(&frame).await?)
    }

    /// Performs the caller's side of the handshake. Returns the ID of the node that replied and the fields in its
    /// reply.
    pub(crate) async fn initiate_handshake(&mut self, caller: &CallerHandshake) -> Result<(NodeId, Fields), ReadError> {
        self.stream.write_all(caller.hello_frame()).await?;
        let payload = self.read_payload().await.map_err(ReadError::during_handshake)?;
        let reply = Challenge::decode(&payload).map_err(ReadError::during_handshake)?;
        if let (Err(reason), None) = (&reply, &caller.key) {
            // Without a key, there is no proof to wait for.
            return Err(caller.rejection_error(reason.clone(), caller.expected_peer));
        }

        let HandshakeOutcome { node, fields, outgoing, incoming, proof_frame, admission_secret } =
            caller.verify_reply(reply).map_err(ReadError::rejected)?;
        // With a key, send the caller's proof and wait for the node's verdict.
        if let Some(proof_frame) = proof_frame {
            self.stream.write_all(&proof_frame).await?;
            let payload = self.read_payload().await.map_err(ReadError::during_handshake)?;
            let admission =
                decode_admission(&payload, admission_secret.as_ref()).map_err(ReadError::during_handshake)?;
            admission.map_err(|reason| caller.rejection_error(reason, Some(node)))?;
        }

        self.authenticator = outgoing;
        self.inbound.finish_handshake(incoming);
        Ok((node, fields))
    }

    /// Performs the node's side of the handshake. `admit` decides whether to accept the caller.
    ///
    /// If this node has a key, `admit` is called only after the caller has proved that it holds the key too. A caller
    /// without the key learns only this node's ID and, if it claims to be a peer, some random IDs and a summary of what
    /// the two nodes have stored (field 5 in `hello.rs`).
    ///
    /// This method doesn't tell a rejected caller the reason. Use [`reject`](Self::reject) for that.
    pub(crate) async fn accept_handshake<T>(
        &mut self,
        context: &NodeContext,
        admit: impl FnOnce(&Hello) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let hello_payload = self.read_payload().await?;
        let hello = Hello::decode(&hello_payload)?;
        let key = context.key.as_ref().and_then(Key::if_has_secret);
        hello.check_key_presence(key.is_some())?;

        // The fields for a peer include the ID of this node's data directory, and the one that this node has stored for
        // that peer.
        let fields = Fields::new(&context.read_state(|handshake| handshake.reply(hello.peer_id())));
        let node = context.identity.node;

        // Without a key, there is nothing to prove, and the challenge completes the handshake.
        let Some(key) = key else {
            let admitted_caller = admit(&hello)?;
            self.write_frame(Challenge { node, keyed: None, fields }.to_frame()).await?;
            self.inbound.finish_handshake(Authenticator::disabled());
            return Ok(admitted_caller);
        };

        // Exchange proofs.
        let (secret, challenge) = create_challenge(key, &hello_payload, node, fields)?;
        self.write_frame(challenge.to_frame()).await?;
        let proof: Proof = decode(&self.read_payload().await?)?;
        if !secret.is_valid_proof(Side::Caller, &proof) {
            return Err(ReadError::Protocol("the caller does not have the cluster key".into()));
        }

        // Keep the secret before calling `admit`, so that a rejection can be authenticated too.
        let (outgoing, incoming) = secret.authenticators(Side::Node);
        self.admission_secret = hello.peer_id().is_some().then(|| Box::new(secret));

        let admitted_caller = admit(&hello)?;
        self.write_frame(self.admission_frame(&Ok(()))).await?;
        self.authenticator = outgoing;
        self.inbound.finish_handshake(incoming);
        Ok(admitted_caller)
    }

    /// Encodes an admission, with a proof if the caller expects one. Without the proof, the same format also serves to
    /// reject a `Hello`.
    fn admission_frame(&self, admission: &Admission) -> Result<Vec<u8>, EncodeError> {
        match &self.admission_secret {
            Some(secret) => to_frame(&(admission, secret.admission_proof(admission))),
            None => to_frame(admission),
        }
    }

    /// Tells a rejected caller the reason, and shuts the connection down.
    pub(crate) async fn reject(&mut self, reason: &str) {
        if let Ok(bytes) = self.admission_frame(&Err(reason.to_owned())) {
            self.send_and_shut_down(&bytes).await;
        }
    }

    /// Sends a final message and gives the other end time to read it. Closing a connection that has unread data causes
    /// a TCP reset, which could arrive before the message has been read.
    pub(crate) async fn send_and_shut_down(&mut self, message: &[u8]) {
        let send_and_drain = async {
            self.stream.write_all(message).await?;
            self.stream.shutdown().await?;

            let mut buffer = [0; 512];
            let mut drained_len = 0;
            // Discard what the other end has already sent, up to a limit.
            while drained_len <= 2 * MAX_PAYLOAD {
                match self.stream.read(&mut buffer).await? {
                    0 => break,
                    length => drained_len += length,
                }
            }
            Ok::<_, io::Error>(())
        };

        let _ = timeout(LINGER_TIMEOUT, send_and_drain).await; // on failure, the connection is closed anyway
    }
}

/// The state of the caller's side of a handshake. It performs no I/O.
pub(crate) struct CallerHandshake {
    key: Option<Key>,
    hello_frame: Vec<u8>,
    /// The node that the caller expects to reach, or `None` if the caller is a client.
    expected_peer: Option<NodeId>,
}

/// What the caller obtains from a valid [`Challenge`].
pub(crate) struct HandshakeOutcome {
    /// The node that replied.
    pub(crate) node: NodeId,
    /// The fields in the node's reply.
    pub(crate) fields: Fields,
    /// Authenticates outgoing frames.
    pub(crate) outgoing: Authenticator,
    /// Verifies incoming frames.
    pub(crate) incoming: Authenticator,
    /// The frame with the caller's proof, which must be sent next if there is a key. The node replies with an
    /// [`Admission`].
    pub(crate) proof_frame: Option<Vec<u8>>,
    /// The secret for verifying the admission's proof, if the node will send one.
    admission_secret: Option<Secret>,
}

impl CallerHandshake {
    /// Prepares the [`Hello`].
    pub(crate) fn new(cluster: &str, key: Option<&Key>, role: Role, fields: Fields) -> io::Result<Self> {
        let key = key.and_then(Key::if_has_secret);
        let expected_peer = if let Role::Peer { to, .. } = role { Some(to) } else { None };

        let hello_frame =
            Hello::new(cluster, key.is_some(), new_nonce()?, role, fields).to_frame().map_err(io::Error::other)?;
        Ok(Self { key: key.cloned(), hello_frame, expected_peer })
    }

    /// Returns the encoded [`Hello`], which is the first frame to send.
    pub(crate) fn hello_frame(&self) -> &[u8] {
        &self.hello_frame
    }

    /// Verifies the node's reply. On failure, returns the reason why the connection must be closed.
    pub(crate) fn verify_reply(&self, reply: HelloReply) -> Result<HandshakeOutcome, String> {
        let Challenge { node, keyed, fields } = reply?;
        let ((outgoing, incoming), proof_frame, shared_secret) = match (&self.key, keyed) {
            (None, None) => ((Authenticator::disabled(), Authenticator::disabled()), None, None),
            (Some(key), Some((nonce, proof))) => {
                let secret = derive_secret(key, &self.hello_frame[FRAME_HEADER..], node, nonce, &fields);
                if !secret.is_valid_proof(Side::Node, &proof) {
                    return Err("the node has a different cluster key".into());
                }
                check_offer(&nonce, node)?;

                let proof_frame = to_frame(&secret.proof(Side::Caller)).map_err(|error| error.to_string())?;
                (secret.authenticators(Side::Caller), Some(proof_frame), Some(secret))
            }
            (Some(_), None) | (None, Some(_)) => return Err("only one side of the connection has a cluster key".into()),
        };

        let admission_secret = shared_secret.filter(|_| self.expected_peer.is_some());
        Ok(HandshakeOutcome { node, fields, outgoing, incoming, proof_frame, admission_secret })
    }

    /// Returns the error for a rejection by `node`.
    ///
    /// Only a rejection by the expected peer is trusted, because an attacker without the key could forward the `Hello`
    /// to any other node and follow that node's valid proof with a forged rejection.
    fn rejection_error(&self, reason: String, node: Option<NodeId>) -> ReadError {
        if self.expected_peer.is_some() && node == self.expected_peer {
            ReadError::rejected_by_peer(reason)
        } else {
            ReadError::rejected(reason)
        }
    }
}

/// Decodes the node's reply to the caller's proof. If `secret` is given, the reply must carry a valid proof of its own.
fn decode_admission(payload: &[u8], secret: Option<&Secret>) -> Result<Admission, ReadError> {
    let Some(secret) = secret else { return Ok(decode(payload)?) };
    match decode::<(Admission, Proof)>(payload) {
        Ok((admission, proof)) if secret.is_valid_admission_proof(&admission, &proof) => Ok(admission),
        _ => Err(ReadError::Protocol("it doesn't prove that the sender has the cluster key".into())),
    }
}

/// Creates the challenge that a node with a key sends, and the secret for verifying the caller's reply.
fn create_challenge(key: &Key, hello_payload: &[u8], node: NodeId, fields: Fields) -> io::Result<(Secret, Challenge)> {
    let nonce = new_nonce()?;
    let secret = derive_secret(key, hello_payload, node, nonce, &fields);
    let keyed = Some((nonce, secret.proof(Side::Node)));
    Ok((secret, Challenge { node, keyed, fields }))
}

/// Derives the connection's secret from the transcript, which consists of the caller's `Hello` and the node's reply.
fn derive_secret(key: &Key, hello_payload: &[u8], node: NodeId, nonce: Nonce, fields: &Fields) -> Secret {
    let mut reply = vec![node.0];
    reply.extend_from_slice(&nonce);
    encode(fields, &mut reply).expect("fields are short");
    Secret::new(key, [hello_payload, &reply])
}

/// How long the other end has to read the final message.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use paxos_host::{
        cluster_id::ClusterId,
        origin::Origin,
        peers::{Handshake, HandshakeInfo, Identity, InMemoryDirectory, KnownIds, PastTracker},
    };

    use super::*;
    use crate::link::frames::MAX_HANDSHAKE_BYTES;

    mod releases;

    fn test_key() -> Key {
        Key::from_bytes([1; 32])
    }

    /// Returns a field filled with `byte`, and an unknown one.
    fn sample_fields(byte: u8) -> Fields {
        let fields = BTreeMap::from([(1_u8, vec![byte; 3]), (200, vec![1])]);
        let mut bytes = Vec::new();
        encode(&fields, &mut bytes).unwrap();
        decode(&bytes).unwrap()
    }

    #[test]
    fn a_caller_with_a_key_rejects_a_node_without_one() {
        let caller = CallerHandshake::new("ours", Some(&test_key()), Role::Client, Fields::default()).unwrap();
        let without_key = Challenge { node: NodeId(1), keyed: None, fields: sample_fields(1) };
        assert_eq!(
            caller.verify_reply(Ok(without_key)).err().unwrap(),
            "only one side of the connection has a cluster key"
        );
    }

    #[test]
    fn a_hello_for_a_large_cluster_fits_in_the_first_frame() {
        let membership = format!("{} 32 of 63", paxos_process::NodeSet::first(63));
        let role = Role::Peer { id: NodeId(3), to: NodeId(1), membership, protocol: "x".repeat(100) };
        let cluster_id = Some(ClusterId::with_shared_mark(paxos_process::NodeSet::first(63), [1; 8]));
        let files = InMemoryDirectory { cluster_id, ..InMemoryDirectory::default() };
        let handshake = Handshake {
            identity: Identity { node: NodeId(3), cluster: "", membership: "", protocol: "" },
            known_ids: Some(&mut KnownIds::open(files, NodeId(3), Origin::Earlier, [3; 16]).unwrap()),
            roster: None,
            pasts: &mut PastTracker::new(NodeId(3), 0),
            uptime: Duration::ZERO,
            notices: Vec::new(),
        };

        let address = Some(format!("{}:1", "x".repeat(62)).parse().unwrap());
        let fields = Fields::new(&HandshakeInfo { address, ..handshake.hello(NodeId(1)) });

        let caller = CallerHandshake::new(&"x".repeat(255), Some(&test_key()), role, fields).unwrap();
        assert!(
            // Require 64 bytes to spare.
            caller.hello_frame().len() - FRAME_HEADER + 64 <= MAX_HANDSHAKE_BYTES,
            "{}",
            caller.hello_frame().len()
        );
    }

    #[test]
    fn proofs_cover_the_fields() {
        let caller = CallerHandshake::new("ours", Some(&test_key()), Role::Client, sample_fields(1)).unwrap();
        let hello = &caller.hello_frame()[FRAME_HEADER..];
        assert_eq!(Hello::decode(hello).unwrap().fields, sample_fields(1), "an unknown field does no harm");

        let (secret, challenge) = create_challenge(&test_key(), hello, NodeId(1), sample_fields(2)).unwrap();
        let reply = Challenge::decode(&challenge.to_frame().unwrap()[FRAME_HEADER..]).unwrap();
        assert_eq!(reply, Ok(challenge.clone()));

        let outcome = caller.verify_reply(reply).unwrap();
        assert_eq!(outcome.fields, sample_fields(2));
        assert!(secret.is_valid_proof(Side::Caller, &decode(&outcome.proof_frame.unwrap()[FRAME_HEADER..]).unwrap()));

        let tampered = Challenge { fields: sample_fields(3), ..challenge };
        assert!(caller.verify_reply(Ok(tampered)).is_err(), "an attacker has changed the fields");
    }
}
