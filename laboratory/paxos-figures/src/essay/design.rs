//! The protocol designs that the essay goes through on the way to Paxos. Each one follows some of the seven rules, and
//! may include a flawed *repair*: a plausible fix for the previous design that doesn't work.

/// The seven rules of Paxos, numbered as in the essay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Rule {
    /// Only a majority decides.
    Majority = 1,
    /// A node may vote again.
    VoteAgain,
    /// A proposer first asks a majority for their votes, and proposes a reported value.
    AskFirst,
    /// With its reply, a node promises to refuse all lower ballots.
    Promise,
    /// Each attempt has its own ballot, and a vote is also a promise.
    OwnBallot,
    /// A proposer takes the reported vote with the highest ballot.
    HighestBallot,
    /// A node writes its promises and votes to disk before it sends them.
    Disk,
}

pub(super) const RULES: [Rule; 7] =
    [Rule::Majority, Rule::VoteAgain, Rule::AskFirst, Rule::Promise, Rule::OwnBallot, Rule::HighestBallot, Rule::Disk];

/// A repair that doesn't work, or a rule that is only half implemented.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Flaw {
    /// A node responds to its client only once all nodes have confirmed its value.
    WaitForAll,
    /// Like `WaitForAll`, but after a timeout the node stops waiting for silent nodes.
    SkipSilent,
    /// After a timeout, a proposer treats a tie as a win for blue.
    BlueWinsTies,
    /// A node that has learned a value refuses to vote again.
    RefuseIfLearned,
    /// Only n1 may propose.
    OneProposer,
    /// A node that replies to a proposer refuses all other proposers until it votes or a timeout expires.
    Lock,
    /// Like `Lock`, but the node also votes only for the current holder of its lock.
    HolderLock,
    /// A vote doesn't count as a promise, so the second half of rule 5 is missing.
    VoteIsNoPromise,
    /// A proposer takes the most frequently reported value, or the first one in a tie.
    MostFrequent,
    /// A proposer takes the reported vote with the lowest ballot.
    LowestBallot,
    /// After a restart, a node doesn't reply until a timeout expires.
    PauseAfterRestart,
    /// A node replies first and writes to disk afterwards.
    WriteAfterSending,
}

/// A version of the protocol: the rules that it follows, and at most one flaw.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Design {
    /// Whether each rule is enabled, in the order of [`RULES`].
    rules: [bool; 7],
    pub(super) flaw: Option<Flaw>,
}

impl Design {
    /// The design without any rules. Each node keeps the first value that it receives and sends it to the others.
    pub(super) const COPIES: Self = Self { rules: [false; 7], flaw: None };
    pub(super) const PAXOS: Self = Self { rules: [true; 7], flaw: None };

    /// Returns the design that follows rules 1 to `last_rule`.
    pub(super) fn up_to(last_rule: Rule) -> Self {
        Self { rules: RULES.map(|rule| rule <= last_rule), flaw: None }
    }

    pub(super) const fn without_rule(mut self, rule: Rule) -> Self {
        self.rules[rule as usize - 1] = false;
        self
    }

    pub(super) const fn with_flaw(self, flaw: Flaw) -> Self {
        Self { flaw: Some(flaw), ..self }
    }

    pub(super) const fn has_rule(self, rule: Rule) -> bool {
        self.rules[rule as usize - 1]
    }

    pub(super) fn has_flaw(self, flaw: Flaw) -> bool {
        self.flaw == Some(flaw)
    }

    pub(super) fn has_locks(self) -> bool {
        self.has_flaw(Flaw::Lock) || self.has_flaw(Flaw::HolderLock)
    }

    /// Whether nodes vote at all. Without any rules, they only copy values.
    pub(super) fn has_votes(self) -> bool {
        self.rules.contains(&true)
    }

    /// Whether the reader sees ballots. Earlier designs use them only internally, to tell attempts apart.
    pub(super) const fn has_ballots(self) -> bool {
        self.has_rule(Rule::Promise) || self.has_rule(Rule::OwnBallot)
    }

    /// Whether a proposer asks another node for its vote before it proposes.
    pub(super) const fn has_prepare_phase(self) -> bool {
        self.has_rule(Rule::AskFirst) && self.has_rule(Rule::Majority)
    }

    /// Returns how many of the three nodes must vote for a value before its proposer responds to the client.
    pub(super) fn required_votes(self) -> usize {
        if self.has_flaw(Flaw::WaitForAll) || self.has_flaw(Flaw::SkipSilent) {
            3
        } else if self.has_rule(Rule::Majority) {
            2
        } else {
            1
        }
    }
}
