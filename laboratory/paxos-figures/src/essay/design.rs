//! The designs on the way to Paxos. Each has some of the seven rules, and perhaps a repair that does not work.

/// The rules, with their numbers in the essay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Rule {
    Majority = 1,
    VoteAgain,
    AskFirst,
    Promise,
    OwnBallot,
    Highest,
    Disk,
}

pub(super) const RULES: [Rule; 7] =
    [Rule::Majority, Rule::VoteAgain, Rule::AskFirst, Rule::Promise, Rule::OwnBallot, Rule::Highest, Rule::Disk];

/// A wrong repair, or half a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Mistake {
    /// A node answers when all nodes have confirmed its value.
    WaitForAll,
    /// The same, but after a timeout it no longer waits for silent nodes.
    SkipSilent,
    /// After a timeout, a proposer takes a tie for a win of blue.
    BlueWinsTies,
    /// A node that has learned a value votes for no other.
    RefuseIfLearned,
    /// Only n1 may propose.
    OneProposer,
    /// A node that was asked serves no other proposer until it has voted. A timeout also ends this.
    Lock,
    /// The same, and the node votes only for the holder of its lock.
    HolderLock,
    /// The second half of rule 5 is missing.
    VoteIsNoPromise,
    /// A proposer takes the value with the most reports, and in a tie the first.
    MostFrequent,
    Lowest,
    /// After a restart, a node answers nothing until a timeout.
    Pause,
    WriteAfterSending,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Design {
    rules: [bool; 7],
    pub(super) mistake: Option<Mistake>,
}

impl Design {
    /// Each node keeps the first value, and tells the others.
    pub(super) const COPIES: Self = Self { rules: [false; 7], mistake: None };
    pub(super) const PAXOS: Self = Self { rules: [true; 7], mistake: None };

    pub(super) fn up_to(last: Rule) -> Self {
        Self { rules: RULES.map(|rule| rule <= last), mistake: None }
    }

    pub(super) const fn without(mut self, rule: Rule) -> Self {
        self.rules[rule as usize - 1] = false;
        self
    }

    pub(super) const fn with(self, mistake: Mistake) -> Self {
        Self { mistake: Some(mistake), ..self }
    }

    pub(super) const fn has(self, rule: Rule) -> bool {
        self.rules[rule as usize - 1]
    }

    pub(super) fn makes(self, mistake: Mistake) -> bool {
        self.mistake == Some(mistake)
    }

    pub(super) fn has_locks(self) -> bool {
        self.makes(Mistake::Lock) || self.makes(Mistake::HolderLock)
    }

    pub(super) fn has_votes(self) -> bool {
        self.rules.contains(&true)
    }

    /// Earlier designs have ballots only inside, to tell the attempts apart.
    pub(super) const fn has_ballots(self) -> bool {
        self.has(Rule::Promise) || self.has(Rule::OwnBallot)
    }

    /// Whether a proposer asks another node before it proposes.
    pub(super) const fn asks(self) -> bool {
        self.has(Rule::AskFirst) && self.has(Rule::Majority)
    }

    /// The number of votes after which a proposer answers its client.
    pub(super) fn votes_for_an_answer(self) -> usize {
        if self.makes(Mistake::WaitForAll) || self.makes(Mistake::SkipSilent) {
            3
        } else if self.has(Rule::Majority) {
            2
        } else {
            1
        }
    }
}
