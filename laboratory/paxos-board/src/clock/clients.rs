//! The clients that the clock runs. Each sends one command after the other to the newest leader of its side.
//!
//! A client knows each new leader of its side at once. So an outage contains only the time that the nodes need.

use std::collections::BTreeMap;

use paxos_process::NodeId;

use super::{Observation, Situation};
use crate::{
    Timing,
    application::{Progress, Sender},
};

/// When the clients have sent their commands.
#[derive(Clone, Default)]
pub(super) struct Clients {
    times: BTreeMap<char, Times>,
    /// When any client has last got an answer.
    last_answer: u32,
}

#[derive(Clone, Copy)]
struct Times {
    /// When it has sent its last command for the first time.
    first_sent: u32,
    /// When it has last sent a command, or has got an answer.
    last_active: u32,
    /// The last time at which its side had no leader with a quorum.
    last_unserved: u32,
    has_repeated: bool,
}

/// The next request of a client.
pub(crate) struct Attempt {
    pub(crate) at: u32,
    pub(crate) client: char,
    pub(crate) node: NodeId,
    /// Whether the client repeats its last command.
    pub(crate) is_again: bool,
}

/// What a client has just done or got.
pub(super) enum News<'a> {
    /// It has sent a new command.
    Sends(&'a Progress),
    /// It has sent its command again. With `is_timeout`, the same node has had enough time to answer.
    Repeats { call: &'a Progress, is_timeout: bool },
    /// `waited` is the time since the first attempt, if there were several.
    Answered { call: &'a Progress, waited: Option<u32> },
}

impl Clients {
    /// Notes what the command has changed for one client. `before` is the cluster before it.
    pub(super) fn see<'a>(
        &mut self,
        sender: &'a Sender,
        before: &Situation,
        seen: &Observation<'_>,
    ) -> Option<News<'a>> {
        let now = seen.at;
        let new = Times { first_sent: now, last_active: now, last_unserved: now, has_repeated: false };
        let times = self.times.entry(sender.name).or_insert(new);
        if !seen.now.leader_of(sender.side).is_some_and(|leader| seen.now.reach.can_choose(leader)) {
            times.last_unserved = now;
        }
        let call = sender.last.as_ref()?;
        let earlier = before.senders.iter().find(|it| it.name == sender.name)?.last.as_ref();
        let earlier = earlier.filter(|earlier| earlier.command == call.command);
        let open = earlier.filter(|earlier| !earlier.is_answered);
        let is_sent = earlier.is_none_or(|earlier| earlier.at != call.at);
        if is_sent {
            (times.last_active, times.has_repeated) = (now, open.is_some());
            times.first_sent = if open.is_some() { times.first_sent } else { now };
        }
        if call.is_answered && earlier.is_none_or(|earlier| !earlier.is_answered) {
            (times.last_active, self.last_answer) = (now, now);
            return Some(News::Answered { call, waited: times.has_repeated.then(|| now - times.first_sent) });
        }
        let repeats = |open: &Progress| News::Repeats { call, is_timeout: !open.has_failed && open.node == call.node };
        is_sent.then(|| open.map_or(News::Sends(call), repeats))
    }

    /// Since when this client has waited for its command while no other client has got an answer.
    pub(super) fn waits_since(&self, client: char) -> Option<u32> {
        Some(self.times.get(&client)?.first_sent.max(self.last_answer))
    }

    /// The request that is due next. A client of the leader `awaited` does not pause, because its answer ends an
    /// outage.
    pub(super) fn next(&self, now: &Situation, timing: Timing, awaited: Option<NodeId>) -> Option<Attempt> {
        let senders = now.senders.iter().filter(|sender| !sender.has_left());
        senders.filter_map(|sender| self.next_of(sender, now, timing, awaited)).min_by_key(|attempt| attempt.at)
    }

    fn next_of(&self, sender: &Sender, now: &Situation, timing: Timing, awaited: Option<NodeId>) -> Option<Attempt> {
        let Times { last_active, last_unserved, .. } = *self.times.get(&sender.name)?;
        let attempt = |at, node| Attempt { at, client: sender.name, node, is_again: sender.waiting().is_some() };
        let Some(leader) = now.leader_of(sender.side) else {
            // In a split, the client tries one node, so that a student sees what this side does with a command.
            let is_trying = sender.side != now.reach.nodes && sender.waiting().is_none();
            let node = sender.side.intersection(now.reach.running).iter().next().filter(|_| is_trying)?;
            return Some(attempt(last_active + PAUSE, node));
        };
        let at = match sender.waiting() {
            // The leader repeats its proposal anyway. A copy of the command would only fill another slot.
            Some(call) if call.node == leader && !now.reach.can_choose(leader) => return None,
            Some(call) if call.has_failed || call.node != leader => last_active + timing.delay,
            Some(_) => last_active.max(last_unserved) + timing.timeout + 4 * timing.delay,
            None if awaited == Some(leader) => last_active,
            None => last_active + PAUSE,
        };
        Some(attempt(at, leader))
    }
}

/// The time between an answer and the next command of a client.
const PAUSE: u32 = 60;
