//! The properties that must always hold. Simulator, checker, scripts, examples and documentation use these names.
//!
//! - The first three are the requirements of consensus (*Paxos Made Simple*, §2.1).
//! - `LogsArePrefixes` and `FreshReads` are requirements of a log.
//! - `Visibility` and `SameOrder` are requirements of Egalitarian Paxos, which has no log.
//! - The others are steps of the proof that Paxos is safe (§2.2). Each can fail before the requirement that it
//!   protects. Its name says which rule was broken.

mod history;
mod voters;

use std::{fmt, str::FromStr};

use paxos_messages::{Ballot, Slot, Vote};
use paxos_process::{NodeSet, Value};
use paxos_quorums::Quorums;

use history::{HistoryPart, slots};

pub(crate) use history::Delivered;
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
    /// All invariants: first those of consensus, then the steps of its proof, then those of a log and of dependencies.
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

    /// The requirements of consensus, on which applications rely.
    pub const CONSENSUS: [Self; 3] = [Self::Agreement, Self::Validity, Self::OnlyChosenIsLearned];

    /// The name in scripts, reports and documentation.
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

    /// The nodes that have violated the invariant. Empty if it holds, or if it is not about a single node.
    #[must_use]
    pub const fn violators<V>(self, history: &History<V>) -> NodeSet {
        history.violators[self as usize]
    }

    /// Whether the invariant holds for `history`. `quorums` decides which values are chosen, even if the processes use
    /// other quorums. If the members of a log can change, the chosen changes decide.
    #[must_use]
    pub fn holds<V: Value>(self, history: &History<V>, quorums: &Quorums) -> bool {
        self.holds_for(&history.part_of(Some((Slot(0), Slot(u64::MAX)))), quorums)
    }

    /// Whether the invariant holds in some slots, and for facts that do not concern a slot. After new messages,
    /// it is enough to check the slots that they concern. `Visibility` compares these with all others.
    #[inline]
    pub(crate) fn holds_for<V: Value>(self, part: &HistoryPart<'_, V>, quorums: &Quorums) -> bool {
        self.violators(part.history).is_empty() && part.range.is_none_or(|range| self.holds_in(range, part, quorums))
    }

    fn holds_in<V: Value>(self, range: (Slot, Slot), part: &HistoryPart<'_, V>, quorums: &Quorums) -> bool {
        let HistoryPart { history, proposals, votes, learned, .. } = *part;
        match self {
            Self::Agreement => {
                // The chosen values are in slot order. If each value equals the next value of the same slot, all values
                // of a slot are equal.
                let all = || chosen(history, votes, quorums);
                all().zip(all().skip(1)).all(|(one, next)| one.0 != next.0 || one.2 == next.2)
                    // The commit of an owner is itself a decision, even if it has counted wrongly.
                    && (!history.voters.have_owners || learned.windows(2).all(|two| two[0].0 != two[1].0))
                    && history.graph.agrees(range)
            }
            Self::Validity => {
                chosen(history, votes, quorums).all(|(_, _, value)| history.wanted.binary_search(value).is_ok())
            }
            Self::OnlyChosenIsLearned => learned.iter().all(|(slot, value)| {
                let there = slots(votes, (*slot, *slot), |(slot, ..)| *slot);
                chosen(history, there, quorums).any(|(_, _, chosen)| chosen == value)
            }),
            Self::OneValuePerBallot => {
                // Both lists are sorted by slot and ballot, so the values of one ballot are next to each other.
                proposals.windows(2).all(|two| (two[0].0, two[0].1) != (two[1].0, two[1].1) || two[0].1 == Ballot::FAST)
                    && votes
                        .chunk_by(|one, next| (one.0, one.1.ballot) == (next.0, next.1.ballot))
                        .all(|votes| votes.len() == 1 || votes[0].1.ballot == Ballot::FAST && is_one_each(votes))
            }
            Self::ChosenStaysChosen => {
                // A value that is chosen again in a higher ballot was already checked with the lower one.
                let mut last = None;
                chosen(history, votes, quorums).all(|(slot, ballot, value)| {
                    let there = slots(proposals, (slot, slot), |(slot, ..)| *slot);
                    let mut higher = there.iter().filter(|(_, other, _)| ballot < *other);
                    last.replace((slot, value)) == Some((slot, value))
                        || higher.all(|(_, _, proposed)| proposed == value)
                })
            }
            Self::Visibility => history.graph.unordered(range).is_none(),
            Self::SameOrder => history.graph.two_answers(range).is_none(),
            Self::PromisesOnlyGrow | Self::DurableBeforeVote | Self::LogsArePrefixes | Self::FreshReads => true, // only nodes violate them
        }
    }
}

