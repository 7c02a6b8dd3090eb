//! The error and the advice for each reason why a node does not run.

use paxos_host::start::{Refusal, Remedy, Sighting};
use paxos_kv::members::Objection;
use paxos_process::NodeId;

use super::host::Host;
use crate::{
    NodeError, Start,
    data::marks::SECOND_CLUSTER,
    node::{settings::Settings, target::target},
    options::{
        advice::{forgotten, remembered, without_data},
        identity::words_with,
    },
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
            LostData(format!("the data in {} have appeared after the start of {id}: start it again", data.display()))
        }),
        Refusal::NoData => LostData(forgotten(protocol, id, data, &target(settings, None), true)),
        Refusal::NotNew(why) => LostData(format!("{}: {why}", remembered(protocol, id, &target(settings, None)))),
        Refusal::LostVoter(now) => LostData(forgotten(protocol, id, data, &target(settings, Some(&now)), false)),
        Refusal::LostLearner(now) => LostData(format!(
            "the learner {id} has lost its data: use `paxos members remove {} {}`, and add this node with a new ID",
            id.0,
            target(settings, Some(&now))
        )),
        Refusal::FirstMember => Config(format!("{id} is one of the first members: start it without --join")),
        Refusal::NoPeers => {
            Config(format!("{id} has no data, and knows no other node: add a current member to --peers"))
        }
        Refusal::FixedMembers => Config(format!("cannot join: {}", Objection::Fixed)),
        Refusal::OtherProtocol(used) => {
            let own = words_with(protocol, settings.machine.as_deref());
            Config(format!("the cluster uses {used:?}, but this node {own:?}: check --protocol"))
        }
        Refusal::OtherFirstMembers(peer, remedy) => Config(other_first_members(id, &peer, remedy)),
        Refusal::UsedLog(Sighting { node, address, .. }) => ForeignData(format!(
            "the data in {} belong to a cluster with other first members than that of {node} at {address}. If {id} should \
             be a part of that cluster, move the whole directory away, and start it with --join",
            data.display()
        )),
    }
}

fn other_first_members(id: NodeId, Sighting { node, address, first, .. }: &Sighting, remedy: Remedy) -> String {
    let advice = match remedy {
        Remedy::SameOptions => "give it these members in --peers, and the same --quorums",
        Remedy::NewId => {
            "it needs an unused --id, because a voter cannot return without its data. Then start it with --join, and without \
             --new-cluster"
        }
        Remedy::Join => "start it with --join, and without --new-cluster",
    };
    format!(
        "{id} has no data, and {node} at {address} already runs a cluster with other first members: {} {first}. If {id} \
         should be a part of this cluster, {advice}. Otherwise, correct the addresses in --peers",
        first.members()
    )
}

fn second_cluster(settings: &Settings, why: &str) -> String {
    let (founding, joining) = match settings.config.start {
        Start::FromBackup(_) => ("`Start::FromBackup`", "its peers, and start it with `Start::Join`"),
        _ => ("--new-cluster", "--peers, and start it with --join"),
    };
    let advice = if settings.protocol.recalls() {
        format!("move the whole directory away, add a current member to {joining}, and without {founding}")
    } else {
        without_data(settings.protocol, settings.id, &settings.data, &target(settings, None))
    };
    format!(
        "{why}. It stops, because it may now run a second cluster. Writes that it has accepted are only in {}. If it has \
         lost its disk, {advice}. If you want a separate cluster, remove {}, and take {founding} out of its options",
        settings.data.display(),
        settings.data.join(SECOND_CLUSTER).display()
    )
}
