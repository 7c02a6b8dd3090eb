//! A blocking client that sends one request at a time and waits for the response until a deadline.
//!
//! To have many requests in flight at once, use a [`Connection`](crate::Connection).

mod pipelining;

use std::{
    io::{ErrorKind, Read, Write},
    marker::PhantomData,
    net::{Shutdown, SocketAddr, TcpStream},
    time::{Duration, Instant},
};

use paxos_process::NodeId;
use serde::{Serialize, de::DeserializeOwned};

use super::batch::Answer;
use crate::{
    ClientError, Fingerprint, Key,
    link::{
        Admission, BlockingStream, CallerHandshake, Challenge, Fields, Inbound, Outbound, Role, is_tls_error,
        remembered_host,
    },
};

/// A blocking connection to one node. `Q` is the request type and `O` is the response type.
pub struct Client<Q, O> {
    stream: BlockingStream,
    inbound: Inbound,
    outbound: Outbound,
    node: NodeId,
    fingerprint: Fingerprint,
    /// The ID for the next request. Responses carry the ID of their request.
    next_id: u64,
    /// Whether a write failed, so that a request may have been only partly sent. The rest must never be sent, because
    /// the caller has abandoned the request.
    is_broken: bool,
    marker: PhantomData<fn(Q) -> O>,
}

impl<Q: Serialize, O: DeserializeOwned> Client<Q, O> {
    /// Connects to the node of `cluster` at `address`. `key` is the cluster key, if there is one.
    ///
    /// # Errors
    ///
    /// Fails if the node is unreachable, rejects the connection or cannot prove that it holds the key, or if the
    /// handshake doesn't finish by `deadline`. In all these cases, no request has been sent.
    pub fn connect(
        address: SocketAddr,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        Self::connect_as(&Role::Client, address, cluster, key, deadline)
    }

    /// Connects as an *operator*, a tool that inspects the node. An operator may only send requests that
    /// [concern the node](crate::Answers::concerns_node), but it can connect even when the node accepts no more
    /// clients.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`connect`](Self::connect).
    pub fn operate(
        address: SocketAddr,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        Self::connect_as(&Role::Operator, address, cluster, key, deadline)
    }

    /// Connects in the given role. Falls back to plaintext if TLS fails and `key` allows that.
    fn connect_as(
        role: &Role,
        address: SocketAddr,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        // Look the name up only once, because another thread may resolve a different name to this address meanwhile.
        let host = remembered_host(address);
        let try_connect = |key| {
            let caller = CallerHandshake::new(cluster, key, role.clone(), Fields::default())?;
            let client = Self::open_and_handshake(&caller, address, &host, key, deadline)?;
            Key::check_binding(key, *role == Role::Operator, &client.fingerprint).map(|()| client)
        };

        let first_result = try_connect(key).map_err(ClientError::while_connecting);
        let Err(ClientError::Refused(reason)) = &first_result else { return first_result };
        let Some(plaintext_key) = Key::plaintext_fallback(key, reason) else { return first_result };
        match try_connect(Some(&plaintext_key)) {
            // If the node insists on TLS, the first failure is the one to report.
            Err(ClientError::Refused(second_reason)) if is_tls_error(&second_reason) => first_result,
            second_result => second_result,
        }
    }

