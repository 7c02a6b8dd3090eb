//! Tests a node of the key-value store whose state has diverged.

use std::fs;

use paxos_testbed::corrupt_undetectably;

use crate::{
    old_copies::{kv_ok, start_store},
    support::{EXIT_FAILURE, EXIT_NEGATIVE, assert_exit, eventually, paxos, run, succeeds_with_retries},
};

#[test]
fn a_diverged_node_serves_no_reads_until_it_is_rebuilt() {
    let mut cluster = start_store("multi");
    let n3_address = cluster.addresses[2].clone();
    let stale_read = || paxos(&format!("kv get colour --stale --to {n3_address}"));
    let n3_has_the_value = || run(&mut stale_read()).1 == "turquoise\n";

    // The second write makes n3 store the first one, and the fact that it is chosen.
    let log_file = cluster.data_dir(3).join("wal");
    kv_ok(&cluster, "put colour turquoise");
    eventually("n3 has applied the value", n3_has_the_value);
    kv_ok(&cluster, "put other afterwards");
    eventually("n3 has stored both", || String::from_utf8_lossy(&fs::read(&log_file).unwrap()).contains("afterwards"));

    cluster.kill(3);
    corrupt_undetectably(&log_file, "turquoise");
    assert!(cluster.start(3));
    eventually("n3 is suspended", || cluster.log(3).contains("n3 has stopped serving clients"));

    assert_exit(&mut stale_read(), EXIT_FAILURE, &["has diverged"]);
    assert_eq!(succeeds_with_retries(&mut cluster.kv_command("get colour")), "turquoise\n");
    eventually("the status shows the alarm", || run(&mut cluster.kv_command("status")).0 == EXIT_NEGATIVE);
    let mut members = paxos(&format!("members --to {}", cluster.addresses.join(",")));
    eventually("the list of members shows the cause", || run(&mut members).1.contains("its state has diverged"));

    cluster.kill(3);
    fs::remove_dir_all(cluster.data_dir(3)).unwrap();
    assert!(cluster.start(3));
    eventually("n3 has recovered the value", n3_has_the_value);
}
