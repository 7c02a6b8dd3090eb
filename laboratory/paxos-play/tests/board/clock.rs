//! Tests the page's clock, which delivers messages and fires timers without any clicks, so that the nodes can replace a
//! crashed leader on their own. All times are in milliseconds.

use paxos_board::{Envelope, Moment, Outage, Replay, Tick, Time, Timing, View};
use paxos_catalogue::ENTRIES;
use paxos_play::OFFER;

use crate::{replay_in_world, show_final_position};

/// A run with a clock. It keeps the same state as the page's JavaScript and makes the same calls.
pub(crate) struct ClockedRun {
    replay: Replay,
    /// The script so far, including the commands that the clock has appended.
    pub(crate) script: String,
    /// The position in the script, which is the number of commands applied so far.
    position: usize,
    /// The current time on the clock.
    pub(crate) now: u32,
    pub(crate) timing: Timing,
    /// The messages that the clock must not deliver.
    held_messages: Vec<String>,
    pub(crate) view: View,
}

impl ClockedRun {
    pub(crate) fn new(script: &str) -> Self {
        let mut run = Self {
            replay: Replay::new(OFFER),
            script: String::new(),
            position: 0,
            now: 0,
            timing: Timing::default(),
            held_messages: vec![],
            view: View::default(),
        };
        run.append(script);
        run
    }

    /// Starts a run in which n1 is already the leader at time 0.
    pub(crate) fn with_leader(protocol: &str, node_count: usize) -> Self {
        Self::new(&format!(
            "protocol {protocol}\nnodes {node_count}\n{INSTANT_IO}\nrequest n1 campaign\nstabilize\nsync  # at 0 ms"
        ))
    }

    /// Appends `lines` to the script and applies them.
    pub(crate) fn append(&mut self, lines: &str) {
        self.script += &format!("{lines}\n");
        let response = self.replay.show(&self.script, None, &[]).expect("a script");
        assert_eq!(response.problem, None, "{}", self.script);
        self.position = response.at;
        self.view = response.view;
    }

    /// Applies `command` at the current time, as if a student had clicked it.
    pub(crate) fn apply(&mut self, command: &str) {
        self.append(&format!("{command}  # at {} ms", self.now));
    }

    /// Advances the clock by `millis` and applies every command that becomes due.
    pub(crate) fn wait(&mut self, millis: u32) {
        self.now += millis;

        // One tick applies a limited number of commands, so keep ticking until nothing more is due.
        for _ in 0..1_000 {
            let held = self.held_messages.clone();
            let tick = Tick { at: self.position, recorded: vec![], until: Some(self.now), timing: self.timing, held };
            let result = self.replay.tick(tick).expect("the replay has this position");
            assert_eq!(result.problem, None, "{}", self.script);

            for command in &result.appended {
                self.script += &format!("{command}\n");
            }
            self.position = result.at;
            self.view = result.view;
            if result.due.is_none_or(|due| due > self.now) {
                return;
            }
        }
        panic!("time does not pass");
    }

    pub(crate) fn clock(&self) -> &Time {
        self.view.time.as_ref().expect("a clock")
    }

    /// Returns the page's commentary on the run, with one line for each notable event (a *moment*).
    pub(crate) fn timeline(&self) -> String {
        self.clock().moments.iter().map(|moment| format!("{}\n", moment.text)).collect()
    }

    /// Returns whether all invariants hold.
    pub(crate) fn is_safe(&self) -> bool {
        self.view.invariants.iter().all(|invariant| invariant.broken_by.is_none())
    }
}

