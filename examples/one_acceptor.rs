//! Sends messages to a single acceptor and prints its replies. The acceptor is the role that makes promises and casts
//! votes. It stores both on disk, and the safety of Paxos depends on that.
//!
//! ```text
//! cargo run --example one_acceptor
//! ```
//!
//! Look for three things:
//!
//! - The acceptor refuses any ballot lower than its promise, no matter which proposer asks.
//! - A vote is also a promise.
//! - The output shows a record before each new promise and each new vote. That record must be on disk before the reply
//!   is sent. A refusal doesn't promise anything, so it is sent immediately.
//!
//! To see what can go wrong, drop the last record by replaying `&log[..2]` instead of `&log`. The restarted acceptor
//! has then forgotten its last promise, so it would vote in a ballot that it promised another proposer to refuse.

use std::fmt::Display;

use paxos_acceptor::single::Acceptor;
use paxos_messages::{
    Ballot, Vote,
    single::{Effects, Event, Message, Record},
};
use paxos_process::{NodeId, Process};

/// The round 1 ballots of three proposers. Ties between rounds are broken by proposer, so `FIRST < SECOND < THIRD`.
const FIRST: Ballot = Ballot { round: 1, node: NodeId(1) };
const SECOND: Ballot = Ballot { round: 1, node: NodeId(2) };
const THIRD: Ballot = Ballot { round: 1, node: NodeId(3) };

fn main() {
    let mut acceptor = Acceptor::new();
    let mut log = Vec::new();

    println!("The acceptor hasn't made any promise yet, so it promises the first ballot that it sees.");
    let reply = send(&mut acceptor, &mut log, Message::Prepare { ballot: SECOND });
    assert_eq!(reply, Message::Promise { ballot: SECOND, accepted: None });

    println!("A lower ballot arrives late, and the acceptor refuses it.");
    let reply = send(&mut acceptor, &mut log, Message::Prepare { ballot: FIRST });
    assert!(matches!(reply, Message::Refused { promised: SECOND, .. }));

    println!("The proposer of the promised ballot asks for a vote.");
    let reply = send(&mut acceptor, &mut log, Message::Accept { ballot: SECOND, value: "blue" });
    assert_eq!(reply, Message::Accepted { ballot: SECOND, value: "blue" });

    println!("A duplicate of that message arrives. The acceptor sends the same reply and writes nothing new.");
    let second_reply = send(&mut acceptor, &mut log, Message::Accept { ballot: SECOND, value: "blue" });
    assert_eq!((second_reply, log.len()), (reply, 2));

    println!("The acceptor promises a higher ballot and reports its vote, because blue may already be chosen.");
    let reply = send(&mut acceptor, &mut log, Message::Prepare { ballot: THIRD });
    assert_eq!(reply, Message::Promise { ballot: THIRD, accepted: Some(Vote { ballot: SECOND, value: "blue" }) });

    println!("The acceptor crashes. After restarting, it replays the records on its disk and has the same state.");
    let mut restarted = Acceptor::new();
    for record in &log {
        restarted.replay(record.clone());
    }
    show_state(&restarted);
    assert_eq!(restarted, acceptor);

    println!("It remembers promising b1.3, so it now refuses the same Accept for b1.2 that it voted for earlier.");
    let reply = send(&mut restarted, &mut log, Message::Accept { ballot: SECOND, value: "blue" });
    assert!(matches!(reply, Message::Refused { promised: THIRD, .. }));

    println!(
        "A checkpoint can replace the whole log: these {} records restore the same state.",
        restarted.checkpoint().len()
    );
    println!("    disk     {}", format_records(&restarted.checkpoint()));
}

/// Sends a message to the acceptor, writes its records to `log`, and returns its reply.
fn send(
    acceptor: &mut Acceptor<&'static str>,
    log: &mut Vec<Record<&'static str>>,
    request: Message<&'static str>,
) -> Message<&'static str> {
    println!("    {:<8} {request}", request.phase().name());
    let mut out = Effects::new();
    acceptor.step(Event::Receive { from: NodeId(9), message: request }, &mut out);

    if !out.records.is_empty() {
        println!("    disk     {}", format_records(&out.records));
    }
    log.append(&mut out.records); // a real driver waits here until the records are on disk

    let timing = if out.sends.is_empty() { "sent once the records are on disk" } else { "sent immediately" };
    let reply =
        out.sends.into_iter().chain(out.sends_after_sync).next().expect("the acceptor replies to every message");
    println!("    {:<8} {}    ({timing})", reply.message.phase().name(), reply.message);
    show_state(acceptor);
    reply.message
}

fn show_state(acceptor: &Acceptor<&'static str>) {
    let promised = acceptor.promised().map_or_else(|| "nothing".to_owned(), |ballot| ballot.to_string());
    let accepted =
        acceptor.accepted().map_or_else(|| "nothing".to_owned(), |vote| format!("{} in {}", vote.value, vote.ballot));
    println!("    state    promised {promised}, accepted {accepted}\n");
}

fn format_records(records: &[impl Display]) -> String {
    records.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
