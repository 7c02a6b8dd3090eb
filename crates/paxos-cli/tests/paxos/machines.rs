//! Runs the commands of `three-machines.md`. `tests/machines` creates the machines and contains the checks.

use paxos_testbed::needs;
use std::{fs, process::Command};

use crate::support::run;

#[needs("namespaces", "ip", "curl", "openssl", "nsenter", "setpriv", "systemd-analyze")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn the_page_works_with_certificates_and_multi_paxos() {
    follow("multi", "Shared key");
}

#[needs("namespaces", "ip", "curl", "openssl", "nsenter", "setpriv", "systemd-analyze")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn the_page_works_with_a_key_and_raft() {
    follow("raft", "Certificates");
}

/// Runs all sections of the page, except the one with the title `skipped`.
fn follow(protocol: &str, skipped: &str) {
    let mut script = format!("{}\nset -x\n", include_str!("../machines/machines.sh"));
    let mut definitions = String::new();
    for section in fs::read_to_string(PAGE).unwrap().split("\n##") {
        let title = section.lines().next().unwrap().trim_start_matches(['#', ' ']);
        if title == "Replacing a machine" {
            script += &definitions; // as in a later shell
        }
        if title != skipped {
            let blocks = section.split("```sh").skip(1).map(|block| block.split_once("```").unwrap().0);
            definitions.extend(blocks.clone().filter(|block| block.contains("# each shell")));
            script.extend(blocks);
            script += &format!("after '{title}'\n");
        }
    }
    assert!(script.contains("PROTOCOL=multi"));
    let place = tempfile::tempdir().unwrap();
    let mut shell = in_namespaces(&script.replace("PROTOCOL=multi", &format!("PROTOCOL={protocol}")));
    shell.env("PLACE", place.path()).envs([("PAGE", PAGE), ("PROGRAM", crate::PROGRAM), ("STAND_INS", STAND_INS)]);
    let (code, out, err) = run(&mut shell);
    assert_eq!((code, out.matches("checked: ").count()), (0, 6), "{out}{err}");
}

/// A shell that reaches no other machine. All its processes end with it, at the latest after ten minutes.
pub(crate) fn in_namespaces(script: &str) -> Command {
    let is_root = run(Command::new("id").arg("-u")).1.trim() == "0";
    let mut shell = Command::new("timeout");
    shell.args("--signal KILL 600 unshare --net --pid --mount-proc --kill-child".split(' '));
    shell.args((!is_root).then_some("--map-root-user")).args(["bash", "-c", script]);
    shell.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    shell
}

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/src/three-machines.md");
const STAND_INS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/machines/bin");
