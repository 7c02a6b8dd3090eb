//! The links between simulated nodes, with their bandwidth and their queues of outgoing messages.
//!
//! Messages wait in a [`Backlog`], the same send queue as on a real node, in which ordinary messages can overtake
//! *bulk* data such as snapshots. A link accepts a message whenever its buffer has free space, and from then on no
//! later message can overtake it. Even a heartbeat therefore has to wait until the link has transferred the messages
//! ahead of it.

use std::time::Duration;

use paxos_process::{Backlog, QueuedMessage};

use super::event_queue::Time;

/// All the links in a cluster. The methods identify a node by its index, counting from 0.
#[derive(Clone, Debug)]
pub(super) struct Links<M> {
    interfaces: Vec<Interface>,
    /// The link from node `from` to node `to` is at index `from * node_count + to`.
    links: Vec<Link<M>>,
    /// The time that a node takes to send a thousand bytes, regardless of the receiver.
    time_per_kilobyte: Time,
}

/// A node's network interface, which all its outgoing links share.
#[derive(Clone, Debug, Default)]
struct Interface {
    is_up: bool,
    /// The time at which the node finishes sending the messages that have left its backlogs.
    busy_until: Time,
}

/// A one-way connection between two nodes.
#[derive(Clone, Debug)]
struct Link<M> {
    backlog: Backlog<M>,
    /// The time at which the link's outage ends.
    cut_until: Time,
    is_connected: bool,
    /// The bandwidth, or `None` if transfers are instantaneous.
    bytes_per_second: Option<u64>,
    loss_probability: f64,
    /// The time at which the link finishes transferring the messages that it has accepted.
    busy_until: Time,
    /// The last time that [`Links::next_transmit_time`] returned.
    last_scheduled: Time,
}

impl<M> Links<M> {
    /// Creates the links between `node_count` nodes, which are all down initially.
    #[must_use]
    pub(super) fn new(node_count: usize, time_per_kilobyte: Time) -> Self {
        let new_link = |_| Link {
            backlog: Backlog::new(),
            cut_until: 0,
            is_connected: false,
            bytes_per_second: None,
            loss_probability: 0.0,
            busy_until: 0,
            last_scheduled: 0,
        };
        Self {
            interfaces: vec![Interface::default(); node_count],
            links: (0..node_count * node_count).map(new_link).collect(),
            time_per_kilobyte,
        }
    }

    /// Marks a node as up. Call [`update_connections`](Self::update_connections) afterwards.
    pub(super) fn mark_up(&mut self, node: usize) {
        self.interfaces[node].is_up = true;
    }

    /// Marks a node as down, and returns the messages that are lost as a result.
    pub(super) fn crash(&mut self, node: usize, now: Time) -> Vec<M> {
        self.interfaces[node].is_up = false;
        let mut lost_messages = self.update_connections(now);
        // The node's own send queues are lost too.
        let node_count = self.interfaces.len();
        for link in &mut self.links[node * node_count..(node + 1) * node_count] {
            lost_messages.extend(std::iter::from_fn(|| link.backlog.pop()).map(|waiting| waiting.message));
        }
        lost_messages
    }

    /// Cuts a link in one direction, and returns the messages that are lost as a result. Call
    /// [`update_connections`](Self::update_connections) when the outage ends.
    pub(super) fn cut(&mut self, from: usize, to: usize, until: Time, now: Time) -> Vec<M> {
        self.link_mut(from, to).cut_until = until;
        self.update_connections(now)
    }

    /// Ends all outages. Call [`update_connections`](Self::update_connections) afterwards.
    pub(super) fn heal(&mut self) {
        for link in &mut self.links {
            link.cut_until = 0;
        }
    }

    /// Sets the bandwidth of all links to and from a node, in bytes per second. `None` makes transfers instantaneous.
    pub(super) fn set_rate(&mut self, node: usize, rate: Option<u64>) {
        let node_count = self.interfaces.len();
        for other in 0..node_count {
            self.links[node * node_count + other].bytes_per_second = rate;
            self.links[other * node_count + node].bytes_per_second = rate;
        }
    }

    /// The probability that a link loses a message.
    pub(super) fn loss_mut(&mut self, from: usize, to: usize) -> &mut f64 {
        &mut self.link_mut(from, to).loss_probability
    }

    /// Whether the link from `from` to `to` is cut at the time `now`.
    #[must_use]
    pub(super) fn is_cut(&self, from: usize, to: usize, now: Time) -> bool {
        now < self.links[from * self.interfaces.len() + to].cut_until
    }

    /// Queues a message. Returns any messages that the [`Backlog`] drops, for example because it is full or because the
    /// same data is already queued.
    pub(super) fn push(&mut self, from: usize, to: usize, queued_message: QueuedMessage<M>) -> Vec<M> {
        let mut lost_messages = Vec::new();
        let duplicate = self.link_mut(from, to).backlog.push(queued_message, |message| lost_messages.push(message));
        lost_messages.extend(duplicate);
        lost_messages
    }

    /// Takes the next message from a link's backlog if the link has capacity for it. Returns the time at which its last
    /// byte is transferred, its size and the message.
    pub(super) fn pop(&mut self, from: usize, to: usize, now: Time) -> Option<(Time, usize, M)> {
        let link = self.link_mut(from, to);
        if !link.is_connected || now < link.ready_at() {
            return None;
        }

        let QueuedMessage { since: queued_at, bytes, message, .. } = link.backlog.pop()?;
        // The message first leaves the sender's interface, and then crosses the link.
        let sent_at = self.send_bytes(from, now.max(queued_at.as_nanos() as Time), bytes);
        let link = self.link_mut(from, to);
        link.busy_until = link.busy_until.max(sent_at) + link.transfer_time(bytes);
        Some((link.busy_until, bytes, message))
    }

