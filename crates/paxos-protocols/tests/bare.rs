//! What `docs/src/bare-replica.md` promises, for Multi-Paxos and Raft on a `Driver`.

use std::{
    collections::{BTreeMap, VecDeque},
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use paxos_protocols::{
    leader::{Driver, Io},
    messages::{
        Slot,
        multi::{Entry, Output, PART, Request, Timer},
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
/// The longest election timeout and a few round trips, in milliseconds.
const ELECTION: u32 = 420;

/// The options of a replica in these tests.
#[derive(Clone, Copy, Default)]
struct With {
    leases: bool,
    equal_snapshots: bool,
    probe: bool,
    /// Only for Multi-Paxos.
    thrifty: bool,
}

trait Log: Process<Timer = Timer, Request = Request<u64>, Output = Output<u64>> + Sized {
    fn create(id: NodeId, with: With) -> Self;
}

/// Implements [`Log`] for the replica of a crate, and runs all tests with it.
macro_rules! test_log {
    ($log:ident as $module:ident, $thrifty:expr => $($test:ident)*) => {
        impl Log for $log::Replica<u64> {
            fn create(id: NodeId, with: With) -> Self {
                let replica = Self::shipped(id, Quorums::majority(NodeSet::first(3)).unwrap()).leased(with.leases);
                let replica: Self = $thrifty(replica, with.thrifty);
                replica.with_equal_snapshots(with.equal_snapshots).probing_at_start(with.probe)
            }
        }

        mod $module {
            $(#[test]
            fn $test() {
                super::$test::<super::$log::Replica<u64>>();
            })*
        }
    };
    ($log:ident as $module:ident, $thrifty:expr) => {
        test_log!($log as $module, $thrifty =>
            a_transfer_goes_on_with_a_new_leader_only_if_snapshots_are_declared_equal
            a_probe_at_the_start_leaves_a_leader_alone_and_saves_a_timeout_without_one
            with_leases_a_node_does_not_probe_at_its_start
            a_lease_ends_before_a_late_tick_answers_a_read
            a_waiting_heartbeat_prevents_an_election_at_a_late_tick
            each_command_of_a_tick_has_its_own_message_and_record
            no_vote_leaves_after_a_failed_sync
            a_restart_delivers_the_snapshot_and_all_later_slots_again
            a_handover_to_a_node_that_is_behind_does_not_stop_the_log
            one_request_hands_over_to_a_node_that_keeps_up
            a_successor_that_fails_costs_at_most_one_election
            a_request_to_hand_over_ends_after_two_timeouts_or_with_the_lead
            repeated_requests_cause_no_series_of_pauses
            a_backoff_ends_when_the_successor_has_led
            a_successor_that_falls_behind_costs_at_most_one_election
            the_replay_of_a_checkpoint_before_the_append_names_its_cause
        );
    };
}

test_log!(multi as of_multi, Self::thrifty);
test_log!(raft as of_raft, |replica, _| replica);

/// The disk and the network of a node.
struct Machine<P: Log> {
    records: Vec<P::Record>,
    outbox: Vec<(NodeId, P::Message)>,
    is_broken: bool,
}

impl<P: Log> Io<P> for Machine<P> {
    type Error = &'static str;

    fn send(&mut self, to: NodeId, message: &P::Message) {
        self.outbox.push((to, message.clone()));
    }

    fn append(&mut self, record: &P::Record) -> Result<(), Self::Error> {
        self.records.push(record.clone());
        Ok(())
    }

    fn sync(&mut self) -> Result<(), Self::Error> {
        if self.is_broken { Err("input/output error") } else { Ok(()) }
    }
}

/// Three nodes. A message takes a millisecond.
struct Cluster<P: Log> {
    now: Duration,
    with: With,
    running: BTreeMap<NodeId, Driver<P>>,
    machines: BTreeMap<NodeId, Machine<P>>,
    to_n3: Link<P>,
}

/// A link that keeps the order of its messages, and is busy for a while after each command.
struct Link<P: Log> {
    per_command: Duration,
    /// The names of the messages that never arrive.
    loses: &'static [&'static str],
    /// The sender of each message that was lost.
    lost: Vec<NodeId>,
    free_at: Duration,
    queue: VecDeque<(NodeId, P::Message)>,
}

impl<P: Log> Cluster<P> {
    /// n1 leads.
    fn new(with: With) -> Self {
        let machine = |id| (id, Machine { records: Vec::new(), outbox: Vec::new(), is_broken: false });
        let machines = [N1, N2, N3].map(machine).into();
        let to_n3 = Link {
            per_command: Duration::ZERO,
            loses: &[],
            lost: Vec::new(),
            free_at: Duration::ZERO,
            queue: VecDeque::new(),
        };
        let mut cluster = Self { now: Duration::ZERO, with, running: BTreeMap::new(), machines, to_n3 };
        [N1, N2, N3].into_iter().for_each(|id| cluster.start(id, false));
        cluster.node(N1).request(Request::Campaign);
        assert_eq!(leaders(&cluster.run(600)), [N1]);
        cluster
    }

    fn start(&mut self, id: NodeId, probe: bool) {
        let records = self.machines[&id].records.clone();
        self.running.insert(id, Driver::new(id, P::create(id, With { probe, ..self.with }), records));
    }

    fn node(&mut self, id: NodeId) -> &mut Driver<P> {
        self.running.get_mut(&id).expect("the node runs")
    }

    fn tick(&mut self, id: NodeId) -> Result<Vec<Output<u64>>, &'static str> {
        self.running.get_mut(&id).expect("the node runs").tick(self.now, self.machines.get_mut(&id).unwrap())
    }

    fn deliver(&mut self) {
        for (from, machine) in &mut self.machines {
            for (to, message) in machine.outbox.drain(..) {
                match self.running.get_mut(&to) {
                    Some(_) if to == N3 => self.to_n3.queue.push_back((*from, message)),
                    Some(node) => node.receive(*from, message),
                    None => {}
                }
            }
        }
        while self.to_n3.free_at <= self.now
            && let Some((from, message)) = self.to_n3.queue.pop_front()
        {
            let text = format!("{message:?}");
            if self.to_n3.loses.iter().any(|name| text.starts_with(name)) {
                self.to_n3.lost.push(from);
                continue;
            }
            if text.contains("Command") {
                self.to_n3.free_at = self.now + self.to_n3.per_command;
            }
            self.running.entry(N3).and_modify(|node| node.receive(from, message));
        }
    }

    /// Each node gets a tick only when it asks for one.
    fn run(&mut self, milliseconds: u32) -> Vec<(NodeId, Output<u64>)> {
        let mut outputs = Vec::new();
        for _ in 0..milliseconds {
            self.now += MS;
            self.deliver();
            for id in self.running.keys().copied().collect::<Vec<_>>() {
                if self.running[&id].next_tick().is_some_and(|at| at <= self.now) {
                    outputs.extend(self.tick(id).unwrap().into_iter().map(|output| (id, output)));
                }
            }
        }
        outputs
    }

    /// Has ten commands chosen, and returns the slot after them.
    fn ten_commands(&mut self) -> Slot {
        (0..10).for_each(|command| self.node(N1).request(Request::Propose(command)));
        let slot = |(_, output)| if let Output::Chosen { slot, .. } = output { Some(slot) } else { None };
        self.run(100).into_iter().filter_map(slot).max().expect("a chosen slot").next()
    }

    /// A client offers a command to all nodes in each `period`. `each_millisecond` gets the time since the beginning.
    /// Returns the time in which the client had to wait for the next chosen slot, in all, and the new leaders.
    fn load(&mut self, period: u32, length: u32, each_millisecond: impl Fn(&mut Self, u32)) -> (u32, Vec<NodeId>) {
        let (mut newest, mut last, mut pause, mut new_leaders) = (Slot(0), 0, 0, Vec::new());
        for time in 0..length {
            if time % period == 0 {
                self.running.values_mut().for_each(|node| node.request(Request::Propose(7)));
            }
            each_millisecond(self, time);
            for (id, output) in self.run(1) {
                match output {
                    Output::Chosen { slot, value: Entry::Command(_) } if newest < slot => (newest, last) = (slot, time),
                    Output::Leads { .. } => new_leaders.push(id),
                    _ => {}
                }
            }
            pause += u32::from(period + 2 < time - last);
        }
        (pause, new_leaders)
    }
}

fn leaders(outputs: &[(NodeId, Output<u64>)]) -> Vec<NodeId> {
    outputs.iter().filter(|(_, output)| matches!(output, Output::Leads { .. })).map(|(id, _)| *id).collect()
}

fn panic_of(run: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(run)).expect_err("a panic");
    panic.downcast_ref::<String>().cloned().unwrap_or_else(|| panic.downcast_ref::<&str>().unwrap().to_string())
}

