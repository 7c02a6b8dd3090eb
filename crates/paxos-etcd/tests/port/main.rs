//! Tests a real node's client port with request bursts, too many connections, health probes and TLS. The submodules
//! cover failed calls, backups, long ranges, the store's size, startup and shutdown.
//!
//! The tests write HTTP/2 frames by hand, which lets them control flow-control windows and send invalid frames. This
//! file also has the functions for that, and the [`Node`] fixture.
#![cfg(unix)]

mod backups;
mod divergence;
mod failed_calls;
mod lifecycle;
mod ranges;
mod space;

use std::{
    fs,
    io::{BufReader, Read, Write as _},
    net::{SocketAddr, TcpStream},
    path::Path,
    process::{Command, Stdio},
    thread,
};

use paxos_coordination::api::Done;
use paxos_testbed::{Guard, WAIT_LIMIT, needs, poll, reserve_address, reserve_addresses};
use prost::Message;
use tempfile::TempDir;

/// A running `paxos-etcd` process, with its addresses and its working directory.
struct Node {
    process: Guard,
    client_address: SocketAddr,
    metrics_address: SocketAddr,
    directory: TempDir,
}

impl Node {
    /// Starts a cluster that consists of a single node.
    fn start_alone() -> Self {
        Self::start("", 1, "")
    }

    /// Starts node 1 of a two-node cluster, which has no quorum until [`Self::start_peer`] is called.
    fn start_first_of_two() -> Self {
        Self::start("", 2, "")
    }

    /// Starts node 1 of a cluster of `cluster_size` nodes, after running the shell commands in `setup`.
    fn start(setup: &str, cluster_size: usize, options: &str) -> Self {
        let addresses = reserve_addresses(4);
        let client_address = addresses[0];
        let metrics_address = addresses[1];
        let directory = tempfile::tempdir().unwrap();
        let peers: String = (1..=cluster_size).map(|id| format!("peers.{id} = '{}'\n", addresses[1 + id])).collect();
        fs::write(directory.path().join("cluster.toml"), format!("machine = 'etcd/1'\n{peers}")).unwrap();

        let options = format!("--new-cluster --listen-clients {client_address} --metrics {metrics_address} {options}");
        let node = Self {
            process: spawn_first_node(directory.path(), setup, &options),
            client_address,
            metrics_address,
            directory,
        };
        node.wait_for_log("is ready");
        node
    }

    /// Starts node `id` in its own directory. `addresses` lists the peer addresses of nodes 1, 2 and so on.
    fn start_member(id: usize, addresses: &[SocketAddr]) -> Self {
        let client_address = reserve_address();
        let metrics_address = reserve_address();
        let directory = tempfile::tempdir().unwrap();
        let peers: String = (1..).zip(addresses).map(|(id, address)| format!("peers.{id} = '{address}'\n")).collect();
        fs::write(directory.path().join("cluster.toml"), format!("machine = 'etcd/1'\n{peers}")).unwrap();

        let options = format!("--id {id} --new-cluster --listen-clients {client_address} --metrics {metrics_address}");
        let node =
            Self { process: spawn_node(directory.path(), "", &options), client_address, metrics_address, directory };
        node.wait_for_log("is ready");
        node
    }

    /// Makes a call that must fail, and returns its error message.
    fn call_expecting_error(&self, path: &str, header: [&str; 2], request: &impl Message) -> String {
        let socket = self.start_call(path, header, request);
        let mut decoder = httlib_hpack::Decoder::default();
        let mut fields = Vec::new();

        // A streaming call sends its headers first, and the error in its trailers.
        loop {
            let (kind, flags, _, mut payload) = read_frame(&socket);
            if kind == HEADERS {
                decoder.decode(&mut payload, &mut fields).unwrap();
                if flags & END_STREAM != 0 {
                    break;
                }
            }
        }

        let (_, message, _) =
            fields.into_iter().find(|(name, ..)| name == b"grpc-message").expect("the call has failed");
        String::from_utf8(message).unwrap()
    }

    /// Stops node 1 gracefully and starts it again with a fresh log file.
    fn restart(&mut self) {
        self.process.signal("TERM");
        self.process.wait();
        self.start_again();
    }

