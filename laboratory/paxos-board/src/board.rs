//! A board: a cluster to which a student applies one command after the other.

use crate::{Guide, Timing, View};

/// A cluster that runs one of the protocols that the page can show, or a node and its disk. Each command changes it, as
/// in `cargo paxos run`.
pub trait Board: Send {
    /// Applies one command of the script language, such as `deliver n1 n2 Prepare`.
    ///
    /// # Errors
    ///
    /// If the command is not valid, or is not possible now. The board does not change.
    fn apply(&mut self, command: &str) -> Result<(), String>;

    /// What the page shows.
    fn view(&self) -> View;

    /// What the page shows while the clock runs. It has only the end of the run, so it stays small in a long one.
    fn glance(&self) -> View {
        self.view()
    }

    /// The command that the clock appends next with these settings, and its time. The messages in `held` do not arrive.
    /// `None` if nothing is under way, or if this board has no clock.
    fn due(&self, _timing: Timing, _held: &[String]) -> Option<(u32, String)> {
        None
    }

    /// The effects of the last command, as `cargo paxos run` prints them.
    fn effects(&self) -> &[String];

    /// A command that needs no decision of a student: a disk syncs, or a message arrives. The messages in `held` do not
    /// arrive. `None` if nothing more happens on its own.
    fn pending(&self, held: &[String]) -> Option<String>;

    /// The next step, and a hint. `upcoming` is the next command of this run. `None` at its end: then the board
    /// suggests a step.
    fn guide(&self, upcoming: Option<&str>, held: &[String]) -> Guide;

    /// A copy in the same state.
    fn copy(&self) -> Box<dyn Board>;
}

impl Clone for Box<dyn Board> {
    fn clone(&self) -> Self {
        self.copy()
    }
}
