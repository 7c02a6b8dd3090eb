//! A node of the simulation, the events that are planned for it, and the events of a choice from which the engine plans
//! the next ones.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use paxos_codec::encoded_len;
use paxos_host::writer::Writer;
use paxos_messages::{Ballot, Fact, Observed, Slot};
use paxos_process::{NodeId, NodeSet, Pace, Past, Silence};
use paxos_wal::Image;
use serde::Serialize;

use super::{
    Aim, Counts, Kind, System,
    agenda::Time,
    store::{Store, encoded},
};
use crate::{Happening, Packet};

/// A planned event. Nodes and links are given by their positions. If an event has the number of a life, it happens only
/// if its node has not crashed since then.
pub(super) enum Due<P: Observed> {
    /// A link has room for the next message.
    Transmit(usize, usize),
    /// A message with this size reaches its receiver.
    Deliver(Packet<P::Message>, usize),
    /// The second node notices that the connection of the first one is closed.
    Closed(usize, usize),
    /// A timer fires, unless it was set again or cancelled since then.
    Fire(usize, P::Timer, u32),
    /// A node begins a batch, if a processor is free.
    Wake(usize, u32),
    /// A node has processed a batch. If votes wait for its records, these are synced.
    Processed(usize, u32),
    /// A sync ends during which its node has gone on.
    Synced(usize, u32),
    /// A node has sent its votes.
    Sent(usize, u32),
    /// The pause of a node ends.
    Resume(usize),
    /// An idle node may have waited long enough before its next sync.
    Quiet(usize, u32),
    /// The load returns its next requests.
    Ask,
    /// A node restarts.
    Restart(usize, u32),
    /// A node crashes.
    Crash(usize, u32),
    /// A fault of this kind begins. The time is the average time to the next one.
    Strike(Kind, Time),
    /// An aimed fault begins.
    Aim(Aim),
    /// The second part of [`Aim::PowerCut`].
    PowerCut(usize),
    /// The end of [`Aim::HeldAnswers`].
    Release,
    /// A node that is away may return.
    Return(Away),
    /// Links are cut, and lose all messages.
    Cut(Vec<(NodeId, NodeId)>),
    Heal(Vec<(NodeId, NodeId)>),
    /// The links of a node are blocked until this time.
    Clog(usize, Time),
    /// The outage of a link ends.
    Reconnect,
    /// All faults end.
    Mend,
}

/// The state of a node in the simulation.
pub(super) struct Machine<P: Observed> {
    pub(super) id: NodeId,
    /// The number of its crashes.
    pub(super) life: u32,
    /// The events that have arrived, and that the node has not processed yet.
    pub(super) inbox: VecDeque<Job<P>>,
    /// While inputs wait for overdue timers: how many of the timers and of the inputs were there at the last look at
    /// the clock.
    pub(super) collected: Option<(usize, usize)>,
    /// Whether it works on a batch.
    pub(super) is_busy: bool,
    /// Whether it has completed the batch during a pause, which still lasts.
    pub(super) is_done: bool,
    pub(super) writer: Writer,
    pub(super) sync: Option<RunningSync>,
    /// No sync of its disk ends before this time.
    pub(super) stalled_until: Time,
    /// The end of a slow period of its disk, and the additional time for each sync until then.
    pub(super) slow_disk: (Time, Time),
    /// Whether [`Due::Quiet`] is planned.
    pub(super) awaits_quiet: bool,
    pub(super) paused_until: Time,
    /// The end of a slow period, and the additional time for each step until then.
    pub(super) slow: (Time, Time),
    /// The node needs this many times as long for everything, and its disk again this many times as long.
    pub(super) slowness: (Time, Time),
    /// The speed of its clock in thousandths of the correct speed.
    pub(super) rate: Time,
    /// For each timer, how often it was set. An older setting must not fire.
    pub(super) timers: BTreeMap<P::Timer, u32>,
    /// The timers that begin at the end of the batch.
    pub(super) new_timers: Vec<P::Timer>,
    /// For each timer, the last setting that a fault has delayed. The delay matters only while that setting can still
    /// fire, and most election timers are restarted long before they would.
    pub(super) late_timers: BTreeMap<P::Timer, u32>,
    /// The nodes whose connections were closed during the batch.
    pub(super) closed: NodeSet,
    /// Whether the batch has messages of other nodes.
    pub(super) has_heard: bool,
    pub(super) silence: Silence,
    pub(super) pace: Pace,
    /// The fault that will happen at its next sync.
    pub(super) failing: Option<Kind>,
    /// The number of further crashes, each soon after a restart.
    pub(super) loops: u32,
    /// Whether its disk is damaged or lost.
    pub(super) refused: bool,
    /// Whether it has restarted without its data.
    pub(super) has_lost_disk: bool,
    /// What it has received from each peer, in a run with old copies.
    pub(super) witnessed: BTreeMap<NodeId, Witnessed>,
    /// The process before the first record in `store`. A check replays the records on a copy of it.
    pub(super) blank: P,
    /// The bytes on its disk, unless the run is only a [measurement](System::is_measurement).
    pub(super) store: Option<Store>,
    pub(super) work: Work,
}

