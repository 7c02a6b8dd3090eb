//! What a node [sends together](super::System::sends_together) arrives together.
//!
//! A real node puts the messages of a batch into one frame for each receiver, and the receiver reads only whole frames.
//! If they arrived one by one, an idle receiver would begin a batch and a sync for the first of them alone.

use std::{mem::take, time::Duration};

use super::{Load, System, agenda::Time, engine::Engine};

impl<S: System + ?Sized> Engine<'_, S> {
    /// Sends what the steps of a batch have produced: first the messages, and then the answers.
    pub(super) fn send_frames(&mut self) {
        let (mut sent, mut last, mut links) = (Vec::new(), None, Vec::new());
        for packet in take(&mut self.new.sent) {
            sent.push((self.encode(&packet, &mut last), packet));
        }
        for (bytes, packet) in sent {
            links.extend(self.enqueue(packet, bytes).filter(|link| !links.contains(link)));
        }
        links.into_iter().for_each(|(from, to)| self.transmit(from, to));

        let answers = take(&mut self.new.answers);
        answers.iter().for_each(|(id, _, bytes)| self.encode_answer(*id, *bytes));
        let leave =
            |(id, output, bytes)| (self.links.leave(self.position(id), self.leaves, bytes), bytes, (id, output));
        for (left, frame) in frames(answers.into_iter().map(leave)) {
            for (_, (id, output)) in frame {
                self.load.answered(Duration::from_nanos(left), id, output);
            }
        }
    }
}

/// Puts messages into frames. A message has the time of its last byte and its size, and a frame the time of its last
/// message.
pub(super) fn frames<M>(messages: impl Iterator<Item = (Time, usize, M)>) -> Vec<(Time, Vec<(usize, M)>)> {
    let (mut frames, mut filled): (Vec<(Time, Vec<_>)>, _) = (Vec::new(), 0);
    for (left, bytes, message) in messages {
        filled += bytes;
        if let Some((last, frame)) = frames.last_mut().filter(|_| filled <= FRAME) {
            *last = left;
            frame.push((bytes, message));
        } else {
            frames.push((left, vec![(bytes, message)]));
            filled = bytes;
        }
    }
    frames
}

/// The size of a frame of `paxos-node`, in bytes. A longer message has a frame of its own.
const FRAME: usize = 64 << 10;
