//! The clock of the page: without a click, the nodes replace a crashed leader.

use paxos_board::{Outage, Replay, Tick, Time, Timing, View};
use paxos_catalogue::ENTRIES;
use paxos_play::OFFER;

use crate::{replayed, shown};

/// A run as the page keeps it.
pub(crate) struct Run {
    replay: Replay,
    pub(crate) script: String,
    at: usize,
    pub(crate) now: u32,
    pub(crate) timing: Timing,
    held: Vec<String>,
    pub(crate) view: View,
}

impl Run {
    pub(crate) fn new(script: &str) -> Self {
        let (replay, timing) = (Replay::new(OFFER), Timing::default());
        let mut run =
            Self { replay, script: String::new(), at: 0, now: 0, timing, held: vec![], view: View::default() };
        run.show(script);
        run
    }

    pub(crate) fn led(protocol: &str, nodes: usize) -> Self {
        Self::new(&format!(
            "protocol {protocol}\nnodes {nodes}\n{AT_ONCE}\nrequest n1 campaign\nstabilize\nsync  # at 0 ms"
        ))
    }

    pub(crate) fn show(&mut self, more: &str) {
        self.script += &format!("{more}\n");
        let answer = self.replay.show(&self.script, None, &[]).expect("a script");
        assert_eq!(answer.problem, None, "{}", self.script);
        (self.at, self.view) = (answer.at, answer.view);
    }

    pub(crate) fn act(&mut self, command: &str) {
        self.show(&format!("{command}  # at {} ms", self.now));
    }

    /// Lets this many milliseconds pass.
    pub(crate) fn wait(&mut self, time: u32) {
        self.now += time;
        for _ in 0..1_000 {
            let (until, held) = (Some(self.now), self.held.clone());
            let ticked = self.replay.tick(Tick { at: self.at, recorded: vec![], until, timing: self.timing, held });
            let ticked = ticked.expect("the replay has this position");
            assert_eq!(ticked.problem, None, "{}", self.script);
            ticked.appended.iter().for_each(|command| self.script += &format!("{command}\n"));
            (self.at, self.view) = (ticked.at, ticked.view);
            if ticked.due.is_none_or(|due| self.now < due) {
                return;
            }
        }
        panic!("time does not pass");
    }

    pub(crate) fn time(&self) -> &Time {
        self.view.time.as_ref().expect("a clock")
    }

    pub(crate) fn story(&self) -> String {
        self.time().moments.iter().map(|moment| format!("{}\n", moment.text)).collect()
    }

    pub(crate) fn is_safe(&self) -> bool {
        self.view.invariants.iter().all(|light| light.broken_by.is_none())
    }
}

#[test]
fn the_others_replace_a_crashed_leader_and_the_client_goes_on() {
    for (protocol, nodes) in [("multi", 3), ("multi", 5), ("raft", 3), ("raft", 5), ("small", 3), ("lab", 3)] {
        // The crash comes in each phase of a command and of a heartbeat.
        for crash in (300..400).step_by(13) {
            let mut run = Run::led(protocol, nodes);
            run.wait(crash);
            assert_eq!((run.time().elections, run.time().outages.len()), (0, 0), "{}", run.script);
            let before = run.view.nodes[0].text.clone().expect("a text");
            run.act("crash n1");
            run.wait(1_200);
            let [Outage { since, noticed: Some(noticed), elected: Some(elected), ended: Some(ended) }, ..] =
                run.time().outages[..]
            else {
                panic!("{:?}\n{}", run.time().outages, run.story());
            };
            // The last heartbeat has left at most 50 ms before the crash, and a timer runs for 150 to 300 ms.
            assert!(since == crash && (100..=317).contains(&(noticed - since)) && noticed < elected && elected < ended);
            for text in run.view.nodes[1..].iter().map(|node| node.text.as_ref().expect("a running node")) {
                assert!(text.starts_with(&before) && before.len() + 3 < text.len(), "{protocol}: {before}, {text}");
                assert!("xyzabcdefghijklmnopq".starts_with(text), "each command is executed once: {text}");
            }
            assert!(run.is_safe() && run.view.messages.len() < 30, "no messages pile up at n1");
        }
    }
}

