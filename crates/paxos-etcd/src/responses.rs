//! Responses that are waiting to be sent to a client. Their memory is charged to the client's connection until h2 has
//! sent them.

use std::sync::Arc;

use prost::{Message, bytes::Bytes};
use tokio::sync::{mpsc, oneshot};

use crate::{
    limits::{CALL_OVERHEAD_BYTES, ConnectionAccount, MemoryCharge},
    status::Status,
};

/// Queues the responses of a streaming call.
pub(crate) struct ResponseSender {
    pub(crate) channel: mpsc::Sender<Result<UnsentBytes, Status>>,
    pub(crate) account: Arc<ConnectionAccount>,
}

impl ResponseSender {
    /// Queues a response, waiting if the client isn't reading. Fails if the call has ended.
    ///
    /// For a large response, it also waits until h2 has sent it. This keeps each stream to one large response at a
    /// time, because thousands of watches can be waiting for one slow client.
    pub(crate) async fn send(&self, response: &impl Message) -> Result<(), Status> {
        let mut message = UnsentBytes::grpc_message(&self.account, &response.encode_to_vec());
        let is_large = message.bytes.len() > CALL_OVERHEAD_BYTES;
        let (drop_signal, drop_receiver) = is_large.then(oneshot::channel).unzip();
        message.drop_signal = drop_signal;

        self.channel
            .send(Ok(message))
            .await
            .map_err(|_| Status::cancelled("the client cancelled the call or disconnected"))?;
        if let Some(drop_receiver) = drop_receiver {
            let _ = drop_receiver.await; // nothing is ever sent, so this returns when h2 drops the message
        }
        Ok(())
    }
}

/// An encoded response, which is charged to its connection until it is dropped.
pub(crate) struct UnsentBytes {
    bytes: Vec<u8>,
    _charge: MemoryCharge,
    /// Wakes its receiver when h2 drops these bytes.
    drop_signal: Option<oneshot::Sender<()>>,
}

impl UnsentBytes {
    /// Wraps `bytes` and charges their memory to `account`.
    pub(crate) fn new(account: &Arc<ConnectionAccount>, bytes: Vec<u8>) -> Self {
        Self { _charge: account.charge(QUEUE_OVERHEAD_BYTES + bytes.len()), bytes, drop_signal: None }
    }

    /// Adds gRPC's prefix to a message: a flag that marks it as uncompressed, followed by its length.
    pub(crate) fn grpc_message(account: &Arc<ConnectionAccount>, message: &[u8]) -> Self {
        Self::new(account, [&[0][..], &(message.len() as u32).to_be_bytes(), message].concat())
    }
}

impl AsRef<[u8]> for UnsentBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Keeps the memory charge alive until h2 drops the resulting `Bytes`.
impl From<UnsentBytes> for Bytes {
    fn from(unsent: UnsentBytes) -> Self {
        Self::from_owner(unsent)
    }
}

/// Roughly how much memory h2 needs to keep one message in its queue.
const QUEUE_OVERHEAD_BYTES: usize = 512;
