//! Tries the plans of a stage, and shortens the first one that fails.

use std::{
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
    ledger::Kind,
    outcome::Outcome,
    plan::{Method, Plan},
    pulse::Pulse,
    run::run,
    search::{Search, walk},
    step::random,
    story::Story,
};

/// Judges one design. The same seed always gives the same verdicts.
#[derive(Clone, Debug)]
pub struct Judge {
    design: Design,
    seed: u64,
    pulse: Arc<Pulse>,
}

/// The verdict about a stage that has failed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Failed {
    /// What has happened, in a sentence without its full stop.
    pub mistake: String,
    /// What a client could expect, and the most important lines of the run.
    pub story: String,
    /// The file from which [`Judge::repeat`] repeats the run. It also lists the events.
    pub saved: String,
    /// The run as SVG. Empty if no run can be shown.
    pub drawing: String,
}

impl Failed {
    fn without_run(mistake: String, story: &str) -> Self {
        Self { mistake, story: story.to_owned(), ..Self::default() }
    }
}

impl Judge {
    /// All students have the runs of the seed 0. Another `seed` adds runs to the stages 3 and 4.
    #[must_use]
    pub fn new(design: Design, seed: u64) -> Self {
        Self { design, seed, pulse: Arc::default() }
    }

    /// The number of runs before the first one of `stage` that fails, among those that only this seed selects.
    #[must_use]
    pub fn first_failure(&self, stage: Stage) -> Option<u64> {
        let mut runs = self.episodes(stage, self.seed).chain(self.later_runs(stage, self.seed));
        runs.position(|failing| failing.is_some()).map(|runs| runs as u64)
    }

    /// Judges a stage. A step counts as endless if it outlasts a computation that takes about `patience` on an idle
    /// machine. Its thread then stays until the program ends.
    ///
    /// # Errors
    ///
    /// If a run fails, or if there were too few runs. With `shortens`, the verdict tells a shorter run with the same
    /// kind of mistake.
    pub fn stage(&self, stage: Stage, shortens: bool, patience: Duration) -> Result<(), Failed> {
        let (judge, (send, verdict)) = (Self::new(self.design, self.seed), channel());
        let pulse = Arc::clone(&judge.pulse);
        let worker = thread::spawn(move || {
            send.send(catch_unwind(|| judge.verdict(stage, shortens)).unwrap_or_else(|panic| {
                let mistake = format!("your code panicked outside of a step{}", Pulse::describe(&*panic));
                Err(Failed::without_run(
                    mistake,
                    "Check your types' `Drop` and `Deserialize`, which the grader also calls.",
                ))
            }))
        });
        loop {
            let beats = pulse.beats.load(Relaxed);
            if let Ok(verdict) = verdict.recv_timeout(patience / 10) {
                return verdict;
            }
            if pulse.stands_still(beats, patience, || worker.is_finished()) {
                break;
            }
        }
        let story =
            "A replay of the run hangs in the same step, and the last event it prints is the one being handled.";
        let saved =
            pulse.plan.lock().unwrap_or_else(PoisonError::into_inner).iter().map(|it| format!("{it}\n")).collect();
        Err(Failed { saved, ..Failed::without_run("a step of your node never finishes".to_owned(), story) })
    }

