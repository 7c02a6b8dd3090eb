//! The protocols that are compared.
//!
//! A contender is a protocol with its settings. All of them run a key-value store. To add a protocol, add an entry to
//! [`contenders`]. Then the simulator, the real nodes, the scenarios, the report and `tests/theory.rs` can use it.

use paxos_catalogue::Protocol;
use paxos_kv::members::Objection;
use paxos_quorums::{Quorums, Rule};

use crate::{
    OwnLog, Reads, Setting,
    own::{EarlyRaft, Length, Start, start},
    wrong::Mistake,
};

/// A protocol in the comparison, with its settings.
#[derive(Clone, Copy, Debug)]
pub struct Contender {
    /// Its name on the command line and in files.
    pub name: &'static str,
    /// The name of its curve in CSV, JSON and saved results. Figures and tables show [`Self::display_title`].
    pub title: &'static str,
    /// The number of its colour in figures. No other listed protocol has the same number.
    pub hue: u8,
    /// A short description.
    pub about: &'static str,
    /// The protocol of its nodes.
    pub protocol: Protocol,
    /// The number of nodes that can choose a value. `None` for the usual quorums of the protocol.
    pub(crate) chosen_by: Option<u8>,
    /// The options of its nodes, as `paxos cluster` passes them. `None` if `paxos cluster` cannot run it.
    pub cluster: Option<&'static [&'static str]>,
    pub(crate) kind: Kind,
}

/// Where the nodes of a contender come from.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    /// They are those of its protocol in the catalogue.
    Catalogued,
    /// They run Multi-Paxos with this mistake.
    Wrong(Mistake),
    /// They run an [`OwnLog`].
    Own { start: Start, length: Length, confirms_reads: bool },
}

/// All protocols, in the order in which they are shown.
pub const fn contenders() -> &'static [Contender] {
    const ALL: &[Contender] = &[
        of(Protocol::Multi, 0, "one leader, elected for all slots"),
        of(Protocol::Raft, 1, "one leader, whose log must contain all committed entries"),
        Contender {
            name: "thrifty",
            title: "Multi-Paxos, thrifty",
            cluster: Some(THRIFTY),
            ..of(Protocol::Multi, 2, "a leader that contacts only as many nodes as it needs")
        },
        Contender {
            about: "two nodes can choose a value, so an election needs all nodes except one",
            ..flexible("flexible", "Flexible Paxos, two nodes choose", 3, 2)
        },
        of(Protocol::Basic, 4, "no leader: every slot runs both phases"),
        of(Protocol::Fast, 5, "no leader: any node asks for votes directly, and a coordinator resolves collisions"),
        of(Protocol::Cas, 6, "no log: any node can change any register"),
        of(Protocol::Epaxos, 8, "no leader: only commands on the same key are ordered"),
    ];
    ALL
}

/// Protocols that lists do not show: a user must give their names. They are variants for single scenarios, or incorrect
/// on purpose. The runs of `forgetful` and `hasty` must be void.
const UNLISTED: &[Contender] = &[
    flexible("flexible-1", "Flexible Paxos, one node chooses", 8, 1),
    flexible("flexible-3", "Flexible Paxos, three nodes choose", 4, 3),
    flexible("flexible-4", "Flexible Paxos, four nodes choose", 5, 4),
    flexible("flexible-5", "Flexible Paxos, five nodes choose", 6, 5),
    Contender {
        hue: 7,
        about: "as in the 2014 paper: also has no backoff, and a leader never steps down",
        ..Contender::own::<EarlyRaft>("raft-2014", "Raft without pre-votes")
    },
    Contender {
        name: "stubborn",
        title: "Multi-Paxos whose leader never steps down",
        ..wrong(Mistake::Stays, 7, "incorrect on purpose: a leader stays even if no quorum responds")
    },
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
        ..wrong(Mistake::Insists, 9, "incorrect on purpose: a node requests missing values at every heartbeat")
    },
];

const fn of(protocol: Protocol, hue: u8, about: &'static str) -> Contender {
    let (name, title) = (protocol.name(), protocol.title());
    Contender { name, title, hue, about, protocol, chosen_by: None, cluster: Some(&[]), kind: Kind::Catalogued }
}

const fn flexible(name: &'static str, title: &'static str, hue: u8, nodes: u8) -> Contender {
    let about = "the smaller the quorum that chooses a value, the larger the election quorum";
    Contender { name, title, chosen_by: Some(nodes), cluster: Some(THRIFTY), ..of(Protocol::Multi, hue, about) }
}

const fn wrong(mistake: Mistake, hue: u8, about: &'static str) -> Contender {
    Contender { cluster: None, kind: Kind::Wrong(mistake), ..of(Protocol::Multi, hue, about) }
}

/// The protocols that [`contenders`] leaves out: variants for single scenarios, and those that are incorrect on
/// purpose.
pub const fn unlisted() -> &'static [Contender] {
    UNLISTED
}

/// The protocol with this name. It is one of [`contenders`], or one that lists do not show.
pub fn contender(name: &str) -> Option<&'static Contender> {
    contenders().iter().chain(UNLISTED).find(|contender| contender.name == name)
}

impl Contender {
    /// A log of your own, with a leader and with majorities as its quorums. `name` and `title` must differ from those
    /// of the other protocols.
    pub const fn own<L: OwnLog>(name: &'static str, title: &'static str) -> Self {
        let kind = Kind::Own { start: start::<L>, length: L::length, confirms_reads: L::CONFIRMS_READS };
        Self { name, title, cluster: None, kind, ..of(Protocol::Multi, 9, "a protocol from outside the catalogue") }
    }

    /// Whether its leader asks only as many nodes as it needs.
    pub(crate) fn is_thrifty(&self) -> bool {
        self.cluster == Some(THRIFTY)
    }

    /// Whether only commands on the same key have an order, so that conflicts matter.
    pub(crate) const fn orders_by_key(&self) -> bool {
        matches!(self.protocol, Protocol::Cas | Protocol::Epaxos)
    }

    /// The rule for its quorums, for this number of nodes.
    pub(crate) fn rule(&self, nodes: u8) -> Rule {
        self.chosen_by.map_or(self.protocol.quorums(), |few| Rule::Flexible((nodes + 1).saturating_sub(few), few))
    }

    /// The quorums for the first members of this setting.
    pub(crate) fn quorums_of(&self, setting: &Setting) -> Result<Quorums, String> {
        let can_change = self.protocol.has_leader() && matches!(self.kind, Kind::Catalogued);
        if !can_change && setting.faults.iter().any(|(_, fault)| fault.change().is_some()) {
            return Err(format!("{}: {}", self.display_title(), Objection::Fixed));
        }
        if let Kind::Own { confirms_reads, .. } = self.kind {
            let is_confirmed = 0.0 < setting.workload.reads && setting.workload.read == Reads::Confirmed;
            if setting.has_leases() || is_confirmed && !confirms_reads {
                return Err(format!("{} doesn't support this read mode. Use --set read=logged", self.display_title()));
            }
        }
        let nodes = setting.first_members();
        self.rule(nodes.len() as u8).of(nodes).map_err(|error| format!("{}: {error}", self.display_title()))
    }
}

const THRIFTY: &[&str] = &["--thrifty"];