/// n3 gets a snapshot whose bytes are the ID of their maker, and its leader fails after the first parts. Returns the
/// first and the last byte of what n3 installs.
fn interrupted_transfer<P: Log>(equal_snapshots: bool) -> (u8, u8) {
    let mut cluster = Cluster::<P>::new(With { equal_snapshots, ..With::default() });
    cluster.running.remove(&N3);
    for _ in 0..3 {
        let upto = cluster.ten_commands();
        for id in [N1, N2] {
            cluster.node(id).request(Request::Compact { upto, state: vec![id.0; 100 * PART].into() });
        }
    }
    cluster.start(N3, false);
    let stored = cluster.machines[&N3].records.len();
    assert!((0..5_000).any(|_| {
        cluster.run(1);
        stored + 8 <= cluster.machines[&N3].records.len()
    }));
    cluster.running.remove(&N1);
    let installed = |(id, output)| match output {
        Output::Installed { state, .. } if id == N3 => Some((state.as_slice()[0], state.as_slice()[100 * PART - 1])),
        _ => None,
    };
    let live = cluster.run(5_000).into_iter().find_map(installed).expect("n3 installs a snapshot");
    cluster.start(N3, false);
    assert_eq!(cluster.run(1).into_iter().find_map(installed), Some(live), "the replay has the same result");
    live
}