/// A sync whose end its node has not seen yet.
#[derive(Clone, Copy)]
pub(super) struct RunningSync {
    /// How long it takes.
    pub(super) time: Time,
    /// Whether the batch of the node lasts until its end. Otherwise the node goes on.
    pub(super) is_awaited: bool,
    /// If the node goes on: whether the disk is done. The node notices this between two batches.
    pub(super) has_ended: bool,
}

/// The last moment at which a new slot was learned, or at which a fault lasted.
#[derive(Clone, Copy, Default)]
pub(super) struct Excused {
    pub(super) at: Time,
    /// Whether a slot was learned after the end of all faults. From then on, the load may have no more requests.
    pub(super) is_final: bool,
    /// The largest factor by which the nodes have lengthened their timers since then.
    pub(super) stretch: u32,
}

/// The messages to a leader that [`Aim::HeldAnswers`] holds back, with their sizes.
pub(super) struct Held<P: Observed> {
    pub(super) leader: NodeId,
    pub(super) packets: Vec<(Packet<P::Message>, usize)>,
    /// Whether another node has had a slot chosen, so that the messages will soon arrive.
    pub(super) is_replaced: bool,
}

/// A node that is away.
pub(super) struct Away {
    pub(super) position: usize,
    /// The voters when it left.
    pub(super) voters: NodeSet,
    /// It returns when the run has this number of changes of the voters, or at the latest at the time `until`.
    pub(super) changes: usize,
    pub(super) until: Time,
}

/// What a node has received from one peer since its own start.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Witnessed {
    /// What a driver collects.
    pub(super) past: Past,
    /// The highest round in which the peer has promised, and the last command that it has begun as its owner. These
    /// come from the facts of the invariants. So they also show a missing past if a process reports no [`Past`] (mutant
    /// X3).
    pub(super) round: Option<u64>,
    pub(super) command: Option<Slot>,
}

/// An event that a node has not processed yet. Messages and requests have a size in bytes.
pub(super) enum Job<P: Observed> {
    Deliver(Packet<P::Message>, usize),
    Request(P::Request, usize),
    /// The connection of this node is closed.
    Closed(NodeId),
    /// A timer, unless it was set again or cancelled since then.
    Fire(P::Timer, u32),
}

impl<P: Observed> Job<P> {
    /// Whether it comes from outside of its node.
    pub(super) fn is_input(&self) -> bool {
        match self {
            Self::Deliver(packet, _) => packet.from != packet.to,
            Self::Request(..) | Self::Closed(_) => true,
            Self::Fire(..) => false,
        }
    }
}

/// The work of a node in a measurement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Work {
    /// Its processor time, in nanoseconds.
    pub busy: Time,
    /// The number of its syncs.
    pub syncs: u64,
    /// The time of all syncs, in nanoseconds.
    pub syncing: Time,
    /// The size of the records that it has written, in bytes.
    pub written: u64,
}

