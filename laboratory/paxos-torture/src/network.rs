//! The network between the nodes: one proxy for each node. The proxies inject network faults.
//!
//! The address of a node is that of its proxy, which reads the caller from the hello. Clients have no faults. A
//! connection from n1 to n2 carries messages to n2, and only heartbeats back to n1. So a fault in the *direction* from
//! n1 to n2 affects these messages, and also the heartbeats on the connection that n2 has opened to n1.
//!
//! Faults are planned for the first members. A node that joins later has the faults of one of them: its *place*.
//!
//! TCP hides lost packets. So the proxies inject only faults that a program can see in spite of TCP:
//!
//! - Bytes are late, or a connection is slow.
//! - A direction is cut. Its bytes arrive when the cut ends, however old they are, unless one side has closed the
//!   connection.
//! - Bytes are missing, or a connection is reset in the middle of a frame. Then the connection ends, and all bytes on
//!   their way are lost.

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

/// The sender and the receiver of messages.
pub type Direction = (NodeId, NodeId);

/// The faults in one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct LinkFaults {
    /// Whether no bytes arrive.
    pub cut: bool,
    /// The maximum delay. The delay of each chunk is random.
    pub delay: Duration,
    /// The maximum number of bytes per second, if there is a limit.
    pub rate: Option<u64>,
    /// The probability that a chunk is lost or resets the connection.
    pub loss: f64,
}

impl LinkFaults {
    /// Combines the faults of two sets. If both have a fault, the worse value counts.
    fn and(self, other: Self) -> Self {
        let rate = [self.rate, other.rate].into_iter().flatten().min();
        let (delay, loss) = (self.delay.max(other.delay), self.loss.max(other.loss));
        Self { cut: self.cut || other.cut, delay, rate, loss }
    }
}

/// The proxies between all nodes, on their own thread. They end when this value is dropped.
pub struct Network {
    proxies_at: BTreeMap<NodeId, SocketAddr>,
    /// The first members.
    places: Vec<NodeId>,
    /// The faults between two places. There are none within one place.
    directions: BTreeMap<Direction, watch::Sender<LinkFaults>>,
    /// The current faults, and when each of them ends.
    current: Vec<(Instant, Vec<Direction>, LinkFaults)>,
    chance: Arc<Mutex<Chance>>,
    runtime: Handle,
    /// The thread of the proxies ends when this is dropped.
    _running: oneshot::Sender<()>,
}

/// Decides which chunks are lost and which connections are reset, and counts them.
struct Chance {
    rng: ChaCha8Rng,
    lost: u64,
    resets: u64,
}

/// A proxy for one caller: the node to which it connects, and the faults in both directions.
#[derive(Clone)]
struct Proxy {
    target: SocketAddr,
    there: watch::Receiver<LinkFaults>,
    back: watch::Receiver<LinkFaults>,
    chance: Arc<Mutex<Chance>>,
}

impl Network {
    /// Starts the proxies between all of `members`, without faults.
    ///
    /// # Errors
    ///
    /// If there are no free ports, or the thread cannot be started.
    pub fn between(members: &BTreeMap<NodeId, SocketAddr>, seed: u64) -> anyhow::Result<Self> {
        let nodes: Vec<NodeId> = members.keys().copied().collect();
        let directions = directions(&nodes, |_, _| true).into_iter().chain(nodes.iter().map(|node| (*node, *node)));
        let directions: BTreeMap<_, _> = directions.map(|pair| (pair, watch::Sender::default())).collect();
        let chance = Arc::new(Mutex::new(Chance { rng: ChaCha8Rng::seed_from_u64(seed), lost: 0, resets: 0 }));
        let runtime = Builder::new_current_thread().enable_io().enable_time().build()?;
        let (handle, (running, stopped)) = (runtime.handle().clone(), oneshot::channel());
        thread::Builder::new().name("network".into()).spawn(move || drop(runtime.block_on(stopped)))?;
        let (proxies_at, current) = (BTreeMap::new(), Vec::new());
        let mut network =
            Self { proxies_at, places: nodes, directions, current, chance, runtime: handle, _running: running };
        members.keys().try_for_each(|node| network.add(*node, members))?;
        Ok(network)
    }

