//! Plays every sequence of moves in one of the essay's games and stores the results as a graph, so that the interactive
//! page only has to look them up. Sequences that lead to the same state share it. A [`Run`] is one path through the
//! graph.

use std::{collections::HashMap, fmt::Debug, hash::Hash, rc::Rc};

use super::{picture::Drawing, strings::StringTable};

/// The state of a game that the reader plays or watches, between two moves.
pub(super) trait Game: Clone {
    type Move: Copy + PartialEq + Debug;
    /// Identifies a state. States with equal keys must look the same and behave the same from then on.
    type Key: Eq + Hash;

    fn key(&self) -> Self::Key;

    /// Returns the moves that the reader can make now. There are none once the game is over.
    fn available_moves(&self) -> Vec<Self::Move>;

    /// Makes a move, and returns how it is shown to the reader.
    fn make_move(&mut self, next_move: Self::Move, strings: &StringTable) -> Step;

    /// Returns whether the reader has won or lost, or is still playing.
    fn verdict(&self, strings: &StringTable) -> Verdict;

    /// Draws the current state, which appears below the moves made so far.
    fn draw_state(&self, strings: &StringTable) -> Drawing;

    /// Describes the current state for readers who can't see the picture.
    fn describe_state(&self, strings: &StringTable) -> String;
}

/// How one move is shown to the reader.
pub(super) struct Step {
    pub(super) button_label: String,
    /// The sentences that describe what happened.
    pub(super) narration: String,
    /// The move's slice of the sequence diagram.
    pub(super) band: Drawing,
    /// The `data-target` attribute of the shape that the reader can click to make this move, or empty if there is none.
    pub(super) click_target: String,
}

/// The status of a game.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Verdict {
    InProgress,
    /// The reader has completed the task, and is shown this message.
    Won(String),
    /// No moves are left, and this message says why the task is still open.
    Lost(String),
}

/// A rendered state of a game, with all the states that can follow it.
pub(super) struct State {
    pub(super) drawing: Drawing,
    pub(super) description: String,
    pub(super) verdict: Verdict,
    /// Each available move, and the state that it leads to.
    pub(super) transitions: Vec<(Step, Rc<Self>)>,
    /// The smallest number of moves needed to win from here, or `None` if winning is impossible.
    pub(super) moves_to_win: Option<usize>,
}

impl State {
    fn new(game: &impl Game, verdict: Verdict, transitions: Vec<(Step, Rc<Self>)>, strings: &StringTable) -> Rc<Self> {
        let moves_to_win_after_best_move = transitions.iter().filter_map(|(_, state)| state.moves_to_win).min();
        let moves_to_win = if matches!(verdict, Verdict::Won(_)) {
            Some(0)
        } else {
            moves_to_win_after_best_move.map(|moves| moves + 1)
        };

        Rc::new(Self {
            drawing: game.draw_state(strings),
            description: game.describe_state(strings),
            verdict,
            transitions,
            moves_to_win,
        })
    }

    /// Returns the index in `transitions` of the first move of a shortest solution.
    pub(super) fn best_move(&self) -> Option<usize> {
        let remaining_moves = self.moves_to_win?.checked_sub(1)?;
        self.transitions.iter().position(|(_, state)| state.moves_to_win == Some(remaining_moves))
    }
}

/// The content of one picture in the essay: an initial state, and one path through the states that follow it.
pub(super) struct Run {
    pub(super) start: Rc<State>,
    /// The moves that the static picture shows, each as an index into [`State::transitions`]. The page's "Show me"
    /// button also prefers these moves.
    pub(super) path: Vec<usize>,
    /// The number of moves in `path` that have already been made when the reader takes over.
    pub(super) setup_len: usize,
    /// The move to highlight, counting from 1, or `Some(0)` for a script without one. If no move is highlighted, the
    /// page keeps the last one in view.
    pub(super) decisive_move: Option<usize>,
}

