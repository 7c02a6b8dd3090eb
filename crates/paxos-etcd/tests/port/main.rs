//! Tests the client port of one real node with bursts, too many connections, probes and TLS. The submodules cover
//! failed calls, backups, long ranges, the store's size, startup and shutdown.
#![cfg(unix)]

mod backups;
mod failures;
mod ranges;
mod space;
mod stages;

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

struct Node {
    process: Guard,
    clients: SocketAddr,
    metrics: SocketAddr,
    directory: TempDir,
}

impl Node {
    /// Runs `before` in a shell, and then the first of this many nodes.
    fn start(before: &str, nodes: usize, options: &str) -> Self {
        let addresses = reserve_addresses(4);
        let (clients, metrics, directory) = (addresses[0], addresses[1], tempfile::tempdir().unwrap());
        let peers: String = (1..=nodes).map(|id| format!("peers.{id} = '{}'\n", addresses[1 + id])).collect();
        fs::write(directory.path().join("cluster.toml"), format!("machine = 'etcd/1'\n{peers}")).unwrap();
        let options = format!("--new-cluster --clients {clients} --metrics {metrics} {options}");
        let node = Self { process: first_node(directory.path(), before, &options), clients, metrics, directory };
        node.logs("is ready");
        node
    }

    /// Starts the node with this ID in a directory of its own. It looks for the nodes 1, 2 and so on at these
    /// addresses.
    fn among(id: usize, addresses: &[SocketAddr]) -> Self {
        let (clients, metrics, directory) = (reserve_address(), reserve_address(), tempfile::tempdir().unwrap());
        let peers: String = (1..).zip(addresses).map(|(id, address)| format!("peers.{id} = '{address}'\n")).collect();
        fs::write(directory.path().join("cluster.toml"), format!("machine = 'etcd/1'\n{peers}")).unwrap();
        let options = format!("--id {id} --new-cluster --clients {clients} --metrics {metrics}");
        let node = Self { process: node_in(directory.path(), "", &options), clients, metrics, directory };
        node.logs("is ready");
        node
    }

    /// Makes a call that must fail, and returns the text of its error.
    fn refusal(&self, path: &str, header: [&str; 2], request: &impl Message) -> String {
        let socket = self.begin(path, header, request);
        let (.., mut block) = std::iter::repeat_with(|| next_frame(&socket)).find(|frame| frame.0 == HEADERS).unwrap();
        let mut fields = Vec::new();
        httlib_hpack::Decoder::default().decode(&mut block, &mut fields).unwrap();
        let (_, text, _) = fields.into_iter().find(|(name, ..)| name == b"grpc-message").expect("the call has failed");
        String::from_utf8(text).unwrap()
    }

    fn restart(&mut self) {
        self.process.signal("TERM");
        self.process.wait();
        fs::remove_file(self.directory.path().join("log")).unwrap();
        self.process = first_node(self.directory.path(), "", &format!("--clients {}", self.clients));
        self.logs("is ready");
    }

    /// Starts the second node.
    fn peer(&self, options: &str) -> Guard {
        let clients = reserve_address();
        let script = format!(
            "exec \"$0\" node --config cluster.toml --id 2 --stop-with-stdin --clients {clients} {options} >peer 2>&1"
        );
        let mut shell = Command::new("sh");
        shell.args(["-c", &script, PROGRAM]).current_dir(&self.directory).stdin(Stdio::piped());
        let peer = Guard::spawn(&mut shell);
        until("200 OK", || get(self.clients, "/health"));
        peer
    }

    /// Begins a call on a connection of its own. `header` can set a time limit.
    fn begin(&self, path: &str, header: [&str; 2], request: &impl Message) -> TcpStream {
        let mut socket = http2(self);
        socket.write_all(&call_with(1, path, header, &request.encode_to_vec())).unwrap();
        socket
    }

