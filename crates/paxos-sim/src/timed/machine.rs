//! The simulation engine's data types: scheduled events, the state of each simulated node, and the observations from
//! which the engine schedules further events. A [`TargetedFault`] deliberately creates a rare situation.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use paxos_codec::encoded_len;
use paxos_host::writer::Writer;
use paxos_messages::{Ballot, Fact, Observed, Slot};
use paxos_process::{AdaptiveTimeouts, MessageGaps, NodeId, NodeSet, Past};
use paxos_wal::Image;
use serde::Serialize;

use super::{
    Counts, Kind, System, TargetedFault,
    event_queue::Time,
    storage::{SimulatedLog, encode_record},
};
use crate::{Happening, Packet, world::StepLimit};

/// A node's index in the engine's list of nodes.
type Position = usize;

/// The number of times that a node has crashed.
type Incarnation = u32;

/// The number of times that a timer has been set. Only a timer's latest generation may fire.
type Generation = u32;

/// A scheduled event. An event that carries a node's incarnation is ignored if that node has crashed in the meantime.
pub(super) enum SimEvent<P: Observed> {
    /// The link from the first node to the second has capacity for its next message.
    Transmit(Position, Position),
    /// A message reaches its receiver. The number is its size in bytes.
    Deliver(Packet<P::Message>, usize),
    /// The second node notices that the first node's connection has closed.
    ConnectionClosed(Position, Position),
    /// A timer expires, unless it has been restarted or cancelled.
    TimerExpired(Position, P::Timer, Generation),
    /// A node starts a batch of events if a CPU core is free.
    StartBatch(Position, Incarnation),
    /// A node has processed a batch, and has finished waiting for the sync if its votes needed one.
    BatchProcessed(Position, Incarnation),
    /// A sync finishes in the background, while its node was free to handle other events.
    SyncFinished(Position, Incarnation),
    /// A node has finished sending its votes.
    VotesSent(Position, Incarnation),
    /// A node's pause ends.
    Resume(Position),
    /// An idle node checks whether it has waited long enough to start its next sync.
    IdleSync(Position, Incarnation),
    /// The workload is polled for its next requests.
    PollLoad,
    /// A node restarts.
    Restart(Position, Incarnation),
    /// A node crashes.
    Crash(Position, Incarnation),
    /// A fault of this kind starts. The time is the mean interval until the next one.
    RandomFault(Kind, Time),
    /// A targeted fault starts.
    TargetedFault(TargetedFault),
    /// A node whose disk was slowed down by [`TargetedFault::PowerCut`] loses power.
    PowerCut(Position),
    /// The messages held back by [`TargetedFault::HeldAnswers`] are delivered.
    ReleaseHeldMessages,
    /// An absent node returns if the time has come.
    TryEndAbsence(Absence),
    /// These links are cut, and lose all messages.
    Cut(Vec<(NodeId, NodeId)>),
    /// These links are restored.
    Heal(Vec<(NodeId, NodeId)>),
    /// All of a node's links are clogged: they hold their messages back until the given time.
    Clog(Position, Time),
    /// A link's outage ends.
    Reconnect,
    /// The fault phase ends.
    EndFaults,
}

