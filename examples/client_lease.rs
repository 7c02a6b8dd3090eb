//! A lock that is released automatically when its holder disappears. The holder has a *client lease*, which the leader
//! ends unless the holder keeps renewing it.
//!
//! ```text
//! cargo run --example client_lease
//! ```
//!
//! Clocks differ between nodes, so time can't be part of the replicated state. Instead, only the leader measures time,
//! and it records its decision to end a lease as a command in the log. This is the job of [`Clerk`], the part of each
//! node that isn't replicated. It also responds to clients that are waiting for a change.
//!
//! Look at the end of the run. The first leader decides to end ann's lease, but only one node votes for that command.
//! ann then renews her lease with the next leader. Much later, a third leader finds the old vote and has to propose its
//! value again, so the outdated decision is chosen after all. ann still keeps the lock, because the command carries the
//! ballot of the leader that issued it.
//!
//! To see the bug that this prevents, make `apply` end the lease even when the ballot doesn't match.

use std::time::Duration;

use examples::{Cluster, show_store_output};
use paxos_codec::decode;
use paxos_kv::{
    Ask, Batch, Custom, Found, NodePart, Operation, Options, Outcome, Output, PartEffects, Reply, Request, Service,
    SessionId, StateMachine, Timer,
    process::{Effects, Event, Process},
};
use paxos_messages::{
    Ballot, Vote,
    multi::{Entry, Message, Timer as LogTimer},
};
use paxos_multi::Replica;
use paxos_sim::Invariant;
use serde::{Deserialize, Serialize};

// ANCHOR: machine
/// The replicated state of one lock.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Lock {
    holder: Option<String>,
    /// The number of the latest lease. Every successful `Take` starts a new one.
    lease: u64,
    /// The ballot of the leader that is timing the lease.
    ballot: Option<Ballot>,
}

#[derive(Serialize, Deserialize)]
enum Command {
    /// Takes the lock unless another client holds it.
    Take { name: String },
    /// Records that the leader of `ballot` times the lease from now on.
    Lead { ballot: Ballot },
    /// Ends `lease`, because the leader of `ballot` has seen it expire.
    End { lease: u64, ballot: Ballot },
}

#[derive(Serialize, Deserialize)]
enum Query {
    /// Renews the holder's lease. If that succeeds, the response is the holder's name.
    Renew { name: String },
    /// Waits until the lock's holder differs from `holder`.
    Wait { holder: Option<String> },
}

impl StateMachine for Lock {
    const NAME: &'static str = "lock/1";
    type Command = Command;
    type Query = Query;
    /// The lock's holder after the command.
    type Answer = Option<String>;

    fn apply(&mut self, command: Command) -> Option<String> {
        match command {
            Command::Take { name } if self.holder.as_ref().is_none_or(|holder| *holder == name) => {
                self.lease += 1;
                self.holder = Some(name);
            }
            Command::Take { .. } => {}
            Command::Lead { ballot } => self.ballot = self.ballot.max(Some(ballot)),
            Command::End { lease, ballot } => {
                if self.lease == lease && self.ballot == Some(ballot) {
                    self.holder = None;
                }
            }
        }
        self.holder.clone()
    }

    fn read(&self, _: Query) -> Option<String> {
        self.holder.clone()
    }
}
// ANCHOR_END: machine

// ANCHOR: clerk
/// The part of a node that isn't replicated. It times the lease and responds to queries.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Clerk {
    /// The ballot in which this node leads, if it is the leader.
    leader_ballot: Option<Ballot>,
    /// The lock as of the last applied command.
    last_seen_lock: Lock,
    ticks_since_renewal: u8,
    /// The tokens of the `Wait` queries that have no response yet, each with the holder that its client knows.
    waiting_queries: Vec<(u64, Option<String>)>,
}

const TICK_INTERVAL: Duration = Duration::from_millis(500);
/// The length of a lease in ticks.
const LEASE_TICKS: u8 = 3;
/// How long a query may wait. This is shorter than the timeout after which the client library tries another node.
const WAIT_TIMEOUT: Duration = Duration::from_millis(750);

impl NodePart<Lock> for Clerk {
    fn leads(&mut self, ballot: Option<Ballot>, _: &Lock, out: &mut PartEffects<'_, Lock>) {
        self.leader_ballot = ballot;
        if let Some(ballot) = ballot {
            out.propose(&Command::Lead { ballot });
            out.wake_after(TICK_INTERVAL);
        }
    }

