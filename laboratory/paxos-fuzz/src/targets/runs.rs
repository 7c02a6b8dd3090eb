//! Runs in three formats: a script, or another text that a user takes for one; a recorded run in the format
//! `paxos-run/1`; and a trace of the protocol steps in the format `paxos-trace/1`.
//!
//! Rules for scripts:
//!
//! - A text is read or refused.
//! - If it is read, it can be replayed up to its end, or up to a command that is not possible.
//! - A replay writes the script with all its events. This is a script too, and its replay writes the same text.
//!
//! Rules for recorded runs, from a simulated cluster or from a real node whose machine has crashed:
//!
//! - A run is read or refused.
//! - If it is read, it is replayed up to its end, or up to a line that is not possible.
//! - The recording of this replay is a run too. Its replay makes the same choices and ends in the same state.
//!
//! Rules for traces:
//!
//! - A trace is checked or refused.
//! - If a step is not allowed, all steps before it are allowed.
//! - If a trace is allowed, it is also allowed without its last step.
//! - Empty lines do not change the result.

use std::slice;

use paxos_judge::{TraceVerdict, judge_trace};
use paxos_sim::{Header, Script, Scriptable, World};
use paxos_text::json_value;
use paxos_trace::{Recorder, Run, replay};
use serde::{Serialize, de::DeserializeOwned};

use super::Seed;

/// The simulated cluster of Basic Paxos that `header` describes.
fn basic(header: &Header) -> World<paxos_basic::Replica<String>> {
    World::new(header.setting(), |id| paxos_basic::Replica::new(id, header.quorums))
}

/// The simulated cluster of Multi-Paxos that `header` describes, with the default options.
fn multi(header: &Header) -> World<paxos_multi::Replica<String>> {
    World::new(header.setting(), |id| paxos_multi::Replica::new(id, header.quorums, paxos_multi::Options::default()))
}

/// Whether a run is small enough. Large runs take long, because up to 63 nodes send messages to each other. They would
/// hardly find other mistakes, so they are left out.
const fn is_small(header: &Header, lines: usize) -> bool {
    header.quorums.members().len() <= 7 && lines <= 128
}

pub(super) fn script(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let Ok(script) = Script::parse(&text) else { return };
    match script.header.protocol.as_str() {
        _ if !is_small(&script.header, text.lines().count()) => {}
        "basic" => replay_script(&script, &basic(&script.header)),
        "multi" => replay_script(&script, &multi(&script.header)),
        _ => {}
    }
}

fn replay_script<P: Scriptable>(script: &Script, world: &World<P>) {
    let told = match script.replay(world.clone(), &mut ()) {
        Ok(replayed) => replayed.text,
        // The script up to the error must still work: users look at its events to find the mistake.
        Err(error) => {
            let before = script.before(error.line);
            before.replay(world.clone(), &mut ()).expect("the commands before the error can be replayed").text
        }
    };
    let Ok(script) = Script::parse(&told) else {
        // If the error is in the header, the text before it is not a complete header.
        return assert!(script.before(1).replay(world.clone(), &mut ()).is_ok());
    };
    if script.header.expect.is_none() {
        let again = script.replay(world.clone(), &mut ()).expect("the written script can be replayed");
        assert_eq!(again.text, told, "the second replay wrote a different script");
    }
}

pub(super) fn run(bytes: &[u8]) {
    let Ok(run) = Run::read(bytes) else { return };
    match run.header.protocol.as_str() {
        _ if !is_small(&run.header, run.inputs.len()) => {}
        "basic" => replay_run(&run, &basic(&run.header)),
        "multi" => replay_run(&run, &multi(&run.header)),
        _ => {}
    }
}

