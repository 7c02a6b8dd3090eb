//! A small HTTP server that serves a node's metrics and the web page of the `paxos play` command.
//!
//! Requests are parsed by the `httparse` crate. Each connection carries one request and gets its own thread, because
//! browsers also open connections on which they send nothing. The server waits only a few seconds for a client and
//! limits the number of connections, so that slow clients cannot exhaust a node's threads or file descriptors.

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

/// An HTTP request.
pub struct Request<'a> {
    /// The method, such as `GET`.
    pub method: String,
    /// The path, without the query string.
    pub path: String,
    /// The headers, with their names in lower case.
    pub headers: BTreeMap<String, String>,
    /// The body, which is empty if the server doesn't read bodies.
    pub body: Vec<u8>,
    /// The client's connection, or `None` if the request comes from the fuzzer.
    connection: Option<&'a TcpStream>,
}

/// An HTTP response.
pub struct Response {
    /// The status code and reason phrase, such as `200 OK`.
    pub status: &'static str,
    /// The content type, such as `text/plain`.
    pub kind: &'static str,
    /// Additional headers, each terminated by `\r\n`.
    pub headers: &'static str,
    /// The body.
    pub body: String,
}

impl Request<'_> {
    /// Reads a request whose body has at most `max_body_bytes` bytes. If that limit is 0, the body is not read. The
    /// inner error is the status with which to reject the request.
    pub(crate) fn read(input: &mut impl Read, max_body_bytes: usize) -> io::Result<Result<Self, &'static str>> {
        // Read until the request line and the headers are complete.
        let mut bytes = Vec::new();
        let (mut request, body_start) = loop {
            let mut headers = [EMPTY_HEADER; MAX_HEADERS];
            let mut head = httparse::Request::new(&mut headers);
            match head.parse(&bytes) {
                Ok(Status::Complete(body_start)) => break (Self::from_head(&head), body_start),
                Ok(Status::Partial) if bytes.len() < MAX_HEADER_BYTES => {}
                Ok(Status::Partial) | Err(httparse::Error::TooManyHeaders) => {
                    return Ok(Err("431 Request Header Fields Too Large"));
                }
                Err(_) => return Ok(Err("400 Bad Request")),
            }
            read_more(input, &mut bytes)?;
        };
        if max_body_bytes == 0 {
            return Ok(Ok(request));
        }

        let content_length = request.headers.get("content-length").map_or(Ok(0), |text| text.parse::<usize>());
        let body_end = match content_length {
            // A server may require a `Content-Length` header (RFC 9112, §6.3).
            _ if request.headers.contains_key("transfer-encoding") => return Ok(Err("411 Length Required")),
            Err(_) => return Ok(Err("400 Bad Request")),
            Ok(length) if length > max_body_bytes => return Ok(Err("413 Content Too Large")),
            Ok(length) => body_start + length,
        };

        while bytes.len() < body_end {
            read_more(input, &mut bytes)?;
        }
        request.body = bytes[body_start..body_end].to_vec();
        Ok(Ok(request))
    }

    /// Builds a request without a body from its parsed request line and headers.
    fn from_head(head: &httparse::Request<'_, '_>) -> Self {
        let value_of = |header: &Header<'_>| String::from_utf8_lossy(header.value).into_owned();
        let headers = head.headers.iter().map(|header| (header.name.to_lowercase(), value_of(header)));
        let mut headers: BTreeMap<_, _> = headers.collect();

        let mut target = head.path.unwrap_or_default();
        // The target can be an absolute URL, as in `GET http://host/path`. Its host then overrides the `Host` header
        // (RFC 9112, §3.2.2).
        if let Some((_, after_scheme)) = target.split_once("://").filter(|(scheme, _)| !scheme.contains(['/', '?'])) {
            let (host, path) = after_scheme.split_at(after_scheme.find(['/', '?']).unwrap_or(after_scheme.len()));
            headers.insert("host".into(), host.into());
            target = path;
        }

        let path = target.split('?').next().filter(|path| !path.is_empty()).unwrap_or("/").to_owned();
        let method = head.method.unwrap_or_default().to_owned();
        Self { method, path, headers, body: Vec::new(), connection: None }
    }

    /// Returns whether the client is still connected and waiting for the response. Without a connection, returns false.
    #[must_use]
    pub fn is_awaited(&self) -> bool {
        let Some(connection) = self.connection else { return false };
        // Peek without blocking. Reading zero bytes means that the client has closed the connection.
        let _ = connection.set_nonblocking(true);
        let is_closed = matches!(connection.peek(&mut [0]), Ok(0));
        let _ = connection.set_nonblocking(false);
        !is_closed
    }
}

