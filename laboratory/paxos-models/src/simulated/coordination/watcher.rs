//! A simulated client that watches a range of keys in the coordination service.
//!
//! It receives events by polling a *stream* on one node. When that node crashes, and occasionally at random, it opens a
//! new stream and resumes the same watch from where it left off.

use paxos_coordination::{
    Call, Events, Stream,
    api::{Empty, Event, Watch, WatchCreateRequest, WatchRequest, event},
    decode,
};
use paxos_judge::revisions;
use paxos_kv::Reply;
use paxos_process::NodeId;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

use super::{
    END_OF_KEYS, KEYS,
    observations::{Observations, to_version},
};

/// The state of one watching client.
#[derive(Clone, Debug, Default)]
pub(super) struct Watcher {
    /// The index of the current watch in the recorded history, or `None` if the client has to start a new watch.
    watch_index: Option<usize>,
    /// The stream that currently delivers the watch's events.
    stream: Option<StreamId>,
    /// Whether a poll is waiting for its response.
    is_polling: bool,
    /// The revision from which the watch would resume. 0 stands for the next change, and is replaced once the node
    /// reports its revision.
    pub(super) next_revision: i64,
}

/// Identifies a stream by its node and its number on that node.
#[derive(Clone, Copy, Debug)]
pub(super) struct StreamId {
    pub(super) node: NodeId,
    pub(super) number: u64,
}

impl Watcher {
    /// Returns the calls that the client makes next, each with its node. If it has to open a stream, it uses
    /// `new_stream`.
    pub(super) fn next_calls(
        &mut self,
        new_stream: StreamId,
        faults_ended: bool,
        observations: &mut Observations,
        rng: &mut ChaCha8Rng,
    ) -> Vec<(NodeId, Call)> {
        let mut calls = Vec::new();
        let stream_call = |target: StreamId, make_call: fn(Stream) -> Call, request: Option<Watch>| {
            (target.node, make_call(Stream { stream: target.number, request: Some(WatchRequest { request }) }))
        };

        // Occasionally abandon the watch, or only its stream.
        self.watch_index.take_if(|_| !faults_ended && rng.random_bool(0.02));
        let abandoned_stream = self.stream.take_if(|_| self.watch_index.is_none() || rng.random_bool(0.05));

        let index = self.watch_index.unwrap_or_else(|| self.start_watch(observations, rng));

        // Open a stream for the watch if there is none.
        let watch = &observations.history.watches[index];
        let stream = *self.stream.get_or_insert_with(|| {
            let create = WatchCreateRequest {
                key: watch.keys.start.clone().into(),
                range_end: watch.keys.end.clone().into(),
                start_revision: self.next_revision,
                filters: watch.only_deletions.then_some(event::PUT).into_iter().collect(),
                prev_kv: watch.with_before,
                ..WatchCreateRequest::default()
            };
            calls.push(stream_call(new_stream, Call::Watch, Some(Watch::Create(create))));
            self.is_polling = false;
            new_stream
        });

        if let Some(old_stream) = abandoned_stream {
            calls.push(stream_call(old_stream, Call::Close, None));
        }

        // Occasionally request a progress notification, and poll for events.
        if rng.random_bool(0.1) {
            calls.push(stream_call(stream, Call::Watch, Some(Watch::Progress(Empty {}))));
        }
        if !self.is_polling && rng.random_bool(0.3) {
            self.is_polling = true;
            calls.push(stream_call(stream, Call::Poll, None));
        }

        calls
    }

    /// Starts a watch with a random start revision, key range and options. Returns its index in the history.
    fn start_watch(&mut self, observations: &mut Observations, rng: &mut ChaCha8Rng) -> usize {
        let start_revisions = [0, observations.random_recent_revision(rng), observations.history.compacted];
        let start = start_revisions[rng.random_range(0..3)];
        let range_end = [KEYS[2], END_OF_KEYS][rng.random_range(0..2)];
        let keys = KEYS[rng.random_range(0..2)].into()..range_end.into();
        let only_deletions = rng.random_bool(0.2);
        let with_before = rng.random();
        let watch = revisions::Watch { keys, start, only_deletions, with_before, ..Default::default() };

        let index = observations.history.watches.len();
        observations.history.watches.push(watch);
        self.watch_index = Some(index);
        self.next_revision = start;
        index
    }

    /// Records the watch responses that a poll has returned. They are ignored if the client has abandoned that stream.
    pub(super) fn on_poll_response(&mut self, stream_number: u64, reply: &Reply, observations: &mut Observations) {
        let Some(index) = self.watch_index else { return };
        if self.stream.is_none_or(|current| current.number != stream_number) {
            return;
        }

        self.is_polling = false;
        for response in decode::<Events>(reply).expect("the stream is open").responses {
            let watch = &mut observations.history.watches[index];
            let revision = response.header.unwrap_or_default().revision;

            if response.canceled {
                watch.compacted = Some(response.compact_revision);
                self.watch_index = None;
                return observations.add_to_tally("watches ended by a compaction", 1);
            }

            if !response.created {
                let to_versions =
                    |change: &Event| Some((to_version(change.kv.as_ref()?), change.prev_kv.as_ref().map(to_version)));
                let changes = response.events.iter().filter_map(to_versions).collect();
                watch.responses.push((revision, changes));

                self.next_revision = revision + 1;
                observations.add_to_tally("events", response.events.len());
            } else if self.next_revision == 0 {
                // The node has confirmed a watch that starts at the next change, whose revision is now known.
                watch.start = revision + 1;
                self.next_revision = revision + 1;
            } else if !watch.responses.is_empty() {
                // The node has confirmed a new stream for a watch that had already received responses.
                observations.add_to_tally("watches continued", 1);
            }
        }
    }

    /// Forgets the current stream if it was on the crashed node.
    pub(super) fn on_crash(&mut self, id: NodeId) {
        self.stream.take_if(|current| current.node == id);
    }
}
