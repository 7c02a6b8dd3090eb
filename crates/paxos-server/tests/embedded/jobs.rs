//! The queue of jobs in the book. `follow.rs` tests it, and `xtask/tests/outside.rs` compiles it with the dependencies
//! that the book lists.

use std::{
    collections::BTreeSet,
    time::{Duration, UNIX_EPOCH},
};

use paxos_server::{Error, Replicated, StateMachine};
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

// ANCHOR: machine
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Jobs(BTreeSet<Job>);

/// The time from which a job can be claimed, and its unique name.
pub(crate) type Job = (u64, String);

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Command {
    /// Carries the current time, so that the oldest job comes first.
    Add(Job),
    Claim {
        now: u64,
    },
    Finish(Job),
}

impl StateMachine for Jobs {
    const NAME: &'static str = "jobs";
    type Command = Command;
    type Query = u64;
    type Answer = Option<Job>;

    fn apply(&mut self, command: Command) -> Option<Job> {
        match command {
            Command::Add(job) => _ = self.0.insert(job),
            Command::Finish(job) => _ = self.0.remove(&job),
            Command::Claim { now } => {
                let (_, name) = self.0.take(&self.read(now)?)?;
                let claimed = (now.saturating_add(60), name); // the claim expires after a minute
                self.0.insert(claimed.clone());
                return Some(claimed);
            }
        }
        None
    }

    /// Returns the next job that can be claimed at time `now`.
    fn read(&self, now: u64) -> Option<Job> {
        self.0.first().filter(|(free_from, _)| *free_from <= now).cloned()
    }
}

/// Seconds since the Unix epoch. Only callers read this clock; `apply` never does.
pub(crate) fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}
// ANCHOR_END: machine

// ANCHOR: wait
pub(crate) async fn wait_for_job(node: &Replicated<Jobs>) -> Result<Job, Error> {
    loop {
        let (free, mut commands) = node.follow(|jobs| jobs.read(now())).await?;
        if free.is_none() {
            let _ = timeout(Duration::from_secs(1), commands.next()).await; // no command signals that a claim expired
        } else if let Some(job) = node.apply(Command::Claim { now: now() }).await? {
            return Ok(job);
        }
    }
}
// ANCHOR_END: wait
