//! The simulated clock, which schedules each message, sync and timer and determines which command is due next.
//!
//! The clock doesn't run the cluster itself. It only appends commands to the script, just as a click does, and records
//! their times in comments. A student can therefore step back through a timed run, share it as a link or open it in
//! `paxos run`, like any other run.

mod clients;
mod faults;
mod moments;
mod observation;
mod status;
mod timeline;
mod timestamp;

use std::{collections::BTreeMap, ops::RangeInclusive, time::Duration};

use paxos_messages::{Timed as _, Timeouts, multi, single};
use paxos_process::NodeId;
use paxos_sim::Packet;

use crate::{Countdown, Time, Timing, Trip};

pub(crate) use clients::ScheduledRequest;
pub(crate) use observation::{ClusterState, Leader, Observation};
pub(crate) use timeline::Timeline;
pub(crate) use timestamp::{Timestamp, without_timestamp};

/// Tracks when each message was sent, each timer was set and each unsynced write began. All times are in milliseconds
/// since the clock started.
#[derive(Clone, Default)]
pub(crate) struct Clock {
    pub(crate) now: u32,
    pub(crate) timing: Timing,
    /// The messages in flight, in the same order as in the simulated network, each with the time when it was sent.
    in_flight: Vec<(Packet<String>, u32)>,
    /// The running timers, by node and timer name.
    running_timers: BTreeMap<(NodeId, String), RunningTimer>,
    /// For each node with unsynced records, the time when it wrote the first of them.
    unsynced_since: BTreeMap<NodeId, u32>,
    /// The number of randomised timers set so far, which is the current index into the [`pseudo_random_permille`]
    /// sequence.
    random_timer_count: u32,
    pub(crate) timeline: Timeline,
}

#[derive(Clone, Copy)]
struct RunningTimer {
    set_at: u32,
    /// How far along its allowed range the timer's duration lies, in thousandths. Storing a fraction lets new settings
    /// apply to timers that are already running.
    permille: u32,
}

/// Everything in a cluster that the clock has to schedule.
pub(crate) struct PendingWork {
    pub(crate) network: Vec<Packet<String>>,
    pub(crate) timers: Vec<(NodeId, String)>,
    pub(crate) unsynced_nodes: Vec<NodeId>,
}

/// An event that the clock can trigger.
#[derive(Clone, Copy)]
pub(crate) enum ScheduledEvent<'a> {
    /// The message at this index in the network arrives.
    Message(usize),
    /// This node's disk syncs.
    Sync(NodeId),
    /// This node's timer with the given name fires.
    Timer(NodeId, &'a str),
}

impl Clock {
    /// Advances to a command's `timestamp` and adopts any new settings. Time never runs backwards, even in a script
    /// that a student has edited.
    pub(crate) fn advance(&mut self, timestamp: Timestamp) {
        self.now = self.now.max(timestamp.time);
        self.timing = timestamp.timing.unwrap_or(self.timing);
    }

    /// Brings the clock up to date with the cluster's pending work. New messages, timers and writes start at the
    /// current time, as do the timers in `restarted`.
    pub(crate) fn track(&mut self, pending: PendingWork, restarted: &[(NodeId, String)]) {
        let PendingWork { network, timers, unsynced_nodes } = pending;
        let now = self.now;

        self.track_messages(&network);

        self.running_timers.retain(|timer, _| timers.contains(timer) && !restarted.contains(timer));
        for timer in timers {
            self.running_timers.entry(timer).or_insert_with_key(|(_, name)| {
                self.random_timer_count += u32::from(is_randomised(name));
                RunningTimer { set_at: now, permille: pseudo_random_permille(self.random_timer_count) }
            });
        }

        self.unsynced_since.retain(|node, _| unsynced_nodes.contains(node));
        for node in unsynced_nodes {
            self.unsynced_since.entry(node).or_insert(now);
        }
    }

    /// Updates `in_flight` to match `network`, keeping the send times of the messages that were already there.
    fn track_messages(&mut self, network: &[Packet<String>]) {
        let mut send_times: BTreeMap<Packet<String>, Vec<u32>> = BTreeMap::new();
        for (packet, sent_at) in self.in_flight.drain(..) {
            send_times.entry(packet).or_default().push(sent_at);
        }

        // Identical messages arrive oldest first, so if some copies have gone, the remaining ones are the newest.
        for copies in network.chunk_by(|one, other| one == other) {
            let mut times = send_times.remove(&copies[0]).unwrap_or_default();
            let gone_count = times.len().saturating_sub(copies.len());
            times.drain(..gone_count);
            times.resize(copies.len(), self.now);
            self.in_flight.extend(copies.iter().cloned().zip(times));
        }
    }

