//! Both sides of the handshake in `hello.rs`, over any stream of bytes.

use std::{io, time::Duration};

use paxos_codec::{EncodeError, FRAME_HEADER, MAX_PAYLOAD, decode, encode};
use paxos_process::NodeId;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    time::timeout,
};

use super::{
    error::ReadError,
    frames::{Inbound, framed},
    hello::{Admission, Challenge, Fields, Greeting, Hello, Role},
    key::Key,
    own::Own,
    seal::{Nonce, Proof, Seal, Secret, Side, nonce},
};

/// One end of a connection.
pub(crate) struct Channel<S> {
    pub(crate) stream: S,
    pub(crate) inbound: Inbound,
    /// The seal for outgoing frames.
    pub(crate) seal: Seal,
    /// On the node: the secret for the proof of the admission, if the caller expects one.
    proving: Option<Box<Secret>>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Channel<S> {
    /// A connection that has not begun its handshake.
    pub(crate) fn new(stream: S) -> Self {
        Self { stream, inbound: Inbound::new(), seal: Seal::none(), proving: None }
    }

    /// The payload of the next frame.
    pub(crate) async fn payload(&mut self) -> Result<Vec<u8>, ReadError> {
        loop {
            if let Some(payload) = self.inbound.payload()? {
                return Ok(payload.to_vec());
            }
            self.inbound.read_from(&mut self.stream).await?;
        }
    }

    async fn write(&mut self, frame: Result<Vec<u8>, EncodeError>) -> Result<(), ReadError> {
        let frame = frame.map_err(|error| ReadError::Wrong(error.to_string()))?;
        Ok(self.stream.write_all(&frame).await?)
    }

    /// Carries out the caller's side of the handshake. Returns the node that was reached, and the fields of its answer.
    pub(crate) async fn call(&mut self, caller: &Caller) -> Result<(NodeId, Option<Fields>), ReadError> {
        self.stream.write_all(caller.hello()).await?;
        let answer = self.payload().await.map_err(ReadError::in_handshake)?;
        let greeting = caller.greeting(&answer).map_err(ReadError::in_handshake)?;
        if let (Err(reason), None) = (&greeting, &caller.key) {
            return Err(caller.refused(reason.clone(), caller.peer)); // without a key, there is nothing to prove
        }
        let Reached { node, fields, outgoing, incoming, proof, proving } =
            caller.check(greeting).map_err(ReadError::refused)?;
        if let Some(proof) = proof {
            self.stream.write_all(&proof).await?;
            let answer = self.payload().await.map_err(ReadError::in_handshake)?;
            let admission = read_admission(&answer, proving.as_ref()).map_err(ReadError::in_handshake)?;
            admission.map_err(|reason| caller.refused(reason, Some(node)))?;
        }
        self.seal = outgoing;
        self.inbound.admit(incoming);
        Ok((node, fields))
    }

    /// Carries out the node's side of the handshake. If this node has a key, a program without the key receives only
    /// the ID of this node and, if it claims to be a peer, random IDs and the numbers of a testimony. `admit` decides
    /// whether the node accepts the caller. With a key, it is called only after the caller has proved that it has the
    /// key. This method does not send the reason of a refusal: [`refuse`](Self::refuse) does.
    pub(crate) async fn accept<T>(
        &mut self,
        own: &Own,
        admit: impl FnOnce(&Hello) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let payload = self.payload().await?;
        let hello = Hello::read(&payload)?;
        let key = own.key.as_ref().and_then(Key::if_secret);
        hello.check_key(key.is_some())?;
        // For a peer, the fields contain the data ID of this node, and the one that this node has stored for the peer.
        let fields = hello.fields.as_ref().map(|_| Fields::new(&own.read(|handshake| handshake.answer(hello.peer()))));
        let node = own.identity.node;
        let Some(key) = key else {
            let admitted = admit(&hello)?;
            self.write(Challenge { node, keyed: None, fields }.framed()).await?;
            self.inbound.admit(Seal::none());
            return Ok(admitted);
        };
        let (secret, challenge) = challenge(key, &payload, node, fields)?;
        self.write(challenge.framed()).await?;
        let proof: Proof = decode(&self.payload().await?)?;
        if !secret.proves(Side::Caller, &proof) {
            return Err(ReadError::Wrong("the caller does not have the cluster key".into()));
        }
        let (outgoing, incoming) = secret.seals(Side::Node, &hello.nonce);
        self.proving = hello.fields.as_ref().is_some_and(Fields::knows_admission_proof).then(|| Box::new(secret));
        let admitted = admit(&hello)?;
        self.write(self.framed_admission(&Ok(()))).await?;
        self.seal = outgoing;
        self.inbound.admit(incoming);
        Ok(admitted)
    }

    /// A refusal of a hello has the same format as an admission without a proof.
    fn framed_admission(&self, admission: &Admission) -> Result<Vec<u8>, EncodeError> {
        match &self.proving {
            Some(secret) => framed(&(admission, secret.admission_proof(admission))),
            None => framed(admission),
        }
    }

    /// Sends the reason to a caller that is refused.
    pub(crate) async fn refuse(&mut self, reason: &str) {
        if let Ok(bytes) = self.framed_admission(&Err(reason.to_owned())) {
            self.end_with(&bytes).await;
        }
    }

    /// Sends a last message, and gives the other end a moment to read it. Closing a connection with unread data causes
    /// a TCP reset, which can arrive before the message is read.
    pub(crate) async fn end_with(&mut self, message: &[u8]) {
        let ending = async {
            self.stream.write_all(message).await?;
            self.stream.shutdown().await?;
            let (mut buffer, mut received) = ([0; 512], 0);
            // Reads the data that the other end has already sent, up to a limit.
            while received <= 2 * MAX_PAYLOAD {
                match self.stream.read(&mut buffer).await? {
                    0 => break,
                    length => received += length,
                }
            }
            Ok::<_, io::Error>(())
        };
        let _ = timeout(LAST_MESSAGE, ending).await; // a failure changes nothing: the connection is closed anyway
    }
}

/// The caller's side of a handshake, without its connection.
pub(crate) struct Caller {
    key: Option<Key>,
    hello: Vec<u8>,
    has_fields: bool,
    knows_admission_proof: bool,
    /// The node that a peer expects. `None` for a client.
    peer: Option<NodeId>,
}

/// The result of a handshake for the caller.
pub(crate) struct Reached {
    /// The node that was reached.
    pub(crate) node: NodeId,
    /// `None` in version 7.
    pub(crate) fields: Option<Fields>,
    /// The seal for outgoing frames.
    pub(crate) outgoing: Seal,
    /// The seal for incoming frames.
    pub(crate) incoming: Seal,
    /// The next frame to send, if there is a key. The answer is an [`Admission`].
    pub(crate) proof: Option<Vec<u8>>,
    /// The secret that checks the proof of the admission, if the node sends one.
    proving: Option<Secret>,
}

impl Caller {
    /// Creates the first frame. It has version 8 if there are fields, and otherwise version 7.
    pub(crate) fn new(cluster: &str, key: Option<&Key>, role: Role, fields: Option<Fields>) -> io::Result<Self> {
        let (key, has_fields) = (key.and_then(Key::if_secret), fields.is_some());
        let knows_admission_proof = fields.as_ref().is_some_and(Fields::knows_admission_proof);
        let peer = if let Role::Peer { to, .. } = role { Some(to) } else { None };
        let hello = Hello::new(cluster, key.is_some(), nonce()?, role, fields).framed().map_err(io::Error::other)?;
        Ok(Self { key: key.cloned(), hello, has_fields, knows_admission_proof, peer })
    }

