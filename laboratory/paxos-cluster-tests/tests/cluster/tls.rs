//! Tests of nodes and clients that use TLS certificates. `certs.with_cert(name, options)` returns a function that adds
//! the certificate `name` and the `options` to a command.

mod authority;
mod renewal;

use std::{
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    process::{Command, Stdio},
    time::UNIX_EPOCH,
};

use authority::{Authority, CA_EXTENSIONS, CLIENT_EXTENSIONS, LOCALHOST_EXTENSIONS, NODE_EXTENSIONS, VALID_YEARS};

use paxos_testbed::{WAIT_LIMIT, needs};

use crate::support::{
    Cluster, EXIT_FAILURE, EXIT_USAGE, Guard, assert_exit, eventually, paxos, run, run_with_retries,
    succeeds_with_retries,
};

/// Starts a node, killing it first if it is running, and asserts that it becomes ready.
fn restart_node(cluster: &mut Cluster, node: usize, customise: impl Fn(Command) -> Command) {
    cluster.kill(node);
    assert!(cluster.start_with(node, customise), "{}", cluster.log(node));
}

fn wait_for_log(cluster: &Cluster, node: usize, expected_text: &str) {
    eventually(&format!("n{node} logs {expected_text:?}"), || cluster.log(node).contains(expected_text));
}

/// Runs a client command, asserts that it succeeds, and returns its stdout.
fn run_ok(mut command: Command) -> String {
    let (code, stdout, stderr) = run_with_retries(&mut command);
    assert_eq!(code, 0, "{command:?}: {stdout}{stderr}");
    stdout
}

/// Waits until the metrics served at `address` contain `expected_line`.
fn wait_for_metric(address: &str, expected_line: &str) {
    eventually(expected_line, || {
        let mut stream = TcpStream::connect(address).unwrap();
        let mut text = String::new();
        stream.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        stream.read_to_string(&mut text).is_ok() && text.lines().any(|line| line == expected_line)
    });
}

/// Starts a single-node store. `customise` can change the node's command.
fn start_single_node(customise: impl Fn(Command) -> Command) -> Cluster {
    let mut cluster = Cluster::with_protocol("multi");
    cluster.addresses.truncate(1);
    restart_node(&mut cluster, 1, customise);
    cluster
}

#[needs("openssl")]
#[test]
fn a_running_cluster_can_enable_tls_with_rolling_restarts() {
    let certs = Authority::new();
    certs.write("secret", &"7".repeat(64));

    for (protocol, key_option) in [("multi", "--key secret"), ("raft", "")] {
        let mut cluster = Cluster::with_protocol(protocol);
        for node in 1..=3 {
            restart_node(&mut cluster, node, certs.with_cert("", &format!("{key_option} --new-cluster")));
        }
        run_ok(certs.with_cert("", key_option)(cluster.kv_command("put colour blue")));

        // The first round of restarts adds certificates but still allows plaintext. The second round requires TLS.
        for (client_cert, options) in [("", format!("{key_option} --allow-plaintext")), ("client", key_option.into())] {
            for node in 1..=3 {
                cluster.kill(node);
                run_ok(certs.with_cert(client_cert, key_option)(cluster.kv_command("put two nodes")));
                restart_node(&mut cluster, node, certs.with_cert("node", &options));
            }
            if client_cert.is_empty() {
                for node in 1..=3 {
                    wait_for_log(&cluster, node, "all connections use TLS");
                }
            }
        }

        assert_eq!(run_ok(certs.with_cert("client", key_option)(cluster.kv_command("get colour"))), "blue\n");
        assert_exit(
            &mut certs.with_cert("", key_option)(cluster.kv_command("get colour")),
            EXIT_FAILURE,
            &["accepts only TLS"],
        );

        // A node that restarts without certificates can no longer connect.
        restart_node(&mut cluster, 3, certs.with_cert("", key_option));
        wait_for_log(&cluster, 3, "accepts only TLS");
        wait_for_log(&cluster, 3, "this node was started without certificates");
        wait_for_log(&cluster, 1, "the node does not use TLS");

        let as_client = certs.with_cert("client", key_option);
        let mut members = as_client(paxos(&format!("members --to {}", cluster.addresses.join(","))));
        eventually("the cause", || {
            let (_, stdout, _) = run(&mut members);
            stdout.contains("n3 responds, but the handshake fails: TLS: ")
        });
        assert!(!cluster.log(3).contains("a peer has connected"));
    }
}

