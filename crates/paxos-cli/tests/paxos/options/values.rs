//! No value of an option makes the program panic. Each parser gets all values, and the program runs with the extreme
//! ones that the parser accepts.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    path::Path,
    process::Stdio,
    thread,
    time::{Duration, Instant},
};

use clap::Arg;

use super::{acceptor, commands, kind, parse, program};
use crate::support::{Guard, after, answered, paxos, succeeds};

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: a limit for the memory")]
fn no_value_makes_the_program_panic() {
    let place = tempfile::tempdir().unwrap();
    let (_node, address) = prepare(place.path());
    let (mut program, mut seen, mut panics) = (program(), BTreeSet::new(), Vec::new());
    for (path, command) in commands().iter().filter(|(_, command)| !command.is_subcommand_required_set()) {
        let usual = USUAL.iter().find(|(paths, _)| paths.split(", ").any(|it| path.starts_with(it)));
        let usual = usual.map_or("", |(_, usual)| usual).replace("NODE", &address);
        assert!(parse(&mut program, &format!("{path} {usual}")).is_ok(), "add `{path}` to USUAL");
        for option in command.get_arguments().filter(|option| option.get_action().takes_values()) {
            let values = extremes(option);
            // Many commands share a definition. `etcd` starts nodes at fixed ports.
            if !path.starts_with("etcd") && seen.insert(format!("{option} {:?}", option.get_help())) {
                panics.extend(values.iter().filter_map(|it| panic_of(place.path(), path, &with(&usual, option, it))));
            }
        }
    }
    assert!(panics.is_empty(), "{}", panics.join("\n"));
}

/// Creates the files that [`USUAL`] names, and starts a node. Also returns its address.
fn prepare(place: &Path) -> (Guard, String) {
    let node = "node --new-cluster --id 1 --peers 1=127.0.0.1:0 --data n1 --json";
    let node = Guard::spawn(paxos(node).current_dir(place).stderr(Stdio::null()));
    let ready: serde_json::Value = serde_json::from_str(&node.line().unwrap()).unwrap();
    let address = ready["address"].as_str().unwrap().to_owned();
    answered(paxos(&format!("backup backup --to {address}")).current_dir(place));
    succeeds(paxos("sim basic --seed 1 --steps 9 --record run").current_dir(place));
    succeeds(paxos("sweep basic --seeds 0..1 --out sweep").current_dir(place));
    fs::write(place.join("trips"), "a,b,1\na,c,1\nb,c,1\n").unwrap();
    (node, address)
}

/// The first and the last value of each row of [`VALUES`] that the option accepts.
fn extremes(option: &Arg) -> BTreeSet<&'static str> {
    let mut accepts = acceptor(option);
    if accepts(ODD) {
        return ["", ODD].into_iter().filter(|text| accepts(text)).collect(); // numbers mean nothing to this option
    }
    // An option for an address would take the word before a colon for a host, and ask a name server.
    let rows = VALUES.iter().filter(|row| !row.contains(':') || ["RULE", "FAULTS"].contains(&kind(option)));
    let accepted = rows.map(|row| row.split(' ').filter(|value| accepts(value)).collect::<Vec<_>>());
    accepted.flat_map(|row| [row.first().copied(), row.last().copied()]).flatten().collect()
}

/// The `usual` arguments, with this value for the option.
fn with(usual: &str, option: &Arg, value: &str) -> Vec<String> {
    let (mut named, mut others): (Vec<_>, Vec<_>) =
        usual.split_whitespace().map(str::to_owned).partition(|word| word.starts_with("--"));
    if let Some(name) = option.get_long() {
        named.retain(|word| !word.starts_with(&format!("--{name}=")));
        named.push(format!("--{name}={value}"));
    } else if let Some(word) = others.get_mut(option.get_index().unwrap() - 1) {
        *word = value.into();
    } else {
        others.push(value.into());
    }
    [named, others].concat()
}

/// Runs a command in a new directory, with limited memory. Many valid values ask for a long run, so the command is
/// killed after a short time. A slow machine can therefore miss a panic, but cannot fail the test.
fn panic_of(place: &Path, path: &str, arguments: &[String]) -> Option<String> {
    let own = tempfile::tempdir_in(place).unwrap().keep();
    let mut command = after("ulimit -d 4000000", paxos(path).args(arguments));
    command.current_dir(&own).env("TMPDIR", &own).env("CARGO", "no-cargo-in-tests").stdin(Stdio::null());
    let log = own.with_extension("log");
    let mut process = Guard::spawn(command.stderr(File::create(&log).unwrap()));
    let end = Instant::now() + Duration::from_millis(100);
    while process.is_running() && Instant::now() < end {
        thread::sleep(Duration::from_millis(1)); // the pause between two checks
    }
    let said = String::from_utf8_lossy(&fs::read(log).unwrap()).into_owned();
    let has_panicked = ["panicked", "memory allocation", "overflowed"].iter().any(|words| said.contains(words));
    has_panicked.then(|| format!("{path} {arguments:?}: {said}"))
}

const ODD: &str = "İß\u{202e}e\u{301}🦀";

const VALUES: [&str; 10] = [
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

/// Valid arguments for a short run of each command. The first line that matches counts.
const USUAL: [(&str, &str); 33] = [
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
    ("node basic", "--id=1 --peers=1=127.0.0.1:0 --data=n1"),
    ("node", "--id=1 --peers=1=127.0.0.1:0 --data=n1 --new-cluster"),
    ("play", "--json"),
    ("problems", "--seed=1"),
    ("restore, etcd restore", "../backup --cluster=new"),
    ("sim kv", "--seed=1"),
    ("sim", "--seed=1 --steps=50"),
    ("sweep", "--protocol=multi --seeds=0..1 --failing=10ms"),
    ("torture", "--nodes=3 --seed=1 --faults=delay"),
];