    /// The first frame.
    pub(crate) fn hello(&self) -> &[u8] {
        &self.hello
    }

    /// Reads the node's answer.
    pub(crate) fn greeting(&self, answer: &[u8]) -> Result<Greeting, ReadError> {
        Challenge::read(answer, self.has_fields)
    }

    /// Checks the node's answer. An error is the reason why the connection must be closed.
    pub(crate) fn check(&self, greeting: Greeting) -> Result<Reached, String> {
        let Challenge { node, keyed, fields } = greeting?;
        let ((outgoing, incoming), proof, secret) = match (&self.key, keyed) {
            (None, None) => ((Seal::none(), Seal::none()), None, None),
            (Some(key), Some((nonce, proof))) => {
                let secret = secret(key, &self.hello[FRAME_HEADER..], node, nonce, fields.as_ref());
                if !secret.proves(Side::Node, &proof) {
                    return Err("the node has a different cluster key".into());
                }
                let proof = framed(&secret.proof(Side::Caller)).map_err(|error| error.to_string())?;
                (secret.seals(Side::Caller, &nonce), Some(proof), Some(secret))
            }
            (Some(_), None) | (None, Some(_)) => return Err("only one side of the connection has a cluster key".into()),
        };
        let has_proof = self.knows_admission_proof && fields.as_ref().is_some_and(Fields::knows_admission_proof);
        Ok(Reached { node, fields, outgoing, incoming, proof, proving: secret.filter(|_| has_proof) })
    }

