//! Tests the behaviour that `docs/src/bare-replica.md` documents for a *bare replica*: a Multi-Paxos or Raft replica
//! that runs on a [`Driver`], with the user's own storage and network. The driver keeps the replica's timers, and
//! performs its I/O whenever it is *ticked*. Every test runs once for each protocol.

use std::{
    collections::{BTreeMap, VecDeque},
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use paxos_protocols::{
    leader::{Driver, Io},
    messages::{
        Slot,
        multi::{Entry, MAX_PART_BYTES, Output, Request, Timer},
    },
    multi,
    process::{Effects, Event, NodeId, NodeSet, Process},
    quorums::Quorums,
    raft,
};

const MS: Duration = Duration::from_millis(1);
const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
/// An upper bound on the time that an election takes: the longest election timeout plus a few round trips.
const MAX_ELECTION_MS: u32 = 420;

// The values of the `probe_at_start` argument to `Cluster::start`.
const WITH_PROBE: bool = true;
const WITHOUT_PROBE: bool = false;

/// The replica options that these tests vary.
#[derive(Clone, Copy, Default)]
struct ReplicaOptions {
    /// Whether a leader that holds a lease serves reads without contacting the other nodes.
    leases: bool,
    /// Whether the nodes assume that their snapshots for the same slot are byte-identical.
    equal_snapshots: bool,
    /// Whether a node that starts immediately *probes*, that is, asks the others whether they lack a leader too.
    probe_at_start: bool,
    /// Whether the leader sends each proposal only to a quorum. Ignored by Raft.
    thrifty: bool,
}

/// A replica of either protocol.
trait LogReplica: Process<Timer = Timer, Request = Request<u64>, Output = Output<u64>> + Sized {
    fn create(id: NodeId, options: ReplicaOptions) -> Self;
}

/// Implements [`LogReplica`] for the replica in `$protocol` and generates a module that runs every test against it.
/// `$set_thrifty` applies the `thrifty` option to a replica.
macro_rules! protocol_tests {
    ($protocol:ident as $module:ident, $set_thrifty:expr => $($test:ident)*) => {
        impl LogReplica for $protocol::Replica<u64> {
            fn create(id: NodeId, options: ReplicaOptions) -> Self {
                let replica = Self::shipped(id, Quorums::majority(NodeSet::first(3)).unwrap()).leased(options.leases);
                let replica: Self = $set_thrifty(replica, options.thrifty);
                replica.with_equal_snapshots(options.equal_snapshots).probing_at_start(options.probe_at_start)
            }
        }

        mod $module {
            $(#[test]
            fn $test() {
                super::$test::<super::$protocol::Replica<u64>>();
            })*
        }
    };
    ($protocol:ident as $module:ident, $set_thrifty:expr) => {
        protocol_tests!($protocol as $module, $set_thrifty =>
            a_new_leader_resumes_a_snapshot_transfer_only_with_equal_snapshots
            a_startup_probe_triggers_an_election_only_if_there_is_no_leader
            leases_disable_the_startup_probe
            a_late_tick_expires_the_lease_before_serving_a_read
            a_queued_heartbeat_prevents_an_election_at_a_late_tick
            commands_are_not_batched_by_default
            no_vote_is_sent_after_a_failed_sync
            a_restart_redelivers_the_snapshot_and_all_later_slots
            transferring_leadership_to_a_lagging_node_does_not_stall_the_log
            one_request_transfers_leadership_to_an_up_to_date_node
            a_successor_that_crashes_costs_at_most_one_election
            a_transfer_request_expires_after_two_timeouts_or_a_leader_change
            repeated_transfer_requests_do_not_cause_repeated_stalls
            the_transfer_backoff_ends_once_the_successor_has_been_leader
            a_successor_that_falls_behind_costs_at_most_one_election
            replay_explains_a_checkpoint_that_was_taken_too_early
        );
    };
}

protocol_tests!(multi as multi_paxos_tests, Self::thrifty);
protocol_tests!(raft as raft_tests, |replica, _| replica);

/// A node's disk and outgoing messages.
struct Machine<P: LogReplica> {
    records: Vec<P::Record>,
    outbox: Vec<(NodeId, P::Message)>,
    is_disk_broken: bool,
}

impl<P: LogReplica> Io<P> for Machine<P> {
    type Error = &'static str;

    fn send(&mut self, to: NodeId, message: &P::Message) {
        self.outbox.push((to, message.clone()));
    }

    fn append(&mut self, record: &P::Record) -> Result<(), Self::Error> {
        self.records.push(record.clone());
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Self::Error> {
        if self.is_disk_broken { Err("input/output error") } else { Ok(()) }
    }
}

/// A simulated cluster of three nodes. A message takes one millisecond, unless the link to n3 delays or drops it.
struct Cluster<P: LogReplica> {
    now: Duration,
    options: ReplicaOptions,
    /// The nodes that are up. Removing a node crashes it, but its disk survives in `machines`.
    running: BTreeMap<NodeId, Driver<P>>,
    machines: BTreeMap<NodeId, Machine<P>>,
    link_to_n3: Link<P>,
}

/// A link that delivers messages in order and can be made slow or lossy.
struct Link<P: LogReplica> {
    /// How long the link stays busy after delivering a message that contains a command.
    transmit_time: Duration,
    /// The names of the message variants that the link drops.
    dropped_variants: &'static [&'static str],
    /// The sender of each message dropped so far.
    dropped_senders: Vec<NodeId>,
    busy_until: Duration,
    queue: VecDeque<(NodeId, P::Message)>,
}

impl<P: LogReplica> Cluster<P> {
    /// Starts three nodes and elects n1.
    fn new(options: ReplicaOptions) -> Self {
        let new_machine = |id| (id, Machine { records: Vec::new(), outbox: Vec::new(), is_disk_broken: false });
        let machines = [N1, N2, N3].map(new_machine).into();
        let link_to_n3 = Link {
            transmit_time: Duration::ZERO,
            dropped_variants: &[],
            dropped_senders: Vec::new(),
            busy_until: Duration::ZERO,
            queue: VecDeque::new(),
        };
        let mut cluster = Self { now: Duration::ZERO, options, running: BTreeMap::new(), machines, link_to_n3 };

        for id in [N1, N2, N3] {
            cluster.start(id, WITHOUT_PROBE);
        }
        cluster.node(N1).request(Request::Campaign);
        assert_eq!(elected_leaders(&cluster.run_for(600)), [N1]);
        cluster
    }

    /// Starts or restarts a node from its records.
    fn start(&mut self, id: NodeId, probe_at_start: bool) {
        let records = self.machines[&id].records.clone();
        self.running
            .insert(id, Driver::new(id, P::create(id, ReplicaOptions { probe_at_start, ..self.options }), records));
    }

    fn node(&mut self, id: NodeId) -> &mut Driver<P> {
        self.running.get_mut(&id).expect("the node runs")
    }

    fn tick(&mut self, id: NodeId) -> Result<Vec<Output<u64>>, &'static str> {
        self.running.get_mut(&id).expect("the node runs").tick(self.now, self.machines.get_mut(&id).unwrap())
    }

    /// Moves the messages in every outbox to their recipients, and drops those for nodes that are down.
    fn deliver_messages(&mut self) {
        for (from, machine) in &mut self.machines {
            for (to, message) in machine.outbox.drain(..) {
                match self.running.get_mut(&to) {
                    Some(_) if to == N3 => self.link_to_n3.queue.push_back((*from, message)),
                    Some(node) => node.receive(*from, message),
                    None => {}
                }
            }
        }

        // The link to n3 delivers its queue until a command makes it busy. Messages are recognised by their `Debug`
        // output.
        while self.link_to_n3.busy_until <= self.now
            && let Some((from, message)) = self.link_to_n3.queue.pop_front()
        {
            let text = format!("{message:?}");
            if self.link_to_n3.dropped_variants.iter().any(|name| text.starts_with(name)) {
                self.link_to_n3.dropped_senders.push(from);
                continue;
            }

            if text.contains("Command") {
                self.link_to_n3.busy_until = self.now + self.link_to_n3.transmit_time;
            }
            if let Some(node) = self.running.get_mut(&N3) {
                node.receive(from, message);
            }
        }
    }

    /// Advances the clock and returns the outputs of all nodes. A node is ticked only when its next tick is due.
    fn run_for(&mut self, milliseconds: u32) -> Vec<(NodeId, Output<u64>)> {
        let mut outputs = Vec::new();
        for _ in 0..milliseconds {
            self.now += MS;
            self.deliver_messages();

            for id in self.running.keys().copied().collect::<Vec<_>>() {
                if self.running[&id].next_tick().is_some_and(|due| due <= self.now) {
                    outputs.extend(self.tick(id).unwrap().into_iter().map(|output| (id, output)));
                }
            }
        }
        outputs
    }

    /// Gets ten commands chosen and returns the first slot after them.
    fn choose_ten_commands(&mut self) -> Slot {
        for command in 0..10 {
            self.node(N1).request(Request::Propose(command));
        }

        let chosen_slot = |(_, output)| match output {
            Output::Chosen { slot, .. } => Some(slot),
            _ => None,
        };
        self.run_for(100).into_iter().filter_map(chosen_slot).max().expect("a chosen slot").next()
    }

    /// Runs the cluster for `duration_ms` while a client submits a command to every node once per `period_ms`. Calls
    /// `each_millisecond` with the time elapsed so far.
    ///
    /// Returns the total time for which the log was stalled, and the nodes that became leader. The log counts as
    /// stalled once no new command has been chosen for more than one period plus a round trip.
    fn run_with_load(
        &mut self,
        period_ms: u32,
        duration_ms: u32,
        each_millisecond: impl Fn(&mut Self, u32),
    ) -> (u32, Vec<NodeId>) {
        let mut highest_slot = Slot(0);
        let mut last_chosen_at = 0;
        let mut stall_ms = 0;
        let mut new_leaders = Vec::new();

        for elapsed_ms in 0..duration_ms {
            if elapsed_ms % period_ms == 0 {
                for node in self.running.values_mut() {
                    node.request(Request::Propose(7));
                }
            }
            each_millisecond(self, elapsed_ms);

            for (id, output) in self.run_for(1) {
                match output {
                    Output::Chosen { slot, value: Entry::Command(_) } if slot > highest_slot => {
                        highest_slot = slot;
                        last_chosen_at = elapsed_ms;
                    }
                    Output::Leads { .. } => new_leaders.push(id),
                    _ => {}
                }
            }

            if elapsed_ms - last_chosen_at > period_ms + 2 {
                stall_ms += 1;
            }
        }

        (stall_ms, new_leaders)
    }
}

