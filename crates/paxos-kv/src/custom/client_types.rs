//! Compares a client's types with a node's, so that the client never sends a request that the node would misread, or
//! whose response it would misread itself.

use alloc::{format, string::String};

use super::{
    StateMachine,
    encoding::strip_name_hash,
    erased::AnyMachine,
    layout::Layout,
    program::{Program, Types},
};
use crate::{Ask, Command, Operation, Query};

/// The differences between the types of a client and those of one node.
#[derive(Default)]
pub(crate) struct TypeConflicts {
    commands: Option<Conflict>,
    queries: Option<Conflict>,
    answers: Option<Conflict>,
}

/// A type that the client and the node define differently.
struct Conflict {
    difference: String,
    client_layout: Layout,
    node_layout: Layout,
}

impl TypeConflicts {
    /// Compares the types of `M` with those in a node's program.
    pub(crate) fn between<M: StateMachine>(program: &Program) -> Self {
        // Each version extends the previous one, so if the node lacks the client's version, the nearest one will do.
        let nearest_version =
            program.types.range(..=M::VERSION).next_back().or_else(|| program.types.first_key_value());
        let Some((_, node_types)) = nearest_version else { return Self::default() };
        let Types { commands, queries, answers, .. } = M::default().types();

        Self {
            commands: Conflict::between(commands, &node_types.commands),
            queries: Conflict::between(queries, &node_types.queries),
            answers: Conflict::between(answers, &node_types.answers),
        }
    }

    /// Describes the difference that would change the meaning of `request` or its response, if any. Other requests are
    /// allowed, so that two builds of a version that isn't in effect yet can still use the earlier commands.
    pub(crate) fn affecting(&self, request: &Ask) -> Option<String> {
        if let Some(conflict) = &self.answers {
            return Some(format!("the answers differ: {}", conflict.difference));
        }

        let (kind, conflict, bytes) = match request {
            Ask::Execute(Command::Do { operation: Operation::Custom { command }, .. }) => {
                ("commands", self.commands.as_ref()?, command)
            }
            Ask::Read(Query::Custom { query }) | Ask::ReadStale(Query::Custom { query }) => {
                ("queries", self.queries.as_ref()?, query)
            }
            _ => return None,
        };

        if conflict.client_layout.decodes_same_as(&conflict.node_layout, strip_name_hash(bytes.as_slice())) {
            None
        } else {
            Some(format!("the {kind} differ: {}", conflict.difference))
        }
    }
}

impl Conflict {
    fn between(client_layout: Layout, node_layout: &Layout) -> Option<Self> {
        let forbid_removal = false; // either side may be the one with the extra variants
        let difference = node_layout.first_conflict(&client_layout, forbid_removal)?;
        Some(Self { difference, client_layout, node_layout: node_layout.clone() })
    }
}
