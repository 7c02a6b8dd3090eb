//! The messages in flight, and the links between the nodes.

use paxos_messages::{Phase, Slot};
use paxos_process::NodeId;
use paxos_sim::{Choice, Packet};

use super::{Decree, Game};
use crate::{
    Action, Envelope, Side,
    reach::Reach,
    words::{meaning, shown},
};

impl<V: Decree> Game<V> {
    /// The names of the messages in flight. A command names a message by its sender, its receiver and its text, or by
    /// its number if the text would name another message or cannot be parsed.
    pub(super) fn names(&self) -> Vec<String> {
        let words = |(packet, _): &(Packet<String>, _)| format!("{} {} {}", packet.from, packet.to, packet.message);
        let texts: Vec<String> = self.world.network().iter().map(words).collect();
        let name = |(index, text): (usize, &String)| {
            let is_plain = !text.contains("  ") && !text.contains(char::is_control) && !text.contains(" #");
            if is_plain && !texts[..index].contains(text) { text.clone() } else { index.to_string() }
        };
        texts.iter().enumerate().map(name).collect()
    }

    pub(super) fn envelopes(&self) -> Vec<Envelope> {
        let envelope = |((index, (packet, phase)), name): ((usize, (Packet<String>, Phase)), String)| {
            let (text, story) = (packet.message, self.seen.story.as_ref());
            let does = story.and_then(|story| story.meaning(&text)).unwrap_or_else(|| meaning(&text).to_owned());
            Envelope {
                from: packet.from.to_string(),
                to: packet.to.to_string(),
                says: format!("{} {does}", packet.from),
                is_routine: story.is_some_and(|story| story.is_routine(packet.from, &text)),
                text: shown(&text),
                phase: phase.name(),
                name,
                why_not: self.world.obstacle(&Choice::Deliver(index)),
            }
        };
        self.world.network().into_iter().enumerate().zip(self.names()).map(envelope).collect()
    }

    /// The command, with the name of its message as in [`names`](Self::names). A script can also name a message by its
    /// number, or by the beginning of its text.
    pub(super) fn named(&self, command: &str) -> String {
        let Some((verb @ ("deliver" | "duplicate" | "drop"), wanted)) = command.split_once(' ') else {
            return command.to_owned();
        };
        let all = self.names();
        let number = wanted.parse().ok().and_then(|number: usize| all.get(number));
        let found = number.or_else(|| all.iter().find(|name| *name == wanted));
        let found = found.or_else(|| all.iter().find(|name| name.starts_with(wanted)));
        found.map_or_else(|| command.to_owned(), |name| format!("{verb} {name}"))
    }

    pub(super) fn reach(&self) -> Reach {
        let first = self.world.setting().quorums;
        let quorums = self.configuration().map_or(first, |_| self.seen.voters.of_slot(Slot::END));
        // Each protocol has its own rule for when the old voters stop to count.
        let is_changing =
            self.seen.proposed_change.is_some() || self.configuration().is_some_and(|now| now.old.is_some());
        Reach {
            nodes: first.members(),
            running: first.members().iter().filter(|node| self.world.is_up(*node)).collect(),
            lost_disks: self.seen.lost_disks,
            cut: self.seen.cut.clone(),
            quorums: (self.shows_chosen && !is_changing).then_some(quorums),
        }
    }

    pub(super) fn sides(&self) -> Vec<Side> {
        let now = self.situation();
        let sides = now.reach.sides();
        sides.iter().filter(|_| 1 < sides.len()).map(|side| now.reach.side(*side, now.leader_of(*side))).collect()
    }

    pub(super) fn links(&self) -> Vec<Action> {
        let members = self.world.setting().quorums.members();
        let pairs = members.iter().flat_map(|from| members.iter().map(move |to| (from, to)));
        let link = |(from, to): (NodeId, NodeId)| {
            let cut = self.action(format!("cut {from} {to}"), &Choice::Cut(from, to));
            if cut.why_not.is_none() { cut } else { self.action(format!("heal {from} {to}"), &Choice::Heal(from, to)) }
        };
        pairs.filter(|(from, to)| from != to).map(link).collect()
    }
}
