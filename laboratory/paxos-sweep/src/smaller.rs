//! Makes a run that fails smaller.
//!
//! The first step changes the run as a whole: fewer features, a smaller cluster, fewer kinds of faults, and a shorter
//! time with faults. This works for every violation, and the result is a combination. The second step works only if an
//! invariant is violated. It removes choices from the run. The result is a script, which needs no clock.

use std::{collections::BTreeMap, time::Duration};

use paxos_catalogue::{Options, find, options_for};
use paxos_sim::{Header, Invariant, timed::Violation};

use crate::{
    Combination, Feature, Wanted,
    simulated::Written,
    systems::{options, with_system},
};

impl Combination {
    /// The same seed with as little as possible, as long as it fails with the same kind of `violation`. `go_on` is
    /// called before each run, and can stop the search.
    #[must_use]
    pub fn shrunk(&self, violation: &Violation, go_on: &mut dyn FnMut() -> bool) -> Self {
        let mut least = self.clone();
        // Each turn removes something, so the loop ends.
        while let Some(smaller) = least.smaller().into_iter().find(|smaller| {
            go_on() && smaller.run(Wanted::default()).violation.is_some_and(|shown| shown.is_like(violation))
        }) {
            least = smaller;
        }
        let (whole, fewer) = with_system(&least, |system| {
            let whole = least.conditions(system);
            (whole.lasting, system.shrink(whole, least.seed, violation, go_on))
        });
        least.faults.kinds = fewer.faults();
        least.failing = if fewer.lasting < whole { Some(Duration::from_nanos(fewer.lasting)) } else { least.failing };
        least
    }

    /// The combinations with fewer nodes, or with one feature or aimed fault less.
    fn smaller(&self) -> Vec<Self> {
        let nodes = (3..self.nodes).filter(|_| !self.has(Feature::Quorums)).map(|nodes| Self { nodes, ..self.clone() });
        let features = self.features.iter().map(|feature| {
            let features = self.features.iter().copied().filter(|other| other != feature).collect();
            Self { features, spare: if *feature == Feature::Members { 0 } else { self.spare }, ..self.clone() }
        });
        let aims = self.faults.aims.iter().map(|aim| {
            let mut smaller = self.clone();
            smaller.faults.aims.retain(|other| other != aim);
            smaller
        });
        nodes.chain(features).chain(aims).collect()
    }

    /// The `violation` of this run as a script. `None` if a script cannot express the run. `again` is the command that
    /// repeats it.
    ///
    /// `whole` is the combination before it was shrunk. It has more kinds of faults, but can need fewer choices. So the
    /// result is the run with fewer faults, or the shorter one. `go_on` gets the number of remaining choices, and can
    /// stop the search.
    #[must_use]
    pub fn script(
        &self,
        whole: &Self,
        violation: &Violation,
        again: &str,
        go_on: &mut dyn FnMut(usize) -> bool,
    ) -> Option<String> {
        // A script has no clock. Without the timer that ends a lease, even a correct leader would answer with old data.
        let needs_clock =
            |run: &Self| run.has(Feature::Leases) && *violation == Violation::Invariant(Invariant::FreshReads);
        let mut write = |run: &Self| {
            let (header, go_on) =
                (run.header()?, (!needs_clock(run)).then_some(&mut *go_on as &mut dyn FnMut(usize) -> bool));
            Some((
                with_system(run, |system| system.script(run.conditions(system), run.seed, header, go_on))?,
                run.to_string(),
            ))
        };
        let shrunk = write(self)?;
        let other = (shrunk.0.is_least == Some(true) && whole.nodes == self.nodes && whole != self)
            .then(|| write(whole))
            .flatten();
        let (Written { text, size: (_, steps), is_least }, combination) =
            other.filter(|other| other.0.size < shrunk.0.size).unwrap_or(shrunk);
        let noun = if steps == 1 { "step" } else { "steps" };
        let result = match (violation, is_least) {
            (_, Some(true)) => format!("The run was reduced to {steps} {noun}, none of which can be removed."),
            (_, Some(false)) => {
                format!("The run was reduced to {steps} {noun}. Shrinking stopped early, so some may be unnecessary.")
            }
            (Violation::Invariant(_), None) => {
                "No steps were removed, because the leases depend on the timing of every step.".to_owned()
            }
            (_, None) => "Replaying this script won't report the failure, because a replay checks only invariants. \
                          The script ends where the run ended."
                .to_owned(),
        };
        let fails = if matches!(violation, Violation::Invariant(_)) { "violates the invariant" } else { "fails with" };
        let about = format!(
            "The run with seed {} {fails} {violation}. {result}\nSetup of this run: {combination}.\n\
             To reproduce the failure in the simulator: {again}\n\
             That command may leave out nodes, features and faults that the failure doesn't need.",
            self.seed
        );
        Some(about.lines().map(|line| format!("# {line}\n")).chain([text]).collect())
    }

    /// The header of a script. It has the options of the processes, because they do not use the default values.
    fn header(&self) -> Option<Header> {
        let name = if self.protocol == "epaxos" && self.mutant.is_none() { "kv-epaxos" } else { &self.protocol };
        let (entry, is_store) = find(name).filter(|_| self.protocol != "kv-cas")?; // see `answers` in `options`
        let Options { log, thrifty, leases, store, .. } = options(self);
        let mut all = BTreeMap::new();
        if self.mutant.is_none() {
            let (has_window, retains) = (entry.has_limits(), entry.has_limits() || entry.options.contains(&"retain"));
            let rare = [
                ("window", log.window, has_window),
                ("retain", log.retain, retains),
                ("thrifty", 1, thrifty),
                ("leases", 1, leases),
            ];
            all.extend(rare.into_iter().filter_map(|(name, value, is_set)| is_set.then_some((name, value))));
        }
        if name == "kv-epaxos" {
            all.extend([("pipeline", store.pipeline as u64), ("batch_commands", store.batch_commands as u64)]);
        } else if is_store && entry.is_log() {
            let sizes = [
                ("pipeline", store.pipeline),
                ("batch_bytes", store.batch_bytes),
                ("batch_commands", store.batch_commands),
                ("queue_bytes", store.queue_bytes),
            ];
            all.extend(
                sizes
                    .map(|(name, size)| (name, size as u64))
                    .into_iter()
                    .chain([("compact_after", store.compact_after)]),
            );
        }
        all.extend((0 < self.spare).then_some(("members", self.nodes.into())));
        let options = all.into_iter().map(|(name, value)| (name.to_owned(), value));
        let options = options.chain(options_for(name, self.tuning())).collect();
        Some(Header { mutant: self.mutant.clone(), options, ..Header::new(name, self.nodes).ok()? })
    }
}
