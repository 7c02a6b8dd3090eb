//! Runs `cargo paxos demo` with real processes. `laboratory/paxos-cluster-tests` has all other tests with a real
//! cluster.

use std::process::Command;

#[test]
fn the_leader_is_killed_and_no_write_is_lost() {
    let demo = Command::new(env!("CARGO_BIN_EXE_paxos-quick")).arg("demo").env_remove("RUST_LOG").output().unwrap();
    let shown = String::from_utf8_lossy(&demo.stdout);
    assert!(demo.status.success(), "{shown}{}", String::from_utf8_lossy(&demo.stderr));
    for words in ["is killed under load", "linearizable", "Verdict: held (all checks passed)"] {
        assert!(shown.contains(words), "{words:?} in {shown}");
    }
}
