//! Builds the timeline of a timed run: the faults, elections and outages that the page lists as *moments*, and the
//! current status of the service.

use std::collections::{BTreeSet, VecDeque};

use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::{
    ClusterState, Leader, Observation,
    clients::{ClientEvent, ClientScheduler, ScheduledRequest},
    faults::describe_fault,
    moments::{Moments, push_bounded},
    status::{OngoingOutage, OutageCause, Status},
};
use crate::{
    Outage, Timing,
    application::{ClientState, SentCommand},
    phrases::{
        APPENDS_NO_OP_TEXT, IGNORES_TEXT, PROPOSES_AGAIN_TEXT, PROPOSES_NO_OP_TEXT, REJECTED_READ_PREFIX, SKIPS_TEXT,
        TOO_FEW_TEXT, join_list, node_names,
    },
};

/// The notable events of a timed run so far, and the state needed to recognise the next ones.
#[derive(Clone, Default)]
pub(crate) struct Timeline {
    pub(super) moments: Moments,
    pub(super) outages: VecDeque<Outage>,
    pub(super) status: Status,
    pub(super) election_count: usize,
    /// The number of [needless elections](crate::Time::needless).
    pub(super) needless_count: usize,
    /// The value of `election_count` when the latest outage started.
    elections_before_outage: usize,
    /// The value of `needless_count` when the latest outage started.
    needless_before_outage: usize,
    /// The cluster's state after the last observed command. While a new command is being observed, this is still the
    /// state before it.
    last_state: ClusterState,
    /// The highest ballot in which any leader has served clients.
    highest_serving_ballot: Option<Ballot>,
    /// The leader of that ballot, as long as it can reach a quorum. Without one, the service is down.
    working_leader: Option<NodeId>,
    /// The node that most recently started or won an election. It is cleared if any link is cut, or if the node can no
    /// longer win.
    last_candidate: Option<NodeId>,
    /// Whether `last_candidate` has won its election.
    has_candidate_won: bool,
    /// Whether a node that can win has started a ballot since the last leader started serving.
    is_electing: bool,
    /// The ballots opened so far, so that a retransmitted `Prepare` doesn't count as another election.
    known_ballots: BTreeSet<(NodeId, String)>,
    scheduler: ClientScheduler,
    /// If the latest commands only cut or healed links, their time and a copy of the timeline from before the first of
    /// them.
    before_link_changes: Option<(u32, Box<Self>)>,
}

impl Timeline {
    /// Updates the timeline after a script command.
    ///
    /// A partition takes one command per link, but should appear as a single event. Consecutive commands that change
    /// links at the same time therefore each start again from the timeline as it was before the first.
    pub(crate) fn observe(&mut self, observation: &Observation<'_>) {
        let changes_links = matches!(observation.command.split(' ').next(), Some("cut" | "heal"));
        if let Some((checkpoint_time, checkpoint)) = self.before_link_changes.take()
            && changes_links
            && checkpoint_time == observation.time
        {
            *self = *checkpoint;
        }

        let checkpoint = changes_links.then(|| (observation.time, Box::new(self.clone())));
        self.update(observation);
        self.before_link_changes = checkpoint;
    }

    /// Returns the client request that is due next.
    pub(crate) fn next_client_request(&self, timing: Timing) -> Option<ScheduledRequest> {
        let is_down = self.outages.back().is_some_and(|outage| outage.ended.is_none());
        let new_leader = if is_down { self.working_leader } else { None };
        self.scheduler.next_request(&self.last_state, timing, new_leader)
    }

    fn update(&mut self, observation: &Observation<'_>) {
        let connectivity = &observation.state.connectivity;
        self.last_candidate
            .take_if(|candidate| !connectivity.cut_links.is_empty() || !connectivity.can_win(*candidate));

        let fault = describe_fault(observation, &self.last_state);
        let is_fault = fault.is_some();
        if let Some((kind, text)) = fault {
            self.moments.add_turning_point(observation, kind, text);
        }

        self.observe_timer(observation);
        for ballot in &observation.opened_ballots {
            if self.known_ballots.insert(ballot.clone()) {
                self.observe_ballot(observation, ballot);
            }
        }

        self.observe_leaders(observation);
        self.observe_outage(observation, is_fault);
        self.observe_reasons(observation);
        self.observe_clients(observation);
        self.observe_status(observation, is_fault);

        self.last_state = observation.state.clone();
    }

