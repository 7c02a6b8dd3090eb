//! Nodes and clients with certificates.

mod authority;
mod renewal;

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    process::{Command, Stdio},
    time::UNIX_EPOCH,
};

use authority::{Authority, CA, CLIENT, NAMED, NODE, VALID};

use paxos_testbed::{WAIT_LIMIT, needs};

use crate::support::{Cluster, Guard, answered, ends_with, eventually, executed, paxos, run};

fn start(cluster: &mut Cluster, node: usize, wrap: impl Fn(Command) -> Command) {
    cluster.kill(node);
    assert!(cluster.start_as(node, wrap), "{}", cluster.log(node));
}

fn logs(cluster: &Cluster, node: usize, words: &str) {
    eventually(&format!("n{node} logs {words:?}"), || cluster.log(node).contains(words));
}

fn works(mut command: Command) -> String {
    let (code, stdout, stderr) = executed(&mut command);
    assert_eq!(code, 0, "{command:?}: {stdout}{stderr}");
    stdout
}

/// Waits until the metrics at this address have this line.
fn has_metric(address: &str, line: &str) {
    eventually(line, || {
        let (mut stream, mut text) = (TcpStream::connect(address).unwrap(), String::new());
        stream.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        stream.read_to_string(&mut text).is_ok() && text.lines().any(|shown| shown == line)
    });
}

/// A store with one node.
fn single(wrap: impl Fn(Command) -> Command) -> Cluster {
    let mut cluster = Cluster::store("multi");
    cluster.addresses.truncate(1);
    start(&mut cluster, 1, wrap);
    cluster
}

#[needs("openssl")]
#[test]
fn a_running_cluster_turns_tls_on_node_by_node() {
    let files = Authority::new();
    files.write("secret", &"7".repeat(64));
    for (protocol, key) in [("multi", "--key secret"), ("raft", "")] {
        let mut cluster = Cluster::store(protocol);
        (1..=3).for_each(|node| start(&mut cluster, node, files.using("", &format!("{key} --new-cluster"))));
        works(files.using("", key)(cluster.kv("put colour blue")));
        for (client, options) in [("", format!("{key} --allow-plaintext")), ("client", key.into())] {
            for node in 1..=3 {
                cluster.kill(node);
                works(files.using(client, key)(cluster.kv("put two nodes")));
                start(&mut cluster, node, files.using("node", &options));
            }
            (1..=3).filter(|_| client.is_empty()).for_each(|node| logs(&cluster, node, "all connections use TLS"));
        }
        assert_eq!(works(files.using("client", key)(cluster.kv("get colour"))), "blue\n");
        ends_with(&mut files.using("", key)(cluster.kv("get colour")), 4, &["accepts only TLS"]);
        start(&mut cluster, 3, files.using("", key));
        logs(&cluster, 3, "accepts only TLS");
        logs(&cluster, 3, "this node was started without certificates");
        logs(&cluster, 1, "the node does not use TLS");
        let mut members = files.using("client", key)(paxos(&format!("members --to {}", cluster.addresses.join(","))));
        eventually("the cause", || run(&mut members).1.contains("n3 responds, but the handshake fails: TLS: "));
        assert!(!cluster.log(3).contains("a peer has connected"));
    }
}

#[needs("openssl")]
#[test]
fn a_wrong_certificate_in_the_first_round_costs_no_quorum_and_needs_no_restart() {
    let files = Authority::new();
    files.issue("second", "ca", NAMED, VALID);
    let mut cluster = Cluster::store("multi");
    let metrics = cluster.addresses.pop().unwrap();
    start(&mut cluster, 1, files.using("node", &format!("--new-cluster --allow-plaintext --metrics {metrics}")));
    start(&mut cluster, 2, files.using("second", "--new-cluster --allow-plaintext"));
    let shows = |line: &str| has_metric(&metrics, line);
    works(cluster.kv("put colour blue"));
    logs(
        &cluster,
        1,
        "not valid for the name 127.0.0.1: its subjectAltName lists only DNS:localhost. It needs IP:127.0.0.1",
    );
    shows("paxos_peer_encrypted{peer=\"n2\"} 0");
    assert!(!cluster.log(1).contains("all connections use TLS"));
    files.issue("second", "ca", NODE, VALID);
    shows("paxos_peer_encrypted{peer=\"n2\"} 1");
    shows("paxos_plaintext_connections 0");
    shows("paxos_certificate_expiry_timestamp_seconds 7258118400");
}

