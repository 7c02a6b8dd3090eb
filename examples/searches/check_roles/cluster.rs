//! The state of a random run. `turns.rs` decides which steps it takes.

use std::sync::Arc;

use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Choice, ChoiceOf, Happening, Header, Invariant, Packet, Scriptable, World};

use crate::{
    finding::{Cause, Finding},
    protocol::Protocol,
    situation::{Observer, Situation},
};

/// A simulated cluster in the middle of a random run. Several runs can continue from its clones.
#[derive(Clone)]
pub(crate) struct Cluster<P: Scriptable> {
    header: Arc<Header>,
    pub(crate) world: World<P>,
    /// The steps so far.
    pub(crate) path: Vec<ChoiceOf<P>>,
    /// The messages that have just been sent. The run hasn't decided yet whether they arrive or stay in flight.
    pub(crate) fresh_packets: Vec<Packet<P::Message>>,
    /// The node whose turn it is, and the nodes that take part in that turn.
    pub(crate) proposer: NodeId,
    pub(crate) group: NodeSet,
    /// The nodes that have had a request.
    pub(crate) proposers: NodeSet,
    /// The nodes whose disks don't sync for the rest of the turn.
    pub(crate) stalled_disks: NodeSet,
    /// The invariants that have held so far.
    invariants: Vec<Invariant>,
    /// The highest number of a read so far.
    last_read: u64,
    observer: Observer,
}

impl<P: Scriptable> Cluster<P> {
    /// Starts the cluster that `header` describes.
    pub(crate) fn new(protocol: &Protocol<P>, header: Header) -> Self {
        Self {
            world: protocol.new_world(&header),
            path: Vec::new(),
            fresh_packets: Vec::new(),
            proposer: NodeId(1),
            group: header.quorums.members(),
            proposers: NodeSet::EMPTY,
            stalled_disks: NodeSet::EMPTY,
            invariants: Invariant::ALL.to_vec(),
            last_read: 0,
            observer: Observer::default(),
            header: Arc::new(header),
        }
    }

    /// Returns the cluster at the end of a run that has broken a lemma.
    pub(crate) fn after(protocol: &Protocol<P>, finding: &Finding<P>) -> Self {
        let mut cluster = Self::new(protocol, finding.header.clone());
        for choice in &finding.path {
            cluster.apply(choice.clone());
        }

        cluster.fresh_packets.clear();
        cluster.stalled_disks = cluster.nodes().iter().filter(|node| cluster.world.has_unsynced(*node)).collect();
        cluster
    }

    /// Takes a step, and returns an invariant that it is the first to violate.
    pub(crate) fn apply(&mut self, choice: ChoiceOf<P>) -> Option<Invariant> {
        if let Choice::Request(node, request) = &choice {
            self.proposers.insert(*node);
            self.last_read = self.last_read.max(P::read(request).unwrap_or(0));
        }

        self.path.push(choice.clone());
        self.world.apply(&choice, &mut |happening: Happening<'_, P>| {
            self.observer.see(happening);
            if let Happening::Sent(packet) = happening {
                self.fresh_packets.push(packet.clone());
            }
        });

        let violated = self.world.newly_violated(&self.invariants)?;
        self.invariants.retain(|invariant| *invariant != violated);
        Some(violated)
    }

    pub(crate) fn nodes(&self) -> NodeSet {
        self.header.quorums.members()
    }

    /// Returns the nodes that know no higher ballot than the proposer does.
    pub(crate) fn followers(&self) -> NodeSet {
        self.observer.followers(&self.world, self.proposer)
    }

    pub(crate) const fn broken_lemma_count(&self) -> u32 {
        (Invariant::ALL.len() - self.invariants.len()) as u32
    }

    /// Returns the cluster's situations. Each broken lemma turns them into different and riskier ones.
    pub(crate) fn situations(&self) -> Vec<Situation> {
        let invariant_bits: u64 = self.invariants.iter().map(|invariant| 1 << *invariant as u64).sum();

        let mut situations = self.observer.situations(&self.world);
        for situation in &mut situations {
            situation.key ^= invariant_bits;
            situation.risk += 2 * self.broken_lemma_count();
        }
        situations
    }

    /// Returns the run so far, whose last step has failed.
    pub(crate) fn finding(&self, cause: Cause) -> Finding<P> {
        Finding { header: Header::clone(&self.header), path: self.path.clone(), cause }
    }

    /// Returns a request to propose the next letter of the alphabet.
    pub(crate) fn new_proposal(&self) -> String {
        let value_count = self.world.history().wanted().len() - P::implicit_values().len();
        format!("propose {}", ('a'..='z').nth(value_count).unwrap_or('z'))
    }

    /// Returns a read with a new number, so that it can't be confused with an earlier one.
    pub(crate) fn new_read(&self) -> String {
        format!("read {}", self.last_read + 1)
    }
}
