//! A small HTTP server, for the metrics of a node and for the page of `paxos play`.
//!
//! The crate `httparse` parses the requests. Each connection has one request and its own thread, because browsers also
//! open connections without a request. The server waits only a few seconds for a client, and the number of connections
//! has a limit. So slow clients cannot use up the threads and the open files of a node.

use std::{
    collections::BTreeMap,
    io::{self, Read, Write as _},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use httparse::{EMPTY_HEADER, Header, Status};

/// A request of a client.
pub struct Request<'a> {
    /// The method, such as `GET`.
    pub method: String,
    /// The path, without the part after `?`.
    pub path: String,
    /// The headers. Their names have small letters.
    pub headers: BTreeMap<String, String>,
    /// The content. It is empty if the server reads none.
    pub body: Vec<u8>,
    /// A request of the fuzzer has none.
    connection: Option<&'a TcpStream>,
}

/// The answer to a request.
pub struct Response {
    /// The status code and its name, such as `200 OK`.
    pub status: &'static str,
    /// The type of the content, such as `text/plain`.
    pub kind: &'static str,
    /// Further headers. Each of them ends with `\r\n`.
    pub headers: &'static str,
    /// The content.
    pub body: String,
}

impl Request<'_> {
    /// Reads a request, with a content of up to `longest` bytes. If the request is refused, returns the status of the
    /// response.
    pub(crate) fn read(input: &mut impl Read, longest: usize) -> io::Result<Result<Self, &'static str>> {
        let mut bytes = Vec::new();
        let (mut request, end) = loop {
            let mut headers = [EMPTY_HEADER; HEADERS];
            let mut head = httparse::Request::new(&mut headers);
            match head.parse(&bytes) {
                Ok(Status::Complete(end)) => break (Self::new(&head), end),
                Ok(Status::Partial) if bytes.len() < LONGEST => {}
                Ok(Status::Partial) | Err(httparse::Error::TooManyHeaders) => {
                    return Ok(Err("431 Request Header Fields Too Large"));
                }
                Err(_) => return Ok(Err("400 Bad Request")),
            }
            read_more(input, &mut bytes)?;
        };
        if longest == 0 {
            return Ok(Ok(request));
        }
        let length = request.headers.get("content-length").map_or(Ok(0), |length| length.parse::<usize>());
        let whole = match length {
            // A server may insist on the length (RFC 9112, §6.3).
            _ if request.headers.contains_key("transfer-encoding") => return Ok(Err("411 Length Required")),
            Err(_) => return Ok(Err("400 Bad Request")),
            Ok(length) if longest < length => return Ok(Err("413 Content Too Large")),
            Ok(length) => end + length,
        };
        while bytes.len() < whole {
            read_more(input, &mut bytes)?;
        }
        request.body = bytes[end..whole].to_vec();
        Ok(Ok(request))
    }

    fn new(head: &httparse::Request<'_, '_>) -> Self {
        let value = |header: &Header<'_>| String::from_utf8_lossy(header.value).into_owned();
        let headers = head.headers.iter().map(|header| (header.name.to_lowercase(), value(header)));
        let mut headers: BTreeMap<_, _> = headers.collect();
        let mut target = head.path.unwrap_or_default();
        // A request can name the whole address, as in `GET http://host/path`. Then this host counts (RFC 9112, §3.2.2).
        if let Some((_, address)) = target.split_once("://").filter(|(scheme, _)| !scheme.contains(['/', '?'])) {
            let (host, path) = address.split_at(address.find(['/', '?']).unwrap_or(address.len()));
            headers.insert("host".into(), host.into());
            target = path;
        }
        let path = target.split('?').next().filter(|path| !path.is_empty()).unwrap_or("/").to_owned();
        let method = head.method.unwrap_or_default().to_owned();
        Self { method, path, headers, body: Vec::new(), connection: None }
    }

    /// Whether the client still waits for the answer.
    #[must_use]
    pub fn is_awaited(&self) -> bool {
        let Some(connection) = self.connection else { return false };
        let _ = connection.set_nonblocking(true);
        let is_closed = matches!(connection.peek(&mut [0]), Ok(0));
        let _ = connection.set_nonblocking(false);
        !is_closed
    }
}

impl Response {
    /// Creates a response with a plain text.
    #[must_use]
    pub fn text(status: &'static str, body: impl Into<String>) -> Self {
        Self { status, kind: "text/plain; charset=utf-8", headers: "", body: body.into() }
    }
}

/// A running server. It closes its port when it is dropped.
#[derive(Debug)]
pub struct Server {
    address: SocketAddr,
    ending: Arc<AtomicBool>,
    accepting: Option<JoinHandle<()>>,
}