fn a_transfer_goes_on_with_a_new_leader_only_if_snapshots_are_declared_equal<P: Log>() {
    assert_eq!(interrupted_transfer::<P>(false), (2, 2));
    assert_eq!(interrupted_transfer::<P>(true), (1, 2));
}

fn a_probe_at_the_start_leaves_a_leader_alone_and_saves_a_timeout_without_one<P: Log>() {
    let mut cluster = Cluster::<P>::new(With::default());
    cluster.start(N3, true);
    assert_eq!(leaders(&cluster.run(1_000)), []);
    [N1, N2, N3].into_iter().for_each(|id| cluster.start(id, id == N3));
    assert_eq!(leaders(&cluster.run(20)), [N3]);
    cluster.node(N2).request(Request::Campaign);
    assert_eq!(leaders(&cluster.run(20)), [N2]);
}

fn with_leases_a_node_does_not_probe_at_its_start<P: Log>() {
    let mut cluster = Cluster::<P>::new(With { leases: true, ..With::default() });
    cluster.deliver();
    cluster.start(N3, true);
    cluster.tick(N3).unwrap();
    assert_eq!(cluster.machines[&N3].outbox, []);
}

fn a_lease_ends_before_a_late_tick_answers_a_read<P: Log>() {
    for (pause, is_answered) in [(1, true), (170, false)] {
        let mut cluster = Cluster::<P>::new(With { leases: true, ..With::default() });
        cluster.now += pause * MS;
        cluster.node(N1).request(Request::Read(7));
        assert_eq!(cluster.tick(N1).unwrap().contains(&Output::Readable(7)), is_answered);
    }
}

fn a_waiting_heartbeat_prevents_an_election_at_a_late_tick<P: Log>() {
    let mut cluster = Cluster::<P>::new(With::default());
    cluster.node(N1).request(Request::Read(7));
    cluster.tick(N1).unwrap();
    cluster.deliver();
    cluster.now += 500 * MS;
    assert_eq!(cluster.tick(N2), Ok(Vec::new()), "n2 still follows n1");
    cluster.now += 500 * MS;
    assert_eq!(cluster.tick(N2), Ok(vec![Output::Follows { leader: None }]));
}

fn each_command_of_a_tick_has_its_own_message_and_record<P: Log>() {
    let mut cluster = Cluster::<P>::new(With::default());
    (0..3).for_each(|command| cluster.node(N1).request(Request::Propose(command)));
    cluster.tick(N1).unwrap();
    let Machine { records, outbox, .. } = &cluster.machines[&N1];
    assert!(6 <= outbox.len() && outbox.iter().all(|(_, message)| P::parts(message).is_none()));
    assert!(records.iter().all(|record| P::record_parts(record).is_none()));
}

