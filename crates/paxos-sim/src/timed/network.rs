//! Messages between nodes: how long they take, and which of them are lost, repeated or delayed.

use std::{iter::from_fn, mem::take, time::Duration};

use paxos_process::{NodeId, Process, Waiting};
use rand::RngExt;

use super::{
    Kind, Load, System,
    agenda::Time,
    conditions::MILLISECOND,
    delay::{exponential, heavy_tail, per_mille},
    engine::Engine,
    frames::frames,
    machine::{Due, Job},
};
use crate::{Choice, Loopback, Packet};

type PacketOf<S> = Packet<<<S as System>::Process as Process>::Message>;

impl<S: System + ?Sized> Engine<'_, S> {
    /// Sends what a step has produced. The node needs time for each message and each answer.
    pub(super) fn send_all(&mut self) {
        if self.new.are_held {
            return;
        }
        if self.system.sends_together() {
            return self.send_frames();
        }
        let (mut sent, mut last) = (take(&mut self.new.sent), None);
        for packet in sent.drain(..) {
            let bytes = self.encode(&packet, &mut last);
            if let Some((from, to)) = self.enqueue(packet, bytes) {
                self.transmit(from, to);
            }
        }
        sent.append(&mut self.new.sent);
        self.new.sent = sent; // the next step reuses its memory
        for (id, output, bytes) in take(&mut self.new.answers) {
            self.encode_answer(id, bytes);
            let left = self.links.leave(self.position(id), self.leaves, bytes);
            self.load.answered(Duration::from_nanos(left), id, output);
        }
    }

    /// Spends the processor time for a message, and returns its size. `last` is the message before it, with its size.
    pub(super) fn encode(&mut self, packet: &PacketOf<S>, last: &mut Option<(PacketOf<S>, usize)>) -> usize {
        if packet.from == packet.to {
            return 0;
        }
        let slowness = self.nodes[self.position(packet.from)].slowness.0;
        self.leaves += slowness * self.hardware.send;
        match last {
            // A message to several nodes is encoded only once.
            Some((last, bytes)) if last.message == packet.message => *bytes,
            _ => {
                let bytes = self.system.size(&packet.message);
                self.leaves += slowness * bytes as Time * self.hardware.kilobyte / 1_000;
                *last = Some((packet.clone(), bytes));
                bytes
            }
        }
    }

    /// Spends the processor time for an answer of this size.
    pub(super) fn encode_answer(&mut self, id: NodeId, bytes: usize) {
        let steps = self.hardware.send + bytes as Time * self.hardware.kilobyte / 1_000;
        self.leaves += self.nodes[self.position(id)].slowness.0 * steps;
    }

    /// Lets a new message with this size wait for its link, and returns the link. A message of a node to itself needs
    /// none.
    pub(super) fn enqueue(&mut self, packet: PacketOf<S>, bytes: usize) -> Option<(usize, usize)> {
        let (from, to) = (self.position(packet.from), self.position(packet.to));
        if from == to {
            // With `Loopback::AtOnce`, the world has already delivered it.
            if self.world.setting().loopback != Loopback::AtOnce {
                let inbox = &mut self.nodes[to].inbox;
                // A real node handles its own messages before those from the network.
                let first = self.system.sends_together().then(|| inbox.iter().position(Job::is_input)).flatten();
                inbox.insert(first.unwrap_or(inbox.len()), Job::Deliver(packet, 0));
            }
            return None;
        }
        let (since, bulk) = (Duration::from_nanos(self.leaves), S::Process::bulk(&packet.message));
        let lost = self.links.push(from, to, Waiting { since, bytes, bulk, message: packet });
        self.lose_all(lost);
        Some((from, to))
    }

    /// Plans the arrival of the messages that wait, until the link has no more room.
    pub(super) fn transmit(&mut self, from: usize, to: usize) {
        if self.system.sends_together() {
            for (left, frame) in frames(from_fn(|| self.links.pop(from, to, self.now))) {
                self.carry(from, to, left, frame);
            }
        } else {
            while let Some((left, bytes, packet)) = self.links.pop(from, to, self.now) {
                self.carry(from, to, left, [(bytes, packet)]);
            }
        }
        if let Some(at) = self.links.next_at(from, to) {
            self.agenda.enter(at, Due::Transmit(from, to));
        }
    }

    /// Plans the arrival of messages with their sizes, which have left together. Some of them are lost.
    fn carry(&mut self, from: usize, to: usize, left: Time, frame: impl IntoIterator<Item = (usize, PacketOf<S>)>) {
        let (link, loss) = (from * self.nodes.len() + to, *self.links.loss(from, to));
        let mut arrives = left + self.conditions.latency[from][to] + self.conditions.jitter.draw(&mut self.rng);
        if self.hardware.in_order {
            arrives = arrives.max(self.arrivals[link]);
            self.arrivals[link] = arrives;
        }
        for (bytes, packet) in frame {
            self.load.sent(Duration::from_nanos(self.now), &packet, bytes);
            let mut arrives = arrives;
            if self.mended.is_none() {
                if per_mille(&mut self.rng, self.conditions.loss) || 0.0 < loss && self.rng.random_bool(loss) {
                    self.lose(&packet);
                    continue;
                }
                if per_mille(&mut self.rng, self.conditions.late) {
                    self.counts.add(Kind::Late);
                    arrives += heavy_tail(&mut self.rng, 20 * MILLISECOND);
                    self.extend_fault_until(arrives);
                }
            }
            self.agenda.enter(arrives, Due::Deliver(packet, bytes));
        }
    }

    pub(super) fn lose(&mut self, packet: &PacketOf<S>) {
        let index = self.world.network().binary_search(packet).expect("the message is in flight");
        self.counts.add(Kind::Lost);
        self.apply(Choice::Drop(index));
    }

    pub(super) fn lose_all(&mut self, packets: Vec<PacketOf<S>>) {
        packets.iter().for_each(|packet| self.lose(packet));
    }

    /// A message reaches its receiver, unless the receiver is down or the link does not work.
    pub(super) fn arrive(&mut self, packet: PacketOf<S>, bytes: usize) {
        let (from, to) = (self.position(packet.from), self.position(packet.to));
        if let Some(held) = self.held.as_mut().filter(|held| held.leader == packet.to) {
            return held.packets.push((packet, bytes));
        }
        let blocked = self.blocked[from * self.nodes.len() + to];
        if self.now < blocked {
            return self.deliver_late(blocked, packet, bytes);
        }
        let is_lost = self.links.is_cut(from, to, self.now) || !self.world.is_up(packet.to);
        if !is_lost && self.world.can_deliver(&packet) {
            self.receive(to, Job::Deliver(packet, bytes));
        } else if is_lost || self.rng.random_bool(0.5) {
            // The message is lost with its connection.
            self.lose(&packet);
        } else {
            let later = self.now + exponential(&mut self.rng, 100 * MILLISECOND);
            self.deliver_late(later, packet, bytes);
        }
    }

    /// Plans the arrival of a message that a fault has held back or duplicated.
    pub(super) fn deliver_late(&mut self, at: Time, packet: PacketOf<S>, bytes: usize) {
        self.extend_fault_until(at);
        self.agenda.enter(at, Due::Deliver(packet, bytes));
    }

    /// A node processes a message that has arrived. The network can deliver a copy later.
    pub(super) fn deliver(&mut self, packet: PacketOf<S>, bytes: usize) {
        let index = self.world.network().binary_search(&packet).expect("the message is in flight");
        if !self.world.can_deliver(&packet) {
            return self.arrive(packet, bytes); // its link was cut before the node has processed it
        }
        self.counts.delivered += 1;
        self.witness(&packet);
        if packet.from != packet.to && self.mended.is_none() && per_mille(&mut self.rng, self.conditions.copies) {
            self.counts.add(Kind::Copied);
            let again = self.now + heavy_tail(&mut self.rng, 10 * MILLISECOND);
            self.deliver_late(again, packet, bytes);
            self.apply(Choice::Duplicate(index));
        } else {
            self.apply(Choice::Deliver(index));
        }
    }

    /// Closes the connections of a node, as the system does when only the process crashes. Each other node notices this
    /// after the last messages of the link, unless the link is cut.
    pub fn close(&mut self, from: usize) {
        for to in (0..self.nodes.len()).filter(|to| *to != from) {
            let arrives = self.now + self.conditions.latency[from][to] + self.conditions.jitter.draw(&mut self.rng);
            self.agenda.enter(arrives.max(self.arrivals[from * self.nodes.len() + to]), Due::Closed(from, to));
        }
    }

    pub(super) fn receive_closed(&mut self, from: usize, to: usize) {
        if !self.links.is_cut(from, to, self.now) && self.world.is_up(self.nodes[to].id) {
            self.receive(to, Job::Closed(self.nodes[from].id));
        }
    }

    /// Begins an outage of a link in one direction. New messages wait at their sender, and those on their way are lost.
    pub fn cut(&mut self, from: usize, to: usize, until: Time) {
        let lost = self.links.cut(from, to, until, self.now);
        self.lose_all(lost);
        if until < Time::MAX {
            self.agenda.enter(until, Due::Reconnect);
        }
    }

    /// Sets the speed of all links from and to a node, in bytes per second. `None` transfers every message at once.
    ///
    /// # Panics
    ///
    /// If the speed is 0. To stop a link, [`cut`](Self::cut) it.
    pub fn set_rate(&mut self, node: usize, rate: Option<u64>) {
        assert!(rate != Some(0), "a link's rate must not be 0. To stop a link, use `cut`");
        self.links.set_rate(node, rate);
    }

    /// From now on, a link loses each message in one direction with this probability, besides the loss of the
    /// conditions.
    ///
    /// # Panics
    ///
    /// If the probability is not between 0 and 1.
    pub fn set_loss(&mut self, from: usize, to: usize, probability: f64) {
        assert!((0.0..=1.0).contains(&probability), "the probability must be between 0 and 1, but is {probability}");
        *self.links.loss(from, to) = probability;
    }

    /// Sets the minimum delay of a link in one direction, in nanoseconds.
    pub fn set_latency(&mut self, from: usize, to: usize, latency: Time) {
        self.conditions.latency[from][to] = latency;
    }

    /// Ends all outages.
    pub fn heal(&mut self) {
        self.links.heal();
        self.reconnect();
    }

    /// Sends the messages that have waited for links that work again, and for nodes that have started.
    pub(super) fn reconnect(&mut self) {
        let lost = self.links.connect(self.now);
        self.lose_all(lost);
        let count = self.nodes.len();
        (0..count * count).for_each(|link| self.transmit(link / count, link % count));
    }
}