    /// Adds a moment if the command fired an election or retry timer that had an effect.
    fn observe_timer(&mut self, observation: &Observation<'_>) {
        let words: Vec<&str> = observation.command.split(' ').collect();
        let ["fire", node, timer] = *words else { return };
        let connectivity = &observation.state.connectivity;
        let Some(id) = connectivity.nodes.iter().find(|id| id.to_string() == node) else { return };
        if observation.effects.is_empty() {
            return;
        }

        let text = match timer {
            "Retry" => format!("{node}'s retry timer expires, so it tries again."),
            "Election" if observation.state.is_leader(node) || !observation.is_leader_based => return,
            "Election" if self.last_state.is_leader(node) => {
                format!(
                    "The leader {node} hasn't heard from a {} in time, so it steps down.",
                    connectivity.quorum_noun()
                )
            }
            "Election" if !connectivity.voters().contains(id) => {
                format!("{node}'s election timer expires, but it isn't a voter.")
            }
            // List all the nodes of a minority together, so that their timeouts merge into one moment.
            "Election" if !connectivity.can_win(id) => {
                let reachable_voters = connectivity.reachable_from(id).intersection(connectivity.voters());
                let minority = reachable_voters.iter().filter(|voter| !connectivity.can_win(*voter)).collect();
                format!(
                    "The election timer expires on {}, which can't reach a {}.",
                    join_list(&node_names(minority), "or"),
                    connectivity.quorum_noun()
                )
            }
            "Election" => {
                if let Some(ongoing) = self.ongoing_outage() {
                    ongoing.noticed.get_or_insert(observation.time);
                }
                let is_pre_vote = |effect: &String| effect.contains("  Probe ") || effect.contains("  PreVote ");
                let pre_vote_note = if observation.effects.iter().any(is_pre_vote) {
                    " It asks whether the others have also lost contact with the leader (pre-vote)."
                } else {
                    ""
                };
                format!("{node}'s election timer expires.{pre_vote_note}")
            }
            _ => return,
        };

        self.moments.add(observation, "timeout", text);
    }

    /// Counts and announces a new ballot. It is a needless election if a timeout started it while the last candidate or
    /// leader was still healthy.
    fn observe_ballot(&mut self, observation: &Observation<'_>, (node, ballot): &(NodeId, String)) {
        // Not every ballot follows a timeout. A leader also opens one when the voters change, and any node does so on
        // request. A `Willing` replies to the pre-vote that a timeout started.
        let is_after_timeout = observation.command.starts_with("fire ") || observation.command.contains(" Willing");
        let previous_candidate = self.last_candidate.replace(*node);
        let healthy_candidate = if observation.is_leader_based && is_after_timeout { previous_candidate } else { None };

        self.election_count += 1;
        self.needless_count += usize::from(healthy_candidate.is_some());

        let connectivity = &observation.state.connectivity;
        let needless_moment =
            |reason| ("needless", format!("{node} starts a needless election in {ballot}: {reason}."));
        let (kind, text) = match healthy_candidate {
            Some(leader) if self.has_candidate_won => needless_moment(format!("the leader {leader} hasn't failed")),
            Some(candidate) if candidate == *node => {
                needless_moment("it has abandoned its previous attempt".to_owned())
            }
            Some(candidate) => needless_moment(format!("{candidate} is already a candidate")),
            // This text omits the ballot, so that repeated attempts merge into one moment.
            None if !connectivity.is_quorum(connectivity.reachable_from(*node)) => (
                "election",
                format!(
                    "{node} starts a new {} but can't get replies from a {}.",
                    observation.ballot_noun,
                    connectivity.quorum_noun()
                ),
            ),
            None if observation.is_leader_based => ("election", format!("{node} starts an election in {ballot}.")),
            None => ("election", format!("{node} starts ballot {ballot}.")),
        };

        self.has_candidate_won = false;
        self.is_electing |= connectivity.can_win(*node);
        self.moments.add(observation, kind, text);
    }

