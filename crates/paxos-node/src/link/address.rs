//! The address of a node: an IP address, or a host name that is resolved again for each connection.
//!
//! A host name is kept as text, because its addresses can change. A container gets another address when it is started
//! again, and the name server can be down while a node starts. Lookups run on their own thread, because the functions
//! of the operating system block, often for longer than a caller can wait.

use std::{
    fmt, io, mem,
    net::{SocketAddr, ToSocketAddrs},
    str::FromStr,
    sync::{Arc, Mutex, mpsc},
    thread,
    time::{Duration, Instant},
};

use paxos_host::routes;
use tokio::{sync::oneshot, time::timeout_at};

use super::{error::ClientError, hosts};

/// The address of a node, as `HOST:PORT`. A host name is resolved again for each new connection, and its addresses are
/// tried in turn until one of them works. So if a node moves to another machine and keeps its name, other nodes and
/// clients find it again.
#[derive(Clone)]
pub struct Address {
    text: Arc<str>,
    /// The addresses of the last successful lookup. They are used when the name server does not answer.
    known: Arc<Mutex<Vec<SocketAddr>>>,
    /// The callers that wait for the running lookup. There is at most one lookup, because a name server that never
    /// answers would otherwise cost a thread for each attempt to connect.
    waiting: Arc<Mutex<Vec<Done>>>,
}

/// Takes the result of a lookup.
type Done = Box<dyn FnOnce(io::Result<Vec<SocketAddr>>) + Send>;

impl Address {
    /// For tools: the host name under which this program has [found](Self::resolve) `address`, or else the address
    /// itself.
    #[doc(hidden)]
    #[must_use]
    pub fn behind(address: SocketAddr) -> Self {
        Self {
            text: hosts::name_of(address).into(),
            known: Arc::new(Mutex::new(vec![address])),
            waiting: Arc::default(),
        }
    }

    /// For tools: calls `connect` with the addresses of a node that was found at `address`, until one call succeeds.
    /// These are `address` and those that the name [behind](Self::behind) it has now. A name server that is slow or
    /// down delays the caller only for a moment.
    ///
    /// # Errors
    ///
    /// The error of the first call, if none succeeds.
    #[doc(hidden)]
    pub fn follow<T, E>(
        address: SocketAddr,
        deadline: Instant,
        mut connect: impl FnMut(SocketAddr) -> Result<T, E>,
    ) -> Result<T, E> {
        let name = Self::behind(address);
        let mut all = name.resolve(deadline.min(Instant::now() + MOMENT)).unwrap_or_default();
        // A silent address takes all the time. So the old one comes first only if the name still has it.
        match all.iter().position(|it| *it == address) {
            Some(position) => all[..=position].rotate_right(1),
            None => all.push(address),
        }
        let first = connect(all[0]);
        first.or_else(|error| all[1..].iter().find_map(|address| connect(*address).ok()).ok_or(error))
    }

    /// Whether the host is `0.0.0.0` or `[::]`. A node can listen at such an address, but other machines cannot use it.
    #[must_use]
    pub fn is_unspecified(&self) -> bool {
        routes::Address::is_unspecified(self)
    }

    /// The port of the node.
    #[must_use]
    pub fn port(&self) -> u16 {
        port(&self.text).expect("every address has a port")
    }

    /// Resolves the host name. If the lookup fails or takes too long, the result is that of the last successful lookup.
    ///
    /// # Errors
    ///
    /// If this lookup fails or takes too long, and no earlier one was successful.
    pub fn resolve(&self, deadline: Instant) -> io::Result<Vec<SocketAddr>> {
        self.find(deadline).inspect(|found| hosts::note(&self.text, found))
    }

