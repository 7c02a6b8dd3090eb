//! The grader. It runs a stage's *plans* (sequences of commands and faults) and shrinks a failing one to a short
//! counterexample.
//!
//! Every stage has timed runs, which in stages 1 to 4 consist of *episodes*, the scenarios in `faults.rs`. Stages 3 and
//! 4 add the untimed runs of `search.rs`. Budgets count *work*, measured in simulated events.

use std::{
    any::Any,
    iter,
    panic::catch_unwind,
    sync::{Arc, PoisonError, atomic::Ordering::Relaxed, mpsc::channel},
    thread,
    time::Duration,
};

use crate::{
    Design, Stage,
    bounds::{EVENTS, RUNS},
    clock::Clock,
    drawing::draw,
    ledger::FailureKind,
    outcome::Outcome,
    plan::{Method, Plan},
    run::run_timed,
    search::{Search, run_search},
    step::random,
    trace::Trace,
    watchdog::Watchdog,
};

/// The grader for one design. The same seed always produces the same verdicts.
#[derive(Clone, Debug)]
pub struct Judge {
    design: Design,
    seed: u64,
    watchdog: Arc<Watchdog>,
}

/// The verdict for a failed stage.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Failed {
    /// What went wrong, as a sentence without a full stop.
    pub mistake: String,
    /// What a client was entitled to expect, followed by the most important events of the run.
    pub story: String,
    /// The contents of the file from which [`Judge::repeat`] replays the run. It also lists the run's events.
    pub saved: String,
    /// A diagram of the run in SVG. Empty if there is no run to show.
    pub drawing: String,
}

impl Failed {
    fn without_run(description: String, advice: &str) -> Self {
        Self { mistake: description, story: advice.to_owned(), ..Self::default() }
    }

    fn panicked(panic: &(dyn Any + Send)) -> Self {
        let description = format!("your code panicked outside of a step{}", Watchdog::describe_panic(panic));
        Self::without_run(description, "Check your types' `Drop` and `Deserialize`, which the grader also calls.")
    }

    /// Returns the verdict for a step that never finishes, with the plan that was running.
    fn hung(watchdog: &Watchdog) -> Self {
        let running_plan = watchdog.plan.lock().unwrap_or_else(PoisonError::into_inner);
        let saved = running_plan.as_ref().map(|plan| format!("{plan}\n")).unwrap_or_default();

        let advice =
            "A replay of the run hangs in the same step, and the last event it prints is the one being handled.";
        Self { saved, ..Self::without_run("a step of your node never finishes".to_owned(), advice) }
    }
}

impl Judge {
    /// Creates a grader. All students get the runs of seed 0. Any other `seed` adds runs to stages 3 and 4.
    #[must_use]
    pub fn new(design: Design, seed: u64) -> Self {
        Self { design, seed, watchdog: Arc::default() }
    }

    /// Returns how many runs of `stage` pass before the first one fails, or `None` if they all pass. This tries only
    /// the runs selected by the grader's own seed.
    #[must_use]
    pub fn first_failure(&self, stage: Stage) -> Option<u64> {
        let mut results = self.episode_runs(stage, self.seed).chain(self.extra_runs(stage, self.seed));
        results.position(|failing_plan| failing_plan.is_some()).map(|index| index as u64)
    }

    /// Grades a stage. A step of the node is considered hung if it outlasts a computation that takes about `timeout` on
    /// an idle machine. Its thread is then leaked until the program exits.
    ///
    /// # Errors
    ///
    /// Returns the verdict if a run fails or too few runs complete. If `shrink` is true, the verdict describes a
    /// shorter run with the same kind of failure.
    pub fn stage(&self, stage: Stage, shrink: bool, timeout: Duration) -> Result<(), Failed> {
        // A fresh grader has its own watchdog, whose counters start at zero.
        let judge = Self::new(self.design, self.seed);
        let watchdog = Arc::clone(&judge.watchdog);
        let (sender, receiver) = channel();
        let worker = thread::spawn(move || {
            let verdict =
                catch_unwind(|| judge.grade(stage, shrink)).unwrap_or_else(|panic| Err(Failed::panicked(&*panic)));
            sender.send(verdict)
        });

        loop {
            let ticks = watchdog.ticks.load(Relaxed);
            if let Ok(verdict) = receiver.recv_timeout(timeout / 10) {
                return verdict;
            }
            if watchdog.is_hung(ticks, timeout, || worker.is_finished()) {
                return Err(Failed::hung(&watchdog));
            }
        }
    }

