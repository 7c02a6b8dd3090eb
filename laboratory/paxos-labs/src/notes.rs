//! Notes about the calls of a student's rule: the mistakes in a run, and the case that is judged now.

use std::{
    cell::RefCell,
    collections::HashSet,
    hash::{DefaultHasher, Hash, Hasher as _},
    mem,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    thread,
};

use paxos_process::NodeSet;

use crate::{story::Story, types::Vote};

thread_local! {
    /// The notes about the current run. `None` during a search, which needs no notes.
    static RUN: RefCell<Option<Run>> = const { RefCell::new(None) };
    /// The case that this thread judges now.
    static CASE: Case = Case::default();
}

/// The case that a thread judges now. If the rule never returns, another thread can still name the case.
#[derive(Clone, Default)]
pub(crate) struct Case(Arc<Mutex<String>>);

impl Case {
    /// The case that this thread judges.
    pub(crate) fn of_this_thread() -> Self {
        CASE.with(Self::clone)
    }

    /// The description of the case. Empty during a search.
    pub(crate) fn text(&self) -> String {
        lock(&self.0).clone()
    }
}

/// Locks a note, also after a rule has panicked.
pub(crate) fn lock<T>(note: &Mutex<T>) -> MutexGuard<'_, T> {
    note.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Whether a rule was called since the last look. Then the calls before have ended.
static IS_ACTIVE: AtomicBool = AtomicBool::new(false);

/// Notes about a run.
#[derive(Clone, Default)]
struct Run {
    /// The mistakes, in order.
    faults: Vec<Fault>,
    /// The only mistakes that may happen. Instead of any other one, the node does the right thing.
    allowed: Option<Vec<Fault>>,
    /// The calls of the parts of a node in its current step, such as `learner.learn(a)`.
    calls: Vec<String>,
}

/// A mistake of a rule in one call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Fault {
    /// The mistake in a sentence, without a full stop.
    pub(crate) text: String,
    /// The chapter that explains it, if this is not the chapter of the lab.
    pub(crate) chapter: Option<&'static str>,
}

/// The mistakes in `A`, which is what a rule has done in one call. Each has a function that replaces only this mistake
/// by a part of the right `A`.
pub(crate) type Faults<A> = Vec<(Fault, fn(&mut A, A))>;

/// A mistake that concerns all that a rule has done.
pub(crate) fn whole<A>(text: String) -> (Fault, fn(&mut A, A)) {
    part(text, |done, right| *done = right)
}

/// The only mistake of a call, if there is one.
pub(crate) fn only<A>(text: Option<String>) -> Faults<A> {
    text.map(whole).into_iter().collect()
}

/// A mistake that concerns only a part of what a rule has done.
pub(crate) fn part<A>(text: String, correct: fn(&mut A, A)) -> (Fault, fn(&mut A, A)) {
    (Fault { text, ..Fault::default() }, correct)
}

/// The value and the ballot of a vote, for a sentence about a mistake.
pub(crate) fn named(vote: &Vote) -> String {
    format!("`{}` in {}", vote.value, vote.ballot)
}

/// The texts with `between` between them, or `empty` if there are none.
pub(crate) fn listed(texts: impl Iterator<Item = impl ToString>, between: &str, empty: &str) -> String {
    texts.map(|text| text.to_string()).reduce(|all, text| all + between + &text).unwrap_or_else(|| empty.to_owned())
}

/// `no node`, `n1`, `n1 and n2`, or `n1, n2 and n3`.
pub(crate) fn names(nodes: NodeSet) -> String {
    listed(nodes.iter(), " and ", "no node").replacen(" and", ",", nodes.len().saturating_sub(2))
}

/// Returns `done`, which is what a rule has done. If the current run is recorded, stores the mistakes in it, and
/// corrects those that are not allowed.
pub(crate) fn judged<A>(mut done: A, right: impl Fn() -> A, faults: impl FnOnce(&A) -> Faults<A>) -> A {
    if !is_recorded() {
        return done;
    }
    for (fault, correct) in faults(&done) {
        let is_allowed = RUN.with_borrow_mut(|run| {
            let Run { faults, allowed, .. } = run.get_or_insert_default();
            let is_allowed = allowed.as_ref().is_none_or(|allowed| allowed.contains(&fault));
            faults.extend(is_allowed.then_some(fault));
            is_allowed
        });
        if !is_allowed {
            correct(&mut done, right());
        }
    }
    done
}

/// Whether the current run is recorded.
pub(crate) fn is_recorded() -> bool {
    RUN.with_borrow(Option::is_some)
}

/// Calls `run`, and forgets the mistakes in it.
pub(crate) fn unrecorded<T>(run: impl FnOnce() -> T) -> T {
    let before = RUN.with_borrow(Clone::clone);
    let result = run();
    RUN.set(before);
    result
}

/// Calls `run`, and returns its result and the mistakes in it. If `allowed` is not `None`, no other mistakes happen.
pub(crate) fn record<T>(allowed: Option<Vec<Fault>>, run: impl FnOnce() -> T) -> (T, Vec<Fault>) {
    RUN.set(Some(Run { allowed, ..Run::default() }));
    let result = run();
    (result, RUN.take().unwrap_or_default().faults)
}

