//! Tests the recipes in `docs/src/bare-replica.md` that its example doesn't show, under message loss and crashes.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use examples::Network;
use paxos_multi::{
    Options, Tunable, Tuning,
    members::{Change, Changeable, Commands, Goal, Objection},
    messages::{
        Ballot, Slot, Vote,
        multi::{Entry, Message, Output, Proposals, Record, Request, Timer, Until},
    },
    process::{NodeId, NodeSet, Process},
    quorums::Quorums,
};
use paxos_raft::{Position, Term};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Command {
    Append(u64),
    Members(Change),
}

const CHANGES: Commands<Command> = Commands::new(
    |command| if let Command::Members(change) = command { Some(change.clone()) } else { None },
    |change| Command::Members(change.clone()),
);

trait Log: Process<Timer = Timer, Request = Request<Command>, Output = Output<Command>> + Changeable {}
impl<P: Process<Timer = Timer, Request = Request<Command>, Output = Output<Command>> + Changeable> Log for P {}

/// No slots are retained for slow nodes, so they have to catch up from snapshots.
const OPTIONS: Options = Options { window: 8, retain: 0 };

fn multi(id: NodeId) -> paxos_multi::Replica<Command> {
    let first_members = Quorums::majority(NodeSet::first(3)).unwrap();
    paxos_multi::Replica::new(id, first_members, OPTIONS).tuned(Tuning::SHIPPED).changeable(CHANGES)
}

fn raft(id: NodeId) -> paxos_raft::Replica<Command> {
    let first_members = Quorums::majority(NodeSet::first(3)).unwrap();
    paxos_raft::Replica::new(id, first_members, OPTIONS).tuned(Tuning::SHIPPED).changeable(CHANGES)
}

#[test]
fn a_change_is_a_command_with_serde() {
    for text in ["members 1: n1 n2 n4, window 4", "settled below s7"] {
        let (command, mut bytes) = (Command::Members(text.parse().unwrap()), Vec::new());
        paxos_codec::encode(&command, &mut bytes).unwrap();
        assert_eq!(paxos_codec::decode::<Command>(&bytes).unwrap(), command);
    }
}

/// The headroom that the page recommends for each command.
const HEADROOM: usize = 128;

/// The encoded length of a message or record. The tests use `()` as the command, which takes no bytes, so this is the
/// overhead. Numbers have a fixed width, so their values don't matter.
fn overhead(value: &impl Serialize) -> usize {
    paxos_codec::encoded_len(value).unwrap()
}

#[test]
fn the_page_states_the_overhead_around_one_command() {
    let ballot = Ballot { round: 1, node: NodeId(1) };
    let slot = Slot(0);
    let term = Term(1);
    let value = || Entry::Command(());
    let vote = || Vote { ballot, value: value() };
    let promise = |until| Message::Promise { ballot, from: slot, until, chosen: slot, accepted: Some(vote()) };

    let accept = overhead(&Message::Accept { ballot, slot, value: value(), chosen: slot });
    let promises = [Until::Next(slot), Until::Ask(slot), Until::End].map(|until| overhead(&promise(until)));
    let promise = promises.into_iter().max().unwrap();
    let append = overhead(&paxos_raft::Message::AppendEntries {
        term,
        before: Position::ORIGIN,
        entry: Some((term, value())),
        chosen: slot,
        everywhere: slot,
        round: 0,
    });
    let others = [
        overhead(&Message::Learn { slot, value: value() }),
        overhead(&Record::Accepted(slot, vote())),
        overhead(&Record::Learned(slot, value())),
        overhead(&paxos_raft::Record::Appended(slot, term, value())),
    ];
    assert!(others.iter().all(|other| *other < accept), "{others:?}");
    assert!(accept < promise && promise.max(append) <= HEADROOM);

    let page = include_str!("../../docs/src/bare-replica.md").replace('\n', " ");
    for statement in [
        format!("an `Accept` adds {accept} bytes"),
        format!("a `Promise` up to {promise}, and Raft's `AppendEntries` {append}."),
        format!("Leave {HEADROOM} bytes of headroom"),
        format!("= MAX_PAYLOAD - {HEADROOM};"),
        format!("which is {} by default", Options::default().window),
    ] {
        assert!(page.contains(&statement), "the page should say: {statement}");
    }
}

#[test]
fn the_headroom_of_each_command_covers_joined_messages_and_records() {
    let ballot = Ballot { round: 1, node: NodeId(1) };
    let slot = Slot(0);
    let term = Term(1);
    for commands in 1..=usize::try_from(Options::default().window).unwrap() {
        let proposals = Proposals::new(slot, ballot, vec![Entry::Command(()); commands]).unwrap();
        let entries = Arc::new(vec![(term, Entry::Command(())); commands]);
        let overheads = [
            overhead(&Message::AcceptAll { proposals: proposals.clone(), chosen: slot }),
            overhead(&Record::AcceptedAll(proposals)),
            overhead(&paxos_raft::Message::AppendAll {
                term,
                before: Position::ORIGIN,
                entries: Arc::clone(&entries),
                chosen: slot,
                everywhere: slot,
                round: 0,
            }),
            overhead(&paxos_raft::Record::AppendedAll(slot, entries)),
        ];
        assert!(overheads.iter().all(|bytes| *bytes <= commands * HEADROOM), "{commands} commands: {overheads:?}");
    }
}