/// Returns the nodes that became leader, in order.
fn elected_leaders(outputs: &[(NodeId, Output<u64>)]) -> Vec<NodeId> {
    outputs.iter().filter(|(_, output)| matches!(output, Output::Leads { .. })).map(|(id, _)| *id).collect()
}

/// Runs `action`, which must panic, and returns the panic message.
fn panic_message(action: impl FnOnce()) -> String {
    let payload = catch_unwind(AssertUnwindSafe(action)).expect_err("a panic");
    payload.downcast_ref::<String>().cloned().unwrap_or_else(|| payload.downcast_ref::<&str>().unwrap().to_string())
}

/// Crashes the leader after it has sent n3 the first few parts of a snapshot. Returns the first and last bytes of the
/// snapshot that n3 ends up installing. Each node fills its snapshot with its own ID, so the bytes show who sent them.
fn interrupt_snapshot_transfer<P: LogReplica>(equal_snapshots: bool) -> (u8, u8) {
    let mut cluster = Cluster::<P>::new(ReplicaOptions { equal_snapshots, ..ReplicaOptions::default() });
    cluster.running.remove(&N3);
    // The log retains the slots covered by the last two snapshots, so take three to make n3 need one.
    for _ in 0..3 {
        let upto = cluster.choose_ten_commands();
        for id in [N1, N2] {
            cluster.node(id).request(Request::Compact { upto, state: vec![id.0; 100 * MAX_PART_BYTES].into() });
        }
    }

    // Restart n3, and crash the leader once n3 has stored eight more records.
    cluster.start(N3, WITHOUT_PROBE);
    let initial_record_count = cluster.machines[&N3].records.len();
    assert!((0..5_000).any(|_| {
        cluster.run_for(1);
        cluster.machines[&N3].records.len() >= initial_record_count + 8
    }));
    cluster.running.remove(&N1);

    let first_and_last_bytes = |(id, output)| match output {
        Output::Installed { state, .. } if id == N3 => {
            Some((state.as_slice()[0], state.as_slice()[100 * MAX_PART_BYTES - 1]))
        }
        _ => None,
    };
    let installed_bytes =
        cluster.run_for(5_000).into_iter().find_map(first_and_last_bytes).expect("n3 installs a snapshot");

    cluster.start(N3, WITHOUT_PROBE);
    assert_eq!(
        cluster.run_for(1).into_iter().find_map(first_and_last_bytes),
        Some(installed_bytes),
        "the replay has the same result"
    );
    installed_bytes
}

