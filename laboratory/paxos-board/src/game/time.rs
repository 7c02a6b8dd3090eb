//! Connects a game to its [`Clock`]: reports each command to the clock, and turns the clock's next event into a
//! command.

use std::borrow::Cow;

use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::Choice;

use super::{Decree, Game};
use crate::{
    Timing,
    clock::{Clock, Observation, PendingWork, ScheduledEvent, ScheduledRequest, Timestamp, without_timestamp},
    observer::NodeHistory,
};

const MIN_LAG_SLOTS: u64 = 3;

impl<V: Decree> Game<V> {
    /// Returns this run's clock. If no command has had a timestamp yet, returns a new clock that starts from the
    /// current state.
    pub(super) fn clock_or_new(&self) -> Cow<'_, Clock> {
        let start_clock = || {
            let mut clock = Clock::default();
            clock.track(self.pending_work(), &[]);
            let observation =
                Observation { effects: &[], reasons: &[], opened_ballots: Vec::new(), ..self.observation(&clock, "") };
            clock.timeline.observe(&observation);
            Cow::Owned(clock)
        };
        self.clock.as_ref().map_or_else(start_clock, Cow::Borrowed)
    }

    /// Reports the results of `command` to `clock`, and stores it as this game's clock.
    pub(super) fn update_clock(&mut self, mut clock: Clock, command: &str) {
        if let Some(timestamp) = Timestamp::parse(command) {
            clock.advance(timestamp);
        }
        clock.track(self.pending_work(), &self.observer.timers_set);

        let observation = self.observation(&clock, without_timestamp(command));
        clock.timeline.observe(&observation);
        self.clock = Some(clock);
    }

    /// Returns the command that is due next with the given `timing`, and its timestamp. Messages in `held` aren't
    /// delivered.
    pub(super) fn next_timed_command(&self, timing: Timing, held: &[String]) -> Option<(String, Timestamp)> {
        let clock = self.clock_or_new();
        let timing = timing.clamped();

        // Describing the messages is needed only to recognise the held ones.
        let messages = if held.is_empty() { Vec::new() } else { self.envelopes() };
        let is_held = |event| match event {
            ScheduledEvent::Message(index) => {
                messages.get(index).is_some_and(|message| held.contains(&message.hold_key()))
            }
            _ => false,
        };
        let next_event = clock.schedule(timing).filter(|(_, event)| !is_held(*event)).min_by_key(|(time, _)| *time);

        // A client's request goes first only if it is due strictly before the next event.
        let request = clock.timeline.next_client_request(timing);
        let request = request.filter(|request| next_event.is_none_or(|(event_time, _)| request.time < event_time));
        let (time, command) = match (request, next_event) {
            (Some(ScheduledRequest { time, client, node, is_retry }), _) => {
                let command = self.observer.narrator.as_ref()?.application.command_to_send(client, is_retry);
                (time, format!("request {node} propose {command}"))
            }
            (None, Some((time, ScheduledEvent::Message(index)))) => (time, self.arrival_command(index)),
            (None, Some((time, ScheduledEvent::Sync(node)))) => (time, format!("sync {node}")),
            (None, Some((time, ScheduledEvent::Timer(node, name)))) => (time, format!("fire {node} {name}")),
            (None, None) => return None,
        };

        let changed_timing = (timing != clock.timing).then_some(timing);
        Some((command, Timestamp { time: time.max(clock.now), timing: changed_timing }))
    }

    /// Returns the command that delivers the message at `index`, or drops it if its receiver is down or its link is
    /// cut.
    ///
    /// Where possible, the command names only the message's sender, receiver and kind. This keeps the URL of a long run
    /// short.
    fn arrival_command(&self, index: usize) -> String {
        let verb = if self.cluster.obstacle(&Choice::Deliver(index)).is_none() { "deliver" } else { "drop" };

        let names = self.message_names();
        let short_name = names[index].split(' ').take(3).collect::<Vec<_>>().join(" ");
        let is_unambiguous =
            names.iter().enumerate().all(|(other, name)| other == index || !name.starts_with(&short_name));
        format!("{verb} {}", if is_unambiguous { &short_name } else { &names[index] })
    }

    fn pending_work(&self) -> PendingWork {
        let running_nodes = || self.observer.nodes.keys().copied().filter(|node| self.cluster.is_up(*node));
        PendingWork {
            network: self.cluster.network().into_iter().map(|(packet, _)| packet).collect(),
            timers: running_nodes()
                .flat_map(|node| self.cluster.timers(node).into_iter().map(move |timer| (node, timer)))
                .collect(),
            unsynced_nodes: running_nodes().filter(|node| self.cluster.unsynced_count(*node) > 0).collect(),
        }
    }

    /// Returns the nodes that are at least [`MIN_LAG_SLOTS`] behind the most advanced node.
    fn lagging_nodes(&self) -> NodeSet {
        let histories = &self.observer.nodes;
        let Slot(furthest_end) = histories.values().map(NodeHistory::learned_end).max().unwrap_or(Slot(0));

        let is_lagging = |node: &NodeId| {
            let Slot(end) = histories[node].learned_end();
            end + MIN_LAG_SLOTS <= furthest_end
        };
        histories.keys().copied().filter(is_lagging).collect()
    }

    /// Gathers what the timeline needs to know about the last `command`.
    fn observation<'a>(&'a self, clock: &Clock, command: &'a str) -> Observation<'a> {
        let narrator = self.observer.narrator.as_ref();
        let opened_ballots =
            self.observer.opened_ballots.iter().map(|(node, ballot)| (*node, self.kind.format_ballot(*ballot)));

        Observation {
            time: clock.now,
            position: self.position(),
            timing: clock.timing,
            command,
            effects: &self.effects,
            reasons: narrator.map_or(&[], |narrator| &narrator.reasons),
            moved_messages: &self.observer.moved_messages,
            opened_ballots: opened_ballots.collect(),
            ballot_noun: self.kind.ballot_noun(),
            is_leader_based: self.kind.has_leader(),
            has_client: narrator.is_some(),
            is_correct: narrator.is_some_and(|narrator| narrator.is_correct),
            lagging_nodes: self.lagging_nodes(),
            backs_off_while_unreachable: self.kind.is_raft() && narrator.is_some_and(|narrator| !narrator.has_receipts),
            state: self.cluster_state(),
        }
    }
}
