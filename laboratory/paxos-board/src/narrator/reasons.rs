//! The narrator's explanations of why a node proposes, refuses, learns or waits. Each `explain_…` method returns `None`
//! if it has nothing to explain.
//!
//! A message's *mark* is the slot below which its sender reports that everything is chosen.

use paxos_members::Change;
use paxos_messages::{Ballot, Slot, Vote};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::SlotVoters;

use super::{Narrator, ReportedVote, TrackedProposal, Trigger, message::Message};
use crate::phrases::{
    APPENDS_NO_OP_TEXT, IGNORES_TEXT, NO_OP, PROPOSES_AGAIN_TEXT, PROPOSES_NO_OP_TEXT, join_list, list_nodes,
};

impl Narrator {
    /// Explains why `node` makes `proposal` in `slot`. `quorum` holds the nodes whose promises elected it.
    pub(super) fn explain_proposal(
        &self,
        node: NodeId,
        slot: Slot,
        proposal: &Vote<String>,
        quorum: NodeSet,
        voters: &SlotVoters,
    ) -> Option<String> {
        if self.kind.is_raft() {
            return self.explain_raft_append(node, slot, proposal, quorum);
        }

        let Vote { ballot, value } = proposal;
        let so = self.connective();
        let reported_votes = &self.nodes[&node].reported_votes;
        let slot_reports = || reported_votes.get(&(*ballot, slot)).into_iter().flatten();

        // If a promise reported a vote in this slot, compare the proposal with the highest such vote. A leader may
        // disregard a promise that is late or incomplete.
        let is_counted = |report: &&ReportedVote| {
            quorum.contains(report.voter) || (report.value == *value && !self.is_serving_request())
        };
        if let Some(ReportedVote { ballot: vote_ballot, value: reported, voter }) = slot_reports().rfind(is_counted) {
            let has_higher_vote = slot_reports().any(|other| other.ballot > *vote_ballot);
            let caveat = if has_higher_vote { format!(" that {node} has counted") } else { String::new() };
            let finding = format!(
                "The highest-ballot vote for {slot} in the promises{caveat} is {reported} in {vote_ballot} \
                 (from {voter})"
            );
            return Some(if reported == value {
                format!("{finding}, {so} {node} proposes {value} {PROPOSES_AGAIN_TEXT}")
            } else {
                format!("{finding}, but {node} proposes {value}.")
            });
        }

        // Otherwise the value is a client's command or a no-op. A no-op serves a read, fills a hole below a later vote,
        // or fills the slots before new voters take over.
        let mut later_reports = reported_votes.range((*ballot, slot.next())..=(*ballot, Slot::END));
        let later_slot = later_reports.next().map(|((_, later_slot), _)| later_slot);
        let switch_slot = voters.configuration().and_then(|config| config.switch()).filter(|first| slot < *first);

        Some(match (&self.trigger, later_slot, switch_slot) {
            (Trigger::Command(command), ..) if command == value && value.parse::<Change>().is_ok() => {
                format!("{node} proposes a membership change in {slot}, like any other command.")
            }
            (Trigger::Command(command), ..) if command == value => {
                let rule = format!(" No new Prepare is needed, because the promises for {ballot} cover all slots.");
                format!("{node} proposes {value} in {slot}.{}", self.if_correct(&rule))
            }
            _ if value != NO_OP => return None,
            (Trigger::Read(read), ..) => format!(
                "{node} {PROPOSES_NO_OP_TEXT} in {slot} for read {read}. The votes will show whether it is still the \
                 leader."
            ),
            (_, Some(later_slot), _) => {
                let has_reports = slot_reports().next().is_some();
                let caveat = if has_reports { format!(" that {node} has counted") } else { String::new() };
                let rule = format!(" A hole in {slot} would keep {later_slot} from being executed.");
                format!(
                    "No promise{caveat} reports a vote in {slot}, {so} {node} {PROPOSES_NO_OP_TEXT}.{}",
                    self.if_correct(&rule)
                )
            }
            (_, None, Some(switch_slot)) => {
                format!("The new voters take over in {switch_slot}, {so} {node} fills {slot} with a no-op.")
            }
            _ => return None,
        })
    }

