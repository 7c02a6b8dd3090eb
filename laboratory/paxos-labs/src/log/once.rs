//! Lab 10: what a node must do with each command. An answer is judged only if a client can receive it.

use paxos_lab_log::{Numbered, Rules};

use super::long::script;
use super::remarks::{Cases, Finding, Kind::Harmful, Lab, Remarks, sequences};
use crate::{
    far::{Draw, LENGTHS},
    notes::listed,
};

pub(super) const LAB: Lab = Lab {
    name: "once",
    watch,
    cases,
    requests: &["propose A1:x", "propose A2:y", "propose A3:y", "propose B1:z", "propose B2:x", "compact s0"],
    scripts: &[],
    long: |_| Vec::new(),
    begins: &[],
    danger: "", // each mistake of this lab does its harm at once
};

/// A command that a node has executed.
#[derive(Clone)]
struct Done {
    command: Numbered,
    answer: String,
    /// What makes the node's memory of it special, as the end of a sentence.
    when: &'static str,
}

fn watch(rules: Rules, remarks: Remarks) -> Rules {
    let (Rules { table, apply, restore, .. }, also) = (rules, remarks.clone());
    Rules::correct().once(
        (table, Vec::<Done>::new()),
        move |(table, done), is_leader, command, text| {
            let first = done.iter().position(|done| done.command == command);
            let mut right = text.clone();
            if first.is_none() {
                right.push(command.letter);
                let when = if is_leader { "" } else { ", having first executed it as a follower" };
                done.push(Done { command, answer: right.clone(), when });
            }
            let answer = apply(table, is_leader, command, text);
            let call = Call { since: &done[first.unwrap_or(done.len() - 1)..], is_copy: first.is_some() };
            remarks.judge(|| {
                call.judge_text(text, &right).or_else(|| call.judge_answer(answer.as_ref()).filter(|_| is_leader))
            });
            answer
        },
        move |(table, done), text| {
            let (mut table, mut restored) = (table.clone(), text.to_owned());
            restore(&mut table, &mut restored);
            also.judge(|| {
                (restored != text)
                    .then(|| (Harmful(differs(&restored, text)), "saved a different text in its snapshot".to_owned()))
            });
            let done = done.iter().map(|done| Done { when: ", after resuming from a snapshot", ..done.clone() });
            ((table, done.collect()), restored)
        },
    )
}

fn differs(text: &str, right: &str) -> String {
    format!("As a result, the node's state is the text {text:?} instead of {right:?}.")
}

/// Explains the notation of a command.
fn legend(command: Numbered) -> String {
    let Numbered { client, number, letter } = command;
    format!("(`{command}` is client {client}'s command number {number}, which appends `{letter}` to the text.)")
}

/// A call of `apply`.
struct Call<'a> {
    /// The first execution of its command, and all later commands.
    since: &'a [Done],
    is_copy: bool,
}

