//! The mailbox of a process, as the listener sees it.
//!
//! Only decoding depends on the protocol. So the listener uses a trait object, and is compiled once for all protocols.
//! This costs one indirect call for each read from a socket.

use std::pin::Pin;

use paxos_process::{NodeId, Past, Process};
use serde::de::DeserializeOwned;

use crate::{
    Answers, Postbox, Stats,
    clients::{Input, TimeLimits, serve},
    link::{Channel, Inbound, ReadError, Stream},
};

/// A [`Postbox`] without the type of its process.
pub(crate) trait Recipient: Send + Sync {
    /// Decodes the messages that have arrived. If there are any, calls `heard`, and then passes them to the process.
    fn pass_messages(&self, from: NodeId, inbound: &mut Inbound, heard: &dyn Fn(Heard)) -> Result<Passed, ReadError>;

    /// The connection of this peer was closed.
    fn closed(&self, from: NodeId);

    /// Answers the requests of a client: see [`serve`](fn@serve).
    fn serve<'a>(
        &'a self,
        stats: &'a Stats,
        connection: u64,
        is_operator: bool,
        channel: Channel<Stream>,
        limits: TimeLimits,
    ) -> Serving<'a>;

    /// Ends the process after it has handled all earlier inputs.
    fn stop(&self);
}

/// The messages of one read.
pub(crate) struct Heard {
    pub(super) count: u64,
    pub(super) bytes: usize,
    /// What the messages prove about the disk of their sender.
    pub(super) past: Past,
}

/// The result of one read.
pub(crate) struct Passed {
    pub(super) has_ping: bool,
    /// The number of messages for which the mailbox had no room.
    pub(super) dropped: u64,
}

type Serving<'a> = Pin<Box<dyn Future<Output = Result<(), ReadError>> + Send + 'a>>;

impl<P: Process<Message: DeserializeOwned + Send>, A: Answers<P>> Recipient for Postbox<P, A> {
    fn pass_messages(&self, from: NodeId, inbound: &mut Inbound, heard: &dyn Fn(Heard)) -> Result<Passed, ReadError> {
        let (mut messages, mut bytes, mut past) = (Vec::new(), 0, Past::NONE);
        let has_ping = inbound.for_each_value(|message, length| {
            past = past.merge(P::past_in(&message));
            messages.push(message);
            bytes += length;
        })?;
        let count = messages.len() as u64;
        if count == 0 {
            return Ok(Passed { has_ping, dropped: 0 });
        }
        heard(Heard { count, bytes, past });
        Ok(Passed { has_ping, dropped: if self.messages(from, messages, bytes) { 0 } else { count } })
    }

    fn closed(&self, from: NodeId) {
        self.put_always(Input::Closed { from });
    }

    fn serve<'a>(
        &'a self,
        stats: &'a Stats,
        connection: u64,
        is_operator: bool,
        channel: Channel<Stream>,
        limits: TimeLimits,
    ) -> Serving<'a> {
        Box::pin(serve(self, stats, connection, is_operator, channel, limits))
    }

    fn stop(&self) {
        self.stop();
    }
}
