//! The sentences that say why a node of a log proposes, refuses, learns or waits.

use paxos_members::Change;
use paxos_messages::{Ballot, Slot, Vote};
use paxos_process::{NodeId, NodeSet};
use paxos_sim::SlotVoters;

use super::{Cause, Report, Story, message::Message};
use crate::words::{AGAIN, APPENDS_NO_OP, IGNORES, NO_OP, PROPOSES_NO_OP, joined, list};

impl Story {
    /// `quorum` are the nodes whose promises have elected `node`.
    pub(super) fn why_it_proposes(
        &self,
        node: NodeId,
        slot: Slot,
        vote: &Vote<String>,
        quorum: NodeSet,
        voters: &SlotVoters,
    ) -> Option<String> {
        if self.kind.name == "raft" {
            return self.why_it_appends(node, slot, vote, quorum);
        }
        let (Vote { ballot, value }, so, reports) = (vote, self.so(), &self.nodes[&node].reports);
        let here = || reports.get(&(*ballot, slot)).into_iter().flatten();
        // A leader need not use a promise that is late or incomplete.
        let is_used =
            |(_, reported, voter): &&Report| quorum.contains(*voter) || (reported == value && self.is_unasked());
        if let Some((voted, reported, voter)) = here().rfind(is_used) {
            let among = if here().any(|(other, ..)| voted < other) {
                format!(" that {node} has counted")
            } else {
                String::new()
            };
            let found = format!(
                "The highest-ballot vote for {slot} in the promises{among} is {reported} in {voted} (from {voter})"
            );
            return Some(if reported == value {
                format!("{found}, {so} {node} proposes {value} {AGAIN}")
            } else {
                format!("{found}, but {node} proposes {value}.")
            });
        }
        let later = reports.range((*ballot, slot.next())..=(*ballot, Slot::END)).next().map(|((_, later), _)| later);
        let switch = voters.configuration().and_then(|now| now.switch()).filter(|switch| slot < *switch);
        Some(match (&self.cause, later, switch) {
            (Cause::Command(asked), ..) if asked == value && value.parse::<Change>().is_ok() => {
                format!("{node} proposes a membership change in {slot}, like any other command.")
            }
            (Cause::Command(asked), ..) if asked == value => {
                let why = format!(" No new Prepare is needed, because the promises for {ballot} cover all slots.");
                format!("{node} proposes {value} in {slot}.{}", self.if_correct(&why))
            }
            _ if value != NO_OP => return None,
            (Cause::Read(read), ..) => format!(
                "{node} {PROPOSES_NO_OP} in {slot} for read {read}. The votes will show whether it is still the leader."
            ),
            (_, Some(later), _) => {
                let among = if here().next().is_some() { format!(" that {node} has counted") } else { String::new() };
                let why = format!(" A hole in {slot} would keep {later} from being executed.");
                format!(
                    "No promise{among} reports a vote in {slot}, {so} {node} {PROPOSES_NO_OP}.{}",
                    self.if_correct(&why)
                )
            }
            (_, None, Some(switch)) => {
                format!("The new voters take over in {switch}, {so} {node} fills {slot} with a no-op.")
            }
            _ => return None,
        })
    }

    fn why_it_appends(&self, node: NodeId, slot: Slot, vote: &Vote<String>, quorum: NodeSet) -> Option<String> {
        let (term, value) = (self.kind.ballot(vote.ballot), &vote.value);
        match &self.cause {
            Cause::Command(asked) if asked == value => {
                Some(format!("{node} is the leader in {term} and appends {value} in {slot}."))
            }
            Cause::Message { text, .. } if Message(text).kind() == "Vote" && value == NO_OP => Some(format!(
                "{node} is elected by {} in {term} and {APPENDS_NO_OP} in {slot}.{}",
                list(quorum),
                self.if_correct(" It can commit older entries only by committing one from its own term.")
            )),
            _ => None,
        }
    }

