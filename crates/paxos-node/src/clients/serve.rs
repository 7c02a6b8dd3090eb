//! The node's end of a client connection. A connection can carry many concurrent requests, and their responses can come
//! back in any order.
//!
//! All requests from one socket read go to the process together, and all responses from one batch of the process's
//! events come back together. Two limits bound the memory that a client can use:
//!
//! - The number of outstanding requests is limited. Further requests are rejected and will never be executed.
//! - The size of the write buffer is limited. While the buffer is full, the node stops reading requests until the
//!   client has read some responses. A client that reads nothing for a while is disconnected.
//!
//! An *operator*, which may only query the node itself, is served like a client but with lower limits.

use std::{
    mem,
    time::{Duration, Instant},
    vec,
};

use serde::{Serialize, de::DeserializeOwned};
use tokio::{
    io::AsyncWriteExt,
    select,
    sync::{OwnedSemaphorePermit, mpsc},
    time::{MissedTickBehavior, interval},
};

use super::{
    batch::{Answer, ResponseBatch},
    limit::MAX_REQUEST,
    mailbox::ClientMailbox,
    pending::ClientRequest,
};
use crate::{
    Stats,
    link::{Authenticator, Channel, Outbound, ReadError, Stream},
};

/// The timeouts after which a client is disconnected.
#[derive(Clone, Copy)]
pub(crate) struct ClientTimeouts {
    /// How long a client may go without sending anything. A client that is only waiting for responses can send
    /// heartbeats.
    pub(crate) idle: Duration,
    /// How long a client may go without reading while responses are waiting for it.
    pub(crate) stalled: Duration,
}

impl Default for ClientTimeouts {
    fn default() -> Self {
        Self { idle: Duration::from_secs(300), stalled: Duration::from_secs(30) }
    }
}

/// Serves a client's requests until it disconnects, sends invalid data or times out. The timeouts are needed because a
/// client can crash without closing its connection.
pub(crate) async fn serve<Q: DeserializeOwned, R: Serialize>(
    mailbox_sender: &dyn ClientMailbox<Q, R>,
    stats: &Stats,
    connection: u64,
    is_operator: bool,
    mut channel: Channel<Stream>,
    mut timeouts: ClientTimeouts,
) -> Result<(), ReadError> {
    let (sender, responses) = mpsc::unbounded_channel();
    mailbox_sender.client_connected(connection, is_operator, sender);
    if is_operator {
        timeouts.idle = timeouts.idle.min(OPERATOR_IDLE_TIMEOUT);
    }

    let client_count = usize::from(!is_operator); // operators don't count as clients
    stats.lock().clients += client_count;

    let writer = ResponseWriter::new(mem::replace(&mut channel.authenticator, Authenticator::disabled()));
    let mut handler = ClientHandler { connection, mailbox_sender, channel, is_operator, writer, requests: Vec::new() };
    let result = handler.run(responses, timeouts).await;

    mailbox_sender.client_disconnected(connection);
    stats.lock().clients -= client_count;
    if let Err(ReadError::Protocol(reason)) = &result {
        handler.close_with_reason(reason).await;
    }
    result
}

/// The state of one client's connection.
struct ClientHandler<'a, Q, R> {
    connection: u64,
    /// The writing end of the process's mailbox.
    mailbox_sender: &'a dyn ClientMailbox<Q, R>,
    channel: Channel<Stream>,
    is_operator: bool,
    writer: ResponseWriter<R>,
    /// The requests from the current socket read. The buffer is reused between reads.
    requests: Vec<ClientRequest<Q>>,
}

