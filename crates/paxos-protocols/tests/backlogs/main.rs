//! Tests of work that takes many round trips: an election with many open slots, log catch-up, a snapshot transfer and
//! recovery from a lost disk. Each must finish even though timers fire while it is in progress.
//!
//! In a long election, each acceptor splits its promise into *pages*, which report at most one vote each. Meanwhile,
//! the candidate sends *keep-alives* to stop the other nodes from starting their own elections.
//!
//! Unless a test says otherwise, a round trip takes 40 ms, and a lossy link drops a fifth of the messages.
//! `recovery.rs` checks limits on the time and traffic for many kinds of link.

mod cluster;
mod recovery;
mod transfers;

use std::collections::BTreeMap;

use paxos_protocols::{
    leader::Driver,
    messages::{
        Fact, Observed, Slot, Tuning,
        multi::{Effects, Event, MAX_PART_BYTES, Message, Request, Timer, Until},
    },
    multi::{self, Options},
    process::{NodeId, NodeSet, Process, TimerOp},
    quorums::Quorums,
    raft,
};

use self::cluster::{Cluster, LogReplica, N1, N2, N3, ONE_WAY_DELAY};

const SEED_COUNT: u64 = 5;
const LOSS_PERCENT: u64 = 20;

// The values of the `needs_snapshot` argument to `assert_catches_up`.
const FROM_LOG: bool = false;
const FROM_SNAPSHOT: bool = true;

fn quorums() -> Quorums {
    Quorums::majority(NodeSet::first(3)).unwrap()
}

/// Returns a timeout that allows for a few failed elections, plus one round trip for each slot or snapshot part.
const fn timeout_for(item_count: u64) -> u64 {
    10_000 + 2 * ONE_WAY_DELAY * item_count
}

fn has_leader(cluster: &Cluster<multi::Replica<u64>>) -> bool {
    cluster.running.values().any(|node| node.process().leads().is_some())
}

/// Checks that a new leader completes the slots that the crashed leader left open. With odd seeds, the two surviving
/// nodes also restart.
fn assert_completes_open_slots<P: LogReplica>(slot_count: u64) {
    for seed in 0..SEED_COUNT {
        let mut cluster = Cluster::<P>::new(slot_count, seed);
        cluster.crash_leader_with_open_slots(slot_count);
        if seed % 2 == 1 {
            cluster.start(N2);
            cluster.start(N3);
        }

        cluster.link.loss_percent = LOSS_PERCENT;
        let description = format!("{slot_count} open slots, seed {seed}");
        cluster.run_until(timeout_for(slot_count), &description, |cluster| {
            cluster.machines[&N2].last_command == slot_count
        });
    }
}

/// Checks that n3 catches up after missing the whole log, even though it campaigns as soon as it restarts. n1 has
/// crashed, so every quorum needs n3. No messages are lost, but the transfer lasts for several election timeouts.
fn assert_catches_up<P: LogReplica>(needs_snapshot: bool) {
    let command_count = 5_000;
    let part_count = 500;

    for seed in 0..SEED_COUNT {
        let mut cluster = Cluster::<P>::new(command_count, seed);
        cluster.running.remove(&N3);
        cluster.propose(command_count);
        cluster.run_for(500);

        if needs_snapshot {
            // The log retains the slots covered by the last two snapshots, so it takes three to empty it.
            for upto in [command_count - 2, command_count - 1, command_count].map(Slot) {
                cluster.request(N2, Request::Compact { upto, state: vec![0; part_count * MAX_PART_BYTES].into() });
            }
        }

        cluster.running.remove(&N1);
        cluster.start(N3);
        cluster.request(N3, Request::Campaign);

        let (item_count, transfer_kind) =
            if needs_snapshot { (part_count as u64, "snapshot") } else { (command_count, "log") };
        let description = format!("{transfer_kind}, seed {seed}");
        cluster.run_until(timeout_for(item_count), &description, |cluster| {
            cluster.machines[&N3].last_command >= command_count
        });
    }
}

#[test]
fn multi_paxos_completes_a_full_default_window() {
    assert_completes_open_slots::<multi::Replica<u64>>(Options::default().window);
}

#[test]
fn multi_paxos_elects_a_leader_with_many_open_slots() {
    let slot_count = 1_000;
    for seed in 0..SEED_COUNT {
        let mut cluster = Cluster::new(slot_count, seed);
        cluster.crash_leader_with_open_slots(slot_count);

        cluster.link.loss_percent = LOSS_PERCENT;
        cluster.run_until(timeout_for(slot_count), &format!("election, seed {seed}"), has_leader);
    }
}

#[test]
fn raft_completes_many_open_slots() {
    assert_completes_open_slots::<raft::Replica<u64>>(5_000);
}

#[test]
fn paxos_small_completes_many_open_slots() {
    assert_completes_open_slots::<paxos_small::Replica<u64>>(5_000);
}

