//! Grades lab 10, which asks how to execute a retried command only once.
//!
//! The replicated state is a text, to which each command appends a letter. A command is identified by its client and
//! number, so `A2:y` is client A's second command. A reply is checked only if a client could receive it.

use paxos_lab_log::{Numbered, Rules};

use super::harness::{Cases, Finding, Impact::Harmful, Lab, MistakeLog, sequences};
use super::long_runs::full_script;
use crate::{
    diagnostics::join_or,
    large_cases::{LENGTHS, SeededRng},
};

pub(super) const LAB: Lab = Lab {
    name: "once",
    instrument,
    run_cases,
    random_requests: &["propose A1:x", "propose A2:y", "propose A3:y", "propose B1:z", "propose B2:x", "compact s0"],
    extra_scripts: &[],
    long_scripts: |_| Vec::new(),
    start_slots: &[],
    risk: "", // every mistake in this lab does its harm immediately
};

/// A command that a node has executed.
#[derive(Clone)]
struct Execution {
    command: Numbered,
    /// The correct reply, which is the text right after this command.
    reply: String,
    /// The end of a sentence that says why the node might have forgotten this command. May be empty.
    circumstances: &'static str,
}

/// Wraps the student's rules so that every call is checked against the grader's own list of executions.
fn instrument(rules: Rules, mistake_log: MistakeLog) -> Rules {
    let Rules { table, apply, restore, .. } = rules;
    let snapshot_log = mistake_log.clone();
    Rules::correct().once(
        (table, Vec::<Execution>::new()),
        move |(table, executions), is_leader, command, text| {
            let original_index = executions.iter().position(|execution| execution.command == command);
            let mut expected_text = text.clone();
            if original_index.is_none() {
                expected_text.push(command.letter);
                let circumstances = if is_leader { "" } else { ", having first executed it as a follower" };
                executions.push(Execution { command, reply: expected_text.clone(), circumstances });
            }

            let reply = apply(table, is_leader, command, text);
            let call = ApplyCall {
                history: &executions[original_index.unwrap_or(executions.len() - 1)..],
                is_duplicate: original_index.is_some(),
            };
            mistake_log.check(|| {
                let check_reply = || if is_leader { call.check_reply(reply.as_ref()) } else { None };
                call.check_text(text, &expected_text).or_else(check_reply)
            });
            reply
        },
        move |(table, executions), text| {
            let mut table = table.clone();
            let mut restored_text = text.to_owned();
            restore(&mut table, &mut restored_text);

            snapshot_log.check(|| {
                let harm = || Harmful(describe_wrong_text(&restored_text, text));
                (restored_text != text).then(|| (harm(), "saved a different text in its snapshot".to_owned()))
            });

            let executions = executions
                .iter()
                .map(|execution| Execution { circumstances: ", after resuming from a snapshot", ..execution.clone() });
            ((table, executions.collect()), restored_text)
        },
    )
}

fn describe_wrong_text(text: &str, expected: &str) -> String {
    format!("As a result, the node's state is the text {text:?} instead of {expected:?}.")
}

/// Explains the notation for a command to the student.
fn explain_notation(command: Numbered) -> String {
    let Numbered { client, number, letter } = command;
    format!("(`{command}` is client {client}'s command number {number}, which appends `{letter}` to the text.)")
}

/// What the grader knows about one call to `apply`.
struct ApplyCall<'a> {
    /// The first execution of this call's command, followed by all commands executed since.
    history: &'a [Execution],
    is_duplicate: bool,
}

impl ApplyCall<'_> {
    /// Returns a later command from the same client, if one has been executed.
    fn later_command(&self) -> Option<Numbered> {
        let client = self.history[0].command.client;
        let mut later_commands = self.history[1..].iter().map(|execution| execution.command);
        later_commands.find(|command| command.client == client)
    }

    /// Checks the node's text after the call.
    fn check_text(&self, text: &str, expected: &str) -> Finding {
        let Execution { command, circumstances, .. } = &self.history[0];
        let action = match self.later_command() {
            _ if text == expected => return None,
            _ if !self.is_duplicate && expected.strip_suffix(command.letter) == Some(text) => {
                format!("ignored `{command}`, although this command is new")
            }
            _ if !self.is_duplicate => format!("did not append exactly one `{}` for `{command}`", command.letter),
            _ if text.strip_suffix(command.letter) != Some(expected) => {
                format!("changed its text for a duplicate of `{command}`")
            }
            Some(later) => format!("executed a delayed duplicate of `{command}` after `{later}`"),
            None => format!("executed `{command}` a second time{circumstances}"),
        };
        Some((Harmful(format!("{} {}", describe_wrong_text(text, expected), explain_notation(*command))), action))
    }

    /// Checks the reply. Any reply is allowed once the client has moved on to a later command.
    fn check_reply(&self, reply: Option<&String>) -> Finding {
        let Execution { command, reply: expected, .. } = &self.history[0];
        let client = command.client;
        let duplicate_prefix = if self.is_duplicate { "a duplicate of " } else { "" };

        match reply {
            _ if reply == Some(expected) || self.later_command().is_some() => None,
            Some(reply) => Some((
                Harmful(format!(
                    "The text right after this command was {expected:?}, so client {client} gets the wrong reply. {}",
                    explain_notation(*command)
                )),
                format!("replied to {duplicate_prefix}`{command}` with {reply:?}"),
            )),
            None => Some((
                Harmful(format!("As a result, client {client} may never get a reply. {}", explain_notation(*command))),
                format!("did not reply to {duplicate_prefix}`{command}`"),
            )),
        }
    }
}

