//! Builds the network's part of the view: the messages in flight, the links between nodes, and the sides of a
//! partition.

use paxos_messages::Slot;
use paxos_process::NodeId;
use paxos_sim::{Choice, Packet};

use super::{Decree, Game};
use crate::{
    Action, Envelope, Side,
    connectivity::Connectivity,
    phrases::{describe_message, display_text},
};

impl<V: Decree> Game<V> {
    /// Returns the name by which a script command refers to each message in flight.
    ///
    /// The name normally consists of the message's sender, receiver and text. Its index is used instead if an earlier
    /// message has the same name, or if the script parser would misread the text.
    pub(super) fn message_names(&self) -> Vec<String> {
        let full_text = |(packet, _): &(Packet<String>, _)| format!("{} {} {}", packet.from, packet.to, packet.message);
        let texts: Vec<String> = self.cluster.network().iter().map(full_text).collect();

        let name = |(index, text): (usize, &String)| {
            let is_parsable = !text.contains("  ") && !text.contains(char::is_control) && !text.contains(" #");
            if is_parsable && !texts[..index].contains(text) { text.clone() } else { index.to_string() }
        };
        texts.iter().enumerate().map(name).collect()
    }

    /// Describes each message in flight for the page.
    pub(super) fn envelopes(&self) -> Vec<Envelope> {
        let narrator = self.observer.narrator.as_ref();
        let named_messages = self.cluster.network().into_iter().zip(self.message_names());

        let mut envelopes = Vec::new();
        for (index, ((packet, phase), name)) in named_messages.enumerate() {
            let text = packet.message;
            let description = narrator
                .and_then(|narrator| narrator.describe_message(&text))
                .unwrap_or_else(|| describe_message(&text, &self.kind).to_owned());

            envelopes.push(Envelope {
                from: packet.from.to_string(),
                to: packet.to.to_string(),
                says: format!("{} {description}", packet.from),
                is_routine: narrator.is_some_and(|narrator| narrator.is_routine(packet.from, &text)),
                text: display_text(&text),
                phase: phase.name(),
                name,
                why_not: self.cluster.obstacle(&Choice::Deliver(index)),
            });
        }
        envelopes
    }

    /// Rewrites `command` to refer to its message by the name from [`message_names`](Self::message_names). A script may
    /// instead use the message's index or a prefix of its text.
    pub(super) fn normalise_command(&self, command: &str) -> String {
        let Some((verb @ ("deliver" | "duplicate" | "drop"), reference)) = command.split_once(' ') else {
            return command.to_owned();
        };

        let candidates = self.message_names();
        let by_index = reference.parse().ok().and_then(|index: usize| candidates.get(index));
        let matching_name = by_index
            .or_else(|| candidates.iter().find(|name| *name == reference))
            .or_else(|| candidates.iter().find(|name| name.starts_with(reference)));
        matching_name.map_or_else(|| command.to_owned(), |name| format!("{verb} {name}"))
    }

    /// Returns the current state of the nodes, links and quorums.
    pub(super) fn connectivity(&self) -> Connectivity {
        let initial_quorums = self.cluster.setting().quorums;
        let quorums =
            if self.configuration().is_some() { self.observer.voters.of_slot(Slot::END) } else { initial_quorums };

        // Each protocol has its own rule for when the old voters stop counting, so treat the quorums as unknown during
        // a membership change.
        let is_changing =
            self.observer.proposed_change.is_some() || self.configuration().is_some_and(|config| config.old.is_some());

        Connectivity {
            nodes: initial_quorums.members(),
            running: initial_quorums.members().iter().filter(|node| self.cluster.is_up(*node)).collect(),
            lost_disks: self.observer.lost_disks,
            cut_links: self.observer.cut_links.clone(),
            quorums: (self.votes_reveal_chosen && !is_changing).then_some(quorums),
        }
    }

    /// Describes each side of the partition. Returns an empty list if the network isn't partitioned.
    pub(super) fn side_views(&self) -> Vec<Side> {
        let state = self.cluster_state();
        let sides = state.connectivity.sides();
        if sides.len() <= 1 {
            return Vec::new();
        }
        sides.iter().map(|side| state.connectivity.side_view(*side, state.leader_of(*side))).collect()
    }

    /// Returns an action for each one-way link, which cuts the link or, if it is already cut, heals it.
    pub(super) fn link_actions(&self) -> Vec<Action> {
        let members = self.cluster.setting().quorums.members();
        let pairs = members.iter().flat_map(|from| members.iter().map(move |to| (from, to)));
        let toggle = |(from, to): (NodeId, NodeId)| {
            let cut = self.action(format!("cut {from} {to}"), &Choice::Cut(from, to));
            if cut.why_not.is_none() { cut } else { self.action(format!("heal {from} {to}"), &Choice::Heal(from, to)) }
        };
        pairs.filter(|(from, to)| from != to).map(toggle).collect()
    }
}
