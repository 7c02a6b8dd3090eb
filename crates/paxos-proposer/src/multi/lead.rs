//! The state of an elected proposer: the values that it must propose again, and the proposals in progress.

use paxos_messages::{
    Ballot, SharedSlots, Slot, Slots, Vote,
    multi::{Effects, Entry, Message, Output, Patience, Proposals, Refusal},
};
use paxos_process::{NodeSet, Value};

use super::{Proposer, Stage};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub(super) struct Lead<V> {
    pub(super) elected_by: NodeSet,
    /// All slots below this one are chosen. This node or an acceptor that has elected it knows their values.
    pub(super) chosen: Slot,
    /// Values that may have been chosen in lower ballots, and that this leader has not proposed again yet.
    recovered: Slots<Entry<V>>,
    /// The first slot after the recovered values.
    serves_from: Slot,
    /// The slot for the next proposal.
    next: Slot,
    /// Values that this leader has proposed, and that it does not know to be chosen.
    proposed: SharedSlots<Vote<Entry<V>>>,
    /// Proposals in slots below this one were already in progress at the last heartbeat.
    stale: Slot,
    /// The first slot that was not known to be chosen at the last heartbeat.
    progress: Slot,
    patience: Patience,
    /// Acceptors that the leader does not ask for votes, because the other acceptors are a quorum and answer.
    pub(super) spared: NodeSet,
}

/// What all proposals of a leader have in common: the ballot, the progress of the log, and the receivers.
#[derive(Clone, Copy)]
pub(super) struct Terms {
    pub(super) ballot: Ballot,
    /// This node knows that all slots below this one are chosen.
    pub(super) chosen: Slot,
    /// The first slot in which the leader may not propose yet.
    pub(super) end: Slot,
    pub(super) to: NodeSet,
}

/// Which of its proposals in progress a leader repeats at a heartbeat.
#[derive(Clone, Copy)]
enum Repeat {
    /// The first [`AGAIN`] proposals whose votes are overdue.
    Overdue,
    /// All proposals, because the acceptors that were left out have not received them.
    All,
}

impl<V: Value> Lead<V> {
    /// Creates a leader without proposals. All slots below `chosen` are chosen, and `recovered` contains no slots below
    /// it. If the voters change at `switch`, the leader fills all slots before it, so that the old voters can stop soon.
    pub(super) fn new(elected_by: NodeSet, recovered: Slots<Entry<V>>, chosen: Slot, switch: Option<Slot>) -> Self {
        let serves_from = recovered.last().map_or(chosen, |(slot, _)| slot.next()).max(switch.unwrap_or(Slot(0)));
        Self {
            elected_by,
            chosen,
            recovered,
            serves_from,
            next: chosen,
            proposed: SharedSlots::new(),
            stale: Slot(0),
            progress: chosen,
            patience: Patience::default(),
            spared: NodeSet::EMPTY,
        }
    }

