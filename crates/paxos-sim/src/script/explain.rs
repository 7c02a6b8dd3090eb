//! Explains a failing run in one sentence, by naming the votes and proposals that violate an invariant.
//!
//! The run is replayed up to the first choice that violates the invariant. Later steps are left out, because they can
//! hide the violation: a value that was learned too early may still be chosen afterwards.

mod evidence;

use std::cell::RefCell;

use paxos_messages::{Fact, Memory, Vote};
use paxos_process::NodeId;

use self::evidence::{Action, Ballots, Event, Evidence, Tally};
use super::{Script, replay::execute};
use crate::{Happening, Invariant, Scriptable, World, panics};

impl Script {
    /// Replays the script in `world` and says which votes or proposals violate `invariant`. If there is no such
    /// violation, for example because the run ends in a panic, it lists the last votes instead.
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
                explanation = Some(gather(world, &events, choice_start, Some(invariant)).explain(invariant));
            }
            choice_start = events.len();
        };

        for instruction in self.lines.iter().filter_map(|line| line.instruction.as_ref()) {
            let result = panics::catch(|| execute(instruction, &mut world, &mut record_event, &mut check));
            if !matches!(result, Ok(Ok(()))) {
                break;
            }
        }
        explanation.unwrap_or_else(|| gather(&world, &events.borrow(), 0, None).last_votes())
    }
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
    invariant: Option<Invariant>,
) -> Evidence<'a> {
    let history = world.history();
    let tallies = history.votes().iter().map(|(slot, vote, voters)| Tally {
        slot: *slot,
        vote: Vote { ballot: vote.ballot, value: vote.value.to_string() },
        voters: *voters,
        is_chosen: history.is_quorum(*slot, vote.ballot, *voters, &world.setting().quorums),
        is_valid: history.wanted().contains(&vote.value),
    });
    let culprit = invariant.and_then(|invariant| invariant.violators(history).iter().next());

    Evidence {
        events,
        choice_start,
        tallies: tallies.collect(),
        culprit: culprit.map(|node| (node, ballots_on_disk(world, node))),
        unordered: history.unordered(),
        two_results: history.two_answers().map(|(slot, results)| (slot, results.map(str::to_owned))),
        slots_have_owners: P::HAS_OWNERS,
        promises_each_slot: P::PROMISES_EACH_SLOT,
    }
}

fn ballots_on_disk<P: Scriptable>(world: &World<P>, node: NodeId) -> Ballots {
    let Memory { promised, promises, from, votes } = world.disk(node).memory();
    let votes = votes.into_iter().map(|(slot, vote)| (slot, Vote { ballot: vote.ballot, value: () })).collect();
    Memory { promised, promises, from, votes }
}
