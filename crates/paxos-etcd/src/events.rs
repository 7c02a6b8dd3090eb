//! Passes the responses of watches from the process to a client. Their events stay encoded.
//!
//! One revision can have 100,000 events, which are too many for one step of the process. So the server allows fragments
//! in each watch, and joins them if the client has not allowed them.

use std::collections::{BTreeSet, VecDeque};

use paxos_coordination::{
    api::{Header, Watch},
    messages,
};
use prost::{Message as _, bytes::Bytes};
use tokio::{sync::Mutex, task::yield_now};

messages! {
    /// [`paxos_coordination::Events`] with encoded responses.
    Encoded { responses: Vec<Bytes> = [bytes = "bytes", repeated, tag = "2"] }
    /// A [`paxos_coordination::api::WatchResponse`] with encoded events.
    Response {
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

impl Encoded {
    /// Thousands of streams can have events at once. Only one with many events continues in each round of the runtime,
    /// so that other calls do not wait for all of them.
    pub(crate) async fn in_turn(self) -> impl Iterator<Item = Response> {
        static TURN: Mutex<()> = Mutex::const_new(());
        if FEW < self.encoded_len() {
            let _turn = TURN.lock().await;
            yield_now().await;
        }
        self.responses.into_iter().map(|bytes| Response::decode(bytes).expect("this node encoded the response itself"))
    }
}

/// The fragments of one stream.
#[derive(Default)]
pub(crate) struct Fragments {
    /// For each watch that was not created yet, whether the client allows fragments. The process answers in this order.
    wishes: VecDeque<bool>,
    /// The IDs of the watches in which the client allows them.
    allowed: BTreeSet<i64>,
    /// The fragments so far. They follow each other, unless their watch ends.
    joined: Option<Response>,
}

impl Fragments {
    /// Returns the request for the process.
    pub(crate) fn allow(&mut self, mut request: Option<Watch>) -> Option<Watch> {
        if let Some(Watch::Create(watch)) = &mut request {
            self.wishes.push_back(std::mem::replace(&mut watch.fragment, true));
        }
        request
    }

    /// Returns the response for the client, if it is complete.
    pub(crate) fn join(&mut self, mut response: Response) -> Option<Response> {
        if response.created && self.wishes.pop_front() == Some(true) {
            self.allowed.insert(response.watch_id);
        }
        if response.canceled {
            self.allowed.remove(&response.watch_id);
        }
        if let Some(mut earlier) = self.joined.take().filter(|_| !response.events.is_empty()) {
            earlier.events.append(&mut response.events);
            response.events = earlier.events;
        }
        self.joined = Some(response);
        self.joined.take_if(|it| !it.fragment || self.allowed.contains(&it.watch_id))
    }
}

/// Responses of this many bytes need no turn.
const FEW: usize = 1 << 10;