    /// Starts the proxy of `node`, which is one of `members`.
    ///
    /// # Errors
    ///
    /// If there is no free port.
    pub fn add(&mut self, node: NodeId, members: &BTreeMap<NodeId, SocketAddr>) -> anyhow::Result<()> {
        let listener = listen_beside(|address| members.values().any(|member| *member == address));
        let listener = listener.context("cannot find a free port for a proxy")?;
        listener.set_nonblocking(true)?;
        self.proxies_at.insert(node, listener.local_addr()?);
        let (target, to) = (members[&node], self.place(node));
        let faults = |direction| self.directions[&direction].subscribe();
        let proxy = |(there, back)| Proxy {
            target,
            there: faults(there),
            back: faults(back),
            chance: Arc::clone(&self.chance),
        };
        let peers = (0..NodeId::LIMIT).map(NodeId).map(|peer| (Some(peer), self.place(peer)));
        let callers = peers.chain([(None, to)]).map(|(caller, from)| (caller, proxy(((from, to), (to, from)))));
        let _runtime = self.runtime.enter();
        tokio::spawn(serve(TcpListener::from_std(listener)?, Arc::new(callers.collect())));
        Ok(())
    }

    /// The first member whose faults `node` has. With three first members, n4 and n7 have those of n1.
    pub fn place(&self, node: NodeId) -> NodeId {
        let shared = self.places[usize::from(node.0.saturating_sub(1)) % self.places.len()];
        if self.places.contains(&node) { node } else { shared }
    }

    /// The address at which other nodes reach `node`.
    pub fn address(&self, node: NodeId) -> SocketAddr {
        self.proxies_at[&node]
    }

    /// Adds faults in these directions. [`end`](Self::end) ends them when it is called at the time `until` or later.
    pub fn inject(&mut self, until: Instant, directions: Vec<Direction>, faults: LinkFaults) {
        self.current.push((until, directions, faults));
        self.update();
    }

    /// Ends all faults whose time is over.
    pub fn end(&mut self, now: Instant) {
        self.current.retain(|(until, ..)| now < *until);
        self.update();
    }

    /// Ends all faults.
    pub fn heal(&mut self) {
        self.current.clear();
        self.update();
    }

    /// The number of current faults.
    pub const fn faults(&self) -> usize {
        self.current.len()
    }

    /// How many times bytes were lost, and how many connections were reset.
    pub fn losses(&self) -> (u64, u64) {
        let chance = lock(&self.chance);
        (chance.lost, chance.resets)
    }

    fn update(&self) {
        for (direction, sender) in &self.directions {
            let here = self.current.iter().filter(|(_, directions, _)| directions.contains(direction));
            let faults = here.fold(LinkFaults::default(), |all, (.., faults)| all.and(*faults));
            sender.send_if_modified(|now| std::mem::replace(now, faults) != faults);
        }
    }
}

/// The directions between different nodes that `meant` accepts.
pub(super) fn directions(nodes: &[NodeId], meant: impl Fn(NodeId, NodeId) -> bool) -> Vec<Direction> {
    let all = nodes.iter().flat_map(|&from| nodes.iter().map(move |&to| (from, to)));
    all.filter(|&(from, to)| from != to && meant(from, to)).collect()
}

/// Listens at a free port that is not `taken`. While a node does not run, the system can offer its port as free. If the
/// proxy for this node listened there, it would connect to itself without end.
fn listen_beside(mut taken: impl FnMut(SocketAddr) -> bool) -> io::Result<std::net::TcpListener> {
    let mut refused = Vec::new(); // kept open, so that they are not offered again
    loop {
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        if !taken(listener.local_addr()?) {
            return Ok(listener);
        }
        refused.push(listener);
    }
}

/// Accepts the connections to one node. `proxies` has the faults for each peer, and for clients.
async fn serve(listener: TcpListener, proxies: Arc<BTreeMap<Option<NodeId>, Proxy>>) {
    loop {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(Duration::from_millis(10)).await; // too many files are open: try again later
            continue;
        };
        let proxies = Arc::clone(&proxies);
        tokio::spawn(async move {
            let mut hello = [0; 1024]; // a caller writes it at once
            let length = stream.peek(&mut hello).await.unwrap_or(0);
            if let Some(proxy) = caller(&hello[..length]).and_then(|caller| proxies.get(&caller)) {
                proxy.clone().carry(stream).await;
            }
        });
    }
}

