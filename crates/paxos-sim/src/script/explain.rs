//! Explains a failing run in one sentence, by naming the votes and proposals that violate an invariant.
//!
//! The run is replayed up to the first choice that violates the invariant. Later steps are left out, because they can
//! hide the violation: a value that was learned too early may still be chosen afterwards. A wrong explanation
//! is worse than none, so a run gets one only if its events establish the cause.

mod events;
mod evidence;
mod wording;

use std::cell::RefCell;

use paxos_messages::{Fact, Vote};
use paxos_process::NodeId;

use self::{
    events::{Action, Event, Missing, Tally},
    evidence::Evidence,
    wording::Vocabulary,
};
use super::{Script, replay::execute};
use crate::{Happening, Invariant, Scriptable, World, panics};

impl Script {
    /// Replays the script in `world` and says which votes or proposals violate `invariant`. If `invariant` is
    /// `None`, it explains the panic in which the run ends. Returns an empty string if the cause isn't certain.
    ///
    /// This is for the workspace's own tools, and the wording may change.
    #[doc(hidden)]
    #[must_use]
    #[inline(never)]
    pub fn explain<P: Scriptable>(&self, mut world: World<P>, invariant: Option<Invariant>) -> String {
        let events = RefCell::new(Vec::new());
        let mut record_event = |happening: Happening<'_, P>| add_events(&mut events.borrow_mut(), happening);

        let mut explanation = None;
        let mut choice_start = 0;
        let mut check = |world: &mut World<P>| {
            let events = events.borrow();
            if explanation.is_none()
                && let Some(invariant) = world.newly_violated(invariant.as_slice())
            {
                explanation = Some(gather(world, &events, choice_start, invariant).explain(invariant));
            }
            choice_start = events.len();
        };

        for command in self.lines.iter().filter_map(|line| line.command.as_ref()) {
            let result = panics::catch(|| execute(command, &mut world, &mut record_event, &mut check));
            if result.is_err() && invariant.is_none() {
                return explain_panic(&world, events.take()).unwrap_or_default();
            }
            if !matches!(result, Ok(Ok(()))) {
                break;
            }
        }
        explanation.flatten().unwrap_or_default()
    }
}

/// Looks for a broken promise among the messages that are waiting for a sync. An acceptor's `replay` asserts that its
/// ballots never decrease, so such a run panics before the message is sent and the invariant is checked.
fn explain_panic<P: Scriptable>(world: &World<P>, mut events: Vec<Event>) -> Option<String> {
    let held_start = events.len();
    for (node, fact) in world.held_facts() {
        add_events::<P>(&mut events, Happening::Fact(node, fact));
    }
    gather(world, &events, held_start, Invariant::PromisesOnlyGrow).explain(Invariant::PromisesOnlyGrow)
}

/// Appends what `happening` says about promises, votes and deliveries.
fn add_events<P: Scriptable>(events: &mut Vec<Event>, happening: Happening<'_, P>) {
    let (node, actions) = match happening {
        Happening::Fact(node, fact) => (node, actions_in(fact)),
        Happening::Restarted(node, _) => (node, vec![Action::Restarted]),
        Happening::Asked(node, request) => (node, P::read(request).map(Action::StartedRead).into_iter().collect()),
        _ => return,
    };
    events.extend(actions.into_iter().map(|action| Event { node, action }));
}

fn actions_in<V: ToString>(fact: &Fact<V>) -> Vec<Action> {
    let vote = |ballot, value: &V| Vote { ballot, value: value.to_string() };
    match fact {
        Fact::Promised { ballot, from, .. } => vec![Action::Promised(*from, *ballot)],
        Fact::Proposed { slot, ballot, value, .. } => vec![Action::Proposed(*slot, vote(*ballot, value))],
        Fact::Voted { slot, vote: Vote { ballot, value } } => vec![Action::Voted(*slot, vote(*ballot, value))],
        Fact::VotedAll { ballot, from, values } => {
            from.and_later().zip(values).map(|(slot, value)| Action::Voted(slot, vote(*ballot, value))).collect()
        }
        Fact::Learned { slot, value } => vec![Action::Learned(*slot, value.to_string())],
        Fact::Installed { upto } => vec![Action::Installed(*upto)],
        Fact::Answered { read } => vec![Action::ServedRead(*read)],
        Fact::Opened { .. } | Fact::All(_) | Fact::Depends { .. } | Fact::Executed { .. } => Vec::new(),
    }
}

/// Converts the state of `world` to text, so that the rest of the explanation is compiled once for all protocols. The
/// last choice produced the `events` from `choice_start` on.
fn gather<'a, P: Scriptable>(
    world: &World<P>,
    events: &'a [Event],
    choice_start: usize,
    invariant: Invariant,
) -> Evidence<'a> {
    let history = world.history();
    let tallies = history.votes().iter().map(|(slot, vote, voters)| Tally {
        slot: *slot,
        vote: Vote { ballot: vote.ballot, value: vote.value.to_string() },
        voters: *voters,
        is_chosen: history.is_quorum(*slot, vote.ballot, *voters, &world.setting().quorums),
        is_valid: history.wanted().contains(&vote.value),
    });
    let culprit = invariant.violators(history).iter().next();
    let mut culprit_events = events.iter().rev().filter(|event| Some(event.node) == culprit);

    Evidence {
        events,
        choice_start,
        tallies: tallies.collect(),
        culprit,
        missing_from_disk: culprit_events.find_map(|event| Some((event, missing_from_disk(world, event)?))),
        lacks_settled_slots: culprit.is_some_and(|node| lacks_settled_slots(world, node, events)),
        unordered: history.unordered(),
        two_results: history.two_answers().map(|(slot, results)| (slot, results.map(str::to_owned))),
        vocabulary: vocabulary::<P>(events),
        promises_each_slot: P::PROMISES_EACH_SLOT,
    }
}

/// Returns what a restart wouldn't now restore of the promise or vote in `event`. Other events need nothing from the
/// disk.
fn missing_from_disk<P: Scriptable>(world: &World<P>, event: &Event) -> Option<Missing> {
    let (slot, ballot) = event.commitment()?;
    let disk = world.disk(event.node).memory_of(slot, slot);
    let history = world.history();

    let is_vote = matches!(event.action, Action::Voted(..));
    if is_vote && !history.keeps_vote(&disk, slot, ballot) {
        Some(Missing::Vote)
    } else if history.keeps_promise(&disk, slot, ballot) {
        None
    } else if is_vote {
        Some(Missing::ImpliedPromise(ballot))
    } else {
        Some(Missing::Promise(ballot))
    }
}

fn lacks_settled_slots<P: Scriptable>(world: &World<P>, node: NodeId, events: &[Event]) -> bool {
    let end = events.iter().rev().filter(|event| event.node == node).find_map(Event::settled_below);
    // In Raft, a vote covers all earlier entries.
    !P::GIVES_UP_VOTES && end.is_some_and(|end| world.disk(node).memory_of(end, end).from < end)
}

fn vocabulary<P: Scriptable>(events: &[Event]) -> Vocabulary {
    // CASPaxos also gives up votes, but only Raft's terms are ballots that belong to no node.
    let has_terms = events.iter().filter_map(Event::commitment).all(|(_, ballot)| ballot.node == NodeId(0));

    if P::HAS_OWNERS {
        Vocabulary::Egalitarian
    } else if P::GIVES_UP_VOTES && has_terms {
        Vocabulary::Raft
    } else {
        Vocabulary::Paxos
    }
}
