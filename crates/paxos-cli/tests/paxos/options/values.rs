//! Tests that no option value makes the program panic. Every option's parser is tried on a list of awkward values, and
//! the program is then run with the most extreme ones that the parser accepts.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    path::Path,
    process::Stdio,
    thread,
    time::{Duration, Instant},
};

use clap::Arg;

use super::{all_commands, cli_definition, parse, value_name, value_validator};
use crate::support::{Guard, paxos, succeeds, succeeds_with_retries, with_shell_prelude};

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: a limit for the memory")]
fn no_value_makes_the_program_panic() {
    let directory = tempfile::tempdir().unwrap();
    let (_node, address) = set_up(directory.path());

    let mut program = cli_definition();
    let mut tested_options = BTreeSet::new();
    let mut panics = Vec::new();
    for (path, command) in all_commands().iter().filter(|(_, command)| !command.is_subcommand_required_set()) {
        let usual_entry =
            USUAL_ARGUMENTS.iter().find(|(paths, _)| paths.split(", ").any(|prefix| path.starts_with(prefix)));
        let base_arguments = usual_entry.map_or("", |(_, base_arguments)| base_arguments).replace("NODE", &address);
        assert!(parse(&mut program, &format!("{path} {base_arguments}")).is_ok(), "add `{path}` to USUAL_ARGUMENTS");

        for option in command.get_arguments().filter(|option| option.get_action().takes_values()) {
            let values = extreme_values(option);
            // Many commands share an option's definition, so run each definition only once. Skip `etcd`, which starts
            // nodes on fixed ports.
            if !path.starts_with("etcd") && tested_options.insert(format!("{option} {:?}", option.get_help())) {
                for value in values {
                    let arguments = arguments_with_value(&base_arguments, option, value);
                    panics.extend(find_panic(directory.path(), path, &arguments));
                }
            }
        }
    }

    assert!(panics.is_empty(), "{}", panics.join("\n"));
}

/// Starts a node and creates the files that [`USUAL_ARGUMENTS`] refers to. Returns the node and its address.
fn set_up(directory: &Path) -> (Guard, String) {
    let arguments = "node --new-cluster --id 1 --peers 1=127.0.0.1:0 --data n1 --json";
    let node = Guard::spawn(paxos(arguments).current_dir(directory).stderr(Stdio::null()));
    let ready_event: serde_json::Value = serde_json::from_str(&node.line().unwrap()).unwrap();
    let address = ready_event["address"].as_str().unwrap().to_owned();

    // Create a backup, a recorded run, the totals of a sweep, and a table of round-trip times.
    succeeds_with_retries(paxos(&format!("backup backup --to {address}")).current_dir(directory));
    succeeds(paxos("sim basic --seed 1 --steps 9 --record run").current_dir(directory));
    succeeds(paxos("sweep basic --seeds 0..1 --out sweep").current_dir(directory));
    fs::write(directory.join("trips"), "a,b,1\na,c,1\nb,c,1\n").unwrap();
    (node, address)
}

/// Returns the first and last value that the option accepts from each row of [`CANDIDATE_VALUES`].
fn extreme_values(option: &Arg) -> BTreeSet<&'static str> {
    let mut accepts = value_validator(option);
    if accepts(AWKWARD_TEXT) {
        // The option takes free text, so numbers aren't special.
        return ["", AWKWARD_TEXT].into_iter().filter(|text| accepts(text)).collect();
    }

    // Only rules and faults get the rows that contain a colon. An address option would treat the part before the colon
    // as a host name and query DNS.
    let rows =
        CANDIDATE_VALUES.iter().filter(|row| !row.contains(':') || ["RULE", "FAULTS"].contains(&value_name(option)));
    let accepted = rows.map(|row| row.split(' ').filter(|value| accepts(value)).collect::<Vec<_>>());
    accepted.flat_map(|row| [row.first().copied(), row.last().copied()]).flatten().collect()
}

/// Returns `base_arguments` with `option` set to `value`, which replaces any value that the option already has.
fn arguments_with_value(base_arguments: &str, option: &Arg, value: &str) -> Vec<String> {
    let (mut named, mut positional): (Vec<_>, Vec<_>) =
        base_arguments.split_whitespace().map(str::to_owned).partition(|word| word.starts_with("--"));

    // An option without a long name is a positional argument, and clap numbers those from 1.
    if let Some(name) = option.get_long() {
        named.retain(|word| !word.starts_with(&format!("--{name}=")));
        named.push(format!("--{name}={value}"));
    } else if let Some(word) = positional.get_mut(option.get_index().unwrap() - 1) {
        *word = value.into();
    } else {
        positional.push(value.into());
    }

    [named, positional].concat()
}

