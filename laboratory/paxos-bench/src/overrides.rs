//! Defines [`Question`], which results keep with their points. `question.rs` applies it to a scenario.

/// A user's overrides to a scenario.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Question {
    /// The key and the values of each overridden setting.
    pub(crate) changes: Vec<(String, Vec<String>)>,
    /// The file name and contents of a fault schedule.
    pub(crate) schedule: Option<(String, String)>,
}