    /// Announces each leader when it is elected, when it finishes taking over the log, and when it steps down because
    /// it has been replaced.
    fn observe_leaders(&mut self, observation: &Observation<'_>) {
        let previous_leaders = self.last_state.leaders.clone();
        let leaders = &observation.state.leaders;
        let is_new = |leader: &Leader| {
            !previous_leaders.iter().any(|previous| previous.node == leader.node && previous.ballot == leader.ballot)
        };

        for leader in leaders.iter().filter(|leader| is_new(leader)) {
            self.last_candidate = Some(leader.node);
            self.has_candidate_won = true;
            let elections = self.election_count - self.elections_before_outage;
            if let Some(ongoing) = self.ongoing_outage() {
                ongoing.elected = Some(observation.time);
                ongoing.elections = elections;
            }

            let text = format!("{} becomes the leader in {}.", leader.node, leader.ballot_text);
            self.moments.add(observation, "leader", text);
        }

        let starts_serving = |leader: &Leader| leader.is_serving && !previous_leaders.contains(leader);
        for leader in leaders.iter().filter(|leader| starts_serving(leader)) {
            self.is_electing = false;
            self.highest_serving_ballot = self.highest_serving_ballot.max(Some(leader.ballot));

            // A leader with nothing to take over serves as soon as it is elected, which needs no second moment.
            if !is_new(leader) {
                let text = format!("{} finishes taking over the log and starts serving clients.", leader.node);
                self.moments.add(observation, "note", text);
            }
        }

        if leaders.iter().any(starts_serving)
            && let Some(text) = describe_rival_leaders(observation)
        {
            self.moments.add(observation, "rivals", text);
        }

        for former in &previous_leaders {
            let has_stepped_down = leaders.iter().all(|leader| leader.node != former.node);
            let is_replaced = Some(former.ballot) < self.highest_serving_ballot;
            if has_stepped_down && is_replaced && observation.command.starts_with("deliver ") {
                let text = format!("{} steps down after finding out that it has been replaced.", former.node);
                self.moments.add(observation, "note", text);
            }
        }
    }

    /// Updates the working leader, and starts an outage if there is none.
    fn observe_outage(&mut self, observation: &Observation<'_>, is_fault: bool) {
        let newest_leader =
            observation.state.serving_leaders().rfind(|leader| Some(leader.ballot) == self.highest_serving_ballot);
        let working_leader =
            newest_leader.map(|leader| leader.node).filter(|node| observation.state.connectivity.can_choose(*node));
        let previous_leader = std::mem::replace(&mut self.working_leader, working_leader);

        if working_leader.is_none() && observation.has_client {
            // If the leader stepped down without a fault, it has been unable to respond for a while, so backdate the
            // outage to when its client stalled.
            let stalled_client = observation.state.clients.iter().find(|client| {
                !is_fault && client.pending_command().is_some_and(|sent| Some(sent.node) == previous_leader)
            });
            let since = stalled_client.and_then(|client| self.scheduler.stalled_since(client.name));
            self.start_outage(since.unwrap_or(observation.time));
        }
    }

    /// Adds moments for the narrator's explanations that concern a failover or a read, for rejected reads, and for the
    /// values learned in a leaderless protocol.
    fn observe_reasons(&mut self, observation: &Observation<'_>) {
        let is_about_leader =
            |reason: &str| reason.split(' ').next().is_some_and(|node| observation.state.is_leader(node));
        let notable_phrases =
            [IGNORES_TEXT, PROPOSES_AGAIN_TEXT, PROPOSES_NO_OP_TEXT, APPENDS_NO_OP_TEXT, TOO_FEW_TEXT, " read "];
        for reason in observation.reasons {
            let is_notable = notable_phrases.iter().any(|phrase| reason.contains(phrase));
            if is_notable || (reason.contains(SKIPS_TEXT) && is_about_leader(reason)) {
                self.moments.add(observation, "note", reason.clone());
            }
        }

        for output in observation.effects.iter().filter_map(|effect| effect.strip_prefix("output")) {
            if let Some((node, read)) = output.split_once(REJECTED_READ_PREFIX) {
                self.moments.add(observation, "note", format!("{} rejects {}.", node.trim(), read.trim()));
            }
            if !observation.is_leader_based
                && let Some((node, value)) = output.trim().split_once(" learned ")
            {
                self.moments.add(observation, "answer", format!("{node} learns {value}."));
            }
        }
    }

    /// Adds moments for the clients' requests and responses. A timeout can start an outage, and a response can end one.
    fn observe_clients(&mut self, observation: &Observation<'_>) {
        for client in &observation.state.clients {
            let name = client.name;
            match self.scheduler.observe(client, &self.last_state, observation) {
                Some(ClientEvent::Sent(sent)) if !observation.state.connectivity.can_choose(sent.node) => {
                    let command = &sent.text;
                    let node = sent.node;
                    let quorum = observation.state.connectivity.quorum_noun();
                    let text =
                        format!("Client {name} sends {command} to {node}, which can't get replies from a {quorum}.");
                    self.moments.add(observation, "note", text);
                }
                Some(ClientEvent::Retried { command: sent, is_timeout }) => {
                    if is_timeout && self.working_leader == Some(sent.node) {
                        self.start_outage(self.scheduler.stalled_since(name).unwrap_or(observation.time));
                    }

                    let command = &sent.text;
                    let node = sent.node;
                    let text = format!("Client {name} has had no response to {command}, so it retries with {node}.");
                    self.moments.add(observation, "note", text);
                }
                // A response that was already in flight when the fault happened doesn't end the outage.
                Some(ClientEvent::Completed { command: sent, total_wait })
                    if self.working_leader == Some(sent.node) =>
                {
                    self.observe_response(observation, client, sent, total_wait);
                }
                Some(ClientEvent::Sent(_) | ClientEvent::Completed { .. }) | None => {}
            }
        }
    }

