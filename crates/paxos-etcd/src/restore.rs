//! Restores a file of `paxos backup` or of `etcdctl snapshot save`: into new directories, or into a cluster that runs.
//! `restore/loading.rs` does the latter, and `restoring.rs` in `paxos-coordination` has the rules.

mod loading;

use std::{collections::BTreeSet, num::NonZeroU64, path::Path, process::ExitCode};

use anyhow::bail;
use paxos_coordination::{Error, Load, Restore, Store, api::LeaseStatus};
use paxos_kv::{Machine, client};
use paxos_server::{
    backup::{Backup, BackupError},
    etcd::{MACHINE, is_other_cluster},
    lines::on_stderr,
    tools::{
        backup::{Description, Opened, Restore as Options},
        output::{failed, invalid, tell},
        target::Target,
    },
};

use self::loading::{Cluster, Mismatch};
use crate::backup;

/// Decodes a file for the commands that this program shares with `paxos`.
pub(crate) fn open(bytes: Vec<u8>) -> Result<Opened, BackupError> {
    let (content, source, description) = decode(bytes)?;
    let store = Store::prepared(content).map_err(|_| BackupError::Damaged)?;
    Ok((Backup::prepared(source.as_deref(), store)?, description))
}

/// The command `restore --cluster` for a cluster that exists. It checks the whole file before it sends the first part.
pub(crate) fn into_running(mut options: Options, cluster: &Path) -> anyhow::Result<ExitCode> {
    let name = cluster.display();
    if is_other_cluster(cluster) {
        bail!(invalid(format_args!("the cluster in {name} does not serve the etcd API")));
    }
    let (bytes, json) = (options.bytes(), options.json);
    let unusable = |error| invalid(format_args!("cannot restore {}: {error}", options.source().display()));
    let (content, _, description) = bytes.and_then(decode).map_err(unusable)?;
    Store::prepared(content.clone()).map_err(|_| unusable(BackupError::Damaged))?;
    let (nodes, mut config) = client::file::read(&cluster.join("cluster.toml")).map_err(invalid)?;
    config.key = options.tls.added_to(config.key).map_err(invalid)?;
    let checksum = NonZeroU64::new(u64::from_str_radix(&description.checksum[..16], 16)?).unwrap_or(NonZeroU64::MIN);
    Cluster::at(nodes, config)?.restore(Restore::of(checksum), &content).map_err(|error| {
        let problem = match (error.downcast_ref(), error.downcast_ref::<Mismatch>()) {
            (Some(Error::NotEmpty), _) => {
                format!(
                    "cannot restore into the cluster in {name}: it has already been used, or holds another \
                     backup\nhelp: {NEW_CLUSTER}"
                )
            }
            (Some(Error::NoSpace), _) => {
                format!("cannot load the backup into the cluster in {name}: {error}\nhelp: {DISARM}")
            }
            (_, Some(mismatch)) => format!("the cluster in {name} doesn't match the backup: {mismatch}"),
            _ => {
                // That one request was not executed says nothing about the earlier ones.
                let why = match error.downcast_ref::<client::Error>() {
                    Some(client::Error::NotDone(why)) => why.clone(),
                    _ => error.to_string(),
                };
                let problem = format!("cannot load the backup into the cluster in {name}: {why}\nnote: {RESUME}");
                return Target::unrestored(cluster, &options.tls, json, problem);
            }
        };
        failed(problem, false, json)
    })?;
    let (restored, revision) = (keys_and_leases(content.kvs.len(), content.leases.len()), content.revision);
    tell(json, &description.fields, format_args!("Restored {restored} from revision {revision}."));
    Ok(ExitCode::SUCCESS)
}

/// The keys and leases in a file, the name of their cluster if the file has it, and the description for the user.
fn decode(bytes: Vec<u8>) -> Result<(Load, Option<String>, Description), BackupError> {
    let (mut content, source, description) = if bytes.starts_with(backup::MAGIC) {
        let (content, checksum) = backup::decode(&bytes.into())?;
        (content, None, Description::of_etcdctl(checksum))
    } else {
        let backup = match Backup::from_bytes(bytes) {
            Ok(backup) if backup.summary().machine.as_deref() == Some(MACHINE) => backup,
            Ok(other) => return Err(BackupError::Machine(other.summary().machine.clone())),
            Err(BackupError::Format) => return Err(BackupError::Foreign),
            Err(error) => return Err(error),
        };
        let machine: Machine<Store> = backup.machine()?;
        let content = machine.state().backup().ok_or(BackupError::Unfinished)?;
        (content, Some(backup.summary().cluster.clone()), Description::of(&backup)?)
    };
    let added = add_missing_leases(&mut content);
    if 0 < added {
        on_stderr(format_args!(
            "warning: the backup is missing {} that its keys refer to. A restore grants each missing lease for \
             {MISSING_TTL} s. The keys will then be deleted, unless a client renews their lease or writes them again",
            counted(added, "lease")
        ));
    }
    let description = description.with_counts(content.kvs.len(), content.leases.len(), content.revision);
    Ok((content, source, description))
}

/// A cluster that an older program has restored can have keys without their lease. They would never expire. Returns the
/// number of the added leases.
fn add_missing_leases(Load { leases, kvs, .. }: &mut Load) -> usize {
    let (mut known, before): (BTreeSet<_>, _) =
        (leases.iter().map(|lease| lease.id).chain([0]).collect(), leases.len());
    leases.extend(
        kvs.iter().filter(|kv| known.insert(kv.lease)).map(|kv| LeaseStatus { id: kv.lease, ttl: MISSING_TTL }),
    );
    leases.len() - before
}

fn keys_and_leases(keys: usize, leases: usize) -> String {
    format!("{} and {}", counted(keys, "key"), counted(leases, "lease"))
}

fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

const NEW_CLUSTER: &str = "restore the backup into a new cluster by passing a new directory to --cluster";
const RESUME: &str = "if any keys were loaded, running this command again continues the restore";
const DISARM: &str =
    "if `etcdctl alarm list` shows an alarm, clear it with `etcdctl alarm disarm`. Then run this command again";
/// The seconds of a lease that is missing in a backup.
const MISSING_TTL: i64 = 3_600;

#[cfg(test)]
mod tests {
    use paxos_coordination::api::KeyValue;

    use super::*;

    #[test]
    fn each_key_with_a_lease_gets_one() {
        let kvs = [0, 7, 8, 8].map(|lease| KeyValue { lease, ..KeyValue::default() }).into();
        let mut backup = Load { revision: 1, leases: vec![LeaseStatus { id: 7, ttl: 5 }], kvs };
        assert_eq!(add_missing_leases(&mut backup), 1);
        assert_eq!(backup.leases, [LeaseStatus { id: 7, ttl: 5 }, LeaseStatus { id: 8, ttl: MISSING_TTL }]);
    }
}
