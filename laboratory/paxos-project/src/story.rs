//! The events of a run as lines of text, and the few of them that explain its failure.
//!
//! The judge does not know what a message means. But it knows which event has caused it. So it follows the causes back
//! from the wrong delivery, from the delivery that this one contradicts, and from the last elections. `quorum.rs` adds
//! the other messages of the quorums.

use std::{cmp::Reverse, collections::BTreeSet};

use paxos_messages::Bytes;
use paxos_process::{NodeId, NodeSet};
use paxos_sim::Packet;

use crate::{
    Command, Design,
    bounds::DELAY,
    clock::Clock,
    ledger::{Failure, Kind, clients_in, command},
};

pub(crate) struct Story {
    /// `None` if the run keeps no lines.
    design: Option<Design>,
    print: Option<fn(&str)>,
    pub(crate) clock: Clock,
    pub(crate) lines: Vec<Line>,
}

pub(crate) struct Line {
    pub(crate) at: u64,
    pub(crate) node: NodeId,
    /// The line that has caused this one.
    pub(crate) cause: Option<usize>,
    pub(crate) what: What,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum What {
    /// With `true`, after a crash.
    Started(bool),
    Asked(Command),
    Fired(String),
    /// A message has arrived, perhaps `late` or `again`.
    Arrived(Packet<Bytes>, Option<&'static str>),
    /// With `true`, the loss is a fault of its own. Otherwise it follows from a cut or a crash.
    Lost(Packet<Bytes>, bool),
    Wrote(Bytes),
    Synced,
    Delivered(Command),
    /// The node begins or ceases to lead.
    Leads(bool),
    /// With the number of unsynced records that are lost.
    Crashed(usize),
    Fault(String),
}

impl Story {
    pub(crate) const fn silent() -> Self {
        Self { design: None, print: None, clock: Clock::Milliseconds, lines: Vec::new() }
    }

    pub(crate) const fn recorded(design: Design, clock: Clock, print: Option<fn(&str)>) -> Self {
        Self { design: Some(design), print, clock, lines: Vec::new() }
    }

    pub(crate) const fn is_recorded(&self) -> bool {
        self.design.is_some()
    }

    /// Adds a line, and returns its position.
    pub(crate) fn add(
        &mut self,
        at: u64,
        node: NodeId,
        cause: Option<usize>,
        what: impl FnOnce() -> What,
    ) -> Option<usize> {
        self.design?;
        self.lines.push(Line { at, node, cause, what: what() });
        let position = self.lines.len() - 1;
        self.print.inspect(|print| print(&self.text(position, NodeSet::only(node))));
        Some(position)
    }

    /// All lines. Of a long run, only the beginning and the end.
    pub(crate) fn whole(&self) -> String {
        let left_out = WHOLE..self.lines.len().saturating_sub(WHOLE);
        let text = |(position, line): (usize, &Line)| match left_out.contains(&position) {
            true => (position == WHOLE).then(|| "     …\n".to_owned()),
            false => Some(cut(&self.text(position, NodeSet::only(line.node)), 400) + "\n"),
        };
        self.lines.iter().enumerate().filter_map(text).collect()
    }

    /// The lines that explain the failure. The arrivals of a broadcast share a line. A [`gap`] marks each
    /// place where lines are left out.
    pub(crate) fn short(&self, failure: &Failure) -> String {
        let (mut rows, mut told) = (Vec::<(usize, NodeSet)>::new(), BTreeSet::new());
        // Only a stalled run can go on after its last row, which needs a row for this gap.
        let mut room = SCREEN - usize::from(failure.kind == Kind::Stalled);
        let decisive = self.decisive(failure);
        for position in self.by_importance(failure) {
            if decisive.contains(&position) {
                room = room.max(rows.len() + 1 + BESIDE_QUORUMS);
            }
            let line = &self.lines[position];
            if let Some((row, nodes)) = rows.iter_mut().find(|(row, _)| self.is_same_row(*row, position)) {
                nodes.insert(line.node);
                *row = position.min(*row);
            } else if rows.len() < room {
                rows.push((position, NodeSet::only(line.node)));
            } else {
                continue;
            }
            told.insert(position);
        }
        rows.sort_by_key(|(position, _)| *position);
        let (mut text, mut last) = (String::new(), 0);
        let left_out = |since, end| gap((since..end).filter(|position| !told.contains(position)).count());
        for (position, nodes) in rows {
            text += &(cut(&(left_out(last, position) + &self.text(position, nodes)), WIDTH) + "\n");
            last = position;
        }
        text.extend(left_out(last, self.lines.len()).split_whitespace().flat_map(|gap| [gap, "\n"]));
        text
    }

    /// The wrong delivery, and the one that it contradicts. Empty for other failures.
    pub(crate) fn conflict(&self, failure: &Failure) -> Vec<usize> {
        let is_unsafe = matches!(failure.kind, Kind::Disagreement | Kind::NoMajority);
        self.lines.len().checked_sub(1).into_iter().chain(failure.promised_in).filter(|_| is_unsafe).collect()
    }

    /// These deliveries with their quorums. A story never leaves out one of these lines.
    pub(crate) fn decisive(&self, failure: &Failure) -> Vec<usize> {
        distinct(self.conflict(failure).into_iter().flat_map(|delivery| self.grounds(delivery)), |position| position)
    }

    /// The positions of the lines that may explain the failure, each once. The most important one is first.
    pub(crate) fn by_importance(&self, failure: &Failure) -> Vec<usize> {
        let latest = |is: fn(&What) -> bool| (0..self.lines.len()).rev().filter(move |it| is(&self.lines[*it].what));
        let chain = |last: usize| std::iter::successors(Some(last), |line| self.lines[*line].cause).take(CHAIN);
        let end = self.lines.len().checked_sub(1).filter(|_| failure.kind != Kind::Stalled);
        let mut all: Vec<usize> = end.into_iter().chain(failure.promised_in).collect();
        if failure.kind == Kind::Costly {
            // The last command shows the costs of all, beginning with its largest messages and records.
            all.extend(end.into_iter().flat_map(chain));
            let since = latest(|what| matches!(what, What::Asked(_))).next().unwrap_or(0);
            let bytes = |position: &usize| match &self.lines[*position].what {
                What::Arrived(packet, _) => packet.message.len(),
                What::Wrote(record) => record.len(),
                _ => 0,
            };
            let mut costs: Vec<usize> = (since..self.lines.len()).filter(|it| 0 < bytes(it)).collect();
            costs.sort_by_key(|position| Reverse(bytes(position)));
            all.extend(costs);
            return distinct(all, |position| position);
        }
        if failure.kind == Kind::Disagreement {
            // Where each of the two commands was first proposed.
            let delivered = all.iter().filter_map(|position| match &self.lines[*position].what {
                What::Delivered(command) => clients_in(&command.0).next(),
                _ => None,
            });
            all.extend(delivered.filter_map(|client| self.way_of(client).nth(1)).collect::<Vec<_>>());
        }
        if let Some(client) = failure.about.filter(|_| failure.kind == Kind::Stalled) {
            all.extend(self.lines.iter().rposition(|line| line.what == What::Asked(command(client))));
        }
        all.extend(latest(What::is_fault).take(SCREEN - 4));
        if failure.kind == Kind::Disagreement {
            all.extend(latest(|what| *what == What::Leads(true)).take(ELECTIONS));
            all.extend(self.conflict(failure).into_iter().flat_map(|delivery| self.first_proposals(delivery)));
        }
        all.extend(end.into_iter().chain(failure.promised_in).flat_map(chain));
        let elections: Vec<usize> = latest(|what| *what == What::Leads(true)).take(2).collect();
        all.extend(&elections);
        all.extend(failure.about.into_iter().flat_map(|client| self.way_of(client)));
        // The last losses of each kind before the faults have ended. A node may still wait for one of these messages.
        let calm = latest(What::is_fault).next().map_or(0, |last| self.lines[last].at + DELAY);
        let lost = latest(|what| matches!(what, What::Lost(..))).filter(|it| self.lines[*it].at <= calm);
        all.extend(distinct(lost.filter(|_| failure.kind == Kind::Stalled), |it| self.kind(it)).into_iter().take(3));
        all.extend(elections.first().into_iter().flat_map(|last| chain(*last).take(2)));
        // Each kind of message and timer, for the last time. They show what the nodes repeat while they are stuck.
        let steps = latest(|what| matches!(what, What::Arrived(..) | What::Fired(_)));
        let is_repeated = matches!(failure.kind, Kind::Stalled | Kind::Flood);
        all.extend(distinct(steps.filter(|_| is_repeated), |position| self.kind(position)));
        all.extend(elections.into_iter().flat_map(chain));
        all.splice(0..0, self.decisive(failure));
        // The other receivers of the same messages.
        let sent = |position: &usize| self.lines[*position].cause.filter(|_| self.lines[*position].packet().is_some());
        let causes: BTreeSet<usize> = all.iter().filter_map(sent).collect();
        let told = all.clone();
        let is_told = |it: &usize| told.iter().any(|line| self.is_same_row(*line, *it));
        all.extend((0..self.lines.len()).filter(|it| sent(it).is_some_and(|it| causes.contains(&it))).filter(is_told));
        distinct(all, |position| position)
    }

    /// The request that has led to the first message with a command, and the first arrival and loss of such a message.
    fn way_of(&self, client: usize) -> impl Iterator<Item = usize> {
        let has_it =
            |packet: &Packet<Bytes>| packet.from != packet.to && clients_in(&packet.message).any(|it| it == client);
        let arrived = self.lines.iter().position(|line| matches!(&line.what, What::Arrived(it, _) if has_it(it)));
        let lost = self.lines.iter().position(|line| matches!(&line.what, What::Lost(it, _) if has_it(it)));
        let before = &self.lines[..arrived.into_iter().chain(lost).min().unwrap_or(self.lines.len())];
        let asked = before.iter().rposition(|line| line.what == What::Asked(command(client)));
        [asked, arrived, lost].into_iter().flatten()
    }

    /// A message as the student's `Debug` prints it.
    fn message(&self, packet: &Packet<Bytes>) -> String {
        self.design.map(|design| compact(&(design.show_message)(&packet.message))).unwrap_or_default()
    }

    /// The event of a line, with only the first word of a message.
    pub(crate) fn kind(&self, position: usize) -> String {
        match &self.lines[position].what {
            What::Arrived(packet, _) | What::Lost(packet, _) => {
                self.message(packet).split([' ', '(']).next().unwrap_or_default().to_owned()
            }
            What::Fired(timer) => format!("timer {}", timer.split([' ', '(']).next().unwrap_or_default()),
            _ => String::new(),
        }
    }

    /// Whether two lines differ only in their node.
    fn is_same_row(&self, first: usize, second: usize) -> bool {
        let (one, other) = (&self.lines[first], &self.lines[second]);
        let same = |first: &Packet<Bytes>, second: &Packet<Bytes>| {
            one.cause == other.cause && first.message == second.message && first.from == second.from
        };
        match (&one.what, &other.what) {
            (What::Arrived(first, how), What::Arrived(second, other)) => same(first, second) && how == other,
            (What::Lost(first, _), What::Lost(second, _)) => same(first, second),
            (What::Crashed(_) | What::Started(_), _) => {
                let has_same_disk = || self.disk(first).last() == self.disk(second).last();
                one.what == other.what && one.at == other.at && (one.what == What::Crashed(0) || has_same_disk())
            }
            _ => false,
        }
    }

    /// The records of the node of a line, before this line.
    fn disk(&self, position: usize) -> Vec<&Bytes> {
        let mut records = Vec::new();
        for line in self.lines[..position].iter().filter(|line| line.node == self.lines[position].node) {
            match &line.what {
                What::Wrote(record) => records.push(record),
                What::Crashed(lost) => records.truncate(records.len() - lost),
                _ => {}
            }
        }
        records
    }

    /// The text of a line that happens at all of `nodes`. A fault has a mark.
    pub(crate) fn text(&self, position: usize, nodes: NodeSet) -> String {
        let Line { at, cause, what, .. } = &self.lines[position];
        let nodes = nodes.iter().map(|node| node.to_string()).collect::<Vec<_>>().join(" ");
        let shown = |record: &Bytes| self.design.map(|it| compact(&(it.show_record)(record))).unwrap_or_default();
        let last = || self.disk(position).pop().map_or_else(|| "none".to_owned(), shown);
        let text = match what {
            What::Started(false) => format!("{nodes}: start"),
            What::Started(true) => format!("{nodes}: restart, last record on the disk: {}", last()),
            What::Asked(command) => format!("client → {nodes}: {command:?}"),
            What::Fired(timer) => format!("{nodes}: timer {}", compact(timer)),
            What::Arrived(packet, how) => {
                let old = if self.clock == Clock::Turns { 0 } else { OLD };
                let sent = cause.map(|cause| self.lines[cause].at).filter(|sent| sent + old < *at);
                let how = how
                    .map(str::to_owned)
                    .into_iter()
                    .chain(sent.map(|sent| format!("from {}", self.clock.time(sent))));
                let how: String = how.map(|how| format!(", {how}")).collect();
                format!("{} → {nodes}{how}: {}", packet.from, self.message(packet))
            }
            What::Lost(packet, _) => format!("{} → {nodes}, lost: {}", packet.from, self.message(packet)),
            What::Wrote(record) => format!("{nodes} writes {}", shown(record)),
            What::Synced => format!("{nodes} syncs"),
            What::Delivered(command) => format!("{nodes} delivers {command:?}"),
            What::Leads(leads) => format!("{nodes} {}", if *leads { "leads" } else { "no longer leads" }),
            What::Crashed(0) => format!("{nodes}: crash"),
            What::Crashed(lost) => format!("{nodes}: crash, unsynced records lost: {lost}, the last one: {}", last()),
            What::Fault(fault) => fault.clone(),
        };
        format!("{at:>6} {} {text}", if what.is_fault() { '!' } else { ' ' })
    }
}

impl Line {
    const fn packet(&self) -> Option<&Packet<Bytes>> {
        if let What::Arrived(packet, _) | What::Lost(packet, _) = &self.what { Some(packet) } else { None }
    }
}

impl What {
    pub(crate) const fn is_fault(&self) -> bool {
        matches!(
            self,
            Self::Fault(_) | Self::Crashed(_) | Self::Started(true) | Self::Lost(_, true) | Self::Arrived(_, Some(_))
        )
    }
}

/// The first position with each key.
fn distinct<K: Ord>(positions: impl IntoIterator<Item = usize>, key: impl Fn(usize) -> K) -> Vec<usize> {
    let mut seen = BTreeSet::new();
    positions.into_iter().filter(|position| seen.insert(key(*position))).collect()
}

/// Writes nodes, slots and ballots as the book does: `n1`, `s0` and `b1.2`.
fn compact(text: &str) -> String {
    let mut text = text.to_owned();
    let forms = [("NodeId(", ")", "n", ""), ("Slot(", ")", "s", ""), ("Ballot { round: ", ", node: n", "b", ".")];
    for (before, after, short, between) in forms {
        let mut parts = text.split(before);
        let first = parts.next().unwrap_or_default().to_owned();
        text = parts.fold(first, |text, part| {
            let rest = part.trim_start_matches(|letter: char| letter.is_ascii_digit());
            match rest.strip_prefix(after).filter(|_| rest != part && !text.ends_with(char::is_alphanumeric)) {
                Some(end) if between.is_empty() => format!("{text}{short}{}{end}", &part[..part.len() - rest.len()]),
                Some(end) => {
                    format!("{text}{short}{}{between}{}", &part[..part.len() - rest.len()], end.replacen(" }", "", 1))
                }
                None => format!("{text}{before}{part}"),
            }
        });
    }
    text
}

/// The beginning of a row before which this many lines are left out.
pub(crate) fn gap(lines: usize) -> String {
    format!("{:<6}", if lines == 0 { String::new() } else { format!("…{lines}") })
}

pub(crate) fn cut(text: &str, width: usize) -> String {
    if text.chars().count() <= width { text.to_owned() } else { text.chars().take(width - 1).chain(['…']).collect() }
}

/// The number of lines and their width in a verdict.
const SCREEN: usize = 20;
const WIDTH: usize = 120;
/// The lines that a verdict may have beside its quorums, and the elections among them.
const BESIDE_QUORUMS: usize = 12;
const ELECTIONS: usize = 5;
/// The number of causes that are followed back. Two round trips have five lines before the delivery.
const CHAIN: usize = 6;
/// The milliseconds after which a message has the time of its cause in its line.
const OLD: u64 = 30;
/// The number of lines that a saved run lists of its beginning, and of its end.
const WHOLE: usize = 2_000;
