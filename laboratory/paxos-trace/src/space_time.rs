//! A run as a space-time diagram in SVG (Lamport, *Time, Clocks, and the Ordering of Events*, 1978). Nodes are vertical
//! lines, and time runs from top to bottom. A message is an arrow from the moment when it leaves to the moment when it
//! arrives.
//!
//! Each step has its own row. Its text is in this row, beside the node where the step happens. So texts never overlap,
//! and three nodes fit on the screen of a phone. A text that is too long continues in the next line.
//!
//! - The colour of a message shows its phase.
//! - A lost message ends in a cross. The last rows name the messages that have not arrived.
//! - A message from a node to itself is a ↺ on its line.
//! - A heartbeat or its answer is drawn only if it has an effect, for example if a follower learns a value, or if it
//!   confirms a read or a lease. A note says that the others are left out.
//! - The line of a node is dashed while the node is down.
//! - [`SpaceTime::with_votes`] also marks the moment at which a value is chosen. The arrows do not show this moment: a
//!   value is chosen as soon as a quorum has voted, even if no message with these votes arrives.
//!
//! The same run always gives the same bytes.

mod sheet;

mod heartbeats;
mod label;

use std::{
    collections::{BTreeMap, VecDeque},
    fmt::Display,
};

use paxos_messages::{Fact, Observed, Slot, Vote};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Happening, Packet, SlotVoters, Watch};

use sheet::{Departure, Sheet};

/// Draws a space-time diagram while a run happens.
#[derive(Clone, Debug)]
pub struct SpaceTime<M> {
    /// For each message in flight, how its copies left.
    flying: BTreeMap<Packet<M>, VecDeque<Departure>>,
    /// Whether a copy of the next message that arrives stays in flight.
    copied: bool,
    sheet: Sheet,
}

impl<M: Ord> SpaceTime<M> {
    /// An empty diagram of `nodes`.
    #[must_use]
    pub fn new(nodes: NodeSet) -> Self {
        Self { flying: BTreeMap::new(), copied: false, sheet: Sheet::new(nodes) }
    }

    /// An empty diagram of the members of `quorums`, which marks votes and decisions. With `is_log`, only decisions get
    /// marks, and each mark names its slot.
    #[must_use]
    pub fn with_votes(quorums: Quorums, is_log: bool) -> Self {
        Self::with_voters(quorums.members(), SlotVoters::fixed(quorums), is_log)
    }

    /// The same as [`with_votes`](Self::with_votes), also for a log whose members change.
    #[must_use]
    pub fn with_voters(nodes: NodeSet, voters: SlotVoters, is_log: bool) -> Self {
        let mut drawing = Self::new(nodes);
        drawing.sheet.mark_votes(voters, is_log);
        drawing
    }

    /// Adds the invariant that this run violates, at the end of the diagram.
    pub fn violates(&mut self, invariant: &str) {
        self.sheet.violates(invariant);
    }

    /// The distance from the top of the diagram to the end of its last row so far, in pixels.
    #[must_use]
    pub fn height(&self) -> usize {
        self.sheet.height()
    }

    /// The diagram as a complete SVG file.
    #[must_use]
    pub fn finish(mut self) -> String
    where
        M: Display,
    {
        let mut late: Vec<(NodeId, NodeId, Vec<String>)> = Vec::new();
        for (Packet { from, to, message }, copies) in &self.flying {
            self.sheet.has_left_out |= copies.iter().any(|copy| copy.is_routine);
            if copies.iter().all(|copy| copy.is_routine) {
                continue;
            }
            match late.last_mut().filter(|link| (link.0, link.1) == (*from, *to)) {
                Some((.., texts)) => texts.push(message.to_string()),
                None => late.push((*from, *to, vec![message.to_string()])),
            }
        }
        self.sheet.finish(late)
    }

    /// How this message left. If there are several copies, it is the one that has been in flight longest.
    fn departure(&mut self, packet: &Packet<M>) -> Departure {
        let copied = std::mem::take(&mut self.copied);
        let copies = self.flying.get_mut(packet);
        let first = copies.and_then(|copies| if copied { copies.front().copied() } else { copies.pop_front() });
        first.unwrap_or(Departure { row: self.sheet.row, is_routine: false })
    }
}

impl<P> Watch<P> for SpaceTime<P::Message>
where
    P: Observed<Message: Display, Timer: Display, Request: Display, Output: Display, Decree: Display>,
{
    fn see(&mut self, happening: Happening<'_, P>) {
        match happening {
            Happening::Sent(packet @ Packet { from, to, message }) => {
                let departure = self.sheet.sent((*from, *to), P::phase(message), &message.to_string());
                self.flying.entry(packet.clone()).or_default().push_back(departure);
            }
            Happening::Duplicated(_) => self.copied = true,
            Happening::Delivered(packet @ Packet { from, to, message }) => {
                let departure = self.departure(packet);
                self.sheet.delivered((*from, *to), departure, P::phase(message), &message.to_string());
            }
            Happening::Dropped(packet @ Packet { from, to, message }) => {
                let departure = self.departure(packet);
                self.sheet.dropped((*from, *to), departure, P::phase(message), &message.to_string());
            }
            Happening::Asked(node, request) => {
                self.sheet.begin_step(node, "●", "strong", &format!("client: {request}"));
            }
            Happening::Fired(node, timer) => self.sheet.begin_step(node, "◷", "", &format!("timer: {timer}")),
            Happening::Synced(node) => self.sheet.begin_step(node, "▣", "note", "disk synced"),
            Happening::Told(node, output) => self.sheet.output(node, &output.to_string()),
            Happening::Crashed(node, lost) => {
                self.sheet.becomes(node, false);
                let lost = match lost {
                    0 => "",
                    1 => ", last record lost",
                    _ => ", last records lost",
                };
                self.sheet.begin_step(node, "✗", "bad", &format!("crash{lost}"));
            }
            Happening::Lost(node) => self.sheet.begin_step(node, "✗", "bad", "disk lost"),
            Happening::Restarted(node, _) => {
                self.sheet.becomes(node, true);
                self.sheet.begin_step(node, "○", "", "restart");
            }
            Happening::Cut(from, to) => self.sheet.begin_step(to, "╱", "bad", &format!("link from {from} cut")),
            Happening::Healed(from, to) => self.sheet.begin_step(to, "─", "", &format!("link from {from} works")),
            Happening::Fact(node, Fact::Voted { slot, vote: Vote { ballot, value } }) => {
                self.sheet.voted(node, *slot, *ballot, value.to_string());
            }
            Happening::Fact(node, Fact::VotedAll { ballot, from, values }) => {
                let slots = (from.0..).map(Slot).zip(values);
                slots.for_each(|(slot, value)| self.sheet.voted(node, slot, *ballot, value.to_string()));
            }
            Happening::Wrote(..) => self.sheet.keep_step(),
            Happening::TimerSet(..) | Happening::Fact(..) => {}
        }
    }
}