/// Enabling TLS takes two rounds of restarts. In the first, the nodes have certificates but still allow plaintext.
#[needs("openssl")]
#[test]
fn a_bad_certificate_in_the_first_round_keeps_the_quorum_and_needs_no_restart() {
    let certs = Authority::new();
    certs.issue("second", "ca", LOCALHOST_EXTENSIONS, VALID_YEARS);

    let mut cluster = Cluster::with_protocol("multi");
    let metrics_address = cluster.addresses.pop().unwrap();
    let n1_options = format!("--new-cluster --allow-plaintext --metrics {metrics_address}");
    restart_node(&mut cluster, 1, certs.with_cert("node", &n1_options));
    restart_node(&mut cluster, 2, certs.with_cert("second", "--new-cluster --allow-plaintext"));

    let expect_metric = |line: &str| wait_for_metric(&metrics_address, line);
    run_ok(cluster.kv_command("put colour blue"));
    let cause = "not valid for the name 127.0.0.1: its subjectAltName lists only DNS:localhost. It needs IP:127.0.0.1";
    wait_for_log(&cluster, 1, cause);
    expect_metric("paxos_peer_encrypted{peer=\"n2\"} 0");
    assert!(!cluster.log(1).contains("all connections use TLS"));

    certs.issue("second", "ca", NODE_EXTENSIONS, VALID_YEARS);
    expect_metric("paxos_peer_encrypted{peer=\"n2\"} 1");
    expect_metric("paxos_plaintext_connections 0");
    // This timestamp is the start of the year 2200.
    expect_metric("paxos_certificate_expiry_timestamp_seconds 7258118400");
}

#[needs("openssl")]
#[test]
fn both_sides_report_what_is_wrong_with_a_certificate() {
    let certs = Authority::new();
    certs.issue("foreign", "foreign", CA_EXTENSIONS, VALID_YEARS);
    certs.write("secret", &"7".repeat(64));
    let mut cluster = start_single_node(certs.with_cert("node", "--new-cluster --key secret"));

    let mut put_without_key = certs.with_cert("client", "")(cluster.kv_command("put a b"));
    assert_exit(&mut put_without_key, EXIT_FAILURE, &["the caller has no cluster key", "pass --key"]);

    let config = format!("cluster = \"paxos\"\nkey = \"secret\"\n[peers]\n1 = \"{}\"", cluster.addresses[0]);
    certs.write("cluster.toml", &config);
    // The second command must fail at once instead of waiting for its long deadline.
    let put_commands = |cluster: &Cluster| {
        [cluster.kv_command("put a b --key secret"), paxos("kv put a b --cluster . --deadline 2m")]
            .map(certs.with_cert("client", ""))
    };

    for (name, signer, extensions, years, cause) in [
        ("client", "ca", CLIENT_EXTENSIONS, [2020, 2021], "expired at 2021-01-01 00:00:00 UTC"),
        ("client", "ca", CLIENT_EXTENSIONS, [2198, 2200], "is not valid yet: its validity period starts at 2198-01-01"),
        ("client", "foreign", CLIENT_EXTENSIONS, VALID_YEARS, "is signed by an unknown CA"),
        ("client", "ca", "extendedKeyUsage=serverAuth", VALID_YEARS, "has the wrong extendedKeyUsage"),
        ("node", "ca", NODE_EXTENSIONS, [2020, 2022], "expired at 2022-01-01"),
        ("node", "ca", NODE_EXTENSIONS, [2199, 2200], "is not valid yet: its validity period starts at 2199-01-01"),
        ("node", "foreign", NODE_EXTENSIONS, VALID_YEARS, "is signed by an unknown CA"),
        ("node", "ca", LOCALHOST_EXTENSIONS, VALID_YEARS, "is not valid for the name"),
    ] {
        certs.issue(name, signer, extensions, years);
        if name == "node" {
            // Restart the node, because a running node would keep using its valid certificate.
            restart_node(&mut cluster, 1, certs.with_cert("node", "--key secret"));
        }

        for mut command in put_commands(&cluster) {
            let mut client = Guard::spawn(command.arg("--json").stderr(Stdio::null()));
            let line = client.line().unwrap();
            assert!(line.contains(cause) && client.exit_code() == Some(EXIT_FAILURE), "{cause}: {line}");
        }

        let subject = if name == "node" { "node.pem, which" } else { "the caller's certificate" };
        wait_for_log(&cluster, 1, &format!("{subject} {cause}"));
    }

    certs.issue("node", "ca", NODE_EXTENSIONS, VALID_YEARS);
    certs.issue("client", "ca", CLIENT_EXTENSIONS, VALID_YEARS);
    restart_node(&mut cluster, 1, certs.with_cert("node", "--key secret"));
    for command in put_commands(&cluster) {
        run_ok(command);
    }

    // The running node ignores a new key that doesn't match its certificate.
    certs.write("node.key", &certs.read("client.key"));
    for command in put_commands(&cluster) {
        run_ok(command);
    }
    wait_for_log(&cluster, 1, "rejected the changed TLS files and kept the old ones in use");

    for (version_flag, cause) in [("-tls1_2", "does not offer TLS 1.3"), ("-tls1_3", "presented no certificate")] {
        run(Command::new("openssl").args(["s_client", version_flag, "-connect", &cluster.addresses[0]]));
        wait_for_log(&cluster, 1, cause);
    }
}

