//! Keeps a client from sending a request to a node that defines the state machine's types differently.
//!
//! A node can change its program only by restarting, which closes its connections. The client therefore fetches the
//! node's [`Program`] once per connection, and requests carry nothing extra.

use std::{
    any::TypeId,
    collections::BTreeMap,
    format,
    string::String,
    sync::{Arc, Mutex, MutexGuard},
};

use paxos_codec::decode;
use paxos_process::NodeId;

use super::{link::Link, survey::NodeConnection};
use crate::{Ask, Failure, Found, Program, Reply, StateMachine, custom::TypeConflicts};

/// Identifies the state machine whose types a request was encoded with.
#[derive(Clone, Copy)]
pub(super) struct ClientTypes {
    id: TypeId,
    name: &'static str,
    compare: fn(&Program) -> TypeConflicts,
}

/// The latest comparison of each state machine with each node.
#[derive(Default)]
pub(super) struct TypeChecks(Mutex<BTreeMap<(NodeId, TypeId), Comparison>>);

struct Comparison {
    /// The connection on which the node reported its program, or `None` for the node in this process.
    connection: Option<NodeConnection>,
    conflicts: Arc<TypeConflicts>,
}

impl ClientTypes {
    pub(super) fn of<M: StateMachine>() -> Self {
        Self { id: TypeId::of::<M>(), name: M::NAME, compare: TypeConflicts::between::<M> }
    }

    /// Returns the request for a node's program.
    pub(super) fn program_request(self) -> Ask {
        Program::request(self.name)
    }

    /// Explains why a request wasn't sent to a node, given the difference between the types.
    pub(super) fn explain(self, difference: &str) -> String {
        format!(
            "the node and this client have different types for {}, and {difference}\n\
             help: build the client with the same types as the nodes",
            self.name
        )
    }
}

impl TypeChecks {
    /// Returns the result of the comparison that was made on `link`, if any.
    pub(super) fn find(&self, node: NodeId, link: &Link, types: ClientTypes) -> Option<Arc<TypeConflicts>> {
        let comparisons = self.lock();
        let comparison = comparisons.get(&(node, types.id))?;
        let is_current = match (&comparison.connection, link.connection()) {
            (Some(compared), Some(current)) => compared.is_same(current),
            (compared, current) => compared.is_none() && current.is_none(),
        };
        is_current.then(|| Arc::clone(&comparison.conflicts))
    }

    /// Compares `types` with the program in `reply`, and remembers the result. Fails with the reason if the reply is
    /// unusable.
    pub(super) fn compare(
        &self,
        node: NodeId,
        link: &Link,
        types: ClientTypes,
        reply: Reply,
    ) -> Result<Arc<TypeConflicts>, String> {
        if let Some(conflicts) = self.find(node, link, types) {
            return Ok(conflicts); // another caller was faster
        }

        let program = match reply {
            Reply::Found(Found::Value(Some(bytes))) => decode::<Option<Program>>(bytes.as_slice())
                .map_err(|error| format!("cannot read the description of its types: {error}"))?,
            // The node doesn't describe its types, or it runs another state machine and will reject the request itself.
            Reply::Failed(Failure::Unreadable) | Reply::Found(Found::Value(None)) => None,
            Reply::Failed(failure) => return Err(format!("{failure}")),
            _ => return Err("the response does not match the request".into()),
        };

        let conflicts = Arc::new(program.as_ref().map(types.compare).unwrap_or_default());
        let comparison = Comparison { connection: link.connection().cloned(), conflicts: Arc::clone(&conflicts) };
        self.lock().insert((node, types.id), comparison);
        Ok(conflicts)
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<(NodeId, TypeId), Comparison>> {
        self.0.lock().expect("the lock is never poisoned")
    }
}