fn a_new_leader_resumes_a_snapshot_transfer_only_with_equal_snapshots<P: LogReplica>() {
    // n2 either restarts the transfer with its own snapshot, or continues after the parts that n1 sent.
    assert_eq!(interrupt_snapshot_transfer::<P>(false), (2, 2));
    assert_eq!(interrupt_snapshot_transfer::<P>(true), (1, 2));
}

fn a_startup_probe_triggers_an_election_only_if_there_is_no_leader<P: LogReplica>() {
    let mut cluster = Cluster::<P>::new(ReplicaOptions::default());

    cluster.start(N3, WITH_PROBE);
    assert_eq!(elected_leaders(&cluster.run_for(1_000)), []);

    // After all nodes restart, there is no leader, and n3 wins without waiting for an election timeout.
    for id in [N1, N2, N3] {
        cluster.start(id, id == N3);
    }
    assert_eq!(elected_leaders(&cluster.run_for(20)), [N3]);

    cluster.node(N2).request(Request::Campaign);
    assert_eq!(elected_leaders(&cluster.run_for(20)), [N2]);
}

fn leases_disable_the_startup_probe<P: LogReplica>() {
    let mut cluster = Cluster::<P>::new(ReplicaOptions { leases: true, ..ReplicaOptions::default() });
    cluster.deliver_messages();

    cluster.start(N3, WITH_PROBE);
    cluster.tick(N3).unwrap();
    assert_eq!(cluster.machines[&N3].outbox, []);
}