/// Runs the subcommand `path` in a new directory with limited memory, and returns a report if it panics, runs out of
/// memory or overflows. Many valid values lead to a long run, so the command is killed after 100 ms. On a slow machine,
/// the test can therefore miss a panic but can't fail spuriously.
fn find_panic(parent: &Path, path: &str, arguments: &[String]) -> Option<String> {
    let directory = tempfile::tempdir_in(parent).unwrap().keep();
    let limit_memory = "ulimit -d 4000000"; // in KiB
    let mut command = with_shell_prelude(limit_memory, paxos(path).args(arguments));
    command.current_dir(&directory).env("TMPDIR", &directory).env("CARGO", "no-cargo-in-tests").stdin(Stdio::null());
    let log = directory.with_extension("log");
    let mut process = Guard::spawn(command.stderr(File::create(&log).unwrap()));

    let deadline = Instant::now() + Duration::from_millis(100);
    while process.is_running() && Instant::now() < deadline {
        thread::sleep(Duration::from_millis(1)); // the polling interval
    }

    let stderr = String::from_utf8_lossy(&fs::read(log).unwrap()).into_owned();
    let has_panicked = ["panicked", "memory allocation", "overflowed"].iter().any(|symptom| stderr.contains(symptom));
    has_panicked.then(|| format!("{path} {arguments:?}: {stderr}"))
}

/// Text that is awkward to convert, slice or display.
const AWKWARD_TEXT: &str = "İß\u{202e}e\u{301}🦀";

/// The values to try. Each row holds related values, separated by spaces, with the most extreme ones at its ends.
const CANDIDATE_VALUES: [&str; 10] = [
    "-1 0 1 3 9 10 15 26 63 64 255 1000 1024 10000 65535 86400 1000000 4294967295 18446744073709551615 18446744073709551616",
    " , NaN inf 1e999",
    "-1s 0s 1ns 1s 60m 4294967295m 4294967295h NaNs",
    "9..1 0..0 0..1 1..3600000 0..18446744073709551615",
    "2s..1s 1ns..1ns 18446744073709551614..18446744073709551615",
    "0/0 0/18446744073709551615 18446744073709551614/18446744073709551615",
    "flexible:0,0 flexible:255,255 slow:NaN full:1",
    "grid:0 weighted:255,255:255,255,255",
    "cores=18446744073709551615 costs.step=18446744073709551615",
    "rate=1e-300 network=4294967295m",
];

/// Valid arguments for a short run of each command, as pairs of command prefixes and arguments. The first matching
/// entry is used, and `NODE` stands for the address of a running node.
const USUAL_ARGUMENTS: [(&str, &str); 33] = [
    ("bench compare", "--protocols=multi --quick --runs=1"),
    ("bench place", "../trips"),
    ("bench reproduce", "partial --quick"),
    ("bench run", "custom --protocols=multi --quick --runs=1"),
    ("bench report, judge, kv judge, run, trace", "../run"),
    ("check claims", "basic"),
    ("check lamport, check members", ""),
    ("check", "--max-states=20"),
    ("cluster", "--nodes=1 --stop-with-stdin"),
    ("fuzz", "frames"),
    ("kv append, kv put", "a b --to=NODE"),
    ("kv cas", "a b --expect=c --to=NODE"),
    ("kv load", "--clients=1 --to=NODE"),
    ("kv status", "--to=NODE"),
    ("members move", "9=NODE --to=NODE"),
    ("members replace", "8 9 --to=NODE"),
    ("kv, members , backup, etcd backup, propose", "9 --to=NODE"),
    ("members, learn", "--to=NODE"),
    ("lab grade", "answers --dir=labs"),
    ("lab play", "--json --dir=labs"),
    ("lab", "--dir=labs"),
    ("maelstrom", "--drive --nodes=1"),
    ("merge", "../sweep"),
    ("mutants", "M2 --layer=unit"),
    ("node basic", "--id=1 --peers=1=127.0.0.1:0 --data=n1 --new-cluster"),
    ("node", "--id=1 --peers=1=127.0.0.1:0 --data=n1 --new-cluster"),
    ("play", "--json"),
    ("problems", "--seed=1"),
    ("restore, etcd restore", "../backup --cluster=new"),
    ("sim kv", "--seed=1"),
    ("sim", "--seed=1 --steps=50"),
    ("sweep", "--protocol=multi --seeds=0..1 --failing=10ms"),
    ("torture", "--nodes=3 --seed=1 --faults=delay"),
];
