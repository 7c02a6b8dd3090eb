//! Tests of membership changes: random runs with every kind of fault, and specific tests for the rare cases that those
//! runs don't check.
//!
//! A change first goes through a *joint phase*, which needs quorums of both the old and the new voters, and ends with a
//! *final entry*. The command `members 1: n2 n3` is change number 1, and makes n2 and n3 the voters.

use paxos_raft::{
    Options, Record, Replica, Term, Tunable as _, Tuning,
    members::{Changeable, Commands, Configuration},
    messages::{
        Slot,
        multi::{Entry, Output, Request, SnapshotPart, Timer},
    },
    process::{Effects, Event, NodeId, NodeSet, Process},
    quorums::Quorums,
};
use paxos_sim::{Bounds, Choice, Disk, Invariant, Loopback, Random, Setting, World};

type Cluster = World<Replica<String>>;

const ALL_NODES: NodeSet = NodeSet::first(6);
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);

/// Creates six nodes, the first `initial_count` of which are the initial members. They don't retain any slots that a
/// snapshot covers.
fn new_cluster(initial_count: u8, with_leases: bool, disk: Disk) -> Cluster {
    let [quorums, initial_quorums] =
        [ALL_NODES, NodeSet::first(initial_count)].map(|nodes| Quorums::majority(nodes).unwrap());
    let new_replica = |id| {
        Replica::new(id, initial_quorums, Options { retain: 0, ..Options::default() })
            .tuned(Tuning::NONE)
            .leased(with_leases)
    };

    // A leader that loses its reply to itself wouldn't count its own log until its next entry.
    let loopback = Loopback::AtOnce;
    World::new(Setting { quorums, disk, loopback }, |id| new_replica(id).changeable(Commands::text()))
}

fn newest_configuration(world: &Cluster, id: NodeId) -> &Configuration {
    world.process(id).configuration().unwrap()
}

/// Returns the command for a change that can follow `current`. `random_bits` selects its voters, learners and quorums.
fn random_change(current: &Configuration, random_bits: u64) -> String {
    let available = ALL_NODES.difference(current.removed);
    // Selects each available node whose ID is the index of a set bit.
    let select_nodes = |mask: u64| available.iter().filter(|id| mask >> id.0 & 1 == 1).collect::<NodeSet>();

    let mut next_members = current.members.clone();
    let voters = select_nodes(random_bits);
    let voter_count = voters.len() as u8;

    // Bit 0 selects flexible quorums, and bits 24 to 31 their sizes. Without any voters, keep the current quorums.
    let phase1_size = 1 + (random_bits >> 24) as u8 % voter_count.max(1);
    let phase2_size = voter_count + 1 - phase1_size;
    let flexible = Quorums::flexible(voters, phase1_size, phase2_size).ok().filter(|_| random_bits & 1 == 1);
    next_members.quorums = flexible.or(Quorums::majority(voters).ok()).unwrap_or(next_members.quorums);

    next_members.learners = select_nodes(random_bits >> 8 | random_bits >> 16).difference(next_members.voters());
    next_members.number += 1;
    next_members.to_string()
}

/// Returns the leader if the cluster has converged: its last change is complete, and all members have committed its
/// whole log.
fn converged_leader(world: &Cluster) -> Option<NodeId> {
    let leader = ALL_NODES.iter().max_by_key(|id| (world.process(*id).serves(), world.process(*id).term()))?;
    let configuration = newest_configuration(world, leader);
    let log_end = world.process(leader).log().end();
    let is_caught_up = |id| world.process(id).chosen() == log_end && newest_configuration(world, id) == configuration;

    let is_change_complete = configuration.old.is_none();
    let has_converged =
        world.process(leader).serves() && is_change_complete && configuration.nodes().iter().all(is_caught_up);
    has_converged.then_some(leader)
}

