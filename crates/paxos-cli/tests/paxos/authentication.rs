//! Tests that a node doesn't serve the network without authentication, and that nodes and clients reject key files
//! that other users can access. Every address other than loopback exists only in the test's own network namespace.
#![cfg(target_os = "linux")]

use std::{fs, process::Command};

use paxos_testbed::{in_private_network, needs, reserve_address, write_private};
use tempfile::TempDir;

use crate::support::{EXIT_FAILURE, EXIT_USAGE, Guard, paxos, run, succeeds, succeeds_with_retries};

const TLS_OPTIONS: &str = "--cert-file node.pem --key-file node.key --trusted-ca-file ca.pem";

#[needs("namespaces", "ip")]
#[test]
fn a_node_without_a_key_serves_only_loopback() {
    in_private_network("authentication::a_node_without_a_key_serves_only_loopback", || {
        let site = Site::new();
        for node in ["node", "node --protocol raft", "node --protocol cas", "node basic"] {
            for addresses in [
                "1=192.0.2.1:7001",
                "1=0.0.0.0:7001",
                "1=127.0.0.1:7001 --listen 0.0.0.0:7001",
                "1=127.0.0.1:7001 --listen [::]:7001",
                "1=127.0.0.1:7001 --listen [::ffff:192.0.2.1]:7001",
                // With a peer on another machine, a name that resolves to loopback stands for all addresses.
                "1=localhost:7001,2=192.0.2.2:7002",
            ] {
                let command = format!("{node} --new-cluster --peers {addresses}");
                site.assert_refused(&command, &["--key", "(umask 077; openssl rand", "--allow-unauthenticated"]);
            }
        }
        site.assert_refused("node --join --peers 1=192.0.2.1:7001,2=192.0.2.2:7002", &["n1 refuses to serve"]);

        for addresses in ["1=127.0.0.2:7001", "1=localhost:7001", "1=192.0.2.1:7001 --listen 127.0.0.1:7001"] {
            site.start(&format!("node --new-cluster --peers {addresses}"));
        }
        // A peer whose name can't be resolved doesn't make the node leave loopback.
        site.start("node --new-cluster --peers 1=localhost:7001,2=no..host:7002");
    });
}

#[needs("namespaces", "ip")]
#[test]
fn a_key_or_an_explicit_option_lets_a_node_serve_the_network() {
    in_private_network("authentication::a_key_or_an_explicit_option_lets_a_node_serve_the_network", || {
        let site = Site::new();
        for node in ["node", "node basic"] {
            for option in ["--key key", "--allow-unauthenticated"] {
                site.start(&format!("{node} --new-cluster --peers 1=192.0.2.1:7001 {option}"));
            }
        }

        for (value, expected_code) in [("false", EXIT_USAGE), ("true", 0)] {
            let mut node = site.node("node --new-cluster --peers 1=192.0.2.1:7001 --stop-with-stdin");
            assert_eq!(run(node.env("PAXOS_ALLOW_UNAUTHENTICATED", value)).0, expected_code);
        }

        // Clients read the same file as the node.
        let config = "allow-unauthenticated = true\n[peers]\n1 = '192.0.2.1:7001'\n";
        fs::write(site.0.path().join("cluster.toml"), config).unwrap();
        let _node = site.start("node --new-cluster --config cluster.toml");
        succeeds_with_retries(&mut site.command("kv put colour blue --cluster ."));
    });
}

#[needs("namespaces", "ip", "openssl")]
#[test]
fn tls_counts_only_if_callers_need_a_certificate() {
    in_private_network("authentication::tls_counts_only_if_callers_need_a_certificate", || {
        let site = Site::with_certificates();
        let node = format!("node --new-cluster --peers 1=192.0.2.1:7001 {TLS_OPTIONS}");

        site.start(&node);
        site.start(&format!("{node} --allow-plaintext --key key"));
        site.assert_refused(&format!("{node} --allow-plaintext"), &["with --allow-plaintext, a caller doesn't need"]);
    });
}

