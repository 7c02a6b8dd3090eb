//! The story of a run with a clock: its faults, elections and outages.

use std::collections::{BTreeSet, VecDeque};

use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::{
    Observation, Situation,
    clients::{Attempt, Clients, News},
    faults::fault,
    moments::{Moments, push},
    status::{Cause, Down, Status},
};
use crate::{
    Outage, Timing,
    words::{AGAIN, APPENDS_NO_OP, IGNORES, PROPOSES_NO_OP, REJECTED_READ, SKIPS, TOO_FEW, joined, names},
};

#[derive(Clone, Default)]
pub(crate) struct Timeline {
    pub(super) moments: Moments,
    pub(super) outages: VecDeque<Outage>,
    pub(super) status: Status,
    pub(super) elections: usize,
    pub(super) needless: usize,
    /// The number of needless elections before the last outage.
    needless_before: usize,
    /// The cluster after the last command. While the timeline sees a command, this is the cluster before it.
    cluster: Situation,
    /// The highest ballot in which a node has led.
    newest: Option<Ballot>,
    /// The leader in this ballot, while it reaches a quorum. Without it, the service is down.
    working: Option<NodeId>,
    /// The node that has last begun an election or won one, unless a fault has come in between.
    last_candidate: Option<NodeId>,
    has_candidate_led: bool,
    /// Whether a node that can win has begun a ballot since the last leader was elected.
    is_electing: bool,
    /// A node repeats its `Prepare`, but this begins no further election.
    opened: BTreeSet<(NodeId, String)>,
    clients: Clients,
    /// If the last commands have only changed links: their time, and the timeline before them.
    before_links: Option<(u32, Box<Self>)>,
}

impl Timeline {
    /// A split takes a command for each link. So commands that change links at the same time count as one: each of them
    /// begins with the timeline before the first.
    pub(crate) fn see(&mut self, seen: &Observation<'_>) {
        let changes_links = matches!(seen.command.split(' ').next(), Some("cut" | "heal"));
        if let Some((_, before)) = self.before_links.take().filter(|(at, _)| changes_links && *at == seen.at) {
            *self = *before;
        }
        let before = changes_links.then(|| (seen.at, Box::new(self.clone())));
        self.follow(seen);
        self.before_links = before;
    }

    /// The request of a client that is due next.
    pub(crate) fn next_attempt(&self, timing: Timing) -> Option<Attempt> {
        let is_down = self.outages.back().is_some_and(|outage| outage.ended.is_none());
        self.clients.next(&self.cluster, timing, self.working.filter(|_| is_down))
    }

    fn follow(&mut self, seen: &Observation<'_>) {
        let reach = &seen.now.reach;
        self.last_candidate.take_if(|last| !reach.cut.is_empty() || !reach.can_win(*last));
        let fault = fault(seen, &self.cluster);
        let is_fault = fault.is_some();
        if let Some((kind, text)) = fault {
            self.moments.add_turn(seen, kind, text);
        }
        self.see_timer(seen);
        for ballot in &seen.opened {
            if self.opened.insert(ballot.clone()) {
                self.see_ballot(seen, ballot);
            }
        }
        self.see_leaders(seen);
        self.see_outage(seen, is_fault);
        self.see_reasons(seen);
        self.see_clients(seen);
        self.see_status(seen, is_fault);
        self.cluster = seen.now.clone();
    }

    fn see_timer(&mut self, seen: &Observation<'_>) {
        let ["fire", node, timer] = *seen.command.split(' ').collect::<Vec<_>>() else { return };
        let reach = &seen.now.reach;
        let Some(id) = reach.nodes.iter().find(|it| it.to_string() == node) else { return };
        let text = match timer {
            _ if seen.effects.is_empty() => return,
            "Retry" => format!("{node}'s retry timer expires, so it tries again."),
            "Election" if seen.now.leads(node) || !seen.has_leaders => return,
            "Election" if self.cluster.leads(node) => {
                format!("The leader {node} hasn't heard from a {} in time, so it steps down.", reach.quorum())
            }
            "Election" if !reach.voters().contains(id) => {
                format!("{node}'s election timer expires, but it isn't a voter.")
            }
            // All nodes of a minority share one line.
            "Election" if !reach.can_win(id) => {
                let group =
                    reach.answering(id).intersection(reach.voters()).iter().filter(|it| !reach.can_win(*it)).collect();
                format!(
                    "The election timer expires on {}, which can't reach a {}.",
                    joined(&names(group), "or"),
                    reach.quorum()
                )
            }
            "Election" => {
                self.outage().into_iter().for_each(|outage| _ = outage.noticed.get_or_insert(seen.at));
                let asks = seen.effects.iter().any(|it| it.contains("  Probe ") || it.contains("  PreVote "));
                let pre_vote = " It asks whether the others have also lost contact with the leader (pre-vote).";
                format!("{node}'s election timer expires.{}", if asks { pre_vote } else { "" })
            }
            _ => return,
        };
        self.moments.add(seen, "timeout", text);
    }

