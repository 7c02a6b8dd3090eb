//! Works out what a student's rule did wrong, and formats the explanation.
//!
//! While a run is being recorded, every call to a rule is checked, and each mistake is stored as a [`Fault`].
//! [`find_root_cause`] then replays the run with some of the faults corrected, to find the one that makes it fail.
//!
//! This file also collects the results of the test cases, tracks the current case so that a panic or a hang can be
//! reported, and formats votes, nodes and long texts for messages.

use std::{
    cell::RefCell,
    collections::HashSet,
    hash::{DefaultHasher, Hash, Hasher as _},
    mem,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    thread,
};

use paxos_process::NodeSet;

use crate::{lock::lock, prints, scenario::Scenario, types::Vote};

thread_local! {
    /// The recording of the current run. `None` during a search, which doesn't need one.
    static RECORDING: RefCell<Option<Recording>> = const { RefCell::new(None) };
    /// The test case that this thread is running.
    static CURRENT_CASE: CurrentCase = CurrentCase::default();
}

/// The description of the test case that a thread is running. It is shared so that another thread can report the case
/// if the rule never returns.
#[derive(Clone, Default)]
pub(crate) struct CurrentCase(Arc<Mutex<String>>);

impl CurrentCase {
    /// Returns a handle to this thread's current test case.
    pub(crate) fn of_this_thread() -> Self {
        CURRENT_CASE.with(Self::clone)
    }

    /// Returns the description of the test case, which is empty during a search.
    pub(crate) fn description(&self) -> String {
        lock(&self.0).clone()
    }
}

/// Whether a rule has been called since the last poll, which shows that the earlier calls have returned.
static RULE_WAS_CALLED: AtomicBool = AtomicBool::new(false);

/// What the grader records during a run.
#[derive(Clone, Default)]
struct Recording {
    /// The faults so far, in order.
    faults: Vec<Fault>,
    /// If set, only these faults take effect. Any other fault is replaced by the correct behaviour.
    allowed_faults: Option<Vec<Fault>>,
    /// The calls that a node has made to its roles in the current step, such as `learner.learn(a)`.
    role_calls: Vec<String>,
}

/// A mistake that a rule made in a single call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Fault {
    /// A sentence that describes the mistake, without the final full stop.
    pub(crate) text: String,
    /// The book chapter that explains the mistake, if it isn't the lab's own chapter.
    pub(crate) chapter: Option<&'static str>,
}

/// The faults in `A`, the outcome of one call to a rule. Each fault comes with a function that corrects only that
/// fault, by copying the relevant part of the expected outcome.
pub(crate) type Faults<A> = Vec<(Fault, fn(&mut A, A))>;

/// Creates a fault that is corrected by replacing the whole outcome.
pub(crate) fn whole_fault<A>(text: String) -> (Fault, fn(&mut A, A)) {
    partial_fault(text, |outcome, expected| *outcome = expected)
}

/// Returns a list with one [`whole_fault`], or an empty list if `text` is `None`.
pub(crate) fn fault_if_any<A>(text: Option<String>) -> Faults<A> {
    text.map(whole_fault).into_iter().collect()
}

/// Creates a fault that affects only part of the outcome. `fix` copies that part from the expected outcome.
pub(crate) fn partial_fault<A>(text: String, fix: fn(&mut A, A)) -> (Fault, fn(&mut A, A)) {
    (Fault { text, ..Fault::default() }, fix)
}

/// Formats a vote's value and ballot for use in a sentence.
pub(crate) fn format_vote(vote: &Vote) -> String {
    format!("`{}` in {}", vote.value, vote.ballot)
}

/// Joins `items` with `separator`, or returns `fallback` if there are no items.
pub(crate) fn join_or(items: impl Iterator<Item = impl ToString>, separator: &str, fallback: &str) -> String {
    let joined = items.map(|item| item.to_string()).reduce(|joined, item| joined + separator + &item);
    joined.unwrap_or_else(|| fallback.to_owned())
}

/// Formats a set of nodes as `no node`, `n1`, `n1 and n2`, or `n1, n2 and n3`.
pub(crate) fn format_node_set(nodes: NodeSet) -> String {
    let inner_separators = nodes.len().saturating_sub(2);
    join_or(nodes.iter(), " and ", "no node").replacen(" and", ",", inner_separators)
}

