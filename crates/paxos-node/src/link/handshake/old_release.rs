//! Both sides of the handshake of release 0.12.2, which has a cluster key but doesn't offer encryption.

use super::*;

/// Performs the caller's side of the handshake with n1.
pub(crate) async fn connect(stream: Stream, key: &Key, role: Role, fields: Fields) -> Channel<Stream> {
    let mut channel = Channel::new(stream);
    let hello = Hello::new("test", true, NONCE, role, fields).to_frame().unwrap();
    channel.stream.write_all(&hello).await.unwrap();

    let challenge = Challenge::decode(&channel.read_payload().await.unwrap()).unwrap().unwrap();
    let (nonce, _) = challenge.keyed.unwrap();
    let secret = derive_secret(key, &hello[FRAME_HEADER..], challenge.node, nonce, &challenge.fields);
    channel.write_frame(to_frame(&secret.proof(Side::Caller))).await.unwrap();

    let admission = channel.read_payload().await.unwrap();
    paxos_codec::decode_first::<Admission>(&mut admission.as_slice()).unwrap().unwrap();
    channel
}

/// Performs the side of n1, which admits a peer.
pub(crate) async fn accept(stream: Stream, key: &Key, fields: Fields) -> Channel<Stream> {
    let mut channel = Channel::new(stream);
    let node = NodeId(1);
    let secret = derive_secret(key, &channel.read_payload().await.unwrap(), node, NONCE, &fields);
    let keyed = Some((NONCE, secret.proof(Side::Node)));
    channel.write_frame(Challenge { node, keyed, fields }.to_frame()).await.unwrap();

    channel.read_payload().await.unwrap();
    channel.admission_secret = Some(Box::new(secret));
    channel.write_frame(channel.admission_frame(&Ok(()))).await.unwrap();
    channel
}

const NONCE: Nonce = *b"GCM-SIV1 and 24 bytes of a nonce";