#[test]
fn a_goal_replaces_a_node() {
    for seed in 0..20 {
        replace_a_node(Network::new(NodeSet::first(4), multi, seed));
        replace_a_node(Network::new(NodeSet::first(4), raft, seed));
    }
}

// ANCHOR: members
/// Returns the command for the next step towards `goal`, if `replica` should propose one now. `Ok(None)` means that the
/// goal has been reached. After an objection such as `InProgress` or `Behind`, wait and try again. A follower rejects
/// the command.
fn next_step(replica: &impl Changeable, goal: &Goal) -> Result<Option<Command>, Objection> {
    let report = replica.report().expect("the replica is changeable");
    goal.check(&report.configuration)?;
    let Some(members) = goal.next(&report.configuration)? else { return Ok(None) };
    report.check(&members)?;
    Ok(Some(Command::Members(Change::To(members))))
}

/// Your network layer can look up n4's address in each replica's `configuration()`.
fn n4_replaces_n1() -> Goal {
    Goal { joins: Some((NodeId(4), "host4:7001".into())), leaves: Some(NodeId(1)), ..Goal::default() }
}
// ANCHOR_END: members

/// n4 replaces n1 and then forms a quorum with n3.
fn replace_a_node<P: Log>(mut network: Network<P>) {
    (network.loss, network.repetition) = (0.1, 0.1);
    let is_reached = (0..300).any(|_| {
        network.run(50);
        NodeSet::first(4).iter().any(|id| {
            let step = next_step(network.node(id).unwrap(), &n4_replaces_n1());
            if let Ok(Some(command)) = &step {
                network.request(id, Request::Propose(command.clone()));
            }
            step == Ok(None)
        })
    });
    assert!(is_reached);
    network.crash(NodeId(1));
    network.crash(NodeId(2));
    let is_new = |(id, output): &(_, _)| {
        *id == NodeId(4) && matches!(output, Output::Chosen { value: Entry::Command(Command::Append(_)), .. })
    };
    assert!((0..300).any(|_| {
        [3, 4].into_iter().for_each(|id| network.request(NodeId(id), Request::Propose(Command::Append(7))));
        network.run(50).iter().any(is_new)
    }));
}

/// An application's state, which survives crashes.
#[derive(Clone, Debug, PartialEq)]
struct Database {
    /// The first slot that hasn't been applied to the state.
    next: Slot,
    numbers: Vec<u64>,
}

#[test]
fn a_database_needs_only_one_byte_as_its_snapshot() {
    for (name, copies) in [
        ("multi", (0..30).map(|seed| keep_databases(multi, seed)).sum::<u32>()),
        ("raft", (0..30).map(|seed| keep_databases(raft, seed)).sum()),
    ] {
        assert!(10 <= copies, "{name}: only {copies} databases were copied");
    }
}

/// Checks that all three databases end up with the same numbers. Returns how many times a node copied a peer's
/// database.
fn keep_databases<P: Log>(make: fn(NodeId) -> P, seed: u64) -> u32 {
    let (all, mut rng, mut copies) = (NodeSet::first(3), ChaCha8Rng::seed_from_u64(seed), 0);
    let mut network = Network::new(all, make, seed);
    let mut databases: BTreeMap<_, _> =
        all.iter().map(|id| (id, Database { next: Slot(0), numbers: Vec::new() })).collect();
    // The outputs that a node hasn't handled yet because it is waiting for a copy.
    let mut waiting: BTreeMap<_, _> = all.iter().map(|id| (id, VecDeque::new())).collect();
    for step in 0..400 {
        let node = NodeId(rng.random_range(1..=3));
        network.loss = if step < 200 { 0.1 } else { 0.0 };
        match rng.random_range(0..30) {
            0 if step < 200 => {
                network.crash(node);
                waiting.insert(node, VecDeque::new());
            }
            1 => network.checkpoint(node),
            number if number < 5 || 200 <= step => network.start(node),
            _ => {}
        }
        for id in all.iter().filter(|_| step < 300) {
            network.request(id, Request::Propose(Command::Append(step)));
        }
        for (id, output) in network.run(30) {
            waiting.get_mut(&id).unwrap().push_back(output);
        }
        for (id, outputs) in &mut waiting {
            while let Some(output) = outputs.front() {
                let mut database = databases[id].clone();
                match output {
                    Output::Chosen { slot, value } if database.next <= *slot => {
                        assert_eq!(database.next, *slot, "the database of {id} has a gap");
                        if let Entry::Command(Command::Append(number)) = value {
                            database.numbers.push(*number);
                        }
                        database.next = slot.next();
                        if slot.0 % 5 == 0 {
                            network.request(*id, Request::Compact { upto: slot.next(), state: vec![0].into() });
                        }
                    }
                    Output::Installed { upto, .. } if database.next < *upto => {
                        let mut peers = databases.iter().filter(|(peer, _)| network.node(**peer).is_some());
                        let Some((_, copy)) = peers.find(|(_, copy)| *upto <= copy.next) else { break };
                        database = copy.clone();
                        copies += 1;
                    }
                    _ => {}
                }
                databases.insert(*id, database);
                outputs.pop_front();
            }
        }
    }
    let first = &databases[&NodeId(1)];
    assert!(
        first.numbers.contains(&299) && databases.values().all(|other| other == first),
        "seed {seed}: {databases:?}"
    );
    copies
}
