//! Tests that `Client::members` never returns an outdated membership. A node without data relies on this, because it
//! starts as a new node if the response says that it is a learner.

use std::{cell::Cell, fs, future::pending, time::Duration};

use paxos_kv::client::{Client, Config, NodeId};
use paxos_testbed::Relay;
use tokio::{runtime::Builder, select, time::sleep};

use super::{
    actions::Mistake,
    site::{CLUSTER_NAME, Setup, Site},
};
use crate::support::run_with_retries;

/// The client finds the leader by reading the empty key. A relay holds back the response to that read while the test
/// restarts the leader, so that the client's next request reaches the restarted node.
#[test]
fn a_leader_that_restarts_between_two_requests_reports_the_current_members() {
    let mut site = Site::start_cluster(0, Setup { protocol: "raft", founders: 1, ..Setup::default() });
    let id = site.new_machine();
    let leader_address = site.machines[&1].address.clone();
    site.add_member("add", id, Mistake::Nothing);

    let (code, ..) = run_with_retries(site.command(&site.command_line("kv put")).args(["", MARKER_VALUE]));
    assert_eq!(code, 0);

    let runtime = Builder::new_current_thread().enable_all().build().unwrap();
    let has_restarted = Cell::new(false);
    site.wait_for("n1 answers the read", |site| {
        site.run_until_success("kv transfer 1");

        let relay = Relay::to(leader_address.parse().unwrap());
        relay.hold_answers_with(MARKER_VALUE);
        let relay_config = Config::new([(NodeId(1), relay.address())].into(), CLUSTER_NAME.into());
        let client = Client::new(Config { deadline: Duration::from_secs(2), ..relay_config });

        let restart = async {
            while !relay.has_held() {
                sleep(Duration::from_millis(1)).await; // the client's deadline ends this loop
            }

            for id in [1, 2] {
                site.kill(id);
            }
            let _ = fs::remove_file(site.path("n1/chosen")); // this file is only a hint, which a crash can lose
            site.start(1);
            site.wait_for_log(1, "is ready at");

            has_restarted.set(true);
            relay.heal();
            // Never finish, so that the `select!` below ends with the client's response.
            pending().await
        };

        let response = runtime.block_on(async {
            select! { response = client.members() => response, never = restart => never }
        });
        if let Ok(report) = response {
            assert_eq!(report.configuration.members.voters().len(), 2, "{report:?}");
        }
        has_restarted.get().then_some(())
    });
}

/// The value stored under the empty key, by which the relay recognises the response to hold back.
const MARKER_VALUE: &str = "value-of-the-empty-key";