#[cfg(feature = "etcd")]
#[needs("namespaces", "ip", "openssl")]
#[test]
fn each_port_of_an_etcd_node_needs_its_own_authentication() {
    in_private_network("authentication::each_port_of_an_etcd_node_needs_its_own_authentication", || {
        let site = Site::with_certificates();
        let node = |options: &str| format!("etcd node --new-cluster --peers 1=192.0.2.1:2380 {options}");
        let peer_tls_options = TLS_OPTIONS.replace("--", "--peer-");

        for options in ["--key key", "--key key --cert-file node.pem --key-file node.key", &peer_tls_options] {
            let command = node(&format!("--listen-clients 0.0.0.0:2379 {options}"));
            site.assert_refused(&command, &["etcd clients at 0.0.0.0:2379", "--trusted-ca-file"]);
        }
        site.assert_refused(&node(&format!("{TLS_OPTIONS} --client-cert-auth")), &["serve 192.0.2.1:2380", "--key"]);

        site.start(&node("--key key"));
        site.start(&node(&format!("--listen-clients 0.0.0.0:2379 --key key {TLS_OPTIONS}")));
        site.start(&node(&format!("--listen-clients 0.0.0.0:2379 {peer_tls_options} {TLS_OPTIONS}")));
        site.start(&node("--listen-clients 0.0.0.0:2379 --allow-unauthenticated"));
    });
}

#[test]
fn a_key_file_is_accepted_only_if_other_users_have_no_access() {
    let site = Site::new();
    let address = reserve_address();
    let node = format!("node --new-cluster --peers 1={address} --key key");
    fs::write(site.0.path().join("cluster.toml"), format!("key = 'key'\n[peers]\n1 = '{address}'\n")).unwrap();

    for (mode, problem) in [("644", "every user can read it (mode 644)"), ("602", "every user can write it")] {
        site.shell(&format!("chmod {mode} key"));
        site.assert_refused(&node, &[problem, "chmod o-rwx /"]);

        let with_key = format!("--to {address} --key key");
        for client in [&format!("kv get k {with_key}"), &format!("learn {with_key}"), "kv get k --cluster ."] {
            let (code, _, stderr) = run(&mut site.command(client));
            assert!(code == EXIT_FAILURE && stderr.contains(problem) && stderr.contains("chmod"), "{stderr}");
        }
    }

    for mode in ["400", "440", "660"] {
        site.shell(&format!("chmod {mode} key"));
        site.start(&node);
    }
}

#[test]
fn the_suggested_command_makes_a_key_file_private() {
    let site = Site::new();
    site.shell("mv key \"ann's key\" && chmod 666 ann* && ln -s ann* key");
    let node = format!("node --new-cluster --peers 1={} --key key", reserve_address());

    let message = site.assert_refused(&node, &["chmod"]);
    site.shell(message.split('`').nth(1).unwrap());
    site.start(&node);
}

#[test]
fn the_suggested_copy_works_where_the_key_file_cannot_be_changed() {
    let site = Site::new();
    site.shell("mkdir home && mv key \"ann's key\" && chmod 444 ann* && ln -s ann* key");
    let node = format!("node --new-cluster --peers 1={} --key", reserve_address());

    let message = site.assert_refused(&format!("{node} key"), &["read-only file system", "defaultMode"]);
    let copy_command = message.split('`').nth(3).unwrap();
    site.shell(&format!("HOME=$PWD/home; {copy_command} && ln -s home/* copy"));
    site.start(&format!("{node} copy"));
}

