//! Reads ranges that don't fit into one page, from a copy of the store.

use paxos_coordination::{
    Call, Error, Kind, Member, Store,
    api::{RangeRequest, RangeResponse},
};
use prost::{Message as _, bytes::Bytes};
use tokio::task::yield_now;

use super::{Node, answer_of, read, status};
use crate::{
    shared::Stage,
    status::{Cause, Status},
};

impl Node {
    /// Reads all pages of a range. They are from one revision.
    pub(crate) async fn range(&self, request: &RangeRequest) -> Result<RangeResponse, Status> {
        self.pass_range(request.encode_to_vec().into()).await
    }

    /// Like [`range`](Self::range), with the message of a client. The process answers with the first page. The further
    /// ones come from a copy of the store, which no later compaction changes. Short ranges don't wait for long ones.
    pub(crate) async fn pass_range(&self, message: Bytes) -> Result<RangeResponse, Status> {
        let mut response: RangeResponse = self.pass(Kind::Range, &message).await?;
        if response.next.is_empty() {
            return Ok(response);
        }
        let request: RangeRequest = read(message)?;
        if let Some(whole) = self.short_range(&request).await? {
            return Ok(whole);
        }
        let _place = self.shared.long_ranges.acquire().await;
        let store = self.copy_of_store().await?;
        // A compaction can have come between the first page and the copy. Unless the client has named a revision, the
        // newer one of the copy will do.
        if request.after(&response).is_some_and(|next| next.revision < store.compacted()) {
            response = self.page_of(&store, request.clone()).await?;
        }
        while let Some(next) = request.after(&response) {
            request.join(&mut response, self.page_of(&store, next).await?);
        }
        request.finish(&mut response);
        Ok(response)
    }

    /// Reads a range of a few pages in one step, so its copy of the store lives only for a moment. Returns `None` for a
    /// longer range.
    async fn short_range(&self, request: &RangeRequest) -> Result<Option<RangeResponse>, Status> {
        let _place = self.shared.short_ranges.acquire().await;
        let store = self.copy_of_store().await?;
        // Like a single page, the range takes its turn, so that other calls run between two of them.
        let _turn = self.shared.paging.lock().await;
        yield_now().await;
        store.short_range(request).map_err(status)
    }

    /// The copy shares its memory with the store.
    pub(crate) async fn copy_of_store(&self) -> Result<Store, Status> {
        let store = self.shared.port.look(|member: &Member| member.store().clone()).await;
        let is_stopping = Stage::Serving < self.shared.stage();
        store.ok_or_else(|| if is_stopping { Cause::Stopped.into() } else { status(Error::TooManyRequests) })
    }

    /// Reads the first page of a range in a copy of the store, when it is the turn of this call.
    pub(crate) async fn page_of(&self, store: &Store, request: RangeRequest) -> Result<RangeResponse, Status> {
        let _turn = self.shared.paging.lock().await;
        yield_now().await;
        answer_of(store, &Call::Range(request))
    }
}