    fn timeout(&mut self, duration: Duration, lock: &Lock, out: &mut PartEffects<'_, Lock>) {
        // Timers are identified by their duration.
        if duration == WAIT_TIMEOUT {
            for (token, _) in self.waiting_queries.drain(..) {
                out.answer(token, &lock.holder);
            }
            return;
        }

        let Some(ballot) = self.leader_ballot else { return };
        out.wake_after(TICK_INTERVAL);
        self.ticks_since_renewal = self.ticks_since_renewal.saturating_add(1);
        if lock.ballot != Some(ballot) {
            out.propose(&Command::Lead { ballot });
        } else if lock.holder.is_some() && self.ticks_since_renewal >= LEASE_TICKS {
            out.propose(&Command::End { lease: lock.lease, ballot });
        }
    }

    fn applied(&mut self, _: &Option<String>, lock: &Lock, out: &mut PartEffects<'_, Lock>) {
        if *lock != self.last_seen_lock {
            // A new holder or leader restarts the lease.
            self.last_seen_lock = lock.clone();
            self.ticks_since_renewal = 0;
        }

        for (token, _) in self.waiting_queries.extract_if(.., |(_, holder)| *holder != lock.holder) {
            out.answer(token, &lock.holder);
        }
    }

    fn asked(&mut self, token: u64, query: Query, is_confirmed: bool, lock: &Lock, out: &mut PartEffects<'_, Lock>) {
        match query {
            Query::Wait { holder } if holder == lock.holder => {
                if self.waiting_queries.is_empty() {
                    out.wake_after(WAIT_TIMEOUT); // only for the first request, because this restarts the timer
                }
                self.waiting_queries.push((token, holder));
            }
            Query::Wait { .. } => out.answer(token, &lock.holder),
            Query::Renew { name } => {
                let is_leader = is_confirmed && lock.ballot == self.leader_ballot;
                let can_renew =
                    is_leader && lock.holder.as_ref() == Some(&name) && self.ticks_since_renewal < LEASE_TICKS;
                if can_renew {
                    self.ticks_since_renewal = 0;
                }
                out.answer(token, &can_renew.then_some(name));
            }
        }
    }
}
// ANCHOR_END: clerk

type Node = Service<Replica<Batch>, Custom<Lock, Clerk>>;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut cluster = Cluster::<Node>::new(|id, quorums| {
        let options = Options { batch_commands: 1, ..Options::default() };
        Service::of(Replica::shipped(id, quorums), options)
    })?;
    cluster.show_message = show_message;
    cluster.show_output = show_output;
    // The leader proposes commands that no client has requested.
    cluster.invariants.retain(|invariant| *invariant != Invariant::Validity);

    let [election, heartbeat] = [LogTimer::Election, LogTimer::Heartbeat].map(Timer::Log);
    let tick = Timer::Own(TICK_INTERVAL);

    println!(
        "n1 is elected, and ann takes the lock (request 1). bob asks n3 to tell him when she loses it (request 2)."
    );
    cluster.fire(1, election).settle();
    cluster.request(1, Request::client(0, Ask::Execute(paxos_kv::Command::Open { nonce: 7 }))).settle();
    cluster.request(1, take_request(1, "ann")?).settle();
    cluster.fire(1, heartbeat).settle(); // the followers learn that ann has the lock
    cluster.request(3, wait_request(2)?);

    // A second request must not restart the timer. Otherwise a steady stream of requests would keep all of them
    // waiting.
    let mut effects = Effects::new();
    cluster.node(3).clone().step(Event::Request(wait_request(8)?), &mut effects);
    assert!(effects.timers.is_empty() && effects.outputs.is_empty());

    println!("\nTime passes. ann renews her lease (request 3).");
    cluster.fire(1, tick).fire(1, tick);
    cluster.request(1, renew_request(3)?).settle();
    println!("\nThe lease expires, so the leader ends it. ann's next renewal (request 4) comes too late, and n3");
    println!("tells bob that the lock is free.");
    cluster.fire(1, tick).fire(1, tick).fire(1, tick).request(1, renew_request(4)?).settle();
    cluster.fire(1, heartbeat).settle();
    assert_eq!(lock_holder(&cluster, 3), None);

    println!(
        "\nann takes the lock again (request 5) but stops renewing. n1 is cut off just as it tries to end her lease."
    );
    cluster.request(1, take_request(5, "ann")?).settle();
    cluster.fire(1, tick).fire(1, tick).request(1, take_request(6, "bob")?);
    cluster.fire(1, tick);
    println!("No other node receives bob's request for the lock (s5) or n1's command to end the lease (s6).");
    cluster.isolate(1);

    println!("\nn2 is elected and records its ballot in the log. ann then renews her lease with n2 (request 7).");
    cluster.fire(3, election).settle();
    cluster.fire(2, election).settle();
    cluster.request(2, renew_request(7)?).settle();

    println!("\nn1 reconnects and n2 crashes. n3 is elected and must propose n1's old command to end the lease.");
    cluster.heal();
    cluster.fire(2, heartbeat).settle();
    cluster.crash(2);
    cluster.fire(1, election).settle();
    cluster.fire(3, election).settle();
    assert_eq!(lock_holder(&cluster, 3).as_deref(), Some("ann"));
    println!("\nThat command is now chosen, but it has no effect because its ballot is outdated. ann keeps the lock.");
    Ok(())
}