impl Run {
    /// Builds a task, in which the reader plays freely after `setup_moves`. The static picture continues with
    /// `example_moves`, and then takes the shortest way to a win.
    pub(super) fn task<G: Game>(
        game: &G,
        setup_moves: &[G::Move],
        example_moves: &[G::Move],
        strings: &StringTable,
    ) -> Self {
        let explore_all_moves = |game: &G| explore(game, &mut HashMap::new(), 0, strings);
        let start = build_chain(game, setup_moves, strings, &explore_all_moves);

        // Each state in the setup has only one transition, so its index is 0.
        let setup_len = setup_moves.len();
        let mut run = Self { start, path: vec![0; setup_len], setup_len, decisive_move: None };
        let mut game = game.clone();
        for setup_move in setup_moves {
            game.make_move(*setup_move, strings);
        }

        for next_move in example_moves {
            let index = game.available_moves().iter().position(|candidate| candidate == next_move);
            run.path.push(index.unwrap_or_else(|| panic!("{next_move:?} of {example_moves:?} is not a possible move")));
            game.make_move(*next_move, strings);
        }

        while let Some(best_move) = run.final_state().best_move() {
            run.path.push(best_move);
        }
        run
    }

    /// Builds a run that the reader only watches. Its moves don't have to be among the game's available moves.
    pub(super) fn script<G: Game>(game: &G, moves: &[G::Move], decisive_move: usize, strings: &StringTable) -> Self {
        let build_final_state = |game: &G| State::new(game, Verdict::InProgress, Vec::new(), strings);
        let start = build_chain(game, moves, strings, &build_final_state);
        Self { start, path: vec![0; moves.len()], setup_len: 0, decisive_move: Some(decisive_move) }
    }

    /// Builds a picture that has no moves.
    pub(super) fn still(drawing: Drawing, description: String) -> Self {
        let start =
            State { drawing, description, verdict: Verdict::InProgress, transitions: Vec::new(), moves_to_win: None };
        Self { start: Rc::new(start), path: Vec::new(), setup_len: 0, decisive_move: None }
    }

    /// Returns the moves along `path`, each with the state that it leads to.
    pub(super) fn steps(&self) -> Vec<&(Step, Rc<State>)> {
        let mut steps = Vec::new();
        let mut state = &self.start;
        for index in &self.path {
            let transition @ (_, successor) = &state.transitions[*index];
            steps.push(transition);
            state = successor;
        }
        steps
    }

    pub(super) fn final_state(&self) -> &State {
        self.steps().last().map_or(&self.start, |(_, state)| state)
    }
}

/// Builds a chain of states along `moves`, and returns the first. `build_last` builds the state after the final move.
fn build_chain<G: Game>(
    game: &G,
    moves: &[G::Move],
    strings: &StringTable,
    build_last: &dyn Fn(&G) -> Rc<State>,
) -> Rc<State> {
    let Some((first_move, later_moves)) = moves.split_first() else { return build_last(game) };

    let mut successor = game.clone();
    let step = successor.make_move(*first_move, strings);
    let next_state = build_chain(&successor, later_moves, strings, build_last);
    State::new(game, Verdict::InProgress, vec![(step, next_state)], strings)
}

/// Builds the state for `game` and, recursively, every state reachable from it. `cache` holds those built so far.
fn explore<G: Game>(
    game: &G,
    cache: &mut HashMap<G::Key, Rc<State>>,
    depth: usize,
    strings: &StringTable,
) -> Rc<State> {
    assert!(depth <= MAX_MOVES, "a task exceeds the maximum number of moves");
    if let Some(state) = cache.get(&game.key()) {
        return Rc::clone(state);
    }

    let mut transitions = Vec::new();
    for next_move in game.available_moves() {
        let mut successor = game.clone();
        let step = successor.make_move(next_move, strings);
        transitions.push((step, explore(&successor, cache, depth + 1, strings)));
    }

    let state = State::new(game, game.verdict(strings), transitions, strings);
    cache.insert(game.key(), Rc::clone(&state));
    state
}

/// The limit on the length of a game, which stops the search if a game never ends.
const MAX_MOVES: usize = 16;
