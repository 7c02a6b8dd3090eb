//! Writes the hint that tells a student what has just happened and what they can do next.

use paxos_messages::Phase;
use paxos_process::NodeId;
use paxos_sim::Choice;

use super::{Decree, Game};
use crate::{
    Moved,
    phrases::{join_list, message_kind},
    proposers::{ExplainedProposal, ProposeRequest},
};

impl<V: Decree> Game<V> {
    /// Returns the hint for the current state. `next_command` is `None` if nothing more will happen on its own. `held`
    /// lists the messages that the student is holding back.
    pub(super) fn hint(&self, next_command: Option<&str>, held: &[String]) -> String {
        if self.position() == 0 {
            return self.kind.opening_hint();
        }

        if let Some(request) = &self.observer.proposers.last_request
            && let ProposeRequest { node, value, unfinished_value: Some(unfinished), had_learned: false, .. } = request
            && request.position == self.position()
            && self.effects.is_empty()
        {
            return format!(
                "{node} is still trying to get {unfinished} chosen, so it ignores the request for {value}."
            );
        }

        let Some(next_command) = next_command else { return self.drop_note() + &self.idle_hint(held) };
        if let Some(explanation) = self.explain_new_proposal() {
            return explanation;
        }

        let crash_note = match self.observer.last_crash {
            Some((node, position)) if position == self.position() => {
                format!("{node} has crashed. Messages that it has already sent can still arrive. ")
            }
            _ => String::new(),
        };
        crash_note + &self.drop_note() + &self.describe_next_step(next_command)
    }

    /// Returns a sentence, with a trailing space, if all that the last command did was to drop a message. Without it,
    /// the description of the next message would seem to be about the dropped one.
    fn drop_note(&self) -> String {
        match (self.observer.moved_messages.as_slice(), self.effects.as_slice()) {
            ([Moved { from, to, text, is_lost: true, .. }], [_]) => {
                format!("{from}'s {} to {to} is lost. ", message_kind(text))
            }
            _ => String::new(),
        }
    }

    /// Describes `next_command` in the light of the cluster's current state.
    fn describe_next_step(&self, next_command: &str) -> String {
        let envelopes = self.envelopes();
        if let Some(message) = envelopes.iter().find(|envelope| next_command == format!("deliver {}", envelope.name)) {
            return format!("{}. Deliver this message to {}, or pick another one first.", message.says, message.to);
        }

        let members = self.cluster.setting().quorums.members();
        if let Some(node) = members.iter().find(|node| next_command == format!("sync {node}")) {
            let unsent = self.cluster.awaiting_sync(node).into_iter().next();
            let unsent_note =
                unsent.map(|outgoing| format!("It will send “{}” once its disk has synced. ", outgoing.message));
            return format!(
                "{node} hasn't synced its latest records yet. {}If it crashes before the sync, it loses those records.",
                unsent_note.unwrap_or_default()
            );
        }

        let is_leader_timing_out = |node: &NodeId| {
            self.cluster.leader_ballot(*node).is_some() && next_command == format!("fire {node} Election")
        };
        if let Some(leader) = members.iter().find(is_leader_timing_out) {
            return format!(
                "Next, the leader {leader}'s Election timer fires. It steps down if too few nodes have replied to it."
            );
        }

        describe_command(next_command)
    }

    /// Explains a proposer's choice of value, if it started proposing during the last command.
    fn explain_new_proposal(&self) -> Option<String> {
        let proposal = self.last_basic_proposal().filter(|proposal| proposal.position == self.position())?;
        let mut network = self.cluster.network().into_iter();
        let is_in_flight = network.any(|(packet, phase)| packet.from == proposal.node && phase == Phase::Propose);
        is_in_flight.then(|| proposal.explain_value())
    }

    /// Returns the last proposal, or `None` if the proposers don't follow the rules of Basic Paxos.
    fn last_basic_proposal(&self) -> Option<&ExplainedProposal> {
        self.observer.proposers.last_proposal.as_ref().filter(|_| self.is_correct_basic_paxos())
    }

    fn is_correct_basic_paxos(&self) -> bool {
        self.kind.name == "basic" && self.kind.broken_rule.is_none()
    }

    /// Describes what the proposer on `node` is waiting for, such as `one more vote`.
    fn missing_replies(&self, node: NodeId) -> Option<String> {
        let is_waiting = self.is_correct_basic_paxos() && !self.cluster.timers(node).is_empty();
        if !is_waiting {
            return None;
        }
        self.observer.proposers.describe_missing_replies(node, &self.cluster.setting().quorums)
    }