    fn find(&self, deadline: Instant) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = self.text.parse() {
            return Ok(vec![address]);
        }
        let (found, lookup) = mpsc::channel();
        self.look_up(Box::new(move |result| drop(found.send(result)))); // the caller may have stopped waiting
        let patience = self.patience(deadline).saturating_duration_since(Instant::now());
        self.or_known(lookup.recv_timeout(patience).unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())))
    }

    /// The same as [`resolve`](Self::resolve), for callers that must not block their thread.
    pub(crate) async fn resolved(&self, deadline: Instant) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = self.text.parse() {
            return Ok(vec![address]);
        }
        let (found, lookup) = oneshot::channel();
        self.look_up(Box::new(move |result| drop(found.send(result))));
        let lookup = timeout_at(self.patience(deadline).into(), lookup).await;
        self.or_known(lookup.ok().and_then(Result::ok).unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into())))
    }

    /// Calls `connect` with each address of the host until one call succeeds. Each call gets an equal share of the time
    /// that is left until `deadline`.
    ///
    /// # Errors
    ///
    /// If the name cannot be resolved, or no call succeeds.
    pub fn reach<T>(
        &self,
        deadline: Instant,
        mut connect: impl FnMut(SocketAddr, Instant) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let mut failed = None;
        for (address, until) in shares(self.resolve(deadline).map_err(ClientError::Unreachable)?, deadline) {
            match connect(address, until) {
                Ok(connected) => return Ok(connected),
                Err(error) => failed = Some(more_telling(failed, error)),
            }
        }
        Err(failed.expect("a host has at least one address"))
    }

    /// Calls `done` with the result of a lookup. Starts a lookup, unless one is already running. The result is stored
    /// even if it comes too late for the caller.
    fn look_up(&self, done: Done) {
        let mut callers = self.waiting.lock().expect("the lock is never poisoned");
        callers.push(done);
        if callers.len() > 1 {
            return;
        }
        let Self { text, known, waiting } = self.clone();
        let look_up = move || {
            let found = text.to_socket_addrs().map(Vec::from_iter).and_then(|found| match found.len() {
                0 => Err(io::Error::new(io::ErrorKind::NotFound, "the host has no address")),
                _ => Ok(found),
            });
            if let Ok(found) = &found {
                known.lock().expect("the lock is never poisoned").clone_from(found);
            }
            for done in mem::take(&mut *waiting.lock().expect("the lock is never poisoned")) {
                done(found.as_ref().map(Clone::clone).map_err(|error| io::Error::new(error.kind(), error.to_string())));
            }
        };
        if let Err(error) = thread::Builder::new().name("look up".into()).spawn(look_up)
            && let Some(done) = callers.pop()
        {
            done(Err(error));
        }
    }

    /// When to stop waiting for a lookup. If older addresses are known, half of the time is kept for trying them.
    fn patience(&self, deadline: Instant) -> Instant {
        let now = Instant::now();
        let left = deadline.saturating_duration_since(now);
        if self.known.lock().expect("the lock is never poisoned").is_empty() { deadline } else { now + left / 2 }
    }

    fn or_known(&self, found: io::Result<Vec<SocketAddr>>) -> io::Result<Vec<SocketAddr>> {
        found.or_else(|error| {
            let known = self.known.lock().expect("the lock is never poisoned").clone();
            let why = || io::Error::new(error.kind(), format!("cannot resolve the host name in {self}: {error}"));
            if known.is_empty() { Err(why()) } else { Ok(known) }
        })
    }
}

/// The addresses of a host, each with the time at which its attempt must end. All addresses get an equal share of the
/// time until `deadline`.
pub(crate) fn shares(addresses: Vec<SocketAddr>, deadline: Instant) -> impl Iterator<Item = (SocketAddr, Instant)> {
    let mut untried = u32::try_from(addresses.len()).expect("a host has few addresses");
    addresses.into_iter().map(move |address| {
        let now = Instant::now();
        let share = deadline.saturating_duration_since(now) / untried;
        untried -= 1;
        (address, now + share)
    })
}

/// Returns the more useful error, after the connections to two addresses of a host have failed. Often no program
/// listens at one of them, so any other error says more.
pub(crate) fn more_telling(before: Option<ClientError>, now: ClientError) -> ClientError {
    match (before, now) {
        (Some(before), ClientError::Unreachable(_)) => before,
        (_, now) => now,
    }
}

/// A lookup for a known name waits for half of this time.
const MOMENT: Duration = Duration::from_millis(200);

fn port(text: &str) -> Option<u16> {
    let (host, port) = text.rsplit_once(':')?;
    if host.is_empty() { None } else { port.parse().ok() }
}

impl routes::Address for Address {
    fn text(&self) -> &str {
        &self.text
    }
}

impl From<SocketAddr> for Address {
    fn from(address: SocketAddr) -> Self {
        Self { text: address.to_string().into(), known: Arc::default(), waiting: Arc::default() }
    }
}

