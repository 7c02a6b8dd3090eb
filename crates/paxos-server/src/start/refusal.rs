//! Turns each reason why a node won't run into an error message with advice for the operator.

use paxos_host::start::{PeerStatus, Refusal, Remedy};
use paxos_kv::members::Objection;
use paxos_process::NodeId;

use super::host::Host;
use crate::{
    NodeError, Start,
    cluster::Cause,
    data::markers::SECOND_CLUSTER_FILE,
    node::{
        settings::Settings,
        target::{advice_for, target_options},
    },
    options::identity::protocol_id,
};

/// Converts `refusal` into the error that the node exits with. If the cause is lost data, also tells the node's owner
/// that a restart won't help.
pub(super) fn refusal_error(host: &Host, refusal: Refusal) -> NodeError {
    use NodeError::{Config, ForeignData, LostData};

    let settings = &host.settings;
    let Settings { id, protocol, ref data_dir, .. } = *settings;
    if matches!(
        refusal,
        Refusal::SecondCluster(_)
            | Refusal::NoData
            | Refusal::NotNew(_)
            | Refusal::LostVoter(_)
            | Refusal::LostLearner(_)
    ) {
        host.owner.on_failure(Cause::NoRecovery);
    }

    match refusal {
        Refusal::Removed => NodeError::Removed,
        Refusal::Disagreement(message) => NodeError::Panicked(settings.disagreement_guard().with_advice(&message)),
        Refusal::SecondCluster(reason) => LostData(second_cluster_message(settings, &reason)),
        // Repeat the check to get its error message. It passes only if the data has appeared since the first check.
        Refusal::DataExpected => settings.check_expected_data().err().unwrap_or_else(|| {
            LostData(format!(
                "the data in {} appeared only after {id} had started\nhelp: start the node again",
                data_dir.display()
            ))
        }),
        Refusal::NoData => LostData(advice_for(settings, None).no_data_message(/* may_be_new */ true)),
        Refusal::NotNew(reason) => LostData(advice_for(settings, None).not_new_message(&reason)),
        Refusal::LostVoter(configuration) => {
            LostData(advice_for(settings, Some(&configuration)).no_data_message(/* may_be_new */ false))
        }
        Refusal::LostLearner(configuration) => LostData(format!(
            "the learner {id} has lost its data\n\
             help: remove it with `paxos members remove {} {}`, then add it again with a new ID and --learner",
            id.0,
            target_options(settings, Some(&configuration))
        )),
        Refusal::FirstMember => Config(format!(
            "cannot join, because {id} is one of the cluster's initial members\nhelp: start it without --join"
        )),
        Refusal::NoPeers => {
            Config(format!("{id} has no data and doesn't know any other node\nhelp: add a current member to --peers"))
        }
        Refusal::FixedMembership => Config(format!("cannot join: {}", Objection::Fixed)),
        Refusal::OtherProtocol(cluster_protocol) => {
            let own_protocol = protocol_id(protocol, settings.machine.as_deref());
            Config(format!(
                "the cluster uses the protocol {cluster_protocol:?}, but this node uses {own_protocol:?}\n\
                 help: check --protocol"
            ))
        }
        Refusal::OtherInitialMembers(peer, remedy) => Config(different_initial_members_message(id, &peer, remedy)),
        Refusal::ConflictingLog(PeerStatus { node, address, .. }) => ForeignData(format!(
            "the data in {} belongs to a cluster whose initial members differ from those of {node} at {address}\n\
             help: if {id} should be in the same cluster as {node}, move the whole directory away and start it with \
             --join",
            data_dir.display()
        )),
    }
}

/// Builds the message for a node without data that finds a peer running a cluster with different initial members.
fn different_initial_members_message(
    id: NodeId,
    PeerStatus { node, address, initial_members, .. }: &PeerStatus,
    remedy: Remedy,
) -> String {
    let advice = match remedy {
        Remedy::UseSameOptions => "start it with these members in --peers and the same --quorums",
        Remedy::UseNewId => {
            "give it an unused --id, because a voter can't return without its data. Then start it with --join and \
             without --new-cluster"
        }
        Remedy::Join => "start it with --join and without --new-cluster",
    };

    format!(
        "{id} has no data, and {node} at {address} is already running a cluster with different initial members and \
         quorums: {} {initial_members}\n\
         help: if {id} should be part of that cluster, {advice}\n\
         help: otherwise, correct the addresses in --peers",
        initial_members.members()
    )
}

/// Builds the message for a node that may have created a second cluster after losing its data.
fn second_cluster_message(settings: &Settings, reason: &str) -> String {
    let (founding_option, join_instructions) = match settings.config.start {
        Start::FromBackup(_) => ("`Start::FromBackup`", "its peers, and start it with `Start::Join`"),
        _ => ("--new-cluster", "--peers, and start it with --join"),
    };
    let can_recover = settings.protocol.recovers_lost_disk();
    let advice = if can_recover {
        format!(
            "move the whole directory away, add a current member to {join_instructions} and without {founding_option}"
        )
    } else {
        advice_for(settings, None).data_loss_advice()
    };

    format!(
        "{reason}. The node won't run, because it may have started a second cluster\n\
         note: any writes that it has accepted exist only in {}\n\
         help: if it has lost its disk, {advice}\n\
         help: if you want a separate cluster, remove {} and take {founding_option} out of the node's options",
        settings.data_dir.display(),
        settings.data_dir.join(SECOND_CLUSTER_FILE).display()
    )
}