    /// Suggests what to try when nothing more will happen on its own.
    fn idle_hint(&self, held: &[String]) -> String {
        if self.envelopes().iter().any(|message| held.contains(&message.hold_key())) {
            return "Only held messages are left to deliver. Press Hold again to release one.".to_owned();
        }

        let members = self.cluster.setting().quorums.members();
        let is_correct = self.kind.broken_rule.is_none() && self.violations.is_empty();
        let mut learned =
            members.iter().filter_map(|node| Some((node, self.observer.nodes[&node].learned.values().next()?)));
        if !self.kind.has_slots()
            && is_correct
            && let Some((node, value)) = learned.next()
        {
            return self.hint_after_decision(node, value);
        }

        let is_changing_voters = self.observer.voters.configuration().is_some_and(|config| config.old.is_some());
        if is_changing_voters && is_correct {
            return "The membership change hasn't settled yet. Fire the leader's Heartbeat timer so that it finds out \
                    which nodes have the old slots. If there is no leader, ask a voter to lead."
                .to_owned();
        }

        let proposer_needs: String =
            members.iter().filter_map(|node| Some(format!("{node} needs {}. ", self.missing_replies(node)?))).collect();
        format!("No message can be delivered. {proposer_needs}You can {}.", join_list(&self.idle_options(), "or"))
    }

    /// Lists what a student can do to get an idle cluster moving again.
    fn idle_options(&self) -> Vec<String> {
        let members = self.cluster.setting().quorums.members();
        let is_up = |node: &NodeId| self.cluster.is_up(*node);
        // A link can be healed only if it is cut.
        let is_cut = |(from, to): &(NodeId, NodeId)| self.cluster.obstacle(&Choice::Heal(*from, *to)).is_none();
        let blocking_link = self.cluster.network().iter().map(|(packet, _)| (packet.from, packet.to)).find(is_cut);
        let has_timers = members.iter().any(|node| !self.cluster.timers(node).is_empty());

        let options = [
            has_timers.then(|| "run the clock to let the timers fire".to_owned()),
            members.iter().find(is_up).map(|node| format!("give {node} a request")),
            members.iter().find(|node| !is_up(node)).map(|node| format!("restart {node}")),
            blocking_link.map(|(from, to)| format!("heal the link {from} → {to}")),
        ];
        options.into_iter().flatten().collect()
    }

    /// Suggests what to try once `learner` has learned the chosen value in a single-decree protocol.
    fn hint_after_decision(&self, learner: NodeId, value: &str) -> String {
        if let Some(ProposeRequest { node, value: requested, had_learned, position: request_position, .. }) =
            &self.observer.proposers.last_request
        {
            if *had_learned && *request_position == self.position() {
                return format!(
                    "{node} has already learned {value}, so it doesn't propose anything. {}",
                    self.suggest_experiment(value)
                );
            }

            let has_learned = !self.observer.nodes[node].learned.is_empty();
            if !has_learned && let Some(timer) = self.cluster.timers(*node).first() {
                let shortfall =
                    self.missing_replies(*node).map_or_else(String::new, |missing| format!("needs {missing} but "));
                return format!(
                    "{node} {shortfall}won't get any more replies. Fire its {timer} timer to start a higher ballot."
                );
            }

            // The node may have had to propose another value instead of the requested one.
            let proposal = self.last_basic_proposal().filter(|proposal| {
                proposal.node == *node && *request_position <= proposal.position && proposal.value != *requested
            });
            if let Some(explanation) = proposal.and_then(|proposal| proposal.explain_replacement(requested)) {
                return explanation;
            }
        }

        let experiment = self.suggest_experiment(value);
        format!(
            "{learner} has learned {value}, and nothing more will happen on its own. Try to get a different value \
             chosen. {experiment}"
        )
    }

    /// Suggests how a student can try to replace `chosen_value`: have a node that doesn't know the result propose a
    /// different value.
    fn suggest_experiment(&self, chosen_value: &str) -> String {
        let knows_result = |node: &NodeId| self.cluster.is_up(*node) && !self.observer.nodes[node].learned.is_empty();
        let candidates = self
            .cluster
            .setting()
            .quorums
            .members()
            .iter()
            .filter(|node| self.kind.suggested_value(*node) != chosen_value);
        // Since `false` sorts first, this prefers a node that doesn't know the result.
        let Some(node) = candidates.min_by_key(knows_result) else { return String::new() };

        let propose = format!("ask it to propose {}", self.kind.suggested_value(node));
        if !self.cluster.is_up(node) {
            format!("Restart {node} and {propose}.")
        } else if knows_result(&node) {
            format!("Crash {node} and restart it so that it forgets the result, then {propose}.")
        } else {
            format!("{node} doesn't know the result, so {propose}.")
        }
    }
}

/// Describes the next script command from its text alone.
fn describe_command(command: &str) -> String {
    match *command.splitn(4, ' ').collect::<Vec<_>>() {
        ["sync"] => "Next, all disks sync.".to_owned(),
        ["deliver"] => "Next, all messages that are now in flight arrive.".to_owned(),
        ["stabilize"] => "Next, all disks sync and all messages arrive.".to_owned(),
        ["fire", node, timer] => format!("Next, {node}'s {timer} timer fires."),
        ["request", node, "propose", value] => format!("Next, a client asks {node} to propose {value}."),
        ["drop", from, to, _] => format!("Next, a message from {from} to {to} is lost."),
        _ => format!("The next step is “{command}”. You can also do something else."),
    }
}