/// The state of a simulated node, apart from its process (the protocol's state machine), which lives in the
/// [`World`](crate::World).
pub(super) struct Machine<P: Observed> {
    pub(super) id: NodeId,
    pub(super) incarnation: Incarnation,
    /// Events that have arrived but haven't been processed yet.
    pub(super) inbox: VecDeque<InboxEvent<P>>,
    /// While messages and requests are waiting for overdue timers, the events that remain from the last time the node
    /// read its clock. See [`BatchOrder`](paxos_process::BatchOrder).
    pub(super) collected_events: Option<CollectedEvents>,
    /// Counts the node's messages to itself since its last event of another kind. They take no simulated time, so a
    /// loop of them would stop the clock.
    pub(super) own_message_limit: StepLimit,
    /// Whether the node is working on a batch.
    pub(super) is_busy: bool,
    /// Whether the node's batch was completed during a pause that hasn't ended yet.
    pub(super) has_paused_batch: bool,
    /// Decides when to write and sync records, as on a real node.
    pub(super) writer: Writer,
    pub(super) running_sync: Option<RunningSync>,
    /// The time before which no sync can finish.
    pub(super) disk_stalled_until: Time,
    /// A fault that delays each sync.
    pub(super) slow_disk: SlowPeriod,
    /// Whether a [`SimEvent::IdleSync`] event is pending.
    pub(super) is_idle_sync_scheduled: bool,
    pub(super) paused_until: Time,
    /// A fault that delays each step.
    pub(super) slow_steps: SlowPeriod,
    pub(super) slowdown: Slowdown,
    /// The speed of the node's clock, in thousandths of the correct speed.
    pub(super) clock_rate: Time,
    /// The latest generation of each timer.
    pub(super) timer_generations: BTreeMap<P::Timer, Generation>,
    /// The timers to start at the end of the batch.
    pub(super) pending_timers: Vec<P::Timer>,
    /// For each timer, the last generation that a fault has delayed. The delay matters only while that generation can
    /// still fire, and most election timers are restarted long before they would.
    pub(super) late_timers: BTreeMap<P::Timer, Generation>,
    /// The peers whose connections closed during the batch.
    pub(super) closed_peers: NodeSet,
    /// Whether the batch contains a message from another node.
    pub(super) heard_from_peer: bool,
    /// Adapts the timers that wait for another node, according to how long it usually stays silent.
    pub(super) message_gaps: MessageGaps,
    /// Lengthens timeouts when links or disks are slow, and after failed ballots.
    pub(super) adaptive_timeouts: AdaptiveTimeouts,
    /// The disk fault that will hit the node's next sync.
    pub(super) next_sync_fault: Option<Kind>,
    /// In a restart loop, how many more times the node will crash soon after restarting.
    pub(super) remaining_crashes: u32,
    /// Whether the disk is currently damaged or lost.
    pub(super) is_disk_unusable: bool,
    /// Whether the node has ever restarted without its data.
    pub(super) has_lost_disk: bool,
    /// What the node has learned from each peer's messages about the data that this peer must have on disk. Only runs
    /// with [`TargetedFault::OldCopy`] track this.
    pub(super) evidence: BTreeMap<NodeId, Evidence>,
    /// The state of the process before the first record in `log`. Recovery is checked by replaying the records on a
    /// copy.
    pub(super) initial_process: P,
    /// The contents of the disk, or `None` if the run is only a [measurement](System::is_measurement).
    pub(super) log: Option<SimulatedLog>,
    pub(super) work: Work,
}

/// The numbers of expired timers and of inputs (messages and requests) that a node has collected but not yet handled.
#[derive(Clone, Copy)]
pub(super) struct CollectedEvents {
    pub(super) timer_count: usize,
    pub(super) input_count: usize,
}

/// A period during which a fault adds `extra_delay` to each operation.
#[derive(Clone, Copy)]
pub(super) struct SlowPeriod {
    pub(super) until: Time,
    pub(super) extra_delay: Time,
}

impl SlowPeriod {
    pub(super) const NONE: Self = Self { until: 0, extra_delay: 0 };
}

/// The factors by which a node is slower than normal.
#[derive(Clone, Copy)]
pub(super) struct Slowdown {
    /// The factor for everything that the node does.
    pub(super) node: u64,
    /// An additional factor for its disk.
    pub(super) disk: u64,
}

/// The point in a run at which all faults ended.
#[derive(Clone, Copy)]
pub(super) struct FaultPhaseEnd {
    pub(super) at: Time,
    /// The number of choices made until then.
    pub(super) choice_count: usize,
}

