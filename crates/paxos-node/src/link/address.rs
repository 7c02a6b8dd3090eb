//! Node addresses, which are either IP addresses or host names that are resolved again for every connection.
//!
//! A host name is stored as text because its IP addresses can change: a container gets a new address when it restarts.
//! The name server may also be down while a node is starting. Lookups run on a separate thread because the operating
//! system's resolver blocks, often for longer than the caller can wait.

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

/// The address of a node, in the form `HOST:PORT`.
///
/// A host name is resolved again for every new connection, and its IP addresses are tried in turn until one works. This
/// lets peers and clients find a node that has moved to another machine under the same name.
#[derive(Clone)]
pub struct Address {
    text: Arc<str>,
    /// The result of the last successful lookup, which is used if the name server doesn't respond.
    cached: Arc<Mutex<Vec<SocketAddr>>>,
    /// Callbacks waiting for the lookup in progress. Only one lookup runs at a time, because an unresponsive name
    /// server would otherwise tie up a thread for every connection attempt.
    waiters: Arc<Mutex<Vec<LookupCallback>>>,
}

/// Receives the result of a lookup.
type LookupCallback = Box<dyn FnOnce(io::Result<Vec<SocketAddr>>) + Send>;

impl Address {
    /// Finds the host name behind an IP address. Returns the name that this program [resolved](Self::resolve) to
    /// `address`, or `address` itself if there is none. Intended for tools.
    #[doc(hidden)]
    #[must_use]
    pub fn behind(address: SocketAddr) -> Self {
        Self {
            text: hosts::remembered_name(address).into(),
            cached: Arc::new(Mutex::new(vec![address])),
            waiters: Arc::default(),
        }
    }

    /// Connects to a node that was last seen at `address` but may have moved. Intended for tools.
    ///
    /// Calls `connect` with each candidate address until a call succeeds. The candidates are `address` and the current
    /// addresses of the host name [behind](Self::behind) it. A slow or unreachable name server causes only a short
    /// delay.
    ///
    /// # Errors
    ///
    /// Returns the first call's error if all calls fail.
    #[doc(hidden)]
    pub fn follow<T, E>(
        address: SocketAddr,
        deadline: Instant,
        mut connect: impl FnMut(SocketAddr) -> Result<T, E>,
    ) -> Result<T, E> {
        let host_name = Self::behind(address);
        let mut candidates =
            host_name.resolve(deadline.min(Instant::now() + FOLLOW_LOOKUP_TIMEOUT)).unwrap_or_default();

        // An unresponsive address would use up all the time, so try the old address first only if the name still
        // resolves to it.
        match candidates.iter().position(|candidate| *candidate == address) {
            // Move the old address to the front, keeping the order of the others.
            Some(position) => candidates[..=position].rotate_right(1),
            None => candidates.push(address),
        }

        let first_result = connect(candidates[0]);
        first_result.or_else(|error| candidates[1..].iter().find_map(|address| connect(*address).ok()).ok_or(error))
    }

    /// Whether the host is `0.0.0.0` or `[::]`. A node can listen on such an address, but other machines can't connect
    /// to it.
    #[must_use]
    pub fn is_unspecified(&self) -> bool {
        routes::Address::is_unspecified(self)
    }

    /// Returns the port number.
    #[must_use]
    pub fn port(&self) -> u16 {
        parse_port(&self.text).expect("every address has a port")
    }

    /// Resolves the host name. If the lookup fails or times out, this returns the result of the last successful lookup.
    ///
    /// # Errors
    ///
    /// Fails if the lookup fails or times out and no earlier lookup has succeeded.
    pub fn resolve(&self, deadline: Instant) -> io::Result<Vec<SocketAddr>> {
        self.resolve_blocking(deadline).inspect(|addresses| hosts::remember(&self.text, addresses))
    }

