//! The example application that the page runs on a leader-based log, and the calls that clients make to it.
//!
//! The application's state is a string, called its *text*. Each command appends to the text and responds with the
//! result. For example, `A1:x` is client A's command number 1, which appends `x`. The log treats commands as opaque
//! values, so the board executes the values that each node delivers.

mod clients;

use std::collections::BTreeMap;

use paxos_members::Change;
use paxos_messages::Slot;
use paxos_process::NodeId;

use crate::{
    Call, Caller, Client,
    phrases::{NO_OP, SKIPS_TEXT, last_n},
};

pub(crate) use clients::{ClientState, SentCommand};

/// A response to a client from a node that [executes commands itself](crate::ExecutionHooks).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reply {
    /// The response to a command. Only a client that is waiting on this node receives it.
    Command {
        /// The command as it was requested, such as `A1:x`.
        command: String,
        /// The text after the command was executed.
        answer: String,
    },
    /// The response to a read.
    Read {
        /// The number that identifies the read.
        read: u64,
        /// The text that the read returns.
        value: String,
    },
}

/// Each node's copy of the application state, and every call that the clients have made.
#[derive(Clone, Debug, Default)]
pub(crate) struct Application {
    node_states: BTreeMap<NodeId, TextState>,
    /// The first value that any node delivered in each slot. Used to rebuild the state that a snapshot represents.
    delivered_values: BTreeMap<Slot, String>,
    /// The value that the votes chose in each slot that some node has learned.
    chosen_values: BTreeMap<Slot, String>,
    /// The state that a correct node has after executing the first `executed_slots` slots.
    reference_state: TextState,
    executed_slots: u64,
    calls: Vec<Call>,
    /// For each entry in `calls`, the length of the longest response that any client had received before that call. A
    /// read that returns a shorter text is stale.
    prior_response_lengths: Vec<usize>,
    /// For each client, the most recent call of its highest-numbered command.
    latest_calls: BTreeMap<char, LatestCall>,
}

/// Where to find a client's latest call, and the node that it was sent to.
#[derive(Clone, Copy, Debug)]
struct LatestCall {
    command_number: u64,
    /// The index into `Application::calls`.
    call_index: usize,
    node: NodeId,
}

/// The replicated state machine: the text, and a table for detecting duplicate commands.
#[derive(Clone, Debug, Default)]
struct TextState {
    text: String,
    /// Whether the last thing appended was longer than one letter, so that a space must follow it.
    ends_with_word: bool,
    /// For each client, the number of its last executed command and the response to that command.
    last_executed: BTreeMap<char, (u64, String)>,
}

impl Application {
    /// Returns the text on `node`.
    pub(crate) fn text(&self, node: NodeId) -> String {
        self.node_states.get(&node).map(|state| state.text.clone()).unwrap_or_default()
    }

    /// Describes the clients for the page, including their last `call_limit` calls.
    pub(crate) fn client_view(
        &self,
        suggested_node: NodeId,
        next_read: u64,
        call_limit: usize,
        callers: Vec<Caller>,
    ) -> Client {
        let (prefix, letter) = self.suggest_command(FIRST_CLIENT);
        let longest_prior_responses = last_n(&self.prior_response_lengths, call_limit);

        let mut calls = last_n(&self.calls, call_limit).to_vec();
        for (call, longest_prior) in calls.iter_mut().zip(longest_prior_responses) {
            call.harm = self.diagnose_response(call, *longest_prior);
        }

        Client {
            node: suggested_node.to_string(),
            next: prefix,
            letter,
            again: self.last_command(FIRST_CLIENT),
            read: next_read,
            calls,
            callers,
        }
    }

    /// Returns the next command for `client` to send, or its last command if this is a retry.
    pub(crate) fn command_to_send(&self, client: char, is_retry: bool) -> String {
        if is_retry && let Some(retried) = self.last_command(client) {
            return retried;
        }
        let (prefix, letter) = self.suggest_command(client);
        format!("{prefix}{letter}")
    }