fn a_late_tick_expires_the_lease_before_serving_a_read<P: LogReplica>() {
    for (tick_delay_ms, is_served) in [(1, true), (170, false)] {
        let mut cluster = Cluster::<P>::new(ReplicaOptions { leases: true, ..ReplicaOptions::default() });
        cluster.now += tick_delay_ms * MS;
        cluster.node(N1).request(Request::Read(7));

        assert_eq!(cluster.tick(N1).unwrap().contains(&Output::Readable(7)), is_served);
    }
}

fn a_queued_heartbeat_prevents_an_election_at_a_late_tick<P: LogReplica>() {
    let mut cluster = Cluster::<P>::new(ReplicaOptions::default());
    // The read makes the leader send a heartbeat, which then waits in n2's queue.
    cluster.node(N1).request(Request::Read(7));
    cluster.tick(N1).unwrap();
    cluster.deliver_messages();

    cluster.now += 500 * MS;
    assert_eq!(cluster.tick(N2), Ok(Vec::new()), "n2 still follows n1");

    cluster.now += 500 * MS;
    assert_eq!(cluster.tick(N2), Ok(vec![Output::Follows { leader: None }]));
}

fn commands_are_not_batched_by_default<P: LogReplica>() {
    let mut cluster = Cluster::<P>::new(ReplicaOptions::default());
    for command in 0..3 {
        cluster.node(N1).request(Request::Propose(command));
    }
    cluster.tick(N1).unwrap();

    // Each of the three commands goes to both followers in its own message. Only a batch has `parts`.
    let Machine { records, outbox, .. } = &cluster.machines[&N1];
    assert!(outbox.len() >= 6 && outbox.iter().all(|(_, message)| P::parts(message).is_none()));
    assert!(records.iter().all(|record| P::record_parts(record).is_none()));
}

