//! The links between the nodes: their speed, and the messages that wait for them.
//!
//! The messages wait in the same [`Backlog`] as on a real node. A link accepts a message while it has room, and no
//! later message can pass this one. So even a heartbeat must wait until the link has transferred the messages before
//! it.

use std::time::Duration;

use paxos_process::{Backlog, Waiting};

use super::agenda::Time;

/// The links between all nodes of a cluster. Their methods take the positions of the nodes.
#[derive(Clone, Debug)]
pub(super) struct Links<M> {
    nodes: Vec<Node>,
    /// The links on which the first node sends come first.
    links: Vec<Link<M>>,
    /// The time that a node needs to send a thousand bytes, to whichever node.
    kilobyte: Time,
}

#[derive(Clone, Debug, Default)]
struct Node {
    is_up: bool,
    /// The time at which it has sent all messages that no longer wait.
    busy_until: Time,
}

#[derive(Clone, Debug)]
struct Link<M> {
    backlog: Backlog<M>,
    /// The end of its outage.
    cut_until: Time,
    is_connected: bool,
    /// Its speed in bytes per second. `None` if it transfers every message at once.
    rate: Option<u64>,
    loss: f64,
    /// The time at which it has transferred all messages that it has accepted.
    busy_until: Time,
    /// The last result of [`Links::next_at`].
    planned: Time,
}

impl<M> Links<M> {
    /// Creates the links between this number of nodes. All nodes are down. A node needs the time `kilobyte` to send a
    /// thousand bytes.
    #[must_use]
    pub(super) fn new(nodes: usize, kilobyte: Time) -> Self {
        let link = |_| Link {
            backlog: Backlog::new(),
            cut_until: 0,
            is_connected: false,
            rate: None,
            loss: 0.0,
            busy_until: 0,
            planned: 0,
        };
        Self { nodes: vec![Node::default(); nodes], links: (0..nodes * nodes).map(link).collect(), kilobyte }
    }

    /// A node starts. Then call [`connect`](Self::connect).
    pub(super) fn start(&mut self, node: usize) {
        self.nodes[node].is_up = true;
    }

    /// A node crashes. Returns the messages that no node will get.
    pub(super) fn crash(&mut self, node: usize, now: Time) -> Vec<M> {
        self.nodes[node].is_up = false;
        let mut lost = self.connect(now);
        let count = self.nodes.len();
        for link in &mut self.links[node * count..(node + 1) * count] {
            lost.extend(std::iter::from_fn(|| link.backlog.pop()).map(|waiting| waiting.message));
        }
        lost
    }

    /// A link has an outage in one direction. Returns the messages that no node will get. When the outage has ended,
    /// call [`connect`](Self::connect).
    pub(super) fn cut(&mut self, from: usize, to: usize, until: Time, now: Time) -> Vec<M> {
        self.link(from, to).cut_until = until;
        self.connect(now)
    }

    /// Ends all outages. Then call [`connect`](Self::connect).
    pub(super) fn heal(&mut self) {
        self.links.iter_mut().for_each(|link| link.cut_until = 0);
    }

    /// Sets the speed of all links from and to a node, in bytes per second. `None` transfers every message at once.
    pub(super) fn set_rate(&mut self, node: usize, rate: Option<u64>) {
        let count = self.nodes.len();
        for other in 0..count {
            (self.links[node * count + other].rate, self.links[other * count + node].rate) = (rate, rate);
        }
    }

    /// The probability that a link loses a message.
    pub(super) fn loss(&mut self, from: usize, to: usize) -> &mut f64 {
        &mut self.link(from, to).loss
    }

    /// Whether the link from one node to another has an outage now.
    #[must_use]
    pub(super) fn is_cut(&self, from: usize, to: usize, now: Time) -> bool {
        now < self.links[from * self.nodes.len() + to].cut_until
    }

    /// Adds a message. Returns the messages that are removed, because too many wait or because the same data already
    /// waits.
    pub(super) fn push(&mut self, from: usize, to: usize, waiting: Waiting<M>) -> Vec<M> {
        let mut lost = Vec::new();
        let repeated = self.link(from, to).backlog.push(waiting, |message| lost.push(message));
        lost.extend(repeated);
        lost
    }

    /// Removes the message that leaves next, if the link has room for it. Returns it with its size and the time of its
    /// last byte.
    pub(super) fn pop(&mut self, from: usize, to: usize, now: Time) -> Option<(Time, usize, M)> {
        let link = self.link(from, to);
        if !link.is_connected || now < link.has_room_at() {
            return None;
        }
        let Waiting { since, bytes, message, .. } = link.backlog.pop()?;
        let left = self.leave(from, now.max(since.as_nanos() as Time), bytes);
        let link = self.link(from, to);
        link.busy_until = link.busy_until.max(left) + link.time_of(bytes);
        Some((link.busy_until, bytes, message))
    }

