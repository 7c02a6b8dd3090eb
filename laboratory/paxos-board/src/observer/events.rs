//! Feeds the simulator's events into the [`Observer`]. This is the part of the observer that depends on the protocol's
//! message and request types.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt::Display,
};

use paxos_messages::Phase;
use paxos_process::NodeId;
use paxos_sim::{Happening, Packet, Scriptable, Watch as _};
use paxos_trace::SpaceTime;

use super::{Decree, Observer};
use crate::{Moved, Record, phrases::display_text};

/// Follows a run's messages in order to draw them and to count message delays.
#[derive(Clone)]
pub(crate) struct MessageTracker<M> {
    pub(crate) diagram: SpaceTime<M>,
    /// For each message in flight, the length of the longest causal chain of messages that ends with it. Identical
    /// messages share a queue, oldest first.
    chain_lengths: BTreeMap<Packet<M>, VecDeque<usize>>,
    /// Whether the next delivery is a duplicate, in which case the original stays in flight.
    is_duplicating: bool,
}

impl<M: Ord> MessageTracker<M> {
    pub(crate) const fn new(diagram: SpaceTime<M>) -> Self {
        Self { diagram, chain_lengths: BTreeMap::new(), is_duplicating: false }
    }

    /// Returns the chain length of a message that was delivered or dropped. The message is forgotten unless only a
    /// duplicate of it arrived.
    fn take_chain_length(&mut self, packet: &Packet<M>) -> usize {
        let is_duplicate = std::mem::take(&mut self.is_duplicating);
        let Some(lengths) = self.chain_lengths.get_mut(packet) else { return 0 };
        let length = if is_duplicate { lengths.front().copied() } else { lengths.pop_front() };
        length.unwrap_or(0)
    }
}

impl<V: Decree> Observer<V> {
    /// Records one event from the simulator.
    pub(crate) fn observe<P: Scriptable<Decree = V>>(
        &mut self,
        happening: Happening<'_, P>,
        tracker: &mut MessageTracker<P::Message>,
    ) {
        tracker.diagram.see(happening);
        self.note_happening(happening);
        if let Some(narrator) = &mut self.narrator {
            narrator.observe(happening, &self.voters, self.position);
        }

        let was_writing = std::mem::replace(&mut self.is_writing, matches!(happening, Happening::Wrote(..)));
        match happening {
            Happening::Sent(packet) => {
                let chain_length = self.on_sent(packet);
                tracker.chain_lengths.entry(packet.clone()).or_default().push_back(chain_length);
            }
            Happening::Duplicated(_) => tracker.is_duplicating = true,
            Happening::Delivered(packet) => {
                self.on_delivered(packet, P::phase(&packet.message), tracker.take_chain_length(packet));
            }
            Happening::Dropped(packet) => {
                let is_lost = true;
                self.record_move(packet, P::phase(&packet.message), is_lost);
                tracker.take_chain_length(packet);
            }
            Happening::Asked(node, request) => self.on_request::<P>(node, request),
            Happening::Wrote(node, record) => self.on_wrote(node, record.to_string(), was_writing),
            Happening::Synced(node) => {
                self.cost.syncs += 1;
                for record in &mut self.node_mut(node).disk {
                    record.synced = true;
                }
            }
            Happening::Crashed(node, lost_records) => self.on_crash(node, lost_records),
            Happening::Lost(node) => {
                self.node_mut(node).disk.clear();
                self.lost_disks.insert(node);
            }
            Happening::Cut(from, to) => _ = self.cut_links.insert((from, to)),
            Happening::Healed(from, to) => _ = self.cut_links.remove(&(from, to)),
            Happening::Fact(node, fact) => self.on_fact(node, fact),
            Happening::TimerSet(node, timer) => self.timers_set.push((node, timer.to_string())),
            Happening::Fired(..) | Happening::Told(..) | Happening::Restarted(..) => {}
        }
    }

    /// Adds a record to the node's disk. `was_writing` is whether the previous event was also a write, in which case
    /// the two share a sync.
    fn on_wrote(&mut self, node: NodeId, text: String, was_writing: bool) {
        let synced = self.syncs_immediately;
        self.cost.syncs += usize::from(synced && !was_writing);

        // A node that has lost its disk writes this record once it has recovered.
        if text.starts_with("Recalled ") {
            self.lost_disks = self.lost_disks.without(node);
        }
        self.node_mut(node).disk.push(Record { text, synced });
    }

    fn on_crash(&mut self, node: NodeId, lost_records: usize) {
        self.last_crash = Some((node, self.position));
        self.proposers.on_stopped(node);

        let history = self.node_mut(node);
        history.disk.truncate(history.disk.len() - lost_records);
        for record in &mut history.disk {
            record.synced = true;
        }

        history.learned_before_crash.append(&mut history.learned);
        history.snapshot_end = None;
    }

    /// Records a request from the application of `node`.
    fn on_request<P: Scriptable>(&mut self, node: NodeId, request: &P::Request) {
        let position = self.position;
        let read_number = P::read(request);
        let highest_learned = self.highest_learned.as_ref().map(|(_, evidence)| evidence.clone());

        let history = self.node_mut(node);
        if read_number.is_some() {
            history.learned_before_read = highest_learned;
        }

        let had_learned = !history.learned.is_empty();
        if let Some(value) = P::wanted(request) {
            self.proposers.on_request(node, value.to_string(), had_learned, position);
        }

        // A request to a store starts with its number.
        let number = read_number.or_else(|| request.to_string().split(' ').next()?.parse().ok());
        self.highest_request_number = self.highest_request_number.max(number.unwrap_or(0));
    }

    /// Counts a sent message, and returns the length of the longest causal chain that ends with it. A node's messages
    /// to itself are free.
    fn on_sent(&mut self, packet: &Packet<impl Display>) -> usize {
        let is_loopback = packet.from == packet.to;
        self.cost.messages += usize::from(!is_loopback);
        self.node_mut(packet.from).chain_length + usize::from(!is_loopback)
    }

    /// Adds a delivered or lost message to those that the page animates.
    fn record_move(&mut self, packet: &Packet<impl Display>, phase: Phase, is_lost: bool) {
        if packet.from != packet.to && self.moved_messages.len() < MAX_MOVED_MESSAGES {
            self.moved_messages.push(Moved {
                from: packet.from.to_string(),
                to: packet.to.to_string(),
                text: display_text(&packet.message.to_string()),
                phase: phase.name(),
                is_lost,
            });
        }
    }

    fn on_delivered(&mut self, packet: &Packet<impl Display>, phase: Phase, chain_length: usize) {
        let is_lost = false;
        self.record_move(packet, phase, is_lost);

        let receiver = self.node_mut(packet.to);
        receiver.chain_length = receiver.chain_length.max(chain_length);
        self.cost.delays = self.cost.delays.max(chain_length);
    }
}

/// The maximum number of messages that the page animates after one command.
const MAX_MOVED_MESSAGES: usize = 12;
