//! Range reads. The node's process (its protocol state machine) returns only one page of keys, so a longer range is
//! read from a copy of the store.
//!
//! These reads take turns by holding `paging_lock` while they yield, which lets other calls run in between.

use paxos_coordination::{
    Call, Error, Kind, Member, Store,
    api::{RangeRequest, RangeResponse},
};
use prost::{Message as _, bytes::Bytes};
use tokio::task::yield_now;

use super::{NodeHandle, decode_request, error_status, read_from_store};
use crate::{
    shared::Stage,
    status::{Cause, Status},
};

impl NodeHandle {
    /// Reads a whole range. All of its pages come from the same revision.
    pub(crate) async fn range(&self, request: &RangeRequest) -> Result<RangeResponse, Status> {
        self.forward_range(request.encode_to_vec().into()).await
    }

    /// Like [`range`](Self::range), but takes a client's encoded message.
    ///
    /// The process returns the first page. Any further pages come from a copy of the store, which later compactions
    /// don't affect. A range of only a few pages never waits for the long ones.
    pub(crate) async fn forward_range(&self, message: Bytes) -> Result<RangeResponse, Status> {
        let mut response: RangeResponse = self.forward(Kind::Range, &message).await?;
        if response.next.is_empty() {
            return Ok(response);
        }

        let request: RangeRequest = decode_request(message)?;
        if let Some(whole_range) = self.try_short_range(&request).await? {
            return Ok(whole_range);
        }

        let _permit = self.shared.long_range_permits.acquire().await;
        let store = self.copy_store().await?;

        // A compaction may have happened between reading the first page and copying the store. If so, start again at
        // the copy's newer revision, which is fine unless the client asked for a specific one.
        if request.after(&response).is_some_and(|next_request| next_request.revision < store.compacted()) {
            response = self.read_page(&store, request.clone()).await?;
        }

        // Append the remaining pages, and then apply the request's sort order and limit.
        while let Some(next_request) = request.after(&response) {
            request.join(&mut response, self.read_page(&store, next_request).await?);
        }
        request.finish(&mut response);
        Ok(response)
    }

    /// Reads a range of up to a few pages in one step, so that its copy of the store is short-lived. Returns `None` if
    /// the range is longer.
    async fn try_short_range(&self, request: &RangeRequest) -> Result<Option<RangeResponse>, Status> {
        let _permit = self.shared.short_range_permits.acquire().await;
        let store = self.copy_store().await?;

        // Wait for a turn, as a single page does, so that other calls can run between two such reads.
        let _turn = self.shared.paging_lock.lock().await;
        yield_now().await;
        store.short_range(request).map_err(error_status)
    }

    /// Returns a copy of the store. This is cheap, because the copy shares its memory with the original. Fails if the
    /// node is busy or has stopped.
    pub(crate) async fn copy_store(&self) -> Result<Store, Status> {
        let store = self.shared.running.look(|member: &Member| member.store().clone()).await;
        let is_stopping = self.shared.stage() > Stage::Serving;
        store.ok_or_else(|| if is_stopping { Cause::Stopped.into() } else { error_status(Error::TooManyRequests) })
    }

    /// Waits for this call's turn, and then reads the first page of `request` from a copy of the store.
    pub(crate) async fn read_page(&self, store: &Store, request: RangeRequest) -> Result<RangeResponse, Status> {
        let _turn = self.shared.paging_lock.lock().await;
        yield_now().await;
        read_from_store(store, &Call::Range(request))
    }
}