/// Reads the sender of a hello: a node, or `Some(None)` for a client. `hello.rs` of `paxos-node` has the format.
fn caller(frame: &[u8]) -> Option<Option<NodeId>> {
    let (name, rest) = frame.get(FRAME_HEADER + 2..)?.split_first_chunk()?;
    match rest.get(usize::try_from(u64::from_le_bytes(*name)).ok()?..)?.get(1 + 32..)? {
        [0, 0, 0, 0, node, ..] => Some(Some(NodeId(*node))),
        [1 | 2, 0, 0, 0, ..] => Some(None),
        _ => None,
    }
}

impl Proxy {
    /// Carries one connection, until one side or a fault ends it.
    async fn carry(mut self, mut caller: TcpStream) {
        // A connection can open only if both directions work.
        if self.there.wait_for(|faults| !faults.cut).await.is_err()
            || self.back.wait_for(|faults| !faults.cut).await.is_err()
        {
            return;
        }
        let Ok(mut target) = TcpStream::connect(self.target).await else { return };
        let _ = (caller.set_nodelay(true), target.set_nodelay(true)); // an error only makes the connection slower
        let ((from_caller, to_caller), (from_target, to_target)) = (caller.split(), target.split());
        tokio::select! {
            _ = self.pump(self.there.clone(), from_caller, to_target) => {}
            _ = self.pump(self.back.clone(), from_target, to_caller) => {}
        }
    }

    /// Carries the bytes of a connection in one direction. Chunks on their way are in a queue, each with the time at
    /// which it arrives.
    async fn pump(
        &self,
        faults: watch::Receiver<LinkFaults>,
        mut from: ReadHalf<'_>,
        to: WriteHalf<'_>,
    ) -> io::Result<()> {
        let (sender, receiver) = mpsc::channel(ON_THE_WAY);
        let read = async {
            let mut buffer = vec![0; CHUNK];
            loop {
                let length = from.read(&mut buffer).await?;
                if length == 0 {
                    return Ok(());
                }
                let now = *faults.borrow();
                let (arrives, Some(arriving)) = lock(&self.chance).fate(now, length) else { continue };
                let ends = arriving < length;
                if sender.send((arrives, buffer[..arriving].to_vec(), ends)).await.is_err() {
                    return Ok(());
                }
                if ends {
                    std::future::pending::<()>().await; // `deliver` ends the connection after all earlier bytes
                }
            }
        };
        tokio::select! {
            ended = read => ended,
            ended = deliver(receiver, faults.clone(), to) => ended,
        }
    }
}

impl Chance {
    /// When a chunk arrives, and how many of its bytes. If some are missing, the connection is reset after them. `None`
    /// if the whole chunk is lost.
    fn fate(&mut self, faults: LinkFaults, length: usize) -> (Instant, Option<usize>) {
        let arriving = if !self.rng.random_bool(faults.loss) {
            Some(length)
        } else if self.rng.random() {
            self.lost += 1;
            None
        } else {
            self.resets += 1;
            Some(self.rng.random_range(0..length))
        };
        (Instant::now() + faults.delay.mul_f64(self.rng.random()), arriving)
    }
}

fn lock(chance: &Mutex<Chance>) -> MutexGuard<'_, Chance> {
    chance.lock().expect("no thread panics while it holds the lock")
}

/// Delivers the chunks in their order, each one not before its time. Waits while the direction is cut.
async fn deliver(
    mut queue: mpsc::Receiver<(Instant, Vec<u8>, bool)>,
    mut faults: watch::Receiver<LinkFaults>,
    mut to: WriteHalf<'_>,
) -> io::Result<()> {
    while let Some((arrives, bytes, ends)) = queue.recv().await {
        sleep_until(arrives.into()).await;
        if faults.wait_for(|faults| !faults.cut).await.is_err() {
            break;
        }
        let rate = faults.borrow().rate;
        if let Some(rate) = rate {
            sleep(Duration::from_secs_f64(bytes.len() as f64 / rate as f64)).await;
        }
        to.write_all(&bytes).await?;
        if ends {
            break;
        }
    }
    Ok(())
}

