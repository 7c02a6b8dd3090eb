//! Injects network faults by putting a TCP proxy in front of each node.
//!
//! Peers connect to a node's proxy, which identifies the caller from its first handshake message (`Hello`). The planned
//! faults don't apply to clients. A connection from n1 to n2 carries messages to n2 and only heartbeats back to n1. A
//! fault in the *direction* from n1 to n2 therefore affects those messages, and also the heartbeats on the connection
//! that n2 has opened to n1.
//!
//! Faults are planned in terms of the initial members. A node that joins later shares the faults of one of them, which
//! is called its *representative*.
//!
//! TCP hides packet loss, so the proxies only inject faults that a program can observe through TCP:
//!
//! - Bytes are delayed, or a connection's bandwidth is limited.
//! - A direction is cut. Its bytes arrive when the cut ends, however old they are, unless one side has closed the
//!   connection.
//! - Bytes go missing, or a connection is reset in the middle of a frame. The connection then ends, and all bytes in
//!   flight are lost.

use std::{
    collections::BTreeMap,
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex, MutexGuard},
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use paxos_codec::FRAME_HEADER;
use paxos_process::NodeId;
use rand::RngExt;
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    runtime::{Builder, Handle},
    sync::{mpsc, oneshot, watch},
    time::{sleep, sleep_until},
};

/// One direction of the link between two nodes, as `(sender, receiver)`.
pub type Direction = (NodeId, NodeId);

/// The faults that affect one direction of a link. They apply to each *chunk*: the bytes returned by one socket read.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct LinkFaults {
    /// Whether the direction is blocked, so that no bytes arrive.
    pub cut: bool,
    /// The maximum delay. Each chunk is delayed by a random time up to this limit.
    pub delay: Duration,
    /// The bandwidth limit in bytes per second, if any.
    pub rate: Option<u64>,
    /// The probability that a chunk is dropped or causes a connection reset.
    pub loss: f64,
}

impl LinkFaults {
    /// Combines two sets of faults, taking the more severe value of each field.
    fn combine(self, other: Self) -> Self {
        let rate = [self.rate, other.rate].into_iter().flatten().min();
        let delay = self.delay.max(other.delay);
        let loss = self.loss.max(other.loss);
        Self { cut: self.cut || other.cut, delay, rate, loss }
    }
}

/// The proxies of all nodes. They run on a background thread, which stops when this value is dropped.
pub struct Network {
    proxy_addresses: BTreeMap<NodeId, SocketAddr>,
    initial_members: Vec<NodeId>,
    /// Publishes the combined faults for each direction between two representatives. It includes the direction from
    /// each representative to itself, which has no planned faults.
    link_faults: BTreeMap<Direction, watch::Sender<LinkFaults>>,
    active_faults: Vec<ActiveFault>,
    sampler: Arc<Mutex<FaultSampler>>,
    runtime: Handle,
    /// Dropping this sender stops the proxies' thread.
    _stop_on_drop: oneshot::Sender<()>,
}

/// A network fault that has been injected and hasn't expired yet.
struct ActiveFault {
    until: Instant,
    affected_directions: Vec<Direction>,
    faults: LinkFaults,
}

/// Bytes that a proxy has read and not yet delivered.
struct Chunk {
    arrival_time: Instant,
    bytes: Vec<u8>,
    /// Whether the connection is reset after these bytes.
    ends_connection: bool,
}

/// Randomly decides which chunks are dropped and which connections are reset, and counts both.
struct FaultSampler {
    rng: ChaCha8Rng,
    dropped_chunks: u64,
    resets: u64,
}

/// Who has opened a connection to a proxy.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Caller {
    /// A client or an operator.
    Client,
    Peer(NodeId),
}

/// Relays the connections from one caller to one node.
#[derive(Clone)]
struct Proxy {
    /// The node's real address.
    target: SocketAddr,
    /// The faults from the caller to the node.
    forward_faults: watch::Receiver<LinkFaults>,
    /// The faults from the node to the caller.
    reverse_faults: watch::Receiver<LinkFaults>,
    sampler: Arc<Mutex<FaultSampler>>,
}