pub(super) fn position<P: Observed>(nodes: &[Machine<P>], id: NodeId) -> usize {
    nodes.iter().position(|node| node.id == id).expect("the node is in this cluster")
}

/// The messages that a choice has sent, and its answers to clients with their sizes in bytes.
pub(super) struct NewEvents<P: Observed> {
    pub(super) sent: Vec<Packet<P::Message>>,
    pub(super) answers: Vec<(NodeId, P::Output, usize)>,
    /// Whether they wait for the end of the batch.
    pub(super) are_held: bool,
    /// The node that has proposed last. In a log with a leader, it probably leads.
    pub(super) proposer: Option<NodeId>,
    /// A node that has just opened a ballot.
    pub(super) opener: Option<NodeId>,
    /// The ballots in which a candidate has asked for promises since the outage was last [`Excused`]. This is a set
    /// because every `Prepare` reports its ballot as opened, including retransmissions and requests for further pages.
    pub(super) ballots: BTreeSet<Ballot>,
    /// The highest slot that a node has learned.
    newest: Option<Slot>,
    /// A node that has just learned such a slot as the first one.
    pub(super) decider: Option<NodeId>,
}

impl<P: Observed<Record: Serialize>> NewEvents<P> {
    pub(super) const fn new() -> Self {
        Self {
            sent: Vec::new(),
            answers: Vec::new(),
            are_held: false,
            proposer: None,
            opener: None,
            ballots: BTreeSet::new(),
            newest: None,
            decider: None,
        }
    }

    /// Observes a choice while it is made: collects what leaves the node, writes records to the stores, and counts
    /// events.
    pub(super) fn note(
        &mut self,
        system: &(impl System<Process = P> + ?Sized),
        happening: &Happening<'_, P>,
        now: Time,
        nodes: &mut [Machine<P>],
        counts: &mut Counts,
    ) {
        match happening {
            Happening::Sent(packet) => self.sent.push((*packet).clone()),
            // A message that was sent on a cut link is lost at once.
            Happening::Dropped(packet) => {
                if let Some(position) = self.sent.iter().rposition(|sent| sent == *packet) {
                    self.sent.remove(position);
                }
            }
            Happening::Told(id, output) => {
                if let Some(bytes) = system.answer(output) {
                    self.answers.push((*id, (*output).clone(), bytes));
                }
            }
            Happening::TimerSet(id, timer) => {
                let node = &mut nodes[position(nodes, *id)];
                *node.timers.entry(*timer).or_default() += 1;
                if !node.new_timers.contains(timer) {
                    node.new_timers.push(*timer);
                }
            }
            Happening::Wrote(id, record) => {
                let node = &mut nodes[position(nodes, *id)];
                let bytes = match &mut node.store {
                    Some(store) => store.append(&encoded(record)),
                    None => Image::RECORD_HEADER + encoded_len(record).expect("a record fits into a payload"),
                };
                node.writer.add_records(Duration::from_nanos(now), bytes as u64);
                node.work.written += bytes as u64;
            }
            Happening::Synced(id) => {
                if let Some(store) = &mut nodes[position(nodes, *id)].store {
                    store.synced();
                }
            }
            Happening::Fact(id, fact) => counts.add(match fact {
                Fact::Opened { ballot } => {
                    self.opener = Some(*id);
                    self.ballots.insert(*ballot);
                    Kind::Opened
                }
                Fact::Promised { .. } => Kind::Promised,
                Fact::Proposed { .. } => {
                    self.proposer = Some(*id);
                    Kind::Proposed
                }
                Fact::Voted { .. } | Fact::VotedAll { .. } => Kind::Voted,
                Fact::Learned { slot, .. } => {
                    if self.newest < Some(*slot) {
                        self.newest = Some(*slot);
                        self.decider = Some(*id);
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
