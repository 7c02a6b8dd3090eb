//! Runs `cargo paxos demo` with real processes. The demo kills the leader and checks its own run, so this test only has
//! to confirm its verdict. All other tests of a real cluster are in `laboratory/paxos-cluster-tests`.

use std::process::Command;

#[test]
fn no_write_is_lost_when_the_leader_is_killed() {
    let output = Command::new(env!("CARGO_BIN_EXE_paxos-quick")).arg("demo").env_remove("RUST_LOG").output().unwrap();

    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{stdout}{}", String::from_utf8_lossy(&output.stderr));
    for expected in ["is killed under load", "linearizable", "Verdict: held (all checks passed)"] {
        assert!(stdout.contains(expected), "{expected:?} in {stdout}");
    }
}