/// Checks the `outcome` of a call to a rule, and returns it. If the run is being recorded, this stores the faults that
/// are allowed and corrects the others.
pub(crate) fn check_outcome<A>(
    mut outcome: A,
    expected: impl Fn() -> A,
    find_faults: impl FnOnce(&A) -> Faults<A>,
) -> A {
    if !is_recording() {
        return outcome;
    }

    for (fault, fix) in find_faults(&outcome) {
        if !record_if_allowed(fault) {
            fix(&mut outcome, expected());
        }
    }
    outcome
}

/// Records `fault` and returns true, unless the recording says that it must be corrected.
fn record_if_allowed(fault: Fault) -> bool {
    RECORDING.with_borrow_mut(|recording| {
        let Recording { faults, allowed_faults, .. } = recording.get_or_insert_default();
        let is_allowed = allowed_faults.as_ref().is_none_or(|faults| faults.contains(&fault));
        if is_allowed {
            faults.push(fault);
        }
        is_allowed
    })
}

pub(crate) fn is_recording() -> bool {
    RECORDING.with_borrow(Option::is_some)
}

/// Calls `run`, then discards whatever it added to the recording.
pub(crate) fn without_recording<T>(run: impl FnOnce() -> T) -> T {
    let saved_recording = RECORDING.with_borrow(Clone::clone);
    let result = run();
    RECORDING.set(saved_recording);
    result
}

/// Calls `run` and returns its result, together with the faults that occurred. If `allowed_faults` is given, all other
/// faults are corrected as they occur.
pub(crate) fn record_faults<T>(allowed_faults: Option<Vec<Fault>>, run: impl FnOnce() -> T) -> (T, Vec<Fault>) {
    RECORDING.set(Some(Recording { allowed_faults, ..Recording::default() }));
    let result = run();
    (result, RECORDING.take().unwrap_or_default().faults)
}

/// Returns the fault that explains a failing run. `fails` replays the run and returns whether it still fails.
///
/// A run can contain faults that don't contribute to the failure. These are eliminated one after another, starting from
/// the last, and the first fault that remains is the cause.
pub(crate) fn find_root_cause(fails: impl Fn() -> bool) -> Option<Fault> {
    let (_, faults) = record_faults(None, &fails);
    let mut necessary_faults = deduplicate(faults.iter());
    let latest_first = deduplicate(faults.iter().rev());

    let group_size = latest_first.len().div_ceil(MAX_REPLAYS).max(1);
    for group in latest_first.chunks(group_size) {
        let remaining_faults: Vec<Fault> =
            necessary_faults.iter().filter(|fault| !group.contains(fault)).cloned().collect();
        let (still_fails, _) = record_faults(Some(remaining_faults.clone()), &fails);
        if still_fails {
            necessary_faults = remaining_faults;
        }
    }
    necessary_faults.into_iter().next()
}

/// The maximum number of replays that [`find_root_cause`] uses to eliminate faults. A long run can contain thousands of
/// faults, which are then eliminated in groups.
const MAX_REPLAYS: usize = 64;

/// Keeps only the first occurrence of each fault.
fn deduplicate<'a>(faults: impl Iterator<Item = &'a Fault>) -> Vec<Fault> {
    let mut seen = HashSet::new();
    faults.filter(|fault| seen.insert(*fault)).cloned().collect()
}

/// Records that a node has called one of its roles. Does nothing during a search.
pub(crate) fn record_role_call(describe: impl Fn() -> String) {
    RECORDING.with_borrow_mut(|recording| {
        if let Some(recording) = recording {
            recording.role_calls.push(describe());
        }
    });
}

/// Removes and returns the role calls recorded so far.
pub(crate) fn take_role_calls() -> Vec<String> {
    RECORDING.with_borrow_mut(|recording| {
        recording.as_mut().map(|recording| mem::take(&mut recording.role_calls)).unwrap_or_default()
    })
}

/// If the student's rule panics while this guard is alive, stores the closure's description of the current event in
/// [`PANIC_CONTEXT`].
pub(crate) struct PanicGuard<F: Fn() -> String>(pub(crate) F);

impl<F: Fn() -> String> Drop for PanicGuard<F> {
    fn drop(&mut self) {
        if thread::panicking() {
            lock(&PANIC_CONTEXT).get_or_insert_with(&self.0);
        }
    }
}