    /// Starts node 1 again after it has stopped, with a fresh log file.
    fn start_again(&mut self) {
        fs::remove_file(self.directory.path().join("log")).unwrap();
        self.process =
            spawn_first_node(self.directory.path(), "", &format!("--listen-clients {}", self.client_address));
        self.wait_for_log("is ready");
    }

    /// Starts node 2 and waits until this node reports that it is healthy.
    fn start_peer(&self, options: &str) -> Guard {
        let address = reserve_address();
        let script = format!(
            "exec \"$0\" node --config cluster.toml --id 2 --stop-with-stdin --listen-clients {address} {options} >peer 2>&1"
        );
        let mut shell = Command::new("sh");
        shell.args(["-c", &script, PROGRAM]).current_dir(&self.directory).stdin(Stdio::piped());

        let peer = Guard::spawn(&mut shell);
        self.wait_until_healthy();
        peer
    }

    /// Starts a call on a new connection without waiting for the response. `header` is an extra header, such as a
    /// timeout.
    fn start_call(&self, path: &str, header: [&str; 2], request: &impl Message) -> TcpStream {
        let mut socket = connect_http2(self);
        socket.write_all(&encode_call(1, path, header, &request.encode_to_vec())).unwrap();
        socket
    }

    /// Makes a call that must succeed, and returns the revision in its response.
    fn call(&self, path: &str, request: &impl Message) -> i64 {
        let response = read_response(&self.start_call(path, DEFAULT_HEADER, request));
        Done::decode(&response[..]).unwrap().header.unwrap().revision
    }

    fn wait_until_healthy(&self) {
        wait_for_text("200 OK", || http_get(self.client_address, "/health"));
    }

    /// Waits until the node's metrics contain the text `expected`.
    fn wait_for_metric(&self, expected: &str) {
        wait_for_text(expected, || http_get(self.client_address, "/metrics"));
    }

    fn wait_for_log(&self, expected: &str) {
        wait_for_text(expected, || fs::read_to_string(self.directory.path().join("log")).unwrap_or_default());
    }

    /// Runs a shell command in the node's directory and returns its combined stdout and stderr.
    fn shell(&self, command: &str) -> String {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{command} 2>&1")]).current_dir(&self.directory);
        String::from_utf8_lossy(&shell.output().unwrap().stdout).into()
    }
}

fn spawn_first_node(directory: &Path, setup: &str, options: &str) -> Guard {
    spawn_node(directory, setup, &format!("--id 1 {options}"))
}

/// Runs the shell commands in `setup` and then starts a node. Its output goes to the file `log`, and its process ID to
/// `pid`.
fn spawn_node(directory: &Path, setup: &str, options: &str) -> Guard {
    let script = format!(
        "exec >log 2>&1; echo $$ >pid; {setup}\nexec \"$0\" node --config cluster.toml --stop-with-stdin {options}"
    );
    Guard::spawn(Command::new("sh").args(["-c", &script, PROGRAM]).current_dir(directory).stdin(Stdio::piped()))
}

/// Polls `fetch` until the text that it returns contains `expected`.
fn wait_for_text(expected: &str, fetch: impl Fn() -> String) {
    poll(|| match fetch() {
        text if text.contains(expected) => Ok(()),
        text => Err(format!("no {expected:?} in {text}")),
    });
}

fn connect_and_send(address: SocketAddr, bytes: &[u8]) -> TcpStream {
    let mut socket = TcpStream::connect(address).unwrap();
    // Ignore errors, because the node may reject the connection.
    let _ = socket.set_read_timeout(Some(WAIT_LIMIT));
    let _ = socket.write_all(bytes);
    socket
}

/// Returns the whole response to an HTTP/1.1 `GET` request, or an empty string if it can't be read.
fn http_get(address: SocketAddr, path: &str) -> String {
    std::io::read_to_string(connect_and_send(address, format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes()))
        .unwrap_or_default()
}

/// Encodes an HTTP/2 frame.
fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// Encodes a `SETTINGS` frame that sets the initial flow-control window of every stream.
fn initial_window_frame(window_bytes: u32) -> Vec<u8> {
    const SETTINGS_INITIAL_WINDOW_SIZE: [u8; 2] = [0, 4];
    frame(SETTINGS, 0, 0, &[&SETTINGS_INITIAL_WINDOW_SIZE[..], &window_bytes.to_be_bytes()].concat())
}