/// Builds a request to take the lock. Its token doubles as the command's sequence number in the session.
fn take_request(token: u64, name: &str) -> Result<Request, paxos_kv::Failure> {
    let operation: Operation = Custom::<Lock>::operation(&Command::Take { name: name.into() })?;
    let command = paxos_kv::Command::Do { session: SessionId(1), sequence: token, acknowledged: 0, operation };
    Ok(Request::client(token, Ask::Execute(command)))
}

/// Builds a request to wait until ann no longer holds the lock.
fn wait_request(token: u64) -> Result<Request, paxos_kv::Failure> {
    Ok(Request::client(token, Ask::ReadStale(encode_query(Query::Wait { holder: Some("ann".into()) })?)))
}

/// Builds ann's request to renew her lease.
fn renew_request(token: u64) -> Result<Request, paxos_kv::Failure> {
    Ok(Request::client(token, Ask::Read(encode_query(Query::Renew { name: "ann".into() })?)))
}

fn encode_query(query: Query) -> Result<paxos_kv::Query, paxos_kv::Failure> {
    Custom::<Lock>::query(&query)
}

fn lock_holder(cluster: &Cluster<Node>, node: u8) -> Option<String> {
    cluster.node(node).machine().state().machine().holder.clone()
}

// The log carries commands and responses as opaque bytes. The remaining functions decode them for printing only.

fn show_message(message: &Message<Batch>) -> String {
    match message {
        Message::Accept { value, .. }
        | Message::Learn { value, .. }
        | Message::Promise { accepted: Some(Vote { value, .. }), .. } => {
            message.to_string().replace(&value.to_string(), &show_entry(value))
        }
        _ => message.to_string(),
    }
}

fn show_output(output: &Output) -> String {
    match output {
        Output::Applied { slot, entry } => format!("{slot} is {}", show_entry(entry)),
        Output::Answer {
            token,
            reply:
                Reply::Found(Found::Value(Some(response))) | Reply::Done(Outcome::Found(Found::Value(Some(response)))),
        } => match decode::<Option<String>>(response.as_slice()).expect("the lock's responses can be decoded") {
            Some(name) => format!("replies to request {token}: {name} has the lease"),
            None => format!("replies to request {token}: no lease"),
        },
        _ => show_store_output(output),
    }
}

fn show_entry(entry: &Entry<Batch>) -> String {
    // In this example, each batch contains one command.
    let Entry::Command(batch) = entry else { return entry.to_string() };
    let Some(Ok(paxos_kv::Command::Do { operation: Operation::Custom { command }, .. })) = batch.commands().next()
    else {
        return entry.to_string();
    };

    // A hash of the state machine's name precedes the command.
    let (_, command): (u64, Command) = decode(command).expect("the lock's commands can be decoded");
    match command {
        Command::Take { name } => format!("Take({name})"),
        Command::Lead { ballot } => format!("Lead({ballot})"),
        Command::End { lease, ballot } => format!("End(lease {lease}, {ballot})"),
    }
}