    /// Occupies a node's interface with sending `bytes` to a peer or a client, starting no earlier than `ready_at`.
    /// Returns the time at which the last byte leaves.
    pub(super) fn send_bytes(&mut self, node: usize, ready_at: Time, bytes: usize) -> Time {
        let interface = &mut self.interfaces[node];
        interface.busy_until = interface.busy_until.max(ready_at) + bytes as Time * self.time_per_kilobyte / 1_000;
        interface.busy_until
    }

    /// Returns the time at which a link has capacity for its next message, if it is connected and has messages queued.
    /// Each time is returned only once, so that the caller schedules a single event for it.
    pub(super) fn next_transmit_time(&mut self, from: usize, to: usize) -> Option<Time> {
        let link = self.link_mut(from, to);
        let has_backlog = link.is_connected && link.backlog.bytes() > 0;
        let at = link.ready_at();
        if !has_backlog || at == link.last_scheduled {
            return None;
        }

        link.last_scheduled = at;
        Some(at)
    }

    fn link_mut(&mut self, from: usize, to: usize) -> &mut Link<M> {
        let node_count = self.interfaces.len();
        &mut self.links[from * node_count + to]
    }

    /// Connects the links that work and disconnects the rest. The nodes notice the change immediately. Returns the
    /// messages that are lost as a result.
    pub(super) fn update_connections(&mut self, now: Time) -> Vec<M> {
        let node_count = self.interfaces.len();
        let mut lost_messages = Vec::new();
        for (index, link) in self.links.iter_mut().enumerate() {
            let (from, to) = (index / node_count, index % node_count);
            let is_working = link.cut_until <= now && self.interfaces[from].is_up && self.interfaces[to].is_up;
            if link.is_connected != is_working {
                link.is_connected = is_working;
                link.busy_until = now;
                link.backlog.connected(is_working, Duration::from_nanos(now), |message| lost_messages.push(message));
            }
        }
        lost_messages
    }
}

impl<M> Link<M> {
    /// The time at which the link's buffer has free space again.
    fn ready_at(&self) -> Time {
        // The buffer has space once less than a whole buffer remains to be transferred, hence the extra nanosecond.
        self.bytes_per_second.map_or(0, |_| (self.busy_until + 1).saturating_sub(self.transfer_time(BUFFER_BYTES)))
    }

    /// The time that the link takes to transfer `bytes`, in nanoseconds.
    fn transfer_time(&self, bytes: usize) -> Time {
        self.bytes_per_second.map_or(0, |rate| bytes as Time * 1_000_000_000 / rate)
    }
}

/// The size of a link's buffer, which models the buffers in operating systems and routers.
const BUFFER_BYTES: usize = 128 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Time = 1_000_000_000;

    /// Creates a queue entry. It is a bulk message if `bulk_number` is given, which identifies its data.
    const fn queued_message(bulk_number: Option<u64>, bytes: usize, message: char) -> QueuedMessage<char> {
        let bulk = if let Some(number) = bulk_number { Some((0, number)) } else { None };
        QueuedMessage { since: Duration::ZERO, bytes, bulk, message }
    }

    /// Pops all the messages that node 0 can send to node 1 at `now`, each with the time at which its last byte is
    /// transferred.
    fn drain(links: &mut Links<char>, now: Time) -> Vec<(char, Time)> {
        std::iter::from_fn(|| links.pop(0, 1, now)).map(|(at, _, message)| (message, at)).collect()
    }

    #[test]
    fn heartbeat_waits_only_for_the_link_buffer() {
        let mut links = Links::new(2, 0);
        links.set_rate(1, Some(BUFFER_BYTES as u64));
        links.mark_up(0);
        links.mark_up(1);
        links.update_connections(0);

        // Each of these bulk messages fills the buffer and takes a second to transfer.
        for (number, value) in (0..).zip("abc".chars()) {
            links.push(0, 1, queued_message(Some(number), BUFFER_BYTES, value));
        }
        assert_eq!(drain(&mut links, 0), [('a', SECOND)]);

        // The heartbeat overtakes the bulk messages that are still in the backlog.
        links.push(0, 1, queued_message(None, 0, 'h'));
        assert_eq!(drain(&mut links, SECOND / 2), [('h', SECOND), ('b', 2 * SECOND)]);
        assert_eq!((links.next_transmit_time(0, 1), links.next_transmit_time(0, 1)), (Some(SECOND + 1), None));
    }

    #[test]
    fn restarted_node_receives_the_latest_messages() {
        let mut links = Links::new(2, 0);
        links.mark_up(0);

        // While node 1 is down, the bulk message is dropped and the ordinary one is queued.
        assert_eq!(links.push(0, 1, queued_message(Some(1), 1, 'a')), ['a']);
        assert_eq!(links.push(0, 1, queued_message(None, 1, 'b')), []);
        assert_eq!(drain(&mut links, 0), []);

        links.mark_up(1);
        links.update_connections(SECOND / 2);
        assert_eq!(drain(&mut links, SECOND / 2), [('b', SECOND / 2)]);

        // A queued message is lost if its sender crashes.
        links.cut(0, 1, Time::MAX, SECOND);
        links.push(0, 1, queued_message(None, 1, 'c'));
        assert_eq!((drain(&mut links, SECOND), links.crash(0, SECOND)), (vec![], vec!['c']));
    }
}