/// Encodes a frame that adds [`LARGE_WINDOW_BYTES`] to the window of `stream`. Stream 0 means the whole connection.
fn window_update_frame(stream: u32) -> Vec<u8> {
    frame(WINDOW_UPDATE, 0, stream, &LARGE_WINDOW_BYTES.to_be_bytes())
}

/// Opens an HTTP/2 connection with large flow-control windows for the responses.
fn connect_http2(node: &Node) -> TcpStream {
    let windows = [initial_window_frame(LARGE_WINDOW_BYTES), window_update_frame(0)].concat();
    connect_and_send(node.client_address, &[&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &windows].concat())
}

/// Encodes the frames that start a call with an empty request.
fn encode_empty_call(stream: u32, path: &str) -> Vec<u8> {
    encode_call(stream, path, ["content-type", "application/grpc"], &[])
}

/// Encodes the `HEADERS` and `DATA` frames that start a call with one extra header. The stream is left open.
fn encode_call(stream: u32, path: &str, [name, value]: [&str; 2], request: &[u8]) -> Vec<u8> {
    let hpack_string = |text: &str| [&[text.len() as u8], text.as_bytes()].concat();
    // In HPACK: `:method: POST`, `:scheme: http`, `:authority: x`, `:path`, and then the extra header.
    let headers =
        [vec![0x83, 0x86, 1, 1, b'x', 4], hpack_string(path), vec![0], hpack_string(name), hpack_string(value)]
            .concat();
    let message = [&[0][..], &(request.len() as u32).to_be_bytes(), request].concat();
    [frame(HEADERS, END_HEADERS, stream, &headers), frame(DATA, 0, stream, &message)].concat()
}

/// Waits for the next response on stream 1, which carries a connection's first call.
fn read_response(socket: &TcpStream) -> Vec<u8> {
    request_response(socket, Vec::new())
}

/// Sends `bytes` and waits for the next response on stream 1.
fn request_response(socket: &TcpStream, bytes: Vec<u8>) -> Vec<u8> {
    send_and_receive(socket, bytes, 1, 1)
}

/// Sends `bytes` and waits for `response_count` responses on `stream`. Returns the last one without its gRPC prefix.
fn send_and_receive(socket: &TcpStream, bytes: Vec<u8>, stream: u32, mut response_count: usize) -> Vec<u8> {
    let mut writer = socket.try_clone().unwrap();
    let mut reader = BufReader::new(socket);
    thread::spawn(move || writer.write_all(&bytes));

    loop {
        let (kind, _, frame_stream, mut payload) = read_frame(&mut reader);
        assert_ne!(kind, GO_AWAY, "{}", payload.escape_ascii());
        response_count -= usize::from(kind == DATA && frame_stream == stream);
        if response_count == 0 {
            return payload.split_off(GRPC_PREFIX_BYTES);
        }
    }
}

/// Reads the next frame and returns its kind, flags, stream ID and payload.
fn read_frame(mut reader: impl Read) -> (u8, u8, u32, Vec<u8>) {
    let mut header = [0; FRAME_HEADER_BYTES];
    reader.read_exact(&mut header).unwrap();
    let [_, length_high, length_low, kind, flags, stream @ ..] = header;
    let mut payload = vec![0; u16::from_be_bytes([length_high, length_low]).into()];
    reader.read_exact(&mut payload).unwrap();
    (kind, flags, u32::from_be_bytes(stream), payload)
}

#[test]
fn a_burst_of_frames_does_not_close_the_connection() {
    let node = Node::start_alone();
    node.wait_until_healthy();

    // The burst mixes lease renewals, control frames, empty frames, cancelled calls and invalid calls.
    let renewal = frame(DATA, 0, 1, &[0; GRPC_PREFIX_BYTES]);
    let mut burst = encode_empty_call(1, "/etcdserverpb.Lease/LeaseKeepAlive");
    burst.extend(renewal.repeat(5_000));
    burst.extend(
        [frame(PING, 0, 0, &[0; 8]), frame(SETTINGS, 0, 0, &[]), frame(DATA, 0, 1, &[])].concat().repeat(2_000),
    );
    for stream in (3..).step_by(4).take(1_500) {
        let cancellation = frame(RST_STREAM, 0, stream, &[0, 0, 0, 8]); // error code 8 is `CANCEL`
        let invalid_call = frame(HEADERS, END_STREAM | END_HEADERS, stream + 2, &[0x83]); // only `:method: POST`
        burst.extend([encode_empty_call(stream, "/etcdserverpb.Watch/Watch"), cancellation, invalid_call].concat());
    }
    burst.extend(renewal);

    // All renewals must get a response: the call's first request, the 5,000 repeats and the last one.
    send_and_receive(&connect_http2(&node), burst, 1, 5_002);
    node.wait_for_metric("\npaxos_etcd_call_bytes 0\n");

    // A `DATA` frame on stream 0 is a protocol error, which does close the connection.
    let mut faulty_client = connect_http2(&node);
    faulty_client.write_all(&frame(DATA, 0, 0, &[0])).unwrap();
    node.wait_for_log("closed a client connection");
}

