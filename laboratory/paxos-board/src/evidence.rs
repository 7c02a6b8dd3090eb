//! What an invariant says, and the two facts that contradict each other when it is violated.

use paxos_judge::Explanation;
use paxos_members::Change;
use paxos_messages::Ballot;
use paxos_process::NodeSet;
use paxos_sim::{History, Invariant};

use crate::{
    Chosen, Evidence, Question,
    seen::{Decision, Decree, Proposal, Seen, Votes},
    words::{joined, list, names},
};

/// What must always be true, in one sentence. A log makes a decision in each slot. With `promises_each_slot`, a promise
/// is valid in one slot only.
pub(crate) fn says(invariant: Invariant, is_log: bool, promises_each_slot: bool) -> String {
    let slot = if is_log { " in the same slot" } else { "" };
    match invariant {
        Invariant::Agreement => format!("No two different values are ever chosen{slot}."),
        Invariant::Validity if is_log => "Every chosen value is a client's value or a no-op.".to_owned(),
        Invariant::Validity => "Every chosen value was proposed by a client.".to_owned(),
        Invariant::OnlyChosenIsLearned => "A node learns a value only if that value is chosen.".to_owned(),
        Invariant::PromisesOnlyGrow => {
            let slot = if promises_each_slot { " in the same slot" } else { "" };
            format!("A node never promises or votes in a ballot lower than its earlier ones{slot}.")
        }
        Invariant::OneValuePerBallot => format!("A ballot never proposes two different values{slot}."),
        Invariant::ChosenStaysChosen => {
            format!("Once a value is chosen, every higher ballot proposes that value{slot}.")
        }
        Invariant::DurableBeforeVote => "Every promise and vote is on disk before it is sent.".to_owned(),
        Invariant::LogsArePrefixes => "Every node learns the log in order and without gaps.".to_owned(),
        Invariant::FreshReads => "A read reflects everything that any client saw before it started.".to_owned(),
        Invariant::Visibility => "If two committed commands conflict, one depends on the other.".to_owned(),
        Invariant::SameOrder => "All nodes execute conflicting commands in the same order.".to_owned(),
    }
}

/// Every value that is chosen, with the votes that choose it. A value can be chosen in several ballots.
pub(crate) fn chosen<V: Decree>(seen: &Seen<V>, most: usize) -> Vec<Chosen> {
    let earlier = seen.chosen().count().saturating_sub(most);
    seen.chosen().skip(earlier).map(|decision| described(seen, decision)).collect()
}

fn described<V: Decree>(seen: &Seen<V>, ((slot, ballot, value), voters, since): Decision<'_, V>) -> Chosen {
    Chosen {
        slot: seen.kind.is_log().then(|| seen.voters.name(*slot)),
        value: value.to_string(),
        ballot: seen.kind.ballot(*ballot),
        voters: names(voters),
        since,
    }
}

/// Whether a value is chosen. In a log, the question is about the value and the slot of the newest vote.
pub(crate) fn question<V: Decree>(seen: &Seen<V>, chosen: &[Chosen]) -> Question {
    let any = "Is a value chosen now?".to_owned();
    let Some(newest @ ((at, ..), ..)) = seen.newest_vote() else {
        return Question {
            text: any,
            is_so: false,
            is_open: !seen.kind.is_log(),
            since: None,
            why: "No node has stored a vote yet.".to_owned(),
        };
    };
    let Chosen { slot, value, ballot, voters, .. } = described(seen, newest);
    let is_meant = |it: &&Chosen| slot.is_none() || (&it.slot, &it.value) == (&slot, &value);
    let mut meant: Vec<&Chosen> = chosen.iter().filter(is_meant).collect();
    meant.dedup_by_key(|it| &it.value);
    let votes =
        meant.iter().map(|it| format!("{} voted for {} in {}.", joined(&it.voters, "and"), it.value, it.ballot));
    let why = if !meant.is_empty() {
        format!("{} That is a quorum.", votes.collect::<Vec<_>>().join(" "))
    } else if seen.kind.name == "raft" {
        format!("No leader has stored both {value} and an entry from its own term on a majority of the voters.")
    } else {
        format!("Only {} voted for {value} in {ballot}.", joined(&voters, "and"))
    };
    let text = slot.as_ref().map_or(any, |slot| format!("Is {value} chosen in {slot} now?"));
    let is_learned =
        seen.nodes.values().any(|node| node.learned.contains_key(at) || node.before_crash.contains_key(at));
    let is_counted = seen.story.as_ref().is_some_and(|story| story.counted.contains(at));
    let since = chosen.iter().filter(is_meant).map(|it| it.since).min();
    let is_open = slot.is_none() || since.is_none() || !(is_learned || is_counted);
    Question { text, is_so: !meant.is_empty(), is_open, since, why: why + &seen.voters_of(*at) }
}

