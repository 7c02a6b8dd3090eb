//! Tries whether the reported tolerance is true: that many voters are killed, and the others must still accept a write.

use paxos_process::NodeSet;
use rand::RngExt;

use super::Operator;
use crate::{clock::ms, links::LONGEST_SILENCE, tools::Overview, users::User, wording::names};

impl Operator {
    /// All other faults last during the trial.
    pub(super) async fn try_tolerance(&mut self) -> Option<()> {
        // A report is about the members of one moment. And a follower needs some seconds to notice a silent link to
        // another one.
        if self.has_commands() {
            return None;
        } else if !self.world.cuts.borrow().is_empty() {
            self.world.clock.sleep((self.last_cut + LONGEST_SILENCE + ms(100)).saturating_sub(self.world.now())).await;
        }
        let Overview { members, leader, can_vote, tolerated } = self.tool().overview().await?;
        self.tell(format_args!(
            "check that a write succeeds at the reported fault tolerance of {tolerated} (leader: {leader}; able to \
             vote: {})",
            names(can_vote)
        ));
        let mut killed = NodeSet::EMPTY;
        while killed.len() < tolerated {
            let voter = if self.rng.random_bool(0.5) {
                leader
            } else {
                self.pick(can_vote.intersection(members.all_voters()))?
            };
            killed.insert(voter);
            self.stop(voter);
        }
        self.world.judge.count(if killed.is_empty() { "tolerances of 0 tried" } else { "tolerances tried" });
        let mut user = User::new(&self.world, self.tool().given);
        if user.write().await.is_none()
            && user.write().await.is_none()
            && self.members().members.number <= members.members.number
        {
            self.world.judge.complain(format!(
                "the reported fault tolerance was {tolerated}, but writes failed with {} killed",
                names(killed)
            ));
        }
        killed.iter().for_each(|node| self.start(node));
        Some(())
    }
}
