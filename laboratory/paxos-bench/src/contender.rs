//! The list of protocols that the benchmarks compare.
//!
//! A *contender* is a protocol together with its configuration, and every contender runs a key-value store. To add a
//! protocol, add an entry to [`contenders`]. That makes it available to the simulator, real nodes, the scenarios, the
//! report and `tests/theory.rs`.

use paxos_catalogue::Protocol;
use paxos_kv::members::Objection;
use paxos_quorums::{Quorums, Rule};

use crate::{
    OwnLog, Reads, Setting,
    buggy::Bug,
    own::{EarlyRaft, StartFn, TimerLengthFn, start_log},
};

/// A protocol in the comparison, together with its configuration.
#[derive(Clone, Copy, Debug)]
pub struct Contender {
    /// The name used on the command line and in files.
    pub name: &'static str,
    /// The name of the protocol's curve in CSV, JSON and saved results. Figures and tables show
    /// [`Self::display_title`].
    pub title: &'static str,
    /// The number of the protocol's colour in figures. It is unique among the listed protocols.
    pub hue: u8,
    /// A short description.
    pub about: &'static str,
    /// The protocol that the nodes run.
    pub protocol: Protocol,
    /// The number of nodes needed to choose a value, or `None` for the protocol's default quorums.
    pub(crate) phase2_quorum: Option<u8>,
    /// The options that `paxos cluster` passes to the nodes, or `None` if `paxos cluster` can't run this contender.
    pub cluster: Option<&'static [&'static str]>,
    pub(crate) kind: Kind,
}

/// Which implementation a contender's nodes run.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    /// The protocol's implementation in the catalogue.
    Catalogued,
    /// Multi-Paxos with a deliberate bug.
    Buggy(Bug),
    /// An implementation of [`OwnLog`].
    Own { start: StartFn, timer_length: TimerLengthFn, confirms_reads: bool },
}

/// Returns the listed protocols, in display order.
pub const fn contenders() -> &'static [Contender] {
    const ALL: &[Contender] = &[
        from_catalogue(Protocol::Multi, 0, "one leader, elected for all slots"),
        from_catalogue(Protocol::Raft, 1, "one leader, whose log must contain all committed entries"),
        Contender {
            name: "thrifty",
            title: "Multi-Paxos, thrifty",
            cluster: Some(THRIFTY_OPTIONS),
            ..from_catalogue(Protocol::Multi, 2, "a leader that contacts only as many nodes as it needs")
        },
        Contender {
            about: "two nodes can choose a value, so an election needs all nodes except one",
            ..flexible("flexible", "Flexible Paxos, two nodes choose", 3, 2)
        },
        from_catalogue(Protocol::Basic, 4, "no leader: every slot runs both phases"),
        from_catalogue(
            Protocol::Fast,
            5,
            "no leader: any node asks for votes directly, and a coordinator resolves collisions",
        ),
        from_catalogue(Protocol::Cas, 6, "no log: any node can change any register"),
        from_catalogue(Protocol::Epaxos, 8, "no leader: only commands on the same key are ordered"),
    ];
    ALL
}

/// Protocols that are left out of lists and must be requested by name. Each is either a variant for a particular
/// scenario or deliberately incorrect. Runs of `forgetful` and `hasty` must fail the correctness checks.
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
        ..buggy(Bug::NeverStepsDown, 7, "safe, but can stall: a leader stays even if no quorum responds")
    },
    Contender {
        name: "forgetful",
        title: "Multi-Paxos that loses its data",
        ..buggy(Bug::LosesData, 7, "incorrect on purpose: a node that crashes loses the data on its disk")
    },
    Contender {
        name: "hasty",
        title: "Multi-Paxos that does not wait for its disks",
        ..buggy(Bug::VotesBeforeSync, 8, "incorrect on purpose: a node votes before its disk has synced")
    },
    Contender {
        name: "insistent",
        title: "Multi-Paxos that asks again too early",
        ..buggy(Bug::FetchesTooOften, 9, "incorrect on purpose: a node requests missing values at every heartbeat")
    },
];

