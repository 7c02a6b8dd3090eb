//! Executes a timed run. A `World` from `paxos-sim` holds the nodes, their disks and the messages in flight, and this
//! module decides when each of the world's choices happens.
//!
//! The `timed` module in `paxos-sim` picks all faults from one random generator, so it can only omit whole categories
//! of faults. A student needs a run with just two or three faults, so here each fault is a step of a [`Plan`] that the
//! grader can remove.
//!
//! - `steps.rs` executes the plan's steps and checks for progress at the end.
//! - `network.rs` decides when a message arrives, and whether it is lost or duplicated.
//! - `economy.rs` measures the costs in stage 5.
//! - `simulated.rs` wraps the adapter so that a world can run it.

mod economy;
mod network;
mod simulated;
mod steps;

use std::collections::BTreeMap;

use paxos_messages::{
    Bytes,
    multi::{Entry, Output, Request, Timer},
};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, ChoiceOf, Happening, Packet, Setting, World};

use self::simulated::SimulatedNode;
use crate::{
    Adapter, Design, Stage,
    bounds::{FLOOD, PENDING, RETRY, SYNC},
    clock::Clock,
    ledger::{Failure, FailureKind, Ledger, command_of},
    outcome::{self, Outcome},
    plan::Plan,
    step::{Moment, random},
    trace::{Trace, TraceEvent},
    watchdog::Watchdog,
};

/// Executes a plan that consists of episodes.
pub(crate) fn run_timed(design: Design, plan: &Plan, watchdog: &Watchdog, trace: Trace) -> Outcome {
    let mut run = TimedRun::new(design, plan, watchdog, trace);
    let failure = run.execute().err();
    Outcome { nodes: run.nodes, failure, work: run.event_count, message_faults: run.message_faults, trace: run.trace }
}

/// A timed run in progress. All times are in simulated milliseconds.
struct TimedRun<'a> {
    plan: &'a Plan,
    watchdog: &'a Watchdog,
    world: World<SimulatedNode>,
    nodes: NodeSet,
    ledger: Ledger,
    now: u64,
    /// The scheduled events, keyed by their time and sequence number.
    queue: BTreeMap<(u64, u64), Scheduled>,
    /// The number of events scheduled so far. It provides the sequence numbers and measures the run's work.
    event_count: u64,
    machines: BTreeMap<NodeId, Machine>,
    links: BTreeMap<(NodeId, NodeId), Link>,
    /// The node that currently has each role.
    roles: Vec<NodeId>,
    /// The nodes that claim to lead, most recently elected last.
    leaders: Vec<NodeId>,
    /// The moments that occurred during the latest event.
    latest_moments: Vec<Moment>,
    /// The percentages of messages that are lost, duplicated and late.
    fault_rates: [u64; 3],
    /// The IDs of the messages that have had one of these faults.
    message_faults: Vec<u64>,
    /// The current second and the number of effects in it, for detecting floods.
    effects_in_second: (u64, u64),
    /// The number of messages between different nodes, and the number of bytes sent and stored.
    costs: (u64, u64),
    trace: Trace,
}

#[derive(Clone, Debug)]
enum Scheduled {
    /// A message arrives. `cause` is the trace line of the event that sent it.
    Arrive {
        packet: Packet<Bytes>,
        cause: Option<usize>,
        fate: Fate,
    },
    Fire(NodeId, Timer),
    Sync(NodeId),
    /// A client resends its command, unless it has had a response.
    Retry {
        client: usize,
        attempt: usize,
    },
}

/// What the network does with a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Normal,
    Lost,
    Duplicated,
    Late,
    /// The second arrival of a duplicated message.
    Copy,
    /// The message is lost because its sender crashed.
    SenderCrashed,
}

/// The scheduling state of one node's timers and disk.
#[derive(Debug, Default)]
struct Machine {
    /// Each timer's key in the event queue.
    timers: BTreeMap<Timer, (u64, u64)>,
    /// How many timers the node has set. The count seeds each timer's random duration.
    timers_set: u64,
    is_syncing: bool,
    /// How long a sync takes if the disk is slow.
    slow_sync_ms: Option<u64>,
    /// For each message that is waiting for a sync, the trace line that caused it.
    causes: BTreeMap<Bytes, Option<usize>>,
}

/// One direction of the connection between two nodes.
#[derive(Debug, Default)]
struct Link {
    sent_count: u64,
    /// When the latest message arrives if it has no fault. Later messages don't overtake it.
    last_arrival: u64,
    is_cut: bool,
    /// The messages that are being held back, with their sequence numbers. `None` if the link isn't holding messages.
    held: Option<Vec<(u64, Scheduled)>>,
}