    /// The Raft version of [`explain_proposal`](Self::explain_proposal).
    fn explain_raft_append(&self, node: NodeId, slot: Slot, entry: &Vote<String>, quorum: NodeSet) -> Option<String> {
        let term = self.kind.format_ballot(entry.ballot);
        let value = &entry.value;
        match &self.trigger {
            Trigger::Command(command) if command == value => {
                Some(format!("{node} is the leader in {term} and appends {value} in {slot}."))
            }
            Trigger::Message { text, .. } if Message::new(text).kind() == "Vote" && value == NO_OP => Some(format!(
                "{node} is elected by {} in {term} and {APPENDS_NO_OP_TEXT} in {slot}.{}",
                list_nodes(quorum),
                self.if_correct(" It can commit older entries only by committing one from its own term.")
            )),
            _ => None,
        }
    }

    /// Explains why `node` sends `message`, if it is a leadership check for a read or a refusal.
    pub(super) fn explain_send(&self, node: NodeId, to: NodeId, message: Message<'_>) -> Option<String> {
        let so = self.connective();
        match &self.trigger {
            Trigger::Read(read) if self.is_for_read(message) => Some(format!(
                "{node} asks the other nodes to confirm that it is still the leader before it serves read {read}.{}",
                self.if_correct(" A newer leader could have changed the text.")
            )),
            Trigger::Message { from, text, .. } if *from == to => {
                let request = Message::new(text);
                let refused_ballot = request.ballot()?;
                let promised_ballot = message.promised_ballot().filter(|ballot| *ballot > refused_ballot)?;
                if promised_ballot.node == to {
                    return None; // a delayed message from the same leader isn't worth explaining
                }

                let refused_ballot = self.kind.format_ballot(refused_ballot);
                let promised_ballot = self.kind.format_ballot(promised_ballot);
                let verb = if self.kind.is_raft() { "reached" } else { "promised" };
                let kind = request.kind();
                let rule = if kind == "Accept" {
                    self.if_correct(" A promise covers all slots, even unused ones.")
                } else {
                    ""
                };
                Some(format!(
                    "{node} has {verb} {promised_ballot}, {so} it refuses {to}'s {kind} in {refused_ballot}.{rule}"
                ))
            }
            _ => None,
        }
    }

    /// Explains why `node` learns `value`: either it has counted a quorum of votes, or a broken rule made it trust a
    /// vote from an earlier ballot.
    pub(super) fn explain_learning(
        &self,
        node: NodeId,
        slot: Slot,
        value: &str,
        voters: &SlotVoters,
    ) -> Option<String> {
        let Trigger::Message { text, .. } = &self.trigger else { return None };
        let so = self.connective();

        if Message::new(text).kind() == "Accepted" {
            let (_, voter_names) =
                self.proposal_with_quorum(node, slot, voters).filter(|(proposed, _)| *proposed == value)?;
            return Some(format!(
                "{node} has votes from a quorum ({voter_names}) for {value} in {slot}, {so} it learns that the value \
                 is chosen."
            ));
        }

        let (report, ballot) = self.mark_above(node, slot)?;
        let vote_ballot = self.last_votes.get(&(node, slot)).filter(|vote| vote.value == value)?.ballot;

        // A correct node may have got the value from a `Learn` instead, so point this out only if a rule may be broken.
        if self.is_correct || vote_ballot >= ballot {
            return None;
        }
        Some(format!(
            "{report}. {node} learns {value} in {slot}, although its vote is from {vote_ballot}, an earlier ballot \
             than {ballot}."
        ))
    }

