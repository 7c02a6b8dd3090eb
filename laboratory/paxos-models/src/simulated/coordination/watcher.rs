//! A client that watches a range. It continues at another node when its node crashes, and sometimes without a reason.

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
    END, KEYS,
    record::{Record, version},
};

#[derive(Clone, Debug, Default)]
pub(super) struct Watcher {
    /// The position of its watch in the record. `None` if it must begin a new one.
    watch: Option<usize>,
    /// Its node, and the number of its stream there.
    stream: Option<(NodeId, u64)>,
    is_polling: bool,
    /// The revision with which it would continue. 0 means the next change, until the node has named its revision.
    pub(super) next: i64,
}

impl Watcher {
    /// Returns the next requests. If it needs a new stream, it uses `other`.
    pub(super) fn turn(
        &mut self,
        other: (NodeId, u64),
        is_mended: bool,
        record: &mut Record,
        rng: &mut ChaCha8Rng,
    ) -> Vec<(NodeId, Call)> {
        let mut calls = Vec::new();
        let call = |(node, stream), kind: fn(Stream) -> Call, request: Option<Watch>| {
            (node, kind(Stream { stream, request: Some(WatchRequest { request }) }))
        };
        self.watch.take_if(|_| !is_mended && rng.random_bool(0.02));
        let left = self.stream.take_if(|_| self.watch.is_none() || rng.random_bool(0.05));
        let index = *self.watch.get_or_insert_with(|| {
            self.next = [0, record.recent(rng), record.seen.compacted][rng.random_range(0..3)];
            let end = [KEYS[2], END][rng.random_range(0..2)];
            let keys = KEYS[rng.random_range(0..2)].into()..end.into();
            let (start, only_deletions, with_before) = (self.next, rng.random_bool(0.2), rng.random());
            let watch = revisions::Watch { keys, start, only_deletions, with_before, ..Default::default() };
            record.seen.watches.push(watch);
            record.seen.watches.len() - 1
        });
        let watch = &record.seen.watches[index];
        let stream = *self.stream.get_or_insert_with(|| {
            let create = WatchCreateRequest {
                key: watch.keys.start.clone().into(),
                range_end: watch.keys.end.clone().into(),
                start_revision: self.next,
                filters: watch.only_deletions.then_some(event::PUT).into_iter().collect(),
                prev_kv: watch.with_before,
                ..WatchCreateRequest::default()
            };
            calls.push(call(other, Call::Watch, Some(Watch::Create(create))));
            self.is_polling = false;
            other
        });
        calls.extend(left.map(|left| call(left, Call::Close, None)));
        if rng.random_bool(0.1) {
            calls.push(call(stream, Call::Watch, Some(Watch::Progress(Empty {}))));
        }
        if !self.is_polling && rng.random_bool(0.3) {
            self.is_polling = true;
            calls.push(call(stream, Call::Poll, None));
        }
        calls
    }

    /// Receives the responses of a stream, unless it has left this stream.
    pub(super) fn hear(&mut self, stream: u64, reply: &Reply, record: &mut Record) {
        let Some(index) = self.watch.filter(|_| self.stream.is_some_and(|(_, own)| own == stream)) else { return };
        self.is_polling = false;
        for response in decode::<Events>(reply).expect("the stream is open").responses {
            let (watch, revision) = (&mut record.seen.watches[index], response.header.unwrap_or_default().revision);
            if response.canceled {
                (watch.compacted, self.watch) = (Some(response.compact_revision), None);
                return record.count("watches ended by a compaction", 1);
            }
            if !response.created {
                let event = |event: &Event| Some((version(event.kv.as_ref()?), event.prev_kv.as_ref().map(version)));
                watch.responses.push((revision, response.events.iter().filter_map(event).collect()));
                self.next = revision + 1;
                record.count("events", response.events.len());
            } else if self.next == 0 {
                (watch.start, self.next) = (revision + 1, revision + 1);
            } else if !watch.responses.is_empty() {
                record.count("watches continued", 1);
            }
        }
    }

    pub(super) fn crashed(&mut self, id: NodeId) {
        self.stream.take_if(|(node, _)| *node == id);
    }
}
