//! The fuzzing loop, which feeds inputs to a target until one fails or the caller stops it.

use std::{
    panic::catch_unwind,
    time::{Duration, Instant},
};

use paxos_sim::timed::panic_message;

use crate::{Mutator, Target};

/// The progress of a fuzzing run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The number of inputs tested so far.
    pub executions: u64,
    /// The time since the run started.
    pub elapsed: Duration,
}

impl Progress {
    /// Returns the average number of inputs tested per second.
    #[must_use]
    pub fn per_second(&self) -> f64 {
        self.executions as f64 / self.elapsed.as_secs_f64().max(1e-9)
    }
}

/// An input that made a target panic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Crash {
    /// The failing input.
    pub input: Vec<u8>,
    /// The panic message.
    pub message: String,
}

/// Runs a target on one input, catching any panic.
///
/// # Errors
///
/// Returns the panic message if the target panics.
pub fn try_input(target: &Target, input: &[u8]) -> Result<(), String> {
    catch_unwind(|| target.run(input)).map_err(|panic| panic_message(&*panic).to_owned())
}

/// Runs a target on its seed inputs (the valid and nearly valid examples that it comes with), and then on random
/// mutations of them. `rng_seed` determines the mutations. After each input, `should_continue` decides whether to test
/// another.
///
/// # Errors
///
/// Returns the first input that makes the target panic.
pub fn fuzz(
    target: &Target,
    rng_seed: u64,
    mut should_continue: impl FnMut(Progress) -> bool,
) -> Result<Progress, Box<Crash>> {
    let seed_inputs: Vec<Vec<u8>> = (target.seeds)().into_iter().map(|(_, bytes)| bytes).collect();
    let mut mutator = Mutator::new(rng_seed, target.max_input_bytes);
    let mut executions = 0;
    let start = Instant::now();

    loop {
        let next_seed_input = usize::try_from(executions).ok().and_then(|index| seed_inputs.get(index));
        let input = match next_seed_input {
            Some(seed_input) => seed_input.clone(),
            None => mutator.next(&seed_inputs),
        };
        if let Err(message) = try_input(target, &input) {
            return Err(Box::new(Crash { input, message }));
        }

        executions += 1;
        let progress = Progress { executions, elapsed: start.elapsed() };
        if !should_continue(progress) {
            return Ok(progress);
        }
    }
}
