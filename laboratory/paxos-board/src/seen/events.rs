//! The events of a cluster. Their types depend on the protocol.

use std::{
    collections::{BTreeMap, VecDeque},
    fmt::Display,
};

use paxos_messages::Phase;
use paxos_process::NodeId;
use paxos_sim::{Happening, Packet, Scriptable, Watch as _};
use paxos_trace::SpaceTime;

use super::{Decree, Seen};
use crate::{Moved, Record, words::shown};

/// What is known about the messages of a run.
#[derive(Clone)]
pub(crate) struct Messages<M> {
    pub(crate) drawing: SpaceTime<M>,
    /// For each message in flight, the length of the longest chain of messages that ends with it.
    chains: BTreeMap<Packet<M>, VecDeque<usize>>,
    /// Whether the message that arrives next is a copy, so that the message itself stays in flight.
    is_copy: bool,
}

impl<M: Ord> Messages<M> {
    pub(crate) const fn new(drawing: SpaceTime<M>) -> Self {
        Self { drawing, chains: BTreeMap::new(), is_copy: false }
    }

    /// Removes a message from the messages in flight, unless only a copy of it arrives. Returns the length of its
    /// chain.
    fn left(&mut self, packet: &Packet<M>) -> usize {
        let is_copy = std::mem::take(&mut self.is_copy);
        let chains = self.chains.get_mut(packet);
        chains.and_then(|chains| if is_copy { chains.front().copied() } else { chains.pop_front() }).unwrap_or(0)
    }
}

impl<V: Decree> Seen<V> {
    pub(crate) fn see<P: Scriptable<Decree = V>>(
        &mut self,
        happening: Happening<'_, P>,
        messages: &mut Messages<P::Message>,
    ) {
        messages.drawing.see(happening);
        if let Some(story) = &mut self.story {
            story.see(happening, &self.voters, self.steps);
        }
        let was_writing = std::mem::replace(&mut self.is_writing, matches!(happening, Happening::Wrote(..)));
        match happening {
            Happening::Sent(packet) => {
                let chain = self.sent(packet, P::phase(&packet.message));
                messages.chains.entry(packet.clone()).or_default().push_back(chain);
            }
            Happening::Duplicated(_) => messages.is_copy = true,
            Happening::Delivered(packet) => self.arrives(packet, P::phase(&packet.message), messages.left(packet)),
            Happening::Dropped(packet) => {
                self.moves(packet, P::phase(&packet.message), true);
                messages.left(packet);
            }
            Happening::Asked(node, request) => self.asked::<P>(node, request),
            Happening::Wrote(node, record) => {
                let synced = self.is_synced_at_once;
                self.cost.syncs += usize::from(synced && !was_writing);
                let text = record.to_string();
                if text.starts_with("Recalled ") {
                    self.lost_disks = self.lost_disks.without(node);
                }
                self.node(node).disk.push(Record { text, synced });
            }
            Happening::Synced(node) => {
                self.cost.syncs += 1;
                self.node(node).disk.iter_mut().for_each(|record| record.synced = true);
            }
            Happening::Crashed(node, lost) => {
                self.crashed = Some((node, self.steps));
                self.attempts.ended(node);
                let node = self.node(node);
                node.disk.truncate(node.disk.len() - lost);
                node.disk.iter_mut().for_each(|record| record.synced = true);
                node.before_crash.append(&mut node.learned);
                node.installed = None;
            }
            Happening::Lost(node) => {
                self.node(node).disk.clear();
                self.lost_disks.insert(node);
            }
            Happening::Cut(from, to) => _ = self.cut.insert((from, to)),
            Happening::Healed(from, to) => _ = self.cut.remove(&(from, to)),
            Happening::Fact(node, fact) => self.fact(node, fact),
            Happening::TimerSet(node, timer) => self.timers_set.push((node, timer.to_string())),
            Happening::Fired(..) | Happening::Told(..) | Happening::Restarted(..) => {}
        }
    }

    fn asked<P: Scriptable>(&mut self, node: NodeId, request: &P::Request) {
        let (at, read) = (self.steps, P::read(request));
        let newest = self.newest.as_ref().map(|(_, learned)| learned.clone());
        let known = self.node(node);
        if read.is_some() {
            known.before_read = newest;
        }
        let is_late = !known.learned.is_empty();
        if let Some(value) = P::wanted(request) {
            self.attempts.asked(node, value.to_string(), is_late, at);
        }
        // A request to a store begins with its number.
        let number = read.or_else(|| request.to_string().split(' ').next()?.parse().ok());
        self.number = self.number.max(number.unwrap_or(0));
    }

    /// Returns the length of the longest chain of messages that ends with this one.
    fn sent(&mut self, packet: &Packet<impl Display>, phase: Phase) -> usize {
        let is_to_itself = packet.from == packet.to;
        self.cost.messages += usize::from(!is_to_itself);
        let chain = self.node(packet.from).chain + usize::from(!is_to_itself);
        if !self.kind.is_log() && phase == Phase::Decide {
            let text = packet.message.to_string();
            let refused = text.strip_prefix("Refused ").and_then(|rest| rest.split(' ').next());
            self.attempts.refused.extend(refused.map(str::to_owned));
        }
        chain
    }

    fn moves(&mut self, packet: &Packet<impl Display>, phase: Phase, is_lost: bool) {
        if packet.from != packet.to && self.moved.len() < MOST_MOVED {
            self.moved.push(Moved {
                from: packet.from.to_string(),
                to: packet.to.to_string(),
                text: shown(&packet.message.to_string()),
                phase: phase.name(),
                is_lost,
            });
        }
    }

    fn arrives(&mut self, packet: &Packet<impl Display>, phase: Phase, chain: usize) {
        self.moves(packet, phase, false);
        let node = self.node(packet.to);
        node.chain = node.chain.max(chain);
        self.cost.delays = self.cost.delays.max(chain);
    }
}

/// The maximum number of messages that the page moves after one command.
const MOST_MOVED: usize = 12;