    /// Opens a connection and performs the handshake. With TLS, the node's certificate must name `host`.
    fn open_and_handshake(
        caller: &CallerHandshake,
        address: SocketAddr,
        host: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        let stream = TcpStream::connect_timeout(&address, time_left(deadline)?).map_err(ClientError::Unreachable)?;
        stream.set_nodelay(true)?;
        let mut stream = BlockingStream::connect(stream, host, key, deadline)?;
        let mut inbound = Inbound::new();

        write_all(&mut stream, caller.hello_frame(), deadline)?;
        let reply = loop {
            if let Some(payload) = inbound.next_payload()? {
                break Challenge::decode(payload)?;
            }
            read_more(&mut stream, &mut inbound, deadline)?;
        };

        // If there is a key, the client must prove that it holds it, and the node then admits or rejects it.
        let outcome = caller.verify_reply(reply).map_err(ClientError::Refused)?;
        if let Some(proof) = &outcome.proof_frame {
            write_all(&mut stream, proof, deadline)?;
            read_value::<Admission>(&mut stream, &mut inbound, deadline)?.map_err(ClientError::Refused)?;
        }

        inbound.finish_handshake(outcome.incoming);
        let outbound = Outbound::new(outcome.outgoing);
        let fingerprint = outcome.fields.fingerprint();
        Ok(Self {
            stream,
            inbound,
            outbound,
            node: outcome.node,
            fingerprint,
            next_id: 0,
            is_broken: false,
            marker: PhantomData,
        })
    }

    /// Returns the ID of the node at the other end.
    #[must_use]
    pub const fn node(&self) -> NodeId {
        self.node
    }

    /// Returns the node's fingerprint, which distinguishes it from other nodes with the same ID and cluster name.
    #[must_use]
    pub const fn fingerprint(&self) -> &Fingerprint {
        &self.fingerprint
    }

    /// Sends a request and waits for the response.
    ///
    /// If the request cannot be sent completely by `deadline`, the connection is closed. Later requests then fail with
    /// [`ClientError::Unsent`], and you have to reconnect.
    ///
    /// # Errors
    ///
    /// Fails if the request cannot be sent or is rejected, if the connection closes, or if no response arrives by
    /// `deadline`. Use [`ClientError::is_unknown`] to find out whether the request may have been executed anyway, for
    /// example because only the response was lost.
    pub fn ask(&mut self, request: &Q, deadline: Instant) -> Result<O, ClientError> {
        let id = self.send(request, deadline)?;
        let mut next_heartbeat = Instant::now() + HEARTBEAT_INTERVAL;

        loop {
            let mut result = None;
            self.inbound.for_each_value(|response: Answer<O>, _| match response.into_result() {
                _ if result.is_some() => {} // the node may close the connection right after its response
                Ok((response_id, request_result)) if response_id == id => result = Some(request_result),
                Ok(_) => {} // a late response to an earlier request that has timed out
                Err(error) => result = Some(Err(error)),
            })?;
            if let Some(result) = result {
                return result;
            }

            self.read_with_heartbeats(&mut next_heartbeat, deadline)?;
        }
    }

    /// Waits for more bytes and sends heartbeats when they are due. Without heartbeats, the node would close the
    /// connection as idle while a response is still pending or in flight.
    fn read_with_heartbeats(&mut self, next_heartbeat: &mut Instant, deadline: Instant) -> Result<(), ClientError> {
        loop {
            if Instant::now() >= *next_heartbeat {
                time_left(deadline)?; // `flush` would close the connection if the deadline has passed
                self.outbound.push_frame(&[]); // an empty frame is a heartbeat
                self.flush(deadline)?;
                *next_heartbeat = Instant::now() + HEARTBEAT_INTERVAL;
            }

            match read_more(&mut self.stream, &mut self.inbound, deadline.min(*next_heartbeat)) {
                Err(ClientError::TimedOut) if Instant::now() < deadline => {} // only a heartbeat is due
                result => return result,
            }
        }
    }

    /// Sends a request and returns its ID.
    fn send(&mut self, request: &Q, deadline: Instant) -> Result<u64, ClientError> {
        if self.is_broken {
            let reason = "the connection was closed because an earlier request was only partly sent";
            return Err(ClientError::Unsent(reason.into()));
        }
        time_left(deadline)?; // fail early if the deadline has already passed

        let id = self.next_id;
        self.next_id += 1;
        self.outbound.push(&(id, request)).map_err(|error| ClientError::Unsent(error.to_string()))?;
        self.flush(deadline)?;
        Ok(id)
    }

