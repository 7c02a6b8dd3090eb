//! Accepts the invalid host names that etcdctl 3.4 sends, and empty frames.
//!
//! For calls such as `endpoint status`, its client library puts the whole URL into the header `:authority`, with `http://`.
//! etcd ignores this header, but the crate h2 refuses the call. So a connection changes `://` to `B--` before h2 reads it.
//! Both have the same length, as text and in the Huffman code of HPACK (RFC 7541, appendix B), so all frames stay valid.
//!
//! h2 also closes a connection after 100 empty frames of data, and has no setting for this. They get a kind that h2 ignores.

/// Follows the frames of HTTP/2 (RFC 9113, §4.1), so that only headers are changed.
pub(crate) struct Frames {
    /// The bytes that are left of the current payload, or of the preface of the connection.
    left: usize,
    has_headers: bool,
    /// The part of the next frame's head that was read.
    head: Vec<u8>,
    /// The last bytes of the headers, as they have arrived.
    last: [u8; 8],
}

impl Frames {
    pub(crate) const NEW: Self = Self { left: 24, has_headers: false, head: Vec::new(), last: [0; 8] };

    pub(crate) fn repair(&mut self, mut bytes: &mut [u8]) {
        while !bytes.is_empty() {
            let length = bytes.len().min(if self.left == 0 { 9 - self.head.len() } else { self.left });
            let (part, rest) = bytes.split_at_mut(length);
            bytes = rest;
            if 0 < self.left {
                self.left -= length;
                if self.has_headers {
                    part.iter_mut().for_each(|byte| self.repair_header(byte));
                }
                continue;
            }
            let before = self.head.len();
            self.head.extend_from_slice(part);
            if before <= 3 && self.head.starts_with(&[0; 5]) {
                part[3 - before] = IGNORED;
            }
            if let [a, b, c, kind, _, _, _, _, _] = self.head[..] {
                (self.left, self.has_headers) = (u32::from_be_bytes([0, a, b, c]) as usize, kind == HEADERS);
                self.head.clear();
            }
        }
    }

    /// The field begins with 0x41 for `:authority`, and with its length. The next bytes are `http://` or `https://`.
    fn repair_header(&mut self, byte: &mut u8) {
        self.last.rotate_left(1);
        self.last[7] = *byte;
        match self.last {
            [.., 0x41, 0x80..=0xff, 0x9d, 0x29, 0xae, 0xe3] => *byte = 0xea,
            [.., 0x41, 0x80..=0xff, 0x9d, 0x29, 0xae, 0xe3, 0x0c] => *byte = 0xcb,
            [.., 0x41, 0x80..=0xff, 0x9d, 0x29, 0xad, 0x17, 0x18] => *byte = 0x56,
            [0x41, 0x80..=0xff, 0x9d, 0x29, 0xad, 0x17, 0x18, 0x60..=0x63] => *byte -= 8,
            _ => {}
        }
    }
}

/// A kind of frame that has no meaning.
const IGNORED: u8 = 0xff;
/// The kind of a frame with headers.
const HEADERS: u8 = 1;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_headers_are_changed_however_the_bytes_arrive() {
        let (url, repaired) = ([0x41, 0x91, 0x9d, 0x29, 0xae, 0xe3, 0x0c], [0x41, 0x91, 0x9d, 0x29, 0xae, 0xea, 0xcb]);
        let frame = |kind, payload: [u8; 7]| [&[0, 0, 7, kind, 0, 0, 0, 0, 1], &payload[..]].concat();
        let connection = |headers| [vec![0; 24], frame(0, url), frame(HEADERS, headers), frame(0, url)].concat();
        for piece in 1..80 {
            let (mut bytes, mut frames) = (connection(url), Frames::NEW);
            bytes.chunks_mut(piece).for_each(|piece| frames.repair(piece));
            assert_eq!(bytes, connection(repaired), "in pieces of {piece}");
        }
    }
}