impl Response {
    /// Creates a plain-text response.
    #[must_use]
    pub fn text(status: &'static str, body: impl Into<String>) -> Self {
        Self { status, kind: "text/plain; charset=utf-8", headers: "", body: body.into() }
    }
}

/// A running HTTP server. Dropping it closes its port.
#[derive(Debug)]
pub struct Server {
    address: SocketAddr,
    is_stopping: Arc<AtomicBool>,
    accept_thread: Option<JoinHandle<()>>,
}

impl Server {
    /// Starts a server that calls `handler` to respond to each request that arrives at `listener`. A request's body may
    /// have up to `max_body_bytes` bytes. If that limit is 0, the server doesn't read bodies.
    ///
    /// # Errors
    ///
    /// Fails if the listener's address cannot be read or the thread cannot be spawned.
    pub fn start(
        listener: TcpListener,
        max_body_bytes: usize,
        handler: impl Fn(&Request<'_>) -> Response + Send + Sync + 'static,
    ) -> io::Result<Self> {
        listener.set_nonblocking(false)?; // accepting a connection must block
        let address = listener.local_addr()?;
        let is_stopping = Arc::new(AtomicBool::new(false));
        let should_stop = Arc::clone(&is_stopping);

        let accept_loop = move || {
            // Each open connection holds a clone of `handler`, so the reference count tracks the open connections.
            let handler = Arc::new(handler);
            for connection in listener.incoming() {
                while !should_stop.load(Relaxed) && Arc::strong_count(&handler) > MAX_CONNECTIONS {
                    thread::sleep(POLL_DELAY); // every connection is short-lived
                }
                if should_stop.load(Relaxed) {
                    return;
                }
                let Ok(connection) = connection else {
                    thread::sleep(POLL_DELAY); // most likely out of file descriptors
                    continue;
                };

                let handler = Arc::clone(&handler);
                // Errors are ignored because the client can retry. If the spawn fails, the connection is closed.
                let serve_client = move || drop(serve_connection(&connection, max_body_bytes, &*handler));
                let _ = thread::Builder::new().name("http".into()).spawn(serve_client);
            }
        };

        let accept_thread = thread::Builder::new().name("http".into()).spawn(accept_loop)?;
        Ok(Self { address, is_stopping, accept_thread: Some(accept_thread) })
    }

    /// Returns the address that the server is listening on.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.is_stopping.store(true, Relaxed);
        // The thread is blocked in `accept`, so connect to wake it. If that fails, it runs until the program exits.
        let is_awake = TcpStream::connect_timeout(&self.address, CLIENT_TIMEOUT).is_ok();
        if is_awake && let Some(accept_thread) = self.accept_thread.take() {
            let _ = accept_thread.join();
        }
    }
}

