//! The plain data that the page draws for the clock and its timeline. All times are in milliseconds since the clock
//! started.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

/// The state of the clock after the last command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Time {
    /// The time of the last command.
    pub now: u32,
    /// The clock's settings.
    pub timing: Timing,
    /// The send and arrival times of each message in flight, in the order of [`View::messages`](crate::View::messages).
    pub trips: Vec<Trip>,
    /// The running timers that will start an election or a ballot when they fire.
    pub countdowns: Vec<Countdown>,
    /// The latest notable events, oldest first.
    pub moments: Vec<Moment>,
    /// Whether the service is up and, if it is down, the cause and what would end the outage. Empty if there is nothing
    /// to report.
    pub status: String,
    /// The latest outages, oldest first.
    pub outages: Vec<Outage>,
    /// The number of elections started so far.
    pub elections: usize,
    /// The number of needless elections. These started even though the last leader or candidate hadn't failed and could
    /// reach all running nodes, so a longer timeout would have avoided them.
    pub needless: usize,
}

/// The clock's settings, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timing {
    /// The minimum election timeout, which is also the minimum time before a proposer retries. The maximum is twice as
    /// long.
    pub timeout: u32,
    /// The one-way network delay.
    pub delay: u32,
}

impl Default for Timing {
    /// Uses the Raft paper's election timeouts of 150 to 300 ms (Ongaro and Ousterhout, 2014, §9.3).
    fn default() -> Self {
        Self { timeout: 150, delay: 15 }
    }
}

impl Timing {
    /// Clamps both settings to a range in which time always advances and no sum overflows.
    pub(crate) fn clamped(self) -> Self {
        let clamp = |millis: u32| millis.clamp(1, 10_000);
        Self { timeout: clamp(self.timeout), delay: clamp(self.delay) }
    }
}

/// The send and arrival times of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Trip {
    /// When the message was sent.
    pub since: u32,
    /// When the message will arrive, or be lost if its receiver is down or its link is cut.
    pub due: u32,
}

/// A running timer, which the page shows counting down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Countdown {
    /// The node that set the timer.
    pub node: String,
    /// When the timer will fire.
    pub due: u32,
    /// The maximum duration of this kind of timer.
    pub longest: u32,
}

/// An entry in the timeline, describing an event that the student should notice.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Moment {
    /// When the event first happened.
    pub at: u32,
    /// The position of the event's command in the script, counting from 1.
    pub step: usize,
    /// The kind of event: `crash`, `cut`, `repair`, `down`, `timeout`, `election`, `needless`, `leader`, `rivals`,
    /// `answer` or `note`.
    pub kind: &'static str,
    /// A description in one or two sentences.
    pub text: String,
    /// How many times the event has happened. For a timer or an election, the count can include other nodes.
    pub times: usize,
    /// The times of the most recent recurrences.
    pub again: VecDeque<u32>,
}

/// A period in which no client gets a response. It starts when no leader can reach a quorum, or with a command that
/// times out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Outage {
    /// When the outage started.
    pub since: u32,
    /// When an election timer first fired on a node that could reach a quorum.
    pub noticed: Option<u32>,
    /// When a leader was last elected during the outage.
    pub elected: Option<u32>,
    /// How many elections had started during the outage when that leader was elected.
    pub elections: usize,
    /// When a client next received a response, which ended the outage.
    pub ended: Option<u32>,
}
