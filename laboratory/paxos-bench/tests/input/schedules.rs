//! Tests the parser for `--schedule` files, which list the faults to inject and their times. It accepts plain text,
//! spreadsheet exports and Markdown tables, and the results table restates each fault that it has read.

use std::sync::atomic::AtomicBool;

use paxos_bench::{
    Backend, Cell, Effort, Experiment, FAULTS, Fault, MILLISECOND, Results, Setting, contender, scenario,
};

use crate::apply_input;

/// Makes `Experiment::table` and `to_json` measure latency from when a request was due, not from when it was sent.
const FROM_DUE_TIME: bool = false;

/// Parses a schedule for a four-second run with four nodes. Returns each fault with its time.
fn parse_schedule(schedule: &str) -> Result<Vec<(u64, Fault)>, String> {
    Ok(Setting::default().with_all("length=4s nodes=4")?.failing(schedule)?.faults)
}

#[test]
fn all_formats_give_the_same_faults() {
    let expected = [(500, Fault::Crash(2)), (1_500, Fault::RestartOne(2)), (2_000, Fault::Cut(1, 3))];
    let expected = expected.map(|(milliseconds, fault)| (milliseconds * MILLISECOND, fault));

    for schedule in [
        "\u{feff}500ms crash 2\r\n\r\n1500ms restart 2\r\n2s cut 1 3\r\n",
        "\t500ms\tcrash\tn2\n\n  1.5s  restart  n2\n2s cut n1-n3  # a comment",
        "at 500 ms: Crash node 2\n1,5 s RESTART N2\n2 seconds cut 1,3",
        "500ms,crash,2,\n1500ms,restart,2,\n2s,cut,1,3\n",
        "time,fault,node\n500ms,crash,2\n\"1,5s\",restart,2\n2s,cut,1,3",
        "sep=;\nOur faults;;\n\"Time (s)\";Action;Node;Comment\n0,5;crash;2;first #1\n1,5;restart;2\n;;;\n2;cut;1-3;last",
        ",node,fault,time_ms\n0,2,crash,500\n1,2,restart,1500\n2,1 3,cut,2000",
        "\ttime\tfault\n0\t500ms\tcrash 2\n1\t1500ms\trestart 2\n2\t2s\tcut 1 3",
        "```csv\ntime,fault,node,peer,Remarks\n500ms,crash,2.0,NaN,ok\n1.5s,restart,2.0,-\n2s,cut,1.0,3.0\n```",
        "#####\n## crash first\n#TODO: more\n# REF!\n#1s crash 1\n500ms crash 2 #first, then\n1.5s restart 2\n2s cut 1 3",
        "time,fault,note\n#1s,crash 1\n# first, a crash\n500ms,crash 2,#N/A\n1.5s,restart 2,,#again\n2s,cut 1 3",
        "#packet loss\n#no restart here\n#then crash the leader\n500ms,crash,2,#leader\n1.5s,restart,2\n2s,cut,1,3",
        "#,when,what\n1,500ms,crash 2\n2,1500ms,restart 2\n3,2s,cut 1 3",
        "time/ms fault\n500 crash 2\n1500 restart 2\n2s cut 1 3",
        "| time | fault |\n|--|--|\n| 500 ms | `crash 2` |\n| 1.5 s | restart 2 |\n| 2 s | cut 1–3 |",
    ] {
        assert_eq!(parse_schedule(schedule), Ok(expected.to_vec()), "{schedule:?}");
    }

    for (variant, canonical) in [
        ("0 crash leader", "0s crash-leader"),
        ("1s power off 2", "1s power-off 2"),
        ("1s delay=1-2:20 ms", "1s delay 1 2 20ms"),
        ("1s;loss;0,5 %", "1s loss 0.5"),
        ("1s slow-node n2 10x", "1s slow 2 10"),
        ("1s slow-link 3 8 Mbit/s", "1s slow-link 3 1000000"),
        ("time (ms),fault,node,speed (MB/s)\n500,slow-link,3,1", "500ms slow-link 3 1000000"),
        ("1s slow_link 3 1,000,000", "1s slow-link 3 1MB/s"),
    ] {
        assert_eq!(parse_schedule(variant), Ok(parse_schedule(canonical).expect(canonical)), "{variant}");
    }
}

#[test]
fn documented_examples_survive_a_round_trip() {
    for (_, example, _) in FAULTS {
        let parsed = parse_schedule(&format!("1s {example}")).expect(example);
        let (_, fault) = &parsed[0];
        let formatted = format!("1s {fault}");
        assert_eq!(parse_schedule(&formatted), Ok(parsed), "{example}");
    }
}