    pub(super) fn why_it_sends(&self, node: NodeId, to: NodeId, message: Message<'_>) -> Option<String> {
        let so = self.so();
        match &self.cause {
            Cause::Read(read) if self.is_for_read(message) => Some(format!(
                "{node} asks the other nodes to confirm that it is still the leader before it serves read {read}.{}",
                self.if_correct(" A newer leader could have changed the text.")
            )),
            Cause::Message { from, text, .. } if *from == to => {
                let asked = Message(text);
                let (low, high) = asked.ballot().zip(message.promised()).filter(|(low, high)| low < high)?;
                if high.node == to {
                    return None; // a late message of the same leader is no part of the story
                }
                let [low, high] = [low, high].map(|ballot| self.kind.ballot(ballot));
                let (has, kind) = (if self.kind.name == "raft" { "reached" } else { "promised" }, asked.kind());
                let why = if kind == "Accept" {
                    self.if_correct(" A promise covers all slots, even unused ones.")
                } else {
                    ""
                };
                Some(format!("{node} has {has} {high}, {so} it refuses {to}'s {kind} in {low}.{why}"))
            }
            _ => None,
        }
    }

    pub(super) fn why_it_learns(&self, node: NodeId, slot: Slot, value: &str, voters: &SlotVoters) -> Option<String> {
        let Cause::Message { text, .. } = &self.cause else { return None };
        let so = self.so();
        if Message(text).kind() == "Accepted" {
            let (_, nodes) = self.quorum(node, slot, voters).filter(|(proposed, _)| *proposed == value)?;
            return Some(format!(
                "{node} has votes from a quorum ({nodes}) for {value} in {slot}, {so} it learns that the value is \
                 chosen."
            ));
        }
        let (reported, ballot) = self.mark_above(node, slot)?;
        let voted = self.votes.get(&(node, slot)).filter(|vote| vote.value == value)?.ballot;
        // A correct node can also have the value from a `Learn`.
        (!self.is_correct && voted < ballot).then(|| {
            format!(
                "{reported}. {node} learns {value} in {slot}, although its vote is from {voted}, an earlier ballot \
                 than {ballot}."
            )
        })
    }

    /// Whether the mark of the last message and the vote of `node` show that `value` is chosen in `slot`.
    pub(super) fn learns_from_mark(&self, node: NodeId, slot: Slot, value: &str) -> bool {
        let Some((_, ballot)) = self.mark_above(node, slot) else { return false };
        let vote = self.votes.get(&(node, slot));
        self.kind.name == "raft" || vote.is_some_and(|vote| vote.value == value && vote.ballot == ballot)
    }

    /// One sentence for all slots that `node` [has learned from the mark](Self::learns_from_mark) of the last message.
    pub(super) fn why_it_learns_marked(&self, node: NodeId) -> Option<String> {
        let learned = &self.marked;
        let (reported, ballot) = self.mark_above(node, learned.first()?.0)?;
        let slots = joined(&learned.iter().map(|(slot, _)| slot.to_string()).collect::<Vec<_>>(), "and");
        let values = joined(&learned.iter().map(|(_, value)| value.clone()).collect::<Vec<_>>(), "and");
        let so = self.so();
        Some(if self.kind.name == "raft" {
            format!("{reported}, {so} {node} learns what it has stored in {slots}: {values}.")
        } else {
            format!("{reported}. {node} voted in {slots} in the same ballot ({ballot}), {so} it learns {values}.")
        })
    }

    /// If the last message to `node` has a mark above `slot`: what it reports, and its ballot.
    fn mark_above(&self, node: NodeId, slot: Slot) -> Option<(String, Ballot)> {
        let Cause::Message { from, text, .. } = &self.cause else { return None };
        let (ballot, mark) = Message(text).ballot().zip(Message(text).mark())?;
        (slot < mark && *from != node)
            .then(|| (format!("{from} reports that all slots below {mark} are chosen"), ballot))
    }

    /// A leader has refused a request for now. In the log of the labs, each such refusal has only one possible cause.
    pub(super) fn why_it_is_busy(&self, node: NodeId, voters: &SlotVoters) -> Option<String> {
        let life = self.nodes.get(&node).filter(|life| life.serves && self.is_correct && self.kind.name != "raft")?;
        let is_of_labs = self.kind.name == "lab";
        let command = match &self.cause {
            Cause::Command(command) => command,
            Cause::Read(read) if is_of_labs => {
                return Some(format!("{node} is still taking over the log, so it rejects read {read}."));
            }
            _ => return None,
        };
        let (open, next) = (Slot(life.delivered), life.proposals.last_key_value()?.0.next());
        let why = if open.0.checked_add(voters.configuration()?.members.window) == Some(next.0) {
            format!("can't know the voters of {next} until it has learned {open}, which may hold a membership change")
        } else {
            is_of_labs
                .then(|| format!("doesn't have promises from a majority of {}", list(voters.of_slot(next).members())))?
        };
        Some(format!("{node} {why}, so it rejects {command} for now."))
    }

