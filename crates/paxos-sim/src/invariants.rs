//! The safety properties that must hold in every state, and the code that checks them against a run's [`History`]. The
//! simulator, model checker, scripts, examples and documentation all use these names.
//!
//! - The first three are the requirements of consensus (*Paxos Made Simple*, §2.1).
//! - `LogsArePrefixes` and `FreshReads` are requirements of a replicated log.
//! - `Visibility` and `SameOrder` are requirements of Egalitarian Paxos, which has no log.
//! - The others are lemmas from the safety proof of Paxos (§2.2). A lemma can fail before the requirement that it
//!   protects does, and its name tells you which rule was broken.

mod history;
mod voters;

use std::{fmt, str::FromStr};

use paxos_messages::{Ballot, Slot, Vote};
use paxos_process::{NodeSet, Value};
use paxos_quorums::Quorums;

use history::{HistoryView, filter_by_slot};

pub(crate) use history::DeliveredPrefix;
pub use history::History;
pub(crate) use voters::Voters;

// ANCHOR: invariant
/// A property that all messages and outputs in a run must satisfy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Invariant {
    /// Two different values are never chosen in one slot. This checks the votes, not the values that learners have
    /// received: a second chosen value is an error even if no node has noticed it yet.
    Agreement,
    /// Every chosen value was proposed by an application, or needs no proposal, such as a no-op.
    Validity,
    /// A node only learns a value that is chosen.
    OnlyChosenIsLearned,
    /// An acceptor never promises a ballot, or votes in one, that is lower than an earlier promise or vote.
    PromisesOnlyGrow,
    /// In each slot and ballot, only one value is proposed and voted for. The fast ballot of Fast Paxos can have
    /// several values, but each acceptor votes for only one of them.
    OneValuePerBallot,
    /// After a value is chosen, every proposal in a higher ballot has this value (P2b of the paper).
    ChosenStaysChosen,
    /// When an acceptor sends a promise or a vote, the record is already on its disk, and it survives every restart.
    /// A vote to let the old voters stop also requires the values of their slots to be on that disk.
    DurableBeforeVote,
    /// Every node delivers the slots to its application in order and without gaps. A snapshot replaces all slots below
    /// it. No extra rule is needed to make two nodes deliver the same value in a slot: only chosen values are
    /// delivered, and only one value is chosen.
    LogsArePrefixes,
    /// The response to a read reflects everything that any application had received when the read was requested, so
    /// whatever a client has seen is visible to every later read.
    FreshReads,
    /// If two committed commands conflict, at least one depends on the other.
    Visibility,
    /// All nodes execute conflicting commands in the same order, so each command has the same result on every node.
    SameOrder,
}
// ANCHOR_END: invariant

impl Invariant {
    /// All invariants: the requirements of consensus, then the lemmas of its proof, then the requirements of a log and
    /// of Egalitarian Paxos.
    pub const ALL: [Self; 11] = [
        Self::Agreement,
        Self::Validity,
        Self::OnlyChosenIsLearned,
        Self::PromisesOnlyGrow,
        Self::OneValuePerBallot,
        Self::ChosenStaysChosen,
        Self::DurableBeforeVote,
        Self::LogsArePrefixes,
        Self::FreshReads,
        Self::Visibility,
        Self::SameOrder,
    ];

    /// The three requirements of consensus, which applications rely on.
    pub const CONSENSUS: [Self; 3] = [Self::Agreement, Self::Validity, Self::OnlyChosenIsLearned];