    /// Returns every scheduled event with its time. If two events have the same time, the one listed first happens
    /// first.
    pub(crate) fn schedule(&self, timing: Timing) -> impl Iterator<Item = (u32, ScheduledEvent<'_>)> {
        let syncs =
            self.unsynced_since.iter().map(|(node, since)| (since + SYNC_DELAY_MS, ScheduledEvent::Sync(*node)));
        let arrivals = self.trips(timing).enumerate().map(|(index, trip)| (trip.due, ScheduledEvent::Message(index)));
        let timers = self.running_timers.iter().filter_map(move |((node, name), timer)| {
            let range = timer_range(name, timing)?;
            Some((timer.expiry(range), ScheduledEvent::Timer(*node, name.as_str())))
        });

        syncs.chain(arrivals).chain(timers)
    }

    pub(crate) fn view(&self) -> Time {
        // Show only the election and retry timers, because the others would be a distraction.
        let visible_timers = self.running_timers.iter().filter(|((_, name), _)| is_randomised(name));
        let countdown = |((node, name), timer): (&(NodeId, String), &RunningTimer)| {
            let range = timer_range(name, self.timing)?;
            Some(Countdown { node: node.to_string(), longest: *range.end(), due: timer.expiry(range) })
        };

        Time {
            now: self.now,
            timing: self.timing,
            trips: self.trips(self.timing).collect(),
            countdowns: visible_timers.filter_map(countdown).collect(),
            moments: self.timeline.moments.entries.iter().cloned().collect(),
            status: self.timeline.status.text.clone(),
            outages: self.timeline.outages.iter().copied().collect(),
            elections: self.timeline.election_count,
            needless: self.timeline.needless_count,
        }
    }

    /// Returns the send and arrival times of the messages in flight.
    ///
    /// The latency between two nodes differs from the configured delay by up to 10%, so that few messages arrive at the
    /// same time. A link's latency is fixed, so it delivers its messages in order, as TCP does.
    fn trips(&self, Timing { delay, .. }: Timing) -> impl Iterator<Item = Trip> {
        self.in_flight.iter().map(move |(Packet { from, to, .. }, sent_at)| {
            let link_seed = u32::from(from.0) * u32::from(to.0);
            // The factor, in 5,000ths, ranges from 0.9 to just under 1.1.
            let factor = 4_500 + pseudo_random_permille(link_seed);
            let latency = if from == to { 1 } else { (delay * factor).div_ceil(5_000) };
            Trip { since: *sent_at, due: sent_at + latency }
        })
    }
}

impl RunningTimer {
    /// Returns the time when this timer fires, given the range of its possible durations.
    fn expiry(self, range: RangeInclusive<u32>) -> u32 {
        let spread = range.end() - range.start();
        self.set_at + range.start() + spread * self.permille / 1_000
    }
}

/// Returns the range of durations for the timer called `name`, using the same rules as real nodes. Returns `None` for
/// an application's timers, which only the student can fire.
fn timer_range(name: &str, Timing { timeout, .. }: Timing) -> Option<RangeInclusive<u32>> {
    let heartbeat = Duration::from_millis(HEARTBEAT_INTERVAL_MS.into());
    let timeout = Duration::from_millis(timeout.into());
    let timeouts = Timeouts { heartbeat, election: timeout..=2 * timeout, retry: timeout..=2 * timeout };

    let range = match name.trim_end_matches(char::is_numeric) {
        "Heartbeat" => multi::Timer::Heartbeat.length(&timeouts),
        "Election" => multi::Timer::Election.length(&timeouts),
        "Suspicion" => multi::Timer::Suspicion.length(&timeouts),
        "Lease" => multi::Timer::Lease(0).length(&timeouts),
        "Retry" => single::Timer::Retry.length(&timeouts),
        _ => return None,
    };

    Some(range.start().as_millis() as u32..=range.end().as_millis() as u32)
}

/// Whether the timer called `name` has a random duration. These are the timers that start an election or a ballot.
fn is_randomised(name: &str) -> bool {
    ["Election", "Retry"].contains(&name)
}

/// Returns an element of a fixed sequence of numbers below 1,000, which stands in for a random generator.
///
/// The step of 617/1,000 approximates the golden ratio, which spreads the numbers evenly, so timers that are set one
/// after another get different durations.
const fn pseudo_random_permille(index: u32) -> u32 {
    index % 1_000 * 617 % 1_000
}

const HEARTBEAT_INTERVAL_MS: u32 = 50;
/// How long a disk takes to sync.
const SYNC_DELAY_MS: u32 = 5;