    /// Replays a [saved](Failed::saved) run, passing each event to `print` before the node handles it. Returns a
    /// description of the failure, or `None` if the run now passes.
    ///
    /// # Errors
    ///
    /// Returns an error if `saved` is not a saved run.
    pub fn repeat(&self, saved: &str, print: fn(&str)) -> Result<Option<String>, &'static str> {
        let plan: Plan = saved.parse()?;
        let trace = Trace::enabled(self.design, plan.clock(), Some(print));
        Ok(self.run_plan(&plan, trace).failure.map(|failure| failure.description))
    }

    /// Runs one plan and adds its cost to the total work.
    fn run_plan(&self, plan: &Plan, trace: Trace) -> Outcome {
        *self.watchdog.plan.lock().unwrap_or_else(PoisonError::into_inner) = Some(plan.clone());
        let execute = if plan.method.has_episodes() { run_timed } else { run_search };
        let outcome = execute(self.design, plan, &self.watchdog, trace);

        // Events take longer during a flood of messages or timers, so such a run costs extra.
        let is_flood = outcome.failure.as_ref().is_some_and(|failure| failure.kind == FailureKind::Flood);
        let flood_penalty = if is_flood { EVENTS / 4 } else { 0 };
        self.watchdog.work.fetch_add(outcome.work + flood_penalty, Relaxed);
        outcome
    }

    /// Runs a plan without tracing, and returns it if it fails.
    fn keep_if_failing(&self, plan: Plan) -> Option<Plan> {
        self.run_plan(&plan, Trace::disabled()).failure.map(|_| plan)
    }

    /// Lazily executes as many episode runs as fit in a stage's work budget. Yields the plan of each run that fails,
    /// and `None` for each that passes.
    fn episode_runs(&self, stage: Stage, seed: u64) -> impl Iterator<Item = Option<Plan>> {
        let work_limit = self.watchdog.work.load(Relaxed) + EVENTS;
        (0..stage.runs())
            .take_while(move |_| self.watchdog.work.load(Relaxed) < work_limit)
            .map(move |number| Plan::new(stage, Method::Episodes, random(&[seed, stage as u64, number])))
            .map(|plan| self.keep_if_failing(plan))
    }

    /// Like `episode_runs`, for the runs that follow in stages 3 and 4: first the search, then the runs that end with a
    /// bare majority.
    fn extra_runs(&self, stage: Stage, seed: u64) -> impl Iterator<Item = Option<Plan>> {
        let run_count = if stage.has_search() { BARE_MAJORITY_RUNS } else { 0 };
        let bare_majority_runs = (0..run_count)
            .map(move |number| Plan::new(stage, Method::BareMajority, random(&[seed, stage as u64, number, 0])))
            .map(|plan| self.keep_if_failing(plan));

        self.search_runs(stage, seed).chain(bare_majority_runs)
    }

    /// Like `episode_runs`, for as many search runs as fit in the search's work budget.
    fn search_runs(&self, stage: Stage, seed: u64) -> impl Iterator<Item = Option<Plan>> {
        let mut search = Search::new(stage, random(&[seed, stage as u64]));
        iter::from_fn(move || {
            let plan = search.next_plan()?;
            let outcome = self.run_plan(&plan, Trace::disabled());
            search.record_work(&plan, outcome.work);
            Some(outcome.failure.map(|_| plan))
        })
    }

    /// Executes all the runs of a stage.
    ///
    /// The common seed's runs always count, so a teacher's seed finds every bug that the students' seed finds. A
    /// teacher's seed adds runs only to the stages that have a search. The other stages have so few runs that one seed
    /// would find a rare bug and the next would miss it.
    fn grade(&self, stage: Stage, shrink: bool) -> Result<(), Failed> {
        if self.seed != COMMON_SEED && stage.has_search() {
            self.check_runs(self.episode_runs(stage, self.seed), shrink)?;
            self.check_runs(self.extra_runs(stage, self.seed), shrink)?;
        }

        let run_count = self.check_runs(self.episode_runs(stage, COMMON_SEED), shrink)?;
        let required_runs = RUNS.min(stage.runs());
        if run_count < required_runs {
            let description = format!(
                "the grader completed only {run_count} of the {required_runs} required runs, because your nodes \
                 use too many messages and timers or fail to elect a new leader"
            );
            let advice = format!(
                "Each stage is limited to {EVENTS} events. Use longer timers or send fewer messages per timeout.\n\
                 A 10 ms tick is long enough. Runs also take longer if a connected majority elects no leader."
            );
            return Err(Failed::without_run(description, &advice));
        }

        self.check_runs(self.extra_runs(stage, COMMON_SEED), shrink).map(|_| ())
    }

    /// Returns the number of runs if they all pass, and otherwise the verdict for one that fails.
    fn check_runs(&self, runs: impl Iterator<Item = Option<Plan>>, shrink: bool) -> Result<u64, Failed> {
        let mut run_count = 0;
        let failing_plans = runs.inspect(|_| run_count += 1).flatten();
        let mut plans: Vec<Plan> = failing_plans.take(if shrink { MAX_SHRUNK_RUNS } else { 1 }).collect();

        let counterexample = if shrink { self.simplest_failure(plans) } else { plans.pop() };
        match counterexample {
            Some(plan) => Err(self.explain(&plan)),
            None => Ok(run_count),
        }
    }

    /// Shrinks each failing plan and returns the simplest result. One run may show the same bug with fewer nodes or
    /// elections than another.
    fn simplest_failure(&self, plans: Vec<Plan>) -> Option<Plan> {
        let work_limit = self.watchdog.work.load(Relaxed) + MAX_SHRINK_EVENTS;
        let complexity = |plan: &Plan| {
            let outcome = self.run_plan(plan, Trace::disabled());
            outcome.work + EVENTS_PER_FAULT * (plan.steps.len() + outcome.message_faults.len()) as u64
        };
        plans.into_iter().map(|plan| self.shrink_plan(plan, work_limit)).min_by_key(complexity)
    }

    /// Removes steps, and then faults of individual messages, as long as the run still has the same kind of failure.
    /// Gives up when the total work reaches `work_limit`.
    fn shrink_plan(&self, mut plan: Plan, work_limit: u64) -> Plan {
        let failure_kind = |plan: &Plan| -> Option<FailureKind> {
            if self.watchdog.work.load(Relaxed) >= work_limit {
                return None;
            }
            self.run_plan(plan, Trace::disabled()).failure.map(|failure| failure.kind)
        };
        let Some(original_kind) = failure_kind(&plan) else { return plan };

        // Keep the first steps, which wait for a leader. Without them, the trace would start with requests that no node
        // accepts.
        let prefix_len = if plan.method.has_episodes() { plan.steps.len().min(2) } else { 0 };

        loop {
            let previous = plan.clone();
            let with_prefix = |steps: Vec<u64>| [&previous.steps[..prefix_len], &steps].concat();
            let fails_with_steps =
                |steps| failure_kind(&Plan { steps: with_prefix(steps), ..previous.clone() }) == Some(original_kind);
            plan.steps = with_prefix(minimise(&previous.steps[prefix_len..], fails_with_steps));

            let injected_faults = self.run_plan(&plan, Trace::disabled()).message_faults;
            let fails_with_faults = |fault_ids| {
                failure_kind(&Plan { allowed_faults: Some(fault_ids), ..plan.clone() }) == Some(original_kind)
            };
            plan.allowed_faults = Some(minimise(&injected_faults, fails_with_faults));

            if plan == previous {
                return plan;
            }
        }
    }

    /// Reruns a failing plan with tracing enabled and builds its verdict.
    fn explain(&self, plan: &Plan) -> Failed {
        let Outcome { nodes, failure, trace, .. } =
            self.run_plan(plan, Trace::enabled(self.design, plan.clock(), None));
        let Some(failure) = failure else {
            let advice =
                "The grader can only show deterministic runs. Look for a `HashMap`, a clock or random numbers.";
            let description = "a run failed, but your node behaved differently when it was replayed".to_owned();
            return Failed::without_run(description, advice);
        };

        let clock_note = match plan.clock() {
            Clock::Milliseconds => "",
            Clock::Turns => "This run has no clock: timers fire early or late, and many messages never arrive.",
        };
        let story = format!(
            "{}\n{clock_note}\nA run with {} nodes, timed in {} (! marks a fault, …7 means 7 omitted events). \
             Messages appear when they arrive:\n{}",
            failure.expectation,
            nodes.len(),
            plan.clock().unit_name(),
            trace.summary(&failure)
        );

        Failed {
            story,
            saved: format!("{plan}\n\n{}.\n{}\n\n{}", failure.description, failure.expectation, trace.full_text()),
            drawing: draw(&trace, nodes, &failure),
            mistake: failure.description,
        }
    }
}

/// Removes chunks from a list, first large ones and then smaller ones, as long as the remainder still `fails` (delta
/// debugging; Zeller and Hildebrandt, TSE 2002).
fn minimise(items: &[u64], fails: impl Fn(Vec<u64>) -> bool) -> Vec<u64> {
    let mut kept = items.to_vec();
    let mut chunk_size = items.len();

    while chunk_size > 0 {
        let mut end = kept.len();
        while end > 0 {
            let start = end.saturating_sub(chunk_size);
            let remainder = [&kept[..start], &kept[end..]].concat();
            if fails(remainder.clone()) {
                kept = remainder;
            }
            end = start;
        }
        chunk_size /= 2;
    }

    kept
}

/// The seed of the runs that all students get.
const COMMON_SEED: u64 = 0;
/// The number of runs per stage in which a minority stays down at the end.
const BARE_MAJORITY_RUNS: u64 = 40;
/// The number of events after which the grader stops shrinking.
const MAX_SHRINK_EVENTS: u64 = 1_000_000;
/// The number of failing runs to shrink before picking the simplest.
const MAX_SHRUNK_RUNS: usize = 6;
/// When shrunk runs are compared, each step or message fault counts as this many events.
const EVENTS_PER_FAULT: u64 = 20;
