//! Loads a backup into a running cluster. Only a comparison of the cluster with the backup counts as success.
//!
//! The comparison comes before the end of the restore. The store is still closed then, so neither clients nor expiring
//! leases change it, and what is missing can still be loaded.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    hash::{BuildHasher as _, RandomState},
    io,
    time::{Instant, UNIX_EPOCH},
};

use anyhow::{Context as _, anyhow, bail, ensure};
use paxos_coordination::{
    Call, Difference, Error, Load, Request, Restore, Store,
    api::{Empty, HashKvRequest, HashKvResponse, LeaseLeasesResponse},
    decode,
};
use paxos_kv::{
    Failure, Found, Operation, Outcome, Query, Reply,
    client::{self, Address, Client, Config},
};
use paxos_process::NodeId;
use paxos_server::{
    backup::{Backup, BackupError},
    inspect::Operator,
    lines::on_stderr,
};
use prost::Message;
use tokio::runtime::{Builder, Runtime};

use super::{DISARM, NEW_CLUSTER, counted, keys_and_leases};
use crate::backup;

/// The cluster into which a backup is loaded.
pub(super) struct Cluster {
    client: Client,
    nodes: BTreeMap<NodeId, Address>,
    config: Config,
    runtime: Runtime,
}

/// Why a cluster that has answered all commands is not restored.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Mismatch {
    /// The store is still closed, and lacks this many keys and leases.
    Incomplete(usize, usize),
    /// An earlier restore has ended, and the store lacks this many keys and leases.
    Ended(usize, usize),
    /// No load can repair the store.
    Conflict,
}

impl Cluster {
    pub(super) fn at(nodes: BTreeMap<NodeId, Address>, config: Config) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        Ok(Self { client: Client::at(nodes.clone(), config.clone()).stay(), nodes, config, runtime })
    }

    /// Begins or continues a restore, and ends it.
    pub(super) fn restore(&self, restore: Restore, content: &Load) -> anyhow::Result<()> {
        match self.execute(restore.begin(content.revision)) {
            Err(error) if error.downcast_ref() == Some(&Error::Compacted) => {
                return self.difference(content)?.map_or(Ok(()), |difference| bail!(Mismatch::of(&difference, true)));
            }
            Err(error) if matches!(error.downcast_ref(), Some(client::Error::Failed(Failure::Unreadable))) => {
                on_stderr(OLD_NODES);
                self.load(content.clone())?;
                return self.compare_by_hash(content);
            }
            begun => begun?,
        }
        self.load(content.clone())?;
        let mut repetitions = 0..REPETITIONS;
        while let Some(difference) = self.difference(content)? {
            ensure!(difference.conflicts == 0 && repetitions.next().is_some(), Mismatch::of(&difference, false));
            self.load(difference.missing)?;
        }
        self.execute(restore.end(UNIX_EPOCH.elapsed().context("the system clock is set to a time before 1970")?))
    }

    fn load(&self, content: Load) -> anyhow::Result<()> {
        for part in backup::parts(content) {
            for command in Request::new(RandomState::new().hash_one(0), Call::Load(part)).commands() {
                match self.execute(Operation::Custom { command }) {
                    // The halves may not have met. The comparison shows it.
                    Err(error) if error.downcast_ref() == Some(&Error::TimedOut) => {}
                    executed => executed?,
                }
            }
        }
        Ok(())
    }

    /// A closed store answers no reads, but its leader sends a backup.
    fn difference(&self, content: &Load) -> anyhow::Result<Option<Difference>> {
        let mut config = self.config.clone();
        for (node, name) in self.nodes.iter().filter(|(node, _)| !self.config.nodes.contains_key(node)) {
            let connect = |address, until| {
                Operator::operate(address, &config.cluster, config.key.as_ref(), until).map(|_| (*node, address))
            };
            let reached = name.reach(Instant::now() + config.deadline, connect);
            config.nodes.extend(reached.ok()); // only the leader must answer
        }
        let loaded = Backup::of_cluster(&config).map_err(|error| match error {
            BackupError::NoLeader(nodes) => anyhow!("the keys cannot be verified without a leader: {nodes}"),
            BackupError::Unanswered(node, why) => anyhow!("{node} did not send its keys for verification: {why}"),
            error => anyhow::Error::from(error),
        })?;
        Ok(loaded.machine::<Store>()?.state().difference(content))
    }

    /// The first release sends no backups, but its store is open. Its hash depends on the order in which the keys were
    /// loaded, which is that of the file, because such a cluster takes no halves.
    fn compare_by_hash(&self, content: &Load) -> anyhow::Result<()> {
        let (mut whole, hash) = (Store::default(), Call::Hash(HashKvRequest { revision: content.revision + 1 }));
        whole.apply(Call::Load(content.clone()), false)?;
        let expected = HashKvResponse::decode(&whole.read(&hash)?[..])?.hash;
        let leases = self.read::<LeaseLeasesResponse>(Call::Leases(Empty {}))?.leases;
        let leases: BTreeSet<_> = leases.into_iter().map(|lease| (lease.id, lease.ttl)).collect();
        let has_leases = whole.leases().all(|(id, lease)| leases.contains(&(id, lease.ttl)));
        ensure!(has_leases && self.read::<HashKvResponse>(hash)?.hash == expected, Mismatch::Conflict);
        Ok(())
    }

    fn read<T: Message + Default>(&self, call: Call) -> anyhow::Result<T> {
        let query = Query::Custom { query: Request::new(0, call).encode_to_vec().into() };
        Ok(decode(&Reply::Found(self.runtime.block_on(self.client.read_stale(query))?))?)
    }

    fn execute(&self, command: Operation) -> anyhow::Result<()> {
        match self.runtime.block_on(self.client.execute(command))? {
            Outcome::Found(Found::Value(None)) => Ok(()),
            Outcome::Found(refusal) => Ok(decode::<Empty>(&Reply::Found(refusal)).map(drop)?),
            other => bail!("unexpected response from the cluster: {other:?}"),
        }
    }
}

impl Mismatch {
    const fn of(difference: &Difference, has_ended: bool) -> Self {
        let (keys, leases) = (difference.missing.kvs.len(), difference.missing.leases.len());
        match (difference.conflicts, has_ended) {
            (0, false) => Self::Incomplete(keys, leases),
            (0, true) => Self::Ended(keys, leases),
            _ => Self::Conflict,
        }
    }
}

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Incomplete(keys, leases) => {
                let missing = keys_and_leases(*keys, *leases);
                write!(f, "it is missing {missing}, and is still rejecting clients\nhelp: {DISARM}")
            }
            Self::Ended(0, leases) => write!(
                f,
                "an earlier restore finished with all the keys, but the cluster is missing {}, which may have expired \
                 since\nhelp: to get all the leases back, {NEW_CLUSTER}",
                counted(*leases, "lease")
            ),
            Self::Ended(keys, leases) => {
                let missing = keys_and_leases(*keys, *leases);
                write!(f, "an earlier restore finished, but the cluster is missing {missing}\nhelp: {NEW_CLUSTER}")
            }
            Self::Conflict => write!(f, "it contains different keys or leases\nhelp: {NEW_CLUSTER}"),
        }
    }
}

impl std::error::Error for Mismatch {}

/// How often one run loads the missing keys and leases again.
const REPETITIONS: usize = 2;
const OLD_NODES: &str = "warning: a node runs an older version, so this cluster will serve clients while the keys are \
    loading, and will reuse the revision numbers that followed the backup\nhelp: for a safe restore, upgrade all nodes \
    and use `restore --new-cluster`";