    /// Like [`resolve`](Self::resolve), but doesn't record the name in [`hosts`].
    fn resolve_blocking(&self, deadline: Instant) -> io::Result<Vec<SocketAddr>> {
        // An IP address needs no lookup.
        if let Ok(address) = self.text.parse() {
            return Ok(vec![address]);
        }

        let (sender, receiver) = mpsc::channel();
        self.start_lookup(Box::new(move |result| drop(sender.send(result)))); // the caller may have stopped waiting
        let timeout = self.lookup_deadline(deadline).saturating_duration_since(Instant::now());
        self.or_cached(receiver.recv_timeout(timeout).unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())))
    }

    /// Like [`resolve`](Self::resolve), but doesn't block the thread or record the name in [`hosts`].
    pub(crate) async fn resolve_async(&self, deadline: Instant) -> io::Result<Vec<SocketAddr>> {
        if let Ok(address) = self.text.parse() {
            return Ok(vec![address]);
        }

        let (sender, receiver) = oneshot::channel();
        self.start_lookup(Box::new(move |result| drop(sender.send(result))));
        let lookup_result = match timeout_at(self.lookup_deadline(deadline).into(), receiver).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) | Err(_) => Err(io::ErrorKind::TimedOut.into()),
        };
        self.or_cached(lookup_result)
    }

    /// Connects to the node by calling `connect` with each of the host's addresses until a call succeeds. Each call
    /// gets an equal share of the time remaining until `deadline`.
    ///
    /// # Errors
    ///
    /// Fails if the name can't be resolved or if all calls fail.
    pub fn reach<T>(
        &self,
        deadline: Instant,
        mut connect: impl FnMut(SocketAddr, Instant) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        let addresses = self.resolve(deadline).map_err(ClientError::Unreachable)?;

        let mut best_error = None;
        for (address, attempt_deadline) in with_deadlines(addresses, deadline) {
            match connect(address, attempt_deadline) {
                Ok(connection) => return Ok(connection),
                Err(error) => best_error = Some(more_useful_error(best_error, error)),
            }
        }
        Err(best_error.expect("a host has at least one address"))
    }

    /// Starts a lookup unless one is already in progress, and calls `callback` with the result. The result is cached
    /// even if it arrives too late for the caller.
    fn start_lookup(&self, callback: LookupCallback) {
        let mut pending_callbacks = self.waiters.lock().expect("the lock is never poisoned");
        pending_callbacks.push(callback);
        if pending_callbacks.len() > 1 {
            return; // the lookup in progress will call this callback too
        }

        let Self { text, cached, waiters } = self.clone();
        let run_lookup = move || {
            let result = text.to_socket_addrs().map(Vec::from_iter).and_then(|addresses| match addresses.len() {
                0 => Err(io::Error::new(io::ErrorKind::NotFound, "the host has no address")),
                _ => Ok(addresses),
            });
            if let Ok(addresses) = &result {
                cached.lock().expect("the lock is never poisoned").clone_from(addresses);
            }

            for callback in mem::take(&mut *waiters.lock().expect("the lock is never poisoned")) {
                let copy_error = |error: &io::Error| io::Error::new(error.kind(), error.to_string());
                callback(result.as_ref().map(Clone::clone).map_err(copy_error));
            }
        };

        // If the thread can't be spawned, report the error to the only waiter, which is the one that was just added.
        if let Err(error) = thread::Builder::new().name("look up".into()).spawn(run_lookup)
            && let Some(callback) = pending_callbacks.pop()
        {
            callback(Err(error));
        }
    }

    /// Returns when to stop waiting for a lookup. If there are cached addresses, half of the time is reserved for
    /// trying them.
    fn lookup_deadline(&self, deadline: Instant) -> Instant {
        let now = Instant::now();
        let remaining = deadline.saturating_duration_since(now);
        let is_cache_empty = self.cached.lock().expect("the lock is never poisoned").is_empty();
        if is_cache_empty { deadline } else { now + remaining / 2 }
    }

    /// Falls back to the cached addresses, if there are any, after a failed lookup.
    fn or_cached(&self, result: io::Result<Vec<SocketAddr>>) -> io::Result<Vec<SocketAddr>> {
        result.or_else(|error| {
            let cached = self.cached.lock().expect("the lock is never poisoned").clone();
            let resolve_error =
                || io::Error::new(error.kind(), format!("cannot resolve the host name in {self}: {error}"));
            if cached.is_empty() { Err(resolve_error()) } else { Ok(cached) }
        })
    }
}

/// Pairs each of a host's addresses with a deadline for connecting to it, giving each an equal share of the time
/// remaining until `deadline`.
pub(crate) fn with_deadlines(
    addresses: Vec<SocketAddr>,
    deadline: Instant,
) -> impl Iterator<Item = (SocketAddr, Instant)> {
    let mut untried_count = u32::try_from(addresses.len()).expect("a host has few addresses");
    addresses.into_iter().map(move |address| {
        let now = Instant::now();
        let share = deadline.saturating_duration_since(now) / untried_count;
        untried_count -= 1;
        (address, now + share)
    })
}

/// Picks the more informative error after connections to two of a host's addresses have failed. It is common for
/// nothing to be listening on one of the addresses, so any other error takes priority.
pub(crate) fn more_useful_error(previous: Option<ClientError>, latest: ClientError) -> ClientError {
    match (previous, latest) {
        (Some(previous), ClientError::Unreachable(_)) => previous,
        (_, latest) => latest,
    }
}

/// The timeout for resolving a name in [`Address::follow`]. Only half of it is spent waiting, because there is always a
/// cached address.
const FOLLOW_LOOKUP_TIMEOUT: Duration = Duration::from_millis(200);

/// Returns the port in `HOST:PORT`, or `None` if the host is empty or the port is missing or invalid.
fn parse_port(text: &str) -> Option<u16> {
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
        Self { text: address.to_string().into(), cached: Arc::default(), waiters: Arc::default() }
    }
}

