//! Carries messages between simulated nodes. This file decides how long each message takes, and whether it is lost,
//! duplicated or delayed. It also has the methods with which a benchmark changes the links. Wherever `from` and `to`
//! are numbers, they are indices into the engine's list of nodes.

use std::{iter::from_fn, mem::take, time::Duration};

use paxos_process::{NodeId, Process, QueuedMessage};
use rand::RngExt;

use super::{
    Kind, Load, System,
    conditions::MILLISECOND,
    delay::{exponential, happens_per_mille, heavy_tail},
    engine::Engine,
    event_queue::Time,
    frames::pack_into_frames,
    machine::{InboxEvent, SimEvent},
};
use crate::{Choice, Loopback, Packet};

type PacketOf<S> = Packet<<<S as System>::Process as Process>::Message>;

impl<S: System + ?Sized> Engine<'_, S> {
    /// Sends the messages and responses that a step has produced, unless sending is deferred until the end of the
    /// batch. Each of them costs the node some CPU time.
    pub(super) fn send_pending(&mut self) {
        if self.observations.is_sending_deferred {
            return;
        }
        if self.system.sends_together() {
            return self.send_frames();
        }

        let mut packets = take(&mut self.observations.unsent_messages);
        let mut previous_message = None;
        for packet in packets.drain(..) {
            let bytes = self.charge_for_message(&packet, &mut previous_message);
            if let Some((from, to)) = self.enqueue(packet, bytes) {
                self.transmit(from, to);
            }
        }
        packets.append(&mut self.observations.unsent_messages);
        self.observations.unsent_messages = packets; // let the next step reuse the allocation

        for (id, output, bytes) in take(&mut self.observations.unsent_responses) {
            self.charge_for_response(id, bytes);
            let sent_at = self.links.send_bytes(self.position(id), self.departure_time, bytes);
            self.load.answered(Duration::from_nanos(sent_at), id, output);
        }
    }

    /// Charges the sender the CPU time for a message, and returns the message's size. A node's message to itself is
    /// free and has size 0. `previous_message` caches the last message that was encoded, and its size.
    pub(super) fn charge_for_message(
        &mut self,
        packet: &PacketOf<S>,
        previous_message: &mut Option<(PacketOf<S>, usize)>,
    ) -> usize {
        if packet.from == packet.to {
            return 0;
        }

        let slowdown = self.nodes[self.position(packet.from)].slowdown.node;
        self.departure_time += slowdown * self.hardware.send;
        match previous_message {
            // A broadcast is encoded only once.
            Some((previous_packet, bytes)) if previous_packet.message == packet.message => *bytes,
            _ => {
                let bytes = self.system.size(&packet.message);
                self.departure_time += slowdown * bytes as Time * self.hardware.kilobyte / 1_000;
                *previous_message = Some((packet.clone(), bytes));
                bytes
            }
        }
    }

    /// Charges a node the CPU time for a response of this size.
    pub(super) fn charge_for_response(&mut self, id: NodeId, bytes: usize) {
        let cpu_time = self.hardware.send + bytes as Time * self.hardware.kilobyte / 1_000;
        let slowdown = self.nodes[self.position(id)].slowdown.node;
        self.departure_time += slowdown * cpu_time;
    }

    /// Queues a new message on its link, and returns that link. A node's message to itself doesn't use a link.
    pub(super) fn enqueue(&mut self, packet: PacketOf<S>, bytes: usize) -> Option<(usize, usize)> {
        let (from, to) = (self.position(packet.from), self.position(packet.to));
        if from == to {
            // With `Loopback::AtOnce`, the world has already delivered it.
            if self.world.setting().loopback != Loopback::AtOnce {
                let inbox = &mut self.nodes[to].inbox;
                // A real node handles its own messages before those from the network.
                let first_external =
                    if self.system.sends_together() { inbox.iter().position(InboxEvent::is_external) } else { None };
                inbox.insert(first_external.unwrap_or(inbox.len()), InboxEvent::Deliver(packet, 0));
            }
            return None;
        }

        let queued_at = Duration::from_nanos(self.departure_time);
        let bulk_id = S::Process::bulk(&packet.message);
        let lost_packets =
            self.links.push(from, to, QueuedMessage { since: queued_at, bytes, bulk: bulk_id, message: packet });
        self.drop_packets(lost_packets);
        Some((from, to))
    }

    /// Transmits a link's queued messages until its buffer is full, and schedules the next attempt if any remain.
    pub(super) fn transmit(&mut self, from: usize, to: usize) {
        if self.system.sends_together() {
            for (sent_at, frame) in pack_into_frames(from_fn(|| self.links.pop(from, to, self.now))) {
                self.schedule_arrival(from, to, sent_at, frame);
            }
        } else {
            while let Some((sent_at, bytes, packet)) = self.links.pop(from, to, self.now) {
                self.schedule_arrival(from, to, sent_at, [(bytes, packet)]);
            }
        }

        if let Some(at) = self.links.next_transmit_time(from, to) {
            self.event_queue.enter(at, SimEvent::Transmit(from, to));
        }
    }

    /// Schedules the arrival of a frame, which is a group of messages that travel together, each with its size. Faults
    /// may drop or delay individual messages.
    fn schedule_arrival(
        &mut self,
        from: usize,
        to: usize,
        sent_at: Time,
        frame: impl IntoIterator<Item = (usize, PacketOf<S>)>,
    ) {
        let link_index = from * self.nodes.len() + to;
        let link_loss_probability = *self.links.loss_mut(from, to);
        let mut frame_arrival =
            sent_at + self.conditions.latency[from][to] + self.conditions.jitter.sample(&mut self.rng);
        // On an ordered link, a frame can't arrive before the previous one.
        if self.hardware.in_order {
            frame_arrival = frame_arrival.max(self.last_arrival[link_index]);
            self.last_arrival[link_index] = frame_arrival;
        }

        for (bytes, packet) in frame {
            self.load.sent(Duration::from_nanos(self.now), &packet, bytes);
            let mut arrival = frame_arrival;
            if self.fault_phase_end.is_none() {
                if happens_per_mille(&mut self.rng, self.conditions.loss)
                    || (link_loss_probability > 0.0 && self.rng.random_bool(link_loss_probability))
                {
                    self.drop_packet(&packet);
                    continue;
                }
                if happens_per_mille(&mut self.rng, self.conditions.late) {
                    self.counts.increment(Kind::Late);
                    arrival += heavy_tail(&mut self.rng, 20 * MILLISECOND);
                    self.extend_fault_until(arrival);
                }
            }
            self.event_queue.enter(arrival, SimEvent::Deliver(packet, bytes));
        }
    }

    /// Removes a message from the world's network and counts it as lost.
    pub(super) fn drop_packet(&mut self, packet: &PacketOf<S>) {
        let index = self.world.network().binary_search(packet).expect("the message is in flight");
        self.counts.increment(Kind::Lost);
        self.apply(Choice::Drop(index));
    }

    pub(super) fn drop_packets(&mut self, packets: Vec<PacketOf<S>>) {
        for packet in &packets {
            self.drop_packet(packet);
        }
    }

    /// Handles a message that has crossed the network. It goes into the receiver's inbox, unless the receiver is down
    /// or a fault affects the link.
    pub(super) fn on_arrival(&mut self, packet: PacketOf<S>, bytes: usize) {
        let (from, to) = (self.position(packet.from), self.position(packet.to));
        // A targeted fault may be holding back all messages to the leader.
        if let Some(held) = self.held_messages.as_mut().filter(|held| held.leader == packet.to) {
            return held.packets.push((packet, bytes));
        }

        let clogged_until = self.clogged_until[from * self.nodes.len() + to];
        if self.now < clogged_until {
            return self.deliver_late(clogged_until, packet, bytes);
        }

        let is_lost = self.links.is_cut(from, to, self.now) || !self.world.is_up(packet.to);
        if !is_lost && self.world.can_deliver(&packet) {
            self.receive(to, InboxEvent::Deliver(packet, bytes));
        } else if is_lost || self.rng.random_bool(0.5) {
            // The message is lost along with its connection.
            self.drop_packet(&packet);
        } else {
            // The link is partitioned, so retry later, in case it has healed by then.
            let retry_at = self.now + exponential(&mut self.rng, 100 * MILLISECOND);
            self.deliver_late(retry_at, packet, bytes);
        }
    }

    /// Schedules the arrival of a message that a fault has held back or duplicated.
    pub(super) fn deliver_late(&mut self, at: Time, packet: PacketOf<S>, bytes: usize) {
        self.extend_fault_until(at);
        self.event_queue.enter(at, SimEvent::Deliver(packet, bytes));
    }

    /// Delivers a message from the inbox to its process. The network may deliver a duplicate later.
    pub(super) fn deliver(&mut self, packet: PacketOf<S>, bytes: usize) {
        let index = self.world.network().binary_search(&packet).expect("the message is in flight");
        if !self.world.can_deliver(&packet) {
            return self.on_arrival(packet, bytes); // the link was cut while the message was in the inbox
        }

        self.counts.delivered += 1;
        self.collect_evidence(&packet);
        if packet.from != packet.to
            && self.fault_phase_end.is_none()
            && happens_per_mille(&mut self.rng, self.conditions.copies)
        {
            self.counts.increment(Kind::Copied);
            let duplicate_arrival = self.now + heavy_tail(&mut self.rng, 10 * MILLISECOND);
            self.deliver_late(duplicate_arrival, packet, bytes);
            self.apply(Choice::Duplicate(index));
        } else {
            self.apply(Choice::Deliver(index));
        }
    }

    /// Closes a node's connections, as the operating system does when only the program crashes. Each peer notices after
    /// it has received the last message on the link, unless that link is cut.
    pub fn close(&mut self, from: usize) {
        for to in (0..self.nodes.len()).filter(|to| *to != from) {
            let arrival = self.now + self.conditions.latency[from][to] + self.conditions.jitter.sample(&mut self.rng);
            self.event_queue.enter(
                arrival.max(self.last_arrival[from * self.nodes.len() + to]),
                SimEvent::ConnectionClosed(from, to),
            );
        }
    }

    pub(super) fn on_connection_closed(&mut self, from: usize, to: usize) {
        if !self.links.is_cut(from, to, self.now) && self.world.is_up(self.nodes[to].id) {
            self.receive(to, InboxEvent::ConnectionClosed(self.nodes[from].id));
        }
    }

    /// Cuts a link in one direction until the given time. New messages are queued at the sender, and messages in flight
    /// are lost.
    pub fn cut(&mut self, from: usize, to: usize, until: Time) {
        let lost_packets = self.links.cut(from, to, until, self.now);
        self.drop_packets(lost_packets);
        if until < Time::MAX {
            self.event_queue.enter(until, SimEvent::Reconnect);
        }
    }

    /// Sets the bandwidth of all links to and from a node, in bytes per second. `None` makes transfers instantaneous.
    ///
    /// # Panics
    ///
    /// If the rate is 0. To stop a link, use [`cut`](Self::cut).
    pub fn set_rate(&mut self, node: usize, rate: Option<u64>) {
        assert!(rate != Some(0), "a link's rate must not be 0. To stop a link, use `cut`");
        self.links.set_rate(node, rate);
    }

    /// Sets the probability that a link loses each message in one direction. This is in addition to the loss rate in
    /// the conditions.
    ///
    /// # Panics
    ///
    /// If the probability is not between 0 and 1.
    pub fn set_loss(&mut self, from: usize, to: usize, probability: f64) {
        assert!((0.0..=1.0).contains(&probability), "the probability must be between 0 and 1, but is {probability}");
        *self.links.loss_mut(from, to) = probability;
    }

    /// Sets the minimum delay of a link in one direction, in nanoseconds.
    pub fn set_latency(&mut self, from: usize, to: usize, latency: Time) {
        self.conditions.latency[from][to] = latency;
    }

    /// Ends all link outages.
    pub fn heal(&mut self) {
        self.links.heal();
        self.reconnect();
    }

    /// Reconnects the links that work again, for example after a node has restarted, and transmits their queued
    /// messages.
    pub(super) fn reconnect(&mut self) {
        let lost_packets = self.links.update_connections(self.now);
        self.drop_packets(lost_packets);

        for from in 0..self.nodes.len() {
            for to in 0..self.nodes.len() {
                self.transmit(from, to);
            }
        }
    }
}
