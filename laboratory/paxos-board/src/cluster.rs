//! The simulated cluster of a board. [`Cluster`] hides the type of its processes, so that the rest of the board is not
//! compiled again for each protocol and each mutant.

use paxos_check::Checkable;
use paxos_judge::Explanation;
use paxos_messages::{Ballot, Fact, Memory, Phase};
use paxos_process::{NodeId, Outgoing};
use paxos_sim::{Choice, Happening, History, Invariant, Packet, Script, Scriptable, Setting, World};

use crate::{
    Reply,
    seen::{Messages, Seen},
};

/// A process that the page can show. The page runs in several threads, as the model checker does.
pub trait Shown: Scriptable + Checkable + 'static {}
impl<P: Scriptable + Checkable + 'static> Shown for P {}

/// The clients of a store. Their history shows some mistakes that no invariant of the cluster shows.
pub trait Clients<P: Shown>: Send {
    /// Receives every event of the cluster.
    fn see(&mut self, happening: &Happening<'_, P>);

    /// An answer that no single store could have given, if there is one.
    fn misfit(&self) -> Option<Explanation>;

    /// A copy with the same history.
    fn copy(&self) -> Box<dyn Clients<P>>;
}

impl<P: Shown> Clone for Box<dyn Clients<P>> {
    fn clone(&self) -> Self {
        self.copy()
    }
}

/// A [`World`] that chooses values of the type `V`. Its messages and timers are texts.
pub(crate) trait Cluster<V>: Send {
    /// Replays a script, and reports its events to `seen`. Returns the script with its effects, and the violated
    /// invariants.
    fn replay(
        &mut self,
        script: &Script,
        judged: &[Invariant],
        seen: &mut Seen<V>,
    ) -> Result<(String, Vec<Invariant>), String>;
    fn setting(&self) -> &Setting;
    fn history(&self) -> &History<V>;
    /// Whether no client has asked for a value yet.
    fn is_unused(&self) -> bool;
    /// Why a choice is not possible. A timer is given by its position in [`timers`](Self::timers).
    fn obstacle(&self, choice: &AnyChoice) -> Option<String>;
    fn network(&self) -> Vec<(Packet<String>, Phase)>;
    fn is_up(&self, id: NodeId) -> bool;
    fn unsynced(&self, id: NodeId) -> usize;
    fn timers(&self, id: NodeId) -> Vec<String>;
    fn waiting(&self, id: NodeId) -> Vec<Outgoing<String>>;
    fn leads(&self, id: NodeId) -> Option<Ballot>;
    fn memory(&self, id: NodeId) -> Memory<V>;
    fn memory_after_crash(&self, id: NodeId) -> Memory<V>;
    /// The text of a node that executes the commands itself.
    fn text(&self, id: NodeId) -> Option<String>;
    fn has_clients(&self) -> bool;
    fn misfit(&self) -> Option<Explanation>;
    fn drawing(&self, violated: &[&str]) -> String;
    fn height_of_drawing(&self) -> usize;
    fn copy(&self) -> Box<dyn Cluster<V>>;
}

impl<V> Clone for Box<dyn Cluster<V>> {
    fn clone(&self) -> Self {
        self.copy()
    }
}

/// A choice that is no request.
pub(crate) type AnyChoice = Choice<usize, std::convert::Infallible>;

/// A cluster of processes of the type `P`.
#[derive(Clone)]
pub(crate) struct Nodes<P: Shown> {
    pub(crate) world: World<P>,
    /// The ballot in which a node believes that it leads.
    pub(crate) leads: fn(&P) -> Option<Ballot>,
    /// `None` if no clients use this cluster.
    pub(crate) clients: Option<Box<dyn Clients<P>>>,
    pub(crate) executing: Option<Executing<P>>,
    pub(crate) messages: Messages<P::Message>,
}

/// How the board reads the nodes of a log that execute the commands themselves.
#[derive(Clone)]
pub struct Executing<P: Shown> {
    /// The text of a node.
    pub text: fn(&P) -> String,
    /// Finds the answers to clients among the outputs of a node.
    pub reply: fn(&P::Output) -> Option<Reply>,
}

impl<P: Shown> Cluster<P::Decree> for Nodes<P> {
    fn replay(
        &mut self,
        script: &Script,
        judged: &[Invariant],
        seen: &mut Seen<P::Decree>,
    ) -> Result<(String, Vec<Invariant>), String> {
        let (messages, clients, before) = (&mut self.messages, &mut self.clients, &self.world);
        let mut watch = |happening: Happening<'_, P>| {
            if let Happening::Crashed(node, 0) = happening {
                // All records are on the disk. So the votes in them count, although the node crashes before it sends
                // them.
                let process = before.process(node);
                let facts = before.waiting(node).filter_map(|outgoing| process.said(&outgoing.message));
                let facts = facts.flat_map(|fact| if let Fact::All(facts) = fact { facts } else { vec![fact] });
                facts.for_each(|fact| seen.see::<P>(Happening::Fact(node, &fact), messages));
            }
            if let Happening::Delivered(Packet { from, to, message }) = happening
                && !seen.kind.is_log()
                && let Some(fact) = before.process(*from).said(message)
            {
                seen.attempts.answered(*from, *to, &fact);
            }
            seen.see(happening, messages);
            if let (Happening::Told(node, output), Some(executing), Some(story)) =
                (happening, &self.executing, &mut seen.story)
                && let Some(reply) = (executing.reply)(output)
            {
                story.reply(node, reply);
            }
            if let Some(clients) = clients {
                clients.see(&happening);
            }
        };
        let replayed = script.replay_judged(self.world.clone(), judged, &mut watch);
        let replayed = replayed.map_err(|error| error.what)?;
        self.world = replayed.world;
        Ok((replayed.text, replayed.violated.iter().map(|(invariant, _)| *invariant).collect()))
    }

