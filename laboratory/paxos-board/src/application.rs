//! The application on a log with a leader, and the calls of its clients.
//!
//! Each command appends to a text, and its answer is the text after it. `A1:x` is command 1 of client A, and appends
//! `x`. For the log, this is a value like any other, so the board executes what each node delivers.

mod senders;

use std::collections::BTreeMap;

use paxos_members::Change;
use paxos_messages::Slot;
use paxos_process::NodeId;

use crate::{
    Call, Caller, Client,
    words::{NO_OP, SKIPS, last},
};

pub(crate) use senders::{Progress, Sender};

/// What a node sends to a client, if it [executes the commands itself](crate::Executing).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The node has the answer to a command. Only a client that waits at this node gets it.
    Command {
        /// The command as in its request, such as `A1:x`.
        command: String,
        /// The answer.
        answer: String,
    },
    /// The node answers a read.
    Read {
        /// The number of the read.
        read: u64,
        /// The text that the read returns.
        value: String,
    },
}

/// The text of each node, and all calls.
#[derive(Clone, Debug, Default)]
pub(crate) struct Application {
    copies: BTreeMap<NodeId, State>,
    /// The first value that a node has delivered in each slot. A snapshot stands for these values.
    log: BTreeMap<Slot, String>,
    /// The chosen value of each slot that a node has learned.
    chosen: BTreeMap<Slot, String>,
    /// What a correct node has after the slots below `executed`.
    correct: State,
    executed: u64,
    calls: Vec<Call>,
    /// For each call, the length of the longest answer that a client had got before it.
    lengths_before: Vec<usize>,
    /// For each client, its last call with its highest number.
    newest: BTreeMap<char, Newest>,
}

#[derive(Clone, Copy, Debug)]
struct Newest {
    number: u64,
    /// The position in `calls`.
    call: usize,
    node: NodeId,
}

#[derive(Clone, Debug, Default)]
struct State {
    text: String,
    ends_with_word: bool,
    /// For each client, the number of its last command and the answer.
    last: BTreeMap<char, (u64, String)>,
}

impl Application {
    pub(crate) fn text(&self, node: NodeId) -> String {
        self.copies.get(&node).map(|state| state.text.clone()).unwrap_or_default()
    }

    /// What the page shows of the client, with its last `most` calls. `node` is the best node to ask, and `read` the
    /// number of the next read.
    pub(crate) fn client(&self, node: NodeId, read: u64, most: usize, callers: Vec<Caller>) -> Client {
        let (next, letter) = self.next(FIRST_CLIENT);
        let calls = last(&self.calls, most).iter().zip(last(&self.lengths_before, most));
        Client {
            node: node.to_string(),
            next,
            letter,
            again: self.last_command(FIRST_CLIENT),
            read,
            calls: calls.map(|(call, before)| Call { harm: self.harm(call, *before), ..call.clone() }).collect(),
            callers,
        }
    }

    /// The next command of a client, or its last one again.
    pub(crate) fn command(&self, client: char, is_again: bool) -> String {
        let (next, letter) = self.next(client);
        self.last_command(client).filter(|_| is_again).unwrap_or_else(|| format!("{next}{letter}"))
    }

    /// Whether no correct node has had this text. Commands only append, so each right text begins the newest one.
    pub(crate) fn is_wrong(&self, text: &str) -> bool {
        !self.correct.text.starts_with(text)
    }

    fn harm(&self, call: &Call, length_before: usize) -> Option<String> {
        let answer = call.answer.as_ref()?;
        if self.is_wrong(answer) {
            return Some(format!("wrong: executing the log gives “{}”", self.correct.text));
        }
        let lacks = self.correct.text.get(answer.len()..length_before).filter(|it| call.is_read && !it.is_empty())?;
        Some(format!("stale: “{}” is missing", lacks.trim()))
    }

    fn last_command(&self, client: char) -> Option<String> {
        Some(self.calls[self.newest.get(&client)?.call].what.clone())
    }

    /// The next command without its letter, and the suggested letter. The clients begin with different letters.
    fn next(&self, client: char) -> (String, char) {
        let number = self.newest.get(&client).map_or(0, |newest| newest.number);
        let first = 9 * (client as usize - FIRST_CLIENT as usize);
        let letter = ('x'..='z').chain('a'..'x').cycle().nth(first + (number % 26) as usize).unwrap_or('x');
        (format!("{client}{}:", number.saturating_add(1)), letter)
    }

    pub(crate) fn call(&mut self, node: NodeId, what: String, is_read: bool, at: usize) {
        if is_read || is_command(&what) {
            let longest = self.calls.iter().filter_map(|call| Some(call.answer.as_ref()?.len())).max();
            self.lengths_before.push(longest.unwrap_or(0));
            if let Some((client, number, _)) = numbered(&what)
                && self.newest.get(&client).is_none_or(|newest| newest.number <= number)
            {
                self.newest.insert(client, Newest { number, call: self.calls.len(), node });
            }
            let node = node.to_string();
            self.calls.push(Call { what, is_read, node, at, answer: None, failure: None, harm: None });
        }
    }