impl Server {
    /// Answers each request that arrives at `listener` with the result of `answer`. The content of a request can have
    /// up to `longest` bytes. If this is 0, the server does not read it.
    ///
    /// # Errors
    ///
    /// If the address of the listener cannot be read, or if the thread cannot be started.
    pub fn start(
        listener: TcpListener,
        longest: usize,
        answer: impl Fn(&Request<'_>) -> Response + Send + Sync + 'static,
    ) -> io::Result<Self> {
        listener.set_nonblocking(false)?; // `accept` must wait for a connection
        let (address, ending) = (listener.local_addr()?, Arc::new(AtomicBool::new(false)));
        let ended = Arc::clone(&ending);
        let accept = move || {
            // Each open connection has a clone of `answer`, so the number of clones shows how many are open.
            let answer = Arc::new(answer);
            for connection in listener.incoming() {
                while !ended.load(Relaxed) && CONNECTIONS < Arc::strong_count(&answer) {
                    thread::sleep(PAUSE); // each connection ends soon
                }
                if ended.load(Relaxed) {
                    return;
                }
                let Ok(connection) = connection else {
                    thread::sleep(PAUSE); // most likely, no file descriptors are left
                    continue;
                };
                let answer = Arc::clone(&answer);
                // A client without an answer can ask again. If no thread can be started, the connection is closed.
                let serve = move || drop(serve(&connection, longest, &*answer));
                let _ = thread::Builder::new().name("http".into()).spawn(serve);
            }
        };
        let accepting = thread::Builder::new().name("http".into()).spawn(accept)?;
        Ok(Self { address, ending, accepting: Some(accepting) })
    }

    /// The address of this server.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.ending.store(true, Relaxed);
        // The thread waits for a connection, so open one. If that fails, the thread stays until the process ends.
        let woken = TcpStream::connect_timeout(&self.address, CLIENT_TIMEOUT).is_ok();
        if let (true, Some(accepting)) = (woken, self.accepting.take()) {
            let _ = accepting.join();
        }
    }
}

/// Answers the request of one connection.
fn serve(mut connection: &TcpStream, longest: usize, answer: &impl Fn(&Request<'_>) -> Response) -> io::Result<()> {
    let mut input = Input { connection, is_silent: true, deadline: Instant::now() + SILENCE };
    let (response, has_content) = match Request::read(&mut input, longest)? {
        Ok(request) => {
            let request = Request { connection: Some(connection), ..request };
            // An assertion in a node can fail, for example in a mutant.
            let response = catch_unwind(AssertUnwindSafe(|| answer(&request)));
            let failed =
                |_| Response::text("500 Internal Server Error", "The server failed while handling this request.\n");
            (response.unwrap_or_else(failed), request.method != "HEAD")
        }
        Err(refused) => (Response::text(refused, format!("{refused}\n")), true),
    };
    let Response { status, kind, headers, body } = response;
    let length = body.len();
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {length}\r\nConnection: close\r\n{headers}\r\n"
    );
    connection.set_write_timeout(Some(CLIENT_TIMEOUT))?;
    connection.write_all((head + if has_content { &body } else { "" }).as_bytes())?;
    connection.shutdown(Shutdown::Write)?;
    // If there were unread bytes when the connection is closed, the system would send a reset, and the client could
    // lose the answer (RFC 9112, §9.6).
    input.deadline = Instant::now() + PAUSE;
    while read_more(&mut input, &mut Vec::new()).is_ok() {}
    Ok(())
}

/// Waits for more bytes, and appends them to `bytes`.
fn read_more(input: &mut impl Read, bytes: &mut Vec<u8>) -> io::Result<()> {
    let mut buffer = [0; 16 << 10];
    match input.read(&mut buffer)? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        read => {
            bytes.extend_from_slice(&buffer[..read]);
            Ok(())
        }
    }
}

/// A connection that can be read until a deadline.
struct Input<'a> {
    connection: &'a TcpStream,
    is_silent: bool,
    deadline: Instant,
}

impl Read for Input<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        self.connection.set_read_timeout(Some(left))?;
        let read = self.connection.read(buffer)?;
        if self.is_silent {
            self.is_silent = false;
            self.deadline = Instant::now() + CLIENT_TIMEOUT;
        }
        Ok(read)
    }
}

