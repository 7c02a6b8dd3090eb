//! Work that takes many round trips must survive the timers that fire meanwhile: an election with many open slots,
//! catching up, a snapshot transfer and the recovery of a lost disk. The round trip is 40 ms and a fifth of the
//! messages are lost, unless a test says otherwise. `recovery.rs` bounds the time and traffic on many kinds of link.

mod cluster;
mod recovery;
mod transfers;

use std::collections::BTreeMap;

use paxos_protocols::{
    leader::Driver,
    messages::{
        Fact, Observed, Slot, Tunable, Tuning,
        multi::{Effects, Event, Message, PART, Request, Timer, Until},
    },
    multi::{self, Options},
    process::{NodeId, NodeSet, Process, TimerOp},
    quorums::Quorums,
    raft,
};

use self::cluster::{Cluster, DELAY, Log, N1, N2, N3};

const SEEDS: u64 = 5;

fn quorums() -> Quorums {
    Quorums::majority(NodeSet::first(3)).unwrap()
}

/// Time for a few failed elections, and one round trip for each slot or snapshot part.
const fn limit(items: u64) -> u64 {
    10_000 + 2 * DELAY * items
}

fn has_leader(cluster: &Cluster<multi::Replica<u64>>) -> bool {
    cluster.running.values().any(|node| node.process().leads().is_some())
}

/// With every other seed, the two remaining nodes restart too.
fn completes_open_slots<P: Log>(count: u64) {
    for seed in 0..SEEDS {
        let mut cluster = Cluster::<P>::new(count, seed);
        cluster.leave_open(count);
        if seed % 2 == 1 {
            [N2, N3].into_iter().for_each(|id| cluster.start(id));
        }
        cluster.link.loss_percent = 20;
        let what = format!("{count} open slots, seed {seed}");
        cluster.await_within(limit(count), &what, |cluster| cluster.machines[&N2].delivered == count);
    }
}

/// n3 has missed everything, and runs for leader as soon as it is back. n1 has failed, so n3 is part of each quorum.
/// Nothing is lost, but the transfer outlasts several election timeouts.
fn catches_up<P: Log>(has_snapshot: bool) {
    let (count, parts) = (5_000, 500);
    for seed in 0..SEEDS {
        let mut cluster = Cluster::<P>::new(count, seed);
        cluster.running.remove(&N3);
        cluster.propose(count);
        cluster.run(500);
        if has_snapshot {
            // The log keeps the slots of the last two snapshots.
            for upto in [count - 2, count - 1, count].map(Slot) {
                cluster.request(N2, Request::Compact { upto, state: vec![0; parts * PART].into() });
            }
        }
        cluster.running.remove(&N1);
        cluster.start(N3);
        cluster.request(N3, Request::Campaign);
        let (items, what) = if has_snapshot { (parts as u64, "snapshot") } else { (count, "log") };
        let what = format!("{what}, seed {seed}");
        cluster.await_within(limit(items), &what, |cluster| count <= cluster.machines[&N3].delivered);
    }
}

#[test]
fn multi_paxos_completes_a_full_default_window() {
    completes_open_slots::<multi::Replica<u64>>(Options::default().window);
}

#[test]
fn multi_paxos_elects_a_leader_with_many_open_slots() {
    let count = 1_000;
    for seed in 0..SEEDS {
        let mut cluster = Cluster::new(count, seed);
        cluster.leave_open(count);
        cluster.link.loss_percent = 20;
        cluster.await_within(limit(count), &format!("election, seed {seed}"), has_leader);
    }
}

#[test]
fn raft_completes_many_open_slots() {
    completes_open_slots::<raft::Replica<u64>>(5_000);
}

#[test]
fn paxos_small_completes_many_open_slots() {
    completes_open_slots::<paxos_small::Replica<u64>>(5_000);
}

#[test]
fn multi_paxos_catches_up() {
    catches_up::<multi::Replica<u64>>(false);
    catches_up::<multi::Replica<u64>>(true);
}