#[test]
fn the_new_leader_fills_a_hole() {
    let mut run = Run::led("multi", 3);
    for command in ["request n1 propose u", "drop n1 n2", "drop n1 n3", "request n1 propose v", "crash n1"] {
        run.act(command);
    }
    run.wait(800);
    assert!(run.story().contains("No promise reports a vote in s0, so"), "{}", run.story());
    let columns = &run.view.table.as_ref().expect("a table").columns;
    assert_eq!([0, 1].map(|slot| columns[slot].cells[2].learned.as_deref()), [Some("no-op"), Some("v")]);
}

#[test]
fn a_leader_that_is_cut_off_is_replaced_and_a_node_with_one_broken_link_is_ignored() {
    let mut run = Run::led("multi", 3);
    run.act("cut n1 n2");
    run.wait(800);
    assert!(run.story().contains("n3 ignores n2's Probe because it has heard from the leader n1"));
    assert_eq!(run.time().elections, 0);
    run.act("cut n1");
    run.wait(1_200);
    assert!(
        run.story().contains("The leader n1 hasn't heard from a majority in time, so it steps down"),
        "{}",
        run.story()
    );
    assert!(matches!(run.time().outages[..], [Outage { ended: Some(_), .. }]) && run.time().needless == 0);
}

#[test]
fn an_outage_begins_with_the_first_command_that_gets_no_answer_and_its_election_is_needed() {
    for protocol in ["multi", "raft"] {
        let mut run = Run::led(protocol, 3);
        run.wait(200);
        run.act("crash n2");
        run.act("crash n3");
        run.wait(1_000);
        run.act("restart n2");
        run.wait(800);
        assert!(matches!(run.time().outages[..], [Outage { since: ..=270, ended: Some(1_200..), .. }]), "{protocol}");
        assert!(run.time().needless < run.time().elections, "{}", run.story());
    }
}

#[test]
fn the_successor_of_a_removed_leader_is_needed() {
    let mut run = Run::led("multi\noption members 3\noption window 2", 3);
    run.act("request n1 propose members 1: n2 n3, window 2");
    run.wait(1_000);
    assert!(run.story().contains("n2 becomes the leader in") && run.time().needless == 0, "{}", run.story());
    let timers = ["n1's election timer", "timer expires on n1"].map(|timer| run.story().matches(timer).count());
    assert!(timers.iter().sum::<usize>() <= 1, "a timer without an effect is no moment");
}

#[test]
fn proposers_of_basic_paxos_try_again() {
    let mut run = Run::new(&format!("protocol basic\nnodes 3\n{AT_ONCE}\ncrash n2\ncrash n3\nrequest n1 propose a"));
    run.wait(700);
    assert!(
        run.time().moments.iter().any(|it| it.text.starts_with("n1 starts a new ballot but") && 2 <= it.times),
        "{}",
        run.story()
    );
    assert!(run.time().status.starts_with("No new ballot can succeed because too few nodes are running"));
    run.act("restart n2");
    run.wait(500);
    assert!(run.story().contains("n2 learns a."), "{}", run.story());
}

#[test]
fn a_timeout_below_the_round_trip_costs_time_but_not_safety() {
    for (protocol, timeout) in [("multi", 100), ("raft", 70)] {
        let mut run = Run::led(protocol, 3);
        run.timing = Timing { timeout, delay: 60 };
        run.act("crash n1");
        run.wait(5_000);
        assert!(0 < run.time().needless && run.is_safe(), "{}", run.story());
    }
}

