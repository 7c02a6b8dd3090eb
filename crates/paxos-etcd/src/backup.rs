//! Streams and decodes the backup that `etcdctl snapshot save` writes to a file. It contains all keys and leases at one
//! revision, without their history. The format is:
//!
//! ```text
//! "paxos-etcd backup 1\n"
//! length-prefixed `Load` messages, with the keys in order
//! zero padding (at least one byte), up to a multiple of 512 bytes
//! the SHA-256 of everything above
//! ```
//!
//! etcdctl requires the padding and the checksum. In etcd's own backups, they follow a bbolt database file.

mod freshness;

use std::{mem::take, time::Duration};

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
    node::{NodeHandle, read_from_store},
    responses::ResponseSender,
    status::{Cause, Code, Status},
};

messages! {
    /// One chunk of the file. `remaining_bytes` is an estimate, and is 0 only in the last chunk.
    SnapshotResponse { header: Header = [message], remaining_bytes: u64 = [uint64], blob: Bytes = [bytes = "bytes"] }
}

/// Streams a backup to the client, page by page. It reads from a copy of the store, so a compaction can't interrupt it.
pub(crate) async fn save(node: &NodeHandle, responses: &ResponseSender) -> Result<(), Status> {
    // `freshness.rs` decides how long to wait for a leader, whatever the client has asked for.
    let node = &NodeHandle::waiting_for_leader(&node.shared);
    freshness::check(node).await?;
    let _permit = node.shared.backup_permits.try_acquire().map_err(|_| Cause::BackupLimit)?;

    let store = node.copy_store().await?;
    let LeaseLeasesResponse { mut header, leases } = read_from_store(&store, &Call::Leases(Empty {}))?;
    let revision = store.revision();
    let store_size = store.size() as u64;
    node.fill_header(&mut header);

    // Every chunk but the last goes through `hash_and_wrap`, which adds it to the checksum and builds its message.
    let mut hasher = Sha256::new();
    let mut bytes_sent = 0;
    let mut hash_and_wrap = |blob: Vec<u8>| {
        hasher.update(&blob);
        bytes_sent += blob.len() as u64;
        SnapshotResponse {
            header: header.clone(),
            remaining_bytes: store_size.saturating_sub(bytes_sent).max(1),
            blob: blob.into(),
        }
    };

    let empty_load = Load { revision, ..Load::default() };
    send_chunk(responses, &hash_and_wrap(MAGIC.to_vec())).await?;
    for load in split_load(Load { leases, ..empty_load.clone() }) {
        send_chunk(responses, &hash_and_wrap(load.encode_length_delimited_to_vec())).await?;
    }

    // In etcd's API, the range from "\0" to "\0" covers all keys.
    let zero_key = Bytes::from_static(&[0]);
    let all_keys =
        RangeRequest { key: zero_key.clone(), range_end: zero_key, revision, serializable: true, ..Default::default() };
    let mut next_request = Some(all_keys.clone());
    while let Some(request) = next_request {
        let mut page = node.read_page(&store, request).await?;
        for load in split_load(Load { kvs: take(&mut page.kvs), ..empty_load.clone() }) {
            send_chunk(responses, &hash_and_wrap(load.encode_length_delimited_to_vec())).await?;
        }
        next_request = all_keys.after(&page);
    }

    // The last chunk holds the padding and the checksum.
    let mut blob = vec![0; BLOCK_BYTES - bytes_sent as usize % BLOCK_BYTES];
    blob.extend(hasher.chain_update(&blob).finalize());
    send_chunk(responses, &SnapshotResponse { header, remaining_bytes: 0, blob: blob.into() }).await
}

/// Sends one chunk. It gives up on a client that has stopped reading, which would otherwise hold on to its permit and
/// to the copy of the store.
async fn send_chunk(responses: &ResponseSender, chunk: &SnapshotResponse) -> Result<(), Status> {
    let stalled_error = |_| {
        Status::new(Code::DeadlineExceeded, format!("the client has not read any of the backup for {STALL_TIMEOUT:?}"))
    };
    timeout(STALL_TIMEOUT, responses.send(chunk)).await.map_err(stalled_error)?
}

/// Splits keys and leases into messages that each fit into one command, unless a single key and its value are too large
/// for that. The leases come last.
pub(crate) fn split_load(Load { revision, leases, kvs }: Load) -> Vec<Load> {
    let mut key_batches = Vec::new();
    let mut batch = Vec::new();
    let mut batch_bytes = 0;
    for kv in kvs {
        batch_bytes += kv.encoded_len();
        if batch_bytes > MAX_LOAD_BYTES && !batch.is_empty() {
            key_batches.push(take(&mut batch));
            batch_bytes = kv.encoded_len();
        }
        batch.push(kv);
    }
    key_batches.push(batch);

    let key_loads = key_batches.into_iter().map(|kvs| Load { revision, kvs, leases: Vec::new() });
    let lease_batches = leases.chunks(MAX_LOAD_BYTES / 32); // an encoded lease takes less than 32 bytes
    let lease_loads = lease_batches.map(|batch| Load { revision, kvs: Vec::new(), leases: batch.to_vec() });
    key_loads.chain(lease_loads).collect()
}

/// Verifies and decodes a file that starts with [`MAGIC`]. Returns its keys and leases, and its checksum in
/// hexadecimal.
pub(crate) fn decode(bytes: &Bytes) -> Result<(Load, String), BackupError> {
    let (body, checksum) = bytes.split_last_chunk::<CHECKSUM_BYTES>().ok_or(BackupError::Damaged)?;
    if Sha256::digest(body)[..] != checksum[..] {
        return Err(BackupError::Damaged);
    }

    // Merge the messages until the padding starts, which reads as a message length of zero.
    let mut undecoded = bytes.slice(MAGIC.len()..body.len().max(MAGIC.len()));
    let mut content = Load::default();
    while undecoded.first().is_some_and(|length| *length != 0) {
        content.merge_length_delimited(&mut undecoded).map_err(|_| BackupError::Damaged)?;
    }
    Ok((content, hex::encode(checksum)))
}

/// The text at the start of the file, which identifies its format.
pub(crate) const MAGIC: &[u8] = Backup::ETCDCTL_MAGIC;
/// The length of a SHA-256 hash.
const CHECKSUM_BYTES: usize = 32;
/// How long a client may take to accept one chunk.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The file is padded to a multiple of this size, not counting the checksum.
const BLOCK_BYTES: usize = 512;
/// The size limit for a message with several keys, chosen so that the message fits into one command.
const MAX_LOAD_BYTES: usize = 512 << 10;
