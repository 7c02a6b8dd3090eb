//! Connects a game with its [`Clock`].

use std::borrow::Cow;

use paxos_process::NodeSet;
use paxos_sim::Choice;

use super::{Decree, Game};
use crate::{
    Timing,
    clock::{Attempt, Clock, Due, Observation, Stamp, UnderWay, without_stamp},
};

impl<V: Decree> Game<V> {
    /// The clock of this run. If no command has had a time yet, it is a clock that begins now.
    pub(super) fn clock(&self) -> Cow<'_, Clock> {
        let begin = || {
            let mut clock = Clock::default();
            clock.note(self.under_way(), &[]);
            let seen = Observation { effects: &[], reasons: &[], opened: Vec::new(), ..self.observe(&clock, "") };
            clock.timeline.see(&seen);
            Cow::Owned(clock)
        };
        self.clock.as_ref().map_or_else(begin, Cow::Borrowed)
    }

    /// Shows the clock what `command` has done.
    pub(super) fn keep_time(&mut self, mut clock: Clock, command: &str) {
        Stamp::of(command).into_iter().for_each(|stamp| clock.advance(stamp));
        clock.note(self.under_way(), &self.seen.timers_set);
        let seen = self.observe(&clock, without_stamp(command));
        clock.timeline.see(&seen);
        self.clock = Some(clock);
    }

    /// The command that is due next with these settings. The messages in `held` do not arrive.
    pub(super) fn next_due(&self, timing: Timing, held: &[String]) -> Option<(String, Stamp)> {
        let (clock, timing) = (self.clock(), timing.within_limits());
        let messages = if held.is_empty() { Vec::new() } else { self.envelopes() };
        let is_held =
            |due| matches!(due, Due::Message(at) if messages.get(at).is_some_and(|it| held.contains(&it.words())));
        let next = clock.agenda(timing).filter(|(_, due)| !is_held(*due)).min_by_key(|(at, _)| *at);
        let call = clock.timeline.next_attempt(timing).filter(|call| next.is_none_or(|(other, _)| call.at < other));
        let (at, command) = match (call, next) {
            (Some(Attempt { at, client, node, is_again }), _) => {
                let command = self.seen.story.as_ref()?.application.command(client, is_again);
                (at, format!("request {node} propose {command}"))
            }
            (None, Some((at, Due::Message(index)))) => (at, self.end_of_trip(index)),
            (None, Some((at, Due::Sync(node)))) => (at, format!("sync {node}")),
            (None, Some((at, Due::Timer(node, name)))) => (at, format!("fire {node} {name}")),
            (None, None) => return None,
        };
        Some((command, Stamp { at: at.max(clock.now), timing: Some(timing).filter(|new| *new != clock.timing) }))
    }

    /// A message arrives, or is lost if its receiver is down or its link is cut. The command names only the kind of the
    /// message where this is enough, so that the link to a long run stays short.
    fn end_of_trip(&self, index: usize) -> String {
        let verb = if self.world.obstacle(&Choice::Deliver(index)).is_none() { "deliver" } else { "drop" };
        let names = self.names();
        let short = names[index].split(' ').take(3).collect::<Vec<_>>().join(" ");
        let is_enough = names.iter().enumerate().all(|(other, name)| other == index || !name.starts_with(&short));
        format!("{verb} {}", if is_enough { &short } else { &names[index] })
    }

    fn under_way(&self) -> UnderWay {
        let nodes = || self.seen.nodes.keys().copied().filter(|node| self.world.is_up(*node));
        UnderWay {
            network: self.world.network().into_iter().map(|(packet, _)| packet).collect(),
            timers: nodes().flat_map(|node| self.world.timers(node).into_iter().map(move |it| (node, it))).collect(),
            unsynced: nodes().filter(|node| 0 < self.world.unsynced(*node)).collect(),
        }
    }

    /// See [`Observation::behind`].
    fn behind(&self) -> NodeSet {
        let newest = self.seen.nodes.values().map(|known| known.end().0).max().unwrap_or(0);
        self.seen.nodes.iter().filter(|(_, known)| known.end().0 + 3 <= newest).map(|(node, _)| *node).collect()
    }

    fn observe<'a>(&'a self, clock: &Clock, command: &'a str) -> Observation<'a> {
        let story = self.seen.story.as_ref();
        Observation {
            at: clock.now,
            step: self.ends.len(),
            timing: clock.timing,
            command,
            effects: &self.effects,
            reasons: story.map_or(&[], |story| &story.reasons),
            moved: &self.seen.moved,
            opened: self.seen.opened.iter().map(|(node, ballot)| (*node, self.kind.ballot(*ballot))).collect(),
            has_leaders: self.kind.has_leader(),
            has_client: story.is_some(),
            is_correct: story.is_some_and(|story| story.is_correct),
            behind: self.behind(),
            now: self.situation(),
        }
    }
}
