//! Records how the search first reached each state: the parent state, and the index of the choice taken there. Each
//! step takes six bytes, and the steps are enough to reconstruct every state.

/// The step that led to each state, indexed by state number. States are numbered in order of discovery.
pub(crate) struct Steps {
    parents: Vec<u32>,
    choice_indices: Vec<u16>,
}

impl Steps {
    /// Starts with a placeholder entry for the initial state, which no step leads to.
    pub(crate) fn new() -> Self {
        Self { parents: vec![0], choice_indices: vec![0] }
    }

    pub(crate) fn len(&self) -> usize {
        self.parents.len()
    }

    pub(crate) fn push(&mut self, parent: usize, choice_index: u16) {
        self.parents.push(u32::try_from(parent).expect("a search stores fewer than 2^32 states"));
        self.choice_indices.push(choice_index);
    }

    /// Returns the parent of `state`, and the index of the choice that led from there to `state`.
    pub(crate) fn step_to(&self, state: usize) -> (usize, u16) {
        (self.parents[state] as usize, self.choice_indices[state])
    }

    pub(crate) fn bytes(&self) -> usize {
        self.parents.len() * (size_of::<u32>() + size_of::<u16>())
    }
}
