//! Runs a script on the board of `paxos play`, and finds the moments and events that a plan names.

mod event;

use paxos_board::View;
use paxos_sim::Script;

use crate::plan::{Form, Panel, is_column};
pub(crate) use event::{Event, Kind};

/// A finished run.
pub(crate) struct Run {
    /// Each command, and the cluster after it.
    steps: Vec<(String, View)>,
    pub(crate) events: Vec<Event>,
}

/// A panel with its part of the run.
pub(crate) struct Scene<'a> {
    pub(crate) panel: &'a Panel,
    /// The cluster at the moment of the panel.
    pub(crate) view: &'a View,
    /// The events that the panel shows, in order.
    pub(crate) events: Vec<&'a Event>,
}

impl Run {
    /// A corrected run leaves out the commands that are not possible, and delivers all messages at its end. So it is
    /// the run of `paxos trace --correct`.
    pub(crate) fn new(script: &str, is_corrected: bool) -> Result<Self, String> {
        let script = Script::parse(script).map_err(|error| error.to_string())?;
        let (mut head, mut commands) = script.texts();
        if is_corrected {
            head.retain(|line| !line.starts_with("mutant ") && !line.starts_with("expect "));
            commands.push("stabilize");
        }
        let mut board = paxos_play::board(&head.join("\n"))?;
        let (mut steps, mut reader) = (Vec::new(), event::Reader::default());
        for command in commands {
            let before = board.view();
            match board.apply(command) {
                Ok(()) => {
                    let view = board.view();
                    reader.read(command, &before, &view);
                    steps.push((command.to_owned(), view));
                }
                Err(_) if is_corrected => {}
                Err(why) => return Err(format!("{command}: {why}")),
            }
        }
        Ok(Self { steps, events: reader.events })
    }

    pub(crate) fn scenes<'a>(&'a self, panels: &'a [Panel]) -> Result<Vec<Scene<'a>>, String> {
        let (mut scenes, mut first) = (Vec::new(), 0);
        for panel in panels {
            let last = self.find(&panel.moment, first)?;
            let period = || self.events.iter().filter(|event| (first..=last).contains(&event.step));
            let is_column = |name: &&String| panel.form == Form::Table && is_column(name);
            let mut names = panel.show.iter().filter(|name| !is_column(name));
            let is_shown = |event: &&Event| names.clone().any(|name| event.is(name));
            let events = period().filter(is_shown).collect();
            if let Some(name) = names.find(|name| !period().any(|event| event.is(name))) {
                let events: Vec<String> = period().map(Event::name).collect();
                return Err(format!("no event matches {name:?}: expected one of `{}`", events.join("`, `")));
            }
            scenes.push(Scene { panel, view: &self.steps[last].1, events });
            first = last + 1;
        }
        scenes.retain(|scene| scene.panel.form != Form::Skip);
        Ok(scenes)
    }

    /// The position of the command that `moment` names, from `first` on.
    fn find(&self, moment: &str, first: usize) -> Result<usize, String> {
        let is_it = |step: &usize| {
            (moment == "end" && step + 1 == self.steps.len())
                || begins(&self.steps[*step].0, moment)
                || self.events.iter().any(|event| event.step == *step && event.is(moment))
        };
        (first..self.steps.len())
            .find(is_it)
            .ok_or_else(|| format!("cannot find the moment {moment:?} in the rest of the run"))
    }

    pub(crate) fn nodes(&self) -> Vec<&str> {
        self.steps[0].1.nodes.iter().map(|node| node.name.as_str()).collect()
    }

    /// The position of an event in the run.
    pub(crate) fn position(&self, event: &Event) -> usize {
        self.events.iter().position(|it| std::ptr::eq(it, event)).expect("an event of this run")
    }

    /// The event at which this message was sent. Equal messages arrive in the order in which they were sent. If more
    /// arrive than were sent, the network has copied the last one.
    pub(crate) fn departure(&self, arrival: &Event) -> &Event {
        let earlier = &self.events[..self.position(arrival)];
        let arrived = earlier.iter().filter(|it| it.name() == arrival.name()).count();
        let is_it = |it: &&Event| match &it.kind {
            Kind::Sent { text, to } => {
                it.node == arrival.from && *text == arrival.words() && to.contains(&arrival.node)
            }
            _ => false,
        };
        earlier.iter().filter(is_it).take(arrived + 1).last().expect("a message is sent before it arrives")
    }

    /// Whether a node learns a value that is not chosen.
    pub(crate) fn is_wrong(&self, event: &Event) -> bool {
        let mut chosen = self.steps[event.step].1.chosen.iter().flatten();
        matches!(&event.kind, Kind::Learned { value } if chosen.all(|it| it.value != *value))
    }
}

impl<'a> Scene<'a> {
    /// Puts events of one kind into one group, such as the votes for one proposal. An event moves up only past events
    /// of other nodes, so the order at each node stays that of the run.
    pub(crate) fn groups(&self) -> Vec<Vec<&'a Event>> {
        let mut groups: Vec<Vec<&Event>> = Vec::new();
        for &event in &self.events {
            let joins = |group: &Vec<&Event>| group.iter().all(|other| event.joins(other));
            let stops = |group: &Vec<&Event>| joins(group) || group.iter().any(|other| event.meets(other));
            match groups.iter_mut().rev().find(|group| stops(group)).filter(|group| joins(group)) {
                Some(group) => group.push(event),
                None => groups.push(vec![event]),
            }
        }
        groups
    }

    pub(crate) fn shows(&self, event: &Event) -> bool {
        self.events.iter().any(|it| std::ptr::eq(*it, event))
    }

    /// Whether the mark names this event. If a name fits several groups, it means the last one.
    pub(crate) fn marks(&self, event: &Event) -> bool {
        let groups = self.groups();
        self.panel.mark.iter().filter(|name| event.is(name)).any(|name| {
            let last = groups.iter().rfind(|group| group.iter().any(|other| other.is(name)));
            last.is_some_and(|group| group.iter().any(|other| std::ptr::eq(*other, event)))
        })
    }
}

/// Whether `text` begins with these whole words.
fn begins(text: &str, words: &str) -> bool {
    text.strip_prefix(words).is_some_and(|rest| !rest.starts_with(char::is_alphanumeric))
}
