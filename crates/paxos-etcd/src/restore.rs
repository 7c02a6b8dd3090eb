//! Restores a file of `paxos backup` or of `etcdctl snapshot save`: into new directories, or into a cluster that runs.
//! `restoring.rs` in `paxos-coordination` has the rules.

use std::{
    hash::{BuildHasher as _, RandomState},
    num::NonZeroU64,
    path::Path,
    process::ExitCode,
    time::UNIX_EPOCH,
};

use anyhow::{Context as _, bail};
use paxos_coordination::{Call, Error, Load, Request, Restore, Store, api::Empty, decode};
use paxos_kv::{
    Failure, Found, Machine, Operation, Outcome, Reply,
    client::{self, Client},
};
use paxos_server::{
    backup::{Backup, BackupError},
    etcd::{MACHINE, is_other_cluster},
    lines::on_stderr,
    tls::ClientFlags,
    tools::{
        backup::{Description, Opened},
        output::{failed, invalid, tell},
    },
};

use crate::backup;

/// Reads a file for the commands that this program shares with `paxos`.
pub(crate) fn open(file: &Path) -> Result<Opened, BackupError> {
    let (content, source, description) = read(file)?;
    let store = Store::prepared(content).map_err(|_| BackupError::Damaged)?;
    Ok((Backup::prepared(source.as_deref(), store)?, description))
}

/// The command `restore --cluster` for a cluster that exists. It checks the whole file before it sends the first part.
pub(crate) fn into_running(file: &Path, cluster: &Path, tls: &ClientFlags, json: bool) -> anyhow::Result<ExitCode> {
    let name = cluster.display();
    if is_other_cluster(cluster) {
        bail!(invalid(format_args!("the cluster in {name} does not serve the API of etcd")));
    }
    let (content, _, description) =
        read(file).map_err(|error| invalid(format_args!("cannot restore {}: {error}", file.display())))?;
    let (nodes, mut config) = client::file::read(&cluster.join("cluster.toml")).map_err(invalid)?;
    config.key = tls.added_to(config.key).map_err(invalid)?;
    let client = Client::at(nodes, config);
    let (keys, leases, revision) = (content.kvs.len(), content.leases.len(), content.revision);
    let checksum = NonZeroU64::new(u64::from_str_radix(&description.checksum[..16], 16)?).unwrap_or(NonZeroU64::MIN);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(load(&client, Restore::of(checksum), content)).map_err(|error| {
        let problem = match error.downcast_ref() {
            Some(Error::NotEmpty) => {
                format!("clients have written to {name}, or it has another backup: restore into a new cluster")
            }
            _ => {
                format!("the cluster in {name} has not loaded the file: {error}. Start all its nodes, and repeat this")
            }
        };
        failed(problem, false, json)
    })?;
    tell(json, &description.fields, format_args!("Restored {keys} keys and {leases} leases from revision {revision}."));
    Ok(ExitCode::SUCCESS)
}

async fn load(client: &Client, restore: Restore, content: Load) -> anyhow::Result<()> {
    let is_closed = match execute(client, restore.begin(content.revision)).await {
        Err(error) if error.downcast_ref() == Some(&Error::Compacted) => return Ok(()), // an earlier run has done all
        Err(error) if matches!(error.downcast_ref(), Some(client::Error::Failed(Failure::Unreadable))) => {
            on_stderr(OLD_NODES);
            false
        }
        begun => begun.map(|()| true)?,
    };
    for part in backup::parts(content) {
        for command in Request::new(RandomState::new().hash_one(0), Call::Load(part)).commands() {
            execute(client, Operation::Custom { command }).await?;
        }
    }
    if is_closed {
        execute(client, restore.end(UNIX_EPOCH.elapsed().context("the clock is before 1970")?)).await?;
    }
    Ok(())
}

async fn execute(client: &Client, command: Operation) -> anyhow::Result<()> {
    match client.execute(command).await? {
        Outcome::Found(Found::Value(None)) => Ok(()),
        Outcome::Found(refusal) => Ok(decode::<Empty>(&Reply::Found(refusal)).map(drop)?),
        other => bail!("the cluster has answered {other:?}"),
    }
}

/// The keys and leases in a file, the name of their cluster if the file has it, and the description for the user.
fn read(file: &Path) -> Result<(Load, Option<String>, Description), BackupError> {
    let (content, source, description) = match Backup::read(file) {
        Ok(backup) if backup.summary().machine.as_deref() == Some(MACHINE) => {
            let machine: Machine<Store> = backup.machine()?;
            let content = machine.state().backup().ok_or(BackupError::Unfinished)?;
            (content, Some(backup.summary().cluster.clone()), Description::of(&backup)?)
        }
        Ok(other) => return Err(BackupError::Machine(other.summary().machine.clone())),
        Err(BackupError::Format) => {
            let (content, checksum) = backup::read(file)?;
            (content, None, Description::of_etcdctl(checksum))
        }
        Err(error) => return Err(error),
    };
    let description = description.with_counts(content.kvs.len(), content.leases.len(), content.revision);
    Ok((content, source, description))
}

const OLD_NODES: &str = "warning: a node has an older program. So this cluster serves clients while it loads the keys, and \
    uses the revisions after the backup again. For a safe restore, update all nodes, and use `restore --new-cluster`.";