    /// Repeats a [saved](Failed::saved) run. `print` gets each event before the node handles it. Returns the mistake,
    /// if the run still has one.
    ///
    /// # Errors
    ///
    /// If the text is not a saved run.
    pub fn repeat(&self, saved: &str, print: fn(&str)) -> Result<Option<String>, &'static str> {
        let plan: Plan = saved.parse()?;
        let story = Story::recorded(self.design, plan.clock(), Some(print));
        Ok(self.run(&plan, story).failure.map(|failure| failure.mistake))
    }

    fn run(&self, plan: &Plan, story: Story) -> Outcome {
        *self.pulse.plan.lock().unwrap_or_else(PoisonError::into_inner) = Some(plan.clone());
        let carry_out = if plan.method.has_episodes() { run } else { walk };
        let outcome = carry_out(self.design, plan, &self.pulse, story);
        // In a flood, each event takes longer.
        let is_flood = outcome.failure.as_ref().is_some_and(|failure| failure.kind == Kind::Flood);
        self.pulse.work.fetch_add(outcome.work + if is_flood { EVENTS / 4 } else { 0 }, Relaxed);
        outcome
    }

    /// The runs with episodes that fit into the work of a stage. A run that fails has its plan.
    fn episodes(&self, stage: Stage, seed: u64) -> impl Iterator<Item = Option<Plan>> {
        let end = self.pulse.work.load(Relaxed) + EVENTS;
        let numbers = (0..stage.runs()).take_while(move |_| self.pulse.work.load(Relaxed) < end);
        let plans =
            numbers.map(move |number| Plan::new(stage, Method::Episodes, random(&[seed, stage as u64, number])));
        plans.map(|plan| self.run(&plan, Story::silent()).failure.map(|_| plan))
    }

    /// The runs that follow the episodes in the stages 3 and 4.
    fn later_runs(&self, stage: Stage, seed: u64) -> impl Iterator<Item = Option<Plan>> {
        let numbers = 0..if stage.is_searched() { BARE_MAJORITIES } else { 0 };
        let plans =
            numbers.map(move |number| Plan::new(stage, Method::BareMajority, random(&[seed, stage as u64, number, 0])));
        self.search(stage, seed).chain(plans.map(|plan| self.run(&plan, Story::silent()).failure.map(|_| plan)))
    }

    /// The runs of the search that fit into its work.
    fn search(&self, stage: Stage, seed: u64) -> impl Iterator<Item = Option<Plan>> {
        let mut search = Search::new(stage, random(&[seed, stage as u64]));
        iter::from_fn(move || {
            let plan = search.next_plan()?;
            let outcome = self.run(&plan, Story::silent());
            search.note(&plan, outcome.work);
            Some(outcome.failure.map(|_| plan))
        })
    }

    /// The runs of all students always count, so another seed finds each mistake that they find. It adds runs only to
    /// the stages with a search. The few runs of the other stages would find a rare mistake with one seed, and not with
    /// the next.
    fn verdict(&self, stage: Stage, shortens: bool) -> Result<(), Failed> {
        if self.seed != COMMON && stage.is_searched() {
            self.all_pass(self.episodes(stage, self.seed), shortens)?;
            self.all_pass(self.later_runs(stage, self.seed), shortens)?;
        }
        let runs = self.all_pass(self.episodes(stage, COMMON), shortens)?;
        let needed = RUNS.min(stage.runs());
        if runs < needed {
            return Err(Failed::without_run(
                format!(
                    "the grader completed only {runs} of the {needed} required runs, because your nodes use too many \
                     messages and timers or fail to elect a new leader"
                ),
                &format!(
                    "Each stage is limited to {EVENTS} events. Use longer timers or send fewer messages per timeout.\n\
                     A 10 ms tick is long enough. Runs also take longer if a connected majority elects no leader."
                ),
            ));
        }
        self.all_pass(self.later_runs(stage, COMMON), shortens).map(|_| ())
    }

    /// Returns the number of the runs, or tells one that fails.
    fn all_pass(&self, runs: impl Iterator<Item = Option<Plan>>, shortens: bool) -> Result<u64, Failed> {
        let mut count = 0;
        let failing = runs.inspect(|_| count += 1).flatten();
        let mut plans: Vec<Plan> = failing.take(if shortens { CANDIDATES } else { 1 }).collect();
        let told = if shortens { self.simplest(plans) } else { plans.pop() };
        told.map_or(Ok(count), |plan| Err(self.tell(&plan)))
    }

    /// The simplest of some failures. Another run can show the same mistake with fewer nodes or elections.
    fn simplest(&self, plans: Vec<Plan>) -> Option<Plan> {
        let end = self.pulse.work.load(Relaxed) + WORK;
        let size = |plan: &Plan| {
            let outcome = self.run(plan, Story::silent());
            outcome.work + 20 * (plan.steps.len() + outcome.hit.len()) as u64
        };
        plans.into_iter().map(|plan| self.shortened(plan, end)).min_by_key(size)
    }

    /// Removes steps, and then the faults of single messages, while the run has the same kind of failure. Gives up when
    /// the work reaches `end`.
    fn shortened(&self, mut plan: Plan, end: u64) -> Plan {
        let kind = |plan: &Plan| -> Option<Kind> {
            let outcome = (self.pulse.work.load(Relaxed) < end).then(|| self.run(plan, Story::silent()))?;
            outcome.failure.map(|failure| failure.kind)
        };
        let Some(first) = kind(&plan) else { return plan };
        // Without the first steps, which wait for a leader, a story would begin with requests that no node takes.
        let kept = if plan.method.has_episodes() { plan.steps.len().min(2) } else { 0 };
        loop {
            let before = plan.clone();
            let with = |steps: Vec<u64>| [&before.steps[..kept], &steps].concat();
            let fails = |steps| kind(&Plan { steps: with(steps), ..before.clone() }) == Some(first);
            plan.steps = with(fewer(&before.steps[kept..], fails));
            let hit = self.run(&plan, Story::silent()).hit;
            plan.noisy = Some(fewer(&hit, |noisy| kind(&Plan { noisy: Some(noisy), ..plan.clone() }) == Some(first)));
            if plan == before {
                return plan;
            }
        }
    }

    fn tell(&self, plan: &Plan) -> Failed {
        let Outcome { nodes, failure, story, .. } = self.run(plan, Story::recorded(self.design, plan.clock(), None));
        let Some(failure) = failure else {
            let story = "The grader can only show deterministic runs. Look for a `HashMap`, a clock or random numbers.";
            let mistake = "a run failed, but your node behaved differently when it was replayed".to_owned();
            return Failed::without_run(mistake, story);
        };
        let faults = match plan.clock() {
            Clock::Milliseconds => "",
            Clock::Turns => "This run has no clock: timers fire early or late, and many messages never arrive.",
        };
        Failed {
            story: format!(
                "{}\n{faults}\nA run with {} nodes, timed in {} (! marks a fault, …7 means 7 omitted events). \
                 Messages appear when they arrive:\n{}",
                failure.promise,
                nodes.len(),
                plan.clock().unit(),
                story.short(&failure)
            ),
            saved: format!("{plan}\n\n{}.\n{}\n\n{}", failure.mistake, failure.promise, story.whole()),
            drawing: draw(&story, nodes, &failure),
            mistake: failure.mistake,
        }
    }
}

/// Removes large parts of a list, and then small ones, as long as the rest `fails` (delta debugging; Zeller and
/// Hildebrandt, TSE 2002).
fn fewer(all: &[u64], fails: impl Fn(Vec<u64>) -> bool) -> Vec<u64> {
    let (mut kept, mut size) = (all.to_vec(), all.len());
    while 0 < size {
        let mut end = kept.len();
        while 0 < end {
            let start = end.saturating_sub(size);
            let rest = [&kept[..start], &kept[end..]].concat();
            if fails(rest.clone()) {
                kept = rest;
            }
            end = start;
        }
        size /= 2;
    }
    kept
}

/// The seed of the runs that all students have.
const COMMON: u64 = 0;
/// The runs of a stage in which a minority stays down.
const BARE_MAJORITIES: u64 = 40;
/// The number of events after which failing runs are not shortened further.
const WORK: u64 = 1_000_000;
/// The number of failing runs that are shortened.
const CANDIDATES: usize = 6;
