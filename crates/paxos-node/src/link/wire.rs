//! The writing end of an open connection to a peer.

use std::io;

use tokio::net::tcp::OwnedWriteHalf;

use super::{frames::Outbound, seal::Seal};

/// A socket, and the frames that it has not taken yet. The link and the thread of the process take turns to own it: see
/// `outbox.rs`.
pub(super) struct Wire {
    socket: OwnedWriteHalf,
    out: Outbound,
}

impl Wire {
    pub(super) const fn new(socket: OwnedWriteHalf, seal: Seal) -> Self {
        Self { socket, out: Outbound::new(seal) }
    }

    /// Adds these encoded messages behind all earlier ones.
    pub(super) fn push(&mut self, messages: Vec<Vec<u8>>) {
        messages.iter().for_each(|message| self.out.push_encoded(message));
    }

    /// Whether the socket has taken all messages.
    pub(super) fn is_written(&self) -> bool {
        self.out.waiting() == 0
    }

    /// Writes all messages.
    pub(super) async fn write(&mut self) -> io::Result<()> {
        self.out.write_to(&mut self.socket).await
    }

    /// Writes as much as the socket takes without waiting. After an error the bytes stay, so [`write`](Self::write) reports it.
    pub(super) fn try_write(&mut self) {
        if let Ok(length) = self.socket.try_write(self.out.unwritten()) {
            self.out.written(length);
        }
    }
}
