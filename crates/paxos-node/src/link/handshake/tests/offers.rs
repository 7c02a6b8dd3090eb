//! Both ends must select the same kind of tags, and no third party can select it for them.

use tokio::{
    io::{DuplexStream, duplex},
    join,
};

use super::*;
use crate::{
    Leases, Stats,
    link::{Outbound, Pasts, Versions, seal::OFFER},
};

/// The nonce of an earlier version.
const EARLIER: Nonce = [7; 32];

/// The fields of a client in version 8, and in version 7. Any program can make a client use version 7.
fn versions() -> [Option<Fields>; 2] {
    [Some(Fields::default()), None]
}

fn connection() -> (Channel<DuplexStream>, Channel<DuplexStream>) {
    let (caller, node) = duplex(4 * HANDSHAKE);
    (Channel::new(caller), Channel::new(node))
}

async fn accept(mut channel: Channel<DuplexStream>) -> Result<Channel<DuplexStream>, ReadError> {
    let (node, [cluster, membership, protocol]) = (NodeId(1), ["ours", "", ""].map(String::from));
    let own = Own {
        identity: crate::Identity { node, cluster, membership, protocol },
        key: Some(key()),
        known: None,
        leases: Leases::default(),
        roster: None,
        versions: Versions::default(),
        pasts: Pasts::new(node, None),
        stats: Stats::new([]),
    };
    channel.accept(&own, |_| Ok(())).await.map(|()| channel)
}

fn closed(seal: Seal) -> Vec<u8> {
    let mut out = Outbound::new(seal);
    out.push_frame(b"a vote");
    out.unwritten().to_vec()
}

#[tokio::test]
async fn a_node_makes_the_offer_and_uses_the_tags_that_the_caller_knows() {
    for (fields, own_nonce) in versions().into_iter().flat_map(|it| [(it.clone(), EARLIER), (it, nonce().unwrap())]) {
        let (mut caller, node) = connection();
        let hello = Hello::new("ours", true, own_nonce, Role::Client, fields.clone()).framed().unwrap();
        let call = async {
            caller.stream.write_all(&hello).await.unwrap();
            let challenge = Challenge::read(&caller.payload().await.unwrap(), fields.is_some()).unwrap().unwrap();
            let (offer, _) = challenge.keyed.unwrap();
            assert!(offer.starts_with(OFFER));
            let secret = secret(&key(), &hello[FRAME_HEADER..], NodeId(1), offer, challenge.fields.as_ref());
            caller.write(framed(&secret.proof(Side::Caller))).await.unwrap();
            secret
        };
        let (secret, node) = join!(call, accept(node));
        assert_eq!(closed(node.unwrap().seal), closed(secret.seals(Side::Node, &own_nonce).0));
    }
}

#[test]
fn a_caller_makes_the_offer_and_uses_the_tags_that_the_node_knows() {
    for (fields, own_nonce) in versions().into_iter().flat_map(|it| [(it.clone(), EARLIER), (it, nonce().unwrap())]) {
        let caller = Caller::new("ours", Some(&key()), Role::Client, fields.clone()).unwrap();
        let hello = &caller.hello()[FRAME_HEADER..];
        assert!(Hello::read(hello).unwrap().nonce.starts_with(OFFER));
        let secret = secret(&key(), hello, NodeId(1), own_nonce, fields.as_ref());
        let keyed = Some((own_nonce, secret.proof(Side::Node)));
        let reached = caller.check(Ok(Challenge { node: NodeId(1), keyed, fields })).unwrap();
        assert_eq!(closed(reached.outgoing), closed(secret.seals(Side::Caller, &own_nonce).0));
    }
}

#[tokio::test]
async fn a_third_party_that_removes_an_offer_breaks_the_handshake() {
    for fields in versions() {
        for (of_caller, of_node) in [(false, false), (true, false), (false, true), (true, true)] {
            let caller = Caller::new("ours", Some(&key()), Role::Client, fields.clone()).unwrap();
            let (mut between, node) = connection();
            let relay = async {
                let mut hello = Hello::read(&caller.hello()[FRAME_HEADER..]).unwrap();
                hello.nonce[0] ^= u8::from(of_caller);
                between.write(hello.framed()).await.unwrap();
                let mut challenge = caller.greeting(&between.payload().await.unwrap()).unwrap().unwrap();
                let (nonce, proof_of_node) = challenge.keyed.as_mut().unwrap();
                nonce[0] ^= u8::from(of_node);
                let guess = framed(proof_of_node).unwrap();
                let proof = caller.check(Ok(challenge)).map(|reached| reached.proof.unwrap());
                between.stream.write_all(proof.as_ref().unwrap_or(&guess)).await.unwrap();
                proof
            };
            let (proof, node) = join!(relay, accept(node));
            let is_unchanged = !of_caller && !of_node;
            assert_eq!([proof.is_ok(), node.is_ok()], [is_unchanged; 2], "{fields:?}, {of_caller}, {of_node}");
        }
    }
}
