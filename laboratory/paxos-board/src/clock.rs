//! The clock of a run. It gives each message, sync and timer a time, and names the command that is due next.
//!
//! The clock is no second engine. It only appends commands to the script, as a click does, and writes their time into a
//! comment. So a run with a clock can go back, and opens as a link or in `paxos run` like any other.

mod clients;
mod faults;
mod moments;
mod observation;
mod stamp;
mod status;
mod timeline;

use std::{collections::BTreeMap, ops::RangeInclusive, time::Duration};

use paxos_messages::{Timed as _, Timeouts, multi, single};
use paxos_process::NodeId;
use paxos_sim::Packet;

use crate::{Countdown, Time, Timing, Trip};

pub(crate) use clients::Attempt;
pub(crate) use observation::{Leader, Observation, Situation};
pub(crate) use stamp::{Stamp, without_stamp};
pub(crate) use timeline::Timeline;

/// When each message has left, and when each timer was set. All times are milliseconds since the clock was started.
#[derive(Clone, Default)]
pub(crate) struct Clock {
    pub(crate) now: u32,
    pub(crate) timing: Timing,
    /// The messages in flight, in the order of the network, each with the time at which it has left.
    flights: Vec<(Packet<String>, u32)>,
    alarms: BTreeMap<(NodeId, String), Alarm>,
    /// For each node with unsynced records, the time of the first one.
    writes: BTreeMap<NodeId, u32>,
    /// The number of timers with a random length that were set until now.
    draws: u32,
    pub(crate) timeline: Timeline,
}

/// A timer that is set.
#[derive(Clone, Copy)]
struct Alarm {
    since: u32,
    /// Where its length lies in its range, in thousandths. So new settings also apply to timers that already run.
    share: u32,
}

/// What is under way in a cluster.
pub(crate) struct UnderWay {
    pub(crate) network: Vec<Packet<String>>,
    pub(crate) timers: Vec<(NodeId, String)>,
    pub(crate) unsynced: Vec<NodeId>,
}

/// What the clock can do next.
#[derive(Clone, Copy)]
pub(crate) enum Due<'a> {
    /// The message at this position of the network arrives.
    Message(usize),
    Sync(NodeId),
    Timer(NodeId, &'a str),
}

impl Clock {
    /// Moves to the time of a command. Time never runs backwards, also not in a script that a student has edited.
    pub(crate) fn advance(&mut self, stamp: Stamp) {
        self.now = self.now.max(stamp.at);
        self.timing = stamp.timing.unwrap_or(self.timing);
    }

    /// Gives the present time to all that is new in the cluster, and to the timers in `restarted`.
    pub(crate) fn note(&mut self, UnderWay { network, timers, unsynced }: UnderWay, restarted: &[(NodeId, String)]) {
        let now = self.now;
        // Of two equal messages, the older one arrives first. So the newer ones are still in flight.
        let mut before: BTreeMap<Packet<String>, Vec<u32>> = BTreeMap::new();
        self.flights.drain(..).for_each(|(packet, since)| before.entry(packet).or_default().push(since));
        for copies in network.chunk_by(|one, other| one == other) {
            let mut times = before.remove(&copies[0]).unwrap_or_default();
            times.drain(..times.len().saturating_sub(copies.len()));
            times.resize(copies.len(), now);
            self.flights.extend(copies.iter().cloned().zip(times));
        }
        self.alarms.retain(|timer, _| timers.contains(timer) && !restarted.contains(timer));
        for timer in timers {
            self.alarms.entry(timer).or_insert_with_key(|(_, name)| {
                self.draws += u32::from(is_random(name));
                Alarm { since: now, share: share(self.draws) }
            });
        }
        self.writes = unsynced.into_iter().map(|node| (node, self.writes.get(&node).copied().unwrap_or(now))).collect();
    }

    /// All that will happen, each with its time. Of two things at the same time, the first in this list comes first.
    pub(crate) fn agenda(&self, timing: Timing) -> impl Iterator<Item = (u32, Due<'_>)> {
        let syncs = self.writes.iter().map(|(node, since)| (since + SYNC, Due::Sync(*node)));
        let trips = self.trips(timing).enumerate().map(|(index, trip)| (trip.due, Due::Message(index)));
        let timers = self.alarms.iter().filter_map(move |((node, name), alarm)| {
            Some((alarm.due(length(name, timing)?), Due::Timer(*node, name.as_str())))
        });
        syncs.chain(trips).chain(timers)
    }

    pub(crate) fn view(&self) -> Time {
        // The other timers would distract from these.
        let shown = self.alarms.iter().filter(|((_, name), _)| is_random(name));
        let countdown = |((node, name), alarm): (&(NodeId, String), &Alarm)| {
            let length = length(name, self.timing)?;
            Some(Countdown { node: node.to_string(), longest: *length.end(), due: alarm.due(length) })
        };
        Time {
            now: self.now,
            timing: self.timing,
            trips: self.trips(self.timing).collect(),
            countdowns: shown.filter_map(countdown).collect(),
            moments: self.timeline.moments.last.iter().cloned().collect(),
            status: self.timeline.status.text.clone(),
            outages: self.timeline.outages.iter().copied().collect(),
            elections: self.timeline.elections,
            needless: self.timeline.needless,
        }
    }

    /// Links differ from the delay by up to a tenth, so that few messages arrive at the same time. Each link has a
    /// fixed delay, so it keeps the order of its messages, as TCP does.
    fn trips(&self, Timing { delay, .. }: Timing) -> impl Iterator<Item = Trip> {
        self.flights.iter().map(move |(Packet { from, to, .. }, since)| {
            let link = u32::from(from.0) * u32::from(to.0);
            let length = if from == to { 1 } else { (delay * (4_500 + share(link))).div_ceil(5_000) };
            Trip { since: *since, due: since + length }
        })
    }
}

impl Alarm {
    fn due(self, length: RangeInclusive<u32>) -> u32 {
        self.since + length.start() + (length.end() - length.start()) * self.share / 1_000
    }
}

/// The shortest and the longest time of the timer with this name, by the rules of real nodes. `None` for the timers of
/// an application, which only the student fires.
fn length(name: &str, Timing { timeout, .. }: Timing) -> Option<RangeInclusive<u32>> {
    let [heartbeat, timeout] = [HEARTBEAT, timeout].map(|time| Duration::from_millis(time.into()));
    let timeouts = Timeouts { heartbeat, election: timeout..=2 * timeout, retry: timeout..=2 * timeout };
    let length = match name.trim_end_matches(char::is_numeric) {
        "Heartbeat" => multi::Timer::Heartbeat.length(&timeouts),
        "Election" => multi::Timer::Election.length(&timeouts),
        "Suspicion" => multi::Timer::Suspicion.length(&timeouts),
        "Lease" => multi::Timer::Lease(0).length(&timeouts),
        "Retry" => single::Timer::Retry.length(&timeouts),
        _ => return None,
    };
    Some(length.start().as_millis() as u32..=length.end().as_millis() as u32)
}

/// Whether this is a timer after which a node begins an election or a ballot. Its length is random.
fn is_random(name: &str) -> bool {
    ["Election", "Retry"].contains(&name)
}

/// The `nth` number of a sequence below 1,000 that stands in for random numbers. Its steps are close to the golden
/// ratio, which spreads the numbers evenly. So timers that are set one after the other get different lengths.
const fn share(nth: u32) -> u32 {
    nth % 1_000 * 617 % 1_000
}

/// The time between two heartbeats.
const HEARTBEAT: u32 = 50;
/// The time that a disk needs for a sync.
const SYNC: u32 = 5;
