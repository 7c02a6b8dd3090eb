//! The listener's view of a process's mailbox.
//!
//! Decoding is the only part of the listener that depends on the protocol. Hiding it behind a trait object lets the
//! listener be compiled once for all protocols, at the cost of one indirect call per socket read.

use std::pin::Pin;

use paxos_process::{NodeId, Past, Process};
use serde::de::DeserializeOwned;

use crate::{
    Answers, MailboxSender, Stats,
    clients::{ClientTimeouts, Input, serve},
    link::{Channel, Inbound, ReadError, Stream},
};

/// The receiver of everything that arrives on incoming connections: a [`MailboxSender`] (the writing end of a mailbox)
/// with the type of its process erased.
pub(crate) trait Recipient: Send + Sync {
    /// Decodes the messages that have arrived. If there are any, calls `on_received` and then queues them for the
    /// process.
    fn deliver_messages(
        &self,
        from: NodeId,
        inbound: &mut Inbound,
        on_received: &dyn Fn(MessageSummary),
    ) -> Result<DeliveryOutcome, ReadError>;

    /// Notifies the process that this peer's connection has closed.
    fn peer_disconnected(&self, from: NodeId);

    /// Serves a client's requests. See [`serve`](fn@serve).
    fn serve_client<'a>(
        &'a self,
        stats: &'a Stats,
        connection: u64,
        is_operator: bool,
        channel: Channel<Stream>,
        timeouts: ClientTimeouts,
    ) -> ServeFuture<'a>;

    /// Stops the process once it has handled all earlier inputs.
    fn stop(&self);
}

/// A summary of the messages from one socket read.
pub(crate) struct MessageSummary {
    pub(super) count: u64,
    pub(super) bytes: usize,
    /// What the messages prove that their sender has stored on disk.
    pub(super) past: Past,
}

/// The outcome of delivering the messages from one socket read.
pub(crate) struct DeliveryOutcome {
    /// Whether the peer sent a ping, which is an empty frame.
    pub(super) has_ping: bool,
    /// The number of messages that were dropped because the mailbox was full.
    pub(super) dropped: u64,
}

type ServeFuture<'a> = Pin<Box<dyn Future<Output = Result<(), ReadError>> + Send + 'a>>;

impl<P: Process<Message: DeserializeOwned + Send>, A: Answers<P>> Recipient for MailboxSender<P, A> {
    fn deliver_messages(
        &self,
        from: NodeId,
        inbound: &mut Inbound,
        on_received: &dyn Fn(MessageSummary),
    ) -> Result<DeliveryOutcome, ReadError> {
        let mut messages = Vec::new();
        let mut bytes = 0;
        let mut past = Past::NONE;
        let has_ping = inbound.for_each_value(|message, length| {
            past = past.merge(P::past_in(&message));
            messages.push(message);
            bytes += length;
        })?;

        let count = messages.len() as u64;
        if count == 0 {
            return Ok(DeliveryOutcome { has_ping, dropped: 0 });
        }

        on_received(MessageSummary { count, bytes, past });
        let is_queued = self.messages(from, messages, bytes);
        Ok(DeliveryOutcome { has_ping, dropped: if is_queued { 0 } else { count } })
    }

    fn peer_disconnected(&self, from: NodeId) {
        self.force_push(Input::PeerDisconnected { from });
    }

    fn serve_client<'a>(
        &'a self,
        stats: &'a Stats,
        connection: u64,
        is_operator: bool,
        channel: Channel<Stream>,
        timeouts: ClientTimeouts,
    ) -> ServeFuture<'a> {
        Box::pin(serve(self, stats, connection, is_operator, channel, timeouts))
    }

    fn stop(&self) {
        self.stop(); // calls the inherent method
    }
}
