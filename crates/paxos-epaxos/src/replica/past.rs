//! Detects that a node was started from an outdated copy of its data. A [`Past`] summarises what a node has stored, and
//! a [`MissingPast`] is something that the node must once have stored but no longer has.
//!
//! A command's *owner*, the node that proposed it, records the command before sending it to another node. If an owner
//! with outdated data reused a command number, it could mistake the earlier command's result for that of its new
//! command. A node therefore stops as soon as it encounters a command of its own that isn't in its records.
//!
//! A bare command number, such as one in a heartbeat, proves nothing, because recovery can refer to an owner's next
//! number before the owner has used it. The owner skips that number, and learns later whether it holds a command or a
//! no-op.

use paxos_messages::CommandId;
use paxos_process::{MissingPast, NodeId, Past};

use crate::{Command, Content, Deps, Message, Replica, Report};

impl<C: Command> Replica<C> {
    /// Returns what this node knows `node` to have stored. For a peer, that is only the highest of the peer's
    /// commands that this node has seen.
    pub(crate) fn summary_of(&self, node: NodeId) -> Past {
        let proposed = Past::proposed(self.keys.highest_seen.of(node));
        if node != self.id {
            return proposed;
        }

        // This node may have replied to a request about any command that it knows of.
        let highest_number = self.instances.highest_known.iter().map(|id| id.number).max().unwrap_or(0);
        proposed.merge(Past::answered(highest_number)).merge(committed_past(&self.instances.committed_prefix))
    }

    /// Checks whether `message` reveals a command of this node that is missing from its records.
    pub(crate) fn missing_past_in_message(&self, message: &Message<C>) -> Option<MissingPast> {
        match message {
            Message::PreAccept { id, command, deps }
            | Message::Validate { id, command, deps, .. }
            | Message::RecoverOk { id, report: Report::Matching(command, deps), .. } => {
                self.missing_past_in_command(*id, command, deps)
            }
            Message::Accept { id, content, .. } | Message::Commit { id, content } => {
                self.missing_past_in_content(*id, content)
            }
            Message::RecoverOk { id, report: Report::Voted(vote), .. } => {
                self.missing_past_in_content(*id, &vote.value)
            }
            Message::Commits { contents } => {
                contents.iter().find_map(|(id, content)| self.missing_past_in_content(*id, content))
            }
            Message::PreAcceptOk { deps, .. } => self.missing_past_in_deps(deps),
            Message::Page(page) => {
                let key_counters = page.keys.iter().map(|(_, cell)| &cell.counters);
                let all_counters = key_counters.chain(page.end.iter().map(|(_, global_counters)| global_counters));
                all_counters
                    .flat_map(|counters| counters.seen.reads_and_writes())
                    .find_map(|deps| self.missing_past_in_deps(deps))
            }
            // These messages carry at most bare command numbers.
            Message::RecoverOk { report: Report::Nothing, .. }
            | Message::AcceptOk { .. }
            | Message::Recover { .. }
            | Message::ValidateOk { .. }
            | Message::Waiting { .. }
            | Message::Refused { .. }
            | Message::Heartbeat { .. }
            | Message::Fetch { .. }
            | Message::Gone { .. }
            | Message::FetchPage { .. } => None,
        }
    }

    fn missing_past_in_content(&self, id: CommandId, content: &Content<C>) -> Option<MissingPast> {
        let Content::Command(command, deps) = content else { return None };
        self.missing_past_in_command(id, command, deps)
    }

    /// Checks that this node has recorded `command` if it owns `id` and hasn't committed it, and then checks `deps`.
    fn missing_past_in_command(&self, id: CommandId, command: &C, deps: &Deps) -> Option<MissingPast> {
        let recorded_command = || self.instances.open.get(&id)?.proposal.as_ref().map(|(command, _)| command);
        if id.owner == self.id && !self.is_committed(id) && recorded_command() != Some(command) {
            return Some(MissingPast::command(id.number));
        }
        self.missing_past_in_deps(deps)
    }

    /// Checks this node's entry in `deps`. Unlike a bare number, an owner's highest dependency is always a command that
    /// some node has seen.
    fn missing_past_in_deps(&self, deps: &Deps) -> Option<MissingPast> {
        let number = deps.of(self.id);
        (number > self.keys.highest_seen.of(self.id)).then(|| MissingPast::command(number))
    }
}

impl<C: Command> Message<C> {
    /// Returns what this message proves that its sender has stored.
    pub(crate) fn past(&self) -> Past {
        match self {
            Self::PreAccept { id, .. } => Past::proposed(id.number),
            Self::PreAcceptOk { id, .. }
            | Self::AcceptOk { id, .. }
            | Self::RecoverOk { id, .. }
            | Self::ValidateOk { id, .. } => Past::answered(id.number),
            Self::Heartbeat { committed, .. } => committed_past(committed),
            // These messages either don't always wait for a sync or prove nothing that a heartbeat doesn't.
            Self::Accept { .. }
            | Self::Commit { .. }
            | Self::Recover { .. }
            | Self::Validate { .. }
            | Self::Waiting { .. }
            | Self::Refused { .. }
            | Self::Fetch { .. }
            | Self::Commits { .. }
            | Self::Gone { .. }
            | Self::FetchPage { .. }
            | Self::Page(_) => Past::NONE,
        }
    }
}

/// Returns the past of a node that has committed all of `commands`. Numbers start at 1, so the sum of each owner's
/// highest number is the count of commands.
fn committed_past(commands: &Deps) -> Past {
    Past::committed(commands.iter().fold(0, |count, highest| highest.number.saturating_add(count)))
}