impl<Q: DeserializeOwned, R: Serialize> ClientHandler<'_, Q, R> {
    /// Reads requests and writes responses until the connection closes, fails or times out.
    async fn run(
        &mut self,
        mut responses: mpsc::UnboundedReceiver<ResponseBatch<R>>,
        ClientTimeouts { idle, stalled }: ClientTimeouts,
    ) -> Result<(), ReadError> {
        let mut last_read_at = Instant::now();
        let mut last_write_progress_at = Instant::now();
        // Check at least four times per timeout, so that a timeout is detected soon after it expires.
        let mut timeout_check = interval((idle.min(stalled) / 4).min(MAX_TIMEOUT_CHECK_INTERVAL));
        timeout_check.set_missed_tick_behavior(MissedTickBehavior::Delay);

        self.submit_requests()?; // requests can arrive together with the end of the handshake
        loop {
            self.writer.fill_buffer()?;
            let Self { channel: Channel { stream, inbound, .. }, writer: response_writer, .. } = self;
            let has_unwritten_bytes = response_writer.outbound.unwritten_len() > 0;
            let is_write_buffer_full = response_writer.is_full();
            let (mut reader, mut writer) = stream.split();

            select! {
                batch = responses.recv(), if !is_write_buffer_full => {
                    // `None` means that the process has stopped.
                    let Some(batch) = batch else { return Err(ReadError::Closed) };
                    // If the buffer was empty, the client had nothing to read, so its stall timer starts now.
                    if !has_unwritten_bytes {
                        last_write_progress_at = Instant::now();
                    }
                    response_writer.queued = batch.responses.into_iter();
                    response_writer.permits = batch.permits;
                }
                write_result = writer.write(response_writer.outbound.unwritten()), if has_unwritten_bytes => {
                    match write_result? {
                        0 => return Err(ReadError::Closed),
                        length => response_writer.outbound.mark_written(length),
                    }
                    last_write_progress_at = Instant::now();
                }
                read_result = inbound.read_from(&mut reader), if !is_write_buffer_full => {
                    read_result?;
                    last_read_at = Instant::now();
                    if !has_unwritten_bytes {
                        // Rejections may follow, so give the client the full timeout to read them.
                        last_write_progress_at = last_read_at;
                    }
                    self.submit_requests()?;
                }
                _ = timeout_check.tick() => {
                    if is_write_buffer_full {
                        last_read_at = Instant::now(); // the node has stopped reading, so the client isn't idle
                    }
                    if last_read_at.elapsed() > idle {
                        return Err(ReadError::Protocol(format!("the client has sent nothing for {idle:?}")));
                    }
                    if has_unwritten_bytes && last_write_progress_at.elapsed() > stalled {
                        let reason = format!("the client has not read its responses for {stalled:?}");
                        return Err(ReadError::Protocol(reason));
                    }
                }
            }
        }
    }

    /// Decodes the requests that have arrived and submits them to the process. Responds directly to any that it
    /// rejects.
    fn submit_requests(&mut self) -> Result<(), ReadError> {
        let max_outstanding = if self.is_operator { MAX_OPERATOR_REQUESTS } else { MAX_CLIENT_REQUESTS };
        let Self { channel, writer, requests, .. } = self;

        let mut total_bytes = 0;
        let decode_result = channel.inbound.for_each_value(|(id, request), bytes| {
            total_bytes += bytes;
            requests.push(ClientRequest { id, request, bytes });
        });
        decode_result.map_err(|error| match error {
            ReadError::Protocol(reason) => ReadError::Protocol(format!(
                "cannot read the client's request ({reason}). This can happen if the client expects another kind or \
                 version of node. For example, a key-value client can't use a node that decides a single value"
            )),
            other => other,
        })?;

        // Keep only the requests that are within the limits.
        let mut rejections = Vec::new();
        requests.retain(|&ClientRequest { id, bytes, .. }| {
            if bytes - REQUEST_ID_BYTES > MAX_REQUEST {
                let reason =
                    format!("the request is {} bytes long, but the limit is {MAX_REQUEST}", bytes - REQUEST_ID_BYTES);
                rejections.push(Answer::Refused(id, reason));
            } else if writer.outstanding_requests >= max_outstanding {
                rejections.push(Answer::Busy(id));
            } else {
                writer.outstanding_requests += 1;
                return true;
            }
            false
        });

        // If the mailbox has no space, reject the remaining requests as well.
        if !requests.is_empty()
            && !self.mailbox_sender.push_requests(self.connection, self.is_operator, requests, total_bytes)
        {
            writer.outstanding_requests -= requests.len();
            rejections.extend(requests.drain(..).map(|request| Answer::Busy(request.id)));
        }

        requests.shrink_to(RETAINED_REQUEST_CAPACITY); // one frame can hold a hundred thousand rejected requests
        rejections.iter().try_for_each(|rejection| writer.push(rejection))
    }

    /// Tells the client why its connection is being closed, unless the write buffer is full.
    async fn close_with_reason(&mut self, reason: &str) {
        let message = Answer::<()>::Closing(reason.to_owned());
        let outbound = &mut self.writer.outbound;
        if outbound.unwritten_len() < MAX_UNWRITTEN_BYTES && outbound.push(&message).is_ok() {
            self.channel.send_and_shut_down(outbound.unwritten()).await;
        }
    }
}