impl Network {
    /// Starts a proxy for each of `members`, initially without any faults.
    ///
    /// # Errors
    ///
    /// If there are no free ports or the thread can't be started.
    pub fn start(members: &BTreeMap<NodeId, SocketAddr>, seed: u64) -> anyhow::Result<Self> {
        let initial_members: Vec<NodeId> = members.keys().copied().collect();
        let loopbacks = initial_members.iter().map(|node| (*node, *node));
        let all_directions = directions_where(&initial_members, |_, _| true).into_iter().chain(loopbacks);
        let link_faults = all_directions.map(|direction| (direction, watch::Sender::default())).collect();
        let sampler = FaultSampler { rng: ChaCha8Rng::seed_from_u64(seed), dropped_chunks: 0, resets: 0 };

        let runtime = Builder::new_current_thread().enable_io().enable_time().build()?;
        let handle = runtime.handle().clone();
        let (stop_sender, stop_receiver) = oneshot::channel();
        thread::Builder::new().name("network".into()).spawn(move || drop(runtime.block_on(stop_receiver)))?;

        let mut network = Self {
            proxy_addresses: BTreeMap::new(),
            initial_members,
            link_faults,
            active_faults: Vec::new(),
            sampler: Arc::new(Mutex::new(sampler)),
            runtime: handle,
            _stop_on_drop: stop_sender,
        };
        for node in members.keys() {
            network.add_proxy(*node, members)?;
        }
        Ok(network)
    }

    /// Starts the proxy for `node`, which must be one of `members`.
    ///
    /// # Errors
    ///
    /// If there is no free port.
    pub fn add_proxy(&mut self, node: NodeId, members: &BTreeMap<NodeId, SocketAddr>) -> anyhow::Result<()> {
        let listener = bind_unreserved_port(|address| members.values().any(|member| *member == address));
        let listener = listener.context("cannot find a free port for a proxy")?;
        listener.set_nonblocking(true)?;
        self.proxy_addresses.insert(node, listener.local_addr()?);

        let target = members[&node];
        let to = self.representative(node);
        let proxy_from = |from| Proxy {
            target,
            forward_faults: self.link_faults[&(from, to)].subscribe(),
            reverse_faults: self.link_faults[&(to, from)].subscribe(),
            sampler: Arc::clone(&self.sampler),
        };

        // Prepare a proxy for every possible peer. Clients use the direction from the node's representative to itself.
        let mut proxies = BTreeMap::from([(Caller::Client, proxy_from(to))]);
        for peer in (0..NodeId::LIMIT).map(NodeId) {
            proxies.insert(Caller::Peer(peer), proxy_from(self.representative(peer)));
        }

        let _runtime_guard = self.runtime.enter();
        tokio::spawn(accept_connections(TcpListener::from_std(listener)?, Arc::new(proxies)));
        Ok(())
    }

    /// Returns the initial member whose faults `node` shares. An initial member represents itself. With three initial
    /// members, n1 also represents n4 and n7.
    pub fn representative(&self, node: NodeId) -> NodeId {
        if self.initial_members.contains(&node) {
            return node;
        }

        let NodeId(id) = node;
        self.initial_members[usize::from(id.saturating_sub(1)) % self.initial_members.len()]
    }

    /// Returns the address of `node`'s proxy, which the other nodes connect to.
    pub fn proxy_address(&self, node: NodeId) -> SocketAddr {
        self.proxy_addresses[&node]
    }

    /// Applies `faults` to `directions`. They last until [`expire_faults`](Self::expire_faults) is called with a time
    /// at or after `until`.
    pub fn inject(&mut self, until: Instant, directions: Vec<Direction>, faults: LinkFaults) {
        self.active_faults.push(ActiveFault { until, affected_directions: directions, faults });
        self.publish_faults();
    }

    /// Ends all faults that have expired by `now`.
    pub fn expire_faults(&mut self, now: Instant) {
        self.active_faults.retain(|fault| now < fault.until);
        self.publish_faults();
    }

    /// Ends all faults.
    pub fn heal(&mut self) {
        self.active_faults.clear();
        self.publish_faults();
    }

