//! A TCP proxy that sits in front of a node and can delay or drop its traffic.

use std::{
    io::{Read, Write},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Condvar, Mutex, MutexGuard},
    thread,
    time::Duration,
};

/// A TCP proxy that forwards connections to a node and injects network faults.
///
/// It keeps listening until this process exits. Clones control the same relay.
#[derive(Clone)]
pub struct Relay {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
    /// Wakes the threads that are waiting for [`heal`](Self::heal).
    healed: Arc<Condvar>,
}

/// The relay's connection count and its current faults.
#[derive(Default)]
struct State {
    /// The number of connections accepted so far. Connections are numbered from 0 in this order.
    accepted_count: usize,
    /// Connections with a lower number than this are *forgotten*: the relay silently discards their traffic.
    forgotten_below: usize,
    /// Whether new connections have to wait until the relay is healed.
    is_partitioned: bool,
    /// The delay that limits the bandwidth, or zero for no limit.
    time_per_byte: Duration,
    /// Responses that contain this text are held back.
    hold_marker: Option<&'static str>,
    /// Whether any response has been held back.
    has_held: bool,
}

impl Relay {
    /// Starts a relay that forwards all traffic to `node`, initially without faults.
    #[must_use]
    pub fn to(node: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let relay = Self { address: listener.local_addr().unwrap(), state: Arc::default(), healed: Arc::default() };

        let listening_relay = relay.clone();
        thread::spawn(move || {
            for client in listener.incoming().map_while(Result::ok) {
                listening_relay.connect(&client, node);
            }
        });

        relay
    }

    /// The address that clients should connect to.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// The number of connections accepted so far.
    #[must_use]
    pub fn accepted(&self) -> usize {
        self.state().accepted_count
    }

    /// Silently drops all further traffic on the open connections, so that neither end sees an error. New connections
    /// still work.
    pub fn forget_all(&self) {
        let mut state = self.state();
        state.forgotten_below = state.accepted_count;
    }

    /// Simulates a network partition. This is like [`forget_all`](Self::forget_all), but new connections also stall
    /// until [`heal`](Self::heal) is called.
    pub fn cut(&self) {
        self.state().is_partitioned = true;
        self.forget_all();
    }

    /// Limits the bandwidth of each connection, separately for each direction.
    pub fn throttle(&self, bytes_per_second: u32) {
        self.state().time_per_byte = Duration::from_secs(1) / bytes_per_second;
    }

    /// Holds back responses that contain `marker` until [`heal`](Self::heal) is called.
    ///
    /// The marker must arrive within a single read from the node. The relay then stops reading from the node on that
    /// connection. An empty marker holds back all responses.
    pub fn hold_answers_with(&self, marker: &'static str) {
        self.state().hold_marker = Some(marker);
    }

    /// Whether the relay has ever held back a response.
    #[must_use]
    pub fn has_held(&self) -> bool {
        self.state().has_held
    }

    /// Ends any partition, removes the bandwidth limit and releases the held responses. Connections that were dropped
    /// by [`forget_all`](Self::forget_all) or [`cut`](Self::cut) stay dead.
    pub fn heal(&self) {
        let mut state = self.state();
        *state = State { is_partitioned: false, time_per_byte: Duration::ZERO, hold_marker: None, ..*state };
        self.healed.notify_all();
    }

    /// Connects a new client to the node, and starts one forwarding thread for each direction.
    fn connect(&self, client: &TcpStream, node_address: SocketAddr) {
        let mut state = self.healed.wait_while(self.state(), |state| state.is_partitioned).unwrap();
        let connection_number = state.accepted_count;
        state.accepted_count += 1;
        drop(state);

        let Ok(node_stream) = TcpStream::connect(node_address) else { return };
        for (source, destination, is_response) in [(client, &node_stream, false), (&node_stream, client, true)] {
            let [source, destination] = [source, destination].map(|stream| stream.try_clone().unwrap());
            let relay = self.clone();
            thread::spawn(move || relay.forward(source, destination, connection_number, is_response));
        }
    }

    /// Copies one direction of a connection until it is closed, applying the current faults. `is_response` is true for
    /// the direction from the node to the client.
    fn forward(&self, mut source: TcpStream, mut destination: TcpStream, connection_number: usize, is_response: bool) {
        let is_forgotten = || connection_number < self.state().forgotten_below;

        let mut buffer = [0; 8_192];
        while let Ok(length @ 1..) = source.read(&mut buffer) {
            if is_response {
                self.hold_if_marked(&buffer[..length]);
            }
            if !is_forgotten() && destination.write_all(&buffer[..length]).is_err() {
                break;
            }

            let delay = self.state().time_per_byte * length as u32;
            thread::sleep(delay);
        }

        if !is_forgotten() {
            let _ = destination.shutdown(Shutdown::Both); // the connection may already be closed
        }
    }

    /// Blocks for as long as `response` contains the marker set by [`hold_answers_with`](Self::hold_answers_with).
    fn hold_if_marked(&self, response: &[u8]) {
        let mut state = self.state();
        while state.hold_marker.is_some_and(|marker| String::from_utf8_lossy(response).contains(marker)) {
            state.has_held = true;
            state = self.healed.wait(state).unwrap();
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}
