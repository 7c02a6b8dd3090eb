//! The six fixes, in the order in which a student would discover them.

/// A rule of Paxos that the sketch lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Each proposal number belongs to one proposer. With plain counters, all proposers would use the same numbers.
    UniqueNumbers,
    /// A value is chosen, and may be learned, once a quorum has voted for it under the same proposal number.
    QuorumLearns,
    /// A proposer contacts a quorum before it proposes. Each node that replies promises to refuse all lower numbers.
    PromiseAndRefuse,
    /// The replies report earlier votes, and the proposer adopts the value of the highest-numbered vote in place of its
    /// own.
    AdoptTheHighest,
    /// A vote is also a promise: it raises the promise of the node that votes.
    VotesRaiseThePromise,
    /// A proposal number, promise or vote must be on disk before it is sent.
    StableBeforeSaid,
}

impl Rule {
    pub(crate) const ALL: [Self; 6] = [
        Self::UniqueNumbers,
        Self::QuorumLearns,
        Self::PromiseAndRefuse,
        Self::AdoptTheHighest,
        Self::VotesRaiseThePromise,
        Self::StableBeforeSaid,
    ];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::UniqueNumbers => "use unique proposal numbers",
            Self::QuorumLearns => "learn from a quorum of votes",
            Self::PromiseAndRefuse => "promise and refuse",
            Self::AdoptTheHighest => "adopt the highest vote",
            Self::VotesRaiseThePromise => "votes raise the promise",
            Self::StableBeforeSaid => "sync before sending",
        }
    }
}

/// The rules that a node of the sketch follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Rules([bool; Rule::ALL.len()]);

impl Rules {
    /// The sketch after the first `repairs` fixes: 0 gives the article's version, and 6 gives Paxos.
    pub(crate) fn repaired(repairs: usize) -> Self {
        Self(std::array::from_fn(|position| position < repairs))
    }

    /// All rules of Paxos except one.
    pub(crate) fn all_but(rule: Rule) -> Self {
        let mut rules = Self::repaired(Rule::ALL.len());
        rules.0[rule as usize] = false;
        rules
    }

    pub(crate) const fn keep(self, rule: Rule) -> bool {
        self.0[rule as usize]
    }
}
