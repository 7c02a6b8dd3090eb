//! What the page shows of a clock. All times are milliseconds since the clock was started.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

/// The clock after the last command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Time {
    /// The time of the last command.
    pub now: u32,
    /// The settings.
    pub timing: Timing,
    /// The trip of each message, in the order of [`View::messages`](crate::View::messages).
    pub trips: Vec<Trip>,
    /// The timers after which a node begins an election or a ballot.
    pub countdowns: Vec<Countdown>,
    /// The last moments that matter, oldest first.
    pub moments: Vec<Moment>,
    /// Whether the service is up. If it is down: why, and what would end the outage. Empty if there is nothing to say.
    pub status: String,
    /// The last outages, oldest first.
    pub outages: Vec<Outage>,
    /// The number of elections that have begun.
    pub elections: usize,
    /// How many of them have begun although the last leader or candidate had not failed, and could reach all running
    /// nodes. More patience would have saved them.
    pub needless: usize,
}

/// The settings of a clock, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// The shortest election timeout, and the shortest time before a proposer tries again. The longest is twice as
    /// long.
    pub timeout: u32,
    /// The time that a message takes.
    pub delay: u32,
}

impl Default for Timing {
    /// Timeouts of 150 to 300 ms are those of the Raft paper (Ongaro and Ousterhout, 2014, §9.3).
    fn default() -> Self {
        Self { timeout: 150, delay: 15 }
    }
}

impl Timing {
    /// The nearest settings with which time passes, and no sum overflows.
    pub(crate) fn within_limits(self) -> Self {
        let [timeout, delay] = [self.timeout, self.delay].map(|time| time.clamp(1, 10_000));
        Self { timeout, delay }
    }
}

/// When a message has left, and when it arrives.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Trip {
    /// When it has left.
    pub since: u32,
    /// When it arrives, or is lost because its receiver is down or its link is cut.
    pub due: u32,
}

/// A timer that runs down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Countdown {
    /// Its node.
    pub node: String,
    /// When it fires.
    pub due: u32,
    /// The longest time for which such a timer can run.
    pub longest: u32,
}

/// An event that a student should notice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Moment {
    /// Its time.
    pub at: u32,
    /// The position of its command, from 1.
    pub step: usize,
    /// `crash`, `cut`, `repair`, `down`, `timeout`, `election`, `needless`, `leader`, `rivals`, `answer` or `note`.
    pub kind: &'static str,
    /// What has happened, in one or two sentences.
    pub text: String,
    /// How often it has happened. For a timer or an election, this can include other nodes.
    pub times: usize,
    /// When it has happened again, for the last few times.
    pub again: VecDeque<u32>,
}

/// A time in which no client gets an answer. It begins when no leader reaches a quorum, or with a command that gets no
/// answer in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Outage {
    /// When it has begun.
    pub since: u32,
    /// When the first election timer has fired at a node that reaches a quorum.
    pub noticed: Option<u32>,
    /// When the last leader was elected.
    pub elected: Option<u32>,
    /// When a client has got an answer again.
    pub ended: Option<u32>,
}