/// A sync that the node has started but hasn't yet seen finish.
#[derive(Clone, Copy)]
pub(super) struct RunningSync {
    pub(super) duration: Time,
    /// Whether the node's batch lasts until the sync finishes. Otherwise the sync runs in the background.
    pub(super) is_blocking: bool,
    /// Whether a background sync has finished. The node notices this between batches.
    pub(super) is_finished: bool,
}

/// The current period in which no fault has been active and no new slot has been learned.
#[derive(Clone, Copy, Default)]
pub(super) struct Outage {
    /// The last time at which a new slot was learned or a fault was active.
    pub(super) started_at: Time,
    /// Whether a slot has been learned since the fault phase ended. After that, the workload may stop sending requests.
    pub(super) has_recovered: bool,
    /// The largest factor by which the nodes may have lengthened their timers during the outage.
    pub(super) max_timer_factor: u32,
}

/// The messages to a leader that [`TargetedFault::HeldAnswers`] is holding back, with their sizes.
pub(super) struct HeldMessages<P: Observed> {
    pub(super) leader: NodeId,
    pub(super) packets: Vec<(Packet<P::Message>, usize)>,
    /// Whether another node has got a slot chosen, in which case the messages will be released soon.
    pub(super) is_leader_replaced: bool,
}

/// The absence of a node that a targeted fault has crashed or isolated during membership changes.
pub(super) struct Absence {
    pub(super) position: Position,
    /// The voters at the time when the node left.
    pub(super) voters: NodeSet,
    /// The node returns once the voters have changed this many times in the run, or at `until` if that is earlier.
    pub(super) return_after_changes: usize,
    pub(super) until: Time,
}

/// What a node knows that one peer has promised, voted for or proposed, from the messages that it has received since it
/// last started. It is used to detect that the peer has restarted from an outdated backup.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Evidence {
    /// The summary of the peer's earlier actions that a real node would collect.
    pub(super) past: Past,
    /// The highest round in which the peer has made a promise. Like `last_command`, this comes from the facts that the
    /// invariants use, so it reveals an outdated disk even if a faulty process doesn't report a [`Past`] (as in the
    /// deliberately broken mutant X3).
    pub(super) promised_round: Option<u64>,
    /// The last of its own commands that the peer has proposed.
    pub(super) last_command: Option<Slot>,
}

/// An event in a node's inbox. Messages and requests come with their size in bytes.
pub(super) enum InboxEvent<P: Observed> {
    Deliver(Packet<P::Message>, usize),
    Request(P::Request, usize),
    /// The connection from this peer has closed.
    ConnectionClosed(NodeId),
    /// The given generation of a timer fires, unless the timer has been restarted or cancelled.
    Fire(P::Timer, Generation),
}

impl<P: Observed> InboxEvent<P> {
    /// Whether the event comes from outside the node.
    pub(super) fn is_external(&self) -> bool {
        match self {
            Self::Deliver(packet, _) => packet.from != packet.to,
            Self::Request(..) | Self::ConnectionClosed(_) => true,
            Self::Fire(..) => false,
        }
    }
}

/// The work that a node has done during a measurement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// The CPU time used, in nanoseconds.
    pub busy: Time,
    /// The number of syncs.
    pub syncs: u64,
    /// The total duration of the syncs, in nanoseconds.
    pub syncing: Time,
    /// The total size of the records written, in bytes.
    pub written: u64,
}

/// Returns the index of node `id` in `nodes`, and panics if it isn't there.
pub(super) fn position_of<P: Observed>(nodes: &[Machine<P>], id: NodeId) -> usize {
    nodes.iter().position(|node| node.id == id).expect("the node is in this cluster")
}

