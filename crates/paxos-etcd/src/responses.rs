//! Responses on their way to a client. They count for its connection until h2 has sent them.

use std::sync::Arc;

use prost::{Message, bytes::Bytes};
use tokio::sync::{mpsc, oneshot};

use crate::{
    limits::{Account, CALL, Charge},
    status::Status,
};

/// The responses of a stream.
pub(crate) struct Responses(pub(crate) mpsc::Sender<Result<Unsent, Status>>, pub(crate) Arc<Account>);

impl Responses {
    /// Waits while the client does not read. A stream has only one long response at a time, because thousands of
    /// watches can wait for one slow client.
    pub(crate) async fn send(&self, response: &impl Message) -> Result<(), Status> {
        let mut message = Unsent::message(&self.1, &response.encode_to_vec());
        let sent;
        (message.waiter, sent) = (CALL < message.bytes.len()).then(oneshot::channel).unzip();
        self.0
            .send(Ok(message))
            .await
            .map_err(|_| Status::cancelled("the client cancelled the call or disconnected"))?;
        if let Some(sent) = sent {
            let _ = sent.await;
        }
        Ok(())
    }
}

pub(crate) struct Unsent {
    bytes: Vec<u8>,
    _charge: Charge,
    /// Its receiver wakes when h2 drops the bytes.
    waiter: Option<oneshot::Sender<()>>,
}

impl Unsent {
    pub(crate) fn new(account: &Arc<Account>, bytes: Vec<u8>) -> Self {
        Self { _charge: account.charge(QUEUED + bytes.len()), bytes, waiter: None }
    }

    /// A message of gRPC, after its length.
    pub(crate) fn message(account: &Arc<Account>, message: &[u8]) -> Self {
        Self::new(account, [&[0][..], &(message.len() as u32).to_be_bytes(), message].concat())
    }
}

impl AsRef<[u8]> for Unsent {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl From<Unsent> for Bytes {
    fn from(unsent: Unsent) -> Self {
        Self::from_owner(unsent)
    }
}

/// About this many bytes are needed to keep a message in the queue of h2.
const QUEUED: usize = 512;