#[test]
fn raft_catches_up() {
    catches_up::<raft::Replica<u64>>(false);
    catches_up::<raft::Replica<u64>>(true);
}

#[test]
fn paxos_small_catches_up() {
    catches_up::<paxos_small::Replica<u64>>(false);
}

/// Nothing is lost here, but each vote takes longer than a heartbeat interval to cross its link.
#[test]
fn a_candidate_does_not_flood_a_slow_link() {
    let (count, per_command) = (64, 100);
    for seed in 0..SEEDS {
        let mut cluster = Cluster::<multi::Replica<u64>>::new(count, seed);
        cluster.leave_open(count);
        cluster.link.per_large = per_command;
        cluster.await_within(10_000 + 2 * count * per_command, &format!("slow link, seed {seed}"), has_leader);
    }
}

/// The round trip of 200 ms spans five heartbeat intervals, so several keep-alives are always in flight. Nothing is
/// lost.
#[test]
fn a_candidate_asks_for_each_page_once_on_a_long_link() {
    let count = 200;
    for seed in 0..SEEDS {
        let mut cluster = Cluster::<multi::Replica<u64>>::new(count, seed);
        cluster.leave_open(count);
        cluster.link.delay = 100;
        cluster.pages = Some(BTreeMap::new());
        cluster.await_within(limit(count), &format!("long link, seed {seed}"), has_leader);
        assert_eq!(cluster.pages.unwrap().into_values().max(), Some(1), "seed {seed}");
    }
}

/// The retransmissions of one lost page must not make later requests look overdue.
#[test]
fn one_lost_page_causes_no_further_duplicates_on_a_long_link() {
    let count = 400;
    let mut cluster = Cluster::<multi::Replica<u64>>::new(count, 0);
    cluster.leave_open(count);
    cluster.link.delay = 100;
    cluster.pages = Some(BTreeMap::new());
    cluster.loses = Some("from: Slot(23), until");
    cluster.request(N2, Request::Campaign);
    let copies = |cluster: &Cluster<_>, slot: u64| -> u32 {
        let text = format!("from: Slot({slot}), until");
        let pages = cluster.pages.iter().flatten();
        pages.filter(|((from, page), _)| *from == N3 && page.contains(&text)).map(|(_, copies)| copies).sum()
    };
    cluster.await_within(limit(count), "the loss", |cluster| 0 < copies(cluster, 22));
    cluster.loses = None;
    cluster.await_within(limit(count), "the election", has_leader);
    assert_eq!((100..count).map(|slot| copies(&cluster, slot)).max(), Some(1));
}

/// A driver may send a node's own messages over the network, and lose them there. The other nodes' votes then form a
/// quorum, but the leader's learner doesn't know the value.
#[test]
fn a_leader_retransmits_a_proposal_that_only_it_has_missed() {
    let mut cluster = Cluster::<multi::Replica<u64>>::new(64, 0);
    let mut leader = cluster.running.remove(&N1).unwrap().process().clone();
    let ballot = leader.leads().unwrap();

    let mut out = Effects::new();
    leader.step(Event::Request(Request::Propose(7)), &mut out);
    for from in [N2, N3] {
        leader.step(Event::Receive { from, message: Message::Accepted { ballot, slot: Slot(0) } }, &mut out);
    }

    let mut out = Effects::new();
    for round in 100..103 {
        leader.step(Event::Timeout(Timer::Heartbeat), &mut out);
        let message = Message::Alive { ballot, round, learned: Slot(0) };
        leader.step(Event::Receive { from: N2, message }, &mut out);
    }
    let retransmission = out.sends.iter().find(|sent| matches!(sent.message, Message::Accept { .. }));
    assert_eq!(retransmission.map(|sent| sent.to), Some(NodeSet::only(N1)));
}

/// n1 as a candidate in its first ballot, driven by hand.
struct Candidate(multi::Replica<u64>);

