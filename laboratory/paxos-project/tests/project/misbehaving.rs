//! Checks that a node that panics, hangs or floods the cluster gets a helpful verdict (the grader's report on a failed
//! stage) instead of bringing down the grader.

use std::{
    fmt,
    marker::PhantomData,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    thread,
    time::Duration,
};

use paxos_project::{Command, Data, Design, Event, Judge, Node, NodeId, NodeSet, Out, Stage};
use paxos_small::Effects;
use serde::{Deserialize, Serialize};

use crate::{
    checked_verdict,
    correct::{Change, Input, Log, Modified, Ticking},
};

#[test]
fn every_kind_of_misbehaviour_gets_a_verdict() {
    assert_fails_with::<PANICS>(Stage::Agree, "n1 panicked: `no plan`");
    assert_fails_with::<SETS_ZERO_TIMER>(Stage::Agree, "cannot set timer 0 to 0..=0: expected a non-empty range");
    assert_fails_with::<SENDS_IN_A_LOOP>(Stage::Agree, "a single step produced more than a million effects");

    assert_fails_with::<MULTIPLIES_MESSAGES>(Stage::Agree, "more than 10000 messages and timers are pending");
    assert_fails_with::<MULTIPLIES_TIMERS>(Stage::Agree, "more than 10000 messages and timers are pending");
    assert_fails_with::<FLOODS_ONE_NODE>(Stage::Agree, "more than 100000 messages, records and timers in one second");

    assert_fails_with::<INVENTS_COMMAND>(Stage::Agree, "which no client has sent");
    assert_fails_with::<DOES_NOTHING>(
        Stage::Economy,
        "has no response after 10000 ms without faults, and there is no leader",
    );
}

fn assert_fails_with<const MODE: char>(stage: Stage, expected_text: &str) {
    let description = checked_verdict::<Misbehaving<MODE>>(stage).mistake;
    assert!(description.contains(expected_text), "{description}");
}

#[test]
fn hung_step_gets_a_verdict() {
    let judge = Judge::new(Design::of::<Misbehaving<HANGS>>(), 0);
    let failed = judge.stage(Stage::Agree, true, Duration::from_millis(10)).unwrap_err();
    assert_eq!(failed.mistake, "a step of your node never finishes");
    assert!(failed.saved.starts_with("stage=1 "), "{}", failed.saved);
}

#[test]
fn stage_fails_if_too_few_runs_complete() {
    let judge = Judge::new(Design::of::<Modified<Ticking<1>>>(), 0);
    let failed = judge.stage(Stage::BadNetwork, true, Duration::MAX).unwrap_err();
    assert!(failed.mistake.contains("too many messages and timers") && failed.story.contains("10 ms"), "{failed:?}");
}

#[test]
fn undecodable_message_is_explained() {
    let verdicts =
        [checked_verdict::<Sender<Untagged>>(Stage::Agree), checked_verdict::<Sender<Skipping>>(Stage::Agree)];

    for failed in verdicts {
        assert!(failed.mistake.contains("cannot be serialised and then deserialised"), "{}", failed.mistake);
        assert!(failed.story.contains("`untagged` or `skip_serializing_if`"), "{}", failed.story);
    }
}

#[test]
fn panic_in_debug_or_drop_is_reported() {
    let failed = checked_verdict::<Sender<Unprintable>>(Stage::Agree);
    assert!(failed.mistake.contains("has no response") && failed.story.contains("`Debug` panicked"), "{failed:?}");

    let judge = Judge::new(Design::of::<Misbehaving<PANICS_ON_DROP>>(), 0);
    let failed = judge.stage(Stage::Agree, true, Duration::MAX).unwrap_err();
    assert_eq!(failed.mistake, "your code panicked outside of a step: `no end`");
}

#[test]
fn nondeterministic_run_is_explained() {
    let judge = Judge::new(Design::of::<Modified<PanicsOnce>>(), 0);
    let failed = judge.stage(Stage::Agree, true, Duration::MAX).unwrap_err();
    assert!(failed.story.contains("HashMap"), "{failed:?}");
}

