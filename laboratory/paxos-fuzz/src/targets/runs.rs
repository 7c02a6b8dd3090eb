//! Fuzzes the three formats that describe a run of a cluster: scripts (commands for a simulated cluster, or *world*),
//! recorded runs (`paxos-run/1`), and traces of protocol steps (`paxos-trace/1`).
//!
//! Properties of scripts:
//!
//! - Any text that a user passes as a script is either parsed or rejected.
//! - A parsed script can be replayed to its end, or up to the first impossible command.
//! - A replay writes out the script with all its events. That text is also a script, and replaying it writes the same
//!   text.
//!
//! Properties of recorded runs, which come from a simulated cluster or from a real node whose machine has crashed:
//!
//! - A run is either parsed or rejected.
//! - A parsed run can be replayed to its end, or up to the first impossible line.
//! - Recording that replay produces another valid run, whose replay makes the same choices and ends in the same state.
//!
//! Properties of traces:
//!
//! - A trace is either checked or rejected.
//! - If the checker reports a forbidden step, all earlier steps are allowed.
//! - An allowed trace is still allowed without its last step.
//! - Empty lines don't change the verdict.

use std::slice;

use paxos_judge::{TraceVerdict, judge_trace};
use paxos_sim::{Header, Script, Scriptable, Tunable as _, Tuning, World};
use paxos_text::json_value;
use paxos_trace::{Recorder, Run, replay};
use serde::{Serialize, de::DeserializeOwned};

use super::Seed;

/// Creates the simulated Basic Paxos cluster that `header` describes.
fn basic_world(header: &Header) -> World<paxos_basic::Replica<String>> {
    World::new(header.setting(), |id| paxos_basic::Replica::new(id, header.quorums))
}

/// Creates the simulated Multi-Paxos cluster that `header` describes, with the default options.
fn multi_world(header: &Header) -> World<paxos_multi::Replica<String>> {
    World::new(header.setting(), |id| {
        paxos_multi::Replica::new(id, header.quorums, paxos_multi::Options::default()).tuned(Tuning::NONE)
    })
}

/// Whether a run is small enough to replay. Large runs are skipped: they are slow, because up to 63 nodes exchange
/// messages, and they are unlikely to reveal different bugs.
const fn is_small(header: &Header, line_count: usize) -> bool {
    header.quorums.members().len() <= 7 && line_count <= 128
}

pub(super) fn fuzz_script(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let Ok(script) = Script::parse(&text) else { return };
    match script.header.protocol.as_str() {
        _ if !is_small(&script.header, text.lines().count()) => {}
        "basic" => check_script_replay(&script, &basic_world(&script.header)),
        "multi" => check_script_replay(&script, &multi_world(&script.header)),
        _ => {}
    }
}

/// Replays `script`, and checks that the text that the replay writes replays to the same text.
fn check_script_replay<P: Scriptable>(script: &Script, world: &World<P>) {
    let first_replay_text = match script.replay(world.clone(), &mut ()) {
        Ok(replayed) => replayed.text,
        // The part before the error must still replay, because users read its events to find their mistake.
        Err(error) => {
            let valid_part = script.before(error.line);
            valid_part.replay(world.clone(), &mut ()).expect("the commands before the error can be replayed").text
        }
    };

    let Ok(written_script) = Script::parse(&first_replay_text) else {
        // If the error was in the header, the part before it has an incomplete header and can't be parsed.
        return assert!(script.before(1).replay(world.clone(), &mut ()).is_ok());
    };

    if written_script.header.expect.is_none() {
        let second_replay = written_script.replay(world.clone(), &mut ()).expect("the written script can be replayed");
        assert_eq!(second_replay.text, first_replay_text, "the second replay wrote a different script");
    }
}

pub(super) fn fuzz_run(bytes: &[u8]) {
    let Ok(run) = Run::read(bytes) else { return };
    match run.header.protocol.as_str() {
        _ if !is_small(&run.header, run.inputs.len()) => {}
        "basic" => check_run_replay(&run, &basic_world(&run.header)),
        "multi" => check_run_replay(&run, &multi_world(&run.header)),
        _ => {}
    }
}

