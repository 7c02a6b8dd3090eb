//! Tests of what client commands report when they get no result: what happened at each node, whether the request may
//! have been executed, and only advice that works.

use std::{
    path::Path,
    process::{Command, Stdio},
};

use paxos_testbed::{Relay, poll};

use crate::{
    local::Local,
    support::{Cluster, Guard, answered, founding, paxos, run},
};

const WRITES: [&str; 4] = ["kv put a b", "kv cas a b --absent", "kv append a b", "kv delete a"];
const READS: [&str; 2] = ["kv get a", "kv range"];
const NOT_EXECUTED: &str = "the request was not executed: ";
const ALL_DOWN: &str = "n1, n2 and n3 are unreachable (connection refused)";

/// A command that runs in `place` and soon gives up.
fn tool(place: &Path, arguments: &str) -> Command {
    let mut command = paxos(&format!("{arguments} --deadline 500ms"));
    command.current_dir(place);
    command
}

/// Repeats a command until it has this exit code and prints all the `words`, because the deadline can end an attempt
/// early on a busy machine. Then checks that it prints nothing `wrong`, and returns its output.
#[track_caller]
pub(crate) fn reports(command: &mut Command, expected: i32, words: &[&str], wrong: &[&str]) -> String {
    let output = poll(|| {
        let (code, stdout, stderr) = run(command);
        let output = stdout + &stderr;
        let is_complete = code == expected && words.iter().all(|words| output.contains(words));
        if is_complete { Ok(output) } else { Err(format!("{command:?} reports {words:?}: {code}: {output}")) }
    });
    assert!(!wrong.iter().any(|words| output.contains(words)), "{command:?}: {wrong:?} in {output}");
    output
}