    /// Returns the name that scripts, reports and documentation use for this invariant.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Agreement => "Agreement",
            Self::Validity => "Validity",
            Self::OnlyChosenIsLearned => "OnlyChosenIsLearned",
            Self::PromisesOnlyGrow => "PromisesOnlyGrow",
            Self::OneValuePerBallot => "OneValuePerBallot",
            Self::ChosenStaysChosen => "ChosenStaysChosen",
            Self::DurableBeforeVote => "DurableBeforeVote",
            Self::LogsArePrefixes => "LogsArePrefixes",
            Self::FreshReads => "FreshReads",
            Self::Visibility => "Visibility",
            Self::SameOrder => "SameOrder",
        }
    }

    /// Says what this invariant requires, as a clause for use in a message.
    #[must_use]
    pub const fn requirement(self) -> &'static str {
        match self {
            Self::Agreement => "at most one value is chosen (in a log, one per slot)",
            Self::Validity => "every chosen value is one that a client asked for, or a no-op",
            Self::OnlyChosenIsLearned => "a node learns a value only after that value is chosen",
            Self::PromisesOnlyGrow => "an acceptor never promises or votes in a lower ballot than it has before",
            Self::OneValuePerBallot => "only one value is proposed and voted for in a ballot (in a log, per slot)",
            Self::ChosenStaysChosen => "once a value is chosen, every higher ballot proposes that value",
            Self::DurableBeforeVote => "a promise or vote is on disk before it is sent, and survives every restart",
            Self::LogsArePrefixes => "every node delivers the slots in order and without gaps",
            Self::FreshReads => "a read reflects everything that any node had delivered when it was requested",
            Self::Visibility => "if two committed commands conflict, at least one depends on the other",
            Self::SameOrder => "all nodes execute conflicting commands in the same order",
        }
    }

    /// Returns the nodes that have violated this invariant. The set is empty if the invariant holds, or if its
    /// violations can't be attributed to a single node.
    #[must_use]
    pub const fn violators<V>(self, history: &History<V>) -> NodeSet {
        history.violators[self as usize]
    }

    /// Whether this invariant holds for `history`.
    ///
    /// `quorums` determines which values count as chosen, even if the processes use different quorums. In a log with
    /// membership changes, the chosen changes determine the quorums.
    #[must_use]
    pub fn holds<V: Value>(self, history: &History<V>, quorums: &Quorums) -> bool {
        let all_slots = (Slot(0), Slot(u64::MAX));
        self.holds_in_view(&history.view(Some(all_slots)), quorums)
    }

    /// Whether this invariant holds for the slots in `view`, and for the facts that aren't tied to a slot.
    ///
    /// After new messages are sent, only the slots that they affect need to be checked. `Visibility` compares those
    /// slots with all the others.
    #[inline]
    pub(crate) fn holds_in_view<V: Value>(self, view: &HistoryView<'_, V>, quorums: &Quorums) -> bool {
        self.violators(view.history).is_empty()
            && view.range.is_none_or(|range| self.holds_in_slots(range, view, quorums))
    }

    /// Checks this invariant in the inclusive `range` of slots, which `view` covers.
    fn holds_in_slots<V: Value>(self, range: (Slot, Slot), view: &HistoryView<'_, V>, quorums: &Quorums) -> bool {
        let HistoryView { history, proposals, votes, learned, .. } = *view;
        match self {
            Self::Agreement => {
                // Chosen values are sorted by slot, so it is enough to compare neighbours.
                let all_chosen = || chosen_values(history, votes, quorums);
                let mut pairs = all_chosen().zip(all_chosen().skip(1));
                let has_one_value_per_slot = pairs
                    .all(|((slot, _, value), (next_slot, _, next_value))| slot != next_slot || value == next_value);

                // In Egalitarian Paxos, each slot has an owner. Its commit is a decision in itself, even if it
                // miscounted the votes, so the learned values and their dependencies must agree too.
                let learned_values_agree =
                    || learned.array_windows().all(|[(slot, _), (next_slot, _)]| slot != next_slot);
                has_one_value_per_slot
                    && (!history.voters.slots_have_owners || learned_values_agree())
                    && history.graph.has_unique_commits(range)
            }
            Self::Validity => chosen_values(history, votes, quorums)
                .all(|(_, _, value)| history.valid_values.binary_search(value).is_ok()),
            Self::OnlyChosenIsLearned => learned.iter().all(|(slot, value)| {
                let slot_votes = filter_by_slot(votes, (*slot, *slot), |(slot, ..)| *slot);
                chosen_values(history, slot_votes, quorums).any(|(_, _, chosen_value)| chosen_value == value)
            }),
            Self::OneValuePerBallot => {
                // Both lists are sorted by slot and ballot, so the values of one ballot are adjacent.
                let has_unique_proposals =
                    proposals.array_windows().all(|[(slot, ballot, _), (next_slot, next_ballot, _)]| {
                        (slot, ballot) != (next_slot, next_ballot) || *ballot == Ballot::FAST
                    });
                let mut votes_by_ballot = votes.chunk_by(|(slot, vote, _), (next_slot, next_vote, _)| {
                    (slot, vote.ballot) == (next_slot, next_vote.ballot)
                });
                let is_legal = |ballot_votes: &[(Slot, Vote<V>, NodeSet)]| {
                    let (_, first_vote, _) = &ballot_votes[0];
                    ballot_votes.len() == 1 || (first_vote.ballot == Ballot::FAST && have_disjoint_voters(ballot_votes))
                };
                has_unique_proposals && votes_by_ballot.all(is_legal)
            }
            Self::ChosenStaysChosen => {
                // If a value is chosen again in a higher ballot, the check for the lower ballot already covers it.
                let mut previous_chosen = None;
                chosen_values(history, votes, quorums).all(|(slot, ballot, value)| {
                    let is_already_checked = previous_chosen.replace((slot, value)) == Some((slot, value));
                    let slot_proposals = filter_by_slot(proposals, (slot, slot), |(slot, ..)| *slot);
                    let mut later_proposals =
                        slot_proposals.iter().filter(|(_, proposal_ballot, _)| *proposal_ballot > ballot);
                    is_already_checked || later_proposals.all(|(_, _, proposed)| proposed == value)
                })
            }
            Self::Visibility => history.graph.find_unordered_pair(range).is_none(),
            Self::SameOrder => history.graph.find_divergent_results(range).is_none(),
            // These are checked as events happen, and any violation is recorded in `History::violators`.
            Self::PromisesOnlyGrow | Self::DurableBeforeVote | Self::LogsArePrefixes | Self::FreshReads => true,
        }
    }
}