#[needs("openssl")]
#[test]
fn both_sides_name_what_is_wrong_with_a_certificate() {
    let files = Authority::new();
    files.issue("foreign", "foreign", CA, VALID);
    files.write("secret", &"7".repeat(64));
    let mut cluster = single(files.using("node", "--new-cluster --key secret"));
    ends_with(
        &mut files.using("client", "")(cluster.kv("put a b")),
        4,
        &["the caller has no cluster key", "pass --key"],
    );
    let description = format!("cluster = \"paxos\"\nkey = \"secret\"\n[peers]\n1 = \"{}\"", cluster.addresses[0]);
    files.write("cluster.toml", &description);
    // The second command must not wait for its deadline.
    let commands = |cluster: &Cluster| {
        [cluster.kv("put a b --key secret"), paxos("kv put a b --cluster . --deadline 2m")]
            .map(files.using("client", ""))
    };
    for (name, signer, extensions, years, cause) in [
        ("client", "ca", CLIENT, [2020, 2021], "expired at 2021-01-01 00:00:00 UTC"),
        ("client", "ca", CLIENT, [2198, 2200], "is not valid yet: its validity period starts at 2198-01-01"),
        ("client", "foreign", CLIENT, VALID, "is signed by an unknown CA"),
        ("client", "ca", "extendedKeyUsage=serverAuth", VALID, "has the wrong extendedKeyUsage"),
        ("node", "ca", NODE, [2020, 2022], "expired at 2022-01-01"),
        ("node", "ca", NODE, [2199, 2200], "is not valid yet: its validity period starts at 2199-01-01"),
        ("node", "foreign", NODE, VALID, "is signed by an unknown CA"),
        ("node", "ca", NAMED, VALID, "is not valid for the name"),
    ] {
        files.issue(name, signer, extensions, years);
        if name == "node" {
            start(&mut cluster, 1, files.using("node", "--key secret")); // a running node keeps its good certificate
        }
        for mut command in commands(&cluster) {
            let mut client = Guard::spawn(command.arg("--json").stderr(Stdio::null()));
            let line = client.line().unwrap();
            assert!(line.contains(cause) && client.exit_code() == Some(4), "{cause}: {line}");
        }
        let subject = if name == "node" { "node.pem, which" } else { "the caller's certificate" };
        logs(&cluster, 1, &format!("{subject} {cause}"));
    }
    files.issue("node", "ca", NODE, VALID);
    files.issue("client", "ca", CLIENT, VALID);
    start(&mut cluster, 1, files.using("node", "--key secret"));
    _ = commands(&cluster).map(works);
    files.write("node.key", &files.read("client.key"));
    _ = commands(&cluster).map(works);
    logs(&cluster, 1, "rejected the changed TLS files and kept the old ones in use");
    for (options, cause) in [("-tls1_2", "does not offer TLS 1.3"), ("-tls1_3", "presented no certificate")] {
        run(Command::new("openssl").args(["s_client", options, "-connect", &cluster.addresses[0]]));
        logs(&cluster, 1, cause);
    }
}

