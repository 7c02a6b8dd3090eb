//! Wraps the simulator for use by a board. The [`Cluster`] trait erases the type of the processes, so that the rest of
//! the board isn't compiled again for every protocol and mutant (a protocol with a deliberate bug).

use paxos_check::Checkable;
use paxos_judge::Explanation;
use paxos_messages::{Ballot, Fact, Memory, Phase};
use paxos_process::{NodeId, Outgoing};
use paxos_sim::{Choice, Happening, History, Invariant, Packet, Script, Scriptable, Setting, World};

use crate::{
    Reply,
    observer::{MessageTracker, Observer},
};

/// A process that the page can show. It must be [`Checkable`] because the page, like the model checker, uses several
/// threads.
pub trait Playable: Scriptable + Checkable + 'static {}
impl<P: Scriptable + Checkable + 'static> Playable for P {}

/// Records what a key-value store's clients observe. Their history reveals some bugs that don't violate any of the
/// cluster's invariants.
pub trait Clients<P: Playable>: Send {
    /// Called for every event in the cluster.
    fn observe(&mut self, happening: &Happening<'_, P>);

    /// Explains a response that no single, unreplicated store could have given, if there is one.
    fn linearizability_violation(&self) -> Option<Explanation>;

    /// Returns a copy with the same history.
    fn clone_box(&self) -> Box<dyn Clients<P>>;
}

impl<P: Playable> Clone for Box<dyn Clients<P>> {
    fn clone(&self) -> Self {
        self.clone_box()
    }
}

/// A simulated cluster (a [`World`]) that chooses values of type `V`. Its messages and timers are exposed as strings.
pub(crate) trait Cluster<V>: Send {
    /// Runs `script` and reports its events to `observer`. Returns the script annotated with its effects, and those of
    /// `invariants` that are violated.
    fn replay(
        &mut self,
        script: &Script,
        invariants: &[Invariant],
        observer: &mut Observer<V>,
    ) -> Result<(String, Vec<Invariant>), String>;

    fn setting(&self) -> &Setting;

    fn history(&self) -> &History<V>;

    /// Whether no client has requested a value yet.
    fn has_no_requests(&self) -> bool;

    /// Returns the reason why `choice` is impossible, or `None` if it is possible.
    fn obstacle(&self, choice: &UntypedChoice) -> Option<String>;

    /// Returns the messages in flight, each with its protocol phase.
    fn network(&self) -> Vec<(Packet<String>, Phase)>;

    fn is_up(&self, id: NodeId) -> bool;

    /// Returns the number of records that the node hasn't synced yet.
    fn unsynced_count(&self, id: NodeId) -> usize;

    /// Returns the names of the node's running timers.
    fn timers(&self, id: NodeId) -> Vec<String>;

    /// Returns the messages that the node will send once its disk has synced.
    fn awaiting_sync(&self, id: NodeId) -> Vec<Outgoing<String>>;

    /// Returns the ballot in which the node believes that it is the leader.
    fn leader_ballot(&self, id: NodeId) -> Option<Ballot>;

    /// Returns the promises and votes that the node currently holds.
    fn memory(&self, id: NodeId) -> Memory<V>;

    /// Returns the promises and votes that would survive if the node crashed now.
    fn memory_after_crash(&self, id: NodeId) -> Memory<V>;

    /// Returns the application's text on the node, or `None` if the nodes don't execute commands themselves.
    fn application_text(&self, id: NodeId) -> Option<String>;

    fn has_clients(&self) -> bool;

    fn linearizability_violation(&self) -> Option<Explanation>;

    /// Renders the run as a space-time diagram in SVG, marked with the names of the `violated` invariants.
    fn diagram(&self, violated: &[&str]) -> String;

    fn diagram_height(&self) -> usize;

    fn clone_box(&self) -> Box<dyn Cluster<V>>;
}

impl<V> Clone for Box<dyn Cluster<V>> {
    fn clone(&self) -> Self {
        self.clone_box()
    }
}

/// A [`Choice`] that doesn't depend on the protocol's types. A timer is identified by its index in [`Cluster::timers`],
/// and requests can't be expressed.
pub(crate) type UntypedChoice = Choice<usize, std::convert::Infallible>;

/// The implementation of [`Cluster`] for processes of type `P`.
#[derive(Clone)]
pub(crate) struct TypedCluster<P: Playable> {
    pub(crate) world: World<P>,
    /// Returns the ballot in which a process believes that it is the leader.
    pub(crate) leader_ballot: fn(&P) -> Option<Ballot>,
    /// The history of the store's clients, or `None` if this cluster has no such clients.
    pub(crate) clients: Option<Box<dyn Clients<P>>>,
    pub(crate) execution_hooks: Option<ExecutionHooks<P>>,
    pub(crate) message_tracker: MessageTracker<P::Message>,
}

/// Functions that give the board access to the application state of nodes that execute commands themselves.
#[derive(Clone)]
pub struct ExecutionHooks<P: Playable> {
    /// Returns the application's text on a node.
    pub text: fn(&P) -> String,
    /// Converts a node's output into a response to a client, if it is one.
    pub reply: fn(&P::Output) -> Option<Reply>,
}

impl<P: Playable> Cluster<P::Decree> for TypedCluster<P> {
    fn replay(
        &mut self,
        script: &Script,
        invariants: &[Invariant],
        observer: &mut Observer<P::Decree>,
    ) -> Result<(String, Vec<Invariant>), String> {
        let tracker = &mut self.message_tracker;
        let clients = &mut self.clients;
        let world_before = &self.world;

        let mut on_event = |happening: Happening<'_, P>| {
            // If a node crashes without losing any records, the votes in those records count even though it never sent
            // them.
            if let Happening::Crashed(node, lost_records) = happening
                && lost_records == 0
            {
                let process = world_before.process(node);
                let unsent_facts = world_before.waiting(node).filter_map(|outgoing| process.said(&outgoing.message));
                let split_fact = |fact| if let Fact::All(parts) = fact { parts } else { vec![fact] };
                for fact in unsent_facts.flat_map(split_fact) {
                    observer.observe::<P>(Happening::Fact(node, &fact), tracker);
                }
            }

            // In a single-decree protocol, track which promises and votes have reached each proposer.
            if let Happening::Delivered(Packet { from, to, message }) = happening
                && !observer.kind.has_slots()
                && let Some(fact) = world_before.process(*from).said(message)
            {
                observer.proposers.on_reply(*from, *to, &fact);
            }

            observer.observe(happening, tracker);

            // Pass on the responses of nodes that execute commands themselves.
            if let Happening::Told(node, output) = happening
                && let Some(hooks) = &self.execution_hooks
                && let Some(narrator) = &mut observer.narrator
                && let Some(reply) = (hooks.reply)(output)
            {
                narrator.on_reply(node, reply);
            }

            if let Some(clients) = clients {
                clients.observe(&happening);
            }
        };

