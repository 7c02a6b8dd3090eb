//! Shows that a deposed leader doesn't serve reads from its own state. A client receives a stale value only if it has
//! agreed to accept one.
//!
//! ```text
//! cargo run --example stale_read
//! ```
//!
//! Watch n1 after it is cut off. It believes that it is still the leader, and its state contains `red`, although the
//! chosen value is now `blue`. Before serving a read, n1 asks a quorum to confirm its leadership. No node replies, so
//! n1 doesn't respond to the client. When n1 steps down, it rejects the read and the client tries another node. A
//! `ReadStale` doesn't need a quorum, so n1 responds immediately with the stale value.
//!
//! To see a read succeed, send it before n1 is cut off. It takes one round of heartbeats and doesn't use a slot in the
//! log.

use examples::{Cluster, show_store_output};
use paxos_kv::{Ask, Batch, Command, Found, Operation, Options, Query, Request, Service, SessionId};
use paxos_messages::multi::Timer;
use paxos_multi::Replica;

type Store = Service<Replica<Batch>>;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let options = Options { batch_commands: 1, ..Options::default() };
    let mut cluster = Cluster::<Store>::new(|id, quorums| Service::new(Replica::shipped(id, quorums), options))?;
    cluster.show_output = show_store_output;

    println!("n1 is elected, and a client sets the key `color` to red.");
    cluster.fire(1, Timer::Election).settle();
    cluster.request(1, Request::client(1, Ask::Execute(Command::Open { nonce: 7 }))).settle();
    cluster.request(1, Request::client(2, Ask::Execute(put_color(0, "red")))).settle();

    println!("\nn1 is cut off. n2 is elected and the value changes to blue, but n1 doesn't know that.");
    cluster.isolate(1);
    cluster.fire(3, Timer::Election).settle();
    cluster.fire(2, Timer::Election).settle();
    cluster.request(2, Request::client(3, Ask::Execute(put_color(1, "blue")))).settle();

    println!("\nA client sends a read (request 4) to n1, which still believes that it is the leader. n1 asks the");
    println!("others to confirm this, but gets no reply, so the read waits.");
    assert!(cluster.node(1).status().leads);
    cluster.request(1, Request::client(4, Ask::Read(color_query()))).settle();
    assert_eq!(cluster.node(1).status().reads, 1, "the read waits");

    println!("\nAnother client explicitly allows a stale value (request 5), so n1 responds immediately.");
    cluster.request(1, Request::client(5, Ask::ReadStale(color_query())));
    assert_eq!(cluster.node(1).machine().read(&color_query()), Ok(found_value("red")));

    println!("\nn1's election timer expires twice without a reply from a quorum in between, so n1 steps down");
    println!("and rejects the waiting read.");
    cluster.fire(1, Timer::Election);
    cluster.fire(1, Timer::Election).settle();
    assert!(!cluster.node(1).status().leads);
    assert_eq!(cluster.node(1).status().reads, 0, "the read was rejected");

    println!("\nThe first client retries at n2 (request 6). n2 responds once n3 confirms that n2 is still the leader.");
    cluster.request(2, Request::client(6, Ask::Read(color_query()))).settle();
    assert_eq!(cluster.node(2).machine().read(&color_query()), Ok(found_value("blue")));
    println!("\nOnly the client that allowed a stale value received red.");
    Ok(())
}

fn put_color(sequence: u64, color: &str) -> Command {
    let operation = Operation::Put { key: b"color"[..].into(), value: color.as_bytes().into() };
    Command::Do { session: SessionId(1), sequence, acknowledged: 0, operation }
}

fn color_query() -> Query {
    Query::Get { key: b"color"[..].into() }
}

fn found_value(color: &str) -> Found {
    Found::Value(Some(color.as_bytes().into()))
}
