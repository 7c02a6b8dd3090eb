//! Two proposers interrupt each other indefinitely. No value is chosen, although no safety rule is broken. The example
//! then has each proposer wait for a random time, and a value is chosen.
//!
//! ```text
//! cargo run --example dueling_proposers
//! ```
//!
//! Watch for the pattern: each proposer is elected, but its rival is elected before its `Accept` arrives. All nodes
//! stay busy, which makes this a livelock rather than a deadlock. It prevents progress but never violates safety, as
//! the example confirms by checking all invariants after every tick. Fischer, Lynch and Paterson (1985) proved that
//! *no* deterministic protocol can rule out such runs. With random delays, they end with probability 1.
//!
//! Time is just a counter here, so the program never sleeps and the same seed produces the same run. Try these changes:
//!
//! - Set `MAX_JITTER_TICKS` to 1. The delays are now too similar, and choosing a value takes more than twice as many
//!   ballots.
//! - Set `HEAD_START_TICKS` to 9. The first proposer finishes before the second one starts, so a value is chosen even
//!   without random delays, and the assertion that nothing is decided fails.

use std::collections::BTreeMap;

use paxos_basic::Replica;
use paxos_messages::single::{Message, Request, Timer};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, ChoiceOf, Disk, Happening, Invariant, Packet, Setting, World};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// How many ticks an `Accept` takes to arrive. Every other message takes one. Only the messages that would lead to a
/// decision are slow.
const ACCEPT_DELAY_TICKS: u32 = 4;
/// How many ticks a proposer waits for a decision. This is long enough for a whole ballot with two round trips.
const RETRY_TICKS: u32 = 7;
/// How many ticks after the first proposer the second one starts. This is just after the first has been elected.
const HEAD_START_TICKS: u32 = 3;
/// The maximum random delay, in ticks, that a proposer adds to `RETRY_TICKS`.
const MAX_JITTER_TICKS: u32 = 12;
const SEED_COUNT: u64 = 12;

fn main() {
    println!("Two proposers compete, and each retries with a higher ballot after exactly {RETRY_TICKS} ticks:\n");
    let duel = run_duel(0, 0, 40, true);
    assert!(duel.world.history().votes().is_empty(), "no Accept arrives in time, so no node has voted");
    assert!(!duel.is_decided());
    println!(
        "    ... and so on. After {} ballots no node has voted, but no invariant is violated either.\n",
        duel.ballots_started
    );

    println!("Now each proposer adds a random delay of up to {MAX_JITTER_TICKS} ticks before it retries:\n");
    println!("    seed  ballots until a value is chosen");
    let mut total_ballots = 0;
    for seed in 1..=SEED_COUNT {
        let duel = run_duel(seed, MAX_JITTER_TICKS, 1_000, false);
        assert!(duel.is_decided(), "random delays end the livelock");
        println!("    {seed:>4}  {:<12} {:>2}", "█".repeat(duel.ballots_started), duel.ballots_started);
        total_ballots += duel.ballots_started;
    }

    println!("\nEvery run chose a value, after {:.1} ballots on average.", total_ballots as f64 / SEED_COUNT as f64);
    println!("The random delays are needed only for progress. Safety doesn't depend on them.");
}

/// How long a proposer waits before starting another ballot: `RETRY_TICKS` ticks plus a random delay of up to
/// `max_jitter` ticks.
struct Backoff {
    rng: ChaCha8Rng,
    max_jitter: u32,
}

impl Backoff {
    fn next_delay(&mut self) -> u32 {
        RETRY_TICKS + self.rng.random_range(0..=self.max_jitter)
    }
}

/// Runs two proposers until a value is chosen or they have started `max_ballots` ballots. If `verbose` is set, it
/// prints the messages of the first few ballots.
fn run_duel(seed: u64, max_jitter: u32, max_ballots: usize, verbose: bool) -> Duel {
    let quorums = Quorums::majority(NodeSet::first(3)).expect("three nodes have majorities");
    let setting = Setting { disk: Disk::AtOnce, ..Setting::new(quorums) };
    let world = World::new(setting, |id| Replica::new(id, quorums));
    let backoff = Backoff { rng: ChaCha8Rng::seed_from_u64(seed), max_jitter };
    let mut duel =
        Duel { world, backoff, now: 0, arrivals: BTreeMap::new(), retry_times: BTreeMap::new(), ballots_started: 0 };

    while duel.ballots_started < max_ballots && !duel.is_decided() {
        duel.tick(verbose && duel.ballots_started < 6);
        assert_eq!(duel.world.violated(&Invariant::ALL), None);
    }
    duel
}

/// A simulated cluster with a clock, which tracks when each message arrives and when each proposer retries.
struct Duel {
    world: World<Replica<char>>,
    backoff: Backoff,
    /// The current tick.
    now: u32,
    /// The messages in flight, keyed by the tick at which they arrive.
    arrivals: BTreeMap<u32, Vec<Packet<Message<char>>>>,
    /// The tick at which each proposer starts its next ballot.
    retry_times: BTreeMap<NodeId, u32>,
    ballots_started: usize,
}

impl Duel {
    fn is_decided(&self) -> bool {
        !self.world.history().learned().is_empty()
    }

    /// Runs one tick. All messages that are due arrive first, and then each proposer that has waited long enough starts
    /// a ballot.
    fn tick(&mut self, verbose: bool) {
        for packet in self.arrivals.remove(&self.now).unwrap_or_default() {
            let index = self.world.network().iter().position(|in_flight| *in_flight == packet);
            self.apply(&Choice::Deliver(index.expect("a message that was not delivered is in flight")), verbose);
        }

        for (id, value, start_tick) in [(NodeId(1), 'a', 0), (NodeId(2), 'b', HEAD_START_TICKS)] {
            let choice = if self.now == start_tick {
                Choice::Request(id, Request::Propose(value))
            } else if self.retry_times.get(&id) == Some(&self.now) && self.world.timers(id).contains(&Timer::Retry) {
                Choice::Fire(id, Timer::Retry)
            } else {
                continue;
            };
            self.retry_times.insert(id, self.now + self.backoff.next_delay());
            self.ballots_started += 1;
            self.apply(&choice, verbose);
        }

        self.now += 1;
    }

    /// Executes `choice` and schedules the arrival of each message that it sends.
    fn apply(&mut self, choice: &ChoiceOf<Replica<char>>, verbose: bool) {
        let now = self.now;
        let mut sent = Vec::new();
        self.world.apply(choice, &mut |happening: Happening<'_, Replica<char>>| {
            if let Happening::Sent(packet) = happening {
                sent.push(packet.clone());
            }
        });

        for packet in sent {
            // A proposer sends the same message to all nodes, so print only the copy that it sends to itself.
            if verbose && packet.from == packet.to && !matches!(packet.message, Message::Promise { .. }) {
                let phase = packet.message.phase().name();
                println!("    tick {now:>2}  {phase:<8} {}  {}", packet.from, packet.message);
            }

            let delay = if matches!(packet.message, Message::Accept { .. }) { ACCEPT_DELAY_TICKS } else { 1 };
            self.arrivals.entry(now + delay).or_default().push(packet);
        }
    }
}
