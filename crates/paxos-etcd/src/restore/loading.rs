//! Loads a backup into a running cluster. The restore only succeeds once the cluster's contents have been verified
//! against the backup.
//!
//! Verification happens before the restore is finished. The store is still *closed* at that point, so neither clients
//! nor expiring leases can change it, and anything that is missing can still be loaded.

use std::{
    collections::BTreeMap,
    fmt,
    hash::{BuildHasher as _, RandomState},
    io,
    time::{Instant, UNIX_EPOCH},
};

use anyhow::{Context as _, anyhow, bail, ensure};
use paxos_coordination::{Call, Difference, Error, Load, Request, Restore, Store, api::Empty, decode};
use paxos_kv::{
    Found, Operation, Outcome, Reply,
    client::{Address, Client, Config},
};
use paxos_process::NodeId;
use paxos_server::{
    backup::{Backup, BackupError},
    inspect::Operator,
};
use tokio::runtime::{Builder, Runtime};

use super::{DISARM_HELP, NEW_CLUSTER_HELP, format_count, format_keys_and_leases};
use crate::backup;

/// A client for the cluster that a backup is being loaded into.
pub(super) struct TargetCluster {
    client: Client,
    nodes: BTreeMap<NodeId, Address>,
    config: Config,
    runtime: Runtime,
}

/// How a cluster differs from the backup even though it has responded to every command.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Mismatch {
    /// The store is still closed, and is missing this many keys and leases.
    Incomplete(usize, usize),
    /// An earlier restore has already finished, but the store is missing this many keys and leases.
    AlreadyFinished(usize, usize),
    /// The store has different contents, so loading more can't fix it.
    Conflict,
}

impl TargetCluster {
    /// Creates a client that never switches to another cluster.
    pub(super) fn new(nodes: BTreeMap<NodeId, Address>, config: Config) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        Ok(Self { client: Client::at(nodes.clone(), config.clone()).pin_cluster(), nodes, config, runtime })
    }

    /// Starts or resumes a restore, loads and verifies the content, and finishes the restore.
    pub(super) fn restore(&self, restore: Restore, content: &Load) -> anyhow::Result<()> {
        match self.execute(restore.begin(content.revision)) {
            // This restore has already finished, so only verify it.
            Err(error) if error.downcast_ref() == Some(&Error::Compacted) => {
                return match self.find_difference(content)? {
                    Some(difference) => {
                        let has_finished = true;
                        bail!(Mismatch::from_difference(&difference, has_finished))
                    }
                    None => Ok(()),
                };
            }
            result => result?,
        }

        self.load(content.clone())?;

        // Reload whatever is missing, unless the store has conflicting contents or the retries have run out.
        let has_finished = false;
        let mut retries = 0..MAX_RETRIES;
        while let Some(difference) = self.find_difference(content)? {
            let can_retry = difference.conflicts == 0 && retries.next().is_some();
            ensure!(can_retry, Mismatch::from_difference(&difference, has_finished));
            self.load(difference.missing)?;
        }

        self.execute(restore.end(UNIX_EPOCH.elapsed().context("the system clock is set to a time before 1970")?))
    }

    /// Sends keys and leases to the cluster. Success doesn't prove that the store has them all.
    fn load(&self, content: Load) -> anyhow::Result<()> {
        for part in backup::split_load(content) {
            let random_id = RandomState::new().hash_one(0);
            for command in Request::new(random_id, Call::Load(part)).commands() {
                match self.execute(Operation::Custom { command }) {
                    // A long write is sent as two commands, and the store may not have joined these halves.
                    // Verification will detect that.
                    Err(error) if error.downcast_ref() == Some(&Error::TimedOut) => {}
                    result => result?,
                }
            }
        }
        Ok(())
    }

    /// Compares the cluster's store with `content`. A closed store doesn't serve reads, so this fetches a backup from
    /// the leader instead.
    fn find_difference(&self, content: &Load) -> anyhow::Result<Option<Difference>> {
        // Add a reachable address for each node that the configuration doesn't have one for yet.
        let mut config = self.config.clone();
        for (node, host) in self.nodes.iter().filter(|(node, _)| !self.config.nodes.contains_key(node)) {
            let connect = |address, deadline| {
                Operator::operate(address, &config.cluster, config.key.as_ref(), deadline).map(|_| (*node, address))
            };
            let resolved = host.reach(Instant::now() + config.deadline, connect);
            config.nodes.extend(resolved.ok()); // only the leader has to be reachable
        }

        let backup = Backup::of_cluster(&config).map_err(|error| match error {
            BackupError::NoLeader(nodes) => anyhow!("the keys cannot be verified without a leader: {nodes}"),
            BackupError::Unanswered(node, reason) => anyhow!("{node} did not send its keys for verification: {reason}"),
            error => anyhow::Error::from(error),
        })?;
        Ok(backup.machine::<Store>()?.state().difference(content))
    }

    /// Executes a write. The store responds with an empty value on success, and otherwise with an encoded error.
    fn execute(&self, command: Operation) -> anyhow::Result<()> {
        match self.runtime.block_on(self.client.execute(command))? {
            Outcome::Found(Found::Value(None)) => Ok(()),
            Outcome::Found(rejection) => Ok(decode::<Empty>(&Reply::Found(rejection)).map(drop)?),
            other => bail!("unexpected response from the cluster: {other:?}"),
        }
    }
}

impl Mismatch {
    /// Classifies a difference. `has_finished` says whether an earlier restore has already opened the store to clients.
    const fn from_difference(difference: &Difference, has_finished: bool) -> Self {
        let missing_keys = difference.missing.kvs.len();
        let missing_leases = difference.missing.leases.len();
        match (difference.conflicts, has_finished) {
            (0, false) => Self::Incomplete(missing_keys, missing_leases),
            (0, true) => Self::AlreadyFinished(missing_keys, missing_leases),
            _ => Self::Conflict,
        }
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Incomplete(keys, leases) => {
                let missing = format_keys_and_leases(*keys, *leases);
                write!(f, "it is missing {missing}, and is still rejecting clients\nhelp: {DISARM_HELP}")
            }
            Self::AlreadyFinished(0, leases) => write!(
                f,
                "an earlier restore finished with all the keys, but the cluster is missing {}, which may have expired \
                 since\nhelp: to get all the leases back, {NEW_CLUSTER_HELP}",
                format_count(*leases, "lease")
            ),
            Self::AlreadyFinished(keys, leases) => {
                let missing = format_keys_and_leases(*keys, *leases);
                write!(f, "an earlier restore finished, but the cluster is missing {missing}\nhelp: {NEW_CLUSTER_HELP}")
            }
            Self::Conflict => write!(f, "it contains different keys or leases\nhelp: {NEW_CLUSTER_HELP}"),
        }
    }
}

impl std::error::Error for Mismatch {}

/// How many times one run reloads missing keys and leases before it gives up.
const MAX_RETRIES: usize = 2;