/// Reads one request from `connection` and writes the response.
fn serve_connection(
    mut connection: &TcpStream,
    max_body_bytes: usize,
    handler: &impl Fn(&Request<'_>) -> Response,
) -> io::Result<()> {
    let mut reader = DeadlineReader { connection, is_first_read: true, deadline: Instant::now() + FIRST_BYTE_TIMEOUT };
    let (response, include_body) = match Request::read(&mut reader, max_body_bytes)? {
        Ok(request) => {
            let request = Request { connection: Some(connection), ..request };
            // The handler can panic if one of a node's assertions fails, for example in a *mutant*, a protocol with a
            // deliberate bug.
            let response = catch_unwind(AssertUnwindSafe(|| handler(&request)));
            let internal_error =
                |_| Response::text("500 Internal Server Error", "The server failed while handling this request.\n");
            (response.unwrap_or_else(internal_error), request.method != "HEAD")
        }
        Err(status) => (Response::text(status, format!("{status}\n")), true),
    };

    let Response { status, kind, headers, body } = response;
    let length = body.len();
    let head = format!(
        "HTTP/1.1 {status}\r\nContent-Type: {kind}\r\nContent-Length: {length}\r\nConnection: close\r\n{headers}\r\n"
    );
    connection.set_write_timeout(Some(CLIENT_TIMEOUT))?;
    let sent_body = if include_body { body.as_str() } else { "" };
    connection.write_all((head + sent_body).as_bytes())?;
    connection.shutdown(Shutdown::Write)?;

    // Drain the connection. Closing it with unread bytes would make the operating system send a reset, and the client
    // could lose the response (RFC 9112, §9.6).
    reader.deadline = Instant::now() + POLL_DELAY;
    while read_more(&mut reader, &mut Vec::new()).is_ok() {}
    Ok(())
}

/// Waits for more bytes and appends them to `bytes`. Fails if the input has ended.
fn read_more(input: &mut impl Read, bytes: &mut Vec<u8>) -> io::Result<()> {
    let mut buffer = [0; 16 << 10];
    match input.read(&mut buffer)? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        length => {
            bytes.extend_from_slice(&buffer[..length]);
            Ok(())
        }
    }
}

/// Reads from a connection until a deadline. Once the first bytes have arrived, the deadline is reset to
/// [`CLIENT_TIMEOUT`] later.
struct DeadlineReader<'a> {
    connection: &'a TcpStream,
    is_first_read: bool,
    deadline: Instant,
}

impl Read for DeadlineReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let time_left = self.deadline.saturating_duration_since(Instant::now());
        if time_left.is_zero() {
            return Err(io::ErrorKind::TimedOut.into());
        }

        self.connection.set_read_timeout(Some(time_left))?;
        let length = self.connection.read(buffer)?;
        if self.is_first_read {
            self.is_first_read = false;
            self.deadline = Instant::now() + CLIENT_TIMEOUT;
        }
        Ok(length)
    }
}