    /// Writes all buffered frames, and closes the connection if that fails.
    fn flush(&mut self, deadline: Instant) -> Result<(), ClientError> {
        let length = self.outbound.unwritten().len();
        if let Err(error) = write_all(&mut self.stream, self.outbound.unwritten(), deadline) {
            self.is_broken = true;
            let _ = self.stream.socket.shutdown(Shutdown::Both); // it may be closed already
            return Err(error);
        }
        self.outbound.mark_written(length);
        Ok(())
    }
}

fn write_all(stream: &mut BlockingStream, bytes: &[u8], deadline: Instant) -> Result<(), ClientError> {
    stream.socket.set_write_timeout(Some(time_left(deadline)?))?;
    Ok(stream.write_all(bytes)?)
}

/// Reads the next frame and decodes it as a single value.
fn read_value<T: DeserializeOwned>(
    stream: &mut BlockingStream,
    inbound: &mut Inbound,
    deadline: Instant,
) -> Result<T, ClientError> {
    loop {
        if let Some(value) = inbound.decode_next_frame()? {
            return Ok(value);
        }
        read_more(stream, inbound, deadline)?;
    }
}

/// Reads from `stream` into `inbound` once. It may return without new data, so callers loop.
fn read_more(stream: &mut BlockingStream, inbound: &mut Inbound, deadline: Instant) -> Result<(), ClientError> {
    stream.socket.set_read_timeout(Some(time_left(deadline)?))?;
    match stream.read(inbound.read_buffer()) {
        // This happens when a suspended program resumes, for example after Ctrl-Z and `fg`. The caller retries.
        Err(error) if error.kind() == ErrorKind::Interrupted => Ok(()),
        result => Ok(inbound.mark_filled(result?)?),
    }
}

/// Returns the time left until `deadline`. Fails if there is none, because a socket doesn't accept a timeout of zero.
fn time_left(deadline: Instant) -> Result<Duration, ClientError> {
    let remaining = deadline.saturating_duration_since(Instant::now());
    if remaining.is_zero() { Err(ClientError::TimedOut) } else { Ok(remaining) }
}

/// The longest that the client goes without sending a frame.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;
    use crate::link::Authenticator;

    /// Returns a client that is past its handshake, and the node's end of the connection.
    pub(super) fn connected_pair() -> (Client<String, u8>, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let stream = BlockingStream::connect(stream, "", None, Instant::now()).unwrap();
        let (node, _) = listener.accept().unwrap();

        let inbound = Inbound::new();
        let outbound = Outbound::new(Authenticator::disabled());
        let marker = PhantomData;
        let client = Client {
            stream,
            inbound,
            outbound,
            node: NodeId(1),
            fingerprint: Fingerprint::default(),
            next_id: 0,
            is_broken: false,
            marker,
        };
        (client, node)
    }

    #[test]
    fn a_partly_sent_request_is_never_completed_after_its_deadline() {
        let (mut client, mut node) = connected_pair();

        // The node doesn't read, so the socket buffers fill up after a few requests.
        let request = "x".repeat(1_000_000);
        while !client.is_broken {
            let result = client.ask(&request, Instant::now() + Duration::from_millis(50));
            assert!(matches!(result, Err(ClientError::TimedOut)), "{result:?}");
        }

        let error = client.ask(&request, Instant::now() + Duration::from_secs(20)).unwrap_err();
        assert!(matches!(error, ClientError::Unsent(_)) && !error.is_unknown(), "{error}");

        let mut received = Vec::new();
        node.read_to_end(&mut received).unwrap();
        let mut all_requests = Outbound::new(Authenticator::disabled());
        for id in 0..client.next_id {
            all_requests.push(&(id, &request)).unwrap();
        }
        assert!(
            all_requests.unwritten().starts_with(&received),
            "{} bytes in {} requests",
            received.len(),
            client.next_id
        );
        assert!(received.len() < all_requests.unwritten().len(), "the last one was not written to its end");
    }
}