    /// A node sends this number of bytes, to a node or to a client. Returns the time at which they have left.
    pub(super) fn leave(&mut self, node: usize, ready: Time, bytes: usize) -> Time {
        let node = &mut self.nodes[node];
        node.busy_until = node.busy_until.max(ready) + bytes as Time * self.kilobyte / 1_000;
        node.busy_until
    }

    /// If messages wait on a connected link, the time at which it has room for the next one. Each time is returned only
    /// once, so that the caller plans one event for it.
    pub(super) fn next_at(&mut self, from: usize, to: usize) -> Option<Time> {
        let link = self.link(from, to);
        let waits = link.is_connected && 0 < link.backlog.bytes();
        let at = Some(link.has_room_at()).filter(|at| waits && *at != link.planned)?;
        link.planned = at;
        Some(at)
    }

    fn link(&mut self, from: usize, to: usize) -> &mut Link<M> {
        let count = self.nodes.len();
        &mut self.links[from * count + to]
    }

    /// Connects all links that work, and disconnects the others. The nodes notice this at once. Returns the messages
    /// that no node will get.
    pub(super) fn connect(&mut self, now: Time) -> Vec<M> {
        let (count, mut lost) = (self.nodes.len(), Vec::new());
        for (position, link) in self.links.iter_mut().enumerate() {
            let works =
                link.cut_until <= now && self.nodes[position / count].is_up && self.nodes[position % count].is_up;
            if link.is_connected != works {
                (link.is_connected, link.busy_until) = (works, now);
                link.backlog.connected(works, Duration::from_nanos(now), |message| lost.push(message));
            }
        }
        lost
    }
}

impl<M> Link<M> {
    fn has_room_at(&self) -> Time {
        self.rate.map_or(0, |_| (self.busy_until + 1).saturating_sub(self.time_of(BUFFER)))
    }

    fn time_of(&self, bytes: usize) -> Time {
        self.rate.map_or(0, |rate| bytes as Time * 1_000_000_000 / rate)
    }
}

/// The size of the buffers of a link, in bytes. Systems and routers have such buffers.
const BUFFER: usize = 128 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Time = 1_000_000_000;

    const fn waiting(bulk: Option<u64>, bytes: usize, message: char) -> Waiting<char> {
        let bulk = if let Some(number) = bulk { Some((0, number)) } else { None };
        Waiting { since: Duration::ZERO, bytes, bulk, message }
    }

    /// The messages that leave the first node now, each with the time of its last byte.
    fn leave(links: &mut Links<char>, now: Time) -> Vec<(char, Time)> {
        std::iter::from_fn(|| links.pop(0, 1, now)).map(|(at, _, message)| (message, at)).collect()
    }

    #[test]
    fn a_heartbeat_waits_only_for_the_buffer_of_the_link() {
        let mut links = Links::new(2, 0);
        links.set_rate(1, Some(BUFFER as u64));
        (0..2).for_each(|node| links.start(node));
        links.connect(0);
        for (number, value) in (0..).zip("abc".chars()) {
            links.push(0, 1, waiting(Some(number), BUFFER, value));
        }
        assert_eq!(leave(&mut links, 0), [('a', SECOND)]);
        links.push(0, 1, waiting(None, 0, 'h'));
        assert_eq!(leave(&mut links, SECOND / 2), [('h', SECOND), ('b', 2 * SECOND)]);
        assert_eq!((links.next_at(0, 1), links.next_at(0, 1)), (Some(SECOND + 1), None));
    }

    #[test]
    fn a_node_that_returns_gets_the_latest_messages() {
        let mut links = Links::new(2, 0);
        links.start(0);
        assert_eq!(links.push(0, 1, waiting(Some(1), 1, 'a')), ['a']);
        assert_eq!(links.push(0, 1, waiting(None, 1, 'b')), []);
        assert_eq!(leave(&mut links, 0), []);
        links.start(1);
        links.connect(SECOND / 2);
        assert_eq!(leave(&mut links, SECOND / 2), [('b', SECOND / 2)]);
        links.cut(0, 1, Time::MAX, SECOND);
        links.push(0, 1, waiting(None, 1, 'c'));
        assert_eq!((leave(&mut links, SECOND), links.crash(0, SECOND)), (vec![], vec!['c']));
    }
}
