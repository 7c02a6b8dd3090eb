//! Stage 5: what a command costs when the leader is stable.

use paxos_process::NodeSet;

use super::Run;
use crate::{
    bounds::{BYTES, COMMANDS, FAR, GROWTH, LATENCY, MESSAGES, PROGRESS, WINDOW},
    ledger::{Failure, Kind, names},
    step::Step,
};

impl Run<'_> {
    /// One client sends each command to the leader when it has the answer to the last one.
    pub(super) fn measure(&mut self) -> Result<(), Failure> {
        // The election is not measured.
        self.settle()?;
        self.take(Step::Wait(1_000))?;
        let mut first = None;
        for window in 0..COMMANDS / WINDOW {
            let (since, (messages, bytes)) = (self.now, self.costs);
            for _ in 0..WINDOW {
                self.begin_client(self.leaders.last().copied().unwrap_or(self.roles[0]))?;
                if !self.until(PROGRESS, |run| run.ledger.clients.last().is_some_and(|it| it.answer.is_some()))? {
                    self.settle()?;
                }
            }
            let [time, messages, bytes] =
                [self.now - since, self.costs.0 - messages, self.costs.1 - bytes].map(|sum| sum.div_ceil(WINDOW));
            let first = *first.get_or_insert(bytes);
            let bounds = [
                (time, LATENCY, "ms", format!("One round trip takes {} ms.", 2 * FAR)),
                (messages, MESSAGES, "messages", "Heartbeats count too.".to_owned()),
                (bytes, BYTES, "bytes", "Both messages and disk records count.".to_owned()),
                (bytes, GROWTH * first, "bytes", format!("That is {GROWTH} times the cost of the first commands.")),
            ];
            if let Some((cost, bound, unit, note)) = bounds.into_iter().find(|(cost, bound, ..)| bound < cost) {
                let mut mistake =
                    format!("after {} commands, the mean cost per command is {cost} {unit}", (window + 1) * WINDOW);
                let mut promise = format!("With a stable leader, a command may cost at most {bound} {unit}. {note}");
                if LATENCY < time && 1 < self.leaders.len() {
                    mistake +=
                        &format!(", and `leads` returns true on {}", names(NodeSet::from_iter(self.leaders.clone())));
                    promise +=
                        "\n`leads` should return true only on a node that proposes commands without forwarding them.";
                }
                return Err(Failure::new(Kind::Costly, mistake, promise));
            }
        }
        self.settle()
    }
}