#[test]
fn a_crashed_leader_is_replaced_and_the_client_continues() {
    for (protocol, node_count) in [("multi", 3), ("multi", 5), ("raft", 3), ("raft", 5), ("small", 3), ("lab", 3)] {
        // Vary the time so that the crash hits each phase of a command and of a heartbeat.
        for crash_time in (300..400).step_by(13) {
            let mut run = ClockedRun::with_leader(protocol, node_count);
            run.wait(crash_time);
            assert_eq!((run.clock().elections, run.clock().outages.len()), (0, 0), "{}", run.script);
            let text_before_crash = run.view.nodes[0].text.clone().expect("a text");

            run.apply("crash n1");
            run.wait(1_200);

            let [Outage { since, noticed: Some(noticed), elected: Some(elected), ended: Some(ended), .. }, ..] =
                run.clock().outages[..]
            else {
                panic!("{:?}\n{}", run.clock().outages, run.timeline());
            };

            // The last heartbeat was sent at most 50 ms before the crash, and an election timeout lasts 150 to 300 ms.
            assert_eq!(since, crash_time);
            assert!((100..=317).contains(&(noticed - since)));
            assert!(noticed < elected && elected < ended);

            // Each of the client's commands appends the next letter to a replicated text, which must keep growing.
            for text in run.view.nodes[1..].iter().map(|node| node.text.as_ref().expect("a running node")) {
                let has_grown = text.starts_with(&text_before_crash) && text.len() > text_before_crash.len() + 3;
                assert!(has_grown, "{protocol}: {text_before_crash}, {text}");
                assert!("xyzabcdefghijklmnopq".starts_with(text), "each command is executed once: {text}");
            }
            assert!(run.is_safe() && run.view.messages.len() < 30, "no messages pile up at n1");
        }
    }
}

#[test]
fn a_new_leader_fills_a_hole_with_a_no_op() {
    let mut run = ClockedRun::with_leader("multi", 3);
    for command in ["request n1 propose u", "drop n1 n2", "drop n1 n3", "request n1 propose v", "crash n1"] {
        run.apply(command);
    }
    run.wait(800);

    assert!(run.timeline().contains("No promise reports a vote in s0, so"), "{}", run.timeline());
    let columns = &run.view.table.as_ref().expect("a table").columns;
    assert_eq!([0, 1].map(|slot| columns[slot].cells[2].learned.as_deref()), [Some("no-op"), Some("v")]);
}

/// A node is the leader as soon as a quorum has elected it, although it serves clients only after its takeover.
#[test]
fn a_node_becomes_the_leader_before_it_proposes() {
    for (protocol, first_proposal) in [("multi", "proposes u"), ("raft", "appends a no-op")] {
        let mut run = ClockedRun::with_leader(protocol, 3);
        run.apply("request n1 propose u");
        run.apply("crash n1");
        while !run.view.nodes.iter().any(|node| node.is_taking_over) {
            assert!(run.now < 2_000, "{}", run.timeline());
            run.wait(5);
        }

        assert!(run.clock().status.contains("down until the new leader"), "{}", run.clock().status);
        let election_time = run.clock().outages[0].elected.expect("the election is over");
        run.wait(300);

        let timeline = run.timeline();
        let (_, failover) = timeline.split_once("n1 crashes").expect("the crash");
        let positions = ["becomes the leader", first_proposal, "starts serving clients", "gets a response again"]
            .map(|phrase| failover.find(phrase).unwrap_or_else(|| panic!("no {phrase:?} in {failover}")));
        assert!(positions.is_sorted(), "{failover}");
        assert_eq!(failover.matches("becomes the leader").count(), 1, "{failover}");
        assert_eq!(run.clock().outages[0].elected, Some(election_time));
    }
}

#[test]
fn an_isolated_leader_is_replaced_but_one_cut_link_causes_no_election() {
    let mut run = ClockedRun::with_leader("multi", 3);
    run.apply("cut n1 n2");
    run.wait(800);

    assert!(run.timeline().contains("n3 ignores n2's Probe because it has heard from the leader n1"));
    assert_eq!(run.clock().elections, 0);

    run.apply("cut n1");
    run.wait(1_200);

    assert!(
        run.timeline().contains("The leader n1 hasn't heard from a majority in time, so it steps down"),
        "{}",
        run.timeline()
    );
    assert!(matches!(run.clock().outages[..], [Outage { ended: Some(_), .. }]));
    assert_eq!(run.clock().needless, 0);
}

