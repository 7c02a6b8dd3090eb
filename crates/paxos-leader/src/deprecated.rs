//! Deprecated method names. Programs that use them still compile, with a warning.

use paxos_messages::multi::Timer;
use paxos_process::{Effects, NodeId};

use crate::Detector;

impl Detector {
    /// A deprecated name for [`on_election_timeout`](Self::on_election_timeout).
    #[deprecated(note = "renamed to `on_election_timeout`")]
    pub fn silence<M, R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) -> bool {
        self.on_election_timeout(out)
    }

    /// A deprecated name for [`on_willing`](Self::on_willing).
    #[deprecated(note = "renamed to `on_willing`")]
    pub fn willing(&mut self, from: NodeId, round: u64) -> bool {
        self.on_willing(from, round)
    }

    /// A deprecated name for [`on_willing`](Self::on_willing).
    #[deprecated(note = "renamed to `on_willing`")]
    pub fn on_pre_vote(&mut self, from: NodeId, round: u64) -> bool {
        self.on_willing(from, round)
    }
}