impl Call<'_> {
    /// A later command of the same client.
    fn later(&self) -> Option<Numbered> {
        self.since[1..].iter().map(|done| done.command).find(|later| later.client == self.since[0].command.client)
    }

    fn judge_text(&self, text: &str, right: &str) -> Finding {
        let Done { command, when, .. } = &self.since[0];
        let did = match self.later() {
            _ if text == right => return None,
            _ if !self.is_copy && right.strip_suffix(command.letter) == Some(text) => {
                format!("ignored `{command}`, although this command is new")
            }
            _ if !self.is_copy => format!("did not append exactly one `{}` for `{command}`", command.letter),
            _ if text.strip_suffix(command.letter) != Some(right) => {
                format!("changed its text for a duplicate of `{command}`")
            }
            Some(later) => format!("executed a delayed duplicate of `{command}` after `{later}`"),
            None => format!("executed `{command}` a second time{when}"),
        };
        Some((Harmful(format!("{} {}", differs(text, right), legend(*command))), did))
    }

    fn judge_answer(&self, answer: Option<&String>) -> Finding {
        let Done { command, answer: right, .. } = &self.since[0];
        let (client, copy) = (command.client, if self.is_copy { "a duplicate of " } else { "" });
        match answer {
            _ if answer == Some(right) || self.later().is_some() => None,
            Some(answer) => Some((
                Harmful(format!(
                    "The text right after this command was {right:?}, so client {client} gets the wrong reply. {}",
                    legend(*command)
                )),
                format!("replied to {copy}`{command}` with {answer:?}"),
            )),
            None => Some((
                Harmful(format!("As a result, client {client} may never get a reply. {}", legend(*command))),
                format!("did not reply to {copy}`{command}`"),
            )),
        }
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Event {
    Deliver(Numbered),
    Lead,
    Snapshot,
}

/// Different commands can have the same letter, so only client and number tell them apart.
fn deliver(client: char, number: u64) -> Event {
    let letters = if client == 'A' { ['x', 'y'] } else { ['z', 'x'] };
    Event::Deliver(Numbered { client, number, letter: letters[usize::from(1 < number)] })
}

/// What can follow `events`: all logs of up to six entries, with an election and a snapshot at each position.
fn next(events: &[Event]) -> Vec<Event> {
    let mut next: Vec<Event> = [Event::Lead, Event::Snapshot].into_iter().filter(|it| !events.contains(it)).collect();
    let clients = match events.iter().filter(|event| matches!(event, Event::Deliver(_))).count() {
        0 => "A", // the logs that begin with B differ only in names
        1..6 => "AB",
        _ => return Vec::new(),
    };
    for client in clients.chars() {
        let sent = (1..).take_while(|number| events.contains(&deliver(client, *number))).count() as u64;
        next.extend((1..=sent + 1).map(|number| deliver(client, number)));
    }
    next
}

/// `length` commands of up to 26 clients, with copies of old ones, elections and snapshots among them.
fn history(length: usize, mut draw: Draw) -> Vec<Event> {
    let clients: Vec<char> = ('A'..='Z').take(draw.pick(&[1, 2, 5, 26])).collect();
    let (mut events, mut sent, leads) = (Vec::new(), [0; 26], draw.below(length));
    for step in 0..length {
        let at = draw.below(clients.len());
        sent[at] += 1;
        events.push(deliver(clients[at], sent[at]));
        events.extend((step == leads).then_some(Event::Lead));
        let old = events[draw.below(events.len())];
        match draw.below(8) {
            0 => events.push(Event::Snapshot),
            1..4 if old != Event::Lead => events.push(old),
            _ => {}
        }
    }
    events
}

/// Logs in which a copy comes after many other commands: of the same client, of another one, and of all others.
fn late_copies(length: usize) -> [Vec<Event>; 3] {
    let own = (2..=length as u64).flat_map(|number| [deliver('A', number); 2]).collect();
    let other = (1..=length as u64).map(|number| deliver('B', number)).collect();
    let all = ('B'..='Z').take(length).map(|client| deliver(client, 1)).collect();
    [own, other, all].map(|between: Vec<Event>| {
        let copies = [deliver('A', 1), between[between.len() - 1]];
        [&[Event::Lead, copies[0]], &between[..], &copies, &[Event::Snapshot], &copies].concat()
    })
}

fn cases(rules: &Rules, cases: &mut Cases) {
    let mut long: Vec<Vec<Event>> = LENGTHS.into_iter().flat_map(late_copies).collect();
    long.extend(Draw::for_lengths(20).map(|(length, draw)| history(length, draw)));
    long.sort_by_key(Vec::len);
    for events in sequences(8, next).into_iter().chain(long) {
        let text = |event: &Event| match event {
            Event::Deliver(command) => format!("gets `{command}`"),
            Event::Lead => "becomes the leader".to_owned(),
            Event::Snapshot => "resumes from a snapshot".to_owned(),
        };
        let describe = || format!("a follower {}", listed(events.iter().map(text), ", ", "starts"));
        let calls = || {
            let (mut table, mut text, mut leads) = (rules.table.clone(), String::new(), false);
            for event in &events {
                match event {
                    Event::Deliver(command) => _ = (rules.apply)(&mut table, leads, *command, &mut text),
                    Event::Lead => leads = true,
                    Event::Snapshot => (rules.restore)(&mut table, &mut text),
                }
            }
        };
        cases.ask_with_script(describe, calls, |()| Some(run(&events)));
    }
}

/// A run in which these events happen to n1.
fn run(events: &[Event]) -> String {
    let mut leads = false;
    let commands = events.iter().map(|event| match event {
        Event::Deliver(command) if leads => format!("request n1 propose {command}\nstabilize\n"),
        Event::Deliver(command) => format!("request n2 propose {command}\nstabilize\nfire n2 Heartbeat\nstabilize\n"),
        Event::Lead => {
            leads = true;
            "request n1 campaign\nstabilize\n".to_owned()
        }
        Event::Snapshot => "request n1 compact s0\n".to_owned(),
    });
    script("3", &format!("request n2 campaign\nstabilize\n{}", commands.collect::<String>()))
}