#[needs("cc")]
#[test]
fn no_cluster_is_created_on_a_file_system_that_ignores_permissions() {
    let site = Site::new();
    // With this library and no umask, every user can access the files that are created under `drive`.
    let library = "#include <fcntl.h>\n#include <string.h>
        int open64(const char *path, int flags, int mode) {
            return openat(AT_FDCWD, path, flags, strstr(path, \"drive/\") ? 0777 : mode);
        }";
    fs::write(site.0.path().join("drive.c"), library).unwrap();
    site.shell("cc -shared -fPIC drive.c -o drive.so && mkdir drive");
    let run_paxos = |arguments: &str| {
        let script = format!("umask 0; TMPDIR=drive LD_PRELOAD=$PWD/drive.so '{}' {arguments}", crate::PROGRAM);
        run(Command::new("bash").args(["-c", &script]).current_dir(&site.0))
    };

    for arguments in ["cluster --stop-with-stdin --cluster drive/cluster", "demo --data drive/demo", "demo"] {
        let (code, _, stderr) = run_paxos(arguments);
        assert_eq!(code, EXIT_FAILURE, "{arguments}: {stderr}");
        assert!(stderr.contains("help: use a directory on another file system"), "{arguments}: {stderr}");
    }
    site.shell("test -z \"$(find drive -name key)\"");

    let (code, _, stderr) = run_paxos("cluster --stop-with-stdin --cluster elsewhere");
    assert_eq!(code, 0, "{stderr}");
}

#[test]
fn a_key_can_come_from_a_pipe() {
    let site = Site::new();
    let address = reserve_address();
    let _node = site.start(&format!("node --new-cluster --peers 1={address} --key key"));
    succeeds_with_retries(&mut site.command(&format!("kv put colour blue --to {address} --key key")));

    let get = format!("'{}' kv get colour --deadline 60s --to {address} --key", crate::PROGRAM);
    site.shell(&format!("{get} <(cat key) && cat key | {get} /dev/stdin"));
}

#[needs("openssl")]
#[test]
fn a_tls_private_key_must_be_private_too() {
    let site = Site::with_certificates();
    let node = format!("node --new-cluster --peers 1={} {TLS_OPTIONS}", reserve_address());

    site.shell("chmod 644 node.key");
    site.assert_refused(&node, &["node.key, because every user can read it", "chmod o-rwx"]);
    site.shell("chmod 640 node.key");
    site.start(&node);
}

/// The directory in which a test's commands run. It starts with a private cluster key in the file `key`.
struct Site(TempDir);

impl Site {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        write_private(directory.path().join("key"), "5a".repeat(32));
        Self(directory)
    }

    /// Like [`new`](Self::new), but also creates the files that [`TLS_OPTIONS`] refers to.
    fn with_certificates() -> Self {
        let site = Self::new();
        let new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc";
        site.shell(&format!(
            "exec 2>&1; {new} -subj /CN=ca -keyout ca.key -out ca.pem && \
             {new} -subj /CN=node -keyout node.key -out node.pem -CA ca.pem -CAkey ca.key \
             -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1,IP:192.0.2.1"
        ));
        site
    }

    fn shell(&self, script: &str) {
        succeeds(Command::new("bash").args(["-c", script]).current_dir(&self.0));
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = paxos(arguments);
        command.current_dir(&self.0);
        command
    }

    /// Removes the previous node's data, and builds the command for a new node 1.
    fn node(&self, arguments: &str) -> Command {
        self.shell("rm -rf n1");
        self.command(&format!("{arguments} --id 1 --data n1"))
    }

    /// Starts a node, and asserts that it becomes ready.
    fn start(&self, arguments: &str) -> Guard {
        let node = Guard::spawn(&mut self.node(arguments));
        assert!(node.line().is_some_and(|line| line.starts_with("n1 is ready")), "{arguments}");
        node
    }

    /// Asserts that a node rejects its options without writing anything, and returns its error message.
    fn assert_refused(&self, arguments: &str, expected_texts: &[&str]) -> String {
        // If the node does start, it stops at the end of its stdin, so that the test fails instead of hanging.
        let (code, _, stderr) = run(&mut self.node(&format!("{arguments} --stop-with-stdin")));

        assert_eq!(code, EXIT_USAGE, "{arguments}: {stderr}");
        assert!(expected_texts.iter().all(|text| stderr.contains(text)), "{arguments}: {stderr}");
        assert!(!self.0.path().join("n1").exists(), "{arguments}");
        stderr
    }
}