    /// Returns the number of active faults.
    pub const fn active_fault_count(&self) -> usize {
        self.active_faults.len()
    }

    /// Returns the number of dropped chunks and the number of connection resets, in that order.
    pub fn loss_counts(&self) -> (u64, u64) {
        let sampler = lock(&self.sampler);
        (sampler.dropped_chunks, sampler.resets)
    }

    /// Recomputes the combined faults for each direction, and notifies the proxies of any change.
    fn publish_faults(&self) {
        for (direction, sender) in &self.link_faults {
            let applicable_faults =
                self.active_faults.iter().filter(|fault| fault.affected_directions.contains(direction));
            let combined =
                applicable_faults.fold(LinkFaults::default(), |combined, fault| combined.combine(fault.faults));
            sender.send_if_modified(|published| std::mem::replace(published, combined) != combined);
        }
    }
}

/// Returns all directions between distinct `nodes` for which `predicate(from, to)` is true.
pub(super) fn directions_where(nodes: &[NodeId], predicate: impl Fn(NodeId, NodeId) -> bool) -> Vec<Direction> {
    let pairs = nodes.iter().flat_map(|&from| nodes.iter().map(move |&to| (from, to)));
    pairs.filter(|&(from, to)| from != to && predicate(from, to)).collect()
}

/// Listens on a free local port for which `is_reserved` returns false.
///
/// While a node is down, the operating system may offer its port as free. If that node's proxy listened there, it would
/// connect to itself in an endless loop.
fn bind_unreserved_port(mut is_reserved: impl FnMut(SocketAddr) -> bool) -> io::Result<std::net::TcpListener> {
    let mut rejected_listeners = Vec::new(); // kept open so that their ports aren't offered again
    loop {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        if !is_reserved(listener.local_addr()?) {
            return Ok(listener);
        }
        rejected_listeners.push(listener);
    }
}

/// Accepts connections to one node and hands each to the proxy for its caller.
async fn accept_connections(listener: TcpListener, proxies: Arc<BTreeMap<Caller, Proxy>>) {
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(Duration::from_millis(10)).await; // too many open files, so retry later
            continue;
        };

        let proxies = Arc::clone(&proxies);
        tokio::spawn(async move {
            let mut hello = [0; 1024]; // a caller sends the whole message in one write
            let length = stream.peek(&mut hello).await.unwrap_or(0);
            if let Some(proxy) = parse_caller(&hello[..length]).and_then(|caller| proxies.get(&caller)) {
                proxy.clone().relay_connection(stream).await;
            }
        });
    }
}

/// Identifies the sender of a `Hello` frame, or returns `None` if the frame is invalid. `link/hello.rs` in `paxos-node`
/// describes the format.
fn parse_caller(frame: &[u8]) -> Option<Caller> {
    // Skip the version (2 bytes), the length-prefixed cluster name, the key flag (1 byte) and the nonce (32 bytes).
    let (name_length, rest) = frame.get(FRAME_HEADER + 2..)?.split_first_chunk()?;
    let after_name = rest.get(usize::try_from(u64::from_le_bytes(*name_length)).ok()?..)?;

    // The role is a little-endian `u32`: 0 for a peer (followed by its ID), 1 for a client and 2 for an operator.
    match after_name.get(1 + 32..)? {
        [0, 0, 0, 0, node, ..] => Some(Caller::Peer(NodeId(*node))),
        [1 | 2, 0, 0, 0, ..] => Some(Caller::Client),
        _ => None,
    }
}

impl Proxy {
    /// Relays one connection until either side closes it or a fault resets it.
    async fn relay_connection(mut self, mut caller: TcpStream) {
        // A connection can only be established while both directions work.
        if self.forward_faults.wait_for(|faults| !faults.cut).await.is_err()
            || self.reverse_faults.wait_for(|faults| !faults.cut).await.is_err()
        {
            return;
        }

        let Ok(mut target) = TcpStream::connect(self.target).await else { return };
        let _ = (caller.set_nodelay(true), target.set_nodelay(true)); // a failure only makes the connection slower

        let (from_caller, to_caller) = caller.split();
        let (from_target, to_target) = target.split();
        tokio::select! {
            _ = self.relay_direction(self.forward_faults.clone(), from_caller, to_target) => {}
            _ = self.relay_direction(self.reverse_faults.clone(), from_target, to_caller) => {}
        }
    }

