//! Runs a test in a network namespace of its own, where it can use addresses other than loopback without reaching any
//! other machine or being reachable from one.

use std::{env, process::Command};

use crate::process::run;

/// Runs `test` in a new network namespace, in which the addresses 192.0.2.0/24 (RFC 5737) are local.
///
/// A process with several threads can't move to a new user namespace, so this starts the test program again. `name` is
/// the calling test's name, including its module. Mark that test with `#[needs("namespaces", "ip")]`.
pub fn in_private_network(name: &str, test: impl FnOnce()) {
    if env::var_os(INSIDE_VARIABLE).is_some() {
        return test();
    }

    let (_, user_id, _) = run(Command::new("id").arg("-u"));
    let mut command = Command::new("unshare");
    if user_id.trim() != "0" {
        command.arg("--map-root-user");
    }
    command.args(["--net", "sh", "-c", SETUP_SCRIPT]).arg(env::current_exe().unwrap()).args(["--exact", name]);

    let (code, stdout, stderr) = run(command.env(INSIDE_VARIABLE, "1"));
    assert!(code == 0 && stdout.contains(" 1 passed"), "{stdout}{stderr}");
}

/// The environment variable that tells the test program that it is already in the namespace.
const INSIDE_VARIABLE: &str = "TEST_IN_PRIVATE_NETWORK";
const SETUP_SCRIPT: &str =
    r#"PATH=$PATH:/usr/sbin:/sbin; ip link set lo up && ip address add 192.0.2.1/24 dev lo && exec "$0" "$@""#;