#[test]
fn error_gives_the_line_and_the_cause() {
    for (schedule, expected_prefix) in [
        ("\n1s crash 5", r#"line 2: unknown node "5": expected a node from 1 to 4"#),
        ("1s crush 2", r#"line 1: unknown fault "crush": expected one of crash, crash-leader,"#),
        ("1s crash 2 3", r#"line 1: invalid fault "crash 2 3": expected crash N, such as crash 2"#),
        ("1s heal 1 2", r#"line 1: invalid fault "heal 1 2": expected heal without arguments"#),
        ("1s cut 2 n2", "line 1: cut needs two different nodes"),
        ("1s slow 2 1.5", r#"line 1: invalid factor "1.5""#),
        ("1s slow-link 2 10mb/s", "line 1: expected a speed"),
        ("soon heal\n1s crash 2", r#"line 1: invalid time "soon""#),
        ("at start crash-leader\n1s crash 2", r#"line 1: invalid time "start""#),
        ("t=500ms crash n2\n1s restart", r#"line 1: invalid time "t""#),
        ("time,fault\n500,crash 2", r#"line 2: invalid time "500": expected a time with its unit"#),
        ("1,500ms crash 2", r#"line 1: invalid time "1,500ms": 1,500 is ambiguous"#),
        ("2,1s,crash,2", r#"line 1: invalid time "2""#),
        ("1s crash 2\n+1s restart", r#"line 2: invalid time "+1s""#),
        ("1s", r#"line 1: invalid fault "1s": expected a time and a fault"#),
        ("time (ms),fault,node\n#REF!,crash,1\n900,heal", "line 2: #REF! looks like a spreadsheet error"),
        ("time;fault\n1s;heal\n#NV;crash 1", "line 3: #NV looks like"),
        ("#####,crash,1\n1s,heal", "line 1: ##### looks like"),
        ("1s crash 2\n2s restart #DIV/0!", "line 2: #DIV/0! looks like"),
        ("time,fault,note,node\n1s,restart,see #1,#N/A", "line 2: #N/A looks like"),
        ("time;fault;node\n1s;restart;#NV", "line 2: #NV looks like"),
        ("time,fault\n1s,restart,#REF!", "line 2: #REF! looks like"),
        ("no,time,fault\n1,#Error,crash 1", "line 2: #Error looks like"),
        ("1s,restart,#2", "line 1: #2 looks like"),
        ("1s,heal\n#Error,crash,1", "line 2: #Error looks like"),
        ("#REF !;crash;1", "line 1: #REF ! looks like"),
        ("#NV crash 1", "line 1: #NV looks like"),
        ("node,time,fault\n#n/a,1s,crash", "line 2: #n/a looks like"),
        ("no,time,fault\n#1,1s,crash 2\n2,2s,restart", "line 2: # could start either a row number"),
        ("1s heal\n4100ms heal", "line 2: the run ends before the fault at 4100ms"),
    ] {
        let error = parse_schedule(schedule).expect_err(schedule);
        assert!(error.starts_with(expected_prefix), "{schedule:?}: {error}");
    }
}

#[test]
fn fault_without_an_effect_causes_a_warning() {
    let warnings_for = |protocol, schedule| {
        let (_, warnings) = apply_input(protocol, "length=4s", Some(schedule)).expect(schedule);
        warnings
    };

    for (schedule, line_number, reason) in [
        ("1s replace 2", 1, "n2 is running"),
        ("1s crash 2\n2s replace 2", 2, "n2 does not restart"),
        ("1s crash 2\n2s crash 2", 2, "n2 is already down"),
        ("1s crash-leader\n2s crash 1", 2, "n1 is already down"),
        ("# wrong order\n2s crash 2\n1s restart", 3, "no node is down"),
        ("1s crash 2\n2s restart 3", 2, "n3 is running"),
        ("1s cut 1 2\n2s cut 2 1", 2, "already cut"),
        ("1s crash 2\n2s heal", 2, "restart starts a node"),
        ("1s slow 1 50\n2s heal", 2, "slow 1 1 makes n1 fast again"),
        ("1s slow 2 1", 1, "n2 already has this speed"),
        ("1s loss 5\n2s loss 1 2 5", 2, "already have this value"),
        ("1s crash 2\n2s delay 1 2 5ms", 2, "n2 is down until the end"),
        ("1s remove 3\n2s add 3", 1, "n3 is not a member"),
    ] {
        let warnings = warnings_for("multi", schedule);
        let is_expected = |text: &String| text.contains(&format!(": line {line_number}: ")) && text.contains(reason);
        assert!(warnings.len() == 1 && is_expected(&warnings[0]), "{schedule:?}: {warnings:?}");
    }

    // A fault also has no effect if `--set` has already caused it.
    let (_, warnings) = apply_input("multi", "slow-disk=3:2", Some("\n1ms slow-disk 3 2")).unwrap();
    assert!(warnings.concat().contains(": line 2: `slow-disk 3 2` has no effect"), "{warnings:?}");

    // Multi-Paxos elects a new leader, which could be n2. In leaderless CASPaxos, both crashes hit n1.
    let two_crashes = "1s crash-leader\n2s crash-leader\n3s restart 2";
    assert_eq!(warnings_for("multi", two_crashes).len(), 0);
    assert_eq!(warnings_for("cas", two_crashes).len(), 2);

    let all_effective = "1s power-off 2\n1s slow 2 5\n1s replace 2\n2s restart 2\n2s loss 5\n3s heal\n3s slow 2 1";
    assert_eq!(warnings_for("multi", all_effective), [""; 0]);
}

fn plan_one_run(cells: Vec<Cell>) -> Results {
    let is_full_scenario = false;
    Results::new(cells, Backend::Simulator, 1, is_full_scenario, " --schedule faults.txt")
}

/// Simulates one run of Multi-Paxos with the faults in `schedule`.
fn run_schedule(schedule: &str) -> Experiment {
    let (cell, _) = apply_input("multi", "rate=200&length=2s", Some(schedule)).expect(schedule);
    let mut results = plan_one_run(vec![cell]);
    results.measure(0..1, &AtomicBool::new(false), &|| {});
    Experiment::new(scenario("custom").unwrap(), results)
}

#[test]
fn table_and_json_report_a_fault_without_an_effect() {
    let experiment = run_schedule("500ms replace 2");
    let sentence = "Ignores the fault `replace 2`, because n2 is running";
    assert!(experiment.table(FROM_DUE_TIME).contains(sentence));
    assert!(experiment.to_json(FROM_DUE_TIME)["warnings"].to_string().contains(sentence));
}

#[test]
fn table_shows_how_the_schedule_was_understood() {
    let table = run_schedule("time (ms);fault;node\n500;Crash;n2\n1500;restart;-").table(FROM_DUE_TIME);
    assert!(table.contains("\nFaults: at 500ms, n2 crashes; at 1.5s, all nodes that are down restart.\n"), "{table}");
}

/// A schedule with swapped columns can still be valid, such as `slow 3 2` in place of `slow 2 3`. Restating each fault
/// in plain English lets the user spot this.
#[test]
fn every_fault_is_restated_in_plain_english() {
    let describe = |line: &str| {
        let mut cells = scenario("custom").unwrap().cells_of(Effort::Quick, &[contender("multi").unwrap()]);
        cells[0].setting = cells[0].setting.with("nodes=4").unwrap().failing(&format!("100ms {line}")).unwrap();
        plan_one_run(cells).setup().pop().unwrap()
    };

    for (_, example, _) in FAULTS {
        let description = describe(example);
        assert!(description.starts_with("Faults: at 100ms, ") && !description.contains(example), "{example}");
    }

    for (line, description) in [
        ("slow 3 2", "n3 becomes 2 times slower"),
        ("slow-disk 2 3", "n2's disk becomes 3 times slower"),
        ("slow 3 1", "n3 returns to normal speed"),
        ("slow-link 3 1MB/s", "n3's links are limited to 1 MB/s"),
        ("loss 1 2 3", "the link between n1 and n2 loses 3% of its messages"),
        ("swap 3 4", "n4 replaces n3 as a member"),
    ] {
        assert_eq!(describe(line), format!("Faults: at 100ms, {description}."));
    }
}

#[test]
fn spreadsheet_error_in_a_round_trip_file_is_not_taken_for_a_comment() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "Oslo,Rome,22\n#REF!,Lima,202\n").unwrap();

    let error = Setting::default().with(&format!("network={}", file.path().display())).unwrap_err();
    assert!(error.contains("line 2: #REF! looks like"), "{error}");
}

/// While only one of the three nodes is up, no write completes. Once a second node is back, each write takes two syncs
/// instead of three.
#[test]
fn restarting_one_node_leaves_the_other_down() {
    let [one_restarted, all_restarted] = ["restart 2", "restart"].map(|restart| {
        let json = run_schedule(&format!("60ms power-off 2\n60ms crash 3\n100ms {restart}")).to_json(FROM_DUE_TIME);
        ["answered", "syncs"].map(|name| json["points"][0]["median"][name].as_f64().expect("a valid run"))
    });

    let [throughput, syncs] = one_restarted;
    let [_, syncs_with_all_nodes] = all_restarted;
    assert!(throughput > 150.0 && syncs < 0.8 * syncs_with_all_nodes, "{one_restarted:?} and {all_restarted:?}");
}