#[needs("openssl")]
#[test]
fn a_client_certificate_cannot_be_used_to_connect_as_a_peer() {
    let certs = Authority::new();
    for (name, signer, extensions) in
        [("peers", "peers", CA_EXTENSIONS), ("peer", "peers", NODE_EXTENSIONS), ("other", "ca", NODE_EXTENSIONS)]
    {
        certs.issue(name, signer, extensions, VALID_YEARS);
    }

    let separate_peer_ca = "--peer-cert-file peer.pem --peer-key-file peer.key --peer-trusted-ca-file peers.pem";
    for (options, client_cert, trusted_ca, cause) in [
        ("--client-cert-auth", "client", "ca", "has a client certificate"),
        ("--peer-cert-allowed-cn spare,node", "other", "ca", "is not in --peer-cert-allowed-cn"),
        (separate_peer_ca, "other", "peers", "is signed by an unknown CA"),
    ] {
        let mut cluster = Cluster::with_protocol("multi");
        for node in 1..=2 {
            restart_node(&mut cluster, node, certs.with_cert("node", &format!("--new-cluster {options}")));
        }
        run_ok(certs.with_cert(client_cert, "")(cluster.kv_command("put colour blue")));

        let n3_options = format!("--new-cluster --peer-trusted-ca-file {trusted_ca}.pem");
        restart_node(&mut cluster, 3, certs.with_cert(client_cert, &n3_options));
        for node in 1..=3 {
            wait_for_log(&cluster, node, cause);
        }
        assert_eq!(cluster.log(3).contains("lacks the extendedKeyUsage serverAuth"), client_cert == "client");
        assert!(!cluster.log(3).contains("tls=true") && !cluster.log(3).contains("a peer has connected"));
    }
}

#[needs("openssl")]
#[test]
fn a_peer_certificate_may_omit_extended_key_usage_but_not_be_client_only() {
    let certs = Authority::new();
    let alt_name = "subjectAltName=IP:127.0.0.1";
    certs.issue("restricted", "ca", &format!("{alt_name}\n{CLIENT_EXTENSIONS}"), VALID_YEARS);
    certs.issue("unrestricted", "ca", alt_name, VALID_YEARS);

    let mut cluster = Cluster::with_protocol("multi");
    restart_node(&mut cluster, 1, certs.with_cert("node", "--new-cluster"));
    restart_node(&mut cluster, 2, certs.with_cert("restricted", "--new-cluster"));
    wait_for_log(&cluster, 1, "has a client certificate, so it cannot connect as a peer");
    assert!(!cluster.log(1).contains("a peer has connected"));

    cluster.kill(2);
    // With n2 down, the write needs n3's vote.
    restart_node(&mut cluster, 3, certs.with_cert("unrestricted", "--new-cluster"));
    run_ok(certs.with_cert("client", "")(cluster.kv_command("put colour blue")));
}