    fn see_ballot(&mut self, seen: &Observation<'_>, (node, ballot): &(NodeId, String)) {
        // A leader also opens a ballot when the voters change, and a node when it is asked to.
        let is_after_timeout = seen.command.starts_with("fire ") || seen.command.contains(" Willing");
        let running = self.last_candidate.replace(*node).filter(|_| seen.has_leaders && is_after_timeout);
        self.elections += 1;
        self.needless += usize::from(running.is_some());
        let reach = &seen.now.reach;
        let needless = |why| ("needless", format!("{node} starts a needless election in {ballot}: {why}."));
        let (kind, text) = match running {
            Some(last) if self.has_candidate_led => needless(format!("the leader {last} hasn't failed")),
            Some(last) if last == *node => needless("it has abandoned its previous attempt".to_owned()),
            Some(last) => needless(format!("{last} is already a candidate")),
            // Without its ballot, this text repeats, and takes one line.
            None if !reach.is_quorum(reach.answering(*node)) => {
                ("election", format!("{node} starts a new ballot but can't get replies from a {}.", reach.quorum()))
            }
            None if seen.has_leaders => ("election", format!("{node} starts an election in {ballot}.")),
            None => ("election", format!("{node} starts ballot {ballot}.")),
        };
        self.has_candidate_led = false;
        self.is_electing |= reach.can_win(*node);
        self.moments.add(seen, kind, text);
    }

    /// Announces each leader once, when it is elected.
    fn see_leaders(&mut self, seen: &Observation<'_>) {
        let (before, leaders) = (self.cluster.leaders.clone(), &seen.now.leaders);
        for leader in leaders.iter().filter(|leader| !before.contains(leader)) {
            (self.last_candidate, self.has_candidate_led) = (Some(leader.node), true);
            self.is_electing = false;
            self.newest = self.newest.max(Some(leader.ballot));
            self.outage().into_iter().for_each(|outage| outage.elected = Some(seen.at));
            self.moments.add(seen, "leader", format!("{} becomes the leader in {}.", leader.node, leader.shown));
        }
        if leaders.iter().any(|leader| !before.contains(leader))
            && let Some(text) = rivals(seen)
        {
            self.moments.add(seen, "rivals", text);
        }
        let has_left = |node: NodeId| leaders.iter().all(|leader| leader.node != node);
        for old in before.iter().filter(|old| has_left(old.node) && Some(old.ballot) < self.newest) {
            if seen.command.starts_with("deliver ") {
                self.moments.add(
                    seen,
                    "note",
                    format!("{} steps down after finding out that it has been replaced.", old.node),
                );
            }
        }
    }

    fn see_outage(&mut self, seen: &Observation<'_>, is_fault: bool) {
        let newest = seen.now.leaders.last().filter(|leader| Some(leader.ballot) == self.newest);
        let working = newest.map(|leader| leader.node).filter(|node| seen.now.reach.can_choose(*node));
        let before = std::mem::replace(&mut self.working, working);
        if working.is_none() && seen.has_client {
            // A leader that steps down without a fault has been unable to answer for some time.
            let mut senders = seen.now.senders.iter().filter(|_| !is_fault);
            let waiting = senders.find(|sender| sender.waiting().is_some_and(|call| Some(call.node) == before));
            let since = waiting.and_then(|sender| self.clients.waits_since(sender.name));
            self.begin_outage(since.unwrap_or(seen.at));
        }
    }

    /// Takes the reasons that are a part of a fail-over or a read, and the results of a protocol without a leader.
    fn see_reasons(&mut self, seen: &Observation<'_>) {
        let is_of_leader = |reason: &str| reason.split(' ').next().is_some_and(|node| seen.now.leads(node));
        for reason in seen.reasons {
            let is_of_fail_over =
                [IGNORES, AGAIN, PROPOSES_NO_OP, APPENDS_NO_OP, TOO_FEW, " read "].iter().any(|it| reason.contains(it));
            if is_of_fail_over || (reason.contains(SKIPS) && is_of_leader(reason)) {
                self.moments.add(seen, "note", reason.clone());
            }
        }
        for output in seen.effects.iter().filter_map(|effect| effect.strip_prefix("output")) {
            if let Some((node, read)) = output.split_once(REJECTED_READ) {
                self.moments.add(seen, "note", format!("{} rejects {}.", node.trim(), read.trim()));
            }
            if let Some((node, value)) = output.trim().split_once(" learned ").filter(|_| !seen.has_leaders) {
                self.moments.add(seen, "answer", format!("{node} learns {value}."));
            }
        }
    }