        let replayed = script.replay_judged(self.world.clone(), invariants, &mut on_event);
        let replayed = replayed.map_err(|error| error.what)?;

        self.world = replayed.world;
        let violated = replayed.violated.iter().map(|(invariant, _)| *invariant).collect();
        Ok((replayed.text, violated))
    }

    fn setting(&self) -> &Setting {
        self.world.setting()
    }

    fn history(&self) -> &History<P::Decree> {
        self.world.history()
    }

    fn has_no_requests(&self) -> bool {
        // `wanted` lists the requested values, plus the `implicit_values`, which need no request, such as a no-op.
        self.world.history().wanted().len() == P::implicit_values().len()
    }

    fn obstacle(&self, choice: &UntypedChoice) -> Option<String> {
        let typed_choice = match *choice {
            Choice::Deliver(index) => Choice::Deliver(index),
            Choice::Duplicate(index) => Choice::Duplicate(index),
            Choice::Drop(index) => Choice::Drop(index),
            Choice::Sync(id) => Choice::Sync(id),
            Choice::Crash(id) => Choice::Crash(id),
            Choice::CrashKeeping(id, kept_records) => Choice::CrashKeeping(id, kept_records),
            Choice::Restart(id) => Choice::Restart(id),
            Choice::Lose(id) => Choice::Lose(id),
            Choice::Cut(from, to) => Choice::Cut(from, to),
            Choice::Heal(from, to) => Choice::Heal(from, to),
            Choice::Copy(id) => Choice::Copy(id),
            Choice::Restore(id) => Choice::Restore(id),
            Choice::Checkpoint(id) => Choice::Checkpoint(id),
            Choice::BeginSync(id) => Choice::BeginSync(id),
            Choice::Fire(id, timer_index) => Choice::Fire(id, self.world.timers(id)[timer_index]),
            Choice::Request(_, never) | Choice::Hold(_, never) => match never {},
        };
        self.world.obstacle(&typed_choice)
    }

    fn network(&self) -> Vec<(Packet<String>, Phase)> {
        let stringify = |Packet { from, to, message }: &Packet<P::Message>| {
            (Packet { from: *from, to: *to, message: message.to_string() }, P::phase(message))
        };
        self.world.network().iter().map(stringify).collect()
    }

    fn is_up(&self, id: NodeId) -> bool {
        self.world.is_up(id)
    }

    fn unsynced_count(&self, id: NodeId) -> usize {
        self.world.unsynced(id)
    }

    fn timers(&self, id: NodeId) -> Vec<String> {
        self.world.timers(id).iter().map(ToString::to_string).collect()
    }

    fn awaiting_sync(&self, id: NodeId) -> Vec<Outgoing<String>> {
        self.world
            .waiting(id)
            .map(|outgoing| Outgoing { to: outgoing.to, message: outgoing.message.to_string() })
            .collect()
    }

    fn leader_ballot(&self, id: NodeId) -> Option<Ballot> {
        (self.leader_ballot)(self.world.process(id))
    }

    fn memory(&self, id: NodeId) -> Memory<P::Decree> {
        self.world.process(id).memory()
    }

    fn memory_after_crash(&self, id: NodeId) -> Memory<P::Decree> {
        let mut crashed = self.world.clone();
        crashed.apply(&Choice::Crash(id), &mut ());
        crashed.process(id).memory()
    }

    fn application_text(&self, id: NodeId) -> Option<String> {
        let hooks = self.execution_hooks.as_ref()?;
        Some((hooks.text)(self.world.process(id)))
    }

    fn has_clients(&self) -> bool {
        self.clients.is_some()
    }

    fn linearizability_violation(&self) -> Option<Explanation> {
        self.clients.as_ref()?.linearizability_violation()
    }

    fn diagram(&self, violated: &[&str]) -> String {
        let mut diagram = self.message_tracker.diagram.clone();
        for name in violated {
            diagram.violates(name);
        }
        diagram.finish()
    }

    fn diagram_height(&self) -> usize {
        self.message_tracker.diagram.height()
    }

    fn clone_box(&self) -> Box<dyn Cluster<P::Decree>> {
        Box::new(self.clone())
    }
}
