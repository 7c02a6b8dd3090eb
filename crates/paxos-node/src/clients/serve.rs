//! The connection of a client, on the node. It can carry many requests at the same time, and the answers come in any
//! order.
//!
//! All requests of one read go to the process together, and all answers of one batch of the process come back together.
//! The memory for a client is limited:
//!
//! - The number of requests without an answer has a limit. Further requests are refused, which means that they will
//!   never be executed.
//! - The size of the answers in the write buffer has a limit. At this limit, the node reads no more requests until the
//!   client has read some answers. A client that reads nothing for a while is disconnected.
//!
//! An operator is served like a client, but with lower limits.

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
    batch::{Answer, AnswerBatch},
    limit::MAX_REQUEST,
    mailbox::ForClients,
    pending::ClientRequest,
};
use crate::{
    Stats,
    link::{Authenticator, Channel, Outbound, ReadError, Stream},
};

/// The time limits after which a client is disconnected.
#[derive(Clone, Copy)]
pub(crate) struct TimeLimits {
    /// How long a client may send nothing. A client that only waits for answers sends heartbeats.
    pub(crate) idle: Duration,
    /// How long a client may read nothing although answers are waiting.
    pub(crate) stalled: Duration,
}

impl Default for TimeLimits {
    fn default() -> Self {
        Self { idle: Duration::from_secs(300), stalled: Duration::from_secs(30) }
    }
}

/// Answers the requests of a client until it disconnects, sends invalid data, or exceeds a time limit. The time limits
/// exist because a client can crash without closing its connection.
pub(crate) async fn serve<Q: DeserializeOwned, R: Serialize>(
    postbox: &dyn ForClients<Q, R>,
    stats: &Stats,
    connection: u64,
    is_operator: bool,
    mut channel: Channel<Stream>,
    mut limits: TimeLimits,
) -> Result<(), ReadError> {
    let (sender, answers) = mpsc::unbounded_channel();
    postbox.connected(connection, is_operator, sender);
    if is_operator {
        limits.idle = limits.idle.min(OPERATOR_IDLE);
    }
    let clients = usize::from(!is_operator);
    stats.lock().clients += clients;
    let writer = AnswerWriter::new(mem::replace(&mut channel.authenticator, Authenticator::disabled()));
    let mut serving = Serving { connection, postbox, channel, is_operator, writer, requests: Vec::new() };
    let ended = serving.run(answers, limits).await;
    postbox.disconnected(connection);
    stats.lock().clients -= clients;
    if let Err(ReadError::Protocol(reason)) = &ended {
        serving.close(reason).await;
    }
    ended
}

/// The connection of one client.
struct Serving<'a, Q, R> {
    connection: u64,
    postbox: &'a dyn ForClients<Q, R>,
    channel: Channel<Stream>,
    is_operator: bool,
    writer: AnswerWriter<R>,
    /// The requests of the current read.
    requests: Vec<ClientRequest<Q>>,
}

impl<Q: DeserializeOwned, R: Serialize> Serving<'_, Q, R> {
    async fn run(
        &mut self,
        mut answers: mpsc::UnboundedReceiver<AnswerBatch<R>>,
        TimeLimits { idle, stalled }: TimeLimits,
    ) -> Result<(), ReadError> {
        let (mut received, mut progress) = (Instant::now(), Instant::now());
        let mut check = interval((idle.min(stalled) / 4).min(CHECK));
        check.set_missed_tick_behavior(MissedTickBehavior::Delay);
        self.pass_requests()?; // requests can arrive together with the end of the handshake
        loop {
            self.writer.fill()?;
            let Self { channel: Channel { stream, inbound, .. }, writer: answering, .. } = self;
            let (is_writing, is_full) = (answering.out.unwritten_len() > 0, answering.is_full());
            let (mut reader, mut writer) = stream.split();
            select! {
                batch = answers.recv(), if !is_full => {
                    // `None` means that the process has ended.
                    let Some(batch) = batch else { return Err(ReadError::Closed) };
                    if !is_writing {
                        progress = Instant::now();
                    }
                    (answering.waiting, answering.room) = (batch.answers.into_iter(), batch.room);
                }
                written = writer.write(answering.out.unwritten()), if is_writing => {
                    match written? {
                        0 => return Err(ReadError::Closed),
                        length => answering.out.mark_written(length),
                    }
                    progress = Instant::now();
                }
                read = inbound.read_from(&mut reader), if !is_full => {
                    read?;
                    received = Instant::now();
                    if !is_writing {
                        progress = received; // refusals can follow, and the client gets the full time to read them
                    }
                    self.pass_requests()?;
                }
                _ = check.tick() => {
                    if is_full {
                        received = Instant::now(); // the node does not read its requests now
                    }
                    if idle < received.elapsed() {
                        return Err(ReadError::Protocol(format!("the client has sent nothing for {idle:?}")));
                    }
                    if is_writing && stalled < progress.elapsed() {
                        return Err(ReadError::Protocol(format!("the client has not read its responses for {stalled:?}")));
                    }
                }
            }
        }
    }

    /// Passes the requests that have arrived to the process. Each refused request gets an answer.
    fn pass_requests(&mut self) -> Result<(), ReadError> {
        let most = if self.is_operator { OPERATOR_REQUESTS } else { OPEN_REQUESTS };
        let Self { channel, writer, requests, .. } = self;
        let mut total = 0;
        let read = channel.inbound.for_each_value(|(id, request), bytes| {
            total += bytes;
            requests.push(ClientRequest { id, request, bytes });
        });
        // Released `backup` clients look for the decoder's words, so the reason must still contain them.
        read.map_err(|error| match error {
            ReadError::Protocol(why) => ReadError::Protocol(format!(
                "cannot read the client's request ({why}). This can happen if the client expects another kind or \
                 version of node. For example, a key-value client can't use a node that decides a single value"
            )),
            other => other,
        })?;
        let mut refused = Vec::new();
        requests.retain(|&ClientRequest { id, bytes, .. }| {
            if MAX_REQUEST < bytes - ID {
                let reason = format!("the request is {} bytes long, but the limit is {MAX_REQUEST}", bytes - ID);
                refused.push(Answer::Refused(id, reason));
            } else if most <= writer.open_requests {
                refused.push(Answer::Busy(id));
            } else {
                writer.open_requests += 1;
                return true;
            }
            false
        });
        if !requests.is_empty() && !self.postbox.requests(self.connection, self.is_operator, requests, total) {
            writer.open_requests -= requests.len();
            refused.extend(requests.drain(..).map(|request| Answer::Busy(request.id)));
        }
        requests.shrink_to(KEPT); // one frame can contain a hundred thousand refused requests
        refused.iter().try_for_each(|answer| writer.push(answer))
    }

    /// Sends the reason why the connection is closed.
    async fn close(&mut self, reason: &str) {
        let (message, out) = (Answer::<()>::Closing(reason.to_owned()), &mut self.writer.out);
        if out.unwritten_len() < UNREAD && out.push(&message).is_ok() {
            self.channel.send_and_shut_down(out.unwritten()).await;
        }
    }
}

