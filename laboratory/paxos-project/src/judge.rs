//! Tries the plans of a stage, and shortens the first one that fails.

use std::{
    panic::catch_unwind,
    sync::{Arc, PoisonError, atomic::Ordering::Relaxed, mpsc::channel},
    thread,
    time::Duration,
};

use crate::{
    Design, Stage,
    bounds::{EVENTS, RUNS},
    drawing::draw,
    ledger::{Failure, Kind},
    plan::Plan,
    pulse::Pulse,
    run::Run,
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
    /// `seed` selects the runs.
    #[must_use]
    pub fn new(design: Design, seed: u64) -> Self {
        Self { design, seed, pulse: Arc::default() }
    }

    /// The number of the first run of `stage` that fails.
    #[must_use]
    pub fn first_failure(&self, stage: Stage) -> Option<u64> {
        self.runs(stage).find(|(_, fails)| *fails).map(|(number, _)| number)
    }

    /// Judges a stage. A step that takes longer than `patience` counts as endless. Its thread then stays until the program ends.
    ///
    /// # Errors
    ///
    /// If a run fails, or if there were too few runs. With `shortens`, the verdict tells a shorter run with the same kind of
    /// mistake.
    pub fn stage(&self, stage: Stage, shortens: bool, patience: Duration) -> Result<(), Failed> {
        let (judge, (send, verdict)) = (Self::new(self.design, self.seed), channel());
        let pulse = Arc::clone(&judge.pulse);
        thread::spawn(move || {
            send.send(catch_unwind(|| judge.verdict(stage, shortens)).unwrap_or_else(|panic| {
                let mistake = format!("your code panicked outside of a step{}", Pulse::describe(&*panic));
                Err(Failed::without_run(mistake, "The judge also calls `Drop` and `Deserialize` of your types."))
            }))
        });
        let (mut before, mut looks) = (0, 0);
        while looks < LOOKS {
            if let Ok(verdict) = verdict.recv_timeout(patience / LOOKS) {
                return verdict;
            }
            let beats = pulse.beats.load(Relaxed);
            (before, looks) = (beats, if beats % 2 == 1 && beats == before { looks + 1 } else { 0 });
        }
        let story = "The repeated run stops in this step. Its last line is the event that the node handles.";
        let saved = format!("{}\n", pulse.plan.lock().unwrap_or_else(PoisonError::into_inner));
        Err(Failed { saved, ..Failed::without_run("a step of your node does not end".to_owned(), story) })
    }

    /// Repeats a [saved](Failed::saved) run. `print` gets each event before the node handles it. Returns the mistake, if the
    /// run still has one.
    ///
    /// # Errors
    ///
    /// If the text is not a saved run.
    pub fn repeat(&self, saved: &str, print: fn(&str)) -> Result<Option<String>, &'static str> {
        let plan = saved.parse()?;
        Ok(self.run(&plan, Story::recorded(self.design, Some(print))).0.err().map(|failure| failure.mistake))
    }

    fn plan(&self, stage: Stage, number: u64) -> Plan {
        Plan::new(stage, random(&[self.seed, stage as u64, number]))
    }

    fn run<'a>(&'a self, plan: &'a Plan, story: Story) -> (Result<(), Failure>, Run<'a>) {
        *self.pulse.plan.lock().unwrap_or_else(PoisonError::into_inner) = plan.to_string();
        let mut run = Run::new(self.design, plan, &self.pulse, story);
        let result = run.finish();
        // In a flood, each event takes longer.
        let is_flood = result.as_ref().is_err_and(|failure| failure.kind == Kind::Flood);
        self.pulse.work.fetch_add(run.planned + if is_flood { EVENTS / 4 } else { 0 }, Relaxed);
        (result, run)
    }

    /// The number of each run that fits into the work of a stage, and whether it fails.
    fn runs(&self, stage: Stage) -> impl Iterator<Item = (u64, bool)> {
        let end = self.pulse.work.load(Relaxed) + EVENTS;
        let numbers = (0..stage.runs()).take_while(move |_| self.pulse.work.load(Relaxed) < end);
        numbers.map(move |number| (number, self.run(&self.plan(stage, number), Story::silent()).0.is_err()))
    }

    fn verdict(&self, stage: Stage, shortens: bool) -> Result<(), Failed> {
        let (mut runs, needed) = (0, RUNS.min(stage.runs()));
        let failures = self.runs(stage).inspect(|_| runs += 1).filter(|(_, fails)| *fails);
        let plans = failures.take(if shortens { CANDIDATES } else { 1 }).map(|(number, _)| self.plan(stage, number));
        let mut plans: Vec<Plan> = plans.collect();
        match if shortens { self.simplest(plans) } else { plans.pop() } {
            Some(plan) => Err(self.tell(&plan)),
            None if runs < needed => Err(Failed::without_run(
                format!("only {runs} of {needed} runs were tried: too many messages and timers, or no new leader"),
                &format!(
                    "A stage has room for {EVENTS} events. Make your timers longer, or send less at each timeout.\n\
                     A tick of 10 ms works. Runs are also long if a connected majority elects no leader."
                ),
            )),
            None => Ok(()),
        }
    }

    /// The simplest of some failures. Another run can show the same mistake with fewer nodes or elections.
    fn simplest(&self, plans: Vec<Plan>) -> Option<Plan> {
        let end = self.pulse.work.load(Relaxed) + WORK;
        let size = |plan: &Plan| {
            let run = self.run(plan, Story::silent()).1;
            run.planned + 20 * (plan.steps.len() + run.hit.len()) as u64
        };
        plans.into_iter().map(|plan| self.shortened(plan, end)).min_by_key(size)
    }

    /// Removes steps, and then the faults of single messages, while the run has the same kind of failure. Gives up when the
    /// work reaches `end`.
    fn shortened(&self, mut plan: Plan, end: u64) -> Plan {
        let kind = |plan: &Plan| -> Option<Kind> {
            let (result, _) = (self.pulse.work.load(Relaxed) < end).then(|| self.run(plan, Story::silent()))?;
            result.err().map(|failure| failure.kind)
        };
        let Some(first) = kind(&plan) else { return plan };
        loop {
            let before = plan.clone();
            // Without the first steps, which wait for a leader, a story would begin with requests that no node takes.
            let with = |steps: Vec<u64>| [&before.steps[..before.steps.len().min(2)], &steps].concat();
            let fails = |steps| kind(&Plan { steps: with(steps), ..before.clone() }) == Some(first);
            plan.steps = with(fewer(before.steps.get(2..).unwrap_or_default(), fails));
            let hit = self.run(&plan, Story::silent()).1.hit;
            plan.noisy = Some(fewer(&hit, |noisy| kind(&Plan { noisy: Some(noisy), ..plan.clone() }) == Some(first)));
            if plan == before {
                return plan;
            }
        }
    }

    fn tell(&self, plan: &Plan) -> Failed {
        let (result, run) = self.run(plan, Story::recorded(self.design, None));
        let Err(failure) = result else {
            let story =
                "Does the node use a `HashMap`, a clock or random numbers? Without them, the judge can show the run.";
            let mistake = "a run has failed, but the node behaves differently when the run is repeated".to_owned();
            return Failed::without_run(mistake, story);
        };
        let (nodes, story) = (plan.unfold().0, run.story);
        Failed {
            story: format!(
                "{}\n\nA run with {} nodes, in ms. …7 stands for 7 events that are left out. Messages are shown when they arrive:\n{}",
                failure.promise,
                nodes.len(),
                story.short(&failure)
            ),
            saved: format!("{plan}\n\n{}.\n{}\n\n{}", failure.mistake, failure.promise, story.whole()),
            drawing: draw(&story, nodes, &failure),
            mistake: failure.mistake,
        }
    }
}

/// Removes large parts of a list, and then small ones, as long as the rest `fails` (delta debugging; Zeller and Hildebrandt,
/// TSE 2002).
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

/// How often the judge looks at a step before it counts as endless.
const LOOKS: u32 = 10;
/// The number of events after which failing runs are not shortened further.
const WORK: u64 = 1_000_000;
/// The number of failing runs that are shortened.
const CANDIDATES: usize = 6;