/// Whether no acceptor has voted for more than one of these values.
fn have_disjoint_voters<V>(votes: &[(Slot, Vote<V>, NodeSet)]) -> bool {
    let all_voters = votes.iter().fold(NodeSet::EMPTY, |union, (_, _, voters)| union.union(*voters));
    all_voters.len() == votes.iter().map(|(_, _, voters)| voters.len()).sum::<usize>()
}

/// Returns the values that `votes` have chosen, with their slots and ballots. A value appears once for each ballot that
/// chose it.
fn chosen_values<'a, V: Value>(
    history: &'a History<V>,
    votes: &'a [(Slot, Vote<V>, NodeSet)],
    quorums: &'a Quorums,
) -> impl Iterator<Item = (Slot, Ballot, &'a V)> {
    let is_chosen = |(slot, vote, voters): &&(Slot, Vote<V>, NodeSet)| {
        history.voters.is_quorum(*slot, vote.ballot, *voters, quorums, history.gives_up_votes)
    };
    votes.iter().filter(is_chosen).map(|(slot, vote, _)| (*slot, vote.ballot, &vote.value))
}

impl fmt::Display for Invariant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Invariant {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Self::ALL.into_iter().find(|invariant| invariant.name() == name).ok_or_else(|| {
            let names: Vec<&str> = Self::ALL.iter().map(|invariant| invariant.name()).collect();
            format!("invalid invariant {name:?}: expected one of {}", names.join(", "))
        })
    }
}

#[cfg(test)]
mod tests {
    use paxos_messages::{Fact, Memory, Vote};
    use paxos_process::{NodeId, NodeSet};

    use super::*;

