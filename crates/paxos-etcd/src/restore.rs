//! Restores a backup made by `paxos backup` or `etcdctl snapshot save`, either into new data directories or into a
//! running cluster. `restore/loading.rs` handles running clusters, and the rules are in `restoring.rs` in
//! `paxos-coordination`.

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

use self::loading::{Mismatch, TargetCluster};
use crate::backup;

/// Decodes a backup file for the backup and restore commands that this program shares with `paxos`. Returns a backup
/// from which new data directories can be created, and its description.
pub(crate) fn open(bytes: Vec<u8>) -> Result<Opened, BackupError> {
    let (content, source_cluster, description) = decode(bytes)?;
    let store = Store::prepared(content).map_err(|_| BackupError::Damaged)?;
    Ok((Backup::prepared(source_cluster.as_deref(), store)?, description))
}

/// Runs `restore --cluster` for an existing cluster. It validates the whole file before it sends anything.
pub(crate) fn into_running_cluster(mut options: Options, directory: &Path) -> anyhow::Result<ExitCode> {
    let directory_name = directory.display();
    if is_other_cluster(directory) {
        bail!(invalid(format_args!("the cluster in {directory_name} does not serve the etcd API")));
    }

    let bytes = options.bytes();
    let json = options.json;
    let unusable_backup_error = |error| invalid(format_args!("cannot restore {}: {error}", options.source().display()));
    let (content, _, description) = bytes.and_then(decode).map_err(unusable_backup_error)?;
    // Check that the keys and leases form a valid store.
    Store::prepared(content.clone()).map_err(|_| unusable_backup_error(BackupError::Damaged))?;

    let (nodes, mut config) = client::file::read(&directory.join("cluster.toml")).map_err(invalid)?;
    config.key = options.tls.added_to(config.key).map_err(invalid)?;

    // The first 64 bits of the checksum identify the restore, so that running the command again resumes it.
    let checksum_prefix = u64::from_str_radix(&description.checksum[..16], 16)?;
    let checksum = NonZeroU64::new(checksum_prefix).unwrap_or(NonZeroU64::MIN);

    TargetCluster::new(nodes, config)?.restore(Restore::of(checksum), &content).map_err(|error| {
        let problem = match (error.downcast_ref(), error.downcast_ref::<Mismatch>()) {
            (Some(Error::NotEmpty), _) => {
                format!(
                    "cannot restore into the cluster in {directory_name}: it has already been used, or holds another \
                     backup\nhelp: {NEW_CLUSTER_HELP}"
                )
            }
            (Some(Error::NoSpace), _) => {
                format!("cannot load the backup into the cluster in {directory_name}: {error}\nhelp: {DISARM_HELP}")
            }
            (_, Some(mismatch)) => format!("the cluster in {directory_name} doesn't match the backup: {mismatch}"),
            _ => {
                // `NotDone` only describes the last request, and earlier ones may have been executed, so report just
                // its reason.
                let reason = match error.downcast_ref::<client::Error>() {
                    Some(client::Error::NotDone(reason)) => reason.clone(),
                    _ => error.to_string(),
                };
                let problem = format!(
                    "cannot load the backup into the cluster in {directory_name}: {reason}\nnote: {RESUME_NOTE}"
                );
                return Target::unrestored(directory, &options.tls, json, problem);
            }
        };
        let is_outcome_unknown = false;
        failed(problem, is_outcome_unknown, json)
    })?;

    let counts_text = format_keys_and_leases(content.kvs.len(), content.leases.len());
    let revision = content.revision;
    tell(json, &description.fields, format_args!("Restored {counts_text} from revision {revision}."));
    Ok(ExitCode::SUCCESS)
}

/// Decodes a backup in either format. Returns its keys and leases, the name of its cluster if the file records it, and
/// a description for the user.
fn decode(bytes: Vec<u8>) -> Result<(Load, Option<String>, Description), BackupError> {
    let (mut content, source_cluster, description) = if bytes.starts_with(backup::MAGIC) {
        let (content, checksum) = backup::decode(&bytes.into())?;
        (content, None, Description::of_etcdctl(checksum))
    } else {
        // This is the format of `paxos backup`, which can also hold the data of a different state machine.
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

    let added_lease_count = add_missing_leases(&mut content);
    if added_lease_count > 0 {
        on_stderr(format_args!(
            "warning: the backup is missing {} that its keys refer to. A restore grants each missing lease for \
             {MISSING_LEASE_TTL_SECS} s. The keys will then be deleted, unless a client renews their lease or writes \
             them again",
            format_count(added_lease_count, "lease")
        ));
    }

    let description = description.with_counts(content.kvs.len(), content.leases.len(), content.revision);
    Ok((content, source_cluster, description))
}

/// Adds a lease for every lease ID that the keys refer to but the backup lacks, and returns how many it added. A
/// cluster that was restored by an older version can have such keys, which would otherwise never expire.
fn add_missing_leases(Load { leases, kvs, .. }: &mut Load) -> usize {
    let original_count = leases.len();
    let mut known_ids: BTreeSet<_> = leases.iter().map(|lease| lease.id).collect();
    known_ids.insert(0); // a key with lease 0 has no lease

    for kv in kvs {
        if known_ids.insert(kv.lease) {
            leases.push(LeaseStatus { id: kv.lease, ttl: MISSING_LEASE_TTL_SECS });
        }
    }
    leases.len() - original_count
}

fn format_keys_and_leases(key_count: usize, lease_count: usize) -> String {
    format!("{} and {}", format_count(key_count, "key"), format_count(lease_count, "lease"))
}

/// Formats a count with its noun, such as "1 key" or "2 keys".
fn format_count(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

const NEW_CLUSTER_HELP: &str = "restore the backup into a new cluster by passing a new directory to --cluster";
const RESUME_NOTE: &str = "if any keys were loaded, running this command again continues the restore";
const DISARM_HELP: &str =
    "if `etcdctl alarm list` shows an alarm, clear it with `etcdctl alarm disarm`. Then run this command again";
/// The TTL given to a lease that is missing from a backup.
const MISSING_LEASE_TTL_SECS: i64 = 3_600;

#[cfg(test)]
mod tests {
    use paxos_coordination::api::KeyValue;

    use super::*;

    #[test]
    fn missing_lease_is_added_once() {
        let kvs = [0, 7, 8, 8].map(|lease| KeyValue { lease, ..KeyValue::default() }).into();
        let mut backup = Load { revision: 1, leases: vec![LeaseStatus { id: 7, ttl: 5 }], kvs };

        assert_eq!(add_missing_leases(&mut backup), 1);
        assert_eq!(backup.leases, [LeaseStatus { id: 7, ttl: 5 }, LeaseStatus { id: 8, ttl: MISSING_LEASE_TTL_SECS }]);
    }
}
