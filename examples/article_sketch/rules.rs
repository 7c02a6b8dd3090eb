//! The six rules that turn the sketch into Paxos, in the order in which a student would discover them.

/// A rule of Paxos that is missing from the sketch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// Each proposal number belongs to one proposer. With plain counters, all proposers would use the same numbers.
    UniqueNumbers,
    /// A value is chosen, and may be learned, once a quorum has voted for it under the same proposal number.
    LearnFromQuorum,
    /// A proposer contacts a quorum before it proposes. Each node that replies promises to refuse all lower numbers.
    PromiseAndRefuse,
    /// The replies report earlier votes, and the proposer adopts the value of the highest-numbered vote in place of its
    /// own.
    AdoptHighestVote,
    /// A vote is also a promise: it raises the promise of the node that votes.
    VotesRaisePromise,
    /// A proposal number, promise or vote must be on disk before it is sent.
    SyncBeforeSending,
}

impl Rule {
    pub(crate) const ALL: [Self; 6] = [
        Self::UniqueNumbers,
        Self::LearnFromQuorum,
        Self::PromiseAndRefuse,
        Self::AdoptHighestVote,
        Self::VotesRaisePromise,
        Self::SyncBeforeSending,
    ];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::UniqueNumbers => "use unique proposal numbers",
            Self::LearnFromQuorum => "learn from a quorum of votes",
            Self::PromiseAndRefuse => "promise and refuse",
            Self::AdoptHighestVote => "adopt the highest vote",
            Self::VotesRaisePromise => "votes raise the promise",
            Self::SyncBeforeSending => "sync before sending",
        }
    }
}

/// The rules that a node of the sketch follows, with one flag for each entry of `Rule::ALL`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Rules([bool; Rule::ALL.len()]);

impl Rules {
    /// Enables the first `fixes` rules: 0 gives the sketch, and 6 gives Paxos.
    pub(crate) fn with_fixes(fixes: usize) -> Self {
        Self(std::array::from_fn(|position| position < fixes))
    }

    /// Enables all rules except `rule`.
    pub(crate) fn all_but(rule: Rule) -> Self {
        let mut rules = Self::with_fixes(Rule::ALL.len());
        rules.0[rule as usize] = false;
        rules
    }

    pub(crate) const fn is_enabled(self, rule: Rule) -> bool {
        self.0[rule as usize]
    }
}