    // ANCHOR: overtaken
    /// All slots below `slot` are known to be chosen. Returns false if this leader has proposed a value in one of these
    /// slots, and the chosen value is another one or unknown. Then a leader with a higher ballot has replaced this one.
    fn stands<'a>(&self, slot: Slot, chosen: impl Fn(Slot) -> Option<&'a Entry<V>>) -> bool
    where
        V: 'a,
    {
        let mut below = self.proposed.iter().take_while(|(proposed, _)| *proposed < slot);
        below.all(|(slot, vote)| chosen(slot) == Some(&vote.value))
    }
    // ANCHOR_END: overtaken

    /// All slots below `slot` are chosen, with the values that this leader has proposed there. Returns whether it still recovers.
    fn learned(&mut self, slot: Slot) -> bool {
        self.recovered.forget_below(slot);
        self.next = self.next.max(slot);
        self.proposed.forget_below(slot);
        self.check_invariants();
        self.next < self.serves_from
    }

    // ANCHOR: recovered
    /// Proposes again the values that may already be chosen, as far as the window allows. In a slot without a reported
    /// vote it proposes a no-op (*Paxos Made Simple*, §3). Otherwise the values after this slot could not be delivered.
    fn recover(&mut self, terms: &Terms, out: &mut Effects<V>) {
        while self.next < self.serves_from && 0 < self.room(terms) {
            let reported = self.recovered.first().is_some_and(|(slot, _)| slot == self.next);
            // A reported value may already be chosen, so the leader must propose it: see `Election::outcome`.
            let value = if reported { self.recovered.pop_first() } else { None };
            self.propose(value.map_or(Entry::Noop, |(_, value)| value), terms, out);
        }
    }
    // ANCHOR_END: recovered

    /// The number of slots in which this leader can propose values now.
    fn room(&self, terms: &Terms) -> u64 {
        terms.end.0.min(u64::MAX - 1).saturating_sub(self.next.0)
    }

    /// Whether a command can be proposed in the next slot: all recovered values are chosen, and the window has room.
    fn serves(&self, terms: &Terms) -> bool {
        self.serves_from <= terms.chosen && 0 < self.room(terms)
    }

    // ANCHOR: propose
    /// Phase 2a, in the next slot.
    fn propose(&mut self, value: Entry<V>, terms: &Terms, out: &mut Effects<V>) {
        let (slot, Terms { ballot, chosen, to, .. }) = (self.next, *terms);
        self.next = slot.next();
        self.proposed.insert(slot, Vote { ballot, value: value.clone() });
        out.send(to.difference(self.spared), Message::Accept { ballot, slot, value, chosen });
        self.check_invariants();
    }
    // ANCHOR_END: propose

    /// Phase 2a, in the next slots, with one message.
    fn propose_all(&mut self, values: impl Iterator<Item = Entry<V>>, terms: &Terms, out: &mut Effects<V>) {
        let Terms { ballot, chosen, to, .. } = *terms;
        let Some(proposals) = Proposals::new(self.next, ballot, values) else { return };
        self.proposed.insert_all(self.next, proposals.votes());
        self.next = proposals.slots().end;
        out.send(to.difference(self.spared), Message::AcceptAll { proposals, chosen });
        self.check_invariants();
    }

    /// Every function that moves `next` or changes a proposal ends with this check.
    fn check_invariants(&self) {
        let next = self.next;
        let is_recovered = || self.recovered.first().is_none_or(|(slot, _)| next <= slot);
        debug_assert!(self.proposed.end() <= next && is_recovered(), "OneValuePerBallot: {next} gets two proposals");
    }

    // ANCHOR: silence
    /// A leader can leave out some acceptors. If a proposal has waited for votes since before the last heartbeat, one
    /// of the selected acceptors does not answer. Then the leader sends its proposals to all acceptors again, also the
    /// proposals in progress.
    fn ask_all_in_silence(&mut self) -> Repeat {
        let silence = self.proposed.first().is_some_and(|slot| slot < self.stale);
        if silence && !self.spared.is_empty() {
            (self.spared, self.stale) = (NodeSet::EMPTY, self.next);
            return Repeat::All;
        }
        Repeat::Overdue
    }
    // ANCHOR_END: silence

    // ANCHOR: again
    /// Repeats the proposals that have waited for votes since before the last heartbeat, unless the votes may still
    /// arrive: see [`Patience`]. Each goes only to the acceptors that have not voted for it.
    fn again(&mut self, repeat: Repeat, voted: impl Fn(Slot) -> NodeSet, terms: &Terms, out: &mut Effects<V>) {
        let Terms { ballot, chosen, to, .. } = *terms;
        let has_progressed = core::mem::replace(&mut self.progress, chosen) != chosen;
        let waits = self.proposed.first().is_some_and(|slot| slot < self.stale);
        if !waits {
            self.patience = Patience::default();
        }
        let most = match repeat {
            Repeat::All => self.proposed.iter().count(),
            Repeat::Overdue if waits && self.patience.is_over(has_progressed) => AGAIN,
            Repeat::Overdue => 0,
        };
        for (slot, Vote { value, .. }) in self.proposed.iter().take_while(|(slot, _)| *slot < self.stale).take(most) {
            let missing = to.difference(voted(slot));
            if !missing.is_empty() {
                out.send(missing, Message::Accept { ballot, slot, value: value.clone(), chosen });
            }
        }
        self.stale = self.next;
    }
    // ANCHOR_END: again
}