#[test]
fn an_unread_watch_buffers_only_one_large_response() {
    let node = Node::start_alone();
    node.wait_until_healthy();

    // Watch the key `k` with an empty flow-control window, so that the node can't send any responses. The request is
    // hand-encoded protobuf.
    let mut watcher = connect_http2(&node);
    let header = ["te", "trailers"];
    let zero_window = initial_window_frame(0);
    let watch = encode_call(1, "/etcdserverpb.Watch/Watch", header, &[10, 3, 10, 1, b'k']);
    watcher.write_all(&[zero_window, watch].concat()).unwrap();
    node.wait_for_metric("\netcd_debugging_mvcc_watcher_total 1\n");

    // Write a 5 KiB value to `k` three times, in hand-encoded protobuf. The node prepares only the first event.
    let put = [&[10, 1, b'k', 18, 0x80, 40][..], &[0; 40 << 7]].concat();
    for _ in 0..3 {
        request_response(&connect_http2(&node), encode_call(1, "/etcdserverpb.KV/Put", header, &put));
        node.wait_for_metric("\netcd_debugging_mvcc_events_total 1\n");
    }

    // Once the window opens, the other events follow.
    send_and_receive(&watcher, window_update_frame(1), 1, 3);
    node.wait_for_metric("\netcd_debugging_mvcc_events_total 3\n");
}

