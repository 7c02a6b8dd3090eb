//! Plays all orders of the moves of a task. Orders that lead to the same state share it.

use std::{collections::HashMap, fmt::Debug, hash::Hash, rc::Rc};

use super::{picture::Shapes, words::Words};

/// A task between two moves.
pub(super) trait Play: Clone {
    type Move: Copy + PartialEq + Debug;
    /// Equal keys have the same picture, and the same future.
    type Key: Eq + Hash;

    fn key(&self) -> Self::Key;

    /// The moves that the reader can make now. There are none at the end of the task.
    fn moves(&self) -> Vec<Self::Move>;

    fn make(&mut self, chosen: Self::Move, words: &Words) -> Step;

    fn verdict(&self, words: &Words) -> Verdict;

    /// The picture below the bands of all moves.
    fn present(&self, words: &Words) -> Shapes;

    /// The present in words, for readers who cannot see it.
    fn about(&self, words: &Words) -> String;
}

/// What the reader sees of a move.
pub(super) struct Step {
    pub(super) button: String,
    pub(super) story: String,
    pub(super) band: Shapes,
    /// The `data-target` of the shape on which a click makes this move.
    pub(super) target: String,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Verdict {
    Open,
    /// The reader has done the task, and gets these words.
    Won(String),
    Lost,
}

/// A state of a task, and all that can follow it.
pub(super) struct State {
    pub(super) present: Shapes,
    pub(super) about: String,
    pub(super) verdict: Verdict,
    pub(super) next: Vec<(Step, Rc<Self>)>,
    /// The fewest further moves that do the task. `None` if no moves do.
    pub(super) distance: Option<usize>,
}

impl State {
    fn new(play: &impl Play, verdict: Verdict, next: Vec<(Step, Rc<Self>)>, words: &Words) -> Rc<Self> {
        let nearest = next.iter().filter_map(|(_, state)| state.distance).min();
        let distance = if matches!(verdict, Verdict::Won(_)) { Some(0) } else { nearest.map(|moves| moves + 1) };
        Rc::new(Self { present: play.present(words), about: play.about(words), verdict, next, distance })
    }

    /// The position of the first move of a shortest solution.
    pub(super) fn best(&self) -> Option<usize> {
        let rest = self.distance?.checked_sub(1)?;
        self.next.iter().position(|(_, state)| state.distance == Some(rest))
    }
}

/// A picture of the essay: a state, and a way from there.
pub(super) struct Run {
    pub(super) start: Rc<State>,
    /// The position of each move of the still picture. "Show me" prefers these moves.
    pub(super) path: Vec<usize>,
    /// How many of them are made before the reader's first move.
    pub(super) given: usize,
    /// The number of the decisive move, from 1. Without one, the last move must be in view.
    pub(super) decisive: Option<usize>,
}

impl Run {
    /// After the moves `given`, the reader is free. `shown` are the next moves of the still picture, and a shortest
    /// solution follows.
    pub(super) fn task<P: Play>(play: &P, given: &[P::Move], shown: &[P::Move], words: &Words) -> Self {
        let start = follow(play, given, words, &|play| explore(play, &mut HashMap::new(), 0, words));
        let mut run = Self { start, path: vec![0; given.len()], given: given.len(), decisive: None };
        let mut play = play.clone();
        given.iter().for_each(|chosen| _ = play.make(*chosen, words));
        for chosen in shown {
            let position = play.moves().iter().position(|it| it == chosen);
            run.path.push(position.unwrap_or_else(|| panic!("{chosen:?} of {shown:?} is not a possible move")));
            play.make(*chosen, words);
        }
        while let Some(best) = run.end().best() {
            run.path.push(best);
        }
        run
    }

    /// Only these moves, which need not be moves of the reader.
    pub(super) fn script<P: Play>(play: &P, moves: &[P::Move], decisive: usize, words: &Words) -> Self {
        let start = follow(play, moves, words, &|play| State::new(play, Verdict::Lost, Vec::new(), words));
        Self { start, path: vec![0; moves.len()], given: 0, decisive: Some(decisive) }
    }

    /// A picture without moves.
    pub(super) fn still(present: Shapes, about: String) -> Self {
        let start = State { present, about, verdict: Verdict::Open, next: Vec::new(), distance: None };
        Self { start: Rc::new(start), path: Vec::new(), given: 0, decisive: None }
    }

    /// The moves of `path`, each with its result.
    pub(super) fn steps(&self) -> Vec<&(Step, Rc<State>)> {
        let (mut state, mut steps) = (&self.start, Vec::new());
        for position in &self.path {
            steps.push(&state.next[*position]);
            state = &state.next[*position].1;
        }
        steps
    }

    pub(super) fn end(&self) -> &State {
        self.steps().last().map_or(&self.start, |(_, state)| state)
    }
}

/// The states along `moves`. `last` makes the state after them.
fn follow<P: Play>(play: &P, moves: &[P::Move], words: &Words, last: &dyn Fn(&P) -> Rc<State>) -> Rc<State> {
    let Some((first, rest)) = moves.split_first() else { return last(play) };
    let mut after = play.clone();
    let step = after.make(*first, words);
    State::new(play, Verdict::Open, vec![(step, follow(&after, rest, words, last))], words)
}

fn explore<P: Play>(play: &P, known: &mut HashMap<P::Key, Rc<State>>, depth: usize, words: &Words) -> Rc<State> {
    assert!(depth <= MOST_MOVES, "a task exceeds the maximum number of moves");
    if let Some(state) = known.get(&play.key()) {
        return Rc::clone(state);
    }
    let mut next = Vec::new();
    for chosen in play.moves() {
        let mut after = play.clone();
        let step = after.make(chosen, words);
        next.push((step, explore(&after, known, depth + 1, words)));
    }
    let state = State::new(play, play.verdict(words), next, words);
    known.insert(play.key(), Rc::clone(&state));
    state
}

const MOST_MOVES: usize = 16;
