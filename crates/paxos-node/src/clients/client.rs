//! A client that sends one request at a time, and waits for the answer until a deadline.
//!
//! It blocks the calling thread while it waits. For many requests at the same time, use a
//! [`Connection`](crate::Connection).

mod repeating;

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
        Admission, BlockingStream, CallerHandshake, Fields, Inbound, Outbound, Role, is_tls_error,
        is_version_rejection, remembered_host,
    },
};

/// A connection to one node. `Q` is the type of requests, and `O` the type of answers.
pub struct Client<Q, O> {
    stream: BlockingStream,
    inbound: Inbound,
    out: Outbound,
    node: NodeId,
    fingerprint: Fingerprint,
    next: u64,
    /// Whether a request was sent only in part. The rest must not follow, because the caller has given up the request.
    is_broken: bool,
    kinds: PhantomData<fn(Q) -> O>,
}

impl<Q: Serialize, O: DeserializeOwned> Client<Q, O> {
    /// Connects to the node of `cluster` at `address`. `key` is the key of the cluster, if it has one.
    ///
    /// # Errors
    ///
    /// If the node cannot be reached or refuses the connection, if it cannot prove that it has the key, or if the
    /// handshake is not finished by `deadline`. No request was sent then.
    pub fn connect(
        address: SocketAddr,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        Self::connect_as(&Role::Client, address, cluster, key, deadline)
    }

    /// Connects as an operator. An operator may only send requests that [concern the
    /// node](crate::Answers::concerns_node), and it can connect even if the node accepts no more clients.
    ///
    /// # Errors
    ///
    /// The same as for [`connect`](Self::connect).
    pub fn operate(
        address: SocketAddr,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        Self::connect_as(&Role::Operator, address, cluster, key, deadline)
    }

    fn connect_as(
        role: &Role,
        address: SocketAddr,
        cluster: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        let host = remembered_host(address); // while this call waits, another thread can find the address under another name
        let attempt = |key| {
            let call = |fields| {
                Self::call(&CallerHandshake::new(cluster, key, role.clone(), fields)?, address, &host, key, deadline)
            };
            let client = match call(Some(Fields::default())) {
                Err(ClientError::Refused(reason)) if is_version_rejection(&reason) => call(None),
                connected => connected,
            }?;
            Key::check_binding(key, *role == Role::Operator, &client.fingerprint).map(|()| client)
        };
        let first = attempt(key).map_err(ClientError::while_connecting);
        let Err(ClientError::Refused(reason)) = &first else { return first };
        let Some(plain) = Key::plaintext_fallback(key, reason) else { return first };
        match attempt(Some(&plain)) {
            Err(ClientError::Refused(second)) if is_tls_error(&second) => first,
            second => second,
        }
    }

    fn call(
        caller: &CallerHandshake,
        address: SocketAddr,
        host: &str,
        key: Option<&Key>,
        deadline: Instant,
    ) -> Result<Self, ClientError> {
        let stream = TcpStream::connect_timeout(&address, left(deadline)?).map_err(ClientError::Unreachable)?;
        stream.set_nodelay(true)?;
        let mut stream = BlockingStream::connect(stream, host, key, deadline)?;
        let mut inbound = Inbound::new();
        write(&mut stream, caller.hello_frame(), deadline)?;
        let greeting = loop {
            if let Some(answer) = inbound.next_payload()? {
                break caller.decode_reply(answer)?;
            }
            read(&mut stream, &mut inbound, deadline)?;
        };
        let reached = caller.verify_reply(greeting).map_err(ClientError::Refused)?;
        if let Some(proof) = &reached.proof_frame {
            write(&mut stream, proof, deadline)?;
            pull::<Admission>(&mut stream, &mut inbound, deadline)?.map_err(ClientError::Refused)?;
        }
        inbound.finish_handshake(reached.incoming);
        let (out, fingerprint) = (Outbound::new(reached.outgoing), Fields::fingerprint(reached.fields.as_ref()));
        Ok(Self {
            stream,
            inbound,
            out,
            node: reached.node,
            fingerprint,
            next: 0,
            is_broken: false,
            kinds: PhantomData,
        })
    }

    /// The node at the other end.
    #[must_use]
    pub const fn node(&self) -> NodeId {
        self.node
    }

    /// Tells the node from others with the same ID and the same name of the cluster.
    #[must_use]
    pub const fn fingerprint(&self) -> &Fingerprint {
        &self.fingerprint
    }