/// An effect of a choice. This is an owned version of `Happening`, which only borrows its data.
enum Effect {
    Sent(Packet<Bytes>),
    Wrote(Bytes),
    TimerSet(Timer),
    Output(Output<crate::Command>),
}

impl<'a> TimedRun<'a> {
    fn new(design: Design, plan: &'a Plan, watchdog: &'a Watchdog, trace: Trace) -> Self {
        let (nodes, _) = plan.expand();
        let setting = Setting::new(Quorums::majority(nodes).expect("a plan has nodes"));
        let mut roles: Vec<NodeId> = nodes.iter().collect();
        roles.sort_by_key(|node| random(&[plan.seed, node.0.into(), 0]));

        Self {
            plan,
            watchdog,
            world: World::new(setting, |id| SimulatedNode {
                adapter: Adapter::new(design, id, nodes),
                is_placeholder: true,
            }),
            nodes,
            ledger: Ledger::new(Clock::Milliseconds),
            now: 0,
            queue: BTreeMap::new(),
            event_count: 0,
            machines: BTreeMap::new(),
            links: BTreeMap::new(),
            roles,
            leaders: Vec::new(),
            latest_moments: Vec::new(),
            fault_rates: [0; 3],
            message_faults: Vec::new(),
            effects_in_second: (0, 0),
            costs: (0, 0),
            trace,
        }
    }

    /// Handles events until `is_done` returns true or `timeout` milliseconds have passed. Returns whether it is done.
    fn run_until(&mut self, timeout: u64, is_done: impl Fn(&Self) -> bool) -> Result<bool, Failure> {
        let deadline = self.now + timeout;
        while !is_done(self) {
            let Some(next) = self.queue.first_entry().filter(|next| next.key().0 <= deadline) else {
                self.now = deadline;
                return Ok(false);
            };
            let ((time, sequence), event) = next.remove_entry();
            self.now = time;
            self.latest_moments.clear();
            self.handle_event(sequence, event)?;
        }
        Ok(true)
    }

    fn handle_event(&mut self, sequence: u64, event: Scheduled) -> Result<(), Failure> {
        match event {
            Scheduled::Arrive { packet, cause, fate } => self.arrive(sequence, packet, cause, fate),
            Scheduled::Fire(node, timer) => self.fire_timer(node, timer),
            Scheduled::Sync(node) => {
                self.machine(node).is_syncing = false;
                let line = self.trace.add(self.now, node, None, || TraceEvent::Synced);
                self.apply_choice(node, &Choice::Sync(node), line)
            }
            Scheduled::Retry { client, .. } if self.ledger.clients[client].response.is_some() => Ok(()),
            Scheduled::Retry { client, attempt } => {
                // A leader without a majority assigns a slot to every retry, so the client backs off exponentially.
                self.schedule(RETRY << (attempt + 1).min(3), Scheduled::Retry { client, attempt: attempt + 1 });
                // An old leader may not know that it has been replaced, so the client tries each leader in turn.
                let leader = self.leaders.iter().rev().cycle().nth(attempt);
                leader.copied().map_or(Ok(()), |leader| self.send_request(leader, client))
            }
        }
    }

    /// Fires a timer, unless the node has cancelled it.
    fn fire_timer(&mut self, node: NodeId, timer: Timer) -> Result<(), Failure> {
        if !self.world.timers(node).contains(&timer) {
            return Ok(());
        }
        let line = self
            .trace
            .add(self.now, node, None, || TraceEvent::TimerFired(self.world.process(node).adapter.timer_name(timer)));
        self.apply_choice(node, &Choice::Fire(node, timer), line)
    }

    /// Creates a client and sends its command to `node`.
    fn start_client(&mut self, node: NodeId) -> Result<(), Failure> {
        let client = self.ledger.clients.len();
        self.ledger.clients.push(Default::default());
        self.schedule(RETRY, Scheduled::Retry { client, attempt: 0 });
        self.send_request(node, client)
    }

    fn send_request(&mut self, node: NodeId, client: usize) -> Result<(), Failure> {
        if !self.world.is_up(node) || !self.ledger.record_request(node, client, self.now) {
            return Ok(());
        }
        let line = self.trace.add(self.now, node, None, || TraceEvent::Requested(command_of(client)));
        self.apply_choice(node, &Choice::Request(node, Request::Propose(command_of(client))), line)
    }

