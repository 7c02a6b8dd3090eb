//! A backup: all keys and leases at one revision, without history. `etcdctl snapshot save` writes it to a file.
//!
//! ```text
//! "paxos-etcd backup 1\n"
//! messages `Load`, each after its length. The keys are in order
//! at least one zero, up to a multiple of 512 bytes
//! the SHA-256 of everything above
//! ```
//!
//! etcdctl requires the last two parts. In etcd, the rest is a file of the database bbolt.

mod source;

use std::{mem::take, sync::Arc, time::Duration};

use paxos_coordination::{
    Call, Load,
    api::{Empty, Header, LeaseLeasesResponse, RangeRequest},
    messages,
};
use paxos_server::backup::{Backup, BackupError};
use prost::{Message, bytes::Bytes};
use sha2::{Digest as _, Sha256};
use tokio::time::timeout;

use crate::{
    node::{Node, answer_of},
    responses::Responses,
    status::{Cause, Code, Status},
};

messages! {
    /// A part of the file. `remaining_bytes` is an estimate, and 0 only in the last part.
    SnapshotResponse { header: Header = [message], remaining_bytes: u64 = [uint64], blob: Bytes = [bytes = "bytes"] }
}

/// Sends the file page by page from a copy of the store, so that no compaction can end it.
pub(crate) async fn save(node: &Node, responses: &Responses) -> Result<(), Status> {
    let node = &Node::new(Arc::clone(&node.shared), false); // `source.rs` decides whether a leader is needed
    source::check(node).await?;
    let _place = node.shared.backups.try_acquire().map_err(|_| Cause::Backups)?;
    let store = node.copy_of_store().await?;
    let LeaseLeasesResponse { mut header, leases } = answer_of(&store, &Call::Leases(Empty {}))?;
    let (revision, size) = (store.revision(), store.size() as u64);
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
    send(responses, &part(MAGIC.to_vec())).await?;
    for load in parts(Load { leases, ..empty.clone() }) {
        send(responses, &part(load.encode_length_delimited_to_vec())).await?;
    }
    let all = Bytes::from_static(&[0]);
    let all = RangeRequest { key: all.clone(), range_end: all, revision, serializable: true, ..Default::default() };
    let mut next = Some(all.clone());
    while let Some(request) = next {
        let mut page = node.page_of(&store, request).await?;
        for load in parts(Load { kvs: take(&mut page.kvs), ..empty.clone() }) {
            send(responses, &part(load.encode_length_delimited_to_vec())).await?;
        }
        next = all.after(&page);
    }
    let mut blob = vec![0; BLOCK - length as usize % BLOCK];
    blob.extend(hash.chain_update(&blob).finalize());
    send(responses, &SnapshotResponse { header, remaining_bytes: 0, blob: blob.into() }).await
}

/// A client that stops reading must not keep its place and the copy of the store.
async fn send(responses: &Responses, part: &SnapshotResponse) -> Result<(), Status> {
    let late =
        |_| Status::new(Code::DeadlineExceeded, format!("the client has not read any of the backup for {STALLED:?}"));
    timeout(STALLED, responses.send(part)).await.map_err(late)?
}

/// Divides keys and leases into at least one message. The leases come last, because on an older node they begin when
/// they are loaded.
pub(crate) fn parts(Load { revision, leases, kvs }: Load) -> Vec<Load> {
    let (mut parts, mut part, mut bytes) = (Vec::new(), Vec::new(), 0);
    for kv in kvs {
        bytes += kv.encoded_len();
        if PART < bytes && !part.is_empty() {
            parts.push(take(&mut part));
            bytes = kv.encoded_len();
        }
        part.push(kv);
    }
    let keys = parts.into_iter().chain([part]).map(|kvs| Load { revision, kvs, leases: Vec::new() });
    keys.chain(leases.chunks(PART / 32).map(|it| Load { revision, kvs: Vec::new(), leases: it.to_vec() })).collect()
}

/// Returns all keys and leases of a file that begins with [`MAGIC`], and its checksum in hexadecimal digits.
pub(crate) fn decode(bytes: &Bytes) -> Result<(Load, String), BackupError> {
    let body = bytes.split_last_chunk::<32>().filter(|(body, hash)| Sha256::digest(body)[..] == hash[..]);
    let (body, hash) = body.ok_or(BackupError::Damaged)?;
    let (mut rest, mut all) = (bytes.slice(MAGIC.len()..body.len().max(MAGIC.len())), Load::default());
    while rest.first().is_some_and(|length| *length != 0) {
        all.merge_length_delimited(&mut rest).map_err(|_| BackupError::Damaged)?;
    }
    Ok((all, hash.iter().map(|byte| format!("{byte:02x}")).collect()))
}

pub(crate) const MAGIC: &[u8] = Backup::ETCDCTL_MAGIC;
const STALLED: Duration = Duration::from_secs(60);
const BLOCK: usize = 512;
/// A message with several keys has at most this many bytes, so that it fits into a command.
const PART: usize = 512 << 10;