    /// Announces the working leader's response to `sent` if it ends an outage or if the client had to retry.
    fn observe_response(
        &mut self,
        observation: &Observation<'_>,
        client: &ClientState,
        sent: &SentCommand,
        total_wait: Option<u32>,
    ) {
        let name = client.name;
        if let Some(outage) = self.ongoing_outage() {
            outage.ended = Some(observation.time);
            let duration = observation.time - outage.since;

            let is_partitioned = client.side != observation.state.connectivity.nodes;
            let response =
                if is_partitioned { format!("a response from {}", sent.node) } else { "a response again".to_owned() };
            let text = format!("Client {name} gets {response} after an outage of {duration} ms.");
            self.moments.add_turning_point(observation, "answer", text);
        } else if let Some(millis) = total_wait {
            let text = format!("Client {name} gets the response to {} after {millis} ms.", sent.text);
            self.moments.add(observation, "answer", text);
        }
    }

    /// Updates the status, and adds a moment if the service is down for a new reason.
    fn observe_status(&mut self, observation: &Observation<'_>, is_fault: bool) {
        let had_needless_election = self.needless_count > self.needless_before_outage;
        let is_electing = self.is_electing;
        let ongoing = self.ongoing_outage().map(|outage| OngoingOutage {
            is_detected: is_electing || outage.noticed.is_some(),
            had_needless_election,
        });
        let status = Status::new(observation, self.working_leader, ongoing);

        // The moments about timers and candidates already show how an election is progressing.
        let is_same_election =
            !is_fault && status.cause == Some(OutageCause::AwaitingElection) && status.cause == self.status.cause;
        if status.cause.is_some() && status != self.status && !is_same_election {
            // Dragging a slider passes through many values, and only the last one matters.
            let is_adjusting_timing =
                status.cause == Some(OutageCause::TimeoutTooShort) && status.cause == self.status.cause;
            if is_adjusting_timing {
                self.moments.reword(&self.status.text, &status.text);
            } else {
                self.moments.add(observation, "down", status.text.clone());
            }
        }

        self.status = status;
    }

    fn ongoing_outage(&mut self) -> Option<&mut Outage> {
        self.outages.back_mut().filter(|outage| outage.ended.is_none())
    }

    /// Starts an outage at `start_time`, unless one is already ongoing.
    fn start_outage(&mut self, start_time: u32) {
        if self.ongoing_outage().is_none() {
            self.elections_before_outage = self.election_count;
            self.needless_before_outage = self.needless_count;

            let outage = Outage { since: start_time, noticed: None, elected: None, elections: 0, ended: None };
            push_bounded(&mut self.outages, outage);
        }
    }
}

/// If several nodes believe that they are the leader, names them. If the protocol is correct, it also explains why this
/// is safe.
fn describe_rival_leaders(observation: &Observation<'_>) -> Option<String> {
    // A leader that is still taking over can't get a new command chosen, and may already have been overtaken.
    let leaders: Vec<&Leader> = observation.state.serving_leaders().collect();
    let (newest, older) = leaders.split_last().filter(|(_, older)| !older.is_empty())?;

    let leader_names: Vec<String> = older.iter().chain([newest]).map(|leader| leader.node.to_string()).collect();
    let quantifier = if leader_names.len() == 2 { "both" } else { "all" };
    let rivalry = format!("{} {quantifier} believe that they are the leader.", join_list(&leader_names, "and"));

    if !observation.is_correct {
        return Some(rivalry);
    }

    let node = newest.node;
    let ballot = &newest.ballot_text;
    let quorum = observation.state.connectivity.quorum_noun();

    // Raft's terms are written as `t1`, `t2` and so on.
    let action = if ballot.starts_with('t') { "reached its term" } else { "promised its ballot" };
    Some(format!(
        "{rivalry} Only {node} can get a new command chosen, because a {quorum} has {action} {ballot} and refuses \
         lower ones."
    ))
}