/// The methods for phase 2.
impl<V: Value> Proposer<V> {
    // ANCHOR: learned
    /// Call this when all slots below `slot` are known to be chosen. It makes room in the window. `chosen` returns the
    /// chosen value of a slot. It returns `None` if a snapshot has replaced the value.
    ///
    /// If a chosen value is not the one that this leader has proposed, or if it is unknown, a leader with a higher
    /// ballot has replaced this one. Then this leader stops before it sends another message. Otherwise it would report
    /// the slot as chosen in its own ballot, and other nodes would learn its proposal instead of the chosen value.
    pub fn learned<'a>(&mut self, slot: Slot, chosen: impl Fn(Slot) -> Option<&'a Entry<V>>, out: &mut Effects<V>)
    where
        V: 'a,
    {
        if let Stage::Leading(lead) = &mut self.stage
            && !lead.stands(slot, chosen)
        {
            self.stop();
        }
        self.learned_own(slot, out);
    }
    // ANCHOR_END: learned

    /// The same as [`learned`](Self::learned), if all slots in which this leader has proposed values were chosen in its
    /// ballot. Then there is nothing to compare, because a ballot has only one value in each slot.
    #[inline(always)]
    pub fn learned_own(&mut self, slot: Slot, out: &mut Effects<V>) {
        self.chosen = slot;
        let Stage::Leading(lead) = &mut self.stage else { return };
        if lead.learned(slot)
            && let (Some(terms), Stage::Leading(lead)) = (self.terms(), &mut self.stage)
        {
            lead.recover(&terms, out);
        }
    }

    /// The value that this proposer has proposed in `slot`, if the slot is not known to be chosen yet.
    #[must_use]
    pub fn proposed(&self, slot: Slot) -> Option<&Entry<V>> {
        if let Stage::Leading(lead) = &self.stage { lead.proposed.get(slot).map(|vote| &vote.value) } else { None }
    }

    /// The first slot for new commands. All values that may have been chosen in lower ballots are in slots below it.
    /// The leader accepts commands when it knows that all these slots are chosen.
    #[must_use]
    pub const fn serves_from(&self) -> Option<Slot> {
        if let Stage::Leading(lead) = &self.stage { Some(lead.serves_from) } else { None }
    }

    /// Whether this proposer would propose a command now.
    #[must_use]
    pub fn has_room(&self) -> bool {
        matches!((self.terms(), &self.stage), (Some(terms), Stage::Leading(lead)) if lead.serves(&terms))
    }

    /// Proposes a command in the next slot, or refuses it if this is not possible now.
    pub(super) fn request(&mut self, value: V, out: &mut Effects<V>) {
        let (Some(terms), Stage::Leading(lead)) = (self.terms(), &mut self.stage) else {
            return out.emit(Output::Refused { value, why: Refusal::NotLeader(None) });
        };
        if lead.serves(&terms) {
            lead.propose(Entry::Command(value), &terms, out);
        } else {
            out.emit(Output::Refused { value, why: Refusal::Busy });
        }
    }

    /// Proposes commands in the next slots, with one message. A command is refused if this is not possible now.
    pub fn propose_all(&mut self, commands: impl IntoIterator<Item = V>, out: &mut Effects<V>) {
        let mut commands = commands.into_iter();
        if let (Some(terms), Stage::Leading(lead)) = (self.terms(), &mut self.stage)
            && lead.serves(&terms)
        {
            let room = usize::try_from(lead.room(&terms)).unwrap_or(usize::MAX);
            lead.propose_all(commands.by_ref().take(room).map(Entry::Command), &terms, out);
        }
        commands.for_each(|command| self.request(command, out));
    }

    /// Repeats proposals that have waited for votes since before the last heartbeat, because messages can be lost.
    /// `voted` returns the acceptors that are known to have voted in a slot. They do not receive the proposal again.
    pub fn again(&mut self, voted: impl Fn(Slot) -> NodeSet, out: &mut Effects<V>) {
        if let (Some(terms), Stage::Leading(lead)) = (self.terms(), &mut self.stage) {
            let repeat = lead.ask_all_in_silence();
            lead.again(repeat, voted, &terms, out);
        }
    }

    /// The nodes that still get the proposals, if this leader [spares](Self::spare) the others.
    #[must_use]
    pub fn selected(&self) -> Option<NodeSet> {
        let Stage::Leading(lead) = &self.stage else { return None };
        (!lead.spared.is_empty()).then(|| self.nodes().difference(lead.spared))
    }

    /// Sends no more proposals to `nodes`. The other acceptors must be a quorum. If one of them does not vote for
    /// longer than a heartbeat interval, the leader sends its proposals to all acceptors again. Until then, further
    /// calls have no effect.
    pub fn spare(&mut self, nodes: NodeSet) {
        if let Stage::Leading(lead) = &mut self.stage
            && lead.spared.is_empty()
        {
            lead.spared = nodes;
        }
    }
}

/// The usual maximum number of proposals that are repeated at one heartbeat.
pub(super) const AGAIN: usize = 16;
