//! Receives the records of a running node. `downloads.rs` is the side of the node.

use std::time::Duration;

use paxos_codec::decode_first;
use paxos_kv::Reply;
use paxos_messages::Bytes;
use paxos_node::{Client, ClientError};

use super::content::{Knowledge, Record};
use crate::operator::wire::{Question, WireAsk, unpack};

/// The way to the node that sends a backup.
pub(crate) trait Asking {
    /// Repeats a request until `wants_more` returns false for an answer. Up to `most` requests may be open.
    fn repeat(&mut self, ask: WireAsk, most: usize, wants_more: WantsMore<'_>) -> Result<(), ClientError>;

    /// Sends one request, and waits for the answer.
    fn ask(&mut self, ask: WireAsk) -> Result<Reply, ClientError> {
        let mut answer = None;
        self.repeat(ask, 1, &mut |reply| answer.replace(reply).is_some())?;
        Ok(answer.expect("the requests end only with a response"))
    }
}

type WantsMore<'a> = &'a mut dyn FnMut(Reply) -> bool;

/// A node in this process has no round trips to save.
impl<F: FnMut(WireAsk) -> Result<Reply, ClientError>> Asking for F {
    fn repeat(&mut self, ask: WireAsk, _: usize, wants_more: WantsMore<'_>) -> Result<(), ClientError> {
        while wants_more(self(ask.clone())?) {}
        Ok(())
    }
}

/// A node at the other end of a connection.
pub(super) struct Remote {
    pub(super) operator: Client<WireAsk, Reply>,
    /// How long the node may be silent.
    pub(super) patience: Duration,
}

impl Asking for Remote {
    fn repeat(&mut self, ask: WireAsk, most: usize, wants_more: WantsMore<'_>) -> Result<(), ClientError> {
        self.operator.repeat(&ask, most, self.patience, wants_more)
    }
}

/// Downloads and decodes all records.
pub(super) fn receive<R: Record>(node: &mut dyn Asking) -> Result<Knowledge, ClientError> {
    let bytes = match pages(node, OPEN_PAGES) {
        // A node that lacks memory for answers drops some, but never the only one on a connection.
        Err(ClientError::Withheld) => pages(node, 1),
        bytes => bytes,
    }?;
    let mut unread = &bytes[..];
    let mut records = Vec::<R>::new();
    while !unread.is_empty() {
        records.push(decode_first(&mut unread).map_err(|error| ClientError::Misunderstood(error.to_string()))?);
    }
    drop(bytes);
    Ok(Knowledge::of(records))
}

/// Begins a download, and joins its pages. A node answers the requests of one connection in their order.
fn pages(node: &mut dyn Asking, most: usize) -> Result<Vec<u8>, ClientError> {
    let id = unpack(&node.ask(Question::Backup.into())?)?;
    let (mut bytes, mut has_more) = (Vec::new(), Ok(true));
    node.repeat(Question::BackupPage(id).into(), most, &mut |reply| {
        has_more = unpack::<Option<Bytes>>(&reply).and_then(|page| {
            let page = page.ok_or_else(|| ClientError::Refused(GIVEN_UP.into()))?;
            bytes.extend_from_slice(page.as_slice());
            Ok(!page.is_empty())
        });
        matches!(has_more, Ok(true))
    })?;
    has_more.map(|_| bytes)
}

const GIVEN_UP: &str = "too many backups are in progress, or this one was idle for too long";
/// Maximum number of pages on their way. They have 4 MiB, which is also what a node buffers for a connection.
const OPEN_PAGES: usize = 16;

#[cfg(test)]
mod tests {
    use paxos_codec::encode_long;
    use paxos_messages::{Slot, multi::Entry};

    use super::{super::content::MultiRecord, *};
    use crate::operator::wire::pack;

    /// The slots that arrive from a node with these answers.
    fn slots(answers: Vec<Result<Reply, ClientError>>) -> Result<u64, ClientError> {
        let mut answers = answers.into_iter();
        receive::<MultiRecord>(&mut |_: WireAsk| answers.next().unwrap()).map(|known| known.content.end())
    }

    #[test]
    fn a_download_has_all_pages_or_fails() {
        let id = || Ok(pack(&7_u64));
        let page = |bytes: Vec<u8>| Ok(pack(&Some(Bytes::from(bytes))));
        let slot = |slot| page(encode_long(&MultiRecord::Learned(Slot(slot), Entry::Noop)).unwrap());
        let dropped = Err(ClientError::Withheld);
        assert_eq!(slots(vec![id(), slot(0), dropped, id(), slot(0), slot(1), page(Vec::new())]).unwrap(), 2);
        assert!(matches!(slots(vec![id(), slot(0), Ok(pack(&None::<Bytes>))]), Err(ClientError::Refused(_))));
        assert!(matches!(slots(vec![id(), slot(0), Err(ClientError::TimedOut)]), Err(ClientError::TimedOut)));
    }
}