    const fn ballot(round: u64) -> Ballot {
        Ballot { round, node: NodeId(1) }
    }

    fn voted(slot: u64, round: u64, value: char) -> Fact<char> {
        Fact::Voted { slot: Slot(slot), vote: Vote { ballot: ballot(round), value } }
    }

    fn proposed(slot: u64, round: u64, value: char) -> Fact<char> {
        Fact::Proposed { slot: Slot(slot), ballot: ballot(round), value, quorum: NodeSet::EMPTY }
    }

    const fn learned(slot: u64, value: char) -> Fact<char> {
        Fact::Learned { slot: Slot(slot), value }
    }

    const fn installed(upto: u64) -> Fact<char> {
        Fact::Installed { upto: Slot(upto) }
    }

    const fn promised(first_slot: u64, round: u64) -> Fact<char> {
        Fact::Promised { ballot: ballot(round), from: Slot(first_slot), votes: Vec::new() }
    }

    /// Returns the state of an acceptor that has promised the ballot of `round` (or nothing, if `round` is 0) and knows
    /// that the slots below `chosen_below` are chosen. `votes` holds `(slot, round)` pairs.
    fn acceptor_state(round: u64, chosen_below: u64, votes: &[(u64, u64)]) -> Memory<char> {
        let vote = |(slot, round): &(u64, u64)| (Slot(*slot), Vote { ballot: ballot(*round), value: 'a' });
        let promised = (round > 0).then_some(ballot(round));
        Memory { promised, promises: Vec::new(), from: Slot(chosen_below), votes: votes.iter().map(vote).collect() }
    }

    /// Records the `(node, fact)` pairs in order, and asserts that exactly the `expected` invariants are violated.
    /// Every disk holds a promise and votes in a higher ballot than any of the facts, so `DurableBeforeVote` always
    /// holds.
    #[track_caller]
    fn assert_violations(facts: &[(u8, Fact<char>)], expected: &[Invariant]) {
        let mut history = History::new(vec!['a', 'b', 'c']);
        let mut delivered_by_node = [DeliveredPrefix::EMPTY; 4];

        for (node, fact) in facts {
            if !delivered_by_node[usize::from(*node)].try_advance(fact) {
                history.record_violation(NodeId(*node), Invariant::LogsArePrefixes);
            }
            history.record_fact(NodeId(*node), fact.clone(), &|| acceptor_state(99, 0, &[(0, 99), (1, 99), (2, 99)]));
        }

        assert_eq!(violations(&history), expected, "{facts:?}");
    }

    fn violations(history: &History<char>) -> Vec<Invariant> {
        // Outside the fast ballot, these quorums are majorities.
        let quorums = Quorums::fast(NodeSet::first(3)).unwrap();
        Invariant::ALL.into_iter().filter(|invariant| !invariant.holds(history, &quorums)).collect()
    }