    /// Applies a choice that makes `node` take a step, and schedules the consequences. `line` is the choice's trace
    /// line.
    fn apply_choice(
        &mut self,
        node: NodeId,
        choice: &ChoiceOf<SimulatedNode>,
        line: Option<usize>,
    ) -> Result<(), Failure> {
        let mut effects = Vec::new();
        let mut collect_effect = |happening: Happening<'_, SimulatedNode>| match happening {
            Happening::Sent(packet) => effects.push(Effect::Sent(packet.clone())),
            Happening::Wrote(_, record) => effects.push(Effect::Wrote(record.clone())),
            Happening::TimerSet(_, timer) => effects.push(Effect::TimerSet(timer)),
            Happening::Told(_, output) => effects.push(Effect::Output(output.clone())),
            _ => {}
        };

        // Only a trace needs the causes of waiting messages, so skip all of them if there is no trace.
        let already_waiting = if self.trace.is_enabled() { self.world.waiting(node).count() } else { usize::MAX };
        outcome::guard_step(self.watchdog, node, || self.world.apply(choice, &mut collect_effect))?;

        let second = self.now / 1_000;
        let (counted_second, count) = self.effects_in_second;
        let earlier_count = if counted_second == second { count } else { 0 };
        self.effects_in_second = (second, effects.len() as u64 + earlier_count);
        if self.effects_in_second.1 > FLOOD {
            let description =
                format!("the nodes produced more than {FLOOD} messages, records and timers in one second");
            return Err(Failure::new(FailureKind::Flood, description, FLOOD_HELP));
        }
        if self.queue.len() as u64 > PENDING {
            let description = format!("more than {PENDING} messages and timers are pending at once");
            return Err(Failure::new(FailureKind::Flood, description, FLOOD_HELP));
        }

        for effect in effects {
            self.handle_effect(node, effect, line)?;
        }

        let new_causes: Vec<_> =
            self.world.waiting(node).skip(already_waiting).map(|sent| (sent.message.clone(), line)).collect();
        if self.world.has_unsynced(node) {
            self.machine(node).causes.extend(new_causes);
        } else {
            self.machine(node).causes.clear();
        }
        Ok(())
    }

    fn handle_effect(&mut self, node: NodeId, effect: Effect, line: Option<usize>) -> Result<(), Failure> {
        match effect {
            Effect::Sent(packet) => self.send(packet, line),
            Effect::Wrote(record) => {
                self.costs.1 += record.len() as u64;
                self.latest_moments.push(Moment::Written);
                self.trace.add(self.now, node, line, || TraceEvent::Wrote(record));
                let machine = self.machine(node);
                if !std::mem::replace(&mut machine.is_syncing, true) {
                    let sync_ms = machine.slow_sync_ms.unwrap_or(SYNC);
                    self.schedule(sync_ms, Scheduled::Sync(node));
                }
            }
            Effect::TimerSet(timer) => {
                let range = Adapter::length(timer).expect("a timer of the adapter");
                let [min_ms, max_ms] = [range.start(), range.end()].map(|time| time.as_millis() as u64);
                self.machine(node).timers_set += 1;
                let jitter =
                    random(&[self.plan.seed, node.0.into(), self.machine(node).timers_set]) % (max_ms - min_ms + 1);

                // Stage 1 doesn't require failover, so one node gets a head start in the first election.
                let is_first_election = self.plan.stage == Stage::Agree && self.now == 0;
                let delay = if is_first_election {
                    if node == self.roles[0] { min_ms } else { max_ms }
                } else {
                    min_ms + jitter
                };

                let queue_key = self.schedule(delay, Scheduled::Fire(node, timer));
                if let Some(old_key) = self.machine(node).timers.insert(timer, queue_key) {
                    self.queue.remove(&old_key);
                }
            }
            Effect::Output(Output::Chosen { value: Entry::Command(command), .. }) => {
                let line = self.trace.add(self.now, node, line, || TraceEvent::Delivered(command.clone()));
                self.ledger.check_delivery((node, self.nodes), &command, (self.now, line))?;
            }
            Effect::Output(output) => {
                let leads = matches!(output, Output::Leads { .. });
                self.trace.add(self.now, node, line, || TraceEvent::Leads(leads));
                self.leaders.retain(|leader| *leader != node);
                if leads {
                    self.leaders.push(node);
                    self.latest_moments.push(Moment::Elected);
                }
            }
        }
        Ok(())
    }

    /// Schedules an event `delay` milliseconds from now, and returns its key in the queue.
    fn schedule(&mut self, delay: u64, event: Scheduled) -> (u64, u64) {
        self.event_count += 1;
        self.queue.insert((self.now + delay, self.event_count), event);
        (self.now + delay, self.event_count)
    }

    fn machine(&mut self, node: NodeId) -> &mut Machine {
        self.machines.entry(node).or_default()
    }
}

const FLOOD_HELP: &str = "The nodes must not flood the cluster, or no time is left for clients' commands.";