#[needs("openssl")]
#[test]
fn a_rejected_peer_cannot_act_as_a_client_unless_the_client_ca_signed_it() {
    let certs = Authority::new();
    certs.issue("clients", "clients", CA_EXTENSIONS, VALID_YEARS);
    certs.issue("other", "ca", NODE_EXTENSIONS, VALID_YEARS);
    let peer_options = "--new-cluster --peer-cert-file node.pem --peer-key-file node.key --peer-trusted-ca-file ca.pem \
                 --peer-cert-allowed-cn node";
    certs.write("secret", &"7".repeat(64));

    for (client_options, setting_prefix) in [("--trusted-ca-file clients.pem", "peer-"), ("", "")] {
        let cluster = start_single_node(certs.with_cert("", &format!("{peer_options} {client_options} --key secret")));
        let put_command = |cert_name: &str, allowed_name: &str| {
            let config = format!(
                "cluster = 'paxos'\nkey = 'secret'\n{setting_prefix}cert-file = '{cert_name}.pem'\n\
                 {setting_prefix}key-file = '{cert_name}.key'\n\
                 trusted-ca-file = 'ca.pem'\npeer-cert-allowed-cn = '{allowed_name}'\n[peers]\n1 = '{}'",
                cluster.addresses[0]
            );
            certs.write("cluster.toml", &config);
            certs.with_cert("", "")(paxos("kv put a b --cluster . --deadline 20s"))
        };

        run_ok(put_command("node", "node"));
        assert_exit(&mut put_command("other", "node"), EXIT_FAILURE, &["the caller's certificate has the common name"]);
        assert_exit(&mut put_command("node", "other"), EXIT_FAILURE, &["the node's certificate has the common name"]);
    }
}

#[needs("openssl")]
#[test]
fn a_node_warns_before_its_certificate_expires() {
    let certs = Authority::new();
    // A node warns during the last tenth of its certificate's validity period. 31,556,952 seconds is the average length
    // of a year.
    let year = 1970 + u32::try_from(UNIX_EPOCH.elapsed().unwrap().as_secs() / 31_556_952).unwrap();
    certs.issue("node", "ca", NODE_EXTENSIONS, [1971, year + 2]);

    let cluster = start_single_node(certs.with_cert("node", "--new-cluster"));
    wait_for_log(&cluster, 1, &format!("node.pem expires at {}-01-01", year + 2));
}

#[needs("openssl")]
#[test]
fn unusual_certificates_are_accepted() {
    let certs = Authority::new();
    // Strict parsers reject dates before 1970, and serial numbers that are negative or longer than 20 bytes.
    certs.sign("ca", "ca", CA_EXTENSIONS, [1960, 9999]);
    certs.write("serial", &format!("{}\n", "7f".repeat(30)));
    certs.sign("node", "ca", NODE_EXTENSIONS, VALID_YEARS);

    // This mask makes the common name a T61String.
    certs.write("config", "[req]\ndistinguished_name=names\nstring_mask=MASK:4\n[names]\n");
    certs.write("extensions", CLIENT_EXTENSIONS);
    certs.openssl("req -new -config config -key client.key -subj /CN=client -out request");
    certs.openssl("x509 -req -in request -CA ca.pem -CAkey ca.key -set_serial -5 -extfile extensions -out client.pem");

    let cluster = start_single_node(certs.with_cert("node", "--new-cluster"));
    succeeds_with_retries(&mut certs.with_cert("client", "")(cluster.kv_command("put colour blue")));
}