    /// Relays one direction of a connection. One future reads chunks and queues them with their arrival times, while
    /// another delivers them.
    async fn relay_direction(
        &self,
        faults: watch::Receiver<LinkFaults>,
        mut reader: ReadHalf<'_>,
        writer: WriteHalf<'_>,
    ) -> io::Result<()> {
        let (sender, receiver) = mpsc::channel(MAX_CHUNKS_IN_FLIGHT);
        let read_chunks = async {
            let mut buffer = vec![0; MAX_CHUNK_BYTES];
            loop {
                let length = reader.read(&mut buffer).await?;
                if length == 0 {
                    return Ok(());
                }

                let current_faults = *faults.borrow();
                let (arrival_time, surviving_length) = lock(&self.sampler).sample_delivery(current_faults, length);
                let Some(surviving_length) = surviving_length else { continue };

                let ends_connection = surviving_length < length;
                let chunk = Chunk { arrival_time, bytes: buffer[..surviving_length].to_vec(), ends_connection };
                if sender.send(chunk).await.is_err() {
                    return Ok(());
                }
                if ends_connection {
                    std::future::pending::<()>().await; // `deliver` ends the connection once the queue is drained
                }
            }
        };

        tokio::select! {
            result = read_chunks => result,
            result = deliver(receiver, faults.clone(), writer) => result,
        }
    }
}

impl FaultSampler {
    /// Decides what happens to a chunk of `length` bytes. Returns its arrival time and how many of its bytes arrive,
    /// which is `None` if the whole chunk is dropped. If it is truncated, the connection is reset after the bytes that
    /// arrive.
    fn sample_delivery(&mut self, faults: LinkFaults, length: usize) -> (Instant, Option<usize>) {
        let surviving_length = if !self.rng.random_bool(faults.loss) {
            Some(length)
        } else if self.rng.random() {
            self.dropped_chunks += 1;
            None
        } else {
            self.resets += 1;
            Some(self.rng.random_range(0..length))
        };

        (Instant::now() + faults.delay.mul_f64(self.rng.random()), surviving_length)
    }
}

fn lock(sampler: &Mutex<FaultSampler>) -> MutexGuard<'_, FaultSampler> {
    sampler.lock().expect("no thread panics while it holds the lock")
}

/// Writes the queued chunks in order, none before its arrival time. Waits while the direction is cut.
async fn deliver(
    mut queue: mpsc::Receiver<Chunk>,
    mut faults: watch::Receiver<LinkFaults>,
    mut writer: WriteHalf<'_>,
) -> io::Result<()> {
    while let Some(Chunk { arrival_time, bytes, ends_connection }) = queue.recv().await {
        sleep_until(arrival_time.into()).await;
        if faults.wait_for(|faults| !faults.cut).await.is_err() {
            break;
        }

        let rate = faults.borrow().rate;
        if let Some(rate) = rate {
            sleep(Duration::from_secs_f64(bytes.len() as f64 / rate as f64)).await;
        }

        writer.write_all(&bytes).await?;
        if ends_connection {
            break;
        }
    }
    Ok(())
}

/// The size of a proxy's read buffer, and therefore of the largest chunk.
const MAX_CHUNK_BYTES: usize = 16 << 10;
/// The capacity of the queue for one direction of a connection.
const MAX_CHUNKS_IN_FLIGHT: usize = 256;

#[cfg(test)]
mod tests {
    use std::{
        io::{ErrorKind, Read, Write},
        net::{TcpListener, TcpStream},
    };

    use super::*;

    const N1: NodeId = NodeId(1);
    const N2: NodeId = NodeId(2);