    #[test]
    fn each_invariant_fails_only_when_its_rule_is_broken() {
        use Invariant::*;
        let choosing_votes = [(1, voted(0, 1, 'a')), (2, voted(0, 1, 'a'))];
        let after_choosing_a = |later_facts: &[(u8, Fact<char>)]| [choosing_votes.as_slice(), later_facts].concat();

        // Legal histories.
        assert_violations(&[], &[]);
        assert_violations(&choosing_votes, &[]);
        assert_violations(&after_choosing_a(&[(3, learned(0, 'a'))]), &[]);
        assert_violations(
            &after_choosing_a(&[(3, proposed(0, 2, 'a')), (1, voted(0, 2, 'a')), (3, voted(0, 2, 'a'))]),
            &[],
        );
        // Another slot is a separate decision.
        assert_violations(&after_choosing_a(&[(1, voted(1, 2, 'b')), (2, voted(1, 2, 'b'))]), &[]);
        // A single vote chooses nothing, and no proposal has been recorded.
        assert_violations(&after_choosing_a(&[(1, voted(0, 2, 'b'))]), &[]);

        // Each invariant in turn, along with similar histories that are legal.
        assert_violations(&after_choosing_a(&[(1, voted(0, 2, 'b')), (3, voted(0, 2, 'b'))]), &[Agreement]);
        assert_violations(&[(1, voted(0, 1, 'z')), (2, voted(0, 1, 'z'))], &[Validity]);
        assert_violations(&[(1, voted(0, 1, 'a')), (1, learned(0, 'a'))], &[OnlyChosenIsLearned]);
        assert_violations(&[(1, promised(0, 2)), (1, promised(0, 1))], &[PromisesOnlyGrow]);
        assert_violations(&[(1, voted(0, 2, 'a')), (1, promised(0, 1))], &[PromisesOnlyGrow]);
        assert_violations(&[(1, promised(0, 2)), (1, voted(0, 1, 'a'))], &[PromisesOnlyGrow]);
        assert_violations(&[(1, promised(0, 2)), (2, promised(0, 1)), (1, promised(0, 2))], &[]);
        assert_violations(&[(1, proposed(0, 1, 'a')), (1, proposed(0, 1, 'b'))], &[OneValuePerBallot]);
        assert_violations(&[(1, voted(0, 1, 'a')), (2, voted(0, 1, 'b'))], &[OneValuePerBallot]);
        assert_violations(&[(1, proposed(0, 1, 'a')), (1, proposed(1, 1, 'b'))], &[]); // one ballot, two slots
        assert_violations(&after_choosing_a(&[(3, proposed(0, 2, 'b'))]), &[ChosenStaysChosen]);
    }

    #[test]
    fn a_fast_ballot_allows_several_values_but_needs_a_larger_quorum() {
        use Invariant::*;
        let fast_vote = |node, value| (node, Fact::Voted { slot: Slot(0), vote: Vote { ballot: Ballot::FAST, value } });

        assert_violations(&[fast_vote(1, 'a'), fast_vote(2, 'b'), fast_vote(3, 'c')], &[]);
        assert_violations(&[fast_vote(1, 'a'), fast_vote(2, 'b'), fast_vote(1, 'c')], &[OneValuePerBallot]);

        // Two votes out of three are a majority, but not a fast quorum.
        let two_votes = [fast_vote(1, 'a'), fast_vote(2, 'a')];
        assert_violations(&[two_votes.as_slice(), &[(1, learned(0, 'a'))]].concat(), &[OnlyChosenIsLearned]);
        assert_violations(&[two_votes.as_slice(), &[(1, proposed(0, 1, 'b'))]].concat(), &[]);
        assert_violations(&[two_votes.as_slice(), &[fast_vote(3, 'a'), (1, learned(0, 'a'))]].concat(), &[]);
        assert_violations(
            &[two_votes.as_slice(), &[fast_vote(3, 'a'), (1, proposed(0, 1, 'b'))]].concat(),
            &[ChosenStaysChosen],
        );
    }

    #[test]
    fn logs_must_be_delivered_in_order() {
        use Invariant::*;
        let assert_deliveries = |facts: &[(u8, Fact<char>)], expected: &[Invariant]| {
            let choosing_votes = (0..3).flat_map(|slot| [(1, voted(slot, 1, 'a')), (2, voted(slot, 1, 'a'))]);
            assert_violations(&choosing_votes.chain(facts.iter().cloned()).collect::<Vec<_>>(), expected);
        };
        let deliver = |slot| (1, learned(slot, 'a'));

        assert_deliveries(&[deliver(0), deliver(1), deliver(2)], &[]);
        assert_deliveries(&[deliver(0), deliver(1), deliver(0), deliver(2)], &[]); // redelivery is allowed
        assert_deliveries(&[deliver(0), (2, learned(1, 'a'))], &[LogsArePrefixes]); // each node has its own prefix
        assert_deliveries(&[deliver(1), deliver(0)], &[LogsArePrefixes]);
        assert_deliveries(&[deliver(0), deliver(2)], &[LogsArePrefixes]);
        assert_deliveries(&[(1, installed(2)), deliver(2)], &[]);
        assert_deliveries(&[(1, installed(1)), deliver(2)], &[LogsArePrefixes]);
        assert_deliveries(&[deliver(0), deliver(1), (1, installed(1)), deliver(2)], &[LogsArePrefixes]);
        assert_deliveries(&[deliver(0), (2, learned(0, 'b'))], &[OnlyChosenIsLearned]);
        assert_deliveries(&[deliver(0), (1, learned(1, 'b'))], &[OnlyChosenIsLearned]);
    }

