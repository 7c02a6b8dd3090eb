//! Tests membership calls that overlap, are abandoned or take a long time, and leadership transfers. A new member's
//! *role* says whether it should become a voter or stay a learner.

use std::time::{Duration, Instant};

use paxos_coordination::{
    Call, Request,
    api::{Empty, Member, MemberListResponse},
    decode,
};
use paxos_kv::{Operation, client::blocking::Client, members::Roles};
use paxos_process::NodeId;
use paxos_testbed::{eventually, needs};
use prost::Message as _;

use super::{COMMAND_TIMEOUT, Cluster};

impl Cluster {
    /// Runs etcdctl commands concurrently, each against its own node, and returns their outputs.
    fn etcdctl_concurrently<const N: usize>(&self, commands: [(u8, String); N]) -> [String; N] {
        let background_job = |(index, (node, arguments)): (usize, &(u8, String))| {
            format!("ETCDCTL_ENDPOINTS=http://{} etcdctl {arguments} > output{index} 2>&1 & ", self.address(*node))
        };

        self.shell(1, &(commands.iter().enumerate().map(background_job).collect::<String>() + "wait"));
        std::array::from_fn(|index| {
            std::fs::read_to_string(self.directory.path().join(format!("output{index}"))).unwrap()
        })
    }

    /// Returns a `paxos-kv` client, which reaches the cluster without going through gRPC.
    fn kv_client(&self) -> Client {
        Client::new(paxos_kv::client::Config { deadline: COMMAND_TIMEOUT, ..self.supervisor.cluster.config() }).unwrap()
    }
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn each_member_gets_the_role_from_the_call_that_added_it() {
    let cluster = Cluster::new();
    // Two pairs of calls race to add the same peer address, once as a voter and once as a learner. Each entry is the
    // node to call, the number of the address to add, and whether to add a learner.
    let calls = [(1, 4, false), (2, 4, true), (2, 5, false), (3, 5, true)];
    let outputs = cluster.etcdctl_concurrently(calls.map(|(node, address_number, is_learner)| {
        (node, format!("member add x --peer-urls http://{} --learner={is_learner}", cluster.address(address_number)))
    }));

    let client = cluster.kv_client();
    // The roles must survive a membership change that knows nothing about them.
    let unchanged_address = [(NodeId(1), cluster.supervisor.cluster.members[&NodeId(1)].to_string())].into();
    let members = client.move_members(&unchanged_address, COMMAND_TIMEOUT).unwrap().configuration.members;

    assert_eq!(outputs.iter().filter(|output| output.contains("already exists")).count(), 2, "{outputs:?}");
    let successful_calls = outputs.iter().zip(calls).filter(|(output, _)| !output.contains("exists"));
    for (output, (_, address_number, is_learner)) in successful_calls {
        let id = NodeId(output.split_whitespace().nth(1).unwrap().parse().expect(output));
        assert_eq!(members.addresses[&id], cluster.address(address_number).to_string());
        assert_eq!(Roles::of(&members).should_vote(id), Some(!is_learner));
    }

    // Promoting a learner that hasn't started keeps waiting for as long as the caller allows.
    let start = Instant::now();
    assert!(cluster.etcdctl(1, "member promote 4 --command-timeout 6s").contains("Error"));
    assert!(start.elapsed() >= Duration::from_secs(5));
}

/// Earlier versions store a "should vote" flag for a member before they add it, so an abandoned call leaves the flag
/// behind.
#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_restart_clears_a_voter_flag_left_by_an_earlier_version() {
    let mut cluster = Cluster::new();
    let set_voter_flag = Call::Publish(Member { id: 4, is_learner: false, ..Member::default() });
    let client = cluster.kv_client();
    let command = Request::new(1, set_voter_flag).encode_to_vec().into();
    client.wait(|client| client.execute(Operation::Custom { command })).unwrap();

    cluster.supervisor.kill(NodeId(3));
    cluster.start_node(3, &[]);

    let start = Instant::now();
    let config = cluster.supervisor.cluster.config();
    let is_cleared = || {
        let mut connection = paxos_node::Client::connect(
            config.nodes[&NodeId(1)],
            &config.cluster,
            config.key.as_ref(),
            start + COMMAND_TIMEOUT,
        )
        .unwrap();
        let response =
            connection.ask(&Request::new(2, Call::Published(Empty {})).ask(), start + COMMAND_TIMEOUT).unwrap();
        let MemberListResponse { members, .. } = decode(&response).unwrap();
        members.iter().any(|member| member.id == 4 && member.is_learner)
    };
    eventually("the flag is cleared", is_cleared);
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn leadership_can_be_transferred_to_each_voter() {
    let cluster = Cluster::new();
    let endpoints = [1, 2, 3].map(|node| cluster.address(node).to_string()).join(",");
    let move_leader = format!("env -u ETCDCTL_ENDPOINTS etcdctl --endpoints {endpoints} move-leader");
    for target in 1..=3 {
        eventually(&format!("n{target} leads"), || {
            cluster.shell(1, &format!("{move_leader} {target}")).status.success()
        });
    }
}