#[test]
fn multi_paxos_catches_up_from_the_log_or_a_snapshot() {
    assert_catches_up::<multi::Replica<u64>>(FROM_LOG);
    assert_catches_up::<multi::Replica<u64>>(FROM_SNAPSHOT);
}

#[test]
fn raft_catches_up_from_the_log_or_a_snapshot() {
    assert_catches_up::<raft::Replica<u64>>(FROM_LOG);
    assert_catches_up::<raft::Replica<u64>>(FROM_SNAPSHOT);
}

#[test]
fn paxos_small_catches_up_from_the_log() {
    assert_catches_up::<paxos_small::Replica<u64>>(FROM_LOG);
}

/// No messages are lost, but each reported vote takes longer than a heartbeat interval to cross its link.
#[test]
fn a_candidate_does_not_flood_a_slow_link() {
    let slot_count = 64;
    let transmit_time = 100;

    for seed in 0..SEED_COUNT {
        let mut cluster = Cluster::<multi::Replica<u64>>::new(slot_count, seed);
        cluster.crash_leader_with_open_slots(slot_count);

        cluster.link.transmit_time = transmit_time;
        cluster.run_until(10_000 + 2 * slot_count * transmit_time, &format!("slow link, seed {seed}"), has_leader);
    }
}

/// A round trip of 200 ms spans five heartbeat intervals, so several of the candidate's keep-alives are always in
/// flight. No messages are lost.
#[test]
fn a_candidate_requests_each_page_once_on_a_high_latency_link() {
    let slot_count = 200;
    for seed in 0..SEED_COUNT {
        let mut cluster = Cluster::<multi::Replica<u64>>::new(slot_count, seed);
        cluster.crash_leader_with_open_slots(slot_count);

        cluster.link.delay = 100;
        cluster.page_counts = Some(BTreeMap::new());
        cluster.run_until(timeout_for(slot_count), &format!("long link, seed {seed}"), has_leader);

        assert_eq!(cluster.page_counts.unwrap().into_values().max(), Some(1), "seed {seed}");
    }
}

/// Retransmitting the request for one lost page must not make later requests look overdue.
#[test]
fn a_lost_page_does_not_cause_duplicates_of_later_pages() {
    let slot_count = 400;
    let mut cluster = Cluster::<multi::Replica<u64>>::new(slot_count, 0);
    cluster.crash_leader_with_open_slots(slot_count);
    cluster.link.delay = 100;
    cluster.page_counts = Some(BTreeMap::new());

    // Drop n3's page for slot 23, which is recognised by its `Debug` output.
    cluster.drop_pattern = Some("from: Slot(23), until");
    cluster.request(N2, Request::Campaign);

    // Counts the copies of n3's page for `slot` that were sent and not dropped.
    let count_copies = |cluster: &Cluster<_>, slot: u64| -> u32 {
        let pattern = format!("from: Slot({slot}), until");
        let pages = cluster.page_counts.iter().flatten();
        pages.filter(|((from, page), _)| *from == N3 && page.contains(&pattern)).map(|(_, count)| count).sum()
    };

    cluster.run_until(timeout_for(slot_count), "the loss", |cluster| count_copies(cluster, 22) > 0);

    // The page for slot 23 was sent along with the one for slot 22, so it has been dropped by now.
    cluster.drop_pattern = None;
    cluster.run_until(timeout_for(slot_count), "the election", has_leader);

    assert_eq!((100..slot_count).map(|slot| count_copies(&cluster, slot)).max(), Some(1));
}

/// A driver may send a node's messages to itself over the network, where they can be lost. If the leader misses its own
/// proposal, the other nodes' votes still form a quorum, but the leader's learner doesn't know the value.
#[test]
fn a_leader_retransmits_a_lost_proposal_to_itself() {
    let mut cluster = Cluster::<multi::Replica<u64>>::new(64, 0);
    let mut leader = cluster.running.remove(&N1).unwrap().process().clone();
    let ballot = leader.leads().unwrap();

    // n2 and n3 vote for a proposal that the leader itself never receives.
    let mut out = Effects::new();
    leader.step(Event::Request(Request::Propose(7)), &mut out);
    for from in [N2, N3] {
        leader.step(Event::Receive { from, message: Message::Accepted { ballot, slot: Slot(0) } }, &mut out);
    }

    // A few heartbeat rounds later, the leader must have retransmitted the proposal, and only to itself.
    let mut out = Effects::new();
    for round in 100..103 {
        leader.step(Event::Timeout(Timer::Heartbeat), &mut out);
        let message = Message::Alive { ballot, round, learned: Slot(0) };
        leader.step(Event::Receive { from: N2, message }, &mut out);
    }

    let retransmission = out.sends.iter().find(|sent| matches!(sent.message, Message::Accept { .. }));
    assert_eq!(retransmission.map(|sent| sent.to), Some(NodeSet::only(N1)));
}

