//! Groups the messages that a node [sends together](super::System::sends_together) into frames, so that they arrive
//! together.
//!
//! A real node packs a batch's messages into one frame per receiver, and the receiver only reads whole frames. If the
//! messages arrived one at a time, an idle receiver would start a batch and a sync for the first message alone.

use std::{mem::take, time::Duration};

use super::{Load, System, engine::Engine, event_queue::Time};

impl<S: System + ?Sized> Engine<'_, S> {
    /// Sends everything that a batch has produced: first the messages to peers, and then the responses to clients.
    pub(super) fn send_frames(&mut self) {
        // The node spends the CPU time for all the messages before any of them leaves.
        let mut sized_packets = Vec::new();
        let mut previous_message = None;
        for packet in take(&mut self.observations.unsent_messages) {
            sized_packets.push((self.charge_for_message(&packet, &mut previous_message), packet));
        }

        // Queue all the messages before transmitting any, so that those on the same link can share a frame.
        let mut used_links = Vec::new();
        for (bytes, packet) in sized_packets {
            if let Some(link) = self.enqueue(packet, bytes)
                && !used_links.contains(&link)
            {
                used_links.push(link);
            }
        }
        for (from, to) in used_links {
            self.transmit(from, to);
        }

        // Responses are packed into frames too, and each one is reported with the departure time of its frame.
        let responses = take(&mut self.observations.unsent_responses);
        for (id, _, bytes) in &responses {
            self.charge_for_response(*id, *bytes);
        }
        let departures = responses.into_iter().map(|(id, output, bytes)| {
            let sent_at = self.links.send_bytes(self.position(id), self.departure_time, bytes);
            (sent_at, bytes, (id, output))
        });
        for (sent_at, frame) in pack_into_frames(departures) {
            for (_, (id, output)) in frame {
                self.load.answered(Duration::from_nanos(sent_at), id, output);
            }
        }
    }
}

/// Packs messages into frames. Each message is given as `(sent_at, bytes, message)`, where `sent_at` is the time at
/// which its last byte is sent. Each frame is returned as the time of its last message and a list of
/// `(bytes, message)`.
pub(super) fn pack_into_frames<M>(messages: impl Iterator<Item = (Time, usize, M)>) -> Vec<(Time, Vec<(usize, M)>)> {
    let mut frames: Vec<(Time, Vec<_>)> = Vec::new();
    let mut frame_bytes = 0;
    for (sent_at, bytes, message) in messages {
        frame_bytes += bytes;
        // Add the message to the current frame if it fits, and otherwise start a new frame.
        if frame_bytes <= MAX_FRAME_BYTES
            && let Some((frame_sent_at, frame)) = frames.last_mut()
        {
            *frame_sent_at = sent_at;
            frame.push((bytes, message));
        } else {
            frames.push((sent_at, vec![(bytes, message)]));
            frame_bytes = bytes;
        }
    }
    frames
}

/// The frame size that `paxos-node` uses. A larger message gets a frame of its own.
const MAX_FRAME_BYTES: usize = 64 << 10;