#[needs("openssl")]
#[test]
fn pem_files_are_read_in_the_formats_that_people_save_them_in() {
    let certs = Authority::new();
    let cluster = start_single_node(certs.with_cert("node", "--new-cluster"));
    let put_command = || certs.with_cert("own", "")(cluster.kv_command("put colour blue"));

    certs.issue("middle", "ca", CA_EXTENSIONS, VALID_YEARS);
    certs.openssl("genrsa -out own.key 2048");
    certs.sign("own", "middle", CLIENT_EXTENSIONS, VALID_YEARS);
    assert_exit(&mut put_command(), EXIT_FAILURE, &["Any intermediate certificates must follow"]);

    // Returns a file's PEM text with a byte order mark, trailing spaces and CRLF line endings.
    let windows_style = |file| {
        let text = certs.read(file);
        format!("\u{feff}{}", text[text.find("-----BEGIN").unwrap()..].trim().replace('\n', " \r\n"))
    };
    certs.write("own.pem", &(windows_style("own.pem") + &windows_style("middle.pem")));
    certs.write("rsa.key", &certs.read("own.key"));
    for conversion in ["pkcs8 -topk8 -nocrypt", "pkey -traditional"] {
        certs.openssl(&format!("{conversion} -in rsa.key -out own.key"));
        certs.write("own.key", &windows_style("own.key"));
        succeeds_with_retries(&mut put_command());
    }

    // A file may be in UTF-16 or have Latin-1 text outside its blocks, but it can't mix UTF-16 with another encoding.
    let chain = certs.read("own.pem");
    let utf16_chain: Vec<_> = chain.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let latin1_chain = [b"friendlyName: Z\xfcrich\n", chain.as_bytes()].concat();
    for (first, second) in [(&utf16_chain, &latin1_chain), (&latin1_chain, &utf16_chain)] {
        fs::write(certs.path("own.pem"), [&first[..], second].concat()).unwrap();
        assert_exit(&mut put_command(), EXIT_FAILURE, &["own.pem", "UTF-16"]);
        fs::write(certs.path("own.pem"), first).unwrap();
        succeeds_with_retries(&mut put_command());
    }

    // Key files that can't be used get a specific error.
    for (command, cause) in [
        ("pkcs8 -topk8 -passout pass:test -in rsa.key", "own.key is encrypted"),
        ("ec -aes128 -passout pass:test -in client.key", "own.key is encrypted"),
        ("pkey -in client.key", "does not match the first certificate in own.pem"),
        ("pkey -outform DER -in rsa.key", "convert it to PEM"),
        ("x509 -in ca.pem", "no complete private key"),
    ] {
        certs.openssl(&format!("{command} -out own.key"));
        assert_exit(&mut put_command(), EXIT_FAILURE, &[cause]);
    }

    // etcdctl uses `--key` for the private key, but here that option is the cluster key.
    let with_etcdctl_options = certs.with_cert("", "--cert client.pem --key client.key --cacert ca.pem");
    assert_exit(&mut with_etcdctl_options(cluster.kv_command("status")), EXIT_FAILURE, &["use --key-file"]);

    let mut node = paxos("node --id 1 --peers 1=127.0.0.1:0 --client-cert-auth --data");
    assert_exit(node.arg(certs.path("n1")), EXIT_USAGE, &["--cert-file is missing"]);
}

/// Exit code 4 lets a service manager restart the node, which helps if a file is missing or only partly written. A
/// certificate in place of a key, or the other way round, is a configuration error (2).
#[needs("openssl")]
#[test]
fn a_node_exits_with_4_if_its_tls_files_may_be_incomplete() {
    let certs = Authority::new();
    let cert = certs.read("node.pem");
    let key = certs.read("node.key");
    let node_command =
        || certs.with_cert("node", "--new-cluster")(paxos("node --id 1 --peers 1=127.0.0.1:0 --data n1"));

    for (file, contents, code, cause) in [
        ("node.pem", None, EXIT_FAILURE, "cannot read node.pem"),
        ("node.key", None, EXIT_FAILURE, "cannot read node.key"),
        ("ca.pem", None, EXIT_FAILURE, "cannot read ca.pem"),
        ("ca.pem", Some(""), EXIT_FAILURE, "contains no certificate"),
        ("node.pem", Some(&cert[..cert.len() - 40]), EXIT_FAILURE, "is incomplete"),
        ("node.key", Some(&key[..key.len() - 40]), EXIT_FAILURE, "no complete private key"),
        ("node.key", Some(&certs.read("client.key")), EXIT_FAILURE, "does not match"),
        ("node.key", Some(&cert), EXIT_USAGE, "no complete private key"),
        ("node.pem", Some(&key), EXIT_USAGE, "contains no certificate"),
    ] {
        let original = certs.read(file);
        match contents {
            Some(contents) => certs.write(file, contents),
            None => fs::remove_file(certs.path(file)).unwrap(),
        }

        assert_exit(&mut node_command(), code, &[cause]);
        certs.write(file, &original);
    }
}