fn no_vote_is_sent_after_a_failed_sync<P: LogReplica>() {
    let mut cluster = Cluster::<P>::new(ReplicaOptions::default());
    cluster.deliver_messages();
    cluster.tick(N2).unwrap();

    cluster.node(N1).request(Request::Propose(7));
    cluster.tick(N1).unwrap();
    cluster.deliver_messages();

    cluster.machines.get_mut(&N2).unwrap().is_disk_broken = true;
    assert_eq!(cluster.tick(N2), Err("input/output error"));

    // The driver must stay unusable even if the disk starts working again.
    cluster.machines.get_mut(&N2).unwrap().is_disk_broken = false;
    assert!(panic_message(|| _ = cluster.tick(N2)).contains("the disk has failed"));
    assert_eq!(cluster.machines[&N2].outbox, []);
}

fn a_restart_redelivers_the_snapshot_and_all_later_slots<P: LogReplica>() {
    let mut cluster = Cluster::<P>::new(ReplicaOptions::default());
    let snapshot_end = cluster.choose_ten_commands();
    let log_end = cluster.choose_ten_commands();

    // The replica ignores the second request, because the log hasn't reached slot 99.
    for upto in [snapshot_end, Slot(99)] {
        cluster.node(N2).request(Request::Compact { upto, state: b"state"[..].into() });
    }
    cluster.run_for(1);

    // Restart n2 from a checkpoint.
    cluster.machines.get_mut(&N2).unwrap().records = cluster.running[&N2].process().checkpoint();
    cluster.start(N2, WITHOUT_PROBE);

    // Represent the snapshot by the last slot that it covers.
    let delivered_slots = cluster.run_for(200).into_iter().filter_map(|(_, output)| match output {
        Output::Installed { upto, .. } => Some(upto.0 - 1),
        Output::Chosen { slot, .. } => Some(slot.0),
        _ => None,
    });
    assert_eq!(delivered_slots.collect::<Vec<_>>(), Vec::from_iter(snapshot_end.0 - 1..log_end.0));
}

/// n3 has missed either many small commands or a few large ones. In both cases, its link takes two seconds to carry
/// them.
fn transferring_leadership_to_a_lagging_node_does_not_stall_the_log<P: LogReplica>() {
    for (missed_commands, transmit_ms, leases) in [(1_000, 2, false), (50, 40, false), (50, 40, true)] {
        for request_interval_ms in [1, 40, 1_000] {
            let mut cluster = Cluster::<P>::new(ReplicaOptions { leases, ..ReplicaOptions::default() });
            cluster.running.remove(&N3);
            cluster.run_with_load(1, missed_commands, |_, _| {});
            cluster.start(N3, WITHOUT_PROBE);
            cluster.link_to_n3.transmit_time = transmit_ms * MS;

            let period_ms = 4 * transmit_ms;
            let (stall_ms, leaders) = cluster.run_with_load(period_ms, 6_000, |cluster, elapsed_ms| {
                if elapsed_ms % request_interval_ms == 0 {
                    cluster.node(N1).request(Request::Transfer(N3));
                }
            });

            assert!(
                stall_ms <= MAX_ELECTION_MS,
                "{stall_ms} ms with {missed_commands} commands, and a request every {request_interval_ms} ms"
            );
            // With leases, the followers wait for an election timeout, after which any of them can win.
            assert!(leaders == [N3] || leases && !leaders.is_empty(), "{leaders:?}");
        }
    }
}