    /// Makes a call that must succeed, and returns the revision of its response.
    fn ask(&self, path: &str, request: &impl Message) -> i64 {
        let response = exchange(&self.begin(path, NO_LIMIT, request), Vec::new(), 1, 1);
        Done::decode(&response[..]).unwrap().header.unwrap().revision
    }

    fn has_metric(&self, words: &str) {
        until(words, || get(self.clients, "/metrics"));
    }

    fn logs(&self, words: &str) {
        until(words, || fs::read_to_string(self.directory.path().join("log")).unwrap_or_default());
    }

    fn shell(&self, command: &str) -> String {
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{command} 2>&1")]).current_dir(&self.directory);
        String::from_utf8_lossy(&shell.output().unwrap().stdout).into()
    }
}

fn first_node(directory: &Path, before: &str, options: &str) -> Guard {
    node_in(directory, before, &format!("--id 1 {options}"))
}

fn node_in(directory: &Path, before: &str, options: &str) -> Guard {
    let script = format!(
        "exec >log 2>&1; echo $$ >pid; {before}\nexec \"$0\" node --config cluster.toml --stop-with-stdin {options}"
    );
    Guard::spawn(Command::new("sh").args(["-c", &script, PROGRAM]).current_dir(directory).stdin(Stdio::piped()))
}

fn until(words: &str, text: impl Fn() -> String) {
    poll(|| match text() {
        text if text.contains(words) => Ok(()),
        text => Err(format!("no {words:?} in {text}")),
    });
}

fn connect(address: SocketAddr, first: &[u8]) -> TcpStream {
    let mut socket = TcpStream::connect(address).unwrap();
    let _ = (socket.set_read_timeout(Some(WAIT_LIMIT)), socket.write_all(first)); // the node may refuse it
    socket
}

