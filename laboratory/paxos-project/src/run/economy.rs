//! Stage 5, which measures the time, messages and bytes that a command costs under a stable leader.

use paxos_process::NodeSet;

use super::TimedRun;
use crate::{
    bounds::{BYTES, COMMANDS, FAR, GROWTH, LATENCY, MESSAGES, PROGRESS, WINDOW},
    ledger::{Failure, FailureKind, list_nodes},
    step::Step,
};

impl TimedRun<'_> {
    /// Sends commands to the leader one at a time, and checks the mean cost in each window of commands.
    pub(super) fn measure_costs(&mut self) -> Result<(), Failure> {
        // Let the election finish first, because it isn't measured.
        self.check_progress()?;
        self.execute_step(Step::Wait(1_000))?;

        let mut first_window_bytes = None;
        for window in 0..COMMANDS / WINDOW {
            let start_time = self.now;
            let (start_messages, start_bytes) = self.costs;
            for _ in 0..WINDOW {
                self.start_client(self.leaders.last().copied().unwrap_or(self.roles[0]))?;
                let has_response =
                    |run: &Self| run.ledger.clients.last().is_some_and(|client| client.response.is_some());
                if !self.run_until(PROGRESS, has_response)? {
                    self.check_progress()?;
                }
            }

            let [time, messages, bytes] =
                [self.now - start_time, self.costs.0 - start_messages, self.costs.1 - start_bytes]
                    .map(|sum| sum.div_ceil(WINDOW));
            let baseline = *first_window_bytes.get_or_insert(bytes);
            let bounds = [
                (time, LATENCY, "ms", format!("One round trip takes {} ms.", 2 * FAR)),
                (messages, MESSAGES, "messages", "Heartbeats count too.".to_owned()),
                (bytes, BYTES, "bytes", "Both messages and disk records count.".to_owned()),
                (bytes, GROWTH * baseline, "bytes", format!("That is {GROWTH} times the cost of the first commands.")),
            ];

            if let Some((cost, bound, unit, note)) = bounds.into_iter().find(|(cost, bound, ..)| cost > bound) {
                let mut description =
                    format!("after {} commands, the mean cost per command is {cost} {unit}", (window + 1) * WINDOW);
                let mut expectation =
                    format!("With a stable leader, a command may cost at most {bound} {unit}. {note}");
                if time > LATENCY && self.leaders.len() > 1 {
                    description += &format!(
                        ", and `leads` returns true on {}",
                        list_nodes(NodeSet::from_iter(self.leaders.clone()))
                    );
                    expectation +=
                        "\n`leads` should return true only on a node that proposes commands without forwarding them.";
                }
                return Err(Failure::new(FailureKind::TooCostly, description, expectation));
            }
        }

        self.check_progress()
    }
}
