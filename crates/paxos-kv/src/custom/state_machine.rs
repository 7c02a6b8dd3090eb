//! The trait that an application implements.

use core::any::type_name;

use paxos_process::Value;
use serde::{Serialize, de::DeserializeOwned};

use super::erased::Upgrade;

/// A state that all nodes of a cluster change in the same way, such as a bank or a queue.
///
/// Every node applies the same commands in the same order, each of them once (Schneider, *Implementing Fault-Tolerant
/// Services Using the State Machine Approach*, 1990). So both methods must be *deterministic*: their results depend
/// only on the state and the argument. They use no clock, no random numbers and no files. If a command needs the time
/// or a random number, the client puts it into the command.
///
/// ```
/// use paxos_kv::StateMachine;
/// use serde::{Deserialize, Serialize};
///
/// /// Counts how often each word was sent.
/// #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
/// struct Words(std::collections::BTreeMap<String, u64>);
///
/// impl StateMachine for Words {
///     const NAME: &'static str = "words/1";
///     type Command = String;
///     type Query = String;
///     type Answer = u64;
///
///     fn apply(&mut self, word: String) -> u64 {
///         let count = self.0.entry(word).or_default();
///         *count += 1;
///         *count
///     }
///
///     fn read(&self, word: String) -> u64 {
///         self.0.get(&word).copied().unwrap_or_default()
///     }
/// }
/// ```
///
/// # Rules
///
/// - A command is in the log. If `apply` panics, every node stops, and again after each restart. So answer with an
///   error instead.
/// - `apply` must be quick, because the node sends no heartbeat and no vote meanwhile. If it takes as long as the
///   election timeout, the other nodes elect another leader.
/// - No type may contain itself, as a tree does. A client could send one that is so deep that the stack of each node
///   overflows. For the same reason, use no collection whose elements take no bytes, such as `Vec<()>`.
/// - The state must be the same after it was saved and restored. So do not skip fields.
/// - A command, a query and an answer have at most 256 KiB each. The nodes keep the answer to a command until the
///   client has received it. If a client has more than 1 MiB of such answers, its next command waits.
/// - The whole state is encoded at once for a snapshot, and the node does nothing else meanwhile. For a large state,
///   implement [`part`](Self::part). Snapshots have at most 1 GiB. The log before a longer one stays on disk.
///
/// # How to change the program later
///
/// The types are stored in the log and in snapshots, in the format of `paxos-codec`. It contains no names of fields.
///
/// - To change the state or the effect of a command, keep the old type, raise [`VERSION`](Self::VERSION) in the new
///   one, and implement [`upgrade`](Self::upgrade). Then update the nodes, one after the other.
/// - Commands, queries and answers can only get new variants, at the end of their enums.
/// - Within one version, a command must always have the same effect and the same answer, also the same text of an
///   error.
pub trait StateMachine: Value + Default + Serialize + DeserializeOwned + Send + Sync + 'static {
    /// The name of this application, such as `bank`. A node refuses data, nodes and requests with another name, so the
    /// name stays the same in all versions.
    const NAME: &'static str;
    /// The version of these types and of `apply`. It takes effect at one slot of the log, when all members have it.
    const VERSION: u32 = 1;
    /// Changes the state.
    type Command: Serialize + DeserializeOwned;
    /// Asks for a part of the state.
    type Query: Serialize + DeserializeOwned;
    /// The answer to both.
    type Answer: Serialize + DeserializeOwned;

    /// Executes a command.
    fn apply(&mut self, command: Self::Command) -> Self::Answer;

    /// Answers a query.
    fn read(&self, query: Self::Query) -> Self::Answer;

    /// Names the type of the previous [`VERSION`](Self::VERSION), and converts its state. A node runs that type until
    /// all members are updated, and needs it for older logs, snapshots and backups.
    ///
    /// ```
    /// # use paxos_kv::{StateMachine, Upgrade};
    /// # #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
    /// # struct OldSum(u64);
    /// # impl StateMachine for OldSum {
    /// #     const NAME: &'static str = "sum";
    /// #     type Command = (); type Query = (); type Answer = ();
    /// #     fn apply(&mut self, _: ()) {}
    /// #     fn read(&self, _: ()) {}
    /// # }
    /// # #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
    /// # struct Sum { total: u64, limit: u64 }
    /// impl StateMachine for Sum {
    ///     const NAME: &'static str = OldSum::NAME;
    ///     const VERSION: u32 = 2;
    ///
    ///     fn upgrade() -> Upgrade<Self> {
    ///         Upgrade::with(|old: OldSum| Self { total: old.0, limit: 1_000 })
    ///     }
    ///     // …
    /// #   type Command = (); type Query = (); type Answer = ();
    /// #   fn apply(&mut self, _: ()) {}
    /// #   fn read(&self, _: ()) {}
    /// }
    /// ```
    #[must_use]
    fn upgrade() -> Upgrade<Self> {
        Upgrade(None)
    }

    /// For a state of more than about 5 MB: returns the part that follows after the part `after`, or the first one. So
    /// a snapshot is written in many steps, and clients do not wait for it. A part has at most a few hundred kilobytes.
    /// It may depend only on the state, because all nodes must write the same parts. Returns `None` after the last
    /// part. The first part also contains all fields that are not divided.
    ///
    /// The node clones the state when it begins. So a large collection must be a [`Map`](crate::Map), whose method of
    /// the same name does the rest:
    ///
    /// ```
    /// # use paxos_kv::{Map, StateMachine};
    /// # use serde::{Deserialize, Serialize};
    /// #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    /// struct Words(Map<String, u64>);
    ///
    /// impl StateMachine for Words {
    /// #   const NAME: &'static str = "words/1";
    /// #   type Command = String;
    /// #   type Query = String;
    /// #   type Answer = u64;
    /// #   fn apply(&mut self, _: String) -> u64 { 0 }
    /// #   fn read(&self, _: String) -> u64 { 0 }
    ///     // …
    ///     fn part(&self, after: Option<&Self>) -> Option<Self> {
    ///         self.0.part(after.map(|after| &after.0), 1_000).map(Self)
    ///     }
    ///
    ///     fn join(&mut self, part: Self) {
    ///         self.0.append(part.0);
    ///     }
    /// }
    /// ```
    fn part(&self, _after: Option<&Self>) -> Option<Self> {
        None
    }

    /// Adds the next part to the parts before it, so that the result is the whole state.
    fn join(&mut self, _part: Self) {
        panic!("{} implements `part`, so it must also implement `join`", type_name::<Self>())
    }
}