/// Node n1 campaigning in its first ballot, with the test supplying every event.
struct Candidate {
    replica: multi::Replica<u64>,
}

impl Candidate {
    /// Creates a candidate that has received n2's first promise page, which shows that the election will need several
    /// round trips.
    fn new() -> Self {
        let mut candidate = Self { replica: LogReplica::create(N1, quorums(), 64, Tuning::SHIPPED) };
        candidate.step(Event::Request(Request::Campaign));
        candidate.receive_page(N2, Slot(0), Until::Ask(Slot(1)));
        candidate
    }

    fn step(&mut self, event: Event<u64>) -> Effects<u64> {
        let mut out = Effects::new();
        self.replica.step(event, &mut out);
        out
    }

    /// Delivers a promise page that starts at `first_slot` and reports no vote. `Until::Ask` means that the candidate
    /// must request the next page.
    fn receive_page(&mut self, sender: NodeId, first_slot: Slot, until: Until) -> Effects<u64> {
        let ballot = self.replica.proposer().opened().unwrap();
        let message = Message::Promise { ballot, from: first_slot, until, chosen: Slot(0), accepted: None };
        self.step(Event::Receive { from: sender, message })
    }
}

#[test]
fn a_candidate_retransmits_only_to_the_acceptor_whose_page_is_overdue() {
    let mut candidate = Candidate::new();

    // An empty page from `Slot::END` is an acceptor's reply to a keep-alive.
    candidate.step(Event::Timeout(Timer::Heartbeat));
    assert_eq!(
        candidate.receive_page(N2, Slot::END, Until::End).sends_after_sync,
        [],
        "n2's last page arrived only just now"
    );

    candidate.step(Event::Timeout(Timer::Heartbeat));
    let out = candidate.receive_page(N2, Slot::END, Until::End);
    let recipients: Vec<_> = out.sends_after_sync.iter().map(|request| request.to).collect();
    assert_eq!(recipients, [NodeSet::only(N2)]);
}

#[test]
fn a_late_page_revives_a_stalled_election() {
    let sets_heartbeat_timer = |out: Effects<u64>| out.timers.contains(&TimerOp::Set(Timer::Heartbeat));
    let mut candidate = Candidate::new();

    // Without new pages, the candidate eventually stops sending keep-alives.
    assert!((0..1_000).any(|_| !sets_heartbeat_timer(candidate.step(Event::Timeout(Timer::Heartbeat)))));

    assert!(sets_heartbeat_timer(candidate.receive_page(N2, Slot(1), Until::Ask(Slot(2)))));
    assert!(sets_heartbeat_timer(candidate.step(Event::Timeout(Timer::Heartbeat))));
}

/// If a keep-alive counted, a run's statistics and trace would show a new election at every heartbeat.
#[test]
fn a_keep_alive_does_not_count_as_opening_a_ballot() {
    let mut candidate = Candidate::new();

    let keep_alive = candidate.step(Event::Timeout(Timer::Heartbeat));
    // `said` returns the fact that sending a message establishes, such as the opening of a ballot.
    assert_eq!(candidate.replica.said(&keep_alive.sends_after_sync[0].message), None);

    let page_request = candidate.receive_page(N2, Slot(1), Until::Ask(Slot(2)));
    assert!(matches!(candidate.replica.said(&page_request.sends[0].message), Some(Fact::Opened { .. })));
}

/// The page that reports one of n3's votes never reaches n2, so only n3 can be elected.
#[test]
fn a_stalled_candidate_lets_another_node_win() {
    let mut cluster = Cluster::<multi::Replica<u64>>::new(64, 0);
    cluster.crash_leader_with_open_slots(64);
    cluster.drop_pattern = Some("from: Slot(20), until");

    cluster.request(N2, Request::Campaign);
    cluster.run_until(60_000, "stalled election", |cluster| cluster.machines[&N3].last_command == 64);
}

/// n1 loses its disk while the slots that it proposed are still open.
#[test]
fn multi_paxos_recovers_a_lost_disk_with_many_open_slots() {
    let slot_count = 64;
    for seed in 0..SEED_COUNT {
        let mut cluster = Cluster::<multi::Replica<u64>>::new(slot_count, seed);
        cluster.crash_leader_with_open_slots(slot_count);

        let options = Options { window: slot_count, ..Options::default() };
        let empty_replica = multi::Replica::without_memory(N1, quorums(), options, 7);
        cluster.running.insert(N1, Driver::new(N1, empty_replica, []));

        cluster.link.loss_percent = LOSS_PERCENT;
        let has_recovered =
            |cluster: &Cluster<multi::Replica<u64>>| !cluster.running[&N1].process().acceptor().is_recovering();
        cluster.run_until(timeout_for(slot_count), &format!("lost disk, seed {seed}"), has_recovered);
    }
}