/// The maximum size of a chunk, in bytes.
const CHUNK: usize = 16 << 10;
/// The maximum number of chunks on their way.
const ON_THE_WAY: usize = 256;

#[cfg(test)]
mod tests {
    use std::{
        io::{ErrorKind, Read, Write},
        net::{TcpListener, TcpStream},
    };

    use super::*;

    const A: NodeId = NodeId(1);
    const B: NodeId = NodeId(2);

    /// A network, and a connection from n1 to n2 through it.
    fn connected() -> (Network, TcpStream, TcpStream) {
        let listeners = [A, B].map(|node| (node, TcpListener::bind("127.0.0.1:0").unwrap()));
        let members = listeners.iter().map(|(node, at)| (*node, at.local_addr().unwrap())).collect();
        let network = Network::between(&members, 1).unwrap();
        let mut caller = TcpStream::connect(network.address(B)).unwrap();
        let hello = [&[0; FRAME_HEADER + 2 + 8 + 1 + 32 + 4][..], &[3]].concat(); // n3 has the place of n1
        caller.write_all(&hello).unwrap();
        let (mut called, _) = listeners[1].1.accept().unwrap();
        for end in [&caller, &called] {
            end.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        }
        hears(&mut called, &hello);
        (network, caller, called)
    }

    fn hears(end: &mut TcpStream, expected: &[u8]) {
        let mut heard = vec![0; expected.len()];
        end.read_exact(&mut heard).unwrap();
        assert_eq!(heard, expected);
    }

    fn hears_nothing(end: &mut TcpStream) {
        end.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
        let kind = end.read(&mut [0]).unwrap_err().kind();
        assert!(matches!(kind, ErrorKind::WouldBlock | ErrorKind::TimedOut), "{kind:?}");
        end.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
    }

    #[test]
    fn no_proxy_takes_the_port_of_a_node_that_does_not_run_yet() {
        let mut offered = Vec::new();
        let listener = listen_beside(|address| {
            offered.push(address);
            offered.len() < 3
        });
        assert_eq!(listener.unwrap().local_addr().unwrap(), offered[2]);
        assert!(offered[0] != offered[1] && !offered[..2].contains(&offered[2]), "{offered:?}");
    }

    #[test]
    fn a_cut_direction_holds_its_bytes_and_the_opposite_one_works() {
        let (mut network, mut caller, mut called) = connected();
        network.inject(Instant::now(), vec![(A, B)], LinkFaults { cut: true, ..LinkFaults::default() });
        caller.write_all(b"there").unwrap();
        called.write_all(b"back").unwrap();
        hears(&mut caller, b"back");
        hears_nothing(&mut called);
        network.heal();
        hears(&mut called, b"there");
    }

    #[test]
    fn a_link_with_loss_changes_no_byte() {
        let (mut network, mut caller, mut called) = connected();
        network.inject(Instant::now(), vec![(A, B)], LinkFaults { loss: 0.5, ..LinkFaults::default() });
        let writing = thread::spawn(move || while caller.write_all(&[7; 1_000]).is_ok() {});
        let mut heard = Vec::new();
        let _ = called.read_to_end(&mut heard); // a reset counts as the end
        drop(called);
        writing.join().unwrap();
        assert!(heard.iter().all(|byte| *byte == 7));
        assert_eq!(network.losses().1, 1, "the connection was reset");
    }

    #[test]
    fn the_worse_fault_counts_until_it_ends() {
        let (mut network, mut caller, mut called) = connected();
        let first = Instant::now();
        let second = first + Duration::from_millis(1);
        let slow = LinkFaults { delay: Duration::from_millis(1), ..LinkFaults::default() };
        network.inject(first, vec![(B, A)], slow);
        network.inject(second, vec![(B, A)], LinkFaults { cut: true, rate: Some(1_000), ..LinkFaults::default() });
        assert!(network.directions[&(B, A)].borrow().cut);
        network.end(first);
        called.write_all(b"back").unwrap();
        hears_nothing(&mut caller);
        network.end(second);
        hears(&mut caller, b"back");
        assert_eq!(*network.directions[&(B, A)].borrow(), LinkFaults::default());
    }
}
