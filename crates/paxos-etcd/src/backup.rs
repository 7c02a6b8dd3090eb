//! A backup: all keys and leases at one revision, without history. `etcdctl snapshot save` writes it to a file.
//!
//! ```text
//! "paxos-etcd backup 1\n"
//! messages `Load`, each after its length: first those with leases, then those with keys
//! at least one zero, up to a multiple of 512 bytes
//! the SHA-256 of everything above
//! ```
//!
//! etcdctl requires the last two parts. In etcd, the rest is a file of the database bbolt.

use std::{fs, mem::take, path::Path, process::ExitCode};

use anyhow::{Context as _, bail};
use paxos_coordination::{
    Call, Error, Load, Request,
    api::{Empty, Header, LeaseLeasesResponse, RangeRequest, RangeResponse},
    decode, messages,
};
use paxos_kv::{Found, Operation, Outcome, Reply, client::Client};
use paxos_server::{args::usage, etcd::is_other_cluster, lines::on_stdout};
use prost::{Message as _, bytes::Bytes};
use sha2::{Digest as _, Sha256};
use tonic::Status;
use tracing::warn;

use crate::node::{Node, Responses};

messages! {
    /// A part of the file. `remaining_bytes` is an estimate, and 0 only in the last part.
    SnapshotResponse { header: Header = [message], remaining_bytes: u64 = [uint64], blob: Bytes = [bytes = "bytes"] }
}

/// Sends the file page by page, so that the node continues to work.
pub(crate) async fn save(node: &Node, responses: &Responses) -> Result<(), Status> {
    // Without a quorum, a backup is needed most. It then has what this node knows.
    if node.catch_up().await.is_err() {
        warn!(target: "paxos::node", node = %node.shared.running.id, "has no leader, so its backup may lack writes");
    }
    let LeaseLeasesResponse { mut header, leases } = node.call(Call::Leases(Empty {})).await?;
    let (revision, size) = (header.as_ref().map_or(0, |header| header.revision), node.status().await?.db_size as u64);
    node.sign(&mut header);
    let (mut hash, mut length) = (Sha256::new(), 0);
    let mut part = |blob: Vec<u8>| {
        hash.update(&blob);
        length += blob.len() as u64;
        SnapshotResponse {
            header: header.clone(),
            remaining_bytes: size.saturating_sub(length).max(1),
            blob: blob.into(),
        }
    };
    let empty = Load { revision, ..Load::default() };
    responses.send(&part([MAGIC, &empty.encode_length_delimited_to_vec()].concat())).await?;
    for leases in leases.chunks(PART / 32) {
        responses
            .send(&part(Load { leases: leases.to_vec(), ..empty.clone() }.encode_length_delimited_to_vec()))
            .await?;
    }
    let all = Bytes::from_static(&[0]);
    let all = RangeRequest { key: all.clone(), range_end: all, revision, serializable: true, ..Default::default() };
    let mut next = Some(all.clone());
    while let Some(request) = next {
        let mut page: RangeResponse = node.call(Call::Range(request)).await?;
        let (mut kvs, mut load, mut bytes) = (take(&mut page.kvs).into_iter().peekable(), empty.clone(), 0);
        while let Some(kv) = kvs.next() {
            bytes += kv.encoded_len();
            load.kvs.push(kv);
            if kvs.peek().is_none_or(|next| PART < bytes + next.encoded_len()) {
                responses.send(&part(load.encode_length_delimited_to_vec())).await?;
                (load, bytes) = (empty.clone(), 0);
            }
        }
        next = all.after(&page);
    }
    let mut blob = vec![0; BLOCK - length as usize % BLOCK];
    blob.extend(hash.chain_update(&blob).finalize());
    responses.send(&SnapshotResponse { header, remaining_bytes: 0, blob: blob.into() }).await
}

/// The command `restore`. It checks the whole file before it sends the first part.
pub(crate) fn restore(file: &Path, cluster: &Path) -> anyhow::Result<ExitCode> {
    if is_other_cluster(cluster) {
        return Ok(usage(format_args!("the cluster in {} does not serve the API of etcd", cluster.display())));
    }
    let parts = read(file).with_context(|| format!("cannot restore {}", file.display()));
    let (parts, client) = match parts.and_then(|parts| Ok((parts, Client::open(cluster)?))) {
        Ok(both) => both,
        Err(problem) => return Ok(usage(format_args!("{problem:#}"))),
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (mut keys, mut leases, mut revision) = (0, 0, 0);
    for load in parts {
        (keys, leases, revision) = (keys + load.kvs.len(), leases + load.leases.len(), load.revision);
        let command = Request::new(0, Call::Load(load)).encode_to_vec().into();
        let outcome = runtime.block_on(client.execute(Operation::Custom { command }));
        match outcome.with_context(|| {
            format!(
                "the cluster in {} has not loaded the file. It must run: start it, and repeat this",
                cluster.display()
            )
        })? {
            Outcome::Found(Found::Value(None)) => {}
            Outcome::Found(refusal) => match decode::<Empty>(&Reply::Found(refusal)) {
                Err(Error::NotEmpty) => {
                    bail!("clients have written to {}: restore into a new cluster", cluster.display())
                }
                other => _ = other?,
            },
            other => bail!("the cluster has answered {other:?}"),
        }
    }
    on_stdout(format_args!("Restored {keys} keys and {leases} leases from revision {revision}."));
    Ok(ExitCode::SUCCESS)
}

fn read(file: &Path) -> anyhow::Result<Vec<Load>> {
    anyhow::ensure!(fs::metadata(file)?.is_file(), "it is not a file");
    let bytes = Bytes::from(fs::read(file)?);
    let advice = "it is not a backup of paxos-etcd. To copy the keys of a real etcd, use `etcdctl make-mirror`";
    anyhow::ensure!(bytes.starts_with(MAGIC), advice);
    let body = bytes.split_last_chunk::<32>().filter(|(body, hash)| Sha256::digest(body)[..] == hash[..]);
    let (body, _) = body.context("it is incomplete or damaged: its hash does not match")?;
    let (mut rest, mut parts) = (bytes.slice(MAGIC.len()..body.len().max(MAGIC.len())), Vec::new());
    while rest.first().is_some_and(|length| *length != 0) {
        parts.push(Load::decode_length_delimited(&mut rest)?);
    }
    parts.sort_by_key(|load| !load.leases.is_empty()); // a lease begins when it is loaded
    Ok(parts)
}

const MAGIC: &[u8] = b"paxos-etcd backup 1\n";
const BLOCK: usize = 512;
/// A message with several keys has at most this many bytes, so that it fits into a command.
const PART: usize = 512 << 10;