/// Creates a contender for a protocol in `paxos-catalogue`, with its default quorums.
const fn from_catalogue(protocol: Protocol, hue: u8, description: &'static str) -> Contender {
    let name = protocol.name();
    let title = protocol.title();
    Contender {
        name,
        title,
        hue,
        about: description,
        protocol,
        phase2_quorum: None,
        cluster: Some(&[]),
        kind: Kind::Catalogued,
    }
}

/// Creates a thrifty Flexible Paxos contender, in which `phase2_quorum` nodes choose a value.
const fn flexible(name: &'static str, title: &'static str, hue: u8, phase2_quorum: u8) -> Contender {
    let description = "the smaller the quorum that chooses a value, the larger the election quorum";
    Contender {
        name,
        title,
        phase2_quorum: Some(phase2_quorum),
        cluster: Some(THRIFTY_OPTIONS),
        ..from_catalogue(Protocol::Multi, hue, description)
    }
}

const fn buggy(bug: Bug, hue: u8, description: &'static str) -> Contender {
    Contender { cluster: None, kind: Kind::Buggy(bug), ..from_catalogue(Protocol::Multi, hue, description) }
}

/// Returns the protocols that [`contenders`] leaves out: variants for particular scenarios, and deliberately incorrect
/// ones.
pub const fn unlisted() -> &'static [Contender] {
    UNLISTED
}

/// Looks up a protocol by name among the [`contenders`] and the [`unlisted`] protocols.
pub fn contender(name: &str) -> Option<&'static Contender> {
    contenders().iter().chain(UNLISTED).find(|contender| contender.name == name)
}

impl Contender {
    /// Creates a contender for your own replicated log, which has a leader and uses majority quorums. `name` and
    /// `title` must differ from those of the other protocols.
    pub const fn own<L: OwnLog>(name: &'static str, title: &'static str) -> Self {
        let kind = Kind::Own { start: start_log::<L>, timer_length: L::length, confirms_reads: L::CONFIRMS_READS };
        Self {
            name,
            title,
            cluster: None,
            kind,
            ..from_catalogue(Protocol::Multi, 9, "a protocol from outside the catalogue")
        }
    }

    /// Whether the leader contacts only as many nodes as it needs for a quorum.
    pub(crate) fn is_thrifty(&self) -> bool {
        self.cluster == Some(THRIFTY_OPTIONS)
    }

    /// Whether the protocol orders only commands on the same key, which makes it sensitive to conflicts.
    pub(crate) const fn orders_by_key(&self) -> bool {
        matches!(self.protocol, Protocol::Cas | Protocol::Epaxos)
    }

    /// Returns the quorum rule for a cluster of `node_count` nodes.
    pub(crate) fn quorum_rule(&self, node_count: u8) -> Rule {
        let Some(phase2) = self.phase2_quorum else { return self.protocol.quorums() };

        // Use the smallest phase 1 quorum that intersects every phase 2 quorum.
        let phase1 = (node_count + 1).saturating_sub(phase2);
        Rule::Flexible(phase1, phase2)
    }

    /// Returns the quorums for the initial members in `setting`. Also rejects membership changes and read modes that
    /// this contender doesn't support.
    pub(crate) fn initial_quorums(&self, setting: &Setting) -> Result<Quorums, String> {
        let supports_membership_changes = self.protocol.has_leader() && matches!(self.kind, Kind::Catalogued);
        let changes_membership = setting.faults.iter().any(|(_, fault)| fault.membership_change().is_some());
        if changes_membership && !supports_membership_changes {
            return Err(format!("{}: {}", self.display_title(), Objection::Fixed));
        }

        if let Kind::Own { confirms_reads, .. } = self.kind {
            let needs_confirmed_reads = setting.workload.reads > 0.0 && setting.workload.read == Reads::Confirmed;
            if setting.has_leases() || needs_confirmed_reads && !confirms_reads {
                return Err(format!("{} doesn't support this read mode. Use --set read=logged", self.display_title()));
            }
        }

        let members = setting.initial_members();
        self.quorum_rule(members.len() as u8).of(members).map_err(|error| format!("{}: {error}", self.display_title()))
    }
}

const THRIFTY_OPTIONS: &[&str] = &["--thrifty"];