    /// Starts a network of two nodes and opens a connection in the direction from n1 to n2. Returns the network, the
    /// caller's socket and the callee's socket.
    fn connect_through_proxy() -> (Network, TcpStream, TcpStream) {
        let listeners = [N1, N2].map(|node| (node, TcpListener::bind("127.0.0.1:0").unwrap()));
        let members = listeners.iter().map(|(node, listener)| (*node, listener.local_addr().unwrap())).collect();
        let network = Network::start(&members, 1).unwrap();

        let mut caller = TcpStream::connect(network.proxy_address(N2)).unwrap();
        // An all-zero `Hello` (see `parse_caller`) from n3, whose representative is n1.
        let hello = [&[0; FRAME_HEADER + 2 + 8 + 1 + 32 + 4][..], &[3]].concat();
        caller.write_all(&hello).unwrap();

        let [_, (_, n2_listener)] = &listeners;
        let (mut callee, _) = n2_listener.accept().unwrap();
        for stream in [&caller, &callee] {
            stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        }
        assert_receives(&mut callee, &hello);

        (network, caller, callee)
    }

    fn assert_receives(stream: &mut TcpStream, expected: &[u8]) {
        let mut received = vec![0; expected.len()];
        stream.read_exact(&mut received).unwrap();
        assert_eq!(received, expected);
    }

    fn assert_receives_nothing(stream: &mut TcpStream) {
        stream.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
        let kind = stream.read(&mut [0]).unwrap_err().kind();
        assert!(matches!(kind, ErrorKind::WouldBlock | ErrorKind::TimedOut), "{kind:?}");
        stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    }

    #[test]
    fn proxy_skips_ports_reserved_for_nodes() {
        // Treat the first two ports that the system offers as reserved.
        let mut offered_addresses = Vec::new();
        let listener = bind_unreserved_port(|address| {
            offered_addresses.push(address);
            offered_addresses.len() < 3
        });

        assert_eq!(listener.unwrap().local_addr().unwrap(), offered_addresses[2]);
        assert!(
            offered_addresses[0] != offered_addresses[1] && !offered_addresses[..2].contains(&offered_addresses[2]),
            "{offered_addresses:?}"
        );
    }

    #[test]
    fn one_way_cut_holds_back_bytes_in_that_direction_only() {
        let (mut network, mut caller, mut callee) = connect_through_proxy();
        network.inject(Instant::now(), vec![(N1, N2)], LinkFaults { cut: true, ..LinkFaults::default() });

        caller.write_all(b"there").unwrap();
        callee.write_all(b"back").unwrap();
        assert_receives(&mut caller, b"back");
        assert_receives_nothing(&mut callee);

        network.heal();
        assert_receives(&mut callee, b"there");
    }

    #[test]
    fn lossy_link_never_alters_bytes() {
        let (mut network, mut caller, mut callee) = connect_through_proxy();
        network.inject(Instant::now(), vec![(N1, N2)], LinkFaults { loss: 0.5, ..LinkFaults::default() });

        let writer = thread::spawn(move || while caller.write_all(&[7; 1_000]).is_ok() {});
        let mut received = Vec::new();
        let _ = callee.read_to_end(&mut received); // a reset also ends the stream
        drop(callee);
        writer.join().unwrap();

        assert!(received.iter().all(|byte| *byte == 7));
        let (_, reset_count) = network.loss_counts();
        assert_eq!(reset_count, 1, "the connection was reset");
    }

    #[test]
    fn more_severe_fault_applies_until_it_expires() {
        let (mut network, mut caller, mut callee) = connect_through_proxy();
        let delay_expiry = Instant::now();
        let cut_expiry = delay_expiry + Duration::from_millis(1);
        let delay_fault = LinkFaults { delay: Duration::from_millis(1), ..LinkFaults::default() };
        network.inject(delay_expiry, vec![(N2, N1)], delay_fault);
        network.inject(
            cut_expiry,
            vec![(N2, N1)],
            LinkFaults { cut: true, rate: Some(1_000), ..LinkFaults::default() },
        );
        assert!(network.link_faults[&(N2, N1)].borrow().cut);

        network.expire_faults(delay_expiry);
        callee.write_all(b"back").unwrap();
        assert_receives_nothing(&mut caller);

        network.expire_faults(cut_expiry);
        assert_receives(&mut caller, b"back");
        assert_eq!(*network.link_faults[&(N2, N1)].borrow(), LinkFaults::default());
    }
}