/// Encodes responses into a connection's write buffer, and queues those that don't fit yet.
struct ResponseWriter<R> {
    /// The write buffer.
    outbound: Outbound,
    /// The responses from the current batch that are waiting for space in `outbound`. The next batch is accepted only
    /// once they are gone.
    queued: vec::IntoIter<Answer<R>>,
    /// The memory reserved for the current batch, which is held until all its responses are in `outbound`.
    permits: Vec<OwnedSemaphorePermit>,
    /// The number of requests that have been submitted to the process and whose responses aren't in `outbound` yet.
    /// Each of these responses is in `queued`, is in a later batch or doesn't exist yet. `submit_requests` limits this
    /// number, which in turn limits the number of waiting responses.
    outstanding_requests: usize,
}

impl<R: Serialize> ResponseWriter<R> {
    fn new(authenticator: Authenticator) -> Self {
        Self {
            outbound: Outbound::new(authenticator),
            queued: vec::IntoIter::default(),
            permits: Vec::new(),
            outstanding_requests: 0,
        }
    }

    /// Returns whether the write buffer has reached its limit, so that further responses must wait.
    fn is_full(&self) -> bool {
        self.outbound.unwritten_len() >= MAX_UNWRITTEN_BYTES
    }

    /// Moves queued responses into the write buffer until it is full.
    fn fill_buffer(&mut self) -> Result<(), ReadError> {
        while !self.is_full() {
            let Some(response) = self.queued.next() else {
                // The batch is finished, so release its memory.
                self.queued = vec::IntoIter::default();
                self.permits = Vec::new();
                break;
            };
            self.outstanding_requests = self.outstanding_requests.saturating_sub(1);
            self.push(&response)?;
        }
        Ok(())
    }

    /// Encodes a response into the write buffer, even if the buffer is full.
    fn push(&mut self, response: &Answer<R>) -> Result<(), ReadError> {
        // If a response cannot be encoded, we can't reject the request, because it has already been executed. Closing
        // the connection instead tells the client that the outcome is unknown.
        self.outbound.push(response).map_err(|error| {
            ReadError::Protocol(format!("cannot send a response ({error}), so the outcome is unknown"))
        })
    }
}

/// The size of the ID that precedes each request.
const REQUEST_ID_BYTES: usize = size_of::<u64>();
/// The maximum number of outstanding requests from one client. Further requests are rejected.
pub(super) const MAX_CLIENT_REQUESTS: usize = 8192;
/// The maximum number of outstanding requests from one operator. The process accepts these requests even while it
/// rejects those from clients.
const MAX_OPERATOR_REQUESTS: usize = 4;
/// How long an operator may go without sending anything. It is short because a node accepts only a few operators.
const OPERATOR_IDLE_TIMEOUT: Duration = Duration::from_secs(5);
/// Once a client's write buffer reaches this size, further responses wait and the node stops reading requests.
const MAX_UNWRITTEN_BYTES: usize = 4 << 20;
/// The capacity, in requests, that the request buffer keeps between reads.
const RETAINED_REQUEST_CAPACITY: usize = 256;
/// The longest interval between two checks of the timeouts.
const MAX_TIMEOUT_CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::sync::Semaphore;

    use super::*;

    #[test]
    fn responses_wait_until_the_client_has_read_earlier_ones() {
        let response_bytes = 300 << 10;
        let response_count = 50;
        let mut writer = ResponseWriter::new(Authenticator::disabled());
        writer.outstanding_requests = response_count;
        let responses: Vec<_> =
            (0..response_count as u64).map(|id| Answer::Reply(id, "x".repeat(response_bytes))).collect();
        writer.queued = responses.into_iter();
        let budget = Arc::new(Semaphore::new(1));
        writer.permits = vec![Arc::clone(&budget).try_acquire_owned().unwrap()];

        let mut sent_bytes = 0;
        loop {
            writer.fill_buffer().unwrap();
            assert!(
                writer.outbound.unwritten_len() < MAX_UNWRITTEN_BYTES + response_bytes + 1024,
                "{} bytes",
                writer.outbound.unwritten_len()
            );
            assert_eq!(writer.outstanding_requests, writer.queued.len());
            assert!(writer.is_full() || writer.outstanding_requests == 0, "there was room for more");
            if writer.outbound.unwritten_len() == 0 {
                break;
            }

            let written_len = writer.outbound.unwritten().len().min(100_000);
            writer.outbound.mark_written(written_len);
            sent_bytes += written_len;
        }

        assert!(sent_bytes > response_count * response_bytes, "{sent_bytes} bytes");
        assert_eq!(budget.available_permits(), 1, "the client can get other long answers now");
    }
}
