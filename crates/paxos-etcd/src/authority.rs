//! Accepts the invalid host names that etcdctl 3.4 sends.
//!
//! For calls such as `endpoint status`, its client library puts the whole URL into the header `:authority`, with `http://`.
//! etcd ignores this header, but the crate h2 refuses the call. So a connection changes `://` to `B--` before h2 reads it.
//! Both have the same length, as text and in the Huffman code of HPACK (RFC 7541, appendix B), so all frames stay valid.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll, ready},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};
use tonic::transport::server::Connected;

/// The connection of a client.
pub(crate) struct Lenient(TcpStream, Frames);

impl Lenient {
    pub(crate) const fn new(stream: TcpStream) -> Self {
        Self(stream, Frames::NEW)
    }
}

/// Follows the frames of HTTP/2 (RFC 9113, §4.1), so that only headers are changed.
struct Frames {
    /// The bytes that are left of the current payload, or of the preface of the connection.
    left: usize,
    has_headers: bool,
    /// The part of the next frame's head that was read.
    head: Vec<u8>,
    /// The last bytes of the headers, as they have arrived.
    last: [u8; 7],
}

impl Frames {
    const NEW: Self = Self { left: 24, has_headers: false, head: Vec::new(), last: [0; 7] };

    fn mend(&mut self, mut bytes: &mut [u8]) {
        while !bytes.is_empty() {
            let length = bytes.len().min(if self.left == 0 { 9 - self.head.len() } else { self.left });
            let (part, rest) = bytes.split_at_mut(length);
            bytes = rest;
            if 0 < self.left {
                self.left -= length;
                if self.has_headers {
                    part.iter_mut().for_each(|byte| self.mend_header(byte));
                }
                continue;
            }
            self.head.extend_from_slice(part);
            if let [a, b, c, kind, _, _, _, _, _] = self.head[..] {
                (self.left, self.has_headers) = (u32::from_be_bytes([0, a, b, c]) as usize, kind == HEADERS);
                self.head.clear();
            }
        }
    }

    /// The field begins with 0x41 for `:authority`, and with its length. The next five bytes are `http://`.
    fn mend_header(&mut self, byte: &mut u8) {
        self.last.rotate_left(1);
        self.last[6] = *byte;
        match self.last {
            [_, 0x41, 0x80..=0xff, 0x9d, 0x29, 0xae, 0xe3] => *byte = 0xea,
            [0x41, 0x80..=0xff, 0x9d, 0x29, 0xae, 0xe3, 0x0c] => *byte = 0xcb,
            _ => {}
        }
    }
}

impl AsyncRead for Lenient {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.0).poll_read(context, buffer))?;
        self.1.mend(&mut buffer.filled_mut()[before..]);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Lenient {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}

impl Connected for Lenient {
    type ConnectInfo = ();

    fn connect_info(&self) {}
}

/// The kind of a frame with headers.
const HEADERS: u8 = 1;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_headers_are_changed_however_the_bytes_arrive() {
        let (url, mended) = ([0x41, 0x91, 0x9d, 0x29, 0xae, 0xe3, 0x0c], [0x41, 0x91, 0x9d, 0x29, 0xae, 0xea, 0xcb]);
        let frame = |kind, payload: [u8; 7]| [&[0, 0, 7, kind, 0, 0, 0, 0, 1], &payload[..]].concat();
        let connection = |headers| [vec![0; 24], frame(0, url), frame(HEADERS, headers), frame(0, url)].concat();
        for piece in 1..80 {
            let (mut bytes, mut frames) = (connection(url), Frames::NEW);
            bytes.chunks_mut(piece).for_each(|piece| frames.mend(piece));
            assert_eq!(bytes, connection(mended), "in pieces of {piece}");
        }
    }
}
