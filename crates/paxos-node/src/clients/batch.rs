//! Collects the responses to a client into batches, and limits the memory that they use.
//!
//! Limiting the number of outstanding requests isn't enough: a request of a few bytes can produce a response of half a
//! megabyte, and the size is known only after the process has executed the request. Each large response therefore
//! reserves its encoded size from a memory budget as soon as it is created. If the budget is exhausted, the response is
//! dropped and the client receives [`Answer::Withheld`] instead. The request has still been executed, so the client may
//! retry it only if the process deduplicates requests.
//!
//! Small responses don't count against the budget and are never dropped, because a client should learn the outcome of
//! its writes. Their number is bounded by the number of outstanding requests.

use std::sync::Arc;

use paxos_codec::{MAX_PAYLOAD, encoded_len};
use serde::{Deserialize, Serialize};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::ClientError;

/// A response from a node to a client, as it is sent over the connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Answer<R> {
    /// The process's response to the request with this ID.
    Reply(u64, R),
    /// The request with this ID was not executed and never will be, because too many requests are outstanding. The
    /// client can retry it.
    Busy(u64),
    /// The request with this ID was rejected for the given reason. It was not executed and never will be.
    Refused(u64, String),
    /// The node is closing the connection for the given reason. Outstanding requests may have been executed, or may
    /// still be.
    Closing(String),
    /// The process has executed the request with this ID, but its response was dropped because this client, or all
    /// clients together, have too many unread responses.
    Withheld(u64),
}

impl<R> Answer<R> {
    /// Converts the response into a request's ID and that request's result. The outer error means that the node is
    /// closing the connection, which fails all outstanding requests.
    pub(crate) fn into_result(self) -> Result<(u64, Result<R, ClientError>), ClientError> {
        Ok(match self {
            Self::Reply(id, response) => (id, Ok(response)),
            Self::Busy(id) => (id, Err(ClientError::Busy)),
            Self::Refused(id, reason) => (id, Err(ClientError::Refused(reason))),
            Self::Withheld(id) => (id, Err(ClientError::Withheld)),
            Self::Closing(reason) => return Err(ClientError::ClosedByNode(reason)),
        })
    }
}

/// The responses to one client that result from one batch of the process's events.
pub(crate) struct ResponseBatch<R> {
    pub(crate) responses: Vec<Answer<R>>,
    /// The memory reserved for the large responses. Dropping the permits releases it.
    pub(crate) permits: Vec<OwnedSemaphorePermit>,
}

impl<R> ResponseBatch<R> {
    pub(crate) const fn new() -> Self {
        Self { responses: Vec::new(), permits: Vec::new() }
    }
}

/// The memory budget for the large responses to one client. Each semaphore permit stands for one byte.
pub(crate) struct ResponseBudget {
    client_bytes: Arc<Semaphore>,
    shared_bytes: Arc<Semaphore>,
}

impl ResponseBudget {
    /// Creates the budget that all clients share.
    pub(crate) fn for_all_clients() -> Arc<Semaphore> {
        Arc::new(Semaphore::new(MAX_BYTES_FOR_ALL_CLIENTS))
    }

    /// Creates one client's budget, which also draws on the budget that all clients share.
    pub(crate) fn new(shared_bytes: &Arc<Semaphore>) -> Self {
        Self { client_bytes: Arc::new(Semaphore::new(MAX_BYTES_PER_CLIENT)), shared_bytes: Arc::clone(shared_bytes) }
    }

    /// Adds `response` to `batch`, or adds `Answer::Withheld` instead if the response is large and exceeds the budget.
    pub(crate) fn add_to_batch<R: Serialize>(&self, response: Answer<R>, batch: &mut ResponseBatch<R>) {
        // An encoding error is reported later, when the response is sent.
        let response_bytes = encoded_len(&response).unwrap_or(MAX_PAYLOAD);
        batch.responses.push(match response {
            Answer::Reply(id, _)
                if response_bytes > MAX_SMALL_RESPONSE_BYTES
                    && !self.try_reserve(response_bytes as u32, &mut batch.permits) =>
            {
                Answer::Withheld(id)
            }
            response => response,
        });
    }