    /// The calls that wait for an answer of `node`.
    pub(crate) fn waiting(&mut self, node: NodeId) -> impl Iterator<Item = &mut Call> {
        let node = node.to_string();
        self.calls.iter_mut().filter(move |call| call.answer.is_none() && call.failure.is_none() && call.node == node)
    }

    /// The call of the command at the position `at`, if `node` has refused it.
    pub(crate) fn refused(&mut self, node: NodeId, at: usize) -> Option<&mut Call> {
        self.calls.last_mut().filter(|call| call.at == at && call.failure.is_some() && call.node == node.to_string())
    }

    /// Passes a reply to the calls that wait for it. Returns a sentence about it, if a call has waited.
    pub(crate) fn reply(&mut self, node: NodeId, reply: Reply) -> Option<String> {
        let (what, is_read, answer) = match reply {
            Reply::Command { command, answer } => (command, false, answer),
            Reply::Read { read, value } => (format!("read {read}"), true, value),
        };
        let mut sentence = None;
        for call in self.waiting(node).filter(|call| call.what == what && call.is_read == is_read) {
            call.answer = Some(answer.clone());
            sentence = Some(format!("{node} responds to {what} with “{answer}”."));
        }
        sentence
    }

    /// The votes have chosen `value` in a slot that a node has just learned. This node may have learned something else.
    pub(crate) fn settle(&mut self, slot: Slot, value: String) {
        self.chosen.entry(slot).or_insert(value);
        while let Some(value) = self.chosen.get(&Slot(self.executed)) {
            self.correct.execute(value);
            self.executed += 1;
        }
    }

    /// Executes a delivered value, and returns its answer.
    pub(crate) fn deliver(&mut self, node: NodeId, slot: Slot, value: &str) -> Option<String> {
        self.log.entry(slot).or_insert_with(|| value.to_owned());
        self.copies.entry(node).or_default().execute(value).map(str::to_owned)
    }

    /// A sentence about a delivered value, if the node must not execute it.
    pub(crate) fn why_it_skips(&self, node: NodeId, slot: Slot, value: &str) -> Option<String> {
        let (client, last) = self.copies.get(&node)?.repeats(value)?;
        Some(format!(
            "{node} has already executed command {last} of client {client}, so it {SKIPS} {value} in {slot} as a \
             duplicate."
        ))
    }

    pub(crate) fn install(&mut self, node: NodeId, upto: Slot) {
        let mut state = State::default();
        self.log.range(..upto).for_each(|(_, value)| _ = state.execute(value));
        self.copies.insert(node, state);
    }

    /// A crash destroys the text, and the connections to the clients.
    pub(crate) fn crash(&mut self, node: NodeId) {
        self.copies.remove(&node);
        self.waiting(node).for_each(|call| call.failure = Some(format!("no response: {node} crashed")));
    }
}

impl State {
    /// If the number of `value` is not new, returns its client and the last number of this client.
    fn repeats(&self, value: &str) -> Option<(char, u64)> {
        let (client, number, _) = numbered(value)?;
        self.last.get(&client).map(|(last, _)| (client, *last)).filter(|(_, last)| number <= *last)
    }

    /// Returns the answer. The rule is that of `Once` in `paxos-small`, a protocol that this crate must not contain.
    fn execute(&mut self, value: &str) -> Option<&str> {
        let Some((client, number, letter)) = numbered(value) else {
            return is_command(value).then(|| self.append(value));
        };
        if self.repeats(value).is_none() {
            let answer = self.append(letter).to_owned();
            self.last.insert(client, (number, answer));
        }
        self.last.get(&client).filter(|(last, _)| *last == number).map(|(_, answer)| answer.as_str())
    }

    /// Letters follow each other directly, and a space separates a word from its neighbours.
    fn append(&mut self, more: &str) -> &str {
        let is_word = 1 < more.chars().count();
        if !self.text.is_empty() && (is_word || self.ends_with_word) {
            self.text.push(' ');
        }
        self.ends_with_word = is_word;
        self.text += more;
        &self.text
    }
}

/// Whether a value is for the application, and not for the log itself.
fn is_command(value: &str) -> bool {
    value != NO_OP && value.parse::<Change>().is_err()
}

/// The client, the number and the letter of a command such as `A1:x`.
pub(crate) fn numbered(value: &str) -> Option<(char, u64, &str)> {
    let (name, letter) = value.split_once(':')?;
    let client = name.chars().next().filter(char::is_ascii_uppercase)?;
    Some((client, name[1..].parse().ok()?, letter))
}

/// The only client while the network is whole.
const FIRST_CLIENT: char = 'A';