    /// The error for a refusal by `node`. A program without the key can pass the hello on to any other node, and then
    /// add a refusal to the valid proof of that node. So only the expected peer counts. It does not count in version 7,
    /// which has no proof of an admission, and no refusal that needs an action.
    fn refused(&self, reason: String, node: Option<NodeId>) -> ReadError {
        if self.has_fields && self.peer.is_some() && node == self.peer {
            ReadError::refused_by_peer(reason)
        } else {
            ReadError::refused(reason)
        }
    }
}

/// Reads the answer to a proof. With `secret`, the answer must have a valid proof of its own.
fn read_admission(payload: &[u8], secret: Option<&Secret>) -> Result<Admission, ReadError> {
    let Some(secret) = secret else { return Ok(decode(payload)?) };
    match decode::<(Admission, Proof)>(payload) {
        Ok((admission, proof)) if secret.proves_admission(&admission, &proof) => Ok(admission),
        _ => Err(ReadError::Wrong("it doesn't prove that the sender has the cluster key".into())),
    }
}

/// The challenge of a node with a key, and the secret that checks the answer to it.
fn challenge(key: &Key, hello: &[u8], node: NodeId, fields: Option<Fields>) -> io::Result<(Secret, Challenge)> {
    let nonce = nonce()?;
    let secret = secret(key, hello, node, nonce, fields.as_ref());
    let keyed = Some((nonce, secret.proof(Side::Node)));
    Ok((secret, Challenge { node, keyed, fields }))
}

fn secret(key: &Key, hello: &[u8], node: NodeId, nonce: Nonce, fields: Option<&Fields>) -> Secret {
    let mut answer = vec![node.0];
    answer.extend_from_slice(&nonce);
    if let Some(fields) = fields {
        encode(fields, &mut answer).expect("fields are short");
    }
    Secret::new(key, [hello, &answer])
}

/// Time limit for the other end to read the last message.
const LAST_MESSAGE: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use paxos_host::{
        cluster_id::ClusterId,
        origin::Origin,
        peers::{Files, Handshake, Identity, Known, Pasts, Statement},
    };

    use super::*;
    use crate::link::frames::HANDSHAKE;

    mod offers;

    fn key() -> Key {
        Key::from_bytes([1; 32])
    }

    fn fields(byte: u8) -> Option<Fields> {
        let fields = BTreeMap::from([(1_u8, vec![byte; 3]), (200, vec![1])]);
        let mut bytes = Vec::new();
        encode(&fields, &mut bytes).unwrap();
        Some(decode(&bytes).unwrap())
    }

    #[test]
    fn a_caller_with_a_key_refuses_a_node_without_one() {
        let caller = Caller::new("ours", Some(&key()), Role::Client, None).unwrap();
        let without_key = Challenge { node: NodeId(1), keyed: None, fields: None };
        assert_eq!(caller.check(Ok(without_key)).err().unwrap(), "only one side of the connection has a cluster key");
    }

    #[test]
    fn a_hello_with_many_members_fits_into_the_first_frame() {
        let membership = format!("{} 32 of 63", paxos_process::NodeSet::first(63));
        let role = Role::Peer { id: NodeId(3), to: NodeId(1), membership, protocol: "x".repeat(100) };
        let cluster_id = Some(ClusterId::common(paxos_process::NodeSet::first(63), [1; 8]));
        let files = Files { cluster_id, ..Files::default() };
        let handshake = Handshake {
            identity: Identity { node: NodeId(3), cluster: "", membership: "", protocol: "" },
            known: Some(&mut Known::open(files, NodeId(3), Origin::Earlier, [3; 16]).unwrap()),
            roster: None,
            pasts: &mut Pasts::new(NodeId(3), 0),
            uptime: Duration::ZERO,
            notices: Vec::new(),
        };
        let address = Some(format!("{}:1", "x".repeat(62)).parse().unwrap());
        let fields = Fields::new(&Statement { knows_changes: true, address, ..handshake.hello(NodeId(1)) });
        let caller = Caller::new(&"x".repeat(255), Some(&key()), role, Some(fields)).unwrap();
        assert!(caller.hello().len() - FRAME_HEADER + 64 <= HANDSHAKE, "{}", caller.hello().len());
    }

    #[test]
    fn proofs_cover_the_fields() {
        let caller = Caller::new("ours", Some(&key()), Role::Client, fields(1)).unwrap();
        let hello = &caller.hello()[FRAME_HEADER..];
        assert_eq!(Hello::read(hello).unwrap().fields, fields(1), "an unknown field does no harm");
        let (secret, challenge) = challenge(&key(), hello, NodeId(1), fields(2)).unwrap();
        let greeting = Challenge::read(&challenge.framed().unwrap()[FRAME_HEADER..], true).unwrap();
        assert_eq!(greeting, Ok(challenge.clone()));
        let reached = caller.check(greeting).unwrap();
        assert_eq!(reached.fields, fields(2));
        assert!(secret.proves(Side::Caller, &decode(&reached.proof.unwrap()[FRAME_HEADER..]).unwrap()));
        let changed = Challenge { fields: fields(3), ..challenge };
        assert!(caller.check(Ok(changed)).is_err(), "an attacker has changed the fields");
    }
}