/// Disks that sync late and the messages of a node to itself get a time too.
#[test]
fn the_clock_runs_each_protocol_until_a_value_is_learned() {
    for entry in ENTRIES {
        let quorums = if entry.name.ends_with("fast") { "quorums fast" } else { "" };
        let mut run = Run::new(&format!("protocol {}\nnodes 3\n{quorums}", entry.name));
        run.wait(600);
        let request = &run.view.nodes[0].requests[0];
        run.act(&format!("{} {}", request.command, request.value.as_deref().unwrap_or_default()));
        run.wait(600);
        assert!(run.is_safe() && run.view.nodes.iter().any(|node| !node.learned.is_empty()), "{}", run.script);
    }
}

#[test]
fn a_held_message_does_not_arrive() {
    let mut run = Run::new(&format!("protocol basic\nnodes 3\n{AT_ONCE}\nrequest n1 propose a"));
    run.held = vec!["n1 n2 Prepare b1.1".to_owned()];
    run.wait(140);
    assert_eq!(run.view.messages.iter().map(paxos_board::Envelope::hold_key).collect::<Vec<_>>(), run.held);
}

/// So a link shows what its sender has seen, and `paxos run` replays the script.
#[test]
fn the_script_has_the_whole_run_with_its_times_and_settings() {
    let mut run = Run::led("multi", 3);
    run.wait(220);
    run.act("crash n1");
    run.timing = Timing { timeout: 200, delay: 30 };
    run.wait(700);
    let answer = shown(&run.script);
    assert_eq!((&answer.view.time, &answer.view.messages), (&run.view.time, &run.view.messages));
    assert!(answer.view.time.is_some_and(|time| time.timing == run.timing));
    assert!(replayed("multi", &run.script).iter().any(|line| line.contains(" leads in ") && !line.contains("n1")));

    let mut replay = Replay::new(OFFER);
    replay.show(&run.script, Some(0), &[]).expect("a script");
    let tick = |at| Tick { at, recorded: answer.commands.clone(), until: None, timing: run.timing, held: vec![] };
    assert_eq!(replay.tick(tick(1)), None, "the page shows another position");
    let ticked = replay.tick(tick(0)).expect("the same position");
    assert_eq!((ticked.view, ticked.appended), (run.view, vec![]));
}

#[test]
fn a_wrong_time_is_a_comment_and_no_time_runs_backwards() {
    let now = |more: &str| shown(&format!("protocol multi\nnodes 3\n{more}")).view.time.map(|time| time.now);
    assert_eq!(now("crash n1  # at noon"), None);
    assert_eq!(now("crash n1  # at 99999999999 ms"), None);
    assert_eq!(now("crash n1  # at 70 ms\ncrash n2  # at 5 ms\nrestart n1"), Some(70));
    assert_eq!(now("crash n1  # at 4294967295 ms, timeout 4294967295 ms, delay 0 ms"), Some(1_000_000_000));
}

/// Ten minutes of the page are less than 20 s of the clock. Each step copies a node, so it costs more with ten times as
/// many slots, but the page gets only the end of the run. The test counts allocated bytes, because a time depends on
/// the machine.
#[test]
fn the_work_and_the_answer_of_a_tick_stay_small_for_ten_minutes() {
    for protocol in ["multi", "raft"] {
        let mut run = Run::led(protocol, 5);
        let work = |run: &mut Run| allocation_counter::measure(|| (0..100).for_each(|_| run.wait(5))).bytes_total;
        run.wait(1_500);
        let early = work(&mut run);
        run.wait(17_500);
        let late = work(&mut run);
        assert!(late < 5 * early, "{protocol}: {early} bytes in the first minute, and {late} in the tenth");
        let size = serde_json::to_string(&run.view).expect("a view").len();
        assert!(size < 40_000 && run.script.len() < 300_000, "{size} and {} bytes", run.script.len());
    }
}

const AT_ONCE: &str = "disk at-once\nloopback at-once";
