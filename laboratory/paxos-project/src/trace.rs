//! Records the events of a run as lines of text, and selects the few that explain its failure.
//!
//! The grader doesn't know what a message means, but it does know which event caused it. It follows these causes
//! backwards from the unsafe delivery, from the delivery that it contradicts, and from the latest elections.
//! `quorum.rs` adds the remaining messages of each quorum.

use std::{cmp::Reverse, collections::BTreeSet};

use paxos_messages::Bytes;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::Packet;

use crate::{
    Command, Design,
    bounds::DELAY,
    clock::Clock,
    ledger::{Failure, FailureKind, clients_in, command_of},
};

/// The events of a run, in order. A line is identified by its position in `lines`.
pub(crate) struct Trace {
    /// Formats the student's messages and records. `None` if tracing is disabled.
    design: Option<Design>,
    /// Receives each line as it is added.
    print: Option<fn(&str)>,
    pub(crate) clock: Clock,
    pub(crate) lines: Vec<Line>,
}

/// One event in the trace.
pub(crate) struct Line {
    pub(crate) time: u64,
    pub(crate) node: NodeId,
    /// The position of the line that caused this one.
    pub(crate) cause: Option<usize>,
    pub(crate) event: TraceEvent,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TraceEvent {
    Started {
        is_restart: bool,
    },
    Requested(Command),
    TimerFired(String),
    /// A message arrived, possibly with the note `late` or `again`.
    Arrived(Packet<Bytes>, Option<&'static str>),
    /// A message was lost. The loss isn't a fault in itself if it follows from a cut link or a crash.
    Lost {
        packet: Packet<Bytes>,
        is_fault: bool,
    },
    Wrote(Bytes),
    Synced,
    Delivered(Command),
    /// The node started (true) or stopped (false) leading.
    Leads(bool),
    /// The node crashed and lost this many unsynced records.
    Crashed(usize),
    Fault(String),
}

impl Trace {
    pub(crate) const fn disabled() -> Self {
        Self { design: None, print: None, clock: Clock::Milliseconds, lines: Vec::new() }
    }

    pub(crate) const fn enabled(design: Design, clock: Clock, print: Option<fn(&str)>) -> Self {
        Self { design: Some(design), print, clock, lines: Vec::new() }
    }

    pub(crate) const fn is_enabled(&self) -> bool {
        self.design.is_some()
    }

    /// Adds a line and returns its position, or returns `None` if tracing is disabled.
    pub(crate) fn add(
        &mut self,
        time: u64,
        node: NodeId,
        cause: Option<usize>,
        event: impl FnOnce() -> TraceEvent,
    ) -> Option<usize> {
        if !self.is_enabled() {
            return None;
        }

        self.lines.push(Line { time, node, cause, event: event() });
        let position = self.lines.len() - 1;
        if let Some(print) = self.print {
            print(&self.format_line(position, NodeSet::only(node)));
        }
        Some(position)
    }

    /// Formats all lines, or only the start and the end of a long run.
    pub(crate) fn full_text(&self) -> String {
        let omitted = MAX_LINES_PER_END..self.lines.len().saturating_sub(MAX_LINES_PER_END);

        let mut text = String::new();
        for (position, line) in self.lines.iter().enumerate() {
            if !omitted.contains(&position) {
                text += &truncate(&self.format_line(position, NodeSet::only(line.node)), MAX_SAVED_LINE_CHARS);
                text += "\n";
            } else if position == omitted.start {
                text += "     …\n";
            }
        }
        text
    }

    /// Formats the lines that explain the failure. The arrivals of a broadcast share one row, and a [`gap_marker`]
    /// shows where lines are omitted.
    pub(crate) fn summary(&self, failure: &Failure) -> String {
        // Each row is the position of its first line and the nodes that share it.
        let mut rows = Vec::<(usize, NodeSet)>::new();
        let mut included = BTreeSet::new();
        // Only a stalled run can continue after its last row, so reserve a row for that gap.
        let mut row_limit = SUMMARY_ROWS - usize::from(failure.kind == FailureKind::Stalled);
        let decisive_lines = self.decisive_lines(failure);

        for position in self.lines_by_importance(failure) {
            if decisive_lines.contains(&position) {
                row_limit = row_limit.max(rows.len() + 1 + MAX_EXTRA_ROWS);
            }

            let line = &self.lines[position];
            if let Some((row, nodes)) = rows.iter_mut().find(|(row, _)| self.is_same_row(*row, position)) {
                nodes.insert(line.node);
                *row = position.min(*row);
            } else if rows.len() < row_limit {
                rows.push((position, NodeSet::only(line.node)));
            } else {
                continue;
            }
            included.insert(position);
        }
        rows.sort_by_key(|(position, _)| *position);

        let mut text = String::new();
        let mut previous = 0;
        let gap_between = |start, end| gap_marker((start..end).filter(|position| !included.contains(position)).count());
        for (position, nodes) in rows {
            let row = gap_between(previous, position) + &self.format_line(position, nodes);
            text += &omit_middle(&row);
            text += "\n";
            previous = position;
        }

        let final_gap = gap_between(previous, self.lines.len());
        if !final_gap.trim_end().is_empty() {
            text += final_gap.trim_end();
            text += "\n";
        }
        text
    }

    /// Returns the positions of the unsafe delivery and of the delivery that it contradicts, if any. Returns an empty
    /// list for other kinds of failure.
    pub(crate) fn conflicting_deliveries(&self, failure: &Failure) -> Vec<usize> {
        if !matches!(failure.kind, FailureKind::Disagreement | FailureKind::NoMajority) {
            return Vec::new();
        }
        let last_line = self.lines.len().checked_sub(1);
        last_line.into_iter().chain(failure.expectation_line).collect()
    }

    /// Returns the conflicting deliveries, their quorums and the takeovers between them. A summary never omits any of
    /// these lines.
    pub(crate) fn decisive_lines(&self, failure: &Failure) -> Vec<usize> {
        let deliveries = self.conflicting_deliveries(failure);
        let mut lines: Vec<usize> = deliveries.iter().flat_map(|delivery| self.supporting_lines(*delivery)).collect();
        if let [later, earlier] = deliveries[..] {
            lines.extend(self.takeovers_between(earlier, later));
        }
        distinct(lines)
    }

    /// Returns the positions of the lines that may explain the failure, most important first and without duplicates.
    pub(crate) fn lines_by_importance(&self, failure: &Failure) -> Vec<usize> {
        let is_disagreement = failure.kind == FailureKind::Disagreement;
        let is_stalled = failure.kind == FailureKind::Stalled;
        let causal_chain = |line| self.causal_chain(line);

        let failing_line = if is_stalled { None } else { self.lines.len().checked_sub(1) };
        let key_lines: Vec<usize> = failing_line.into_iter().chain(failure.expectation_line).collect();
        let mut ranked = self.decisive_lines(failure);
        ranked.extend(&key_lines);

        if failure.kind == FailureKind::TooCostly {
            ranked.extend(failing_line.into_iter().flat_map(causal_chain));
            ranked.extend(self.costliest_lines());
            return distinct(ranked);
        }

        // Show where each of the two conflicting commands was first proposed, or a stalled client's last request.
        if is_disagreement {
            ranked.extend(key_lines.iter().filter_map(|delivery| self.first_proposal_of(*delivery)));
        }
        if is_stalled && let Some(client) = failure.client {
            ranked.extend(self.lines.iter().rposition(|line| line.event == TraceEvent::Requested(command_of(client))));
        }

        ranked.extend(self.newest_first(TraceEvent::is_fault).take(MAX_FAULT_ROWS));
        if is_disagreement {
            ranked.extend(self.newest_first(TraceEvent::is_election).take(MAX_ELECTION_ROWS));
            for delivery in self.conflicting_deliveries(failure) {
                ranked.extend(self.first_proposals(delivery));
            }
        }

        let latest_elections: Vec<usize> = self.newest_first(TraceEvent::is_election).take(2).collect();
        ranked.extend(key_lines.into_iter().flat_map(causal_chain));
        ranked.extend(&latest_elections);
        ranked.extend(failure.client.into_iter().flat_map(|client| self.path_of_command(client)));

        if is_stalled {
            ranked.extend(self.last_losses().into_iter().take(MAX_LOSS_ROWS));
        }
        if let Some(election) = latest_elections.first() {
            ranked.extend(causal_chain(*election).take(2));
        }

        // The last message and timer of each kind show what the nodes keep doing while they are stuck.
        if is_stalled || failure.kind == FailureKind::Flood {
            let steps = self.newest_first(|event| matches!(event, TraceEvent::Arrived(..) | TraceEvent::TimerFired(_)));
            ranked.extend(distinct_by(steps, |position| self.kind(position)));
        }

        ranked.extend(latest_elections.into_iter().flat_map(causal_chain));
        ranked.extend(self.broadcast_lines(&ranked));
        distinct(ranked)
    }

    fn newest_first(&self, predicate: fn(&TraceEvent) -> bool) -> impl Iterator<Item = usize> {
        (0..self.lines.len()).rev().filter(move |position| predicate(&self.lines[*position].event))
    }

    /// Returns `position`, its cause, the cause of that line, and so on.
    fn causal_chain(&self, position: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(position), |effect| self.lines[*effect].cause).take(MAX_CHAIN_LINES)
    }

    /// Returns the messages and records of the last command, which is representative of them all, largest first.
    fn costliest_lines(&self) -> Vec<usize> {
        let last_request = self.newest_first(|event| matches!(event, TraceEvent::Requested(_))).next().unwrap_or(0);
        let size_of_line = |position: &usize| match &self.lines[*position].event {
            TraceEvent::Arrived(packet, _) => packet.message.len(),
            TraceEvent::Wrote(record) => record.len(),
            _ => 0,
        };

        let mut positions: Vec<usize> =
            (last_request..self.lines.len()).filter(|position| size_of_line(position) > 0).collect();
        positions.sort_by_key(|position| Reverse(size_of_line(position)));
        positions
    }

    /// Returns the line that shows the first proposal of the command delivered at `delivery`. This is the second line
    /// of its `path_of_command`, which starts with the request.
    fn first_proposal_of(&self, delivery: usize) -> Option<usize> {
        let TraceEvent::Delivered(command) = &self.lines[delivery].event else { return None };
        let client = clients_in(&command.0).next()?;
        self.path_of_command(client).nth(1)
    }

    /// Returns the last loss of each kind of message before the faults ended. A node may still be waiting for one.
    fn last_losses(&self) -> Vec<usize> {
        let faults_end = self.newest_first(TraceEvent::is_fault).next().map_or(0, |last| self.lines[last].time + DELAY);
        let losses = self
            .newest_first(|event| matches!(event, TraceEvent::Lost { .. }))
            .filter(|position| self.lines[*position].time <= faults_end);
        distinct_by(losses, |position| self.kind(position))
    }

    /// Returns the lines of all the recipients of the `selected` messages.
    fn broadcast_lines(&self, selected: &[usize]) -> Vec<usize> {
        let sending_line = |position: &usize| self.lines[*position].packet().and(self.lines[*position].cause);
        let causes: BTreeSet<usize> = selected.iter().filter_map(sending_line).collect();

        let has_selected_cause = |position: &usize| sending_line(position).is_some_and(|cause| causes.contains(&cause));
        let shares_row = |position: &usize| selected.iter().any(|other| self.is_same_row(*other, *position));
        (0..self.lines.len()).filter(has_selected_cause).filter(shares_row).collect()
    }

    /// Returns the lines that show how a client's command spread: the request that led to the first message containing
    /// it, and the first arrival and the first loss of such a message.
    fn path_of_command(&self, client: usize) -> impl Iterator<Item = usize> {
        let carries_command = |packet: &Packet<Bytes>| {
            packet.from != packet.to && clients_in(&packet.message).any(|other| other == client)
        };
        let is_arrival = |line: &Line| matches!(&line.event, TraceEvent::Arrived(packet, _) if carries_command(packet));
        let is_loss = |line: &Line| matches!(&line.event, TraceEvent::Lost { packet, .. } if carries_command(packet));
        let first_arrival = self.lines.iter().position(is_arrival);
        let first_loss = self.lines.iter().position(is_loss);

        let first_message = first_arrival.into_iter().chain(first_loss).min().unwrap_or(self.lines.len());
        let earlier_lines = &self.lines[..first_message];
        let request = earlier_lines.iter().rposition(|line| line.event == TraceEvent::Requested(command_of(client)));
        [request, first_arrival, first_loss].into_iter().flatten()
    }

    /// Formats a message with the student's `Debug` implementation.
    fn format_message(&self, packet: &Packet<Bytes>) -> String {
        self.design.map(|design| abbreviate(&(design.show_message)(&packet.message))).unwrap_or_default()
    }

    /// Returns the kind of message or timer on a line, which is the first word of its `Debug` text. Other events have
    /// an empty kind.
    pub(crate) fn kind(&self, position: usize) -> String {
        match &self.lines[position].event {
            TraceEvent::Arrived(packet, _) | TraceEvent::Lost { packet, .. } => {
                self.format_message(packet).split([' ', '(']).next().unwrap_or_default().to_owned()
            }
            TraceEvent::TimerFired(timer) => format!("timer {}", timer.split([' ', '(']).next().unwrap_or_default()),
            _ => String::new(),
        }
    }

    /// Returns true if two lines differ only in their node, so that they can share a row.
    fn is_same_row(&self, position: usize, other_position: usize) -> bool {
        let line = &self.lines[position];
        let other_line = &self.lines[other_position];
        let is_same_message = |packet: &Packet<Bytes>, other_packet: &Packet<Bytes>| {
            line.cause == other_line.cause && packet.message == other_packet.message && packet.from == other_packet.from
        };

        match (&line.event, &other_line.event) {
            (TraceEvent::Arrived(packet, note), TraceEvent::Arrived(other_packet, other_note)) => {
                is_same_message(packet, other_packet) && note == other_note
            }
            (TraceEvent::Lost { packet, .. }, TraceEvent::Lost { packet: other_packet, .. }) => {
                is_same_message(packet, other_packet)
            }
            (TraceEvent::Crashed(_) | TraceEvent::Started { .. }, _) => {
                let has_same_disk =
                    || self.records_before(position).last() == self.records_before(other_position).last();
                line.event == other_line.event
                    && line.time == other_line.time
                    && (line.event == TraceEvent::Crashed(0) || has_same_disk())
            }
            _ => false,
        }
    }

    /// Returns the records on the disk of a line's node just before that line.
    fn records_before(&self, position: usize) -> Vec<&Bytes> {
        let mut records = Vec::new();
        for line in self.lines[..position].iter().filter(|line| line.node == self.lines[position].node) {
            match &line.event {
                TraceEvent::Wrote(record) => records.push(record),
                TraceEvent::Crashed(lost) => records.truncate(records.len() - lost),
                _ => {}
            }
        }
        records
    }

    /// Formats a line as if its event happened at all of `nodes`. A fault is marked with `!`.
    pub(crate) fn format_line(&self, position: usize, nodes: NodeSet) -> String {
        let Line { time, cause, event, .. } = &self.lines[position];
        let nodes = nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>().join(" ");
        let format_record =
            |record: &Bytes| self.design.map(|design| abbreviate(&(design.show_record)(record))).unwrap_or_default();
        let last_record = || self.records_before(position).pop().map_or_else(|| "none".to_owned(), format_record);

        let text = match event {
            TraceEvent::Started { is_restart: false } => format!("{nodes}: start"),
            TraceEvent::Started { is_restart: true } => {
                format!("{nodes}: restart, last record on the disk: {}", last_record())
            }
            TraceEvent::Requested(command) => format!("client → {nodes}: {command:?}"),
            TraceEvent::TimerFired(timer) => format!("{nodes}: timer {}", abbreviate(timer)),
            TraceEvent::Arrived(packet, note) => {
                let min_age = if self.clock == Clock::Turns { 0 } else { OLD_MESSAGE_THRESHOLD_MS };
                let sent_at = cause.map(|cause| self.lines[cause].time).filter(|sent_at| sent_at + min_age < *time);
                let origin = sent_at.map(|sent_at| format!("from {}", self.clock.format_time(sent_at)));
                let remarks = note.map(str::to_owned).into_iter().chain(origin);
                let suffix: String = remarks.map(|remark| format!(", {remark}")).collect();
                format!("{} → {nodes}{suffix}: {}", packet.from, self.format_message(packet))
            }
            TraceEvent::Lost { packet, .. } => {
                format!("{} → {nodes}, lost: {}", packet.from, self.format_message(packet))
            }
            TraceEvent::Wrote(record) => format!("{nodes} writes {}", format_record(record)),
            TraceEvent::Synced => format!("{nodes} syncs"),
            TraceEvent::Delivered(command) => format!("{nodes} delivers {command:?}"),
            TraceEvent::Leads(leads) => format!("{nodes} {}", if *leads { "leads" } else { "no longer leads" }),
            TraceEvent::Crashed(0) => format!("{nodes}: crash"),
            TraceEvent::Crashed(lost) => {
                format!("{nodes}: crash, unsynced records lost: {lost}, the last one: {}", last_record())
            }
            TraceEvent::Fault(fault) => fault.clone(),
        };

        format!("{time:>6} {} {text}", if event.is_fault() { '!' } else { ' ' })
    }
}

impl Line {
    const fn packet(&self) -> Option<&Packet<Bytes>> {
        if let TraceEvent::Arrived(packet, _) | TraceEvent::Lost { packet, .. } = &self.event {
            Some(packet)
        } else {
            None
        }
    }
}

impl TraceEvent {
    pub(crate) const fn is_fault(&self) -> bool {
        matches!(
            self,
            Self::Fault(_)
                | Self::Crashed(_)
                | Self::Started { is_restart: true }
                | Self::Lost { is_fault: true, .. }
                | Self::Arrived(_, Some(_))
        )
    }

