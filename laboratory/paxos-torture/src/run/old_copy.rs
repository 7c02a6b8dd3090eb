//! The `copy` fault. It ends all other faults and restarts the leader with an old copy of its data (see `copy.rs`). The
//! node must detect this and exit, after which it gets its real data back.

use std::time::Duration;

use anyhow::Context;
use paxos_quick::load::Load;

use super::Run;
use crate::copy::OldCopy;

impl Run {
    /// Injects the old-copy fault. If the cluster isn't stable enough, the fault is skipped, and the results count the
    /// skip.
    pub(super) fn inject_old_copy(&mut self, load: &Load) -> anyhow::Result<()> {
        if let Err(reason) = self.try_inject_old_copy(load)? {
            self.log_event("old copy skipped", &reason);
            *self.nemesis.observations.counts.entry("old copy left out").or_default() += 1;
        }
        Ok(())
    }

    /// Runs all the steps of the fault. The inner error gives the reason for skipping it, whereas the outer error
    /// aborts the run.
    fn try_inject_old_copy(&mut self, load: &Load) -> anyhow::Result<Result<(), String>> {
        // End the other faults, and wait for the cluster to settle.
        let kill_all = false;
        self.nemesis.heal(kill_all)?;

        let settled_leader = |run: &Self| {
            let is_settled = run.nemesis.are_all_nodes_ready() && run.nemesis.goal.is_none();
            if is_settled { OldCopy::find_victim(&run.nemesis.supervisor.cluster) } else { None }
        };
        let settled =
            self.wait_with_timeout(PREPARATION_TIMEOUT, "the cluster to settle", |run| settled_leader(run).is_some())?;
        let Some(victim) = settled.and_then(|()| settled_leader(self)) else {
            return Ok(Err("the cluster did not settle in time".into()));
        };

        let copy = match OldCopy::create(&self.nemesis.supervisor, victim) {
            Ok(copy) => copy,
            Err(error) => return Ok(Err(format!("cannot copy {victim}'s data: {error}"))),
        };

        // Let the copy become outdated. The second round ensures that the peers have had time to see a write that
        // started after the copy was made.
        for _ in 0..2 {
            let outdated_at = load.now() + OldCopy::MIN_AGE.as_nanos() as u64;
            let has_written = self
                .wait_with_timeout(PREPARATION_TIMEOUT, "more writes", |_| load.last_write_time() > outdated_at)?
                .is_some();
            if !has_written || settled_leader(self) != Some(victim) {
                return Ok(Err(format!(
                    "{victim} did not keep acknowledging writes as the leader of a settled cluster"
                )));
            }
        }

        // Restart the node with the copy, and expect it to exit.
        self.log_event("old copy", &format!("{victim} (leader)"));
        self.nemesis.kill_without_restart(victim);
        copy.swap().with_context(|| format!("cannot replace {victim}'s data with the old copy"))?;
        self.nemesis.start_with_old_copy(victim)?;

        let exit =
            self.wait_until("the node with the old copy to stop", |run| run.nemesis.node_on_old_copy.is_none())?;
        if exit.is_none() {
            self.nemesis.node_on_old_copy = None;
            self.nemesis.observations.violations.push(format!("{victim} kept running on an old copy of its data"));
        }

        // Give the node its real data back.
        self.nemesis.kill_without_restart(victim);
        copy.swap().with_context(|| format!("cannot restore {victim}'s real data"))?;
        self.nemesis.start_node(victim, None)?;
        Ok(Ok(()))
    }
}

/// How long to wait for the cluster to settle, and for each round of writes.
const PREPARATION_TIMEOUT: Duration = Duration::from_secs(3);
