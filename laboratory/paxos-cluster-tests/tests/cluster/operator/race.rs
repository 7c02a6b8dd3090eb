//! A node without data starts as a new one if `Client::members` says that it is a learner. So this answer must never be
//! old.

use std::{cell::Cell, fs, future::pending, time::Duration};

use paxos_kv::client::{Client, Config, NodeId};
use paxos_testbed::Relay;
use tokio::{runtime::Builder, select, time::sleep};

use super::{
    actions::Slip,
    site::{NAME, Setup, Site},
};
use crate::support::executed;

/// The client finds the leader with a read of the empty key. A relay restarts the leader while this answer is on its
/// way.
#[test]
fn a_leader_that_restarts_between_two_requests_reports_no_older_members() {
    let mut site = Site::found(0, Setup { protocol: "raft", founders: 1, ..Setup::default() });
    let (id, leader) = (site.new_machine(), site.machines[&1].address.clone());
    site.bring("add", id, Slip::Nothing);
    assert_eq!(executed(site.command(&site.tool("kv put")).args(["", MARK])).0, 0);
    let (runtime, has_restarted) = (Builder::new_current_thread().enable_all().build().unwrap(), Cell::new(false));
    site.until("n1 answers the read", |site| {
        site.ask("kv transfer 1");
        let relay = Relay::to(leader.parse().unwrap());
        relay.hold_answers_with(MARK);
        let config = Config::new([(NodeId(1), relay.address())].into(), NAME.into());
        let client = Client::new(Config { deadline: Duration::from_secs(2), ..config });
        let restart = async {
            while !relay.has_held() {
                sleep(Duration::from_millis(1)).await; // the deadline of the client ends this loop
            }
            [1, 2].into_iter().for_each(|id| site.kill(id));
            let _ = fs::remove_file(site.path("n1/chosen")); // a crash can lose this hint
            site.start(1);
            site.prints(1, "is ready at");
            has_restarted.set(true);
            relay.heal();
            pending().await
        };
        let answer = runtime.block_on(async {
            select! { answer = client.members() => answer, never = restart => never }
        });
        answer.iter().for_each(|report| assert_eq!(report.configuration.members.voters().len(), 2, "{report:?}"));
        has_restarted.get().then_some(())
    });
}

const MARK: &str = "value-of-the-empty-key";