/// Replays `run` while recording it, and checks that the new recording replays in the same way.
fn check_run_replay<P: Scriptable<Message: Serialize + DeserializeOwned>>(run: &Run, world: &World<P>) {
    let mut recorder = Recorder::of_world(Vec::new(), &run.header);
    let first_replay = replay(slice::from_ref(run), world.clone(), &mut recorder);

    // Even if a line was impossible, the lines before it were replayed and recorded, and must form a valid run.
    let recording = recorder.finish().expect(WRITE_TO_MEMORY_MESSAGE);
    let recorded_run = Run::read(recording.as_slice()).expect("the recorded run can be read");

    let mut second_recorder = Recorder::of_world(Vec::new(), &recorded_run.header);
    let second_replay =
        replay(&[recorded_run], world.clone(), &mut second_recorder).expect("the recorded run can be replayed");

    if let Ok(first_replay) = first_replay {
        assert!(second_replay.choices == first_replay.choices, "the replay made different choices");
        assert!(second_replay.world == first_replay.world, "the replay ended in a different state");
    }
    let second_recording = second_recorder.finish().expect(WRITE_TO_MEMORY_MESSAGE);
    assert!(second_recording == recording, "recording the replay produced a different file");
}

pub(super) fn fuzz_trace(bytes: &[u8]) {
    let verdict = judge_trace(bytes);
    let mut lines: Vec<&[u8]> = bytes.split(|byte| *byte == b'\n').collect();

    // Inserting an empty line after each line must only change the line numbers.
    let double_spaced = lines.join(&b"\n\n"[..]);
    match (&verdict, judge_trace(double_spaced.as_slice())) {
        (
            Ok(TraceVerdict::Forbidden { line, what: reason }),
            Ok(TraceVerdict::Forbidden { line: spaced_line, what: spaced_reason }),
        ) => {
            assert_eq!((2 * line - 1, reason), (spaced_line, &spaced_reason), "adding empty lines changed the verdict");
        }
        (Ok(original), Ok(spaced)) => assert_eq!(*original, spaced, "adding empty lines changed the verdict"),
        (Err(original), Err(spaced)) => {
            assert_eq!(original.what, spaced.what, "adding empty lines changed the verdict");
        }
        (original, spaced) => panic!("adding empty lines changed the verdict: {original:?}, {spaced:?}"),
    }

    // The trace must be allowed if it is cut off just before its forbidden step or its last step.
    let (kept_line_count, expected_steps) = match verdict {
        Err(_) | Ok(TraceVerdict::Allowed { lines: 0, .. }) => return,
        Ok(TraceVerdict::Forbidden { line, .. }) => (line - 1, None),
        Ok(TraceVerdict::Allowed { lines: steps, .. }) => {
            let last_step_index = lines.iter().rposition(|line| !json_value(line).is_empty());
            (last_step_index.expect("the trace has steps"), Some(steps - 1))
        }
    };
    lines.truncate(kept_line_count);

    match judge_trace(lines.join(&b"\n"[..]).as_slice()) {
        Ok(TraceVerdict::Allowed { lines: actual_steps, .. }) => {
            assert!(expected_steps.is_none_or(|expected| expected == actual_steps), "the number of steps is wrong");
        }
        other => panic!("the steps before the error are not allowed: {other:?}"),
    }
}

const WRITE_TO_MEMORY_MESSAGE: &str = "writing to memory never fails";

pub(super) fn script_seeds() -> Vec<Seed> {
    corpus_seeds!("script": "basic", "grid", "log", "log-crashes", "no-script")
}

pub(super) fn run_seeds() -> Vec<Seed> {
    corpus_seeds!("run": "decision", "log", "two-incarnations-of-a-node", "torn-in-the-middle", "no-run")
}

pub(super) fn trace_seeds() -> Vec<Seed> {
    corpus_seeds!("trace": "amnesia", "decision", "quorums", "no-trace")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_valid_enough_to_be_replayed_and_checked() {
        let seeds = run_seeds();
        // The first three seeds are valid runs.
        let runs = [0, 1, 2].map(|index| {
            let (_, bytes) = &seeds[index];
            Run::read(bytes.as_slice()).expect("a run")
        });
        assert!(runs.iter().all(|run| run.inputs.len() > 3 && is_small(&run.header, run.inputs.len())));

        let [decision, log, restarted_node] = runs;
        replay(slice::from_ref(&decision), basic_world(&decision.header), &mut ()).expect("the stored run is possible");
        replay(slice::from_ref(&log), multi_world(&log.header), &mut ()).expect("the stored run is possible");
        let world = basic_world(&restarted_node.header);
        assert_eq!(replay(&[restarted_node], world, &mut ()).map(|replayed| replayed.choices.len()).ok(), Some(5));

        let verdict = |index: usize| {
            let (_, bytes) = &trace_seeds()[index];
            judge_trace(bytes.as_slice())
        };
        assert!(matches!(verdict(0), Ok(TraceVerdict::Forbidden { .. })), "{:?}", verdict(0));
        let is_allowed = matches!(verdict(1), Ok(TraceVerdict::Allowed { lines, chosen: 1, .. }) if lines > 8);
        assert!(is_allowed, "{:?}", verdict(1));
    }
}
