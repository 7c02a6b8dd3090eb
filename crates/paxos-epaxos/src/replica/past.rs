//! What a replica and its messages prove about the disk of a node: see [`Past`].
//!
//! An owner records each command before another node receives it. If an owner with an old copy of its data used a
//! number again, it could take the result of the earlier command for that of its new one. So a node stops when it meets
//! a command of its own that it has not recorded.
//!
//! A number alone, as in a heartbeat, proves nothing: a recovery can name the next number of an owner before the owner
//! has used it. The owner skips such a number, and later learns whether it belongs to a command or to a no-op.

use paxos_messages::CommandId;
use paxos_process::{MissingPast, NodeId, Past};

use crate::{Command, Content, Deps, Message, Replica, Report};

impl<C: Command> Replica<C> {
    pub(crate) fn past_of(&self, node: NodeId) -> Past {
        let proposed = Past::proposed(self.keys.seen.of(node));
        if node != self.id {
            return proposed;
        }
        let answered = self.instances.known.iter().map(|id| id.number).max().unwrap_or(0);
        proposed.merge(Past::answered(answered)).merge(committed(&self.instances.committed))
    }

    /// A command of this node that `message` shows, but that this node has not recorded.
    pub(crate) fn missing_in(&self, message: &Message<C>) -> Option<MissingPast> {
        match message {
            Message::PreAccept { id, command, deps }
            | Message::Validate { id, command, deps, .. }
            | Message::RecoverOk { id, report: Report::Matching(command, deps), .. } => {
                self.missing_command(*id, command, deps)
            }
            Message::Accept { id, content, .. } | Message::Commit { id, content } => self.missing_content(*id, content),
            Message::RecoverOk { id, report: Report::Voted(vote), .. } => self.missing_content(*id, &vote.value),
            Message::Commits { contents } => {
                contents.iter().find_map(|(id, content)| self.missing_content(*id, content))
            }
            Message::PreAcceptOk { deps, .. } => self.missing_among(deps),
            Message::Page(page) => {
                let numbers = page.keys.iter().map(|(_, cell)| &cell.numbers).chain(page.end.iter().map(|end| &end.1));
                numbers.flat_map(|numbers| numbers.seen.both()).find_map(|deps| self.missing_among(deps))
            }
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

    fn missing_content(&self, id: CommandId, content: &Content<C>) -> Option<MissingPast> {
        let Content::Command(command, deps) = content else { return None };
        self.missing_command(id, command, deps)
    }

    fn missing_command(&self, id: CommandId, command: &C, deps: &Deps) -> Option<MissingPast> {
        let recorded = || self.instances.open.get(&id)?.first.as_ref().map(|(command, _)| command);
        if id.owner == self.id && !self.is_committed(id) && recorded() != Some(command) {
            return Some(MissingPast::command(id.number));
        }
        self.missing_among(deps)
    }

    /// The highest dependency of each owner is a command that some node has seen.
    fn missing_among(&self, deps: &Deps) -> Option<MissingPast> {
        let number = deps.of(self.id);
        (self.keys.seen.of(self.id) < number).then(|| MissingPast::command(number))
    }
}

impl<C: Command> Message<C> {
    pub(crate) fn past(&self) -> Past {
        match self {
            Self::PreAccept { id, .. } => Past::proposed(id.number),
            Self::PreAcceptOk { id, .. }
            | Self::AcceptOk { id, .. }
            | Self::RecoverOk { id, .. }
            | Self::ValidateOk { id, .. } => Past::answered(id.number),
            Self::Heartbeat { committed: commands, .. } => committed(commands),
            // These messages do not always wait for the disk, or add nothing to a heartbeat.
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

fn committed(commands: &Deps) -> Past {
    Past::committed(commands.iter().fold(0, |count, last| last.number.saturating_add(count)))
}