    /// Whether no correct node could have had this text. Commands only append, so every correct text is a prefix of the
    /// reference text.
    pub(crate) fn is_incorrect(&self, text: &str) -> bool {
        !self.reference_state.text.starts_with(text)
    }

    /// Describes what is wrong with the response to `call`, if it is incorrect or stale. A read is stale if it returns
    /// fewer than `prior_response_length` bytes.
    fn diagnose_response(&self, call: &Call, prior_response_length: usize) -> Option<String> {
        let response = call.answer.as_ref()?;
        if self.is_incorrect(response) {
            return Some(format!("wrong: executing the log gives “{}”", self.reference_state.text));
        }

        let missing = self.reference_state.text.get(response.len()..prior_response_length)?;
        let is_stale = call.is_read && !missing.is_empty();
        is_stale.then(|| format!("stale: “{}” is missing", missing.trim()))
    }

    fn last_command(&self, client: char) -> Option<String> {
        let latest = self.latest_calls.get(&client)?;
        Some(self.calls[latest.call_index].what.clone())
    }

    /// Returns the prefix of the client's next command, such as `A2:`, and a suggested letter for it to append.
    fn suggest_command(&self, client: char) -> (String, char) {
        let last_number = self.latest_calls.get(&client).map_or(0, |latest| latest.command_number);

        // Client A starts at `x`, and each further client nine letters later, so that their commands look different.
        let mut alphabet = ('x'..='z').chain('a'..'x').cycle();
        let client_offset = 9 * (client as usize - FIRST_CLIENT as usize);
        let command_offset = (last_number % 26) as usize;
        let letter = alphabet.nth(client_offset + command_offset).unwrap_or('x');

        (format!("{client}{}:", last_number.saturating_add(1)), letter)
    }

    /// Records that `request` was sent to `node` by the script command at `position`. No-ops and membership changes
    /// aren't calls to the application, so they are ignored.
    pub(crate) fn record_call(&mut self, node: NodeId, request: String, is_read: bool, position: usize) {
        if !is_read && !is_command(&request) {
            return;
        }

        let responses = self.calls.iter().filter_map(|call| call.answer.as_ref());
        self.prior_response_lengths.push(responses.map(String::len).max().unwrap_or(0));

        if let Some((client, command_number, _)) = parse_command(&request)
            && self.latest_calls.get(&client).is_none_or(|latest| latest.command_number <= command_number)
        {
            self.latest_calls.insert(client, LatestCall { command_number, call_index: self.calls.len(), node });
        }

        let node = node.to_string();
        self.calls.push(Call { what: request, is_read, node, at: position, answer: None, failure: None, harm: None });
    }

    /// Returns the calls that are still waiting for a response from `node`.
    pub(crate) fn pending_calls(&mut self, node: NodeId) -> impl Iterator<Item = &mut Call> {
        let node = node.to_string();
        self.calls.iter_mut().filter(move |call| call.answer.is_none() && call.failure.is_none() && call.node == node)
    }

    /// Returns the call made by the script command at `position`, if `node` rejected it.
    pub(crate) fn rejected_call(&mut self, node: NodeId, position: usize) -> Option<&mut Call> {
        self.calls
            .last_mut()
            .filter(|call| call.at == position && call.failure.is_some() && call.node == node.to_string())
    }

    /// Completes the calls that are waiting for `reply`. Returns a sentence about the response if there were any.
    pub(crate) fn on_reply(&mut self, node: NodeId, reply: Reply) -> Option<String> {
        let (request, is_read, response) = match reply {
            Reply::Command { command, answer } => (command, false, answer),
            Reply::Read { read, value } => (format!("read {read}"), true, value),
        };

        let mut sentence = None;
        for call in self.pending_calls(node).filter(|call| call.what == request && call.is_read == is_read) {
            call.answer = Some(response.clone());
            sentence = Some(format!("{node} responds to {request} with “{response}”."));
        }
        sentence
    }

