//! Tests a node of the key-value store whose state has diverged.

use std::fs::{self, File};

use paxos_testbed::corrupt_undetectably;

use crate::{
    old_copies::{kv_ok, start_store},
    support::{
        Cluster, EXIT_FAILURE, EXIT_NEGATIVE, assert_exit, eventually, extra_options, paxos, run, succeeds,
        succeeds_with_retries,
    },
};

#[test]
fn a_diverged_node_serves_no_reads_until_it_is_rebuilt() {
    let mut cluster = start_store("multi");
    let n3_address = cluster.addresses[2].clone();
    let stale_read = || paxos(&format!("kv get colour --stale --to {n3_address}"));

    store_colour(&cluster);
    corrupt_n3(&mut cluster);

    assert_exit(&mut stale_read(), EXIT_FAILURE, &["has diverged"]);
    assert_eq!(succeeds_with_retries(&mut cluster.kv_command("get colour")), "turquoise\n");
    eventually("the status shows the alarm", || run(&mut cluster.kv_command("status")).0 == EXIT_NEGATIVE);
    let mut members = paxos(&format!("members --to {}", cluster.addresses.join(",")));
    eventually("the list of members shows the cause", || run(&mut members).1.contains("its state has diverged"));

    cluster.kill(3);
    fs::remove_dir_all(cluster.data_dir(3)).unwrap();
    assert!(cluster.start(3));
    eventually("n3 has recovered the value", || run(&mut stale_read()).1 == "turquoise\n");
}

#[test]
fn a_copy_of_a_state_in_doubt_cannot_confirm_it() {
    for protocol in ["multi", "raft"] {
        let mut cluster = start_store(protocol);
        kv_ok(&cluster, "put first value");
        cluster.kill(3);
        assert!(cluster.start_with(3, extra_options("--checkpoint-past 1")));
        cluster.kill(2);

        // These writes make n3 replace the start of its log with a snapshot, which n2 will need.
        let large_value = cluster.data_dir(1).with_extension("value");
        fs::write(&large_value, [b'x'; 200_000]).unwrap();
        for _ in 0..110 {
            eventually("the write succeeds", || {
                let mut put = cluster.kv_command("put large -");
                put.stdin(File::open(&large_value).unwrap()).output().unwrap().status.success()
            });
        }
        store_colour(&cluster);
        corrupt_n3(&mut cluster);
        eventually("n3 is suspended", || cluster.log(3).contains("n3 has stopped serving clients"));

        // Leave n3 as the only source. Otherwise n2 could catch up from n1's log, and rightly confirm n1's state.
        cluster.kill(1);
        assert!(cluster.start(2));
        let has_logged = |text| cluster.log(3).contains(text);
        eventually("n2 has asked for a snapshot", || has_logged("withholding") || has_logged("serving clients again"));
        assert!(!has_logged("serving clients again"), "{protocol}");
    }
}

#[test]
fn a_suspended_leader_can_only_be_backed_up_as_a_single_node() {
    let mut cluster = start_store("multi");
    store_colour(&cluster);
    cluster.kill(2);
    corrupt_n3(&mut cluster);
    eventually("n1 is suspended", || cluster.log(1).contains("n1 has stopped serving clients"));

    let file = cluster.data_dir(1).with_extension("backup");
    let backup =
        |options: &str| paxos(&format!("backup {} --to {} {options}", file.display(), cluster.addresses.join(",")));
    eventually("the backup fails because of the divergence", || {
        let (code, stdout, stderr) = run(&mut backup("--deadline 2s"));
        assert_ne!(code, 0, "{stdout}");
        stderr.contains("has diverged") && stderr.contains("backup FILE --node")
    });
    succeeds(&mut backup("--node 1"));
}

#[test]
fn a_suspended_leader_transfers_leadership_to_the_only_node_that_still_serves() {
    let mut cluster = start_store("multi");
    store_colour(&cluster);
    corrupt_n3(&mut cluster);
    for node in [1, 2] {
        eventually("the healthy nodes have noticed", || cluster.log(node).contains("ALARM"));
    }
    kv_ok(&cluster, "transfer 2");
    kv_ok(&cluster, "get colour");

    cluster.kill(1);
    let transfer_count = || cluster.log(3).matches("transferring leadership, because").count();
    let earlier_transfers = transfer_count();
    eventually("n3 has led and handed over", || {
        // The command may fail, because n3 leads only for a moment.
        run(&mut paxos(&format!("kv transfer 3 --deadline 2s --to {}", cluster.addresses[1..].join(","))));
        transfer_count() > earlier_transfers
    });
    assert_eq!(kv_ok(&cluster, "get colour"), "turquoise");
}

/// Writes a value, and waits until n3 has stored it.
fn store_colour(cluster: &Cluster) {
    let mut stale_read = paxos(&format!("kv get colour --stale --to {}", cluster.addresses[2]));
    let log_file = cluster.data_dir(3).join("wal");

    // The second write makes n3 store the first one, and the fact that it is chosen.
    kv_ok(cluster, "put colour turquoise");
    eventually("n3 has applied the value", || run(&mut stale_read).1 == "turquoise\n");
    kv_ok(cluster, "put other afterwards");
    eventually("n3 has stored both", || String::from_utf8_lossy(&fs::read(&log_file).unwrap()).contains("afterwards"));
}

/// Restarts n3 with a different value from the one that [`store_colour`] wrote, and waits until it is suspended.
fn corrupt_n3(cluster: &mut Cluster) {
    cluster.kill(3);
    corrupt_undetectably(&cluster.data_dir(3).join("wal"), "turquoise");
    assert!(cluster.start(3));
    eventually("n3 is suspended", || cluster.log(3).contains("n3 has stopped serving clients"));
}