/// Writes answers into the buffer of a connection, and keeps the answers that do not fit yet.
struct AnswerWriter<R> {
    out: Outbound,
    /// Answers of one batch that wait until `out` has room. The next batch is taken only after them.
    waiting: vec::IntoIter<Answer<R>>,
    /// The memory that is reserved for this batch, until all of its answers are in `out`.
    room: Vec<OwnedSemaphorePermit>,
    /// The number of requests that were passed to the process and whose answers are not in `out` yet. Each of these
    /// answers is in `waiting`, is in a later batch, or does not exist yet. `pass_requests` limits this number, so the
    /// number of answers that wait is limited too.
    open_requests: usize,
}

impl<R: Serialize> AnswerWriter<R> {
    fn new(seal: Authenticator) -> Self {
        Self { out: Outbound::new(seal), waiting: vec::IntoIter::default(), room: Vec::new(), open_requests: 0 }
    }

    /// Whether `out` has reached its limit, so that further answers must wait.
    fn is_full(&self) -> bool {
        UNREAD <= self.out.unwritten_len()
    }

    /// Moves waiting answers into `out`, as long as there is room.
    fn fill(&mut self) -> Result<(), ReadError> {
        while !self.is_full() {
            let Some(answer) = self.waiting.next() else {
                (self.waiting, self.room) = (vec::IntoIter::default(), Vec::new()); // frees the memory
                break;
            };
            self.open_requests = self.open_requests.saturating_sub(1);
            self.push(&answer)?;
        }
        Ok(())
    }

    fn push(&mut self, answer: &Answer<R>) -> Result<(), ReadError> {
        // If an answer cannot be encoded, its request must not be refused, because it was executed. So the connection
        // ends, and the client knows that the outcome is unknown.
        self.out.push(answer).map_err(|error| {
            ReadError::Protocol(format!("cannot send a response ({error}), so the outcome is unknown"))
        })
    }
}

/// The size of the ID before each request, in bytes.
const ID: usize = size_of::<u64>();
/// Maximum number of unanswered requests of one client. Further requests are refused.
pub(super) const OPEN_REQUESTS: usize = 8192;
/// The same limit for an operator. The process accepts these requests even when it refuses those of clients.
const OPERATOR_REQUESTS: usize = 4;
/// Time limit for an operator that sends nothing. It is short, because a node accepts only a few operators.
const OPERATOR_IDLE: Duration = Duration::from_secs(5);
/// When this many bytes wait to be sent to a client, further answers wait, and the node reads no more requests.
const UNREAD: usize = 4 << 20;
/// The number of requests for which memory is kept between two reads.
const KEPT: usize = 256;
/// The longest time between two checks of the time limits.
const CHECK: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::sync::Semaphore;

    use super::*;

    #[test]
    fn answers_wait_until_the_client_has_read_earlier_ones() {
        let (length, count) = (300 << 10, 50);
        let mut writer = AnswerWriter::new(Authenticator::disabled());
        writer.open_requests = count;
        let answers: Vec<_> = (0..count as u64).map(|id| Answer::Reply(id, "x".repeat(length))).collect();
        writer.waiting = answers.into_iter();
        let memory = Arc::new(Semaphore::new(1));
        writer.room = vec![Arc::clone(&memory).try_acquire_owned().unwrap()];
        let mut sent = 0;
        loop {
            writer.fill().unwrap();
            assert!(writer.out.unwritten_len() < UNREAD + length + 1024, "{} bytes", writer.out.unwritten_len());
            assert_eq!(writer.open_requests, writer.waiting.len());
            assert!(writer.is_full() || writer.open_requests == 0, "there was room for more");
            if writer.out.unwritten_len() == 0 {
                break;
            }
            let written = writer.out.unwritten().len().min(100_000);
            writer.out.mark_written(written);
            sent += written;
        }
        assert!(count * length < sent, "{sent} bytes");
        assert_eq!(memory.available_permits(), 1, "the client can get other long answers now");
    }
}