    /// Whether `node` can conclude that `value` is chosen in `slot` from its own vote and the last message's
    /// [mark](Message::mark). For Raft, only the mark is checked.
    pub(super) fn can_learn_from_mark(&self, node: NodeId, slot: Slot, value: &str) -> bool {
        let Some((_, ballot)) = self.mark_above(node, slot) else { return false };
        let vote = self.last_votes.get(&(node, slot));
        self.kind.is_raft() || vote.is_some_and(|vote| vote.value == value && vote.ballot == ballot)
    }

    /// Explains in one sentence all the slots that `node` has [learned from the mark](Self::can_learn_from_mark) in the
    /// last message.
    pub(super) fn explain_learning_from_mark(&self, node: NodeId) -> Option<String> {
        let learned = &self.learned_from_mark;
        let (first_slot, _) = learned.first()?;
        let (report, ballot) = self.mark_above(node, *first_slot)?;

        let slots = join_list(&learned.iter().map(|(slot, _)| slot.to_string()).collect::<Vec<_>>(), "and");
        let values = join_list(&learned.iter().map(|(_, value)| value.clone()).collect::<Vec<_>>(), "and");

        let so = self.connective();
        Some(if self.kind.is_raft() {
            format!("{report}, {so} {node} learns what it has stored in {slots}: {values}.")
        } else {
            format!("{report}. {node} voted in {slots} in the same ballot ({ballot}), {so} it learns {values}.")
        })
    }

    /// If the last message came from another node and has a mark above `slot`, returns a description of the mark and
    /// the message's ballot.
    fn mark_above(&self, node: NodeId, slot: Slot) -> Option<(String, Ballot)> {
        let Trigger::Message { from, text, .. } = &self.trigger else { return None };
        let message = Message::new(text);
        let (ballot, mark) = message.ballot().zip(message.mark())?;
        (slot < mark && *from != node)
            .then(|| (format!("{from} reports that all slots below {mark} are chosen"), ballot))
    }

    /// Explains why a leader has rejected a request as busy. In the log that students use in the labs, each such
    /// rejection has only one possible cause.
    pub(super) fn explain_busy(&self, node: NodeId, voters: &SlotVoters) -> Option<String> {
        let leader = self.nodes.get(&node)?;
        if !leader.is_serving || !self.is_correct || self.kind.is_raft() {
            return None;
        }

        let is_lab_log = self.kind.name == "lab";
        let command = match &self.trigger {
            Trigger::Command(command) => command,
            Trigger::Read(read) if is_lab_log => {
                return Some(format!("{node} is still taking over the log, so it rejects read {read}."));
            }
            _ => return None,
        };

        // A change in one slot sets the voters from `window` slots later, which limits how far a leader can run ahead.
        let first_unlearned = Slot(leader.next_to_deliver);
        let (last_proposed, _) = leader.proposals.last_key_value()?;
        let next_slot = last_proposed.next();
        let window = voters.configuration()?.members.window;
        let is_window_full = first_unlearned.0.checked_add(window) == Some(next_slot.0);

        let obstacle = if is_window_full {
            format!(
                "can't know the voters of {next_slot} until it has learned {first_unlearned}, which may hold a \
                 membership change"
            )
        } else if is_lab_log {
            format!("doesn't have promises from a majority of {}", list_nodes(voters.of_slot(next_slot).members()))
        } else {
            return None;
        };
        Some(format!("{node} {obstacle}, so it rejects {command} for now."))
    }

    /// Points out that the promise that has just arrived reports a different value from the one that its receiver has
    /// already proposed.
    pub(super) fn explain_late_promise(&self) -> Option<String> {
        let Trigger::Message { from, to: node, text } = &self.trigger else { return None };
        let message = Message::new(text);
        if message.kind() != "Promise" {
            return None;
        }

        message.reported_votes().into_iter().find_map(|(slot, Vote { value, .. })| {
            let proposal = &self.nodes[node].proposals.get(&slot)?.vote;
            (Some(proposal.ballot) == message.ballot() && proposal.value != value).then(|| {
                format!(
                    "{from}'s promise reports {value} in {slot}, but {node} has already proposed {} there.",
                    proposal.value
                )
            })
        })
    }