/// What the engine has observed in the world's steps: the messages and responses that it still has to send, and the
/// facts that the targeted faults and the outage check depend on.
pub(super) struct Observations<P: Observed> {
    pub(super) unsent_messages: Vec<Packet<P::Message>>,
    /// Responses to clients, each with its node and its size in bytes.
    pub(super) unsent_responses: Vec<(NodeId, P::Output, usize)>,
    /// Whether sending is deferred until the end of the batch.
    pub(super) is_sending_deferred: bool,
    /// The node that proposed most recently. In a leader-based log, this is probably the leader.
    pub(super) last_proposer: Option<NodeId>,
    /// A node that has just opened a ballot.
    pub(super) candidate: Option<NodeId>,
    /// The ballots in which a candidate has requested promises during the current [`Outage`]. This is a set because
    /// every `Prepare` reports its ballot as opened, including retransmissions and requests for further pages.
    pub(super) opened_ballots: BTreeSet<Ballot>,
    /// The highest slot that any node has learned.
    highest_learned: Option<Slot>,
    /// The node that has just raised `highest_learned` by being the first to learn a slot, if any.
    pub(super) first_learner: Option<NodeId>,
}

impl<P: Observed<Record: Serialize>> Observations<P> {
    pub(super) const fn new() -> Self {
        Self {
            unsent_messages: Vec::new(),
            unsent_responses: Vec::new(),
            is_sending_deferred: false,
            last_proposer: None,
            candidate: None,
            opened_ballots: BTreeSet::new(),
            highest_learned: None,
            first_learner: None,
        }
    }

    /// Observes one effect of a choice. Collects outgoing messages and responses, appends records to the simulated
    /// logs, and counts events.
    pub(super) fn observe(
        &mut self,
        system: &(impl System<Process = P> + ?Sized),
        happening: &Happening<'_, P>,
        now: Time,
        nodes: &mut [Machine<P>],
        counts: &mut Counts,
    ) {
        match happening {
            Happening::Sent(packet) => self.unsent_messages.push((*packet).clone()),
            // A message sent on a cut link is lost immediately.
            Happening::Dropped(packet) => {
                if let Some(index) = self.unsent_messages.iter().rposition(|sent| sent == *packet) {
                    self.unsent_messages.remove(index);
                }
            }
            // An output for the application may have to be sent on to a client.
            Happening::Told(id, output) => {
                if let Some(bytes) = system.answer(output) {
                    self.unsent_responses.push((*id, (*output).clone(), bytes));
                }
            }
            Happening::TimerSet(id, timer) => {
                let node = &mut nodes[position_of(nodes, *id)];
                *node.timer_generations.entry(*timer).or_default() += 1;
                if !node.pending_timers.contains(timer) {
                    node.pending_timers.push(*timer);
                }
            }
            Happening::Wrote(id, record) => {
                let node = &mut nodes[position_of(nodes, *id)];
                let bytes = match &mut node.log {
                    Some(log) => log.append(&encode_record(record)),
                    None => Image::RECORD_HEADER + encoded_len(record).expect("a record fits into a payload"),
                };
                node.writer.add_records(Duration::from_nanos(now), bytes as u64);
                node.work.written += bytes as u64;
            }
            Happening::Synced(id) => {
                if let Some(log) = &mut nodes[position_of(nodes, *id)].log {
                    log.finish_sync();
                }
            }
            Happening::Fact(id, fact) => counts.increment(match fact {
                Fact::Opened { ballot } => {
                    self.candidate = Some(*id);
                    self.opened_ballots.insert(*ballot);
                    Kind::Opened
                }
                Fact::Promised { .. } => Kind::Promised,
                Fact::Proposed { .. } => {
                    self.last_proposer = Some(*id);
                    Kind::Proposed
                }
                Fact::Voted { .. } | Fact::VotedAll { .. } => Kind::Voted,
                Fact::Learned { slot, .. } => {
                    if Some(*slot) > self.highest_learned {
                        self.highest_learned = Some(*slot);
                        self.first_learner = Some(*id);
                    }
                    Kind::Learned
                }
                Fact::Installed { .. } => Kind::Installed,
                Fact::Answered { .. } => Kind::Answered,
                Fact::All(_) | Fact::Depends { .. } | Fact::Executed { .. } => return,
            }),
            _ => {}
        }
    }
}
