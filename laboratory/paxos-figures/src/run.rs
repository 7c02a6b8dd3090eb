//! Runs a figure's script on the simulated cluster behind `paxos play` (the *board*), and finds the moments and events
//! that the figure's plan refers to.

mod event;

use paxos_board::View;
use paxos_sim::Script;

use crate::plan::{Panel, PanelKind, is_column_name};
pub(crate) use event::{Event, EventKind};

/// The record of a script that has been run to its end.
pub(crate) struct Run {
    steps: Vec<Step>,
    /// Everything that happened, in order.
    pub(crate) events: Vec<Event>,
}

/// A command of the script, and the state of the cluster after it.
struct Step {
    command: String,
    view: View,
}

/// A panel of a figure, together with the part of the run that it shows.
pub(crate) struct Scene<'a> {
    pub(crate) panel: &'a Panel,
    /// The state of the cluster at the end of the panel's period.
    pub(crate) view: &'a View,
    /// The events that the panel shows, in order.
    pub(crate) events: Vec<&'a Event>,
}

impl Run {
    /// Runs `script` and records its events.
    ///
    /// If `is_corrected` is set, the correct protocol replaces the script's mutant (a deliberately broken version). As
    /// in `paxos trace --correct`, commands that are no longer possible are skipped, and all remaining messages are
    /// delivered at the end.
    pub(crate) fn new(script: &str, is_corrected: bool) -> Result<Self, String> {
        let script = Script::parse(script).map_err(|error| error.to_string())?;
        let (mut header, mut commands) = script.texts();
        if is_corrected {
            header.retain(|line| !line.starts_with("mutant ") && !line.starts_with("expect "));
            commands.push("stabilize");
        }

        let mut board = paxos_play::board(&header.join("\n"))?;
        let mut steps = Vec::new();
        let mut reader = event::EventReader::default();
        for command in commands {
            let before = board.view();
            match board.apply(command) {
                Ok(()) => {
                    let view = board.view();
                    reader.read_command(command, &before, &view);
                    steps.push(Step { command: command.to_owned(), view });
                }
                Err(_) if is_corrected => {}
                Err(reason) => return Err(format!("{command}: {reason}")),
            }
        }

        Ok(Self { steps, events: reader.events })
    }

    /// Divides the run among `panels`, and returns a scene for each panel that isn't skipped. Fails if a panel refers
    /// to a moment or event that doesn't occur in its period.
    pub(crate) fn scenes<'a>(&'a self, panels: &'a [Panel]) -> Result<Vec<Scene<'a>>, String> {
        let mut scenes = Vec::new();
        let mut first_step = 0;
        for panel in panels {
            let last_step = self.find_moment(&panel.moment, first_step)?;
            let events_in_period = || self.events.iter().filter(|event| (first_step..=last_step).contains(&event.step));

            let is_column = |name: &&String| panel.kind == PanelKind::Table && is_column_name(name);
            let mut event_names = panel.shown_names.iter().filter(|name| !is_column(name));
            let is_shown = |event: &&Event| event_names.clone().any(|name| event.matches(name));
            let events = events_in_period().filter(is_shown).collect();

            if let Some(name) = event_names.find(|name| !events_in_period().any(|event| event.matches(name))) {
                let candidates: Vec<String> = events_in_period().map(Event::name).collect();
                return Err(format!("no event matches {name:?}: expected one of `{}`", candidates.join("`, `")));
            }

            scenes.push(Scene { panel, view: &self.steps[last_step].view, events });
            first_step = last_step + 1;
        }

        scenes.retain(|scene| scene.panel.kind != PanelKind::Skip);
        Ok(scenes)
    }

    /// Returns the index of the first command at or after `first_step` that matches `moment`.
    fn find_moment(&self, moment: &str, first_step: usize) -> Result<usize, String> {
        let matches_moment = |step: &usize| {
            (moment == "end" && step + 1 == self.steps.len())
                || starts_with_words(&self.steps[*step].command, moment)
                || self.events.iter().any(|event| event.step == *step && event.matches(moment))
        };
        (first_step..self.steps.len())
            .find(matches_moment)
            .ok_or_else(|| format!("cannot find the moment {moment:?} in the rest of the run"))
    }

    pub(crate) fn node_names(&self) -> Vec<&str> {
        self.steps[0].view.nodes.iter().map(|node| node.name.as_str()).collect()
    }

    /// Returns the index of an event in [`Self::events`].
    pub(crate) fn position(&self, event: &Event) -> usize {
        self.events.iter().position(|other| std::ptr::eq(other, event)).expect("an event of this run")
    }

    /// Returns the event that sent the message in `arrival`. Identical messages are assumed to arrive in the order in
    /// which they were sent. If more arrive than were sent, the network has duplicated the last one.
    pub(crate) fn find_send(&self, arrival: &Event) -> &Event {
        let earlier_events = &self.events[..self.position(arrival)];
        let earlier_arrival_count = earlier_events.iter().filter(|event| event.name() == arrival.name()).count();

        let is_matching_send = |event: &&Event| match &event.kind {
            EventKind::Sent { text, to } => {
                event.node == arrival.peer && *text == arrival.description() && to.contains(&arrival.node)
            }
            _ => false,
        };

        earlier_events
            .iter()
            .filter(is_matching_send)
            .take(earlier_arrival_count + 1)
            .last()
            .expect("a message is sent before it arrives")
    }

    /// Whether `event` is a node learning a value that hasn't been chosen, which violates safety.
    pub(crate) fn learns_unchosen_value(&self, event: &Event) -> bool {
        let mut decisions = self.steps[event.step].view.chosen.iter().flatten();
        matches!(&event.kind, EventKind::Learned { value } if decisions.all(|decision| decision.value != *value))
    }
}

impl<'a> Scene<'a> {
    /// Groups the same event at different nodes, such as the votes for one proposal. To join an earlier group, an event
    /// may only move past the events of other nodes, so each node's events stay in order.
    pub(crate) fn groups(&self) -> Vec<Vec<&'a Event>> {
        let mut groups: Vec<Vec<&Event>> = Vec::new();
        for &event in &self.events {
            let can_join = |group: &[&Event]| group.iter().all(|other| event.can_group_with(other));
            let shares_node = |group: &[&Event]| group.iter().any(|other| event.shares_node_with(other));

            match groups.iter_mut().rfind(|group| can_join(group) || shares_node(group)) {
                Some(group) if can_join(group) => group.push(event),
                _ => groups.push(vec![event]),
            }
        }
        groups
    }

    /// Whether `event` is one of the events in this scene.
    pub(crate) fn shows(&self, event: &Event) -> bool {
        self.events.iter().any(|shown| std::ptr::eq(*shown, event))
    }

    /// Whether the panel highlights `event`. A name that matches several groups refers to the last of them.
    pub(crate) fn marks(&self, event: &Event) -> bool {
        let groups = self.groups();
        let mut matching_names = self.panel.marked_names.iter().filter(|name| event.matches(name));

        matching_names.any(|name| {
            let last_group = groups.iter().rfind(|group| group.iter().any(|other| other.matches(name)));
            last_group.is_some_and(|group| group.iter().any(|other| std::ptr::eq(*other, event)))
        })
    }
}

/// Whether `text` starts with `prefix`, followed by a word boundary.
fn starts_with_words(text: &str, prefix: &str) -> bool {
    text.strip_prefix(prefix).is_some_and(|rest| !rest.starts_with(char::is_alphanumeric))
}