#[test]
fn random_changes_are_safe_and_complete_once_faults_stop() {
    let seed_count = if std::env::var_os("PAXOS_FULL").is_some() { 600 } else { 150 };
    let faults = Bounds { fires: 400, duplicates: 50, drops: 50, cuts: 60, ..Bounds::requests(Vec::new()) };
    let faults = Bounds { crashes: 8, may_crash: ALL_NODES, ..faults };

    let mut changes = 0;
    let mut removals = 0;
    let mut snapshots = 0;
    let mut reads = 0;
    let mut bookmarked_entries = 0;

    for seed in 0..seed_count {
        let mut world = new_cluster(1 + (seed % 4) as u8, false, Disk::Manual);
        let mut random = Random::new(seed).ticking();
        let mut choices = Vec::new();
        let mut outputs = Vec::new();
        let mut random_bits = seed;
        let blank_replica = world.process(NodeId(6)).clone();
        // An old copy of some node, which is replaced only every seventh round.
        let mut stale_replica = blank_replica.clone();

        for round in 0..60 {
            // Give each node a random request, and then run with faults.
            for id in ALL_NODES {
                // Knuth's linear congruential generator.
                random_bits = random_bits.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                // The top four bits select the kind of request.
                let request = match random_bits >> 60 {
                    0..=4 => Request::Propose(random_change(newest_configuration(&world, id), random_bits >> 24)),
                    5..=7 => Request::Propose(format!("c{round}")),
                    8..=10 => Request::Read(round * 8 + u64::from(id.0)),
                    11..=13 => Request::Compact { upto: world.process(id).chosen(), state: vec![0].into() },
                    14 if round % 4 == 0 => Request::Campaign,
                    _ => Request::Transfer(NodeId(1 + (round % 24) as u8)),
                };
                let _ = world.try_apply(&Choice::Request(id, request), &mut outputs); // the node may be down
            }
            let tally = random.run(&mut world, &faults, &Invariant::ALL, 30, &mut choices, &mut outputs);
            assert_eq!(tally.violated, None, "seed {seed}");

            // A checkpoint must restore the configuration. It must also be safe to start with any node's bookmark,
            // which is its saved commit position.
            let id = NodeId(1 + (round % 6) as u8);
            let mut restarted = blank_replica.clone();
            for record in world.process(id).checkpoint() {
                restarted.replay(record);
            }
            assert_eq!(
                restarted.configuration(),
                Some(newest_configuration(&world, id)),
                "seed {seed}: a checkpoint of {id}"
            );

            for other in ALL_NODES {
                bookmarked_entries += start_with_bookmark(restarted.clone(), world.process(other), seed);
                bookmarked_entries += start_with_bookmark(stale_replica.clone(), world.process(other), seed);
            }
            if round % 7 == 0 {
                stale_replica = restarted;
            }
        }

        // Once the faults stop, the cluster must converge.
        random.heal(
            &mut world,
            |world| converged_leader(world).is_some(),
            &Invariant::ALL,
            20_000,
            &mut choices,
            &mut outputs,
        );
        assert_eq!(world.violated(&Invariant::ALL), None, "seed {seed}");

        let leader = converged_leader(&world).unwrap_or_else(|| panic!("seed {seed}: no progress"));
        let final_configuration = newest_configuration(&world, leader);
        changes += final_configuration.members.number;
        removals += final_configuration.removed.len() as u64;
        snapshots += outputs.iter().filter(|(_, output)| matches!(output, Output::Installed { .. })).count() as u64;
        reads += outputs.iter().filter(|(_, output)| matches!(output, Output::Readable(_))).count() as u64;
    }

    // Make sure that the runs have exercised each feature.
    let counts = [changes, removals, snapshots, reads, bookmarked_entries];
    assert!(
        counts.iter().all(|count| *count >= seed_count),
        "too few changes, removals, snapshots, reads or bookmarks: {counts:?}"
    );
}

/// Starts `restarted` with the bookmark of `source`, and checks that it commits only entries that `source` knows to be
/// committed. A bookmark isn't synced with the log, so it can be older or newer than the log. Returns the number of
/// delivered entries.
fn start_with_bookmark(restarted: Replica<String>, source: &Replica<String>, seed: u64) -> u64 {
    let committed_before = restarted.chosen();
    let mut out = Effects::new();
    let mut restarted = restarted.with_bookmark(source.bookmark().unwrap());
    restarted.step(Event::Start, &mut out);

    let delivered_count = out.outputs.iter().filter(|output| matches!(output, Output::Chosen { .. })).count() as u64;
    assert_eq!(committed_before.0 + delivered_count, restarted.chosen().0, "seed {seed}");

    if delivered_count > 0 {
        for slot in (committed_before.max(source.log().first()).0..restarted.chosen().0).map(Slot) {
            assert_eq!(restarted.log().entry(slot), source.log().entry(slot), "seed {seed}");
        }
        let [restarted_state, source_state] =
            [&restarted, source].map(|replica| (replica.bookmark(), replica.report().unwrap().configuration));
        assert_eq!(restarted_state, source_state, "seed {seed}");
    }
    delivered_count
}

/// Applies a choice, delivers all resulting messages and checks the invariants.
fn apply_and_deliver(world: &mut Cluster, choice: &Choice<Timer, Request<String>>) {
    world.apply(choice, &mut ());
    world.stabilize(&mut ());
    assert_eq!(world.violated(&Invariant::ALL), None);
}

fn propose_on_n1(command: &str) -> Choice<Timer, Request<String>> {
    Choice::Request(N1, Request::Propose(command.into()))
}