#[test]
fn a_call_that_has_not_started_fails_at_its_deadline() {
    let node = Node::start_first_of_two();
    for (service, method) in [("etcdserverpb.KV", "Put"), ("v3lockpb.Lock", "Lock")] {
        let mut client = connect_http2(&node);
        // In gRPC's notation, "1m" is one millisecond.
        client.write_all(&encode_call(1, &format!("/{service}/{method}"), ["grpc-timeout", "1m"], &[])).unwrap();
        node.wait_for_metric(&format!(r#""DeadlineExceeded",grpc_method="{method}""#));
    }
}

#[test]
fn a_json_request_is_not_treated_as_a_grpc_call() {
    let node = Node::start_alone();
    let json_request = encode_call(1, "/v3/kv/put", ["content-type", "application/json"], &[]);
    let response = request_response(&connect_http2(&node), json_request);
    assert!(String::from_utf8_lossy(&response).contains("no JSON gateway"));
}

#[test]
fn clients_cannot_use_up_the_nodes_file_descriptors() {
    let node = Node::start("ulimit -n 128", 1, "");
    let connections: Vec<_> = (0..150).map(|_| connect_http2(&node)).collect();
    node.wait_for_log("its limit of 32 client connections");
    wait_for_text("\npaxos_etcd_connections_closed_total 118\n", || http_get(node.metrics_address, "/metrics"));

    // The metrics port and the accepted connections still work.
    wait_for_text("200 OK", || http_get(node.metrics_address, "/ready"));
    request_response(&connections[0], encode_empty_call(1, "/etcdserverpb.Lease/LeaseGrant"));
    drop(connections);
    node.wait_for_metric("\netcd_debugging_lease_granted_total 1\n");
}

#[test]
fn a_node_is_healthy_only_with_a_quorum() {
    for (cluster_size, expected_health, serving_status) in [(1, r#""health":"true""#, 1), (2, "RAFT NO LEADER", 2)] {
        let node = Node::start("", cluster_size, "");
        wait_for_text(expected_health, || http_get(node.client_address, "/health"));

        for path in ["/livez", "/health?serializable=true", "/version"] {
            wait_for_text("200 OK", || http_get(node.client_address, path));
        }
        // In gRPC's health protocol, status 1 is `SERVING` and 2 is `NOT_SERVING`. The byte 8 is the status field's
        // protobuf tag.
        for path in ["/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"] {
            wait_for_text(&format!("[8, {serving_status}]"), || {
                format!("{:?}", request_response(&connect_http2(&node), encode_empty_call(1, path)))
            });
        }
    }
}

#[needs("etcdctl", "openssl")]
#[test]
#[cfg_attr(not(feature = "tls"), ignore = "needs the feature tls")]
fn clients_need_a_certificate_if_the_node_has_a_trusted_ca() {
    let create_certificates =
        "new() { name=$1; shift; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
            -subj /CN=$name -keyout $name.key -out $name.pem \"$@\"; }
        leaf='-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1'
        new ca; new other $leaf; for it in node client; do new $it $leaf -CA ca.pem -CAkey ca.key; done
        echo 'cert-file = \"node.pem\"' >>cluster.toml";

    for auth_options in ["--client-cert-auth=false", "--client-cert-auth --trusted-ca-file ca.pem"] {
        let node = Node::start(create_certificates, 1, &format!("--key-file node.key {auth_options}"));
        let url = format!("https://{}", node.client_address);
        let etcdctl = format!("etcdctl --endpoints {url} --cacert ca.pem --cert client.pem --key client.key");
        wait_for_text("OK", || node.shell(&format!("{etcdctl} put colour blue")));
        wait_for_text(&format!("{url}, 1, "), || node.shell(&format!("{etcdctl} endpoint status --cluster")));

        // A client without a trusted certificate is only served if client authentication is off.
        let version_request = format!(
            "printf 'GET /version HTTP/1.1\\r\\n\\r\\n' | openssl s_client -quiet -connect {}",
            node.client_address
        );
        let is_served = |options| node.shell(&format!("{version_request} {options}")).contains("etcdserver");
        assert!(is_served("-tls1_2 -cert client.pem -key client.key"));
        assert_eq!(["", "-cert other.pem -key other.key"].map(is_served), [auth_options.ends_with("false"); 2]);

        // Plain HTTP and an invalid server name are rejected and logged.
        assert!(!http_get(node.client_address, "/version").contains("etcdserver"));
        node.wait_for_log("does not use TLS");
        assert!(!is_served("-servername localhost:2379"));
        node.wait_for_log("invalid server name (SNI)");

        // The node must reject a bad replacement for its certificate and keep serving clients.
        if auth_options.ends_with("false") {
            let metrics_request = version_request.replace("/version", "/metrics");
            wait_for_text("\npaxos_etcd_certificate_expiry_timestamp_seconds ", || node.shell(&metrics_request));

            // OpenSSL 3.4 rejects a negative number of days, and earlier versions don't accept explicit dates.
            let expired_options = "-CA ca.pem -CAkey ca.key $(openssl x509 -help 2>&1 | grep -q not_after &&
                echo -not_before 20200101000000Z -not_after 20200102000000Z || echo -days -1)";
            for (options, address, expected_log_text) in [
                (expired_options, "127.0.0.1", "node.pem expired at"),
                ("-CA ca.pem -CAkey ca.key", "127.0.0.2", "node.pem is not valid for the name 127.0.0.1"),
                ("-key node.key", "127.0.0.1", "node.pem is self-signed"),
            ] {
                node.shell(&format!(
                    "openssl req -new -key node.key -subj /CN=node -addext subjectAltName=IP:{address} |
                     openssl x509 -req -copy_extensions copy {options} -out bad.pem && mv bad.pem node.pem"
                ));
                wait_for_text("\npaxos_etcd_certificate_renewal_refused 1", || node.shell(&metrics_request));
                node.wait_for_log(expected_log_text);
                wait_for_text("OK", || node.shell(&format!("{etcdctl} put colour blue")));
            }
        }
    }
}

const PROGRAM: &str = env!("CARGO_BIN_EXE_paxos-etcd");
/// A harmless header for calls that need no timeout or other special header.
const DEFAULT_HEADER: [&str; 2] = ["te", "trailers"];

// HTTP/2 frame types.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const GO_AWAY: u8 = 7;
const WINDOW_UPDATE: u8 = 8;

// HTTP/2 frame flags.
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

const FRAME_HEADER_BYTES: usize = 9;
/// The length of the compression flag and the message length before each gRPC message.
const GRPC_PREFIX_BYTES: usize = 5;
const LARGE_WINDOW_BYTES: u32 = 16 << 20;