/// The request is sent at many different times, because it can arrive just before the leader's election timer fires.
fn one_request_transfers_leadership_to_an_up_to_date_node<P: LogReplica>() {
    for round_trips in 0..200 {
        let mut cluster = Cluster::<P>::new(ReplicaOptions::default());
        cluster.run_for(2 * round_trips);

        cluster.node(N1).request(Request::Transfer(N3));
        let (stall_ms, leaders) = cluster.run_with_load(1, 100, |_, _| {});
        assert!(stall_ms <= 10 && leaders == [N3], "{stall_ms} ms, {leaders:?}");
    }
}

fn a_successor_that_crashes_costs_at_most_one_election<P: LogReplica>() {
    for crash_at_ms in 0..8 {
        let mut cluster = Cluster::<P>::new(ReplicaOptions::default());
        let (stall_ms, _) = cluster.run_with_load(1, 1_500, |cluster, elapsed_ms| {
            cluster.node(N1).request(Request::Transfer(N3));
            if elapsed_ms == crash_at_ms {
                cluster.running.remove(&N3);
            }
        });

        // If n3 crashes before the transfer can start, the log must not stall at all.
        let max_stall_ms = if crash_at_ms == 0 { 0 } else { MAX_ELECTION_MS };
        assert!(stall_ms <= max_stall_ms, "{stall_ms} ms after a crash at {crash_at_ms} ms");
    }
}

fn a_transfer_request_expires_after_two_timeouts_or_a_leader_change<P: LogReplica>() {
    for is_leader_replaced in [false, true] {
        let mut cluster = Cluster::<P>::new(ReplicaOptions::default());
        cluster.running.remove(&N3);
        cluster.node(N1).request(Request::Transfer(N3));

        if is_leader_replaced {
            for id in [N2, N1] {
                cluster.node(id).request(Request::Campaign);
                assert_eq!(elected_leaders(&cluster.run_for(20)), [id]);
            }
        } else {
            cluster.run_for(2 * MAX_ELECTION_MS);
        }

        // If the request were still pending, n3 would now take over.
        cluster.start(N3, WITHOUT_PROBE);
        assert_eq!(elected_leaders(&cluster.run_for(1_000)), []);
    }
}

/// n3 replies to the leader, but never receives the message that tells it to take over. Each leader tries the transfer
/// once, which costs one election, and then backs off for 16 election timeouts. The start time determines which node
/// wins these elections.
fn repeated_transfer_requests_do_not_cause_repeated_stalls<P: LogReplica>() {
    let request_transfer_on_all_nodes = |cluster: &mut Cluster<P>, _| {
        for node in cluster.running.values_mut() {
            node.request(Request::Transfer(N3));
        }
    };

    for leases in [false, true] {
        for start_ms in (0..12).map(|trial| 137 * trial) {
            let mut cluster = Cluster::<P>::new(ReplicaOptions { leases, ..ReplicaOptions::default() });
            cluster.run_for(start_ms);

            cluster.link_to_n3.dropped_variants = &["Campaign", "TimeoutNow"];
            let (stall_ms, leaders) = cluster.run_with_load(5, 3_000, request_transfer_on_all_nodes);
            let attempted_by = &cluster.link_to_n3.dropped_senders;
            assert!(
                matches!(attempted_by[..], [N1] | [N1, N2]),
                "{attempted_by:?} asked from {start_ms} ms on, leases: {leases}"
            );

            // Each new leader costs one election timeout. There can be more new leaders than transfer attempts, because
            // a rival whose timer fires within the same round trip deposes the winner. Raft without leases stalls for
            // one timeout but keeps its leader.
            let allowed_timeouts = u32::try_from(leaders.len()).unwrap().max(1);
            assert!(
                stall_ms <= allowed_timeouts * MAX_ELECTION_MS,
                "{stall_ms} ms from {start_ms} ms on, leases: {leases}, {leaders:?}"
            );

            // Once the link works and the backoff has expired, the transfer succeeds.
            cluster.link_to_n3.dropped_variants = &[];
            cluster.run_for(16 * MAX_ELECTION_MS);
            cluster.run_with_load(10, 2 * MAX_ELECTION_MS, request_transfer_on_all_nodes);
            cluster.node(N3).request(Request::Read(7));
            assert!(
                cluster.run_for(10).contains(&(N3, Output::Readable(7))),
                "n3 leads: {start_ms} ms, leases: {leases}"
            );
        }
    }
}

