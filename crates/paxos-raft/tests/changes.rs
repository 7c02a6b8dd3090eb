//! Changes of members: random runs with all faults, and the rare cases that they do not judge.

use paxos_raft::{
    Options, Record, Replica, Term,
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

const ALL: NodeSet = NodeSet::first(6);
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);

/// Six nodes, of which `first` are the first members. They keep no slots that a snapshot covers.
fn cluster(first: u8, leased: bool, disk: Disk) -> Cluster {
    let [quorums, first] = [ALL, NodeSet::first(first)].map(|nodes| Quorums::majority(nodes).unwrap());
    let replica = |id| Replica::new(id, first, Options { retain: 0, ..Options::default() }).leased(leased);
    let loopback = Loopback::AtOnce; // a leader that loses its own answer counts itself only with its next entry
    World::new(Setting { quorums, disk, loopback }, |id| replica(id).changeable(Commands::text()))
}

fn newest(world: &Cluster, id: NodeId) -> &Configuration {
    world.process(id).configuration().unwrap()
}

/// A change that can follow `now`. `bits` select its voters, its learners and its quorums.
fn change(now: &Configuration, bits: u64) -> String {
    let unused = ALL.difference(now.removed);
    let some = |bits: u64| unused.iter().filter(|id| bits >> id.0 & 1 == 1).collect::<NodeSet>();
    let mut next = now.members.clone();
    let voters = some(bits);
    let count = voters.len() as u8;
    let phase1 = 1 + (bits >> 24) as u8 % count.max(1);
    let flexible = Quorums::flexible(voters, phase1, count + 1 - phase1).ok().filter(|_| bits & 1 == 1);
    next.quorums = flexible.or(Quorums::majority(voters).ok()).unwrap_or(next.quorums);
    next.learners = some(bits >> 8 | bits >> 16).difference(next.voters());
    next.number += 1;
    next.to_string()
}

/// The leader, if its change is complete and all members know its whole log.
fn healed(world: &Cluster) -> Option<NodeId> {
    let leader = ALL.iter().max_by_key(|id| (world.process(*id).serves(), world.process(*id).term()))?;
    let (now, end) = (newest(world, leader), world.process(leader).log().end());
    let knows = |id| world.process(id).chosen() == end && newest(world, id) == now;
    (world.process(leader).serves() && now.old.is_none() && now.nodes().iter().all(knows)).then_some(leader)
}

#[test]
fn random_changes_keep_all_invariants_and_complete_after_healing() {
    let seeds = if std::env::var_os("PAXOS_FULL").is_some() { 600 } else { 150 };
    let faults = Bounds { fires: 400, duplicates: 50, drops: 50, cuts: 60, ..Bounds::requests(Vec::new()) };
    let faults = Bounds { crashes: 8, may_crash: ALL, ..faults };
    let (mut changes, mut removed, mut installed, mut reads, mut marked) = (0, 0, 0, 0, 0);
    for seed in 0..seeds {
        let mut world = cluster(1 + (seed % 4) as u8, false, Disk::Manual);
        let (mut random, mut path, mut outputs) = (Random::new(seed).ticking(), Vec::new(), Vec::new());
        let (mut bits, blank) = (seed, world.process(NodeId(6)).clone());
        let mut older = blank.clone();
        for round in 0..60 {
            for id in ALL {
                bits = bits.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1); // Knuth's linear congruence
                let request = match bits >> 60 {
                    0..=4 => Request::Propose(change(newest(&world, id), bits >> 24)),
                    5..=7 => Request::Propose(format!("c{round}")),
                    8..=10 => Request::Read(round * 8 + u64::from(id.0)),
                    11..=13 => Request::Compact { upto: world.process(id).chosen(), state: vec![0].into() },
                    14 if round % 4 == 0 => Request::Campaign,
                    _ => Request::Transfer(NodeId(1 + (round % 24) as u8)),
                };
                let _ = world.try_apply(&Choice::Request(id, request), &mut outputs); // the node may be down
            }
            let tally = random.run(&mut world, &faults, &Invariant::ALL, 30, &mut path, &mut outputs);
            assert_eq!(tally.violated, None, "seed {seed}");
            let (id, mut restarted) = (NodeId(1 + (round % 6) as u8), blank.clone());
            world.process(id).checkpoint().into_iter().for_each(|record| restarted.replay(record));
            assert_eq!(restarted.configuration(), Some(newest(&world, id)), "seed {seed}: a checkpoint of {id}");
            for other in ALL {
                marked += start_with_bookmark(restarted.clone(), world.process(other), seed);
                marked += start_with_bookmark(older.clone(), world.process(other), seed);
            }
            if round % 7 == 0 {
                older = restarted;
            }
        }
        random.heal(&mut world, |world| healed(world).is_some(), &Invariant::ALL, 20_000, &mut path, &mut outputs);
        assert_eq!(world.violated(&Invariant::ALL), None, "seed {seed}");
        let last = newest(&world, healed(&world).unwrap_or_else(|| panic!("seed {seed}: no progress")));
        changes += last.members.number;
        removed += last.removed.len() as u64;
        installed += outputs.iter().filter(|(_, output)| matches!(output, Output::Installed { .. })).count() as u64;
        reads += outputs.iter().filter(|(_, output)| matches!(output, Output::Readable(_))).count() as u64;
    }
    let counts = [changes, removed, installed, reads, marked];
    assert!(
        counts.iter().all(|count| seeds <= *count),
        "too few changes, removals, snapshots, reads or bookmarks: {counts:?}"
    );
}

