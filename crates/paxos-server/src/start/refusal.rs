//! The error and the advice for each reason why a node does not run.

use paxos_host::start::{Refusal, Remedy, Sighting};
use paxos_kv::members::Objection;
use paxos_process::NodeId;

use super::host::Host;
use crate::{
    NodeError, Start,
    data::marks::SECOND_CLUSTER,
    node::{
        settings::Settings,
        target::{advice, target},
    },
    options::identity::words_with,
};

pub(super) fn refused(host: &Host, refusal: Refusal) -> NodeError {
    use NodeError::{Config, ForeignData, LostData};

    let settings = &host.settings;
    let Settings { id, protocol, ref data, .. } = *settings;
    if matches!(refusal, Refusal::SecondCluster(_) | Refusal::NoData | Refusal::NotNew(_) | Refusal::LostVoter(_)) {
        host.has_lost_its_data();
    }
    match refusal {
        Refusal::Removed => NodeError::Removed,
        Refusal::Disagreement(message) => NodeError::Panicked(settings.evidence().explained(&message)),
        Refusal::SecondCluster(why) => LostData(second_cluster(settings, &why)),
        Refusal::DataExpected => settings.expect_data().err().unwrap_or_else(|| {
            LostData(format!(
                "the data in {} appeared only after {id} had started\nhelp: start the node again",
                data.display()
            ))
        }),
        Refusal::NoData => LostData(advice(settings, None).forgotten(true)),
        Refusal::NotNew(why) => LostData(advice(settings, None).remembered(&why)),
        Refusal::LostVoter(now) => LostData(advice(settings, Some(&now)).forgotten(false)),
        Refusal::LostLearner(now) => LostData(format!(
            "the learner {id} has lost its data\n\
             help: remove it with `paxos members remove {} {}`, then add it again with a new ID",
            id.0,
            target(settings, Some(&now))
        )),
        Refusal::FirstMember => Config(format!(
            "cannot join, because {id} is one of the cluster's initial members\nhelp: start it without --join"
        )),
        Refusal::NoPeers => {
            Config(format!("{id} has no data and doesn't know any other node\nhelp: add a current member to --peers"))
        }
        Refusal::FixedMembers => Config(format!("cannot join: {}", Objection::Fixed)),
        Refusal::OtherProtocol(used) => {
            let own = words_with(protocol, settings.machine.as_deref());
            Config(format!(
                "the cluster uses the protocol {used:?}, but this node uses {own:?}\nhelp: check --protocol"
            ))
        }
        Refusal::OtherFirstMembers(peer, remedy) => Config(other_first_members(id, &peer, remedy)),
        Refusal::UsedLog(Sighting { node, address, .. }) => ForeignData(format!(
            "the data in {} belongs to a cluster whose initial members differ from those of {node} at {address}\n\
             help: if {id} should be in the same cluster as {node}, move the whole directory away and start it with \
             --join",
            data.display()
        )),
    }
}

fn other_first_members(id: NodeId, Sighting { node, address, first, .. }: &Sighting, remedy: Remedy) -> String {
    let advice = match remedy {
        Remedy::SameOptions => "start it with these members in --peers and the same --quorums",
        Remedy::NewId => {
            "give it an unused --id, because a voter can't return without its data. Then start it with --join and \
             without --new-cluster"
        }
        Remedy::Join => "start it with --join and without --new-cluster",
    };
    format!(
        "{id} has no data, and {node} at {address} is already running a cluster with different initial members and \
         quorums: {} {first}\n\
         help: if {id} should be part of that cluster, {advice}\n\
         help: otherwise, correct the addresses in --peers",
        first.members()
    )
}

fn second_cluster(settings: &Settings, why: &str) -> String {
    let (founding, joining) = match settings.config.start {
        Start::FromBackup(_) => ("`Start::FromBackup`", "its peers, and start it with `Start::Join`"),
        _ => ("--new-cluster", "--peers, and start it with --join"),
    };
    let advice = if settings.protocol.recalls() {
        format!("move the whole directory away, add a current member to {joining} and without {founding}")
    } else {
        advice(settings, None).without_data()
    };
    format!(
        "{why}. The node won't run, because it may have started a second cluster\n\
         note: any writes that it has accepted exist only in {}\n\
         help: if it has lost its disk, {advice}\n\
         help: if you want a separate cluster, remove {} and take {founding} out of the node's options",
        settings.data.display(),
        settings.data.join(SECOND_CLUSTER).display()
    )
}