fn get(address: SocketAddr, path: &str) -> String {
    std::io::read_to_string(connect(address, format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes())).unwrap_or_default()
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// Connects with large windows for the responses.
fn http2(node: &Node) -> TcpStream {
    let windows = [frame(SETTINGS, 0, 0, &[0, 4, 1, 0, 0, 0]), frame(WINDOW, 0, 0, &[1, 0, 0, 0])].concat();
    connect(node.clients, &[&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &windows].concat())
}

/// Begins a call with an empty request.
fn call(stream: u32, path: &str) -> Vec<u8> {
    call_with(stream, path, ["content-type", "application/grpc"], &[])
}

fn call_with(stream: u32, path: &str, [name, value]: [&str; 2], request: &[u8]) -> Vec<u8> {
    let text = |text: &str| [&[text.len() as u8], text.as_bytes()].concat();
    let headers = [vec![0x83, 0x86, 1, 1, b'x', 4], text(path), vec![0], text(name), text(value)].concat();
    let message = [&[0][..], &(request.len() as u32).to_be_bytes(), request].concat();
    [frame(HEADERS, 4, stream, &headers), frame(DATA, 0, stream, &message)].concat()
}

/// Sends `bytes`, and returns the last of this many responses on `stream`.
fn exchange(socket: &TcpStream, bytes: Vec<u8>, stream: u32, mut responses: usize) -> Vec<u8> {
    let (mut writer, mut reader) = (socket.try_clone().unwrap(), BufReader::new(socket));
    thread::spawn(move || writer.write_all(&bytes));
    loop {
        let (kind, _, id, mut payload) = next_frame(&mut reader);
        assert_ne!(kind, GO_AWAY, "{}", payload.escape_ascii());
        responses -= usize::from(kind == DATA && id == stream);
        if responses == 0 {
            return payload.split_off(5);
        }
    }
}

/// The kind, the flags, the stream and the payload of the next frame.
fn next_frame(mut reader: impl Read) -> (u8, u8, u32, Vec<u8>) {
    let mut head = [0; 9];
    reader.read_exact(&mut head).unwrap();
    let [_, a, b, kind, flags, stream @ ..] = head;
    let mut payload = vec![0; u16::from_be_bytes([a, b]).into()];
    reader.read_exact(&mut payload).unwrap();
    (kind, flags, u32::from_be_bytes(stream), payload)
}

#[test]
fn no_burst_costs_a_connection() {
    let node = Node::start("", 1, "");
    until("200 OK", || get(node.clients, "/health"));
    let renewal = frame(DATA, 0, 1, &[0; 5]);
    let mut burst = call(1, "/etcdserverpb.Lease/LeaseKeepAlive");
    burst.extend(renewal.repeat(5_000));
    burst.extend(
        [frame(PING, 0, 0, &[0; 8]), frame(SETTINGS, 0, 0, &[]), frame(DATA, 0, 1, &[])].concat().repeat(2_000),
    );
    for stream in (3..).step_by(4).take(1_500) {
        let (cancelled, invalid) = (frame(RESET, 0, stream, &[0, 0, 0, 8]), frame(HEADERS, 5, stream + 2, &[0x83]));
        burst.extend([call(stream, "/etcdserverpb.Watch/Watch"), cancelled, invalid].concat());
    }
    burst.extend(renewal);
    exchange(&http2(&node), burst, 1, 5_002);
    until("\npaxos_etcd_call_bytes 0\n", || get(node.clients, "/metrics"));
    let mut broken = http2(&node);
    broken.write_all(&frame(DATA, 0, 0, &[0])).unwrap();
    node.logs("closed a client connection");
}

#[test]
fn a_watch_that_is_not_read_keeps_one_long_response() {
    let node = Node::start("", 1, "");
    until("200 OK", || get(node.clients, "/health"));
    let (mut watcher, header) = (http2(&node), ["te", "trailers"]);
    let no_window = frame(SETTINGS, 0, 0, &[0, 4, 0, 0, 0, 0]);
    let watch = call_with(1, "/etcdserverpb.Watch/Watch", header, &[10, 3, 10, 1, b'k']);
    watcher.write_all(&[no_window, watch].concat()).unwrap();
    until("\netcd_debugging_mvcc_watcher_total 1\n", || get(node.clients, "/metrics"));
    let put = [&[10, 1, b'k', 18, 0x80, 40][..], &[0; 40 << 7]].concat();
    for _ in 0..3 {
        exchange(&http2(&node), call_with(1, "/etcdserverpb.KV/Put", header, &put), 1, 1);
        until("\netcd_debugging_mvcc_events_total 1\n", || get(node.clients, "/metrics"));
    }
    exchange(&watcher, frame(WINDOW, 0, 1, &[1, 0, 0, 0]), 1, 3);
    until("\netcd_debugging_mvcc_events_total 3\n", || get(node.clients, "/metrics"));
}

#[test]
fn a_call_that_has_not_begun_ends_at_its_deadline() {
    let node = Node::start("", 2, "");
    for (service, method) in [("etcdserverpb.KV", "Put"), ("v3lockpb.Lock", "Lock")] {
        let mut client = http2(&node);
        client.write_all(&call_with(1, &format!("/{service}/{method}"), ["grpc-timeout", "1m"], &[])).unwrap();
        until(&format!(r#""DeadlineExceeded",grpc_method="{method}""#), || get(node.clients, "/metrics"));
    }
}

#[test]
fn json_is_not_taken_for_a_call() {
    let node = Node::start("", 1, "");
    let answer = exchange(&http2(&node), call_with(1, "/v3/kv/put", ["content-type", "application/json"], &[]), 1, 1);
    assert!(String::from_utf8_lossy(&answer).contains("no JSON gateway"));
}

#[test]
fn clients_leave_files_for_the_node() {
    let node = Node::start("ulimit -n 128", 1, "");
    let all: Vec<_> = (0..150).map(|_| http2(&node)).collect();
    node.logs("its limit of 32 client connections");
    until("\npaxos_etcd_connections_closed_total 118\n", || get(node.metrics, "/metrics"));
    until("200 OK", || get(node.metrics, "/ready"));
    exchange(&all[0], call(1, "/etcdserverpb.Lease/LeaseGrant"), 1, 1);
    drop(all);
    until("\netcd_debugging_lease_granted_total 1\n", || get(node.clients, "/metrics"));
}

#[test]
fn a_node_is_healthy_only_with_a_quorum() {
    for (nodes, health, code) in [(1, r#""health":"true""#, 1), (2, "RAFT NO LEADER", 2)] {
        let node = Node::start("", nodes, "");
        until(health, || get(node.clients, "/health"));
        for path in ["/livez", "/health?serializable=true", "/version"] {
            until("200 OK", || get(node.clients, path));
        }
        for path in ["/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch"] {
            until(&format!("[8, {code}]"), || format!("{:?}", exchange(&http2(&node), call(1, path), 1, 1)));
        }
    }
}

#[needs("etcdctl", "openssl")]
#[test]
#[cfg_attr(not(feature = "tls"), ignore = "needs the feature tls")]
fn clients_need_a_certificate_if_the_node_has_an_authority() {
    let before = "new() { name=$1; shift; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes \
            -subj /CN=$name -keyout $name.key -out $name.pem \"$@\"; }
        leaf='-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1'
        new ca; new other $leaf; for it in node client; do new $it $leaf -CA ca.pem -CAkey ca.key; done
        echo 'cert-file = \"node.pem\"' >>cluster.toml";
    for authority in ["--client-cert-auth=false", "--client-cert-auth --trusted-ca-file ca.pem"] {
        let node = Node::start(before, 1, &format!("--key-file node.key {authority}"));
        let url = format!("https://{}", node.clients);
        let etcdctl = format!("etcdctl --endpoints {url} --cacert ca.pem --cert client.pem --key client.key");
        until("OK", || node.shell(&format!("{etcdctl} put colour blue")));
        until(&format!("{url}, 1, "), || node.shell(&format!("{etcdctl} endpoint status --cluster")));
        let client =
            format!("printf 'GET /version HTTP/1.1\\r\\n\\r\\n' | openssl s_client -quiet -connect {}", node.clients);
        let is_served = |options| node.shell(&format!("{client} {options}")).contains("etcdserver");
        assert!(is_served("-tls1_2 -cert client.pem -key client.key"));
        assert_eq!(["", "-cert other.pem -key other.key"].map(is_served), [authority.ends_with("false"); 2]);
        assert!(!get(node.clients, "/version").contains("etcdserver"));
        node.logs("does not use TLS");
        assert!(!is_served("-servername localhost:2379"));
        node.logs("invalid server name (SNI)");
        if authority.ends_with("false") {
            let metrics = client.replace("/version", "/metrics");
            until("\npaxos_etcd_certificate_expiry_timestamp_seconds ", || node.shell(&metrics));
            // OpenSSL 3.4 refuses a negative number of days, and earlier versions take no dates.
            let expired = "-CA ca.pem -CAkey ca.key $(openssl x509 -help 2>&1 | grep -q not_after &&
                echo -not_before 20200101000000Z -not_after 20200102000000Z || echo -days -1)";
            for (options, address, cause) in [
                (expired, "127.0.0.1", "node.pem expired at"),
                ("-CA ca.pem -CAkey ca.key", "127.0.0.2", "node.pem is not valid for the name 127.0.0.1"),
                ("-key node.key", "127.0.0.1", "node.pem is self-signed"),
            ] {
                node.shell(&format!(
                    "openssl req -new -key node.key -subj /CN=node -addext subjectAltName=IP:{address} |
                     openssl x509 -req -copy_extensions copy {options} -out bad.pem && mv bad.pem node.pem"
                ));
                until("\npaxos_etcd_certificate_renewal_refused 1", || node.shell(&metrics));
                node.logs(cause);
                until("OK", || node.shell(&format!("{etcdctl} put colour blue")));
            }
        }
    }
}

const PROGRAM: &str = env!("CARGO_BIN_EXE_paxos-etcd");
const NO_LIMIT: [&str; 2] = ["te", "trailers"];
// The kinds of frames.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RESET: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const GO_AWAY: u8 = 7;
const WINDOW: u8 = 8;