    /// Explains why the receiver of the last message hasn't delivered a slot that the message refers to.
    pub(super) fn explain_waiting(&self, voters: &SlotVoters) -> Option<String> {
        let Trigger::Message { from, to: node, text } = &self.trigger else { return None };
        let message = Message::new(text);
        let missing_slot = Slot(self.nodes.get(node)?.next_to_deliver);

        // A leader has a quorum for a slot, but is still missing an earlier one.
        if let Some(slot) = message.voted_slots().find(|slot| *slot > missing_slot) {
            let (value, voter_names) = self.proposal_with_quorum(*node, slot, voters)?;
            let rule = self.if_correct(" Slots must be executed in order.");
            return Some(format!(
                "{node} has votes from a quorum ({voter_names}) for {value} in {slot}, but it hasn't executed \
                 {missing_slot} yet.{rule}"
            ));
        }

        // A follower has been told that a slot is chosen, but its vote in that slot is from an earlier ballot.
        let (ballot, _) = message.ballot().zip(message.mark()).filter(|(_, mark)| missing_slot < *mark)?;
        let vote = self.last_votes.get(&(*node, missing_slot)).filter(|vote| vote.ballot < ballot)?;
        Some(format!(
            "{from} reports in {ballot} that {missing_slot} is chosen. {node}'s vote for {} in {} is from an earlier \
             ballot, {} {node} doesn't treat that value as chosen.",
            vote.value,
            vote.ballot,
            self.connective()
        ))
    }

    /// Explains why the receiver of a `Probe` or a `PreVote` didn't reply. `leaders` are the nodes that believe that
    /// they are the leader.
    pub(super) fn explain_ignored_pre_vote(&self, leaders: NodeSet) -> Option<String> {
        let Trigger::Message { from, to: node, text } = &self.trigger else { return None };
        let kind = Message::new(text).kind();
        if !["Probe", "PreVote"].contains(&kind) || !self.is_correct {
            return None;
        }

        let receiver = self.nodes.get(node);
        let recent_leader = receiver
            .filter(|receiver| receiver.is_within_min_timeout)
            .and_then(|receiver| receiver.followed_leader.as_ref());

        let reason = match recent_leader {
            _ if leaders.contains(*node) => "it is the leader itself".to_owned(),
            Some(leader) => {
                format!("it has heard from the leader {leader} within the minimum election timeout")
            }
            None if self.has_leases && receiver.is_none_or(|receiver| receiver.is_within_min_timeout) => {
                "a leader may still hold a lease that depends on it".to_owned()
            }
            None if kind == "PreVote" => format!("{from}'s log is behind its own"),
            None if self.lost_disks.contains(*node) => "it has lost its disk".to_owned(),
            None => return None,
        };
        Some(format!("{node} {IGNORES_TEXT} {from}'s {kind} because {reason}."))
    }

    /// If `node` has received a quorum of votes for its proposal in `slot`, returns the value and a list of those
    /// voters.
    fn proposal_with_quorum(&self, node: NodeId, slot: Slot, voters: &SlotVoters) -> Option<(&str, String)> {
        let TrackedProposal { vote: proposal, supporters } = self.nodes[&node].proposals.get(&slot)?;
        let counted_voters = supporters.intersection(voters.of_slot(slot).members());
        voters
            .is_quorum(slot, proposal.ballot, counted_voters)
            .then(|| (proposal.value.as_str(), list_nodes(counted_voters)))
    }

    /// Whether the current step was triggered by a client's request.
    const fn is_serving_request(&self) -> bool {
        matches!(self.trigger, Trigger::Command(_) | Trigger::Read(_))
    }

    /// Returns the word that joins an observation to the node's action. Only a correct protocol justifies "so".
    const fn connective(&self) -> &'static str {
        if self.is_correct { "so" } else { "and" }
    }

    /// Returns the sentence `rule`, or an empty string if a broken rule might make it untrue.
    const fn if_correct<'a>(&self, rule: &'a str) -> &'a str {
        if self.is_correct { rule } else { "" }
    }
}