/// Something that happens to the node in a case.
#[derive(Clone, Copy, PartialEq)]
enum Event {
    Deliver(Numbered),
    BecomeLeader,
    Snapshot,
}

/// Returns the delivery of a client's command. Different commands can have the same letter, so only the client and the
/// number tell them apart.
fn deliver(client: char, number: u64) -> Event {
    let letters = if client == 'A' { ['x', 'y'] } else { ['z', 'x'] };
    Event::Deliver(Numbered { client, number, letter: letters[usize::from(number > 1)] })
}

/// Returns the events that can follow `events`. Together they generate all logs of up to six entries, with an election
/// and a snapshot at every position.
fn next_events(events: &[Event]) -> Vec<Event> {
    let mut successors: Vec<Event> =
        [Event::BecomeLeader, Event::Snapshot].into_iter().filter(|event| !events.contains(event)).collect();

    let delivery_count = events.iter().filter(|event| matches!(event, Event::Deliver(_))).count();
    let clients = match delivery_count {
        0 => "A", // logs that start with B are the same apart from the names
        1..6 => "AB",
        _ => return Vec::new(),
    };

    // A client can retry any of its commands or send its next one.
    for client in clients.chars() {
        let sent_count = (1..).take_while(|number| events.contains(&deliver(client, *number))).count() as u64;
        successors.extend((1..=sent_count + 1).map(|number| deliver(client, number)));
    }
    successors
}

/// Generates `length` commands from up to 26 clients, mixed with duplicates of earlier commands, an election and
/// snapshots.
fn random_events(length: usize, mut rng: SeededRng) -> Vec<Event> {
    let clients: Vec<char> = ('A'..='Z').take(rng.pick(&[1, 2, 5, 26])).collect();
    let mut events = Vec::new();
    let mut sent_counts = [0; 26];
    let election_step = rng.below(length);

    for step in 0..length {
        let client_index = rng.below(clients.len());
        sent_counts[client_index] += 1;
        events.push(deliver(clients[client_index], sent_counts[client_index]));
        if step == election_step {
            events.push(Event::BecomeLeader);
        }

        let earlier_event = events[rng.below(events.len())];
        match rng.below(8) {
            0 => events.push(Event::Snapshot),
            1..4 if earlier_event != Event::BecomeLeader => events.push(earlier_event),
            _ => {}
        }
    }
    events
}

/// Returns three logs in which a duplicate arrives after many other commands. These commands come from the same client,
/// from one other client, or from many other clients.
fn late_duplicates(length: usize) -> [Vec<Event>; 3] {
    let same_client = (2..=length as u64).flat_map(|number| [deliver('A', number); 2]).collect();
    let other_client = (1..=length as u64).map(|number| deliver('B', number)).collect();
    let many_clients = ('B'..='Z').take(length).map(|client| deliver(client, 1)).collect();

    [same_client, other_client, many_clients].map(|intervening: Vec<Event>| {
        let duplicates = [deliver('A', 1), intervening[intervening.len() - 1]];
        [&[Event::BecomeLeader, duplicates[0]], &intervening[..], &duplicates, &[Event::Snapshot], &duplicates].concat()
    })
}

fn run_cases(rules: &Rules, cases: &mut Cases) {
    let mut long_cases: Vec<Vec<Event>> = LENGTHS.into_iter().flat_map(late_duplicates).collect();
    long_cases.extend(SeededRng::for_lengths(20).map(|(length, rng)| random_events(length, rng)));
    long_cases.sort_by_key(Vec::len);

    for events in sequences(8, next_events).into_iter().chain(long_cases) {
        let describe_event = |event: &Event| match event {
            Event::Deliver(command) => format!("gets `{command}`"),
            Event::BecomeLeader => "becomes the leader".to_owned(),
            Event::Snapshot => "resumes from a snapshot".to_owned(),
        };
        let describe = || format!("a follower {}", join_or(events.iter().map(describe_event), ", ", "starts"));

        let calls = || {
            let mut table = rules.table.clone();
            let mut text = String::new();
            let mut is_leader = false;
            for event in &events {
                match event {
                    Event::Deliver(command) => _ = (rules.apply)(&mut table, is_leader, *command, &mut text),
                    Event::BecomeLeader => is_leader = true,
                    Event::Snapshot => (rules.restore)(&mut table, &mut text),
                }
            }
        };
        cases.run_with_script(describe, calls, |()| Some(script_for(&events)));
    }
}

/// Returns a script in which `events` happen to n1.
fn script_for(events: &[Event]) -> String {
    let mut is_leader = false;
    let commands = events.iter().map(|event| match event {
        Event::Deliver(command) if is_leader => format!("request n1 propose {command}\nstabilize\n"),
        Event::Deliver(command) => format!("request n2 propose {command}\nstabilize\nfire n2 Heartbeat\nstabilize\n"),
        Event::BecomeLeader => {
            is_leader = true;
            "request n1 campaign\nstabilize\n".to_owned()
        }
        Event::Snapshot => "request n1 compact s0\n".to_owned(),
    });
    full_script("3", &format!("request n2 campaign\nstabilize\n{}", commands.collect::<String>()))
}
