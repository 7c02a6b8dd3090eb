//! Turns the data that was fetched from a node into a backup. Every way of taking a backup ends here, so this is where
//! deleted and overwritten values are kept out of it.

use paxos_kv::{Machine, State, Store};

use super::{
    content::{Content, LogView},
    error::BackupError,
    file::Backup,
    summary::Summary,
};
use crate::Protocol;

/// The data that was fetched from a node.
pub(crate) struct Draft {
    pub(crate) summary: Summary,
    pub(super) content: Content,
    pub(super) origin: Origin,
    pub(super) scope: Scope,
}

/// What the user wants a backup to contain.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Only the current state.
    State,
    /// The node's own snapshot and log, which may hold deleted and overwritten values.
    Log,
}

/// Where the content of a draft comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    /// The log that a node stores.
    Log,
    /// A new snapshot of the current state.
    State,
}

impl Draft {
    /// Builds the draft and fills in the rest of `summary`. A complete backup keeps only the chosen entries, whereas an
    /// incomplete one also keeps the unconfirmed entries that follow them.
    pub(super) fn from_log_view(
        mut summary: Summary,
        view: LogView,
        origin: Origin,
        scope: Scope,
    ) -> Result<Self, BackupError> {
        let LogView { mut content, chosen_below, left_out, is_behind, last_ballot } = view;
        if summary.is_complete {
            content.entries.truncate(chosen_below.saturating_sub(content.snapshot_end) as usize);
        } else if content.end() == 0 {
            return Err(BackupError::Empty(summary.node));
        } else {
            summary.left_out = left_out;
            summary.is_behind = is_behind;
            if summary.protocol == Protocol::Raft {
                summary.last_term = last_ballot.map(|ballot| ballot.round);
            } else {
                summary.last_ballot = last_ballot;
            }
        }

        summary.slots = content.end();
        summary.unconfirmed = content.end().saturating_sub(chosen_below);
        Ok(Self { summary, content, origin, scope })
    }

    /// Replaces the log with the state that results from it, unless the user wants the log. `S` must be the node's
    /// state machine.
    pub(crate) fn execute_log<S: State>(&mut self) -> Result<(), BackupError> {
        if self.scope == Scope::State && self.origin == Origin::Log {
            self.content = self.content.executed::<S>(Machine::into_backup_snapshot)?;
            self.origin = Origin::State;
        }
        Ok(())
    }

    /// Builds the backup. Fails if it would contain a log although the user hasn't asked for that.
    pub(crate) fn finish(mut self) -> Result<Backup, BackupError> {
        if self.summary.machine.is_none() {
            self.execute_log::<Store>()?;
        }
        if self.scope == Scope::State && self.origin == Origin::Log {
            return Err(BackupError::NeedsCode(self.summary.machine));
        }

        let mut backup = Backup::new(&self.summary, self.content)?;
        backup.has_log = Some(self.origin == Origin::Log);
        Ok(backup)
    }
}
