//! A TCP relay in front of a node, which can delay or lose its traffic.

use std::{
    io::{Read, Write},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Condvar, Mutex, MutexGuard},
    thread,
    time::Duration,
};

/// An address whose connections lead to a node. It listens until this process ends. Clones control the same relay.
#[derive(Clone)]
pub struct Relay {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
    change: Arc<Condvar>,
}

#[derive(Default)]
struct State {
    /// The number of connections so far.
    accepted: usize,
    /// The number of forgotten connections. These are the oldest ones.
    forgotten: usize,
    is_cut: bool,
    time_per_byte: Duration,
    /// Answers with this text wait.
    mark: Option<&'static str>,
    has_held: bool,
}

impl Relay {
    /// Starts a relay that passes everything on.
    #[must_use]
    pub fn to(node: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let relay = Self { address: listener.local_addr().unwrap(), state: Arc::default(), change: Arc::default() };
        let clone = relay.clone();
        thread::spawn(move || {
            listener.incoming().map_while(Result::ok).for_each(|caller| clone.connect(&caller, node));
        });
        relay
    }

    /// The address for callers.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// The number of connections so far.
    #[must_use]
    pub fn accepted(&self) -> usize {
        self.state().accepted
    }

    /// The open connections carry nothing more, and neither end gets an error. New connections work.
    pub fn forget_all(&self) {
        let mut state = self.state();
        state.forgotten = state.accepted;
    }

    /// The same as [`forget_all`](Self::forget_all), but new connections wait.
    pub fn cut(&self) {
        self.state().is_cut = true;
        self.forget_all();
    }

    /// Limits each direction of each connection.
    pub fn throttle(&self, bytes_per_second: u32) {
        self.state().time_per_byte = Duration::from_secs(1) / bytes_per_second;
    }

    /// When one read from the node contains `mark`, these bytes wait, and the relay reads no further on this
    /// connection. The empty mark holds all answers.
    pub fn hold_answers_with(&self, mark: &'static str) {
        self.state().mark = Some(mark);
    }

    /// Whether an answer has had to wait.
    #[must_use]
    pub fn has_held(&self) -> bool {
        self.state().has_held
    }

    /// Ends a cut and a limit, and passes the held answers on. Forgotten connections stay forgotten.
    pub fn heal(&self) {
        let mut state = self.state();
        *state = State { is_cut: false, time_per_byte: Duration::ZERO, mark: None, ..*state };
        self.change.notify_all();
    }

    fn connect(&self, caller: &TcpStream, node: SocketAddr) {
        let mut state = self.change.wait_while(self.state(), |state| state.is_cut).unwrap();
        let number = state.accepted;
        state.accepted += 1;
        drop(state);
        let Ok(node) = TcpStream::connect(node) else { return };
        for (from, to, is_answer) in [(caller, &node, false), (&node, caller, true)] {
            let [from, to] = [from, to].map(|end| end.try_clone().unwrap());
            let relay = self.clone();
            thread::spawn(move || relay.forward(from, to, number, is_answer));
        }
    }

    fn forward(&self, mut from: TcpStream, mut to: TcpStream, number: usize, is_answer: bool) {
        let is_forgotten = || number < self.state().forgotten;
        let mut buffer = [0; 8_192];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            if is_answer {
                self.hold(&buffer[..length]);
            }
            if !is_forgotten() && to.write_all(&buffer[..length]).is_err() {
                break;
            }
            let pause = self.state().time_per_byte * length as u32;
            thread::sleep(pause);
        }
        if !is_forgotten() {
            let _ = to.shutdown(Shutdown::Both); // the connection may already be closed
        }
    }

    fn hold(&self, answer: &[u8]) {
        let mut state = self.state();
        while state.mark.is_some_and(|mark| String::from_utf8_lossy(answer).contains(mark)) {
            state.has_held = true;
            state = self.change.wait(state).unwrap();
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}