/// The event that a node was handling when a rule panicked during a run.
pub(crate) static PANIC_CONTEXT: Mutex<Option<String>> = Mutex::new(None);

/// Signals that the grader is about to call a rule. Many threads do this, so the flag is written only if it isn't set
/// already.
pub(crate) fn note_rule_call() {
    prints::on_call();
    if !RULE_WAS_CALLED.load(Relaxed) {
        RULE_WAS_CALLED.store(true, Relaxed);
    }
}

/// Returns whether the grader has called a rule since the last poll, and resets the flag.
pub(crate) fn poll_rule_activity() -> bool {
    RULE_WAS_CALLED.swap(false, Relaxed)
}

/// Sets the description of the test case that this thread is about to run.
pub(crate) fn set_current_case(describe: impl FnOnce() -> String) {
    note_rule_call();
    let description = describe();
    prints::on_case(&description);
    CURRENT_CASE.with(|case| *lock(&case.0) = description);
}

/// The results of running a rule on all the test cases of its lab.
#[derive(Default)]
pub(crate) struct CaseResults {
    pub(crate) first_fault: Option<Fault>,
    /// The input that caused `first_fault`, or for which the rule returned two different results.
    pub(crate) failing_input: String,
    /// Whether the rule returned two different results for the same input. If so, its runs can't be replayed.
    pub(crate) is_nondeterministic: bool,
    /// A hash of each test case's outcome. Two rules with the same hashes are considered equivalent.
    pub(crate) outcome_hashes: Vec<u64>,
    /// For each of the first few failed test cases, the scenarios that lead to it.
    pub(crate) scenarios: Vec<Vec<Scenario>>,
}

impl CaseResults {
    /// The maximum number of failed test cases that are turned into scenarios.
    const MAX_CASES_WITH_SCENARIOS: usize = 24;

    /// Runs one test case, calling the rule twice to detect nondeterminism. `describe` describes the input,
    /// `find_faults` checks the outcome, and `build_scenarios` creates runs that lead to a faulty outcome.
    pub(crate) fn run_case<A: Hash + PartialEq>(
        &mut self,
        describe: impl FnOnce() -> String,
        call_rule: impl Fn() -> A,
        find_faults: impl FnOnce(&A) -> Faults<A>,
        build_scenarios: impl FnOnce(&A) -> Vec<Scenario>,
    ) {
        set_current_case(describe);
        let outcome = call_rule();

        let mut hasher = DefaultHasher::new();
        outcome.hash(&mut hasher);
        self.outcome_hashes.push(hasher.finish());

        let had_fault = self.first_fault.is_some();
        let was_nondeterministic = self.is_nondeterministic;
        self.is_nondeterministic |= outcome != prints::muted(&call_rule);

        if self.scenarios.len() < Self::MAX_CASES_WITH_SCENARIOS
            && let Some((fault, _)) = find_faults(&outcome).into_iter().next()
        {
            self.first_fault.get_or_insert(fault);
            let scenarios = build_scenarios(&outcome);
            if !scenarios.is_empty() {
                self.scenarios.push(scenarios);
            }
        }

        // Remember the input of the first fault, or of the first nondeterministic result.
        if self.first_fault.is_some() != had_fault || self.is_nondeterministic != was_nondeterministic {
            self.failing_input = CurrentCase::of_this_thread().description();
        }
    }
}

/// Fits `text` into at most `rows` rows of the screen, by replacing the words in its middle with an ellipsis if
/// necessary. Line breaks become spaces.
pub(crate) fn shorten_to_rows(text: &str, rows: usize) -> String {
    let chars: Vec<char> = text.chars().map(|c| if c == '\n' { ' ' } else { c }).collect();
    if chars.len() < rows * SCREEN_COLUMNS {
        return chars.into_iter().collect();
    }

    // Keep both ends, without the words that the cuts may have split.
    let half = rows * SCREEN_COLUMNS / 2 - 2; // leaves room for the ellipsis
    let head = String::from_iter(&chars[..half]);
    let tail = String::from_iter(&chars[chars.len() - half..]);

    let head = head.rsplit_once(' ').map_or(head.as_str(), |(words, _)| words);
    let tail = tail.split_once(' ').map_or(tail.as_str(), |(_, words)| words);
    format!("{head} … {tail}")
}

/// The assumed width of the student's terminal.
const SCREEN_COLUMNS: usize = 120;
