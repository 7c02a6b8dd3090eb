//! A key-value store on top of a replicated log. All nodes reach the same state, and a command that is sent twice is
//! executed only once.
//!
//! ```text
//! cargo run --example replicated_kv
//! ```
//!
//! Follow the append. The client sends it to n1 and a quorum votes for it, so it is chosen, but n1 crashes before it
//! can respond. The client can't know whether the command was executed, so it retries with the next leader, *using the
//! same sequence number*. The command now occupies two slots in the log, yet every node executes it only once. For the
//! second slot, a node returns the result of the first.
//!
//! To see the command executed twice, use `append(1)` for the retry. A new sequence number makes it a new command.

use examples::{Cluster, show_store_output};
use paxos_kv::{Ask, Batch, Command, Operation, Options, Query, Request, Service, SessionId};
use paxos_messages::multi::Timer;
use paxos_multi::Replica;

type Store = Service<Replica<Batch>>;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Limit each batch to one command, so that every command gets its own slot.
    let options = Options { batch_commands: 1, ..Options::default() };
    let mut cluster = Cluster::<Store>::new(|id, quorums| Service::new(Replica::shipped(id, quorums), options))?;
    cluster.show_output = show_store_output;

    println!("n1 is elected, and a client opens a session. That changes the state, so it goes through the log.");
    cluster.fire(1, Timer::Election).settle();
    cluster.request(1, Request::client(1, Ask::Execute(Command::Open { nonce: 7 }))).settle();

    println!("\nThe client appends x to the key `colors`. n2 and n3 vote for it, but n1 crashes before responding.");
    cluster.request(1, Request::client(2, Ask::Execute(append(0))));
    cluster.deliver(1, 2, "Accept");
    cluster.deliver(1, 3, "Accept");
    cluster.crash(1);

    println!("\nn2 is elected and finds the votes for the command. It may already be chosen, so n2 proposes it again.");
    cluster.fire(3, Timer::Election).settle();
    cluster.fire(2, Timer::Election).settle();

    println!("\nThe client retries the command at n2, with the same session and sequence number.");
    cluster.request(2, Request::client(3, Ask::Execute(append(0)))).settle();

    println!("\nThen the client reads the value.");
    let get = Query::Get { key: b"colors"[..].into() };
    cluster.request(2, Request::client(4, Ask::Read(get.clone()))).settle();

    println!("\nn1 restarts and catches up. All nodes then have the same state, as their digests show:");
    cluster.restart(1);
    cluster.fire(2, Timer::Heartbeat).settle();
    let first_status = cluster.node(1).status();
    for node in [1, 2, 3] {
        let store = cluster.node(node);
        let status = store.status();
        println!("    n{node} has applied {} slots; digest {:016x}", status.applied.0, status.digest);
        assert_eq!((status.applied, status.digest), (first_status.applied, first_status.digest));
        assert_eq!(store.machine().read(&get), Ok(paxos_kv::Found::Value(Some(b"x"[..].into()))));
    }
    println!("\nThe command occupies two slots of the log, but it was executed only once: the value is x, not xx.");
    Ok(())
}

/// Builds a command that appends x, with the given sequence number in the client's session.
fn append(sequence: u64) -> Command {
    let operation = Operation::Append { key: b"colors"[..].into(), suffix: b"x"[..].into() };
    Command::Do { session: SessionId(1), sequence, acknowledged: 0, operation }
}
