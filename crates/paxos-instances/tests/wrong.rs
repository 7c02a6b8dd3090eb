//! Tests with deliberately broken nodes. Each bug omits a rule that is easy to forget, and a script (a fixed schedule
//! of events for the simulator) shows the consequences.

use std::{fs, path::Path};

use paxos_instances::{Effects, Event, Message, OfBasic, Options, Record};
use paxos_messages::{
    Tunable, Tuning, Wrapper,
    multi::{Entry, Output, Request, Timer},
    single,
};
use paxos_process::Process;
use paxos_sim::{Invariant, Script, World};

/// The bug to inject into a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    /// The node behaves correctly.
    None,
    /// After a timeout, the node proposes a command in a second slot, although it may still be chosen in the first.
    ProposesInTwoSlots,
    /// The node fills a hole with a no-op without running phase 1, although the slot may contain votes.
    FillsWithoutPhase1,
    /// The node serves a read from the values that it has learned, without querying a quorum.
    ReadsWithoutQuorum,
    /// The node counts a reply for all its waiting reads, including those that started after the query was sent.
    CountsReplyForLaterReads,
}

/// Wraps a correct replica and injects a bug.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct BuggyReplica {
    replica: OfBasic<String>,
    bug: Bug,
    /// The last command that the application proposed, until the next timeout.
    last_command: Option<String>,
    /// The number of reads so far, which is also the number of the newest query.
    read_count: u64,
}

impl Process for BuggyReplica {
    type Message = Message<String>;
    type Record = Record<String>;
    type Timer = Timer;
    type Request = Request<String>;
    type Output = Output<String>;

    fn step(&mut self, mut event: Event<String>, out: &mut Effects<String>) {
        let is_timeout = matches!(event, Event::Timeout(_));
        // Remember each proposed command, and inject the read bugs before the replica sees the event.
        match (&mut event, self.bug) {
            (Event::Request(Request::Propose(command)), _) => self.last_command = Some(command.clone()),
            (Event::Request(Request::Read(read_id)), Bug::ReadsWithoutQuorum) => {
                return out.emit(Output::Readable(*read_id));
            }
            (Event::Request(Request::Read(_)), _) => self.read_count += 1,
            (Event::Receive { message: Message::Heard { question, .. }, .. }, Bug::CountsReplyForLaterReads) => {
                *question = self.read_count;
            }
            _ => {}
        }

        self.replica.step(event, out);

        // The other two bugs take effect at a timeout.
        match (self.bug, self.last_command.take_if(|_| is_timeout)) {
            (Bug::ProposesInTwoSlots, Some(command)) => {
                self.replica.step(Event::Request(Request::Propose(command)), out);
            }
            (Bug::FillsWithoutPhase1, _) if is_timeout => {
                // Replace each `Prepare` with an `Accept` for a no-op.
                for sent in &mut out.sends_after_sync {
                    if let Message::Instance(_, inner) = &mut sent.message
                        && let single::Message::Prepare { ballot } = *inner
                    {
                        *inner = single::Message::Accept { ballot, value: Entry::Noop };
                    }
                }
            }
            _ => {}
        }
    }

    fn replay(&mut self, record: Record<String>) {
        self.replica.replay(record);
    }

    fn checkpoint(&self) -> Vec<Record<String>> {
        self.replica.checkpoint()
    }
}

impl Wrapper for BuggyReplica {
    type Inner = OfBasic<String>;

    fn inner(&self) -> &OfBasic<String> {
        &self.replica
    }
}

/// Replays a script on nodes that have `bug`. Returns the violated invariants and the outputs of n2.
fn run_script(name: &str, bug: Bug) -> (Vec<Invariant>, Vec<String>) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts/basic").join(name);
    let script =
        Script::parse(&fs::read_to_string(path).expect("the script can be read")).expect("the script can be parsed");

    let mut tuning = Tuning::NONE;
    tuning.cumulative_replies = script.header.options.contains_key("cumulative_replies");
    let new_replica = |id| OfBasic::new(id, script.header.quorums, Options::default()).tuned(tuning);
    let world = World::new(script.header.setting(), |id| BuggyReplica {
        replica: new_replica(id),
        bug,
        last_command: None,
        read_count: 0,
    });
    let replayed = script.replay(world, &mut ()).expect("the script can be replayed");

    let outputs = replayed.text.lines().filter_map(|line| line.trim().strip_prefix("output   n2 "));
    let outputs = outputs.map(str::to_owned).collect();
    (replayed.violated.into_iter().map(|(invariant, _)| invariant).collect(), outputs)
}

#[test]
fn a_command_in_two_slots_can_be_chosen_twice() {
    assert_eq!(run_script("hole_filled.script", Bug::None), (vec![], vec!["s0 is no-op".into(), "s1 is c".into()]));

    let (violated, outputs) = run_script("hole_filled.script", Bug::ProposesInTwoSlots);
    // The invariants can't detect this bug, because every slot holds a value that a client requested.
    assert_eq!(violated, []);
    assert_eq!(outputs, ["s0 is no-op", "s1 is c", "s2 is c"]);
}

#[test]
fn filling_a_slot_without_phase_1_breaks_agreement() {
    let (violated, _) = run_script("vote_in_a_hole.script", Bug::None);
    assert_eq!(violated, []);

    let (violated, _) = run_script("vote_in_a_hole.script", Bug::FillsWithoutPhase1);
    assert!(violated.contains(&Invariant::Agreement), "{violated:?}");
}

#[test]
fn a_read_without_a_quorum_can_be_stale() {
    let (violated, _) = run_script("read.script", Bug::None);
    assert_eq!(violated, []);

    let (violated, _) = run_script("read.script", Bug::ReadsWithoutQuorum);
    assert_eq!(violated, [Invariant::FreshReads]);
}

#[test]
fn counting_a_reply_for_a_later_read_makes_it_stale() {
    let (violated, _) = run_script("overlapping_reads.script", Bug::None);
    assert_eq!(violated, []);

    let (violated, _) = run_script("overlapping_reads.script", Bug::CountsReplyForLaterReads);
    assert_eq!(violated, [Invariant::FreshReads]);
}