    fn setting(&self) -> &Setting {
        self.world.setting()
    }

    fn history(&self) -> &History<P::Decree> {
        self.world.history()
    }

    fn is_unused(&self) -> bool {
        self.world.history().wanted().len() == P::unasked().len()
    }

    fn obstacle(&self, choice: &AnyChoice) -> Option<String> {
        self.world.obstacle(&match *choice {
            Choice::Deliver(index) => Choice::Deliver(index),
            Choice::Duplicate(index) => Choice::Duplicate(index),
            Choice::Drop(index) => Choice::Drop(index),
            Choice::Sync(id) => Choice::Sync(id),
            Choice::Crash(id) => Choice::Crash(id),
            Choice::CrashKeeping(id, kept) => Choice::CrashKeeping(id, kept),
            Choice::Restart(id) => Choice::Restart(id),
            Choice::Lose(id) => Choice::Lose(id),
            Choice::Cut(from, to) => Choice::Cut(from, to),
            Choice::Heal(from, to) => Choice::Heal(from, to),
            Choice::Fire(id, timer) => Choice::Fire(id, self.world.timers(id)[timer]),
            Choice::Request(_, never) => match never {},
        })
    }

    fn network(&self) -> Vec<(Packet<String>, Phase)> {
        let as_text = |Packet { from, to, message }: &Packet<P::Message>| {
            (Packet { from: *from, to: *to, message: message.to_string() }, P::phase(message))
        };
        self.world.network().iter().map(as_text).collect()
    }

    fn is_up(&self, id: NodeId) -> bool {
        self.world.is_up(id)
    }

    fn unsynced(&self, id: NodeId) -> usize {
        self.world.unsynced(id)
    }

    fn timers(&self, id: NodeId) -> Vec<String> {
        self.world.timers(id).iter().map(ToString::to_string).collect()
    }

    fn waiting(&self, id: NodeId) -> Vec<Outgoing<String>> {
        self.world.waiting(id).map(|sent| Outgoing { to: sent.to, message: sent.message.to_string() }).collect()
    }

    fn leads(&self, id: NodeId) -> Option<Ballot> {
        (self.leads)(self.world.process(id))
    }

    fn memory(&self, id: NodeId) -> Memory<P::Decree> {
        self.world.process(id).memory()
    }

    fn memory_after_crash(&self, id: NodeId) -> Memory<P::Decree> {
        let mut crashed = self.world.clone();
        crashed.apply(&Choice::Crash(id), &mut ());
        crashed.process(id).memory()
    }

    fn text(&self, id: NodeId) -> Option<String> {
        Some((self.executing.as_ref()?.text)(self.world.process(id)))
    }

    fn has_clients(&self) -> bool {
        self.clients.is_some()
    }

    fn misfit(&self) -> Option<Explanation> {
        self.clients.as_ref()?.misfit()
    }

    fn drawing(&self, violated: &[&str]) -> String {
        let mut drawing = self.messages.drawing.clone();
        violated.iter().for_each(|name| drawing.violates(name));
        drawing.finish()
    }

    fn height_of_drawing(&self) -> usize {
        self.messages.drawing.height()
    }

    fn copy(&self) -> Box<dyn Cluster<P::Decree>> {
        Box::new(self.clone())
    }
}
