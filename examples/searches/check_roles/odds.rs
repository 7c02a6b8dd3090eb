//! How often each kind of event happens in a random run.
//!
//! Most bugs need one kind of fault several times, and other faults only get in the way. Each run therefore has its own
//! odds, many of which are zero (Groce et al., *Swarm Testing*, ISSTA 2012).

use crate::{protocol::Goal, rng::Rng};

/// The chance of each event, in percent.
pub(crate) struct Odds {
    /// A node restarts before a turn.
    pub(crate) restart: u8,
    /// A disk stops syncing for the rest of the turn.
    pub(crate) stall: u8,
    /// A turn continues an old ballot instead of opening one.
    pub(crate) resume: u8,
    /// An exchange delivers every message within the turn's group.
    pub(crate) smooth: u8,
    /// A message stays in flight although its receiver takes part in the phase.
    pub(crate) delay: u8,
    /// A message leaves a copy in flight.
    pub(crate) duplicate: u8,
    /// That copy arrives in the same turn.
    pub(crate) repeat: u8,
    /// A message from an earlier turn arrives.
    pub(crate) late: u8,
    /// One of the timers of a log's leader fires, instead of the leader getting a request.
    pub(crate) timeout: u8,
    /// The request is a read instead of a command.
    pub(crate) read: u8,
}

impl Odds {
    pub(crate) const fn random(rng: &mut Rng, goal: Goal) -> Self {
        // A single-decree node that has learned the value stops proposing, whereas many bugs in a log need chosen
        // values and old requests for them.
        let (smooth, duplicate): (&[u8], &[u8]) = match goal {
            Goal::OneValue => (&[0, 0, 10], &[0, 0, 15, 100]),
            Goal::EveryCommand => (&[35, 60, 85], &[0, 100, 100]),
        };

        Self {
            restart: rng.pick(&[0, 0, 30, 70]),
            stall: rng.pick(&[0, 10, 30]),
            resume: rng.pick(&[0, 20, 40]),
            smooth: rng.pick(smooth),
            delay: rng.pick(&[0, 0, 0, 10]),
            duplicate: rng.pick(duplicate),
            repeat: rng.pick(&[0, 0, 0, 20]),
            late: rng.pick(&[0, 0, 0, 5, 20]),
            timeout: rng.pick(&[10, 35]),
            read: rng.pick(&[0, 40]),
        }
    }

    /// Returns the odds for an outdated node of a log. It does harm by answering a read or sending a heartbeat.
    pub(crate) fn for_outdated_node(self) -> Self {
        Self { smooth: self.smooth.max(60), timeout: 30, read: 50, ..self }
    }
}