    #[test]
    fn a_read_must_reflect_all_earlier_deliveries() {
        let node = NodeId(2);
        let is_fresh = |history: &History<char>| Invariant::FreshReads.violators(history).is_empty();
        let mut history = History::new(vec!['a']);
        let mut delivered_prefix = DeliveredPrefix::EMPTY;

        // Read 1 is requested before slot 0 is delivered, and read 2 afterwards.
        history.record_read_request(node, 1);
        history.record_fact(NodeId(1), learned(0, 'a'), &|| unreachable!("nothing was promised"));
        history.check_read_response(node, 1, delivered_prefix);
        assert!(is_fresh(&history), "no node had delivered anything when the read was requested");

        history.record_read_request(node, 2);
        let mut stale_history = history.clone();
        stale_history.check_read_response(NodeId(3), 2, delivered_prefix);
        assert!(is_fresh(&stale_history), "node 3 has no such read");
        stale_history.check_read_response(node, 2, delivered_prefix);
        assert!(!Invariant::FreshReads.holds(&stale_history, &Quorums::majority(NodeSet::first(3)).unwrap()));

        assert!(delivered_prefix.try_advance(&learned(0, 'a')));
        history.check_read_response(node, 2, delivered_prefix);
        assert!(is_fresh(&history), "the node has delivered slot 0 too");
        history.check_read_response(node, 2, DeliveredPrefix::EMPTY);
        assert!(is_fresh(&history), "a read is answered once");
    }

    #[test]
    fn checking_a_slot_range_finds_only_the_violations_in_it() {
        let mut history = History::new(vec!['a', 'b']);
        // Two different values are chosen in slot 3, but only one in slot 4.
        for (node, round, value) in [(1, 1, 'a'), (2, 1, 'a'), (2, 2, 'b'), (3, 2, 'b')] {
            history.record_fact(NodeId(node), voted(3, round, value), &|| acceptor_state(9, 9, &[]));
            history.record_fact(NodeId(node), voted(4, round, 'a'), &|| acceptor_state(9, 9, &[]));
        }
        let quorums = Quorums::majority(NodeSet::first(3)).unwrap();

        let is_violated_in =
            |first, last| !Invariant::Agreement.holds_in_view(&history.view(Some((Slot(first), Slot(last)))), &quorums);
        assert_eq!(
            [is_violated_in(0, 2), is_violated_in(3, 3), is_violated_in(4, 9), is_violated_in(0, 9)],
            [false, true, false, true]
        );
        assert!(Invariant::Agreement.holds_in_view(&history.view(None), &quorums), "no message was sent");
        assert_eq!(violations(&history), [Invariant::Agreement]);
    }

