//! The catalogue of mutants (replicas with one broken rule), which records how each mutant's bug can be exposed.
//! `paxos-mistakes` provides each bug's explanation and a script that demonstrates it.

mod entries;

use std::{collections::BTreeMap, fmt, str::FromStr, sync::LazyLock};

use paxos_catalogue::{Tuning, options_for};
use paxos_mistakes::Mistake;
use paxos_sim::{Header, Invariant, Setting};

pub use entries::Mutant;

use self::entries::ENTRIES;
use crate::{Scenario, scenario::INITIAL_MEMBER_COUNT};

/// How a mutant's bug can be exposed. This determines which test layers can detect it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// The model checker searches a small simulated cluster and finds a shortest run that violates the invariant.
    Search(Scenario, Invariant),
    /// A stored run violates the invariant. The simulated cluster has too many runs to search.
    StoredRun(Scenario, Invariant),
    /// The clients of a store receive incorrect responses.
    Clients,
    /// A node restarts from its disk and has lost a promise or a vote that it had sent.
    Disk,
    /// The bug affects leader leases, so exposing it requires clocks. The string is the protocol's name.
    Leases(&'static str),
    /// Every message is correct, but the cluster doesn't make progress in time. The string is the protocol's name.
    Liveness(&'static str),
}

struct Entry {
    mutant: Mutant,
    mistake: Mistake,
    exposure: Exposure,
}

static RULES_AND_EXPLANATIONS: LazyLock<BTreeMap<Mutant, (String, String)>> =
    LazyLock::new(|| ENTRIES.iter().map(|entry| (entry.mutant, entry.mistake.explanation())).collect());

impl Mutant {
    /// Returns all mutants, in the order of the catalogue.
    pub fn all() -> impl Iterator<Item = Self> {
        ENTRIES.iter().map(|entry| entry.mutant)
    }

    /// The name of the mutant, such as `M2b`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.entry().mistake.name
    }

    /// The incorrect rule that the mutant follows.
    #[must_use]
    pub fn rule(self) -> &'static str {
        let (rule, _) = &RULES_AND_EXPLANATIONS[&self];
        rule
    }

    /// An explanation of what goes wrong, and why.
    #[must_use]
    pub fn explanation(self) -> &'static str {
        let (_, explanation) = &RULES_AND_EXPLANATIONS[&self];
        explanation
    }

    /// The comment at the top of the mutant's script, which contains its name and rule, the explanation and further
    /// details.
    #[must_use]
    pub fn description(self) -> String {
        self.entry().mistake.about()
    }

    /// The invariant that the stored script violates. `None` for bugs in the store, disk bugs and liveness bugs.
    #[must_use]
    pub fn violated_invariant(self) -> Option<Invariant> {
        match self.exposure() {
            Exposure::Search(_, invariant) | Exposure::StoredRun(_, invariant) => Some(invariant),
            Exposure::Leases(_) => Some(Invariant::FreshReads),
            Exposure::Clients | Exposure::Disk | Exposure::Liveness(_) => None,
        }
    }

    /// The stored script, which is a run that exposes the bug. For a mutant with [`Exposure::Search`], the model
    /// checker found this run, and no shorter one exists.
    #[must_use]
    pub fn script(self) -> &'static str {
        self.entry().mistake.script
    }

    /// How the bug can be exposed.
    #[must_use]
    pub fn exposure(self) -> Exposure {
        self.entry().exposure
    }

    /// Whether the bug affects leases. If so, leases are enabled both in the mutant and in the correct replica that it
    /// is compared with.
    pub(crate) fn has_leases(self) -> bool {
        matches!(self.exposure(), Exposure::Leases(_))
    }

    /// The tuning options that the bug needs. The correct replica that the mutant is compared with uses them too.
    #[must_use]
    pub fn tuning(self) -> Tuning {
        self.scenario().map_or(Tuning::NONE, |scenario| scenario.tuning)
    }

    /// Whether the bug affects membership changes.
    #[must_use]
    pub fn changes_members(self) -> bool {
        self.scenario().is_some_and(|scenario| scenario.membership_changes().next().is_some())
    }

    /// The scenario that exposes the bug, if the mutant has one.
    #[must_use]
    pub fn scenario(self) -> Option<Scenario> {
        match self.exposure() {
            Exposure::Search(scenario, _) | Exposure::StoredRun(scenario, _) => Some(scenario),
            Exposure::Clients | Exposure::Disk | Exposure::Leases(_) | Exposure::Liveness(_) => None,
        }
    }

    /// The name of the mutant's protocol, as it appears in a script's header.
    #[must_use]
    pub fn protocol(self) -> &'static str {
        match self.exposure() {
            Exposure::Search(scenario, _) | Exposure::StoredRun(scenario, _) => scenario.protocol,
            Exposure::Clients => "kv",
            Exposure::Disk => "store",
            Exposure::Leases(protocol) | Exposure::Liveness(protocol) => protocol,
        }
    }

    /// The header of the mutant's script. `None` if the mutant has no scenario.
    #[must_use]
    pub fn header(self) -> Option<Header> {
        Some(self.scenario()?.header(Some(self)))
    }

    fn entry(self) -> &'static Entry {
        ENTRIES.iter().find(|entry| entry.mutant == self).expect("every mutant has an entry")
    }
}

impl fmt::Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Mutant {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        Self::all().find(|mutant| mutant.name().eq_ignore_ascii_case(name)).ok_or_else(|| {
            let names: Vec<&str> = Self::all().map(Self::name).collect();
            format!("invalid mutant {name:?}: expected one of {}", names.join(", "))
        })
    }
}

impl Scenario {
    /// The header of a script for this scenario, including the mutant's name and the invariant that it violates.
    #[must_use]
    pub fn header(&self, mutant: Option<Mutant>) -> Header {
        let Setting { quorums, disk, loopback } = self.setting();

        let membership_options =
            self.window().into_iter().flat_map(|window| [("members", INITIAL_MEMBER_COUNT.into()), ("window", window)]);
        let tuning_options = options_for(self.protocol, self.tuning);
        let options = membership_options.map(|(name, value)| (name.to_owned(), value)).chain(tuning_options).collect();

        let protocol = self.protocol.to_owned();
        let expect = mutant.and_then(Mutant::violated_invariant);
        let mutant = mutant.map(|mutant| mutant.name().to_owned());
        Header { protocol, quorums, disk, loopback, mutant, options, expect }
    }
}