#[needs("openssl")]
#[test]
fn the_certificate_of_a_client_does_not_make_a_peer() {
    let files = Authority::new();
    for (name, signer, extensions) in [("peers", "peers", CA), ("peer", "peers", NODE), ("other", "ca", NODE)] {
        files.issue(name, signer, extensions, VALID);
    }
    let separate = "--peer-cert-file peer.pem --peer-key-file peer.key --peer-trusted-ca-file peers.pem";
    for (options, client, trusted, cause) in [
        ("--client-cert-auth", "client", "ca", "has a client certificate"),
        ("--peer-cert-allowed-cn spare,node", "other", "ca", "is not in --peer-cert-allowed-cn"),
        (separate, "other", "peers", "is signed by an unknown CA"),
    ] {
        let mut cluster = Cluster::store("multi");
        (1..=2).for_each(|node| start(&mut cluster, node, files.using("node", &format!("--new-cluster {options}"))));
        works(files.using(client, "")(cluster.kv("put colour blue")));
        start(&mut cluster, 3, files.using(client, &format!("--new-cluster --peer-trusted-ca-file {trusted}.pem")));
        (1..=3).for_each(|node| logs(&cluster, node, cause));
        assert_eq!(cluster.log(3).contains("lacks the extendedKeyUsage serverAuth"), client == "client");
        assert!(!cluster.log(3).contains("tls=true") && !cluster.log(3).contains("a peer has connected"));
    }
}

#[needs("openssl")]
#[test]
fn a_certificate_without_extended_key_usage_makes_a_peer_but_client_auth_alone_does_not() {
    let files = Authority::new();
    let address = "subjectAltName=IP:127.0.0.1";
    files.issue("restricted", "ca", &format!("{address}\n{CLIENT}"), VALID);
    files.issue("unrestricted", "ca", address, VALID);
    let mut cluster = Cluster::store("multi");
    start(&mut cluster, 1, files.using("node", "--new-cluster"));
    start(&mut cluster, 2, files.using("restricted", "--new-cluster"));
    logs(&cluster, 1, "has a client certificate, so it cannot connect as a peer");
    assert!(!cluster.log(1).contains("a peer has connected"));
    cluster.kill(2);
    // The write needs the vote of n3.
    start(&mut cluster, 3, files.using("unrestricted", "--new-cluster"));
    works(files.using("client", "")(cluster.kv("put colour blue")));
}

#[needs("openssl")]
#[test]
fn a_refused_peer_is_no_client_unless_the_authority_of_clients_has_signed_it() {
    let files = Authority::new();
    files.issue("clients", "clients", CA, VALID);
    files.issue("other", "ca", NODE, VALID);
    let peers = "--new-cluster --peer-cert-file node.pem --peer-key-file node.key --peer-trusted-ca-file ca.pem \
                 --peer-cert-allowed-cn node";
    files.write("secret", &"7".repeat(64));
    for (clients, prefix) in [("--trusted-ca-file clients.pem", "peer-"), ("", "")] {
        let cluster = single(files.using("", &format!("{peers} {clients} --key secret")));
        let put = |name: &str, allowed: &str| {
            let text = format!(
                "cluster = 'paxos'\nkey = 'secret'\n{prefix}cert-file = '{name}.pem'\n{prefix}key-file = '{name}.key'\n\
                 trusted-ca-file = 'ca.pem'\npeer-cert-allowed-cn = '{allowed}'\n[peers]\n1 = '{}'",
                cluster.addresses[0]
            );
            files.write("cluster.toml", &text);
            files.using("", "")(paxos("kv put a b --cluster . --deadline 20s"))
        };
        works(put("node", "node"));
        ends_with(&mut put("other", "node"), 4, &["the caller's certificate has the common name"]);
        ends_with(&mut put("node", "other"), 4, &["the node's certificate has the common name"]);
    }
}

#[needs("openssl")]
#[test]
fn a_node_warns_before_its_certificate_expires() {
    let files = Authority::new();
    let year = 1970 + u32::try_from(UNIX_EPOCH.elapsed().unwrap().as_secs() / 31_556_952).unwrap();
    files.issue("node", "ca", NODE, [1971, year + 2]);
    logs(&single(files.using("node", "--new-cluster")), 1, &format!("node.pem expires at {}-01-01", year + 2));
}