/// Parsing doesn't resolve the name, so it succeeds even if the name server is down.
impl FromStr for Address {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if parse_port(text).is_none() || text.contains("://") {
            return Err(format!("invalid address {text:?}: expected HOST:PORT"));
        }
        Ok(Self { text: text.into(), cached: Arc::default(), waiters: Arc::default() })
    }
}

/// Compares addresses as text, without resolving them.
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
    /// Creates an address whose host name can't be resolved now, but previously resolved to `cached`.
    pub(crate) fn unresolvable(cached: &[SocketAddr]) -> Self {
        let address: Self = "no..such..host:7001".parse().expect("it has a host and a port");
        address.set_cached(cached);
        address
    }

    /// Makes it look as if the last lookup had returned `addresses`.
    pub(crate) fn set_cached(&self, addresses: &[SocketAddr]) {
        *self.cached.lock().expect("the lock is never poisoned") = addresses.to_vec();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn generous_deadline() -> Instant {
        Instant::now() + Duration::from_secs(20)
    }

    #[test]
    fn an_address_needs_a_host_and_a_port() {
        for valid in ["127.0.0.1:7001", "[::1]:7001", " n1.example:7001", "no..such..host:7001"] {
            assert_eq!(valid.parse::<Address>().unwrap().port(), 7001, "{valid}");
        }
        for invalid in ["", "127.0.0.1", ":7001", "n1:", "n1:x", "n1:70000"] {
            assert!(invalid.parse::<Address>().unwrap_err().contains("expected HOST:PORT"), "{invalid}");
        }
    }

    #[test]
    fn cached_addresses_are_used_while_a_name_cannot_be_resolved() {
        let address: Address = "no..such..host:7001".parse().unwrap();
        assert!(address.resolve(generous_deadline()).unwrap_err().to_string().contains("no..such..host:7001"));

        let cached = vec![SocketAddr::from(([127, 0, 0, 1], 7001))];
        address.set_cached(&cached);
        assert_eq!(address.resolve(generous_deadline()).unwrap(), cached);

        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        assert_eq!(runtime.block_on(address.resolve_async(generous_deadline())).unwrap(), cached);
    }

    #[test]
    fn follow_tries_the_current_addresses_of_a_remembered_name() {
        let [old, new, unrelated] = [9, 1, 8].map(|host| SocketAddr::from(([127, 0, 0, host], 7009)));
        hosts::remember("localhost:7009", &[old]);
        assert_eq!(Address::behind(old).to_string(), "localhost:7009");

        let attempts_for = |address| {
            let mut attempts = Vec::new();
            let always_fail = |candidate| {
                attempts.push(candidate);
                Err::<(), _>(candidate)
            };
            assert_eq!(Address::follow(address, generous_deadline(), always_fail), Err(attempts[0]));
            attempts
        };

        // If a lookup times out, only the old address is tried, so allow several tries.
        assert!((0..200).any(|_| attempts_for(old).contains(&new)));
        assert_eq!(attempts_for(old).last(), Some(&old));
        assert_eq!(attempts_for(new)[0], new);
        assert_eq!(attempts_for(unrelated), vec![unrelated]);

        hosts::remember("no..such..host:7009", &[unrelated]);
        assert_eq!(attempts_for(unrelated), [unrelated]);
    }

    #[test]
    fn an_unresponsive_name_server_gets_only_one_request() {
        let cached = [SocketAddr::from(([127, 0, 0, 1], 7001))];
        let address = Address::unresolvable(&cached);
        address.waiters.lock().unwrap().push(Box::new(|_| {})); // as if a lookup were running

        for _ in 0..3 {
            assert_eq!(address.resolve(Instant::now() + Duration::from_millis(20)).unwrap(), cached);
        }
        assert_eq!(address.waiters.lock().unwrap().len(), 1 + 3, "a second lookup would have answered them");
    }

    #[test]
    fn every_address_of_a_host_is_tried() {
        let first = SocketAddr::from(([127, 0, 0, 1], 1));
        let second = SocketAddr::from(([127, 0, 0, 1], 2));
        let address = Address::unresolvable(&[first, second]);
        let unreachable = || ClientError::Unreachable(io::ErrorKind::ConnectionRefused.into());

        let attempt_deadline =
            address.reach(
                generous_deadline(),
                |candidate, deadline| if candidate == second { Ok(deadline) } else { Err(unreachable()) },
            );
        assert!(attempt_deadline.unwrap() > Instant::now());

        let error_for =
            |candidate| if candidate == first { ClientError::Refused("another cluster".into()) } else { unreachable() };
        let error = address.reach(generous_deadline(), |candidate, _| Err::<(), _>(error_for(candidate))).unwrap_err();
        assert!(matches!(error, ClientError::Refused(_)), "{error}");
    }
}
