//! Relays watch responses from the node's process (its protocol state machine) to a client, without decoding their
//! events.
//!
//! A single revision can contain 100,000 events, which is too many for one step of the process. The server therefore
//! enables fragmentation on every watch, and reassembles the fragments for clients that didn't ask for it.

use std::collections::{BTreeSet, VecDeque};

use paxos_coordination::{
    api::{Header, Watch},
    messages,
};
use prost::{Message as _, bytes::Bytes};
use tokio::{sync::Mutex, task::yield_now};

messages! {
    /// A [`paxos_coordination::Events`] whose responses are still encoded.
    RawEvents { responses: Vec<Bytes> = [bytes = "bytes", repeated, tag = "2"] }
    /// A [`paxos_coordination::api::WatchResponse`] whose events are still encoded.
    RawWatchResponse {
        header: Header = [message],
        watch_id: i64 = [int64],
        created: bool = [bool],
        canceled: bool = [bool],
        compact_revision: i64 = [int64],
        cancel_reason: String = [string],
        fragment: bool = [bool],
        events: Vec<Bytes> = [bytes = "bytes", repeated, tag = "11"],
    }
}

impl RawEvents {
    /// Decodes the responses, after first waiting for this stream's turn if the batch is large.
    ///
    /// Thousands of streams can receive events at once. Only one stream with a large batch proceeds in each round of
    /// the runtime's scheduler, so that other calls don't have to wait for all of them.
    pub(crate) async fn decode_in_turn(self) -> impl Iterator<Item = RawWatchResponse> {
        static LARGE_BATCH_LOCK: Mutex<()> = Mutex::const_new(());
        if self.encoded_len() > MAX_SMALL_BATCH_BYTES {
            let _turn = LARGE_BATCH_LOCK.lock().await;
            yield_now().await;
        }

        self.responses
            .into_iter()
            .map(|bytes| RawWatchResponse::decode(bytes).expect("this node encoded the response itself"))
    }
}

/// Reassembles the fragmented responses of one watch stream.
#[derive(Default)]
pub(crate) struct Reassembler {
    /// Whether the client allows fragments, for each watch that is still being created. The process responds in this
    /// order.
    pending_allows_fragments: VecDeque<bool>,
    /// The IDs of the watches for which the client allows fragments.
    fragmented_watches: BTreeSet<i64>,
    /// The fragments received so far, merged into one response. A response's fragments arrive consecutively, unless its
    /// watch is cancelled.
    partial_response: Option<RawWatchResponse>,
}

impl Reassembler {
    /// Enables fragmentation in a request that creates a watch, and remembers the client's own setting. Returns the
    /// request to send to the process.
    pub(crate) fn enable_fragments(&mut self, mut request: Option<Watch>) -> Option<Watch> {
        if let Some(Watch::Create(watch)) = &mut request {
            self.pending_allows_fragments.push_back(std::mem::replace(&mut watch.fragment, true));
        }
        request
    }

    /// Takes the next response from the process. Returns the response for the client, or `None` if more fragments are
    /// needed.
    pub(crate) fn reassemble(&mut self, mut response: RawWatchResponse) -> Option<RawWatchResponse> {
        let is_new_fragmented_watch = response.created && self.pending_allows_fragments.pop_front() == Some(true);
        if is_new_fragmented_watch {
            self.fragmented_watches.insert(response.watch_id);
        }
        if response.canceled {
            self.fragmented_watches.remove(&response.watch_id);
        }

        // Put the earlier fragments' events first. A response without events, such as a cancellation, discards them.
        if let Some(mut earlier) = self.partial_response.take()
            && !response.events.is_empty()
        {
            earlier.events.append(&mut response.events);
            response.events = earlier.events;
        }

        // Hold the response back, unless it is complete or its client accepts fragments.
        self.partial_response = Some(response);
        self.partial_response.take_if(|merged| !merged.fragment || self.fragmented_watches.contains(&merged.watch_id))
    }
}

/// A batch of responses up to this size doesn't wait for a turn.
const MAX_SMALL_BATCH_BYTES: usize = 1 << 10;