    /// Tries to reserve `bytes` for a response, adds the reservation to `permits`, and returns whether it succeeded.
    ///
    /// The shared budget doesn't apply if this client has no other large response queued. This keeps other clients'
    /// unread responses from blocking it completely.
    fn try_reserve(&self, bytes: u32, permits: &mut Vec<OwnedSemaphorePermit>) -> bool {
        let is_only_large_response = self.client_bytes.available_permits() == MAX_BYTES_PER_CLIENT;
        let acquire = |budget: &Arc<Semaphore>| Arc::clone(budget).try_acquire_many_owned(bytes).ok();
        let client_permit = acquire(&self.client_bytes);
        let shared_permit = acquire(&self.shared_bytes);

        let is_reserved = client_permit.is_some() && (shared_permit.is_some() || is_only_large_response);
        if is_reserved {
            permits.extend(client_permit.into_iter().chain(shared_permit));
        }
        is_reserved
    }
}

/// The maximum total size of the large responses queued for one client.
const MAX_BYTES_PER_CLIENT: usize = 16 << 20;
/// The maximum total size of the large responses queued for all clients. `try_reserve` allows one response per client
/// on top of this.
const MAX_BYTES_FOR_ALL_CLIENTS: usize = 256 << 20;
/// Responses up to this size are never dropped. In the key-value store, all responses to writes are smaller.
const MAX_SMALL_RESPONSE_BYTES: usize = 256;

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a response of 512 KiB.
    fn large_response(id: u64) -> Answer<String> {
        Answer::Reply(id, "x".repeat(1 << 19))
    }

    /// Adds `count` large responses to a new batch. Returns the batch and the number of responses that were not
    /// dropped.
    fn fill_batch(budget: &ResponseBudget, count: u64) -> (ResponseBatch<String>, usize) {
        let mut batch = ResponseBatch::new();
        for id in 0..count {
            budget.add_to_batch(large_response(id), &mut batch);
        }
        let kept_count = batch.responses.iter().filter(|response| matches!(response, Answer::Reply(..))).count();
        (batch, kept_count)
    }

    #[test]
    fn large_responses_are_dropped_if_the_client_does_not_read() {
        let budget = ResponseBudget::new(&ResponseBudget::for_all_clients());
        let (mut batch, kept_count) = fill_batch(&budget, 1000);
        assert_eq!(kept_count, MAX_BYTES_PER_CLIENT / encoded_len(&large_response(0)).unwrap(), "as many as fit");
        assert_eq!(batch.responses[999], Answer::Withheld(999));

        budget.add_to_batch(Answer::Reply(5, "short".to_owned()), &mut batch);
        assert_eq!(batch.responses[1000], Answer::Reply(5, "short".into()));

        drop(batch);
        let (_, kept_count) = fill_batch(&budget, 1);
        assert_eq!(kept_count, 1, "there is room again");
    }

    #[test]
    fn a_client_still_gets_one_response_when_others_exhaust_the_shared_budget() {
        let shared_budget = ResponseBudget::for_all_clients();
        let mut other_batches: Vec<_> = (0..=MAX_BYTES_FOR_ALL_CLIENTS / MAX_BYTES_PER_CLIENT)
            .map(|_| fill_batch(&ResponseBudget::new(&shared_budget), 1000))
            .collect();

        // The shared budget is exhausted, so another client gets one large response and no more.
        let last_client = ResponseBudget::new(&shared_budget);
        let (first_batch, kept_count) = fill_batch(&last_client, 100);
        let (_, second_kept_count) = fill_batch(&last_client, 100);
        assert_eq!((kept_count, second_kept_count), (1, 0));

        other_batches.pop();
        other_batches.pop();
        let (_, kept_count) = fill_batch(&last_client, 100);
        assert!(kept_count > 1, "there is room again");

        drop((first_batch, other_batches));
        assert_eq!(shared_budget.available_permits(), MAX_BYTES_FOR_ALL_CLIENTS);
    }
}