fn no_vote_leaves_after_a_failed_sync<P: Log>() {
    let mut cluster = Cluster::<P>::new(With::default());
    cluster.deliver();
    cluster.tick(N2).unwrap();
    cluster.node(N1).request(Request::Propose(7));
    cluster.tick(N1).unwrap();
    cluster.deliver();
    cluster.machines.get_mut(&N2).unwrap().is_broken = true;
    assert_eq!(cluster.tick(N2), Err("input/output error"));
    cluster.machines.get_mut(&N2).unwrap().is_broken = false;
    assert!(panic_of(|| _ = cluster.tick(N2)).contains("the disk has failed"));
    assert_eq!(cluster.machines[&N2].outbox, []);
}

fn a_restart_delivers_the_snapshot_and_all_later_slots_again<P: Log>() {
    let mut cluster = Cluster::<P>::new(With::default());
    let (upto, end) = (cluster.ten_commands(), cluster.ten_commands());
    for upto in [upto, Slot(99)] {
        cluster.node(N2).request(Request::Compact { upto, state: b"state"[..].into() }); // the second one is ignored
    }
    cluster.run(1);
    cluster.machines.get_mut(&N2).unwrap().records = cluster.running[&N2].process().checkpoint();
    cluster.start(N2, false);
    let slots = cluster.run(200).into_iter().filter_map(|(_, output)| match output {
        Output::Installed { upto, .. } => Some(upto.0 - 1),
        Output::Chosen { slot, .. } => Some(slot.0),
        _ => None,
    });
    assert_eq!(slots.collect::<Vec<_>>(), Vec::from_iter(upto.0 - 1..end.0));
}

/// n3 lacks many small commands or a few large ones. In both cases, its link needs two seconds for them.
fn a_handover_to_a_node_that_is_behind_does_not_stop_the_log<P: Log>() {
    for (missed, per_command, leases) in [(1_000, 2, false), (50, 40, false), (50, 40, true)] {
        for every in [1, 40, 1_000] {
            let mut cluster = Cluster::<P>::new(With { leases, ..With::default() });
            cluster.running.remove(&N3);
            cluster.load(1, missed, |_, _| {});
            cluster.start(N3, false);
            cluster.to_n3.per_command = per_command * MS;
            let period = 4 * per_command;
            let (pause, leaders) = cluster.load(period, 6_000, |cluster, time| {
                if time % every == 0 {
                    cluster.node(N1).request(Request::Transfer(N3));
                }
            });
            assert!(pause <= ELECTION, "{pause} ms with {missed} commands, and a request every {every} ms");
            // With leases, the followers wait for a timeout, and then any of them can win.
            assert!(leaders == [N3] || leases && !leaders.is_empty(), "{leaders:?}");
        }
    }
}

/// The request can arrive just before the election timer of the leader fires.
fn one_request_hands_over_to_a_node_that_keeps_up<P: Log>() {
    for wait in 0..200 {
        let mut cluster = Cluster::<P>::new(With::default());
        cluster.run(2 * wait);
        cluster.node(N1).request(Request::Transfer(N3));
        let (pause, leaders) = cluster.load(1, 100, |_, _| {});
        assert!(pause <= 10 && leaders == [N3], "{pause} ms, {leaders:?}");
    }
}

fn a_successor_that_fails_costs_at_most_one_election<P: Log>() {
    for crash in 0..8 {
        let mut cluster = Cluster::<P>::new(With::default());
        let (pause, _) = cluster.load(1, 1_500, |cluster, time| {
            cluster.node(N1).request(Request::Transfer(N3));
            if time == crash {
                cluster.running.remove(&N3);
            }
        });
        assert!(pause <= if crash == 0 { 0 } else { ELECTION }, "{pause} ms after a crash at {crash} ms");
    }
}

fn a_request_to_hand_over_ends_after_two_timeouts_or_with_the_lead<P: Log>() {
    for is_replaced in [false, true] {
        let mut cluster = Cluster::<P>::new(With::default());
        cluster.running.remove(&N3);
        cluster.node(N1).request(Request::Transfer(N3));
        if is_replaced {
            for id in [N2, N1] {
                cluster.node(id).request(Request::Campaign);
                assert_eq!(leaders(&cluster.run(20)), [id]);
            }
        } else {
            cluster.run(2 * ELECTION);
        }
        cluster.start(N3, false);
        assert_eq!(leaders(&cluster.run(1_000)), []);
    }
}