/// Maximum number of connections at the same time. A node reserves enough open files for them: see `listen/places.rs`.
const CONNECTIONS: usize = 16;
/// Maximum number of headers.
const HEADERS: usize = 256;
/// The number of bytes after which a request is refused if its headers are still not complete. Proxies, and browsers
/// with many cookies, send long headers.
const LONGEST: usize = 64 << 10;
/// Time limit for a connection that sends nothing. It is short, because such connections are common, and take the
/// places of others.
const SILENCE: Duration = Duration::from_secs(2);
/// Time limit for the rest of a request, and for a client that does not read its answer.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for a place or a file descriptor, and for the client to close an answered connection.
const PAUSE: Duration = Duration::from_millis(100);

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// A server that answers with the parts of the request.
    fn echo() -> Server {
        let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        Server::start(listener, 10, |request| {
            assert!(request.path != "/fails", "on purpose");
            let Request { method, path, headers, body, .. } = request;
            let host = headers.get("host").map_or("", String::as_str);
            Response::text("200 OK", format!("{method} {path} {host} {}", String::from_utf8_lossy(body)))
        })
        .unwrap()
    }

    pub(crate) fn answer_of(server: &Server, request: &str) -> String {
        let mut stream = TcpStream::connect(server.address()).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer
    }

    #[test]
    fn requests_are_answered_or_refused() {
        let server = echo();
        let check = |request: &str, status: &str, body: &str| {
            let answer = answer_of(&server, request);
            let shown = &request[..request.len().min(100)];
            assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{shown}: {answer}");
            assert!(answer.ends_with(&format!("\r\n\r\n{body}")) || status != "200", "{shown}: {answer}");
        };
        check("GET /a?b=/c HTTP/1.1\r\nHost: one\r\n\r\n", "200", "GET /a one ");
        check("GET /a HTTP/1.0\r\n\r\n", "200", "GET /a  ");
        check("HEAD /a HTTP/1.1\r\n\r\n", "200", "");
        // Clients send the whole address to a proxy, and some proxies pass it on.
        check("GET http://two:80/a?b HTTP/1.1\r\nHost: one\r\n\r\n", "200", "GET /a two:80 ");
        check("GET HTTP://two HTTP/1.1\r\nHost: one\r\n\r\n", "200", "GET / two ");
        check("GET /a?to=http://two/b HTTP/1.1\r\nHost: one\r\n\r\n", "200", "GET /a one ");
        let cookies = |bytes| format!("GET /a HTTP/1.1\r\nHost: one\r\nCookie: {}\r\n\r\n", "x".repeat(bytes));
        check(&cookies(40_000), "200", "GET /a one ");
        check(&cookies(2 * LONGEST), "431", "");
        check(&format!("GET /a HTTP/1.1\r\n{}\r\n", "A: b\r\n".repeat(2 * HEADERS)), "431", "");
        check("POST /a HTTP/1.1\r\nContent-Length: 4\r\n\r\nblue", "200", "POST /a  blue");
        check("POST /a HTTP/1.1\r\nContent-Length: 11\r\n\r\nhello world", "413", "");
        check("POST /a HTTP/1.1\r\nContent-Length: four\r\n\r\nblue", "400", "");
        check("POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nblue\r\n0\r\n\r\n", "411", "");
        check("hello\r\n\r\n", "400", "");
        check("GET /fails HTTP/1.1\r\n\r\n", "500", "");
        let address = server.address();
        drop(server); // waits for the thread, so the test would hang here if the thread did not end
        assert!(TcpListener::bind(address).is_ok());
    }

    #[test]
    fn a_silent_connection_delays_no_other_and_is_closed() {
        let server = echo();
        let begin = Instant::now();
        let silent: Vec<_> = (1..CONNECTIONS).map(|_| TcpStream::connect(server.address()).unwrap()).collect();
        assert!(answer_of(&server, "GET /a HTTP/1.1\r\n\r\n").ends_with("GET /a  "));
        for mut stream in silent {
            // The server has not closed this connection yet, so it did not wait for its end.
            stream.set_nonblocking(true).unwrap();
            let is_open = stream.read(&mut [0]).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock);
            assert!(is_open || SILENCE <= begin.elapsed());
            stream.set_nonblocking(false).unwrap();
            stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
            assert_eq!(stream.read(&mut [0]).unwrap(), 0);
        }
    }

    #[test]
    fn an_answer_notices_that_its_client_has_gone() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let (left, has_left) = std::sync::mpsc::channel();
        let answer = move |request: &Request<'_>| {
            while request.is_awaited() {
                thread::sleep(Duration::from_millis(1));
            }
            left.send(()).unwrap();
            Response::text("200 OK", "")
        };
        let server = Server::start(listener, 0, answer).unwrap();
        let mut client = TcpStream::connect(server.address()).unwrap();
        client.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
        drop(client);
        has_left.recv_timeout(Duration::from_secs(20)).unwrap();
    }
}