    /// Records the value that the votes chose in a slot that a node has just learned, and advances the reference state.
    /// A node with a broken rule may have learned a different value.
    pub(crate) fn record_chosen(&mut self, slot: Slot, value: String) {
        self.chosen_values.entry(slot).or_insert(value);
        while let Some(value) = self.chosen_values.get(&Slot(self.executed_slots)) {
            self.reference_state.execute(value);
            self.executed_slots += 1;
        }
    }

    /// Executes a value that `node` has delivered, and returns the response if there is one.
    pub(crate) fn execute_delivered(&mut self, node: NodeId, slot: Slot, value: &str) -> Option<String> {
        self.delivered_values.entry(slot).or_insert_with(|| value.to_owned());
        self.node_states.entry(node).or_default().execute(value).map(str::to_owned)
    }

    /// Explains why `node` skips a delivered value. Returns `None` unless the value is a duplicate.
    pub(crate) fn explain_skip(&self, node: NodeId, slot: Slot, value: &str) -> Option<String> {
        let (client, number) = self.node_states.get(&node)?.find_duplicate(value)?;
        Some(format!(
            "{node} has already executed command {number} of client {client}, so it {SKIPS_TEXT} {value} in {slot} as \
             a duplicate."
        ))
    }

    /// Replaces the state of `node` with the result of executing all slots below `end_slot`.
    pub(crate) fn install_snapshot(&mut self, node: NodeId, end_slot: Slot) {
        let mut state = TextState::default();
        for (_, value) in self.delivered_values.range(..end_slot) {
            state.execute(value);
        }
        self.node_states.insert(node, state);
    }

    /// Discards the node's state and fails its pending calls, because a crash also closes its client connections.
    pub(crate) fn on_crash(&mut self, node: NodeId) {
        self.node_states.remove(&node);
        for call in self.pending_calls(node) {
            call.failure = Some(format!("no response: {node} crashed"));
        }
    }
}

impl TextState {
    /// If `value` is a duplicate, returns its client and the number of that client's last executed command.
    fn find_duplicate(&self, value: &str) -> Option<(char, u64)> {
        let (client, number, _) = parse_command(value)?;
        let &(last_number, _) = self.last_executed.get(&client)?;
        (number <= last_number).then_some((client, last_number))
    }

    /// Executes `value` unless it is a duplicate, and returns its response if that is known.
    ///
    /// This reimplements the deduplication rule of `Once` in `paxos-small`, because this crate must not depend on any
    /// protocol.
    fn execute(&mut self, value: &str) -> Option<&str> {
        let Some((client, number, letter)) = parse_command(value) else {
            // A command without a number can't be recognised as a duplicate, so it is always executed.
            return is_command(value).then(|| self.append(value));
        };

        if self.find_duplicate(value).is_none() {
            let response = self.append(letter).to_owned();
            self.last_executed.insert(client, (number, response));
        }

        // Only the response to a client's last command is kept, so an older duplicate gets none.
        let (last_number, response) = self.last_executed.get(&client)?;
        (*last_number == number).then_some(response.as_str())
    }

    /// Appends `suffix` and returns the new text. Single letters are joined directly, but a longer word is separated
    /// from its neighbours by spaces.
    fn append(&mut self, suffix: &str) -> &str {
        let is_word = suffix.chars().count() > 1;
        if !self.text.is_empty() && (is_word || self.ends_with_word) {
            self.text.push(' ');
        }
        self.ends_with_word = is_word;
        self.text += suffix;
        &self.text
    }
}

/// Whether `value` is an application command rather than a no-op or a membership change.
fn is_command(value: &str) -> bool {
    value != NO_OP && value.parse::<Change>().is_err()
}

/// Splits a numbered command such as `A1:x` into its client, its number and the letter to append.
pub(crate) fn parse_command(value: &str) -> Option<(char, u64, &str)> {
    let (command_id, letter) = value.split_once(':')?;
    let client = command_id.chars().next().filter(char::is_ascii_uppercase)?;
    Some((client, command_id[1..].parse().ok()?, letter))
}

/// The first client, and the only one until the network is partitioned.
const FIRST_CLIENT: char = 'A';
