//! The [`Board`] trait, through which the page applies commands to a simulation and reads its state.

use crate::{Guide, Timing, View};

/// A simulation that a student controls one script command at a time, as in `cargo paxos run`. It is either a cluster
/// running a protocol, or a single node with its disk.
pub trait Board: Send {
    /// Applies one script command, such as `deliver n1 n2 Prepare`.
    ///
    /// # Errors
    ///
    /// If the command is invalid or isn't possible in the current state. The board is then unchanged.
    fn apply(&mut self, command: &str) -> Result<(), String>;

    /// Returns everything that the page shows.
    fn view(&self) -> View;

    /// Returns a reduced view for use while the clock is running. It covers only the end of the run, so it stays small
    /// however long the run gets.
    fn glance(&self) -> View {
        self.view()
    }

    /// Returns the time and text of the command that the clock would append next with the given timing. Messages that
    /// the student is holding back (`held`) aren't delivered.
    ///
    /// Returns `None` if nothing is scheduled, or if this board has no clock.
    fn next_due(&self, _timing: Timing, _held: &[String]) -> Option<(u32, String)> {
        None
    }

    /// Returns the effects of the last command, as `cargo paxos run` prints them.
    fn effects(&self) -> &[String];

    /// Returns a command that needs no decision from the student: a disk sync, or the delivery of a message that isn't
    /// in `held`. Returns `None` if nothing more will happen on its own.
    fn next_pending(&self, held: &[String]) -> Option<String>;

    /// Returns the next step and a hint. `upcoming` is the script's next command. At the end of the script it is
    /// `None`, and the board suggests a step of its own.
    fn guide(&self, upcoming: Option<&str>, held: &[String]) -> Guide;

    /// Returns an independent copy of this board.
    fn clone_box(&self) -> Box<dyn Board>;
}

impl Clone for Box<dyn Board> {
    fn clone(&self) -> Self {
        self.clone_box()
    }
}
