//! The catalogue of the mutants. Each entry contains the place where the mistake can be seen. `paxos-mistakes` has the
//! explanation of the mistake, and a script that shows it.

mod entries;

use std::{collections::BTreeMap, fmt, str::FromStr, sync::LazyLock};

use paxos_catalogue::{Tuning, options_for};
use paxos_mistakes::Mistake;
use paxos_sim::{Header, Invariant, Setting};

pub use entries::Mutant;

use self::entries::ENTRIES;
use crate::{Scenario, scenario::FIRST};

/// Where the mistake of a mutant can be seen. This decides which layers of tests can find it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Home {
    /// In a small simulated cluster. The checker finds a shortest run that violates the invariant.
    World(Scenario, Invariant),
    /// In a simulated cluster with too many runs for a search. A stored run violates the invariant.
    Story(Scenario, Invariant),
    /// In a store, where clients get wrong answers.
    Clients,
    /// On the disk of a node. After a restart, the node has lost a promise or a vote that it had sent.
    Disk,
    /// In a cluster whose leaders have leases, which need clocks. The string is the name of the protocol.
    Clocks(&'static str),
    /// In the time that a decision takes. No message is wrong, but there is no progress. The string is the name of the
    /// protocol.
    Time(&'static str),
}

/// An entry of the catalogue.
struct Entry {
    mutant: Mutant,
    mistake: Mistake,
    home: Home,
}

/// The rule and the explanation of each mutant.
static TEXTS: LazyLock<BTreeMap<Mutant, (String, String)>> =
    LazyLock::new(|| ENTRIES.iter().map(|entry| (entry.mutant, entry.mistake.explanation())).collect());

impl Mutant {
    /// All mutants. Those of one protocol follow each other.
    pub fn all() -> impl Iterator<Item = Self> {
        ENTRIES.iter().map(|entry| entry.mutant)
    }

    /// The name of the mutant, such as `M2b`.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.entry().mistake.name
    }

    /// The wrong rule, as the mutant follows it.
    #[must_use]
    pub fn rule(self) -> &'static str {
        &TEXTS[&self].0
    }

    /// An explanation of what goes wrong, and why.
    #[must_use]
    pub fn story(self) -> &'static str {
        &TEXTS[&self].1
    }

    /// The comment at the beginning of the mutant's script: the name with the rule, the explanation, and further facts.
    #[must_use]
    pub fn about(self) -> String {
        self.entry().mistake.about()
    }

    /// The invariant that the stored script violates. `None` for the mutants of the store, of disks and of progress.
    #[must_use]
    pub fn breaks(self) -> Option<Invariant> {
        match self.home() {
            Home::World(_, breaks) | Home::Story(_, breaks) => Some(breaks),
            Home::Clocks(_) => Some(Invariant::FreshReads),
            Home::Clients | Home::Disk | Home::Time(_) => None,
        }
    }

    /// The stored script: a run that shows the mistake. If the mutant has a `Home::World`, the checker has found this
    /// run, and there is no shorter one.
    #[must_use]
    pub fn script(self) -> &'static str {
        self.entry().mistake.script
    }

    /// Where the mistake can be seen.
    #[must_use]
    pub fn home(self) -> Home {
        self.entry().home
    }

    /// Whether the mistake is about leases. Then the nodes have leases, also the correct ones in place of the mutant.
    pub(crate) fn has_leases(self) -> bool {
        matches!(self.home(), Home::Clocks(_))
    }

    /// The switches that the mistake needs. The correct replicas in place of the mutant have them too.
    #[must_use]
    pub fn tuning(self) -> Tuning {
        self.scenario().map_or(Tuning::NONE, |scenario| scenario.tuning)
    }

    /// Whether the mistake is about a change of members.
    #[must_use]
    pub fn changes_members(self) -> bool {
        self.scenario().is_some_and(|scenario| scenario.changes().next().is_some())
    }

    /// The scenario in which the mistake can be seen, if the mutant has one.
    #[must_use]
    pub fn scenario(self) -> Option<Scenario> {
        match self.home() {
            Home::World(scenario, _) | Home::Story(scenario, _) => Some(scenario),
            Home::Clients | Home::Disk | Home::Clocks(_) | Home::Time(_) => None,
        }
    }

    /// The protocol of the mutant, as the header of a script names it.
    #[must_use]
    pub fn protocol(self) -> &'static str {
        match self.home() {
            Home::World(scenario, _) | Home::Story(scenario, _) => scenario.protocol,
            Home::Clients => "kv",
            Home::Disk => "store",
            Home::Clocks(protocol) | Home::Time(protocol) => protocol,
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
    /// The header of a script for this cluster. It names the mutant, and the invariant that this mutant violates.
    #[must_use]
    pub fn header(&self, mutant: Option<Mutant>) -> Header {
        let Setting { quorums, disk, loopback } = self.setting();
        let options = self.window().into_iter().flat_map(|window| [("members", FIRST.into()), ("window", window)]);
        let options = options.map(|(name, value)| (name.to_owned(), value));
        let options = options.chain(options_for(self.protocol, self.tuning)).collect();
        let protocol = self.protocol.to_owned();
        let expect = mutant.and_then(Mutant::breaks);
        let mutant = mutant.map(|mutant| mutant.name().to_owned());
        Header { protocol, quorums, disk, loopback, mutant, options, expect }
    }
}