    #[test]
    fn promises_and_votes_must_be_durable() {
        let empty = acceptor_state(0, 0, &[]);
        let with_promise = acceptor_state(1, 0, &[]);
        let with_vote = acceptor_state(1, 0, &[(0, 1)]);
        let slot_0_chosen = acceptor_state(1, 1, &[]);

        // Each row holds a fact, the disk when its message is sent, the disk after a restart (if any), and whether
        // `DurableBeforeVote` holds.
        for (fact, disk_at_send, disk_at_restart, is_durable) in [
            (promised(0, 1), &empty, None, false),
            (voted(0, 1, 'a'), &empty, None, false),
            (promised(0, 1), &with_promise, None, true),
            (promised(0, 1), &with_promise, Some(&empty), false),
            // A vote needs its own record. The promise alone isn't enough.
            (voted(0, 1, 'a'), &with_promise, None, false),
            (voted(0, 1, 'a'), &with_vote, Some(&with_vote), true),
            (voted(0, 1, 'a'), &with_vote, Some(&with_promise), false),
            // Once a slot is known to be chosen, the disk may omit its vote as long as it keeps the promise.
            (voted(0, 1, 'a'), &with_vote, Some(&slot_0_chosen), true),
            (voted(0, 1, 'a'), &slot_0_chosen, None, true),
            (voted(1, 1, 'a'), &slot_0_chosen, None, false),
        ] {
            let mut history = History::new(Vec::new());
            history.record_fact(NodeId(1), fact.clone(), &|| disk_at_send.clone());
            if let Some(disk) = disk_at_restart {
                history.check_restart(NodeId(1), disk, &|_| false);
            }

            let expected = if is_durable { vec![] } else { vec![Invariant::DurableBeforeVote] };
            assert_eq!(
                violations(&history),
                expected,
                "{fact:?}, sent with {disk_at_send:?}, restarted with {disk_at_restart:?}"
            );
        }
    }

    /// In a protocol whose leaders can truncate logs, a vote may disappear only after a leader with a higher ballot has
    /// proposed something. A higher promise alone isn't enough.
    #[test]
    fn a_vote_may_be_given_up_only_after_a_newer_leader_proposes() {
        // Each row holds whether the protocol allows giving up votes, a leader's proposal, and the expected violations.
        for (gives_up_votes, proposal, expected) in [
            (true, None, vec![Invariant::DurableBeforeVote]),
            (true, Some(proposed(1, 2, 'a')), vec![]),
            (true, Some(proposed(0, 2, 'a')), vec![]),
            (true, Some(proposed(2, 2, 'a')), vec![]),
            (true, Some(proposed(1, 3, 'a')), vec![Invariant::DurableBeforeVote]),
            (false, Some(proposed(1, 2, 'a')), vec![Invariant::DurableBeforeVote]),
        ] {
            let mut history = History::new(vec!['a']);
            history.gives_up_votes = gives_up_votes;
            history.record_fact(NodeId(1), voted(1, 1, 'a'), &|| acceptor_state(1, 0, &[(1, 1)]));
            if let Some(fact) = proposal {
                history.record_fact(NodeId(2), fact, &|| unreachable!("a proposal promises nothing"));
            }

            // The node restarts with a promise for round 2, but without its vote.
            history.check_restart(NodeId(1), &acceptor_state(2, 0, &[]), &|_| false);
            assert_eq!(violations(&history), expected);
        }
    }

    /// With per-slot promises, an acceptor may promise a lower ballot in a different slot. It may also forget its
    /// promise for a slot that it knows to be chosen.
    #[test]
    fn per_slot_promises_are_checked_separately() {
        let promises = vec![(Slot(0), ballot(2)), (Slot(1), ballot(1))];
        let per_slot_disk = Memory { promises, ..acceptor_state(0, 0, &[]) };
        let mut history = History::new(Vec::new());
        history.promises_each_slot = true;
        history.record_fact(NodeId(1), promised(0, 2), &|| per_slot_disk.clone());

        for (slot, is_violated) in [(0, true), (1, false)] {
            let mut with_lower_promise = history.clone();
            with_lower_promise.record_fact(NodeId(1), promised(slot, 1), &|| per_slot_disk.clone());
            assert_eq!(violations(&with_lower_promise), is_violated.then_some(Invariant::PromisesOnlyGrow).as_slice());

            let mut after_restart = history.clone();
            after_restart.check_restart(NodeId(1), &acceptor_state(0, slot, &[]), &|_| false);
            assert_eq!(violations(&after_restart), is_violated.then_some(Invariant::DurableBeforeVote).as_slice());
        }
    }
}