/// Does not resolve the name, so a name server that is down is not an error.
impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        match port(text).filter(|_| !text.contains("://")) {
            Some(_) => Ok(Self { text: text.into(), known: Arc::default(), waiting: Arc::default() }),
            None => Err(format!("invalid address {text:?}: expected HOST:PORT")),
        }
    }
}

/// Compares the texts, and resolves no name.
impl PartialEq for Address {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Address {}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.text)
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.text, f)
    }
}

#[cfg(test)]
impl Address {
    /// An address with a host name that cannot be resolved now, but had the addresses `known` before.
    pub(crate) fn of_name(known: &[SocketAddr]) -> Self {
        let address: Self = "no..such..host:7001".parse().expect("it has a host and a port");
        address.moves_to(known);
        address
    }

    pub(crate) fn moves_to(&self, known: &[SocketAddr]) {
        *self.known.lock().expect("the lock is never poisoned") = known.to_vec();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn soon() -> Instant {
        Instant::now() + Duration::from_secs(20)
    }

    #[test]
    fn an_address_needs_a_host_and_a_port() {
        for right in ["127.0.0.1:7001", "[::1]:7001", " n1.example:7001", "no..such..host:7001"] {
            assert_eq!(right.parse::<Address>().unwrap().port(), 7001, "{right}");
        }
        for wrong in ["", "127.0.0.1", ":7001", "n1:", "n1:x", "n1:70000"] {
            assert!(wrong.parse::<Address>().unwrap_err().contains("expected HOST:PORT"), "{wrong}");
        }
    }

    #[test]
    fn the_last_known_addresses_are_used_while_a_name_cannot_be_resolved() {
        let address: Address = "no..such..host:7001".parse().unwrap();
        assert!(address.resolve(soon()).unwrap_err().to_string().contains("no..such..host:7001"));
        let before = vec![SocketAddr::from(([127, 0, 0, 1], 7001))];
        address.moves_to(&before);
        assert_eq!(address.resolve(soon()).unwrap(), before);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        assert_eq!(runtime.block_on(address.resolved(soon())).unwrap(), before);
    }

    #[test]
    fn a_tool_follows_the_name_under_which_it_has_found_a_node() {
        let [old, new, other] = [9, 1, 8].map(|host| SocketAddr::from(([127, 0, 0, host], 7009)));
        hosts::note("localhost:7009", &[old]);
        assert_eq!(Address::behind(old).to_string(), "localhost:7009");
        let tried = |address| {
            let mut tried = Vec::new();
            let refuse = |at| {
                tried.push(at);
                Err::<(), _>(at)
            };
            assert_eq!(Address::follow(address, soon(), refuse), Err(tried[0]));
            tried
        };
        // After a lookup that takes too long, only the old address is tried.
        assert!((0..200).any(|_| tried(old).contains(&new)));
        assert_eq!((tried(old).last(), tried(new)[0], tried(other)), (Some(&old), new, vec![other]));
        hosts::note("no..such..host:7009", &[other]);
        assert_eq!(tried(other), [other]);
    }

    #[test]
    fn a_name_server_that_never_answers_gets_one_request() {
        let known = [SocketAddr::from(([127, 0, 0, 1], 7001))];
        let address = Address::of_name(&known);
        address.waiting.lock().unwrap().push(Box::new(|_| {})); // as if a lookup were running
        for _ in 0..3 {
            assert_eq!(address.resolve(Instant::now() + Duration::from_millis(20)).unwrap(), known);
        }
        assert_eq!(address.waiting.lock().unwrap().len(), 1 + 3, "a second lookup would have answered them");
    }

    #[test]
    fn every_address_of_a_host_is_tried() {
        let (first, second) = (SocketAddr::from(([127, 0, 0, 1], 1)), SocketAddr::from(([127, 0, 0, 1], 2)));
        let address = Address::of_name(&[first, second]);
        let refused = || ClientError::Unreachable(io::ErrorKind::ConnectionRefused.into());
        let reached = address.reach(soon(), |at, until| if at == second { Ok(until) } else { Err(refused()) });
        assert!(Instant::now() < reached.unwrap());
        let wrong = |at| if at == first { ClientError::Refused("another cluster".into()) } else { refused() };
        let error = address.reach(soon(), |at, _| Err::<(), _>(wrong(at))).unwrap_err();
        assert!(matches!(error, ClientError::Refused(_)), "{error}");
    }
}