/// A bookmark is not synced with the log, so it can be older or newer than the log of `restarted`. Checks that the node
/// learns only what the `source` of the bookmark knows to be chosen. Returns the number of delivered entries.
fn start_with_bookmark(restarted: Replica<String>, source: &Replica<String>, seed: u64) -> u64 {
    let (before, mut out) = (restarted.chosen(), Effects::new());
    let mut restarted = restarted.with_bookmark(source.bookmark().unwrap());
    restarted.step(Event::Start, &mut out);
    let delivered = out.outputs.iter().filter(|output| matches!(output, Output::Chosen { .. })).count() as u64;
    assert_eq!(before.0 + delivered, restarted.chosen().0, "seed {seed}");
    if 0 < delivered {
        for slot in (before.max(source.log().first()).0..restarted.chosen().0).map(Slot) {
            assert_eq!(restarted.log().entry(slot), source.log().entry(slot), "seed {seed}");
        }
        let [own, its] = [&restarted, source].map(|it| (it.bookmark(), it.report().unwrap().configuration));
        assert_eq!(own, its, "seed {seed}");
    }
    delivered
}

/// Makes a choice and delivers all messages.
fn run(world: &mut Cluster, choice: &Choice<Timer, Request<String>>) {
    world.apply(choice, &mut ());
    world.stabilize(&mut ());
    assert_eq!(world.violated(&Invariant::ALL), None);
}

fn propose(command: &str) -> Choice<Timer, Request<String>> {
    Choice::Request(N1, Request::Propose(command.into()))
}

/// n2 needs the vote of n1 in the joint phase, but its log is too short. So n1 must lead once more.
#[test]
fn a_removed_node_campaigns_while_only_it_has_the_final_entry() {
    let mut world = cluster(1, false, Disk::AtOnce);
    run(&mut world, &Choice::Request(N1, Request::Campaign));
    world.apply(&propose("members 1: n2"), &mut ());
    while newest(&world, N1).old.is_some() {
        world.apply(&Choice::Deliver(0), &mut ());
    }
    world.set_links(|from, to| from == to);
    (0..world.network().len()).for_each(|_| world.apply(&Choice::Drop(0), &mut ()));
    [Choice::Crash(N1), Choice::Restart(N1)].iter().for_each(|choice| run(&mut world, choice));
    world.set_links(|_, _| true);
    run(&mut world, &Choice::Fire(N2, Timer::Election));
    assert_eq!(world.process(N2).leads(), None);
    run(&mut world, &Choice::Fire(N1, Timer::Election));
    assert!(world.process(N2).serves());
}