/// Two facts of the run that contradict each other.
pub(crate) fn contradiction<V: Decree>(history: &History<V>, invariant: Invariant, seen: &Seen<V>) -> [Evidence; 2] {
    let violators = invariant.violators(history);
    let who = list(violators);
    let now = |text: String| seen.evidence(violators, text);
    let facts = match invariant {
        Invariant::Agreement => two_are_chosen(seen).or_else(|| {
            let two = history.learned().windows(2).find(|two| two[0].0 == two[1].0)?;
            Some(
                [&two[0], &two[1]]
                    .map(|(slot, value)| now(format!("A node has committed {} as {value}.", seen.voters.name(*slot)))),
            )
        }),
        Invariant::Visibility => history.unordered().map(|[one, other]| {
            let [one, other] = [one, other].map(|slot| seen.voters.name(slot));
            [(&one, &other), (&other, &one)]
                .map(|(one, other)| now(format!("{one} is committed and doesn't depend on {other}.")))
        }),
        Invariant::SameOrder => history.two_answers().map(|(slot, answers)| {
            answers
                .map(|answer| now(format!("A node has executed {} with the result {answer}.", seen.voters.name(slot))))
        }),
        Invariant::Validity => a_stranger_is_chosen(history, seen),
        Invariant::OnlyChosenIsLearned => seen.early.clone(),
        Invariant::OneValuePerBallot => two_in_one_ballot(seen),
        Invariant::ChosenStaysChosen => another_is_proposed(seen),
        Invariant::PromisesOnlyGrow => seen.lowered.clone(),
        Invariant::DurableBeforeVote if matches!(last_change(seen, violators), Some(Change::Settle(_))) => Some([
            now(format!("{who} voted to let the old voters shut down.")),
            now(format!("Some chosen values from the old voters' slots are not on disk at {who}.")),
        ]),
        Invariant::DurableBeforeVote => {
            let sent = now(format!("{who} made a promise or cast a vote."));
            let at = seen.last_promise(violators).unwrap_or(sent.at);
            Some([Evidence { at, ..sent }, now(format!("That promise or vote is not on disk at {who}."))])
        }
        Invariant::LogsArePrefixes => Some([
            now(format!("{who} delivered a slot to the application.")),
            now(format!("An earlier slot had not been delivered at {who}.")),
        ]),
        Invariant::FreshReads => {
            let news = violators.iter().find_map(|node| seen.nodes[&node].before_read.clone());
            news.map(|news| [news, now(format!("Later, {who} received a read and responded without that value."))])
        }
    };
    let unexplained = ["This step violated the invariant.", "See the diagram of the run."];
    facts.unwrap_or_else(|| unexplained.map(|text| now(text.to_owned())))
}

/// The change of members for which one of these nodes has voted in the last command.
fn last_change<V: Decree>(seen: &Seen<V>, nodes: NodeSet) -> Option<Change> {
    let is_meant = |votes: &Votes| votes.last == seen.steps && !votes.voters.intersection(nodes).is_empty();
    seen.votes.iter().filter(|(_, votes)| is_meant(votes)).find_map(|((.., value), _)| value.to_string().parse().ok())
}

/// The answer that no single store could have given, and what it contradicts.
pub(crate) fn unanswerable<V: Decree>(why: &Explanation, seen: &Seen<V>) -> [Evidence; 2] {
    let value = why.value.as_ref().map_or_else(|| "no value".to_owned(), |value| format!("the value {value}"));
    [
        format!("Given all earlier responses, the key {} must have {value}.", why.key),
        format!("Request {} nevertheless received this response: {}.", why.misfit.client, why.misfit.action),
    ]
    .map(|text| seen.evidence(NodeSet::EMPTY, text))
}

/// Two different values that are chosen in one slot.
pub(crate) fn two_are_chosen<V: Decree>(seen: &Seen<V>) -> Option<[Evidence; 2]> {
    // The votes are in slot order. If each value equals the next one of the same slot, all of them are equal.
    let two = |(one, next): &(Decision<'_, _>, Decision<'_, _>)| one.0.0 == next.0.0 && one.0.2 != next.0.2;
    let (one, other) = seen.chosen().zip(seen.chosen().skip(1)).find(two)?;
    Some([seen.is_chosen(one), seen.is_chosen(other)])
}

fn a_stranger_is_chosen<V: Decree>(history: &History<V>, seen: &Seen<V>) -> Option<[Evidence; 2]> {
    let stranger = seen.chosen().find(|((.., value), ..)| !history.wanted().contains(value))?;
    Some([seen.is_chosen(stranger), seen.evidence(NodeSet::EMPTY, format!("No client has proposed {}.", stranger.0.2))])
}

/// In the fast ballot of Fast Paxos, several values can be proposed.
fn two_in_one_ballot<V: Decree>(seen: &Seen<V>) -> Option<[Evidence; 2]> {
    let proposals = seen.proposals.iter().map(|(what, by)| (what, seen.is_proposed(what, *by)));
    let votes = seen.votes.iter().map(|(what @ (_, ballot, value), Votes { voters, last, .. })| {
        let text = format!("{} voted for {value} in {}.", list(*voters), seen.kind.ballot(*ballot));
        (what, Evidence { at: *last, ..seen.evidence(*voters, text) })
    });
    let all: Vec<_> = proposals.chain(votes).filter(|((_, ballot, _), _)| *ballot != Ballot::FAST).collect();
    let differs = |(slot, ballot, value): &Proposal<V>| {
        all.iter().find(|(other, _)| (&other.0, &other.1) == (slot, ballot) && other.2 != *value)
    };
    all.iter().find_map(|(what, one)| Some([one.clone(), differs(what)?.1.clone()]))
}

fn another_is_proposed<V: Decree>(seen: &Seen<V>) -> Option<[Evidence; 2]> {
    seen.chosen().find_map(|one| {
        let (slot, low, first) = one.0;
        let mut later = seen.proposals.iter().filter(|((at, ballot, _), _)| at == slot && low < ballot);
        let (what, by) = later.find(|((.., value), _)| value != first)?;
        Some([seen.is_chosen(one), seen.is_proposed(what, *by)])
    })
}