    /// A promise that has just arrived reports another value than the one that its receiver has proposed.
    pub(super) fn why_it_is_late(&self) -> Option<String> {
        let Cause::Message { from, to: node, text } = &self.cause else { return None };
        let message = Some(Message(text)).filter(|message| message.kind() == "Promise")?;
        message.reports().into_iter().find_map(|(slot, Vote { value, .. })| {
            let (own, _) = self.nodes[node].proposals.get(&slot)?;
            (Some(own.ballot) == message.ballot() && own.value != value).then(|| {
                format!(
                    "{from}'s promise reports {value} in {slot}, but {node} has already proposed {} there.",
                    own.value
                )
            })
        })
    }

    /// Why the receiver of the last message has not delivered a slot that this message is about.
    pub(super) fn why_it_waits(&self, voters: &SlotVoters) -> Option<String> {
        let Cause::Message { from, to: node, text } = &self.cause else { return None };
        let (message, missing) = (Message(text), Slot(self.nodes.get(node)?.delivered));
        if let Some(slot) = message.voted().find(|slot| missing < *slot) {
            let (value, nodes) = self.quorum(*node, slot, voters)?;
            let why = self.if_correct(" Slots must be executed in order.");
            return Some(format!(
                "{node} has votes from a quorum ({nodes}) for {value} in {slot}, but it hasn't executed {missing} \
                 yet.{why}"
            ));
        }
        let (ballot, _) = message.ballot().zip(message.mark()).filter(|(_, mark)| missing < *mark)?;
        let vote = self.votes.get(&(*node, missing)).filter(|vote| vote.ballot < ballot)?;
        Some(format!(
            "{from} reports in {ballot} that {missing} is chosen. {node}'s vote for {} in {} is from an earlier \
             ballot, {} {node} doesn't treat that value as chosen.",
            vote.value,
            vote.ballot,
            self.so()
        ))
    }

    /// Why the receiver of a `Probe` or a `PreVote` has not answered. `leaders` are the nodes that believe that they
    /// lead.
    pub(super) fn why_it_ignores(&self, leaders: NodeSet) -> Option<String> {
        let Cause::Message { from, to: node, text } = &self.cause else { return None };
        let kind = Some(Message(text).kind()).filter(|kind| ["Probe", "PreVote"].contains(kind) && self.is_correct)?;
        let life = self.nodes.get(node);
        let why = match life.filter(|life| life.is_patient).and_then(|life| life.follows.as_ref()) {
            _ if leaders.contains(*node) => "it is the leader itself".to_owned(),
            Some(leader) => {
                format!("it has heard from the leader {leader} within the minimum election timeout")
            }
            None if self.has_leases && life.is_none_or(|life| life.is_patient) => {
                "a leader may still hold a lease that depends on it".to_owned()
            }
            None if kind == "PreVote" => format!("{from}'s log is behind its own"),
            None if self.lost.contains(*node) => "it has lost its disk".to_owned(),
            None => return None,
        };
        Some(format!("{node} {IGNORES} {from}'s {kind} because {why}."))
    }

    /// The value that `node` has proposed in `slot` and its voters, if the votes of a quorum have arrived.
    fn quorum(&self, node: NodeId, slot: Slot, voters: &SlotVoters) -> Option<(&str, String)> {
        let (vote, nodes) = self.nodes[&node].proposals.get(&slot)?;
        let counted = nodes.intersection(voters.of_slot(slot).members());
        voters.is_quorum(slot, vote.ballot, counted).then(|| (vote.value.as_str(), list(counted)))
    }

    const fn is_unasked(&self) -> bool {
        !matches!(self.cause, Cause::Command(_) | Cause::Read(_))
    }

    const fn so(&self) -> &'static str {
        if self.is_correct { "so" } else { "and" }
    }

    /// A sentence about a rule may be false if a rule is wrong.
    const fn if_correct<'a>(&self, rule: &'a str) -> &'a str {
        if self.is_correct { rule } else { "" }
    }
}