/// The book's `tls.md` lists these unsupported kinds of certificate.
#[needs("openssl")]
#[test]
fn a_node_explains_why_a_certificate_is_unsupported() {
    let certs = Authority::new();
    for (name, command) in
        [("curve", "ecparam -name secp521r1 -genkey -out curve.key"), ("short", "genrsa -out short.key 1024")]
    {
        certs.openssl(command);
        certs.sign(name, name, CA_EXTENSIONS, VALID_YEARS);
    }

    certs.write("trusted.pem", &["ca.pem", "curve.pem", "short.pem"].map(|file| certs.read(file)).concat());
    let cluster = start_single_node(
        certs.with_cert("", "--new-cluster --cert-file node.pem --key-file node.key --trusted-ca-file trusted.pem"),
    );

    certs.write("usage", CLIENT_EXTENSIONS);
    certs.write("authority", CA_EXTENSIONS);
    certs.openssl("req -new -key client.key -subj /CN=client -out client.csr");
    for (signer, options, cause) in [
        ("curve", "usage", "whose key uses the curve P-521"),
        ("short", "usage", "an RSA key shorter than 2048 bits"),
        ("ca", "usage -sha512", "ECDSA with SHA-512"),
        ("ca", "authority", "(CA:TRUE)"),
    ] {
        certs.openssl(&format!(
            "x509 -req -in client.csr -CA {signer}.pem -CAkey {signer}.key -set_serial 1 -out client.pem \
             -extfile {options}"
        ));
        assert_exit(
            &mut certs.with_cert("client", "")(cluster.kv_command("put a b")),
            EXIT_FAILURE,
            &["rejected the certificate"],
        );
        wait_for_log(&cluster, 1, cause);
    }

    // Create an X.509 version 1 certificate. OpenSSL 3.2 and later only do so with `-x509v1`, which earlier versions
    // don't have.
    let request_arguments =
        "req -x509 -key client.key -subj /CN=old -config empty -CA ca.pem -CAkey ca.key -out client.pem";
    certs.write("empty", "");
    let mut request = certs.with_cert("", &format!("{request_arguments} -x509v1"))(Command::new("openssl"));
    let (code, ..) = run(request.stdin(Stdio::null()));
    if code != 0 {
        certs.openssl("x509 -req -in client.csr -CA ca.pem -CAkey ca.key -set_serial 1 -out client.pem");
    }

    let client_arguments =
        format!("s_client -quiet -cert client.pem -key client.key -connect {}", cluster.addresses[0]);
    run(&mut certs.with_cert("", &client_arguments)(Command::new("openssl")));
    wait_for_log(&cluster, 1, "the caller's certificate is not an X.509 version 3 certificate");
}

#[needs("openssl")]
#[test]
fn commands_support_host_names_and_tls_environment_variables() {
    let certs = Authority::new();
    certs.issue("node", "ca", LOCALHOST_EXTENSIONS, VALID_YEARS);

    // The empty protocol stands for single-decree nodes.
    for protocol in ["", "raft", "cas"] {
        let mut cluster = Cluster::with_protocol(protocol);
        for address in &mut cluster.addresses {
            *address = address.replace("127.0.0.1", "localhost");
        }

        for node in 1..=3 {
            restart_node(&mut cluster, node, certs.with_cert("node", "--new-cluster"));
        }

        let subcommands: &[_] = match protocol {
            "" => &["propose blue --deadline 20s"],
            "raft" => &["kv put colour blue", "members", "backup saved"],
            _ => &["kv put colour blue"],
        };
        for subcommand in subcommands {
            let mut command = certs.with_cert("", "")(paxos(&format!("{subcommand} --to {}", cluster.addresses[0])));
            command.env("PAXOS_CERT_FILE", "client.pem").env("PAXOS_KEY_FILE", "client.key");
            command.env("PAXOS_TRUSTED_CA_FILE", "ca.pem");
            // Retry, because `members` fails during an election.
            eventually(subcommand, || {
                let (code, ..) = run(&mut command);
                code == 0
            });
        }
    }
}

#[needs("openssl")]
#[test]
fn a_local_cluster_remembers_its_certificates_and_uses_them_for_new_members() {
    let certs = Authority::new();
    let run_client = |arguments: &str| run_ok(certs.with_cert("", "--cluster here --deadline 20s")(paxos(arguments)));
    // A value that spans several TLS records.
    let value = "x".repeat(30_000);

    // The first run is given the certificates, and the second run has to remember them.
    for cert_name in ["node", ""] {
        let (stdin, stdin_writer) = std::io::pipe().unwrap();
        let mut command = certs.with_cert(cert_name, "")(paxos("cluster --cluster here --stop-with-stdin"));
        let mut supervisor = Guard::spawn(command.stdin(stdin));
        while !supervisor.line().expect("it runs").contains("is ready") {}

        if cert_name.is_empty() {
            run_client(&format!("members add 4={}", Cluster::single_decree().addresses[0]));
            assert_eq!(run_client("kv get long").trim_end(), value);
            eventually("n4 uses TLS", || certs.read("here/n4.log").contains("\"tls\":true"));
        } else {
            run_client(&format!("kv put long {value}"));
        }

        drop(stdin_writer);
        assert_eq!(supervisor.exit_code(), Some(0));
    }
}