    pub(crate) const fn is_election(&self) -> bool {
        matches!(self, Self::Leads(true))
    }
}

fn distinct(positions: impl IntoIterator<Item = usize>) -> Vec<usize> {
    distinct_by(positions, |position| position)
}

/// Keeps only the first position with each key, preserving their order.
fn distinct_by<K: Ord>(positions: impl IntoIterator<Item = usize>, key: impl Fn(usize) -> K) -> Vec<usize> {
    let mut seen = BTreeSet::new();
    positions.into_iter().filter(|position| seen.insert(key(*position))).collect()
}

/// Abbreviates nodes, slots and ballots to the book's notation: `n1`, `s0` and `b1.2`.
fn abbreviate(text: &str) -> String {
    let mut text = text.to_owned();
    // Each form is `(prefix, suffix, letter, separator)`. A number between the prefix and the suffix is rewritten as
    // the letter followed by that number. Only a ballot has a separator, which precedes its second number.
    let forms = [("NodeId(", ")", "n", ""), ("Slot(", ")", "s", ""), ("Ballot { round: ", ", node: n", "b", ".")];

    for (prefix, suffix, letter, separator) in forms {
        let mut parts = text.split(prefix);
        let first = parts.next().unwrap_or_default().to_owned();
        text = parts.fold(first, |text, part| {
            let rest = part.trim_start_matches(|character: char| character.is_ascii_digit());
            let digits = &part[..part.len() - rest.len()];
            let is_number = !digits.is_empty() && !text.ends_with(char::is_alphanumeric);
            match rest.strip_prefix(suffix).filter(|_| is_number) {
                Some(end) if separator.is_empty() => format!("{text}{letter}{digits}{end}"),
                Some(end) => format!("{text}{letter}{digits}{separator}{}", end.replacen(" }", "", 1)),
                None => format!("{text}{prefix}{part}"),
            }
        });
    }
    text
}

/// Returns the prefix of a row that follows this many omitted lines, such as `…7`.
pub(crate) fn gap_marker(omitted: usize) -> String {
    format!("{:<6}", if omitted == 0 { String::new() } else { format!("…{omitted}") })
}

/// Shortens `text` to at most `width` characters, ending it with `…` if anything was removed.
pub(crate) fn truncate(text: &str, width: usize) -> String {
    if text.chars().count() <= width { text.to_owned() } else { text.chars().take(width - 1).chain(['…']).collect() }
}

/// Shortens a very long row. It keeps both ends, because a list of votes or entries often goes wrong at its end.
fn omit_middle(row: &str) -> String {
    let chars: Vec<char> = row.chars().collect();
    if chars.len() <= MAX_ROW_CHARS {
        return row.to_owned();
    }

    let head = String::from_iter(&chars[..MAX_ROW_CHARS / 3]);
    let tail = String::from_iter(&chars[chars.len() - MAX_ROW_CHARS / 3..]);
    format!("{head} … (`lab replay` shows the rest) … {tail}")
}

/// The number of rows in a summary, unless its quorums need more.
const SUMMARY_ROWS: usize = 20;
const MAX_FAULT_ROWS: usize = SUMMARY_ROWS - 4;
const MAX_LOSS_ROWS: usize = 3;
const MAX_ROW_CHARS: usize = 480;
const MAX_SAVED_LINE_CHARS: usize = 400;
/// The number of rows that a summary may have in addition to its quorums.
const MAX_EXTRA_ROWS: usize = 12;
/// How many of these extra rows may show elections.
const MAX_ELECTION_ROWS: usize = 5;
/// How many lines of a causal chain to follow backwards. Two round trips put five lines before the delivery.
const MAX_CHAIN_LINES: usize = 6;
/// A message that arrives more than this long after its cause also shows the time of that cause.
const OLD_MESSAGE_THRESHOLD_MS: u64 = 30;
/// How many lines a saved run lists from its start, and how many from its end.
const MAX_LINES_PER_END: usize = 2_000;
