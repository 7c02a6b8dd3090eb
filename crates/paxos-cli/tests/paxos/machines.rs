//! Runs the commands from the book's `three-machines.md` page. The scripts in `tests/machines` simulate the machines
//! and check the result of each section.

use paxos_testbed::needs;
use std::{fs, process::Command};

use crate::support::run;

#[needs("namespaces", "ip", "curl", "openssl", "nsenter", "setpriv", "systemd-analyze")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn the_instructions_work_with_certificates_and_multi_paxos() {
    run_page("multi", "Shared key");
}

#[needs("namespaces", "ip", "curl", "openssl", "nsenter", "setpriv", "systemd-analyze")]
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: namespaces")]
fn the_instructions_work_with_a_shared_key_and_raft() {
    run_page("raft", "Certificates");
}

/// Runs the page's commands with the given protocol, leaving out the section titled `skipped_section`.
fn run_page(protocol: &str, skipped_section: &str) {
    let mut script = format!("{}\nset -x\n", include_str!("../machines/machines.sh"));
    let mut per_shell_commands = String::new();

    // Append each section's shell blocks, followed by a call to `after`, which checks that section's result.
    for section in fs::read_to_string(PAGE_PATH).unwrap().split("\n##") {
        let title = section.lines().next().unwrap().trim_start_matches(['#', ' ']);
        if title == "Replacing a machine" {
            script += &per_shell_commands; // the reader would have opened a new shell by now
        }
        if title != skipped_section {
            let blocks = section.split("```sh").skip(1).map(|rest| {
                let (block, _) = rest.split_once("```").unwrap();
                block
            });
            per_shell_commands.extend(blocks.clone().filter(|block| block.contains("# each shell")));
            script.extend(blocks);
            script += &format!("after '{title}'\n");
        }
    }
    assert!(script.contains("PROTOCOL=multi"));

    let directory = tempfile::tempdir().unwrap();
    let mut shell = isolated_shell(&script.replace("PROTOCOL=multi", &format!("PROTOCOL={protocol}")));
    shell.env("PLACE", directory.path()).envs([
        ("PAGE", PAGE_PATH),
        ("PROGRAM", crate::PROGRAM),
        ("STAND_INS", STAND_INS_PATH),
    ]);
    let (code, stdout, stderr) = run(&mut shell);
    assert_eq!((code, stdout.matches("checked: ").count()), (0, 6), "{stdout}{stderr}");
}

/// Builds a command that runs `script` in new network and PID namespaces, so that it can't reach any other machine. All
/// of its processes are killed when the shell exits, or after ten minutes at the latest.
pub(crate) fn isolated_shell(script: &str) -> Command {
    let (_, user_id, _) = run(Command::new("id").arg("-u"));
    let is_root = user_id.trim() == "0";

    let mut shell = Command::new("timeout");
    shell.args("--signal KILL 600 unshare --net --pid --mount-proc --kill-child".split(' '));
    shell.args((!is_root).then_some("--map-root-user")).args(["bash", "-c", script]);
    shell.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin");
    shell
}

const PAGE_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/src/three-machines.md");
/// The directory with stand-ins for `ssh`, `scp`, `systemctl` and `useradd`.
const STAND_INS_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/machines/bin");