#[test]
fn an_outage_starts_at_the_first_unanswered_command_and_justifies_an_election() {
    for protocol in ["multi", "raft"] {
        let mut run = ClockedRun::with_leader(protocol, 3);
        run.wait(200);

        run.apply("crash n2");
        run.apply("crash n3");
        run.wait(1_000);
        run.apply("restart n2");
        run.wait(800);

        // The outage starts soon after the crashes at 200 ms, and can't end before n2 restarts at 1,200 ms.
        assert!(matches!(run.clock().outages[..], [Outage { since: ..=270, ended: Some(1_200..), .. }]), "{protocol}");
        assert!(run.clock().needless < run.clock().elections, "{}", run.timeline());
    }
}

#[test]
fn replacing_a_removed_leader_is_not_a_needless_election() {
    let mut run = ClockedRun::with_leader("multi\noption members 3\noption window 2", 3);
    run.apply("request n1 propose members 1: n2 n3, window 2");
    run.wait(1_000);

    assert!(run.timeline().contains("n2 becomes the leader in") && run.clock().needless == 0, "{}", run.timeline());
    let timer_mentions =
        ["n1's election timer", "timer expires on n1"].map(|phrase| run.timeline().matches(phrase).count());
    assert!(timer_mentions.iter().sum::<usize>() <= 1, "a timer without an effect is no moment");
}

#[test]
fn basic_paxos_proposers_retry() {
    let mut run =
        ClockedRun::new(&format!("protocol basic\nnodes 3\n{INSTANT_IO}\ncrash n2\ncrash n3\nrequest n1 propose a"));
    run.wait(700);

    let is_repeated_retry =
        |moment: &Moment| moment.text.starts_with("n1 starts a new ballot but") && moment.times >= 2;
    assert!(run.clock().moments.iter().any(is_repeated_retry), "{}", run.timeline());
    assert!(run.clock().status.starts_with("No new ballot can succeed because too few nodes are running"));

    run.apply("restart n2");
    run.wait(500);
    assert!(run.timeline().contains("n2 learns a."), "{}", run.timeline());
}

#[test]
fn a_timeout_shorter_than_a_round_trip_causes_needless_elections_but_is_safe() {
    for (protocol, timeout) in [("multi", 100), ("raft", 70)] {
        let mut run = ClockedRun::with_leader(protocol, 3);
        run.timing = Timing { timeout, delay: 60 };
        run.apply("crash n1");
        run.wait(5_000);
        assert!(run.clock().needless > 0 && run.is_safe(), "{}", run.timeline());
    }
}

/// These clusters don't use [`INSTANT_IO`], so the clock also has to schedule disk syncs and each node's messages to
/// itself.
#[test]
fn the_clock_runs_each_protocol_until_a_value_is_learned() {
    for entry in ENTRIES {
        let quorums = if entry.name.ends_with("fast") { "quorums fast" } else { "" };
        let mut run = ClockedRun::new(&format!("protocol {}\nnodes 3\n{quorums}", entry.name));
        run.wait(600);

        let request = &run.view.nodes[0].requests[0];
        run.apply(&format!("{} {}", request.command, request.value.as_deref().unwrap_or_default()));
        run.wait(600);
        assert!(run.is_safe() && run.view.nodes.iter().any(|node| !node.learned.is_empty()), "{}", run.script);
    }
}

#[test]
fn a_held_message_does_not_arrive() {
    let mut run = ClockedRun::new(&format!("protocol basic\nnodes 3\n{INSTANT_IO}\nrequest n1 propose a"));
    run.held_messages = vec!["n1 n2 Prepare b1.1".to_owned()];
    run.wait(140);

    let in_flight: Vec<_> = run.view.messages.iter().map(Envelope::hold_key).collect();
    assert_eq!(in_flight, run.held_messages);
}