#[test]
fn a_node_that_has_missed_its_removal_learns_that_it_may_stop() {
    let mut world = cluster(3, false, Disk::AtOnce);
    let check = Choice::Fire(N1, Timer::Election);
    for choice in [Choice::Request(N1, Request::Campaign), Choice::Crash(N3), propose("members 1: n1 n2")] {
        run(&mut world, &choice);
    }
    for choice in [&check, &Choice::Fire(N1, Timer::Heartbeat), &check] {
        run(&mut world, choice);
    }
    assert_eq!(world.process(N1).report().unwrap().progress.into_keys().collect::<Vec<_>>(), [N2]);
    run(&mut world, &Choice::Restart(N3));
    run(&mut world, &Choice::Fire(N3, Timer::Election));
    assert_eq!(world.process(N3).report().unwrap().configuration.may_stop(), NodeSet::only(N3));
}

#[test]
fn a_read_in_the_joint_phase_needs_both_sets() {
    for down in [N2, N3] {
        let mut world = cluster(2, false, Disk::AtOnce);
        for choice in [Choice::Request(N1, Request::Campaign), Choice::Crash(down), propose("members 1: n3")] {
            run(&mut world, &choice);
        }
        let mut outputs = Vec::new();
        world.apply(&Choice::Request(N1, Request::Read(1)), &mut outputs);
        world.stabilize(&mut outputs);
        assert_eq!(outputs, [], "without {down}");
    }
}

#[test]
fn a_snapshot_of_another_log_removes_a_later_change() {
    let mut replica = cluster(3, false, Disk::AtOnce).process(N1).clone();
    let entries = [Entry::Noop, Entry::Command("members 1: n1".into())].map(|entry| (Term(1), entry));
    replica.replay(Record::Term(Term(2)));
    replica.replay(Record::AppendedAll(Slot(0), entries.to_vec().into()));
    assert_eq!(replica.configuration().unwrap().members.number, 1);
    replica
        .replay(Record::Snapshot(Term(2), SnapshotPart { upto: Slot(1), offset: 0, total: 1, part: vec![0].into() }));
    assert_eq!(replica.configuration().unwrap().members.number, 0);
}

/// n1 has a lease of the old voters, which is itself. After the change, it cannot read without n2.
#[test]
fn a_change_ends_the_lease() {
    let mut world = cluster(1, true, Disk::AtOnce);
    let beat = Choice::Fire(N1, Timer::Heartbeat);
    for choice in [&Choice::Fire(N1, Timer::Election), &beat, &beat, &Choice::Crash(N2)] {
        run(&mut world, choice);
    }
    let mut outputs = Vec::new();
    for choice in
        [Choice::Request(N1, Request::Read(1)), propose("members 1: n2"), Choice::Request(N1, Request::Read(2))]
    {
        world.apply(&choice, &mut outputs);
    }
    assert_eq!(outputs, [(N1, Output::Readable(1))]);
}

/// A follower that is behind confirms a lease too. If it forgot the term in a crash, a late `TimeoutNow` would end its
/// wait.
#[test]
fn with_leases_a_follower_answers_only_when_the_term_is_on_disk() {
    use paxos_raft::{Effects, Event, Message, Position, Term, messages::Slot};
    let mut n2 = Replica::<String>::new(N2, Quorums::majority(ALL).unwrap(), Options::default()).leased(true);
    let (term, before, mut out) = (Term(2), Position { term: Term(1), end: Slot(3) }, Effects::new());
    let message = Message::AppendEntries { term, before, entry: None, chosen: Slot(0), everywhere: Slot(0), round: 1 };
    n2.step(Event::Receive { from: N1, message }, &mut out);
    assert!(out.sends.is_empty() && matches!(out.sends_after_sync[0].message, Message::Behind { .. }), "{out:?}");
}