    /// Sends a request, and waits for the answer.
    ///
    /// If a request cannot be sent completely by `deadline`, the connection is closed. Later requests then fail with
    /// [`ClientError::Unsent`]: connect again.
    ///
    /// # Errors
    ///
    /// If the request cannot be sent or is refused, if the connection ends, or if there is no answer by `deadline`.
    /// [`ClientError::is_unknown`] returns whether the request may have been executed, for example because only its
    /// answer was lost.
    pub fn ask(&mut self, request: &Q, deadline: Instant) -> Result<O, ClientError> {
        let id = self.send(request, deadline)?;
        loop {
            let mut result = None;
            self.inbound.for_each_value(|answer: Answer<O>, _| match answer.result() {
                Ok((of, answer)) if of == id => result = Some(answer),
                Ok(_) => {} // the answer to an earlier request, whose deadline has passed
                Err(closing) => result = Some(Err(closing)),
            })?;
            if let Some(result) = result {
                return result;
            }
            read(&mut self.stream, &mut self.inbound, deadline)?;
        }
    }

    /// Sends a request, and returns its ID.
    fn send(&mut self, request: &Q, deadline: Instant) -> Result<u64, ClientError> {
        if self.is_broken {
            let why = "the connection was closed because an earlier request was only partly sent";
            return Err(ClientError::Unsent(why.into()));
        }
        left(deadline)?;
        let id = self.next;
        self.next += 1;
        self.out.push(&(id, request)).map_err(|error| ClientError::Unsent(error.to_string()))?;
        self.flush(deadline).map(|()| id)
    }

    fn flush(&mut self, deadline: Instant) -> Result<(), ClientError> {
        let length = self.out.unwritten().len();
        if let Err(error) = write(&mut self.stream, self.out.unwritten(), deadline) {
            self.is_broken = true;
            let _ = self.stream.socket.shutdown(Shutdown::Both); // it may be closed already
            return Err(error);
        }
        self.out.mark_written(length);
        Ok(())
    }
}

fn write(stream: &mut BlockingStream, bytes: &[u8], deadline: Instant) -> Result<(), ClientError> {
    stream.socket.set_write_timeout(Some(left(deadline)?))?;
    Ok(stream.write_all(bytes)?)
}

fn pull<T: DeserializeOwned>(
    stream: &mut BlockingStream,
    inbound: &mut Inbound,
    deadline: Instant,
) -> Result<T, ClientError> {
    loop {
        if let Some(value) = inbound.decode_next_frame()? {
            return Ok(value);
        }
        read(stream, inbound, deadline)?;
    }
}

fn read(stream: &mut BlockingStream, inbound: &mut Inbound, deadline: Instant) -> Result<(), ClientError> {
    stream.socket.set_read_timeout(Some(left(deadline)?))?;
    match stream.read(inbound.read_buffer()) {
        // This happens when a stopped process continues, for example after Ctrl-Z and `fg`. The caller reads again.
        Err(error) if error.kind() == ErrorKind::Interrupted => Ok(()),
        length => Ok(inbound.mark_filled(length?)?),
    }
}

/// The time until `deadline`. If none is left, this is an error, because a socket does not accept zero as a time limit.
fn left(deadline: Instant) -> Result<Duration, ClientError> {
    let left = deadline.saturating_duration_since(Instant::now());
    if left.is_zero() { Err(ClientError::TimedOut) } else { Ok(left) }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;
    use crate::link::Authenticator;

    /// A client after its handshake, and the end of the node.
    pub(super) fn connected() -> (Client<String, u8>, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let stream = BlockingStream::connect(stream, "", None, Instant::now()).unwrap();
        let (node, _) = listener.accept().unwrap();
        let (inbound, out, kinds) = (Inbound::new(), Outbound::new(Authenticator::disabled()), PhantomData);
        let client = Client {
            stream,
            inbound,
            out,
            node: NodeId(1),
            fingerprint: Fingerprint::default(),
            next: 0,
            is_broken: false,
            kinds,
        };
        (client, node)
    }

    #[test]
    fn a_client_never_sends_the_rest_of_a_request_after_its_deadline() {
        let (mut client, mut node) = connected();
        // The node reads nothing, so the buffers of the operating system are full after some requests.
        let request = "x".repeat(1_000_000);
        while !client.is_broken {
            let answer = client.ask(&request, Instant::now() + Duration::from_millis(50));
            assert!(matches!(answer, Err(ClientError::TimedOut)), "{answer:?}");
        }
        let again = client.ask(&request, Instant::now() + Duration::from_secs(20)).unwrap_err();
        assert!(matches!(again, ClientError::Unsent(_)) && !again.is_unknown(), "{again}");

        let mut received = Vec::new();
        node.read_to_end(&mut received).unwrap();
        let mut all = Outbound::new(Authenticator::disabled());
        (0..client.next).for_each(|id| all.push(&(id, &request)).unwrap());
        assert!(all.unwritten().starts_with(&received), "{} bytes in {} requests", received.len(), client.next);
        assert!(received.len() < all.unwritten().len(), "the last one was not written to its end");
    }
}