impl Candidate {
    /// The first page from n2 has arrived, and shows that the election is long.
    fn new() -> Self {
        let mut candidate = Self(Log::create(N1, quorums(), 64, Tuning::SHIPPED));
        candidate.step(Event::Request(Request::Campaign));
        candidate.page(N2, Slot(0), Until::Ask(Slot(1)));
        candidate
    }

    fn step(&mut self, event: Event<u64>) -> Effects<u64> {
        let mut out = Effects::new();
        self.0.step(event, &mut out);
        out
    }

    fn page(&mut self, from: NodeId, slot: Slot, until: Until) -> Effects<u64> {
        let ballot = self.0.proposer().opened().unwrap();
        let message = Message::Promise { ballot, from: slot, until, chosen: Slot(0), accepted: None };
        self.step(Event::Receive { from, message })
    }
}

#[test]
fn a_candidate_asks_again_only_the_acceptor_whose_page_is_overdue() {
    let mut candidate = Candidate::new();
    candidate.step(Event::Timeout(Timer::Heartbeat));
    assert_eq!(candidate.page(N2, Slot::END, Until::End).sends_after_sync, [], "n2's last page arrived only just now");

    candidate.step(Event::Timeout(Timer::Heartbeat));
    let out = candidate.page(N2, Slot::END, Until::End);
    let asked: Vec<_> = out.sends_after_sync.iter().map(|request| request.to).collect();
    assert_eq!(asked, [NodeSet::only(N2)]);
}

#[test]
fn a_late_page_revives_a_stalled_election() {
    let sets_timer = |out: Effects<u64>| out.timers.contains(&TimerOp::Set(Timer::Heartbeat));
    let mut candidate = Candidate::new();
    assert!((0..1_000).any(|_| !sets_timer(candidate.step(Event::Timeout(Timer::Heartbeat)))));
    assert!(sets_timer(candidate.page(N2, Slot(1), Until::Ask(Slot(2)))));
    assert!(sets_timer(candidate.step(Event::Timeout(Timer::Heartbeat))));
}

/// Otherwise a run's counts and its trace would show an election at every heartbeat.
#[test]
fn a_keep_alive_does_not_count_as_opening_a_ballot() {
    let mut candidate = Candidate::new();
    let keep_alive = candidate.step(Event::Timeout(Timer::Heartbeat));
    assert_eq!(candidate.0.said(&keep_alive.sends_after_sync[0].message), None);
    let request = candidate.page(N2, Slot(1), Until::Ask(Slot(2)));
    assert!(matches!(candidate.0.said(&request.sends[0].message), Some(Fact::Opened { .. })));
}

/// One of n3's votes never reaches n2, so only n3 can be elected.
#[test]
fn an_election_that_cannot_finish_makes_way_for_another() {
    let mut cluster = Cluster::<multi::Replica<u64>>::new(64, 0);
    cluster.leave_open(64);
    cluster.loses = Some("from: Slot(20), until");
    cluster.request(N2, Request::Campaign);
    cluster.await_within(60_000, "stalled election", |cluster| cluster.machines[&N3].delivered == 64);
}

/// n1 loses its disk while its commands are open.
#[test]
fn multi_paxos_recovers_a_lost_disk_with_many_open_slots() {
    let count = 64;
    for seed in 0..SEEDS {
        let mut cluster = Cluster::<multi::Replica<u64>>::new(count, seed);
        cluster.leave_open(count);
        let options = Options { window: count, ..Options::default() };
        let empty = multi::Replica::without_memory(N1, quorums(), options, 7).tuned(Tuning::SHIPPED);
        cluster.running.insert(N1, Driver::new(N1, empty, []));
        cluster.link.loss_percent = 20;
        let votes_again =
            |cluster: &Cluster<multi::Replica<u64>>| !cluster.running[&N1].process().acceptor().is_recovering();
        cluster.await_within(limit(count), &format!("lost disk, seed {seed}"), votes_again);
    }
}
