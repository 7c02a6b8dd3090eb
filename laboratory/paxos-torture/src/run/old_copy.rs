//! All faults end, and the leader starts with an old copy of its data. It must stop, and then gets its real data back.

use std::time::Duration;

use anyhow::Context;
use paxos_quick::load::Load;

use super::Run;
use crate::copy::OldCopy;

impl Run {
    /// If the cluster is not calm enough, no node gets the copy, and the verdict counts this.
    pub(super) fn start_old_copy(&mut self, load: &Load) -> anyhow::Result<()> {
        if let Err(why) = self.try_old_copy(load)? {
            self.say("old copy skipped", &why);
            *self.nemesis.record.counts.entry("old copy left out").or_default() += 1;
        }
        Ok(())
    }

    fn try_old_copy(&mut self, load: &Load) -> anyhow::Result<Result<(), String>> {
        self.nemesis.heal(false)?;
        let victim = |run: &Self| {
            let is_calm = run.nemesis.is_whole() && run.nemesis.goal.is_none();
            is_calm.then(|| OldCopy::victim(&run.nemesis.supervisor.cluster)).flatten()
        };
        let calm = self.wait_for(CALM, "the cluster to settle", |run| victim(run).is_some())?;
        let Some(node) = calm.and_then(|()| victim(self)) else {
            return Ok(Err("the cluster did not settle in time".into()));
        };
        let copy = match OldCopy::of(&self.nemesis.supervisor, node) {
            Ok(copy) => copy,
            Err(error) => return Ok(Err(format!("cannot copy {node}'s data: {error}"))),
        };
        // The second round makes sure that the peers have had time for a write that began after the copy.
        for _ in 0..2 {
            let old = load.now() + OldCopy::AGE.as_nanos() as u64;
            let has_written = self.wait_for(CALM, "more writes", |_| old < load.last_write_time())?.is_some();
            if !has_written || victim(self) != Some(node) {
                return Ok(Err(format!("{node} did not keep acknowledging writes as the leader of a settled cluster")));
            }
        }
        self.say("old copy", &format!("{node} (leader)"));
        self.nemesis.hold(node);
        copy.swap().with_context(|| format!("cannot replace {node}'s data with the old copy"))?;
        self.nemesis.start_with_old_copy(node)?;
        if self.wait("the node with the old copy to stop", |run| run.nemesis.old_copy.is_none())?.is_none() {
            self.nemesis.old_copy = None;
            self.nemesis.record.wrong.push(format!("{node} kept running on an old copy of its data"));
        }
        self.nemesis.hold(node);
        copy.swap().with_context(|| format!("cannot restore {node}'s real data"))?;
        self.nemesis.start(node, None).map(Ok)
    }
}

/// How long to wait for each condition of the copy.
const CALM: Duration = Duration::from_secs(3);