/// The maximum number of concurrent connections. A node reserves enough file descriptors for them (see
/// `listen/connection_limits.rs`).
const MAX_CONNECTIONS: usize = 16;
/// The maximum number of headers in a request.
const MAX_HEADERS: usize = 256;
/// A request is rejected if its headers are still incomplete after this many bytes. The limit is high because proxies,
/// and browsers with many cookies, send long headers.
const MAX_HEADER_BYTES: usize = 64 << 10;
/// How long a new connection may stay silent. It is short because silent connections are common and count towards the
/// connection limit.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a client may take to send the rest of its request, and how long it may go without reading the response.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait before checking again for a free connection or file descriptor, and how long to wait for the client
/// to close its connection after the response.
const POLL_DELAY: Duration = Duration::from_millis(100);

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Starts a server that echoes each request's method, path, host and body, and panics on the path `/fails`.
    fn echo_server() -> Server {
        let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let max_body_bytes = 10;
        Server::start(listener, max_body_bytes, |request| {
            assert!(request.path != "/fails", "on purpose");
            let Request { method, path, headers, body, .. } = request;
            let host = headers.get("host").map_or("", String::as_str);
            Response::text("200 OK", format!("{method} {path} {host} {}", String::from_utf8_lossy(body)))
        })
        .unwrap()
    }

    /// Sends the raw text of a request and returns the raw response.
    pub(crate) fn send_request(server: &Server, request: &str) -> String {
        let mut stream = TcpStream::connect(server.address()).unwrap();
        stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        let mut response = String::new();
        stream.read_to_string(&mut response).unwrap();
        response
    }

    #[test]
    fn valid_requests_are_served_and_invalid_ones_rejected() {
        let server = echo_server();
        let check = |request: &str, status: &str, body: &str| {
            let response = send_request(&server, request);
            let excerpt = &request[..request.len().min(100)];
            assert!(response.starts_with(&format!("HTTP/1.1 {status} ")), "{excerpt}: {response}");
            assert!(response.ends_with(&format!("\r\n\r\n{body}")) || status != "200", "{excerpt}: {response}");
        };

        check("GET /a?b=/c HTTP/1.1\r\nHost: one\r\n\r\n", "200", "GET /a one ");
        check("GET /a HTTP/1.0\r\n\r\n", "200", "GET /a  ");
        check("HEAD /a HTTP/1.1\r\n\r\n", "200", "");

        // Clients send an absolute URL to a proxy, and some proxies forward it unchanged.
        check("GET http://two:80/a?b HTTP/1.1\r\nHost: one\r\n\r\n", "200", "GET /a two:80 ");
        check("GET HTTP://two HTTP/1.1\r\nHost: one\r\n\r\n", "200", "GET / two ");
        check("GET /a?to=http://two/b HTTP/1.1\r\nHost: one\r\n\r\n", "200", "GET /a one ");

        let request_with_cookie =
            |bytes| format!("GET /a HTTP/1.1\r\nHost: one\r\nCookie: {}\r\n\r\n", "x".repeat(bytes));
        check(&request_with_cookie(40_000), "200", "GET /a one ");
        check(&request_with_cookie(2 * MAX_HEADER_BYTES), "431", "");
        check(&format!("GET /a HTTP/1.1\r\n{}\r\n", "A: b\r\n".repeat(2 * MAX_HEADERS)), "431", "");

        check("POST /a HTTP/1.1\r\nContent-Length: 4\r\n\r\nblue", "200", "POST /a  blue");
        check("POST /a HTTP/1.1\r\nContent-Length: 11\r\n\r\nhello world", "413", "");
        check("POST /a HTTP/1.1\r\nContent-Length: four\r\n\r\nblue", "400", "");
        check("POST /a HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n4\r\nblue\r\n0\r\n\r\n", "411", "");

        check("hello\r\n\r\n", "400", "");
        check("GET /fails HTTP/1.1\r\n\r\n", "500", "");

        let address = server.address();
        drop(server); // joins the thread, so this hangs if the thread doesn't stop
        assert!(TcpListener::bind(address).is_ok());
    }

    #[test]
    fn silent_connections_time_out_without_delaying_others() {
        let server = echo_server();
        let start = Instant::now();
        let silent_streams: Vec<_> =
            (1..MAX_CONNECTIONS).map(|_| TcpStream::connect(server.address()).unwrap()).collect();

        assert!(send_request(&server, "GET /a HTTP/1.1\r\n\r\n").ends_with("GET /a  "));

        for mut stream in silent_streams {
            // The connection is still open, so the server responded without waiting for it to time out.
            stream.set_nonblocking(true).unwrap();
            let is_open = stream.read(&mut [0]).is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock);
            assert!(is_open || start.elapsed() >= FIRST_BYTE_TIMEOUT);

            stream.set_nonblocking(false).unwrap();
            stream.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
            assert_eq!(stream.read(&mut [0]).unwrap(), 0);
        }
    }

    #[test]
    fn a_handler_can_detect_that_its_client_has_disconnected() {
        let listener = TcpListener::bind(("127.0.0.1", 0)).unwrap();
        let (disconnect_sender, disconnect_receiver) = std::sync::mpsc::channel();
        let handler = move |request: &Request<'_>| {
            while request.is_awaited() {
                thread::sleep(Duration::from_millis(1));
            }
            disconnect_sender.send(()).unwrap();
            Response::text("200 OK", "")
        };
        let server = Server::start(listener, 0, handler).unwrap();

        let mut client = TcpStream::connect(server.address()).unwrap();
        client.write_all(b"GET / HTTP/1.1\r\n\r\n").unwrap();
        drop(client);

        disconnect_receiver.recv_timeout(Duration::from_secs(20)).unwrap();
    }
}