fn replay_run<P: Scriptable<Message: Serialize + DeserializeOwned>>(run: &Run, world: &World<P>) {
    let mut recorder = Recorder::of_world(Vec::new(), &run.header);
    let replayed = replay(slice::from_ref(run), world.clone(), &mut recorder);
    // If a line was not possible, the lines before it were replayed and recorded. Their recording must be a run too.
    let record = recorder.finish().expect(MEMORY);
    let again = Run::read(record.as_slice()).expect("the recorded run can be read");
    let mut recorder = Recorder::of_world(Vec::new(), &again.header);
    let again = replay(&[again], world.clone(), &mut recorder).expect("the recorded run can be replayed");
    if let Ok(replayed) = replayed {
        assert!(again.choices == replayed.choices, "the replay made different choices");
        assert!(again.world == replayed.world, "the replay ended in a different state");
    }
    assert!(recorder.finish().expect(MEMORY) == record, "recording the replay produced a different file");
}

pub(super) fn trace(bytes: &[u8]) {
    let verdict = judge_trace(bytes);
    let mut lines: Vec<&[u8]> = bytes.split(|byte| *byte == b'\n').collect();
    let spread = lines.join(&b"\n\n"[..]);
    match (&verdict, judge_trace(spread.as_slice())) {
        (Ok(TraceVerdict::Forbidden { line, what }), Ok(TraceVerdict::Forbidden { line: there, what: other })) => {
            assert_eq!((2 * line - 1, what), (there, &other), "adding empty lines changed the verdict");
        }
        (Ok(one), Ok(other)) => assert_eq!(*one, other, "adding empty lines changed the verdict"),
        (Err(one), Err(other)) => assert_eq!(one.what, other.what, "adding empty lines changed the verdict"),
        (one, other) => panic!("adding empty lines changed the verdict: {one:?}, {other:?}"),
    }
    let (kept, steps) = match verdict {
        Err(_) | Ok(TraceVerdict::Allowed { lines: 0, .. }) => return,
        Ok(TraceVerdict::Forbidden { line, .. }) => (line - 1, None),
        Ok(TraceVerdict::Allowed { lines: steps, .. }) => {
            let last = lines.iter().rposition(|line| !json_value(line).is_empty());
            (last.expect("the trace has steps"), Some(steps - 1))
        }
    };
    lines.truncate(kept);
    match judge_trace(lines.join(&b"\n"[..]).as_slice()) {
        Ok(TraceVerdict::Allowed { lines, .. }) => {
            assert!(steps.is_none_or(|steps| steps == lines), "the number of steps is wrong");
        }
        other => panic!("the steps before the error are not allowed: {other:?}"),
    }
}

const MEMORY: &str = "writing to memory never fails";

pub(super) fn script_seeds() -> Vec<Seed> {
    stored!("script": "basic", "grid", "log", "log-crashes", "no-script")
}

pub(super) fn run_seeds() -> Vec<Seed> {
    stored!("run": "decision", "log", "two-lives-of-a-node", "torn-in-the-middle", "no-run")
}

pub(super) fn trace_seeds() -> Vec<Seed> {
    stored!("trace": "amnesia", "decision", "quorums", "no-trace")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_seeds_are_read_and_not_only_refused() {
        let seeds = run_seeds();
        let runs = [0, 1, 2].map(|seed| Run::read(seeds[seed].1.as_slice()).expect("a run"));
        assert!(runs.iter().all(|run| 3 < run.inputs.len() && is_small(&run.header, run.inputs.len())));
        let [decision, log, lives] = runs;
        replay(slice::from_ref(&decision), basic(&decision.header), &mut ()).expect("the stored run is possible");
        replay(slice::from_ref(&log), multi(&log.header), &mut ()).expect("the stored run is possible");
        let world = basic(&lives.header);
        assert_eq!(replay(&[lives], world, &mut ()).map(|replayed| replayed.choices.len()).ok(), Some(5));
        let verdict = |at: usize| judge_trace(trace_seeds()[at].1.as_slice());
        assert!(matches!(verdict(0), Ok(TraceVerdict::Forbidden { .. })), "{:?}", verdict(0));
        let is_allowed = matches!(verdict(1), Ok(TraceVerdict::Allowed { lines, chosen: 1, .. }) if 8 < lines);
        assert!(is_allowed, "{:?}", verdict(1));
    }
}