/// The leader executes commands in slot order, so choosing later ones doesn't end the outage.
#[test]
fn an_outage_behind_a_held_slot_ends_as_the_status_says() {
    let mut run = ClockedRun::with_leader("multi", 3);
    for _ in 0..300 {
        run.wait(5);
        let accepts = run.view.messages.iter().filter(|message| message.text.starts_with("Accept b1.1 s0 "));
        run.held_messages = accepts.map(Envelope::hold_key).collect();
    }

    let chosen = run.view.chosen.as_ref().expect("the votes show it");
    assert!(!chosen.is_empty() && chosen.iter().all(|value| value.slot.as_deref() != Some("s0")), "{chosen:?}");
    assert_eq!(run.clock().status, "n1 is the leader. The outage will end when it responds to a client's command.");

    let has_response =
        |run: &ClockedRun| run.view.client.iter().flat_map(|client| &client.calls).any(|call| call.answer.is_some());
    run.held_messages.clear();
    for _ in 0..100 {
        assert_eq!(run.clock().outages[0].ended.is_some(), has_response(&run), "{}", run.timeline());
        run.wait(1);
    }
    assert!(has_response(&run));
}

/// The script alone must reproduce a timed run, so that a shared link shows what its sender saw and `paxos run` can
/// replay it.
#[test]
fn the_script_records_the_whole_run_with_its_times_and_settings() {
    let mut run = ClockedRun::with_leader("multi", 3);
    run.wait(220);
    run.apply("crash n1");
    run.timing = Timing { timeout: 200, delay: 30 };
    run.wait(700);

    let response = show_final_position(&run.script);
    assert_eq!((&response.view.time, &response.view.messages), (&run.view.time, &run.view.messages));
    assert!(response.view.time.is_some_and(|time| time.timing == run.timing));
    let announces_new_leader = |line: &String| line.contains(" leads in ") && !line.contains("n1");
    assert!(replay_in_world(&run.script).iter().any(announces_new_leader));

    // Playing the recorded commands from the start leads to the same view.
    let mut replay = Replay::new(OFFER);
    replay.show(&run.script, Some(0), &[]).expect("a script");

    let tick_from =
        |at| Tick { at, recorded: response.commands.clone(), until: None, timing: run.timing, held: vec![] };
    assert_eq!(replay.tick(tick_from(1)), None, "the page shows another position");
    let result = replay.tick(tick_from(0)).expect("the same position");
    assert_eq!((result.view, result.appended), (run.view, vec![]));
}

#[test]
fn invalid_timestamps_are_ignored_and_time_never_runs_backwards() {
    let time_after = |commands: &str| {
        let view = show_final_position(&format!("protocol multi\nnodes 3\n{commands}")).view;
        view.time.map(|time| time.now)
    };

    assert_eq!(time_after("crash n1  # at noon"), None);
    assert_eq!(time_after("crash n1  # at 99999999999 ms"), None);
    assert_eq!(time_after("crash n1  # at 70 ms\ncrash n2  # at 5 ms\nrestart n1"), Some(70));

    // The clock clamps times that are too large.
    assert_eq!(time_after("crash n1  # at 4294967295 ms, timeout 4294967295 ms, delay 0 ms"), Some(1_000_000_000));
}

/// The page runs in slow motion, so ten minutes of watching are less than 20 s on its clock. A step copies a node, so
/// it gets more expensive as the log grows tenfold. The view stays small, because it covers only the end of the run.
/// The test measures allocated bytes because timings depend on the machine.
#[test]
fn ticks_stay_cheap_and_views_stay_small_for_ten_minutes() {
    for protocol in ["multi", "raft"] {
        let mut run = ClockedRun::with_leader(protocol, 5);
        let measure_100_ticks =
            |run: &mut ClockedRun| allocation_counter::measure(|| (0..100).for_each(|_| run.wait(5))).bytes_total;

        run.wait(1_500);
        let early_bytes = measure_100_ticks(&mut run);
        run.wait(17_500);
        let late_bytes = measure_100_ticks(&mut run);
        assert!(
            late_bytes < 5 * early_bytes,
            "{protocol}: {early_bytes} bytes in the first minute, and {late_bytes} in the tenth"
        );

        let view_bytes = serde_json::to_string(&run.view).expect("a view").len();
        assert!(view_bytes < 40_000 && run.script.len() < 300_000, "{view_bytes} and {} bytes", run.script.len());
    }
}

/// Header lines that make disk syncs and each node's messages to itself take effect immediately.
const INSTANT_IO: &str = "disk at-once\nloopback at-once";
