//! Nodes that could stop the judge itself.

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
    correct::{Change, Input, Log, Ticking, Wrapped},
    verdict,
};

#[test]
fn each_gets_a_verdict() {
    let check = |mistake: String, expected: &str| assert!(mistake.contains(expected), "{mistake}");
    check(verdict::<Bad<'p'>>(Stage::Agree).mistake, "n1 panicked: `no plan`");
    check(verdict::<Bad<'z'>>(Stage::Agree).mistake, "cannot set timer 0 to 0..=0: expected a non-empty range");
    check(verdict::<Bad<'l'>>(Stage::Agree).mistake, "a single step produced more than a million effects");
    check(verdict::<Bad<'m'>>(Stage::Agree).mistake, "more than 10000 messages and timers are pending");
    check(verdict::<Bad<'t'>>(Stage::Agree).mistake, "more than 10000 messages and timers are pending");
    check(verdict::<Bad<'s'>>(Stage::Agree).mistake, "more than 100000 messages, records and timers in one second");
    check(verdict::<Bad<'i'>>(Stage::Agree).mistake, "which no client has sent");
    check(
        verdict::<Bad<'n'>>(Stage::Economy).mistake,
        "has no response after 10000 ms without faults, and there is no leader",
    );
}

#[test]
fn an_endless_step_gets_a_verdict() {
    let failed =
        Judge::new(Design::of::<Bad<'e'>>(), 0).stage(Stage::Agree, true, Duration::from_millis(10)).unwrap_err();
    assert_eq!(failed.mistake, "a step of your node never finishes");
    assert!(failed.saved.starts_with("stage=1 "), "{}", failed.saved);
}

#[test]
fn too_few_runs_do_not_pass() {
    let judge = Judge::new(Design::of::<Wrapped<Ticking<1>>>(), 0);
    let failed = judge.stage(Stage::BadNetwork, true, Duration::MAX).unwrap_err();
    assert!(failed.mistake.contains("too many messages and timers") && failed.story.contains("10 ms"), "{failed:?}");
}

#[test]
fn a_message_that_cannot_be_decoded_is_explained() {
    for failed in [verdict::<Sends<Untagged>>(Stage::Agree), verdict::<Sends<Skipping>>(Stage::Agree)] {
        assert!(failed.mistake.contains("cannot be serialised and then deserialised"), "{}", failed.mistake);
        assert!(failed.story.contains("`untagged` or `skip_serializing_if`"), "{}", failed.story);
    }
}

#[test]
fn a_panic_outside_of_a_step_is_named() {
    let failed = verdict::<Sends<Unprintable>>(Stage::Agree);
    assert!(failed.mistake.contains("has no response") && failed.story.contains("`Debug` panicked"), "{failed:?}");
    let failed = Judge::new(Design::of::<Bad<'d'>>(), 0).stage(Stage::Agree, true, Duration::MAX).unwrap_err();
    assert_eq!(failed.mistake, "your code panicked outside of a step: `no end`");
}

#[test]
fn a_run_that_cannot_be_repeated_is_explained() {
    let failed = Judge::new(Design::of::<Wrapped<Once>>(), 0).stage(Stage::Agree, true, Duration::MAX).unwrap_err();
    assert!(failed.story.contains("HashMap"), "{failed:?}");
}

#[test]
fn only_a_saved_run_is_repeated() {
    let judge = Judge::new(Design::of::<Bad<'n'>>(), 0);
    for text in ["", "stage=0 seed=1 steps= noisy=", "stage=6 seed=1 steps= noisy=", "stage=1 seed=1 steps=a noisy=all"]
    {
        assert!(judge.repeat(text, |_| {}).is_err(), "{text}");
    }
    assert!(judge.repeat("stage=1 seed=1 steps=99999 noisy=", |_| {}).is_ok());
}

struct Bad<const HOW: char>(NodeSet);

impl<const HOW: char> Node for Bad<HOW> {
    type Message = ();
    type Record = ();
    type Timer = u64;

    fn new(_: NodeId, nodes: NodeSet) -> Self {
        Self(nodes)
    }

    fn replay(&mut self, (): ()) {}

    fn step(&mut self, event: Event<(), u64, Command>, out: &mut Out<Self>) {
        let timer = if let Event::Timeout(timer) = event { timer } else { 0 };
        match HOW {
            'p' => panic!("no plan"),
            'z' => out.set_timer(0, 0..=0),
            'l' => loop {
                out.send(self.0, ());
            },
            'm' => out.send(self.0, ()),
            's' => out.send(NodeSet::only(NodeId(1)), ()),
            't' => (1..3).for_each(|next| out.set_timer(2 * timer + next, 1..=1)),
            'i' => out.deliver(paxos_project::Adapter::command(b"own".to_vec())),
            'e' => loop {
                thread::park();
            },
            _ => {}
        }
    }

    fn leads(&self) -> bool {
        false
    }
}

impl<const HOW: char> Drop for Bad<HOW> {
    fn drop(&mut self) {
        assert!(HOW != 'd' || thread::panicking(), "no end");
    }
}

/// At its start, it writes an `M` and sends it to all nodes.
struct Sends<M>(NodeSet, PhantomData<M>);

impl<M: Data + Default + Send + 'static> Node for Sends<M> {
    type Message = M;
    type Record = M;
    type Timer = Unprintable;

    fn new(_: NodeId, nodes: NodeSet) -> Self {
        Self(nodes, PhantomData)
    }

    fn replay(&mut self, _: M) {}

    fn step(&mut self, event: Event<M, Unprintable, Command>, out: &mut Out<Self>) {
        if matches!(event, Event::Start) {
            out.persist(M::default());
            out.send(self.0, M::default());
            out.set_timer(Unprintable, 1..=1);
        }
    }

    fn leads(&self) -> bool {
        false
    }
}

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

/// The book's log, but the first step of the whole test panics.
#[derive(Default)]
struct Once;

impl Change for Once {
    fn step(&mut self, log: &mut Log, event: Input, _: &mut Out<Wrapped<Self>>) -> Effects<Command> {
        static HAS_PANICKED: AtomicBool = AtomicBool::new(false);
        assert!(HAS_PANICKED.swap(true, Relaxed));
        log.step(event)
    }
}
