//! Checks the fault tolerance that `paxos members` reports. The operator kills that many voters, and the remaining ones
//! must still accept a write.

use paxos_process::NodeSet;
use rand::RngExt;

use super::Operator;
use crate::{clock::ms, links::SILENCE_TIMEOUT, text::format_nodes, tools::Overview, users::User};

impl Operator {
    /// Tests the reported fault tolerance, leaving all other faults in place. Returns `None` if the test isn't
    /// currently possible.
    pub(super) async fn check_tolerance(&mut self) -> Option<()> {
        // A report applies only to the membership at the time, which a running command could change.
        if self.has_running_commands() {
            return None;
        }

        // A follower takes a few seconds to notice that its link to another follower has gone silent.
        if !self.world.cut_links.borrow().is_empty() {
            let noticed_at = self.last_cut_at + SILENCE_TIMEOUT + ms(100);
            self.world.clock.sleep(noticed_at.saturating_sub(self.world.now())).await;
        }

        let Overview { configuration, leader, can_vote, fault_tolerance } = self.tool().overview().await?;
        self.log(format_args!(
            "check that a write succeeds at the reported fault tolerance of {fault_tolerance} (leader: {leader}; \
             able to vote: {})",
            format_nodes(can_vote)
        ));

        // Kill as many voters as may fail, with a bias towards the leader.
        let mut killed_voters = NodeSet::EMPTY;
        while killed_voters.len() < fault_tolerance {
            let voter = if self.rng.random_bool(0.5) {
                leader
            } else {
                self.pick_node(can_vote.intersection(configuration.all_voters()))?
            };
            killed_voters.insert(voter);
            self.kill(voter);
        }
        self.world.checker.count(if killed_voters.is_empty() { "tolerances of 0 tried" } else { "tolerances tried" });

        // The write gets two attempts.
        let mut user = User::new(&self.world, self.tool().addresses);
        let writes_failed = user.write().await.is_none() && user.write().await.is_none();
        let is_same_membership = self.configuration().members.number <= configuration.members.number;
        if writes_failed && is_same_membership {
            self.world.checker.fail_with_message(format!(
                "the reported fault tolerance was {fault_tolerance}, but writes failed with {} killed",
                format_nodes(killed_voters)
            ));
        }

        for node in killed_voters {
            self.start(node);
        }
        Some(())
    }
}
