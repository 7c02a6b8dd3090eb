//! The job queue that the book uses as an example. A worker claims a job, which hides it from the other workers for a
//! minute, and finishes it to remove it. If the worker fails, the job becomes available again.
//!
//! `follow.rs` tests the queue, and `xtask/tests/outside.rs` compiles it with the dependencies that the book lists.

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

/// The earliest time at which the job can be claimed, and the job's unique name.
pub(crate) type Job = (u64, String);

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Command {
    /// Adds a job. Its time should be the current time, so that the oldest job is claimed first.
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
        self.0.first().filter(|(available_at, _)| *available_at <= now).cloned()
    }
}

/// Returns the seconds since the Unix epoch. Only callers read this clock; `apply` never does.
pub(crate) fn now() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}
// ANCHOR_END: machine

// ANCHOR: wait
pub(crate) async fn wait_for_job(node: &Replicated<Jobs>) -> Result<Job, Error> {
    loop {
        let (available_job, mut commands) = node.follow(|jobs| jobs.read(now())).await?;
        if available_job.is_none() {
            let _ = timeout(Duration::from_secs(1), commands.next()).await; // no command signals that a claim expired
        } else if let Some(job) = node.apply(Command::Claim { now: now() }).await? {
            return Ok(job);
        }
    }
}
// ANCHOR_END: wait
