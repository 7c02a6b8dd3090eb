//! The protocols that are compared.
//!
//! A contender is a protocol with its settings. All of them run a key-value store. To add a protocol, add an entry to
//! [`contenders`]. Then the simulator, the real nodes, the scenarios, the report and `tests/theory.rs` can use it.

use paxos_catalogue::Protocol;
use paxos_kv::members::Objection;
use paxos_quorums::{Quorums, Rule};

use crate::{Setting, wrong::Mistake};

/// A protocol in the comparison, with its settings.
#[derive(Clone, Copy, Debug)]
pub struct Contender {
    /// Its name on the command line and in files.
    pub name: &'static str,
    /// Its name in figures and tables.
    pub title: &'static str,
    /// The number of its colour in figures. No other protocol has the same number.
    pub hue: u8,
    /// A short description.
    pub about: &'static str,
    /// The protocol of its nodes.
    pub protocol: Protocol,
    /// Whether two nodes can choose a value. Otherwise it has the usual quorums of the protocol.
    pub(crate) is_flexible: bool,
    /// The options of its nodes, as `paxos cluster` passes them. `None` if `paxos cluster` cannot run it.
    pub cluster: Option<&'static [&'static str]>,
    /// Its mistake, if it is incorrect on purpose.
    pub(crate) mistake: Option<Mistake>,
}

/// All protocols, in the order in which they are shown.
pub const fn contenders() -> &'static [Contender] {
    const ALL: &[Contender] = &[
        of(Protocol::Multi, 0, "one leader, elected for all slots"),
        of(Protocol::Raft, 1, "one leader, whose log must have all committed entries"),
        Contender {
            name: "thrifty",
            title: "Multi-Paxos, thrifty",
            cluster: Some(THRIFTY),
            ..of(Protocol::Multi, 2, "a leader that asks only as many nodes as it needs")
        },
        Contender {
            name: "flexible",
            title: "Flexible Paxos, two nodes choose",
            is_flexible: true,
            cluster: Some(THRIFTY),
            ..of(Protocol::Multi, 3, "two nodes can choose a value, so an election needs all nodes except one")
        },
        of(Protocol::Basic, 4, "no leader: both phases for each slot"),
        of(Protocol::Fast, 5, "no leader: any node asks for votes at once, and a coordinator resolves collisions"),
        of(Protocol::Cas, 6, "no log: any node can change any register"),
    ];
    ALL
}

/// Protocols that are incorrect on purpose. The runs of the first two must be void, and the last one harms other nodes.
/// Lists do not show them: a user must give their names.
const WRONG: &[Contender] = &[
    Contender {
        name: "forgetful",
        title: "Multi-Paxos that loses its data",
        ..wrong(Mistake::Forgets, 7, "incorrect on purpose: a node that crashes loses the data on its disk")
    },
    Contender {
        name: "hasty",
        title: "Multi-Paxos that does not wait for its disks",
        ..wrong(Mistake::Hurries, 8, "incorrect on purpose: a node votes before its disk has synced")
    },
    Contender {
        name: "insistent",
        title: "Multi-Paxos that asks again too early",
        ..wrong(Mistake::Insists, 9, "incorrect on purpose: a node asks for missing values at each heartbeat")
    },
];

const fn of(protocol: Protocol, hue: u8, about: &'static str) -> Contender {
    let (name, title) = (protocol.name(), protocol.title());
    Contender { name, title, hue, about, protocol, is_flexible: false, cluster: Some(&[]), mistake: None }
}

const fn wrong(mistake: Mistake, hue: u8, about: &'static str) -> Contender {
    Contender { cluster: None, mistake: Some(mistake), ..of(Protocol::Multi, hue, about) }
}

/// The protocol with this name. It is one of [`contenders`], or one that is incorrect on purpose.
pub fn contender(name: &str) -> Option<&'static Contender> {
    contenders().iter().chain(WRONG).find(|contender| contender.name == name)
}

impl Contender {
    /// Whether its leader asks only as many nodes as it needs.
    pub(crate) fn is_thrifty(&self) -> bool {
        self.cluster == Some(THRIFTY)
    }

    /// The rule for its quorums, for this number of nodes.
    pub(crate) fn rule(&self, nodes: u8) -> Rule {
        if self.is_flexible { Rule::Flexible(nodes.saturating_sub(1), 2) } else { self.protocol.quorums() }
    }

    /// The quorums for the first members of this setting.
    pub(crate) fn quorums_of(&self, setting: &Setting) -> Result<Quorums, String> {
        if !self.protocol.has_leader() && setting.faults.iter().any(|(_, fault)| fault.change().is_some()) {
            return Err(format!("{}: {}", self.title, Objection::Fixed));
        }
        let nodes = setting.first_members();
        self.rule(nodes.len() as u8).of(nodes).map_err(|error| format!("{}: {error}", self.title))
    }
}

const THRIFTY: &[&str] = &["--thrifty"];