    fn see_clients(&mut self, seen: &Observation<'_>) {
        for sender in &seen.now.senders {
            let (name, is_alone) = (sender.name, sender.side == seen.now.reach.nodes);
            match self.clients.see(sender, &self.cluster, seen) {
                Some(News::Sends(call)) if !seen.now.reach.can_choose(call.node) => {
                    let (command, node, quorum) = (&call.command, call.node, seen.now.reach.quorum());
                    let text =
                        format!("Client {name} sends {command} to {node}, which can't get replies from a {quorum}.");
                    self.moments.add(seen, "note", text);
                }
                Some(News::Repeats { call, is_timeout }) => {
                    if is_timeout && self.working == Some(call.node) {
                        self.begin_outage(self.clients.waits_since(name).unwrap_or(seen.at));
                    }
                    let (command, node) = (&call.command, call.node);
                    let text = format!("Client {name} has had no response to {command}, so it retries with {node}.");
                    self.moments.add(seen, "note", text);
                }
                // An answer that was on its way at the fault does not end the outage.
                Some(News::Answered { call, waited }) if self.working == Some(call.node) => {
                    if let Some(outage) = self.outage() {
                        outage.ended = Some(seen.at);
                        let length = seen.at - outage.since;
                        let again = if is_alone {
                            "a response again".to_owned()
                        } else {
                            format!("a response from {}", call.node)
                        };
                        let text = format!("Client {name} gets {again} after an outage of {length} ms.");
                        self.moments.add_turn(seen, "answer", text);
                    } else if let Some(waited) = waited {
                        let text = format!("Client {name} gets the response to {} after {waited} ms.", call.command);
                        self.moments.add(seen, "answer", text);
                    }
                }
                Some(News::Sends(_) | News::Answered { .. }) | None => {}
            }
        }
    }

    fn see_status(&mut self, seen: &Observation<'_>, is_fault: bool) {
        let (has_needless, is_electing) = (self.needless_before < self.needless, self.is_electing);
        let down =
            self.outage().map(|outage| Down { is_noticed: is_electing || outage.noticed.is_some(), has_needless });
        let status = Status::of(seen, self.working, down);
        // The moments of timers and candidates already say how an election goes on.
        let goes_on = !is_fault && status.cause == Some(Cause::Election) && status.cause == self.status.cause;
        if status.cause.is_some() && status != self.status && !goes_on {
            // A slider passes many values, and only the last one matters.
            let is_setting = status.cause == Some(Cause::Timeout) && status.cause == self.status.cause;
            if is_setting {
                self.moments.reword(&self.status.text, &status.text);
            } else {
                self.moments.add(seen, "down", status.text.clone());
            }
        }
        self.status = status;
    }

    /// The outage that has not ended yet.
    fn outage(&mut self) -> Option<&mut Outage> {
        self.outages.back_mut().filter(|outage| outage.ended.is_none())
    }

    fn begin_outage(&mut self, since: u32) {
        if self.outage().is_none() {
            self.needless_before = self.needless;
            push(&mut self.outages, Outage { since, noticed: None, elected: None, ended: None });
        }
    }
}

/// Says why several leaders do no harm, if there are several.
fn rivals(seen: &Observation<'_>) -> Option<String> {
    let (newest, older) = seen.now.leaders.split_last().filter(|(_, older)| !older.is_empty())?;
    let all: Vec<String> = older.iter().chain([newest]).map(|leader| leader.node.to_string()).collect();
    let each = if all.len() == 2 { "both" } else { "all" };
    let both = format!("{} {each} believe that they are the leader.", joined(&all, "and"));
    if !seen.is_correct {
        return Some(both);
    }
    let (node, ballot, quorum) = (newest.node, &newest.shown, seen.now.reach.quorum());
    let has = if ballot.starts_with('t') { "reached its term" } else { "promised its ballot" };
    Some(format!(
        "{both} Only {node} can get a new command chosen, because a {quorum} has {has} {ballot} and refuses lower ones."
    ))
}