#[test]
fn replay_rejects_invalid_plans() {
    let judge = Judge::new(Design::of::<Misbehaving<DOES_NOTHING>>(), 0);
    let invalid_plans =
        ["", "stage=0 seed=1 steps= noisy=", "stage=6 seed=1 steps= noisy=", "stage=1 seed=1 steps=a noisy=all"];

    for text in invalid_plans {
        assert!(judge.repeat(text, |_| {}).is_err(), "{text}");
    }

    // A step that the seed doesn't generate is ignored.
    assert!(judge.repeat("stage=1 seed=1 steps=99999 noisy=", |_| {}).is_ok());
}

// The ways in which a node can misbehave. These are characters because a const parameter can't be an enum.
const PANICS: char = 'p';
const PANICS_ON_DROP: char = 'd';
const HANGS: char = 'e';
const SETS_ZERO_TIMER: char = 'z';
const SENDS_IN_A_LOOP: char = 'l';
const MULTIPLIES_MESSAGES: char = 'm';
const MULTIPLIES_TIMERS: char = 't';
const FLOODS_ONE_NODE: char = 's';
const INVENTS_COMMAND: char = 'i';
const DOES_NOTHING: char = 'n';

/// A node that misbehaves in the way that `MODE` selects.
struct Misbehaving<const MODE: char> {
    nodes: NodeSet,
}

impl<const MODE: char> Node for Misbehaving<MODE> {
    type Message = ();
    type Record = ();
    type Timer = u64;

    fn new(_: NodeId, nodes: NodeSet) -> Self {
        Self { nodes }
    }

    fn replay(&mut self, (): ()) {}

    fn step(&mut self, event: Event<(), u64, Command>, out: &mut Out<Self>) {
        let timer = if let Event::Timeout(timer) = event { timer } else { 0 };
        match MODE {
            PANICS => panic!("no plan"),
            SETS_ZERO_TIMER => out.set_timer(0, 0..=0),
            SENDS_IN_A_LOOP => loop {
                out.send(self.nodes, ());
            },
            MULTIPLIES_MESSAGES => out.send(self.nodes, ()),
            FLOODS_ONE_NODE => out.send(NodeSet::only(NodeId(1)), ()),
            MULTIPLIES_TIMERS => {
                for child in 1..3 {
                    out.set_timer(2 * timer + child, 1..=1);
                }
            }
            INVENTS_COMMAND => out.deliver(paxos_project::Adapter::command(b"own".to_vec())),
            HANGS => loop {
                thread::park();
            },
            _ => {}
        }
    }

    fn leads(&self) -> bool {
        false
    }
}

impl<const MODE: char> Drop for Misbehaving<MODE> {
    fn drop(&mut self) {
        assert!(MODE != PANICS_ON_DROP || thread::panicking(), "no end");
    }
}

/// A node that writes an `M` to disk and sends it to all nodes when it starts.
struct Sender<M> {
    nodes: NodeSet,
    message_type: PhantomData<M>,
}

impl<M: Data + Default + Send + 'static> Node for Sender<M> {
    type Message = M;
    type Record = M;
    type Timer = Unprintable;

    fn new(_: NodeId, nodes: NodeSet) -> Self {
        Self { nodes, message_type: PhantomData }
    }

    fn replay(&mut self, _: M) {}

    fn step(&mut self, event: Event<M, Unprintable, Command>, out: &mut Out<Self>) {
        if matches!(event, Event::Start) {
            out.persist(M::default());
            out.send(self.nodes, M::default());
            out.set_timer(Unprintable, 1..=1);
        }
    }

    fn leads(&self) -> bool {
        false
    }
}

// The encoding can't read back either of the next two types.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    #[default]
    Only,
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Skipping {
    #[serde(skip_serializing_if = "Option::is_none")]
    vote: Option<u8>,
}

#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Unprintable;

impl fmt::Debug for Unprintable {
    fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
        panic!("no text")
    }
}

/// Makes the book's log nondeterministic: only the very first step in the test process panics.
#[derive(Default)]
struct PanicsOnce;

impl Change for PanicsOnce {
    fn step(&mut self, log: &mut Log, event: Input, _: &mut Out<Modified<Self>>) -> Effects<Command> {
        static HAS_PANICKED: AtomicBool = AtomicBool::new(false);
        assert!(HAS_PANICKED.swap(true, Relaxed));
        log.step(event)
    }
}
