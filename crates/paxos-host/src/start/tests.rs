//! The small world of these tests: the node n3, and what it can find in a cluster.

mod table;

mod all_cases;
mod data;
mod running;

use alloc::{format, vec::Vec};

use paxos_members::{Configuration, Report};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use super::{
    Intent::{FromBackup, Join, Member, NewCluster},
    data::{Files, KnownFile, open},
    *,
};

/// What n3 is in a cluster. Only with `Founder` have the members never changed.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Role {
    Founder,
    Voter,
    /// A voter at another address.
    Moved,
    /// A voter whose removal is not settled.
    OldVoter,
    Learner,
    Removed,
    Unknown,
}

use Role::*;

fn nodes(count: u8) -> Quorums {
    Quorums::majority(NodeSet::first(count)).unwrap()
}

fn multi(intent: Intent) -> Options {
    Options {
        node: NODE,
        address: "n3:1".into(),
        knows_peers: true,
        first: nodes(3),
        intent,
        expects_data: false,
        protocol: "ours".into(),
        has_leader: true,
        recovers: true,
    }
}

fn raft(intent: Intent) -> Options {
    Options { recovers: false, ..multi(intent) }
}

fn leaderless(intent: Intent) -> Options {
    Options { has_leader: false, ..raft(intent) }
}

fn alone(options: Options) -> Options {
    Options { first: Quorums::majority(NodeSet::only(NODE)).unwrap(), knows_peers: false, ..options }
}

fn log_of(first: Quorums) -> Disk {
    Disk { is_empty: false, log: Log::Of(membership(&first)), ..EMPTY }
}

fn members(role: Role) -> Configuration {
    let own = |is_in| if is_in { NodeSet::only(NODE) } else { NodeSet::EMPTY };
    let mut now = Configuration::first(nodes(if matches!(role, Founder | Voter | Moved) { 3 } else { 2 }), 1);
    now.members.number = u64::from(role != Founder);
    now.members.learners = own(role == Learner);
    now.old = (role == OldVoter).then(|| nodes(3));
    now.removed = own(matches!(role, OldVoter | Removed));
    now.members.addresses =
        now.nodes().iter().map(|node| (node, format!("{node}:{}", 1 + u8::from(role == Moved)))).collect();
    now
}

/// The answer of n1, in a cluster that has begun with `first` nodes.
fn peer(first: u8, role: Role) -> Sighting {
    Sighting {
        node: NodeId(1),
        address: "n1:1".into(),
        protocol: "ours".into(),
        first: nodes(first),
        now: members(role),
        has_begun: true,
        is_same_cluster: false,
    }
}

/// The report of a leader that believes that n3 has this many slots.
fn report(configuration: Configuration, slots: Option<u64>) -> LeaderAnswer {
    let progress = slots.map(|slots| (NODE, Slot(slots))).into_iter().collect();
    LeaderAnswer::Members(Report { node: NodeId(1), configuration, learned: Slot(9), progress, alive: NodeSet::EMPTY })
}

fn all_files() -> Vec<Files> {
    let mut all = Vec::new();
    for records in [Records::None, Records::Recovery, Records::Used] {
        for known in [KnownFile::Absent, KnownFile::WithoutProof, KnownFile::Present] {
            all.extend([false, true].map(|has_mark| Files { records, has_mark, known }));
        }
    }
    all
}

fn opened(beginning: Beginning, files: Files) -> Opened {
    let (changes, origin) = open(beginning, files);
    Opened { origin, records: data::after(files, &changes).records }
}

const NODE: NodeId = NodeId(3);
const ROLES: [Role; 7] = [Founder, Voter, Moved, OldVoter, Learner, Removed, Unknown];
const EMPTY: Disk = Disk { is_empty: true, log: Log::Absent, members: None, disagreement: None, second_cluster: None };
const NO_FILES: Files = Files { records: Records::None, has_mark: false, known: KnownFile::Absent };