/// Whether no acceptor has voted for more than one of these values.
fn is_one_each<V>(votes: &[(Slot, Vote<V>, NodeSet)]) -> bool {
    let all = votes.iter().fold(NodeSet::EMPTY, |all, (_, _, voters)| all.union(*voters));
    all.len() == votes.iter().map(|(_, _, voters)| voters.len()).sum::<usize>()
}

/// The values that these votes have chosen, each with its slot and its ballot. A value can be chosen in several
/// ballots.
fn chosen<'a, V: Value>(
    history: &'a History<V>,
    votes: &'a [(Slot, Vote<V>, NodeSet)],
    quorums: &'a Quorums,
) -> impl Iterator<Item = (Slot, Ballot, &'a V)> {
    let is_chosen = |(slot, vote, nodes): &&(Slot, Vote<V>, NodeSet)| {
        history.voters.choose(*slot, vote.ballot, *nodes, quorums, history.gives_up_votes)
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

    const fn promised(slot: u64, round: u64) -> Fact<char> {
        Fact::Promised { ballot: ballot(round), from: Slot(slot), votes: Vec::new() }
    }

    /// The state of an acceptor that has promised the ballot of `round`, or none if this is 0, and knows that the slots
    /// below `from` are chosen. Each vote is a slot and a round.
    fn disk(round: u64, from: u64, votes: &[(u64, u64)]) -> Memory<char> {
        let vote = |(slot, round): &(u64, u64)| (Slot(*slot), Vote { ballot: ballot(*round), value: 'a' });
        let promised = Some(ballot(round)).filter(|_| 0 < round);
        Memory { promised, promises: Vec::new(), from: Slot(from), votes: votes.iter().map(vote).collect() }
    }

    /// Checks which invariants fail when these nodes make these facts true, in this order. Every disk contains a
    /// promise and votes in a higher ballot than all facts, so `DurableBeforeVote` always holds.
    #[track_caller]
    fn check(facts: &[(u8, Fact<char>)], expected: &[Invariant]) {
        let mut history = History::new(vec!['a', 'b', 'c']);
        let mut delivered = [Delivered::NOTHING; 4];
        for (node, fact) in facts {
            if !delivered[usize::from(*node)].add(fact) {
                history.accuse(NodeId(*node), Invariant::LogsArePrefixes);
            }
            history.note(NodeId(*node), fact.clone(), &|| disk(99, 0, &[(0, 99), (1, 99), (2, 99)]));
        }
        assert_eq!(failed(&history), expected, "{facts:?}");
    }

    fn failed(history: &History<char>) -> Vec<Invariant> {
        // In ballots that are not fast, these quorums are majorities.
        let quorums = Quorums::fast(NodeSet::first(3)).unwrap();
        Invariant::ALL.into_iter().filter(|invariant| !invariant.holds(history, &quorums)).collect()
    }

    #[test]
    fn each_invariant_fails_only_when_its_rule_is_broken() {
        use Invariant::*;
        let chosen = [(1, voted(0, 1, 'a')), (2, voted(0, 1, 'a'))];
        let after = |more: &[(u8, Fact<char>)]| [chosen.as_slice(), more].concat();

        check(&[], &[]);
        check(&chosen, &[]);
        check(&after(&[(3, learned(0, 'a'))]), &[]);
        check(&after(&[(3, proposed(0, 2, 'a')), (1, voted(0, 2, 'a')), (3, voted(0, 2, 'a'))]), &[]);
        check(&after(&[(1, voted(1, 2, 'b')), (2, voted(1, 2, 'b'))]), &[]); // another slot is a separate decision
        check(&after(&[(1, voted(0, 2, 'b'))]), &[]); // one vote chooses nothing, and no proposal is recorded

        check(&after(&[(1, voted(0, 2, 'b')), (3, voted(0, 2, 'b'))]), &[Agreement]);
        check(&[(1, voted(0, 1, 'z')), (2, voted(0, 1, 'z'))], &[Validity]);
        check(&[(1, voted(0, 1, 'a')), (1, learned(0, 'a'))], &[OnlyChosenIsLearned]);
        check(&[(1, promised(0, 2)), (1, promised(0, 1))], &[PromisesOnlyGrow]);
        check(&[(1, voted(0, 2, 'a')), (1, promised(0, 1))], &[PromisesOnlyGrow]);
        check(&[(1, promised(0, 2)), (1, voted(0, 1, 'a'))], &[PromisesOnlyGrow]);
        check(&[(1, promised(0, 2)), (2, promised(0, 1)), (1, promised(0, 2))], &[]);
        check(&[(1, proposed(0, 1, 'a')), (1, proposed(0, 1, 'b'))], &[OneValuePerBallot]);
        check(&[(1, voted(0, 1, 'a')), (2, voted(0, 1, 'b'))], &[OneValuePerBallot]);
        check(&[(1, proposed(0, 1, 'a')), (1, proposed(1, 1, 'b'))], &[]); // one ballot, two slots
        check(&after(&[(3, proposed(0, 2, 'b'))]), &[ChosenStaysChosen]);
    }

    #[test]
    fn a_fast_ballot_may_have_several_values_and_takes_more_votes() {
        use Invariant::*;
        let fast = |node, value| (node, Fact::Voted { slot: Slot(0), vote: Vote { ballot: Ballot::FAST, value } });
        check(&[fast(1, 'a'), fast(2, 'b'), fast(3, 'c')], &[]);
        check(&[fast(1, 'a'), fast(2, 'b'), fast(1, 'c')], &[OneValuePerBallot]);
        let two = [fast(1, 'a'), fast(2, 'a')];
        check(&[two.as_slice(), &[(1, learned(0, 'a'))]].concat(), &[OnlyChosenIsLearned]);
        check(&[two.as_slice(), &[(1, proposed(0, 1, 'b'))]].concat(), &[]);
        check(&[two.as_slice(), &[fast(3, 'a'), (1, learned(0, 'a'))]].concat(), &[]);
        check(&[two.as_slice(), &[fast(3, 'a'), (1, proposed(0, 1, 'b'))]].concat(), &[ChosenStaysChosen]);
    }

    #[test]
    fn logs_are_delivered_in_order() {
        use Invariant::*;
        let delivering = |facts: &[(u8, Fact<char>)], expected: &[Invariant]| {
            let chosen = (0..3).flat_map(|slot| [(1, voted(slot, 1, 'a')), (2, voted(slot, 1, 'a'))]);
            check(&chosen.chain(facts.iter().cloned()).collect::<Vec<_>>(), expected);
        };
        let a = |slot| (1, learned(slot, 'a'));
        delivering(&[a(0), a(1), a(2)], &[]);
        delivering(&[a(0), a(1), a(0), a(2)], &[]); // delivered again
        delivering(&[a(0), (2, learned(1, 'a'))], &[LogsArePrefixes]); // deliveries of another node do not count
        delivering(&[a(1), a(0)], &[LogsArePrefixes]);
        delivering(&[a(0), a(2)], &[LogsArePrefixes]);
        delivering(&[(1, installed(2)), a(2)], &[]);
        delivering(&[(1, installed(1)), a(2)], &[LogsArePrefixes]);
        delivering(&[a(0), a(1), (1, installed(1)), a(2)], &[LogsArePrefixes]);
        delivering(&[a(0), (2, learned(0, 'b'))], &[OnlyChosenIsLearned]);
        delivering(&[a(0), (1, learned(1, 'b'))], &[OnlyChosenIsLearned]);
    }

    #[test]
    fn a_read_includes_all_earlier_deliveries() {
        let node = NodeId(2);
        let is_fresh = |history: &History<char>| Invariant::FreshReads.violators(history).is_empty();
        let mut history = History::new(vec!['a']);
        let mut delivered = Delivered::NOTHING;
        history.read(node, 1);
        history.note(NodeId(1), learned(0, 'a'), &|| unreachable!("nothing was promised"));
        history.answered(node, 1, delivered);
        assert!(is_fresh(&history), "no node had delivered anything when the read was requested");
        history.read(node, 2);
        let mut late = history.clone();
        late.answered(NodeId(3), 2, delivered);
        assert!(is_fresh(&late), "node 3 has no such read");
        late.answered(node, 2, delivered);
        assert!(!Invariant::FreshReads.holds(&late, &Quorums::majority(NodeSet::first(3)).unwrap()));
        assert!(delivered.add(&learned(0, 'a')));
        history.answered(node, 2, delivered);
        assert!(is_fresh(&history), "the node has delivered slot 0 too");
        history.answered(node, 2, Delivered::NOTHING);
        assert!(is_fresh(&history), "a read is answered once");
    }

    #[test]
    fn a_check_of_some_slots_gives_the_same_result() {
        let mut history = History::new(vec!['a', 'b']);
        for (node, round, value) in [(1, 1, 'a'), (2, 1, 'a'), (2, 2, 'b'), (3, 2, 'b')] {
            history.note(NodeId(node), voted(3, round, value), &|| disk(9, 9, &[]));
            history.note(NodeId(node), voted(4, round, 'a'), &|| disk(9, 9, &[]));
        }
        let quorums = Quorums::majority(NodeSet::first(3)).unwrap();
        let fails =
            |first, last| !Invariant::Agreement.holds_for(&history.part_of(Some((Slot(first), Slot(last)))), &quorums);
        assert_eq!([fails(0, 2), fails(3, 3), fails(4, 9), fails(0, 9)], [false, true, false, true]);
        assert!(Invariant::Agreement.holds_for(&history.part_of(None), &quorums), "no message was sent");
        assert_eq!(failed(&history), [Invariant::Agreement]);
    }

    #[test]
    fn promises_and_votes_must_be_on_the_disk() {
        let [empty, promise, settled] = [disk(0, 0, &[]), disk(1, 0, &[]), disk(1, 1, &[])];
        let vote = disk(1, 0, &[(0, 1)]);
        // Each row: a message, the disk when it is sent, the disk after a restart, and whether both disks are
        // sufficient.
        for (fact, sent, restarted, is_durable) in [
            (promised(0, 1), &empty, None, false),
            (voted(0, 1, 'a'), &empty, None, false),
            (promised(0, 1), &promise, None, true),
            (promised(0, 1), &promise, Some(&empty), false),
            // After a vote, the disk must contain the vote itself, and not only the promise.
            (voted(0, 1, 'a'), &promise, None, false),
            (voted(0, 1, 'a'), &vote, Some(&vote), true),
            (voted(0, 1, 'a'), &vote, Some(&promise), false),
            // A vote may be missing if the slot is known to be chosen, but the promise may not.
            (voted(0, 1, 'a'), &vote, Some(&settled), true),
            (voted(0, 1, 'a'), &settled, None, true),
            (voted(1, 1, 'a'), &settled, None, false),
        ] {
            let mut history = History::new(Vec::new());
            history.note(NodeId(1), fact.clone(), &|| sent.clone());
            restarted.into_iter().for_each(|disk| history.restarted(NodeId(1), disk, &|_| false));
            let expected = if is_durable { vec![] } else { vec![Invariant::DurableBeforeVote] };
            assert_eq!(failed(&history), expected, "{fact:?}, sent with {sent:?}, restarted with {restarted:?}");
        }
    }

    /// If a leader can truncate logs, a vote may be missing only after a leader with a higher ballot has proposed
    /// something. A higher promise alone is not enough.
    #[test]
    fn a_vote_is_given_up_only_for_a_proposal_of_a_leader() {
        for (gives_up_votes, leads, expected) in [
            (true, None, vec![Invariant::DurableBeforeVote]),
            (true, Some(proposed(1, 2, 'a')), vec![]),
            (true, Some(proposed(0, 2, 'a')), vec![]),
            (true, Some(proposed(2, 2, 'a')), vec![]),
            (true, Some(proposed(1, 3, 'a')), vec![Invariant::DurableBeforeVote]),
            (false, Some(proposed(1, 2, 'a')), vec![Invariant::DurableBeforeVote]),
        ] {
            let mut history = History::new(vec!['a']);
            history.gives_up_votes = gives_up_votes;
            history.note(NodeId(1), voted(1, 1, 'a'), &|| disk(1, 0, &[(1, 1)]));
            leads
                .into_iter()
                .for_each(|fact| history.note(NodeId(2), fact, &|| unreachable!("a proposal promises nothing")));
            history.restarted(NodeId(1), &disk(2, 0, &[]), &|_| false);
            assert_eq!(failed(&history), expected);
        }
    }

    /// If promises are valid for one slot only, a lower promise in another slot is allowed. In a slot that is known to
    /// be chosen, the promise may be missing.
    #[test]
    fn a_promise_may_be_for_one_slot() {
        let promises = vec![(Slot(0), ballot(2)), (Slot(1), ballot(1))];
        let each = Memory { promises, ..disk(0, 0, &[]) };
        let mut before = History::new(Vec::new());
        before.promises_each_slot = true;
        before.note(NodeId(1), promised(0, 2), &|| each.clone());
        for (slot, is_broken) in [(0, true), (1, false)] {
            let (mut lower, mut restarted) = (before.clone(), before.clone());
            lower.note(NodeId(1), promised(slot, 1), &|| each.clone());
            assert_eq!(failed(&lower), is_broken.then_some(Invariant::PromisesOnlyGrow).as_slice());
            restarted.restarted(NodeId(1), &disk(0, slot, &[]), &|_| false);
            assert_eq!(failed(&restarted), is_broken.then_some(Invariant::DurableBeforeVote).as_slice());
        }
    }
}
