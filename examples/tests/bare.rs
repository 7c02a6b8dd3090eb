//! Tests the recipes in `docs/src/bare-replica.md` that its example doesn't show, under message loss and crashes.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use examples::Network;
use paxos_multi::{
    Options,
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

// ANCHOR: commands
/// Converts between `Command` and the membership changes that a replica understands.
const MEMBERSHIP_COMMANDS: Commands<Command> = Commands::new(
    |command| if let Command::Members(change) = command { Some(change.clone()) } else { None },
    |change| Command::Members(change.clone()),
);
// ANCHOR_END: commands

/// A replicated log that supports membership changes: Multi-Paxos or Raft.
trait Log: Process<Timer = Timer, Request = Request<Command>, Output = Output<Command>> + Changeable {}
impl<P: Process<Timer = Timer, Request = Request<Command>, Output = Output<Command>> + Changeable> Log for P {}

/// No slots are retained for slow nodes, so they have to catch up from snapshots.
const OPTIONS: Options = Options { window: 8, retain: 0 };

fn multi_paxos_replica(id: NodeId) -> paxos_multi::Replica<Command> {
    let initial_quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    paxos_multi::Replica::new(id, initial_quorums, OPTIONS).changeable(MEMBERSHIP_COMMANDS)
}

fn raft_replica(id: NodeId) -> paxos_raft::Replica<Command> {
    let initial_quorums = Quorums::majority(NodeSet::first(3)).unwrap();
    paxos_raft::Replica::new(id, initial_quorums, OPTIONS).changeable(MEMBERSHIP_COMMANDS)
}

#[test]
fn a_membership_change_survives_serialisation() {
    for text in ["members 1: n1 n2 n4, window 4", "settled below s7"] {
        let command = Command::Members(text.parse().unwrap());
        let mut bytes = Vec::new();
        paxos_codec::encode(&command, &mut bytes).unwrap();
        assert_eq!(paxos_codec::decode::<Command>(&bytes).unwrap(), command);
    }
}

/// The headroom that `bare-replica.md` recommends for each command.
const HEADROOM_BYTES: usize = 128;

/// The encoded length of a message or record. The tests use `()` as the command, which takes no bytes, so this is the
/// overhead. Numbers have a fixed width, so their values don't matter.
fn overhead(value: &impl Serialize) -> usize {
    paxos_codec::encoded_len(value).unwrap()
}

#[test]
fn the_guide_states_the_correct_overhead_per_command() {
    let ballot = Ballot { round: 1, node: NodeId(1) };
    let slot = Slot(0);
    let term = Term(1);
    let value = || Entry::Command(());
    let vote = || Vote { ballot, value: value() };
    let promise = |until| Message::Promise { ballot, from: slot, until, chosen: slot, accepted: Some(vote()) };

    let accept_overhead = overhead(&Message::Accept { ballot, slot, value: value(), chosen: slot });
    let promise_overheads = [Until::Next(slot), Until::Ask(slot), Until::End].map(|until| overhead(&promise(until)));
    let promise_overhead = promise_overheads.into_iter().max().unwrap();
    let append_overhead = overhead(&paxos_raft::Message::AppendEntries {
        term,
        before: Position::ORIGIN,
        entry: Some((term, value())),
        chosen: slot,
        everywhere: slot,
        round: 0,
    });
    let other_overheads = [
        overhead(&Message::Learn { slot, value: value() }),
        overhead(&Record::Accepted(slot, vote())),
        overhead(&Record::Learned(slot, value())),
        overhead(&paxos_raft::Record::Appended(slot, term, value())),
    ];

    assert!(other_overheads.iter().all(|other| *other < accept_overhead), "{other_overheads:?}");
    assert!(accept_overhead < promise_overhead && promise_overhead.max(append_overhead) <= HEADROOM_BYTES);

    let guide = include_str!("../../docs/src/bare-replica.md").replace('\n', " ");
    for statement in [
        format!("an `Accept` adds {accept_overhead} bytes"),
        format!("a `Promise` up to {promise_overhead}, and Raft's `AppendEntries` {append_overhead}."),
        format!("Leave {HEADROOM_BYTES} bytes of headroom"),
        format!("= MAX_PAYLOAD - {HEADROOM_BYTES};"),
        format!("which is {} by default", Options::default().window),
    ] {
        assert!(guide.contains(&statement), "the page should say: {statement}");
    }
}

#[test]
fn the_headroom_of_each_command_covers_joined_messages_and_records() {
    let ballot = Ballot { round: 1, node: NodeId(1) };
    let slot = Slot(0);
    let term = Term(1);

    for command_count in 1..=usize::try_from(Options::default().window).unwrap() {
        let proposals = Proposals::new(slot, ballot, vec![Entry::Command(()); command_count]).unwrap();
        let entries = Arc::new(vec![(term, Entry::Command(())); command_count]);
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

        assert!(
            overheads.iter().all(|bytes| *bytes <= command_count * HEADROOM_BYTES),
            "{command_count} commands: {overheads:?}"
        );
    }
}

#[test]
fn following_a_goal_replaces_a_node() {
    for seed in 0..20 {
        replace_a_node(Network::new(NodeSet::first(4), multi_paxos_replica, seed));
        replace_a_node(Network::new(NodeSet::first(4), raft_replica, seed));
    }
}

// ANCHOR: members
/// Returns the command for the next step towards `goal`, if `replica` should propose one now. `Ok(None)` means that the
/// goal has been reached. After an error such as `InProgress` or `Behind`, wait and retry. A follower rejects the
/// command.
fn next_step(replica: &impl Changeable, goal: &Goal) -> Result<Option<Command>, Objection> {
    let report = replica.report().expect("the replica is changeable");
    goal.check(&report.configuration)?;
    let Some(members) = goal.next(&report.configuration)? else { return Ok(None) };
    report.check(&members)?;
    Ok(Some(Command::Members(Change::To(members))))
}

/// The goal of replacing n1 with n4. Your network layer can look up n4's address in each replica's `configuration()`.
fn n4_replaces_n1() -> Goal {
    Goal { joins: Some((NodeId(4), "host4:7001".into())), leaves: Some(NodeId(1)), ..Goal::default() }
}
// ANCHOR_END: members

/// Replaces n1 with n4, and checks that n4 then forms a quorum with n3.
fn replace_a_node<P: Log>(mut network: Network<P>) {
    network.loss_rate = 0.1;
    network.duplication_rate = 0.1;

    let is_goal_reached = (0..300).any(|_| {
        network.run(50);
        NodeSet::first(4).iter().any(|id| {
            let step = next_step(network.node(id).unwrap(), &n4_replaces_n1());
            if let Ok(Some(command)) = &step {
                network.request(id, Request::Propose(command.clone()));
            }
            step == Ok(None)
        })
    });
    assert!(is_goal_reached);

    network.crash(NodeId(1));
    network.crash(NodeId(2));
    let is_append_at_n4 = |(id, output): &(_, _)| {
        *id == NodeId(4) && matches!(output, Output::Chosen { value: Entry::Command(Command::Append(_)), .. })
    };
    assert!((0..300).any(|_| {
        for id in [3, 4] {
            network.request(NodeId(id), Request::Propose(Command::Append(7)));
        }
        network.run(50).iter().any(is_append_at_n4)
    }));
}

/// An application's state, which survives crashes.
#[derive(Clone, Debug, PartialEq)]
struct Database {
    /// The first slot that hasn't been applied to the state.
    next_slot: Slot,
    numbers: Vec<u64>,
}

#[test]
fn a_durable_database_needs_only_a_one_byte_snapshot() {
    for (name, copies) in [
        ("multi", (0..30).map(|seed| replicate_databases(multi_paxos_replica, seed)).sum::<u32>()),
        ("raft", (0..30).map(|seed| replicate_databases(raft_replica, seed)).sum()),
    ] {
        assert!(copies >= 10, "{name}: only {copies} databases were copied");
    }
}

/// Runs three nodes that apply the log to their own databases, and checks that all three end up with the same numbers.
/// Snapshots hold no data, so a node that needs one to catch up copies a peer's database instead. Returns the number of
/// copies.
fn replicate_databases<P: Log>(make_replica: fn(NodeId) -> P, seed: u64) -> u32 {
    let all_nodes = NodeSet::first(3);
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut copies = 0;
    let mut network = Network::new(all_nodes, make_replica, seed);
    let mut databases: BTreeMap<_, _> =
        all_nodes.iter().map(|id| (id, Database { next_slot: Slot(0), numbers: Vec::new() })).collect();
    // The outputs that a node hasn't handled yet because it is waiting for a copy.
    let mut pending_outputs: BTreeMap<_, _> = all_nodes.iter().map(|id| (id, VecDeque::new())).collect();

    for step in 0..400 {
        // Faults stop after 200 steps, and new commands after 300.
        let node = NodeId(rng.random_range(1..=3));
        network.loss_rate = if step < 200 { 0.1 } else { 0.0 };
        match rng.random_range(0..30) {
            0 if step < 200 => {
                network.crash(node);
                pending_outputs.insert(node, VecDeque::new());
            }
            1 => network.checkpoint(node),
            roll if roll < 5 || step >= 200 => network.start(node),
            _ => {}
        }

        if step < 300 {
            for id in all_nodes.iter() {
                network.request(id, Request::Propose(Command::Append(step)));
            }
        }
        for (id, output) in network.run(30) {
            pending_outputs.get_mut(&id).unwrap().push_back(output);
        }

        // Apply the outputs to the databases.
        for (id, outputs) in &mut pending_outputs {
            while let Some(output) = outputs.front() {
                let mut database = databases[id].clone();
                match output {
                    Output::Chosen { slot, value } if *slot >= database.next_slot => {
                        assert_eq!(database.next_slot, *slot, "the database of {id} has a gap");
                        if let Entry::Command(Command::Append(number)) = value {
                            database.numbers.push(*number);
                        }
                        database.next_slot = slot.next();
                        if slot.0 % 5 == 0 {
                            network.request(*id, Request::Compact { upto: slot.next(), state: vec![0].into() });
                        }
                    }
                    Output::Installed { upto, .. } if database.next_slot < *upto => {
                        let mut running_peers = databases.iter().filter(|(peer, _)| network.node(**peer).is_some());
                        let Some((_, copy)) = running_peers.find(|(_, copy)| copy.next_slot >= *upto) else { break };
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

    let first_database = &databases[&NodeId(1)];
    assert!(
        first_database.numbers.contains(&299) && databases.values().all(|other| other == first_database),
        "seed {seed}: {databases:?}"
    );
    copies
}