/// Starts the command that `output` recommends after these words.
fn follow(place: &Path, output: &str, words: &str) -> Guard {
    let (_, rest) = output.split_once(&format!("{words} `paxos ")).unwrap();
    Guard::spawn(
        paxos(&format!("{} --stop-with-stdin", rest.split('`').next().unwrap()))
            .current_dir(place)
            .stdin(Stdio::piped()),
    )
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn every_command_says_how_to_start_a_stopped_cluster() {
    let mut local = Local::start();
    local.ok("put a b");
    local.stop();
    let place = local.path();
    let here = |command: &str| tool(place, &format!("{command} --cluster cluster"));
    let check = |command: &str, code: i32, outcome: &str| {
        let words = [outcome, ALL_DOWN, "start it with `paxos cluster --cluster cluster`"];
        reports(&mut here(command), code, &words, &["--stale", "--node", "PAXOS_", "try again", "may have"])
    };
    for command in WRITES.iter().chain(&READS).chain(&["kv get a --stale", "kv range --stale"]) {
        check(command, 4, NOT_EXECUTED);
    }
    check("kv put a b --json", 4, r#""outcome":"not done""#);
    check("kv load --seconds 1 --clients 2", 1, " not executed, 0 with unknown outcome");
    check("kv transfer 2", 4, "leadership was not transferred to n2");
    check("members", 4, "cannot get the members");
    for command in ["members add 4", "members remove 1", "members move 1=127.0.0.1:1"] {
        check(command, 4, "the membership was not changed");
    }
    check("backup saved", 4, "`--data cluster/n1`");
    answered(paxos("backup saved --data cluster/n1").current_dir(place));
    reports(tool(place, "kv get a").env("PAXOS_DIR", "cluster"), 4, &["selected by PAXOS_DIR"], &["PAXOS_TO"]);

    let output = reports(&mut here("kv status"), 1, &["No node reported its status", "start it with"], &["try again"]);
    let _cluster = follow(place, &output, "start it with");
    assert_eq!(local.ok("get a"), "b");
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: signals")]
fn without_a_quorum_only_the_alternatives_that_work_are_recommended() {
    for protocol in ["multi", "cas"] {
        let mut local = Local::start_with(&format!("--protocol {protocol}"));
        local.ok("put a b");
        let has_log = protocol == "multi";
        if has_log {
            local.all_equal();
        }
        local.stop_node("n1");
        local.stop_node("n2");
        let place = local.path();
        let here = |command: &str| tool(place, &format!("{command} --cluster cluster"));
        let check = |command: &str, code: i32, own: &str, wrong: &str| {
            let start = "start n2 with `paxos node --config cluster/cluster.toml --id 2`";
            let words = [own, "only n3 is available, which is not enough for a quorum", "start n1 with", start];
            reports(&mut here(command), code, &words, &[wrong, "`paxos cluster", "longer --deadline"])
        };
        let each = "the request was not executed: n1 and n2 are unreachable (connection refused); n3";
        let output = check("kv put a c", 4, each, "--stale");
        check("kv status", 1, "", "--stale");
        check("kv load --seconds 1 --clients 2", 1, "n3 is running", "--stale");
        if has_log {
            for read in READS {
                assert!(check(read, 4, each, "may have").contains("pass --stale"));
                reports(&mut here(&format!("{read} --stale")), 0, &["b\n"], &[]);
            }
            check("kv transfer 3", 4, "leadership was not transferred to n3", "--stale");
            check("members", 1, "There is no leader", "shows how to recover");
            check("members remove 1", 4, "the membership was not changed", "--stale");
            check("backup saved", 4, "`--node 3`", "--data");
            answered(paxos("backup saved --node 3 --cluster cluster").current_dir(place));
        } else {
            // Without a log, a stale read needs a quorum too, and the members cannot change.
            assert!(!check("kv get a", 4, each, "--stale").contains("paxos members"));
            reports(&mut here("members remove 1"), 4, &["works only with Multi-Paxos and Raft"], &["start n1"]);
        }
        let _node = follow(place, &output, "start n2 with");
        assert_eq!(local.ok("get a"), "b", "the write was not executed");
    }
}

#[test]
fn a_write_whose_response_is_lost_has_an_unknown_outcome() {
    for protocol in ["multi", "cas"] {
        let mut cluster = Cluster::store(protocol);
        cluster.addresses.truncate(1);
        assert!(cluster.start_as(1, founding));
        answered(&mut cluster.kv("put a b"));
        // The response to an append contains the value's new length, whose eight bytes form the relay's mark. So the
        // session is opened and the write is executed, but the relay holds back the response.
        let suffix = "x".repeat(0x7a7a);
        let relay = Relay::to(cluster.addresses[0].parse().unwrap());
        relay.hold_answers_with("zz\0\0\0\0\0\0");
        let mut key = 0;
        let stderr = poll(|| {
            key += 1;
            let (code, _, stderr) =
                run(&mut paxos(&format!("kv append {key} {suffix} --deadline 900ms --to {}", relay.address())));
            let is_executed = run(&mut cluster.kv(&format!("get {key}"))).0 == 0;
            assert!(!(is_executed && code == 4), "{stderr}");
            if is_executed && code == 3 { Ok(stderr) } else { Err(format!("the response is lost: {code}: {stderr}")) }
        });
        for words in
            ["outcome is unknown: n1 may have received the request", "may have been executed", "read the key first"]
        {
            assert!(stderr.contains(words), "{stderr}");
        }
        assert!(!stderr.contains("not executed") && !stderr.contains("try again"), "{stderr}");
    }
}

#[test]
fn an_unfinished_membership_change_is_safe_to_repeat() {
    let mut cluster = Cluster::store("multi");
    let absent = cluster.addresses.split_off(1);
    assert!(cluster.start_as(1, founding));
    let mut add =
        paxos(&format!("members add 2={} --wait 300ms --deadline 20s --to {}", absent[0], cluster.addresses[0]));
    let words = ["n2 has not caught up", "the membership may have changed", "safe to run this command again"];
    reports(&mut add, 3, &words, &["not changed", "not executed"]);
}

#[test]
fn a_cluster_without_a_directory_gets_no_advice_about_one() {
    let place = tempfile::tempdir().unwrap();
    let get = |options: &str| tool(place.path(), &format!("kv get a {options}"));
    reports(&mut get(""), 2, &["no cluster specified", "run `paxos cluster` in this directory"], &["PAXOS_"]);
    reports(get("").env("PAXOS_KEY", "key"), 2, &["because PAXOS_KEY is set"], &["PAXOS_CLUSTER", "paxos cluster"]);

    let addresses = Cluster::store("multi").addresses;
    let mut words: Vec<_> = addresses.iter().map(String::as_str).collect();
    words.extend(["the request was not sent", "check that the nodes are running"]);
    reports(&mut get(&format!("--to {}", addresses.join(","))), 4, &words, &["PAXOS_", "paxos cluster", "--stale"]);
}

#[test]
fn the_single_decree_client_tells_a_stopped_node_from_a_lost_quorum() {
    let mut cluster = Cluster::start_all();
    cluster.kill(2);
    cluster.kill(3);
    for (command, unknown) in [("learn", "unknown whether a value"), ("propose blue", "may still be chosen")] {
        let at = |node: usize| paxos(&format!("{command} --deadline 500ms --to {}", cluster.addresses[node - 1]));
        reports(&mut at(2), 4, &["the request was not sent", "`paxos node basic --help`"], &["paxos kv", "unknown"]);
        reports(&mut at(1), 3, &["n1 did not respond", unknown, "quorum"], &["paxos kv", "not sent", "not executed"]);
    }
}