/// The mistake that explains a run. `fails` replays the run, and returns whether it fails. A run can also contain
/// mistakes that make no difference. These are left out, one after the other, and the first mistake that remains is
/// returned.
pub(crate) fn cause(fails: impl Fn() -> bool) -> Option<Fault> {
    let (_, faults) = record(None, &fails);
    let (mut needed, last_first) = (distinct(faults.iter()), distinct(faults.iter().rev()));
    for group in last_first.chunks(last_first.len().div_ceil(REPLAYS).max(1)) {
        let others: Vec<Fault> = needed.iter().filter(|other| !group.contains(other)).cloned().collect();
        if record(Some(others.clone()), &fails).0 {
            needed = others;
        }
    }
    needed.into_iter().next()
}

/// How often [`cause`] tries to leave out mistakes. A long run can have thousands, and it then leaves them out in
/// groups.
const REPLAYS: usize = 64;

/// The first occurrence of each mistake.
fn distinct<'a>(faults: impl Iterator<Item = &'a Fault>) -> Vec<Fault> {
    let mut seen = HashSet::new();
    faults.filter(|fault| seen.insert(*fault)).cloned().collect()
}

/// Notes that a node has called one of its parts. A search needs no such notes.
pub(crate) fn on_part(describe: impl Fn() -> String) {
    RUN.with_borrow_mut(|run| run.iter_mut().for_each(|run| run.calls.push(describe())));
}

/// The calls of parts since the last look.
pub(crate) fn calls() -> Vec<String> {
    RUN.with_borrow_mut(|run| run.as_mut().map(|run| mem::take(&mut run.calls)).unwrap_or_default())
}

/// Describes what a node handles, if the rule of a student panics.
pub(crate) struct IfPanics<F: Fn() -> String>(pub(crate) F);

impl<F: Fn() -> String> Drop for IfPanics<F> {
    fn drop(&mut self) {
        if thread::panicking() {
            lock(&PANICKED).get_or_insert_with(&self.0);
        }
    }
}

/// What a node has handled when a rule panicked in a run.
pub(crate) static PANICKED: Mutex<Option<String>> = Mutex::new(None);

/// Notes that the judge calls a rule now. Many threads do this, so it rarely writes.
pub(crate) fn on_call() {
    if !IS_ACTIVE.load(Relaxed) {
        IS_ACTIVE.store(true, Relaxed);
    }
}

/// Whether the judge has called a rule since the last look.
pub(crate) fn was_active() -> bool {
    IS_ACTIVE.swap(false, Relaxed)
}

/// Sets the case that this thread judges now.
pub(crate) fn on_case(describe: impl FnOnce() -> String) {
    on_call();
    CASE.with(|case| *lock(&case.0) = describe());
}

/// The answers of a rule in all small states.
#[derive(Default)]
pub(crate) struct Cases {
    /// The first mistake.
    pub(crate) fault: Option<Fault>,
    /// The state in which the rule has made this mistake, or has given two different answers.
    pub(crate) state: String,
    /// Whether the rule has given two different answers in the same state. Then no run can be replayed.
    pub(crate) is_random: bool,
    /// A hash of each answer. Two rules with the same hashes behave in the same way.
    pub(crate) answers: Vec<u64>,
    /// For each of the first failed cases, runs that lead to it.
    pub(crate) stories: Vec<Vec<Story>>,
}

impl Cases {
    /// The number of failed cases from which runs are made.
    const STORIES: usize = 24;

    /// Calls the rule twice in the same state. `describe` describes the state, and `faults` finds the mistakes in an
    /// answer. `story` makes runs that lead to a wrong answer in this state.
    pub(crate) fn ask<A: Hash + PartialEq>(
        &mut self,
        describe: impl FnOnce() -> String,
        answer: impl Fn() -> A,
        faults: impl FnOnce(&A) -> Faults<A>,
        story: impl FnOnce(&A) -> Vec<Story>,
    ) {
        on_case(describe);
        let first = answer();
        let mut hash = DefaultHasher::new();
        first.hash(&mut hash);
        self.answers.push(hash.finish());
        let (is_known, was_random) = (self.fault.is_some(), self.is_random);
        self.is_random |= first != answer();
        if self.stories.len() < Self::STORIES
            && let Some((fault, _)) = faults(&first).into_iter().next()
        {
            self.fault.get_or_insert(fault);
            self.stories.extend(Some(story(&first)).filter(|stories| !stories.is_empty()));
        }
        if self.fault.is_some() != is_known || self.is_random != was_random {
            self.state = Case::of_this_thread().text();
        }
    }
}

/// A sentence in at most `rows` rows. A longer one loses the words in its middle.
pub(crate) fn shortened(text: &str, rows: usize) -> String {
    let letters: Vec<char> = text.chars().map(|letter| if letter == '\n' { ' ' } else { letter }).collect();
    let half = rows * COLUMNS / 2 - 2;
    if letters.len() < rows * COLUMNS {
        return letters.into_iter().collect();
    }
    let [first, last] = [&letters[..half], &letters[letters.len() - half..]].map(String::from_iter);
    let first = first.rsplit_once(' ').map_or(first.as_str(), |(words, _)| words);
    format!("{first} … {}", last.split_once(' ').map_or(last.as_str(), |(_, words)| words))
}

/// The columns of a screen.
pub(crate) const COLUMNS: usize = 120;