#[needs("openssl")]
#[test]
fn files_are_read_as_people_save_them() {
    let files = Authority::new();
    let cluster = single(files.using("node", "--new-cluster"));
    let put = || files.using("own", "")(cluster.kv("put colour blue"));
    files.issue("middle", "ca", CA, VALID);
    files.openssl("genrsa -out own.key 2048");
    files.sign("own", "middle", CLIENT, VALID);
    ends_with(&mut put(), 4, &["Any intermediate certificates must follow"]);
    let of_windows = |file| {
        let text = files.read(file);
        format!("\u{feff}{}", text[text.find("-----BEGIN").unwrap()..].trim().replace('\n', " \r\n"))
    };
    files.write("own.pem", &(of_windows("own.pem") + &of_windows("middle.pem")));
    files.write("rsa.key", &files.read("own.key"));
    for format in ["pkcs8 -topk8 -nocrypt", "pkey -traditional"] {
        files.openssl(&format!("{format} -in rsa.key -out own.key"));
        files.write("own.key", &of_windows("own.key"));
        answered(&mut put());
    }
    let (own, middle) =
        files.read("own.pem").split_once("-\u{feff}").map(|(a, b)| (format!("{a}-"), b.to_owned())).unwrap();
    let wide: Vec<_> = format!("\u{feff}Z\u{fc}rich\n{middle}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(files.path("own.pem"), [b"friendlyName: Z\xfcrich\n", own.as_bytes(), &wide].concat()).unwrap();
    answered(&mut put());
    for (command, cause) in [
        ("pkcs8 -topk8 -passout pass:test -in rsa.key", "own.key is encrypted"),
        ("ec -aes128 -passout pass:test -in client.key", "own.key is encrypted"),
        ("pkey -in client.key", "does not match the first certificate in own.pem"),
        ("pkey -outform DER -in rsa.key", "convert it to PEM"),
        ("x509 -in ca.pem", "no complete private key"),
    ] {
        files.openssl(&format!("{command} -out own.key"));
        ends_with(&mut put(), 4, &[cause]);
    }
    let as_in_etcdctl = files.using("", "--cert client.pem --key client.key --cacert ca.pem");
    ends_with(&mut as_in_etcdctl(cluster.kv("status")), 4, &["use --key-file"]);
    ends_with(
        paxos("node --id 1 --peers 1=127.0.0.1:0 --client-cert-auth --data").arg(files.path("n1")),
        2,
        &["--cert-file is missing"],
    );
}

#[needs("openssl")]
#[test]
fn a_node_exits_with_4_while_its_files_may_still_be_written() {
    let files = Authority::new();
    let (cert, key) = (files.read("node.pem"), files.read("node.key"));
    let node = || files.using("node", "--new-cluster")(paxos("node --id 1 --peers 1=127.0.0.1:0 --data n1"));
    for (file, text, code, cause) in [
        ("node.pem", None, 4, "cannot read node.pem"),
        ("node.key", None, 4, "cannot read node.key"),
        ("ca.pem", None, 4, "cannot read ca.pem"),
        ("ca.pem", Some(""), 4, "contains no certificate"),
        ("node.pem", Some(&cert[..cert.len() - 40]), 4, "is incomplete"),
        ("node.key", Some(&key[..key.len() - 40]), 4, "no complete private key"),
        ("node.key", Some(&files.read("client.key")), 4, "does not match"),
        ("node.key", Some(&cert), 2, "no complete private key"),
        ("node.pem", Some(&key), 2, "contains no certificate"),
    ] {
        let good = files.read(file);
        text.map_or_else(|| fs::remove_file(files.path(file)).unwrap(), |text| files.write(file, text));
        ends_with(&mut node(), code, &[cause]);
        files.write(file, &good);
    }
}

/// `tls.md` lists these certificates.
#[needs("openssl")]
#[test]
fn a_node_names_what_it_does_not_support() {
    let files = Authority::new();
    for (name, command) in
        [("curve", "ecparam -name secp521r1 -genkey -out curve.key"), ("short", "genrsa -out short.key 1024")]
    {
        files.openssl(command);
        files.sign(name, name, CA, VALID);
    }
    files.write("trusted.pem", &["ca.pem", "curve.pem", "short.pem"].map(|file| files.read(file)).concat());
    let cluster =
        single(files.using("", "--new-cluster --cert-file node.pem --key-file node.key --trusted-ca-file trusted.pem"));
    files.write("usage", CLIENT);
    files.write("authority", CA);
    files.openssl("req -new -key client.key -subj /CN=client -out client.csr");
    for (signer, options, cause) in [
        ("curve", "usage", "whose key uses the curve P-521"),
        ("short", "usage", "an RSA key shorter than 2048 bits"),
        ("ca", "usage -sha512", "ECDSA with SHA-512"),
        ("ca", "authority", "(CA:TRUE)"),
    ] {
        files.openssl(&format!(
            "x509 -req -in client.csr -CA {signer}.pem -CAkey {signer}.key -set_serial 1 -out client.pem -extfile {options}"
        ));
        ends_with(&mut files.using("client", "")(cluster.kv("put a b")), 4, &["rejected the certificate"]);
        logs(&cluster, 1, cause);
    }
    // Since OpenSSL 3.2, only this option writes version 1, and earlier versions do not have it.
    let old = "req -x509 -key client.key -subj /CN=old -config empty -CA ca.pem -CAkey ca.key -out client.pem";
    files.write("empty", "");
    if run(files.using("", &format!("{old} -x509v1"))(Command::new("openssl")).stdin(Stdio::null())).0 != 0 {
        files.openssl("x509 -req -in client.csr -CA ca.pem -CAkey ca.key -set_serial 1 -out client.pem");
    }
    let client = format!("s_client -quiet -cert client.pem -key client.key -connect {}", cluster.addresses[0]);
    run(&mut files.using("", &client)(Command::new("openssl")));
    logs(&cluster, 1, "the caller's certificate is not an X.509 version 3 certificate");
}

#[needs("openssl")]
#[test]
fn tools_use_host_names_and_the_environment() {
    let files = Authority::new();
    files.issue("node", "ca", NAMED, VALID);
    for protocol in ["", "raft", "cas"] {
        let mut cluster = Cluster::store(protocol);
        cluster.addresses.iter_mut().for_each(|address| *address = address.replace("127.0.0.1", "localhost"));
        let new = if protocol.is_empty() { "" } else { "--new-cluster" };
        (1..=3).for_each(|node| start(&mut cluster, node, files.using("node", new)));
        let tools: &[_] = match protocol {
            "" => &["propose blue --timeout 20s"],
            "raft" => &["kv put colour blue", "members", "backup saved"],
            _ => &["kv put colour blue"],
        };
        for tool in tools {
            let mut command = files.using("", "")(paxos(&format!("{tool} --to {}", cluster.addresses[0])));
            command.env("PAXOS_CERT_FILE", "client.pem").env("PAXOS_KEY_FILE", "client.key");
            command.env("PAXOS_TRUSTED_CA_FILE", "ca.pem");
            eventually(tool, || run(&mut command).0 == 0); // `members` fails during an election
        }
    }
}

#[needs("openssl")]
#[test]
fn a_local_cluster_keeps_its_certificates_also_for_a_new_member() {
    let files = Authority::new();
    let tool = |arguments: &str| works(files.using("", "--cluster here --deadline 20s")(paxos(arguments)));
    // It fills many records of TLS.
    let value = "x".repeat(30_000);
    for name in ["node", ""] {
        let (stdin, starter) = std::io::pipe().unwrap();
        let mut command = files.using(name, "")(paxos("cluster --data here --stop-with-stdin"));
        let mut cluster = Guard::spawn(command.stdin(stdin));
        while !cluster.line().expect("it runs").contains("is ready") {}
        if name.is_empty() {
            tool(&format!("members add 4={}", Cluster::new().addresses[0]));
            assert_eq!(tool("kv get long").trim_end(), value);
            eventually("n4 uses TLS", || files.read("here/n4.log").contains("\"tls\":true"));
        } else {
            tool(&format!("kv put long {value}"));
        }
        drop(starter);
        assert_eq!(cluster.exit_code(), Some(0));
    }
}