/// n3 answers, but never hears that it should take over. Each leader tries once, which costs one election, and then
/// backs off for 16 election timeouts. Which node wins these elections depends on the starting time.
fn repeated_requests_cause_no_series_of_pauses<P: Log>() {
    let ask_all = |cluster: &mut Cluster<P>, _| {
        cluster.running.values_mut().for_each(|node| node.request(Request::Transfer(N3)));
    };
    for leases in [false, true] {
        for start in (0..12).map(|turn| 137 * turn) {
            let mut cluster = Cluster::<P>::new(With { leases, ..With::default() });
            cluster.run(start);
            cluster.to_n3.loses = &["Campaign", "TimeoutNow"];
            let (pause, leaders) = cluster.load(5, 3_000, ask_all);
            let asked = &cluster.to_n3.lost;
            assert!(matches!(asked[..], [N1] | [N1, N2]), "{asked:?} asked from {start} ms on, leases: {leases}");
            // Each new leader costs one election timeout. There can be more of them than attempts, because a rival
            // whose timer fires within the same round trip deposes the winner. Raft without leases pauses for one
            // timeout but keeps its leader.
            let timeouts = u32::try_from(leaders.len()).unwrap().max(1);
            assert!(pause <= timeouts * ELECTION, "{pause} ms from {start} ms on, leases: {leases}, {leaders:?}");
            cluster.to_n3.loses = &[];
            cluster.run(16 * ELECTION);
            cluster.load(10, 2 * ELECTION, ask_all);
            cluster.node(N3).request(Request::Read(7));
            assert!(cluster.run(10).contains(&(N3, Output::Readable(7))), "n3 leads: {start} ms, leases: {leases}");
        }
    }
}

/// A backoff outlasts the term in which the transfer failed, but ends as soon as the successor has led.
fn a_backoff_ends_when_the_successor_has_led<P: Log>() {
    let mut cluster = Cluster::<P>::new(With::default());
    let elect = |cluster: &mut Cluster<P>, id| {
        cluster.node(id).request(Request::Campaign);
        assert_eq!(leaders(&cluster.run(20)), [id]);
    };
    // n3 can't win an election while it gets no answers.
    cluster.to_n3.loses = &["Campaign", "TimeoutNow", "Willing"];
    cluster.node(N1).request(Request::Transfer(N3));
    cluster.run(2 * ELECTION);
    cluster.to_n3.loses = &[];
    cluster.node(N2).request(Request::Campaign);
    cluster.run(20);
    elect(&mut cluster, N1);
    cluster.node(N1).request(Request::Transfer(N3));
    assert_eq!(leaders(&cluster.run(ELECTION)), []);

    elect(&mut cluster, N3);
    elect(&mut cluster, N1);
    cluster.node(N1).request(Request::Transfer(N3));
    assert_eq!(leaders(&cluster.run(20)), [N3]);
}

/// The link to n3 is slower than the client, so the lag of n3 is short only at first.
fn a_successor_that_falls_behind_costs_at_most_one_election<P: Log>() {
    for (per_command, thrifty) in [(2, false), (3, false), (3, true)] {
        for first in [0, 20, 100, 300] {
            let mut cluster = Cluster::<P>::new(With { thrifty, ..With::default() });
            cluster.to_n3.per_command = per_command * MS;
            let (pause, _) = cluster.load(1, 2_000, |cluster, time| {
                if first <= time && time % 20 == 0 {
                    cluster.node(N1).request(Request::Transfer(N3));
                }
            });
            assert!(pause <= ELECTION, "{pause} ms with {per_command} ms for a command, from {first} ms on");
        }
    }
}

fn the_replay_of_a_checkpoint_before_the_append_names_its_cause<P: Log>() {
    let (mut replica, mut out) = (P::create(N1, With::default()), Effects::new());
    replica.step_all([Request::Campaign, Request::Campaign].map(Event::Request), &mut out);
    let records = replica.checkpoint().into_iter().chain(out.records);
    let panic = panic_of(|| _ = Driver::new(N1, P::create(N1, With::default()), records));
    assert!(panic.contains("takes a checkpoint after a step"), "{panic}");
}