/// The backoff after a failed transfer outlasts the leader's term, but ends as soon as the successor has been leader.
fn the_transfer_backoff_ends_once_the_successor_has_been_leader<P: LogReplica>() {
    let mut cluster = Cluster::<P>::new(ReplicaOptions::default());
    let elect = |cluster: &mut Cluster<P>, id| {
        cluster.node(id).request(Request::Campaign);
        assert_eq!(elected_leaders(&cluster.run_for(20)), [id]);
    };

    // Make a transfer to n3 fail. Dropping `Willing`, the reply to a probe, also keeps n3 from winning an election on
    // its own.
    cluster.link_to_n3.dropped_variants = &["Campaign", "TimeoutNow", "Willing"];
    cluster.node(N1).request(Request::Transfer(N3));
    cluster.run_for(2 * MAX_ELECTION_MS);

    // n1 still backs off after losing and regaining leadership.
    cluster.link_to_n3.dropped_variants = &[];
    cluster.node(N2).request(Request::Campaign);
    cluster.run_for(20);
    elect(&mut cluster, N1);
    cluster.node(N1).request(Request::Transfer(N3));
    assert_eq!(elected_leaders(&cluster.run_for(MAX_ELECTION_MS)), []);

    elect(&mut cluster, N3);
    elect(&mut cluster, N1);
    cluster.node(N1).request(Request::Transfer(N3));
    assert_eq!(elected_leaders(&cluster.run_for(20)), [N3]);
}

/// The link to n3 can't keep up with the client, so n3 lags further and further behind.
fn a_successor_that_falls_behind_costs_at_most_one_election<P: LogReplica>() {
    for (transmit_ms, thrifty) in [(2, false), (3, false), (3, true)] {
        for first_request_ms in [0, 20, 100, 300] {
            let mut cluster = Cluster::<P>::new(ReplicaOptions { thrifty, ..ReplicaOptions::default() });
            cluster.link_to_n3.transmit_time = transmit_ms * MS;

            let (stall_ms, _) = cluster.run_with_load(1, 2_000, |cluster, elapsed_ms| {
                if elapsed_ms >= first_request_ms && elapsed_ms % 20 == 0 {
                    cluster.node(N1).request(Request::Transfer(N3));
                }
            });

            assert!(
                stall_ms <= MAX_ELECTION_MS,
                "{stall_ms} ms with {transmit_ms} ms for a command, from {first_request_ms} ms on"
            );
        }
    }
}

/// A driver that takes a checkpoint after a step and then also appends that step's records stores them twice. The panic
/// during replay must point to this bug.
fn replay_explains_a_checkpoint_that_was_taken_too_early<P: LogReplica>() {
    let mut replica = P::create(N1, ReplicaOptions::default());
    let mut out = Effects::new();
    replica.step_all([Request::Campaign, Request::Campaign].map(Event::Request), &mut out);

    let records = replica.checkpoint().into_iter().chain(out.records);
    let message = panic_message(|| _ = Driver::new(N1, P::create(N1, ReplicaOptions::default()), records));
    assert!(message.contains("takes a checkpoint after a step"), "{message}");
}