/// In the joint phase, n2 needs n1's vote but its log is too short to get it, so n1 must lead once more.
#[test]
fn a_removed_node_campaigns_while_only_it_has_the_final_entry() {
    let mut world = new_cluster(1, false, Disk::AtOnce);
    apply_and_deliver(&mut world, &Choice::Request(N1, Request::Campaign));

    // Replace n1 with n2, and stop as soon as n1 has appended the final entry.
    world.apply(&propose_on_n1("members 1: n2"), &mut ());
    while newest_configuration(&world, N1).old.is_some() {
        world.apply(&Choice::Deliver(0), &mut ());
    }

    // Lose that entry on its way to n2, and restart n1.
    world.set_links(|from, to| from == to);
    for _ in 0..world.network().len() {
        world.apply(&Choice::Drop(0), &mut ());
    }
    for choice in [Choice::Crash(N1), Choice::Restart(N1)] {
        apply_and_deliver(&mut world, &choice);
    }
    world.set_links(|_, _| true);

    apply_and_deliver(&mut world, &Choice::Fire(N2, Timer::Election));
    assert_eq!(world.process(N2).leads(), None);

    apply_and_deliver(&mut world, &Choice::Fire(N1, Timer::Election));
    assert!(world.process(N2).serves());
}

#[test]
fn a_node_that_missed_its_removal_learns_that_it_may_stop() {
    let mut world = new_cluster(3, false, Disk::AtOnce);
    let quorum_check = Choice::Fire(N1, Timer::Election);
    for choice in [Choice::Request(N1, Request::Campaign), Choice::Crash(N3), propose_on_n1("members 1: n1 n2")] {
        apply_and_deliver(&mut world, &choice);
    }

    // The leader stops replicating to n3, which doesn't reply.
    for choice in [&quorum_check, &Choice::Fire(N1, Timer::Heartbeat), &quorum_check] {
        apply_and_deliver(&mut world, choice);
    }
    assert_eq!(world.process(N1).report().unwrap().progress.into_keys().collect::<Vec<_>>(), [N2]);

    apply_and_deliver(&mut world, &Choice::Restart(N3));
    apply_and_deliver(&mut world, &Choice::Fire(N3, Timer::Election));
    assert_eq!(world.process(N3).report().unwrap().configuration.may_stop(), NodeSet::only(N3));
}

#[test]
fn a_read_in_the_joint_phase_needs_both_quorums() {
    for crashed in [N2, N3] {
        let mut world = new_cluster(2, false, Disk::AtOnce);
        for choice in [Choice::Request(N1, Request::Campaign), Choice::Crash(crashed), propose_on_n1("members 1: n3")] {
            apply_and_deliver(&mut world, &choice);
        }

        let mut outputs = Vec::new();
        world.apply(&Choice::Request(N1, Request::Read(1)), &mut outputs);
        world.stabilize(&mut outputs);
        assert_eq!(outputs, [], "without {crashed}");
    }
}

#[test]
fn a_conflicting_snapshot_reverts_a_later_change() {
    let mut replica = new_cluster(3, false, Disk::AtOnce).process(N1).clone();
    let entries = [Entry::Noop, Entry::Command("members 1: n1".into())].map(|entry| (Term(1), entry));
    replica.replay(Record::Term(Term(2)));
    replica.replay(Record::AppendedAll(Slot(0), entries.to_vec().into()));
    assert_eq!(replica.configuration().unwrap().members.number, 1);

    let part = SnapshotPart { upto: Slot(1), offset: 0, total: 1, part: vec![0].into() };
    replica.replay(Record::Snapshot(Term(2), part));
    assert_eq!(replica.configuration().unwrap().members.number, 0);
}

/// n1 holds a lease from the old voters, which consist only of n1 itself. After the change, it can't serve a read
/// without n2.
#[test]
fn a_membership_change_ends_the_lease() {
    let mut world = new_cluster(1, true, Disk::AtOnce);
    let heartbeat = Choice::Fire(N1, Timer::Heartbeat);
    for choice in [&Choice::Fire(N1, Timer::Election), &heartbeat, &heartbeat, &Choice::Crash(N2)] {
        apply_and_deliver(&mut world, choice);
    }

    let mut outputs = Vec::new();
    let read_before_change = Choice::Request(N1, Request::Read(1));
    let read_after_change = Choice::Request(N1, Request::Read(2));
    for choice in [read_before_change, propose_on_n1("members 1: n2"), read_after_change] {
        world.apply(&choice, &mut outputs);
    }
    assert_eq!(outputs, [(N1, Output::Readable(1))]);
}

/// Even a lagging follower's rejection confirms a lease. If the follower forgot the term in a crash, a delayed
/// `TimeoutNow` would make it stop waiting for that lease.
#[test]
fn with_leases_a_follower_replies_only_once_its_term_is_durable() {
    use paxos_raft::{Effects, Event, Message, Position, Term, messages::Slot};

    let mut follower = Replica::<String>::new(N2, Quorums::majority(ALL_NODES).unwrap(), Options::default())
        .tuned(Tuning::NONE)
        .leased(true);
    let term = Term(2);
    let before = Position { term: Term(1), end: Slot(3) };
    let message = Message::AppendEntries { term, before, entry: None, chosen: Slot(0), everywhere: Slot(0), round: 1 };

    let mut out = Effects::new();
    follower.step(Event::Receive { from: N1, message }, &mut out);
    assert!(out.sends.is_empty() && matches!(out.sends_after_sync[0].message, Message::Behind { .. }), "{out:?}");
}
