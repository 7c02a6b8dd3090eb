//! The claim of the coordination service: an old leader's `Expire` that is chosen late does not end a renewed lease.

use paxos_coordination::{
    Call, Hosted, Member, Message, Request, TICK,
    api::{Id, LeaseGrantRequest, LeaseResponse, PutRequest},
    decode,
};
use paxos_kv::{Options, Output, Request::Campaign, Timer};
use paxos_messages::{
    Slot,
    multi::{
        self, Entry,
        Message::{Accept, Fetch, Heartbeat, Prepare, Refused},
    },
};
use paxos_multi::Replica;
use paxos_process::{EffectsOf, EventOf, NodeId, NodeSet, Process as _};
use paxos_sim::{Bounds, Choice, World};

use super::{Claim, Protocol, asks, majority, short};
use crate::changed::{Change, Changed};

/// The claims of the coordination service. They begin in the state [`late_expiry`].
#[must_use]
pub fn coordination() -> Vec<Claim> {
    let bounds: Bounds<_> = asks(&[(3, ask(RENEWAL, Call::KeepAlive(Id { id: LEASE }))), (3, Campaign)]);
    vec![
        Claim::new("late-expiry-short", short(majority(3)), Protocol::LateExpiry(bounds), 9_419)
            .about("a late `Expire`: 1 renewal, a third leader *"),
    ]
}

/// A client that renews the lease at its node. No time passes in the search, so the lease must not end after a
/// successful renewal. If it does, this node leaves a gap in its log, so that the search reports `LogsArePrefixes`.
///
/// To keep the search small, n1 hears nothing from n2, and n2 does not notice that n3 campaigns or leads. The
/// requests of n1 are lost, and so are the heartbeats and refusals of n3.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Holder {
    has_renewed: bool,
}

impl<S: Hosted> Change<Member<S>> for Holder {
    fn step(&mut self, member: &mut Member<S>, event: EventOf<Member<S>>, out: &mut EffectsOf<Member<S>>) {
        member.step(event, out);
        let id = member.service().replica().id();
        for sent in out.sends.iter_mut().chain(&mut out.sends_after_sync) {
            sent.to = match (id, &sent.message) {
                (N1, Message::Ask(..) | Message::Log(Fetch { .. }))
                | (N3, Message::News(_) | Message::Log(Heartbeat { .. } | Refused { .. })) => NodeSet::EMPTY,
                (N2, _) => sent.to.without(N1),
                (N3, Message::Log(Prepare { .. } | Accept { .. })) => sent.to.without(N2),
                _ => sent.to,
            };
        }
        for output in &out.outputs {
            if let Output::Answer { token: RENEWAL, reply } = output {
                self.has_renewed = decode::<LeaseResponse>(reply).is_ok_and(|lease| 0 < lease.ttl);
            }
        }
        if self.has_renewed && member.store().lease(LEASE).is_none() {
            out.emit(Output::Applied { slot: Slot(99), entry: Entry::Noop });
        }
    }
}

/// n1 has granted a lease. Then it was cut off, and has voted alone for a put and for the end of the lease. n2 leads
/// now, and has proposed its `Lead` in the slot of the put.
#[must_use]
pub fn late_expiry<S: Hosted>() -> World<Changed<Member<S>, Holder>> {
    let (setting, options) = (short(majority(3)), Options { batch_commands: 1, ..Options::default() });
    let mut world = World::new(setting, |id| {
        let replica = Replica::new(id, setting.quorums, paxos_multi::Options::default());
        Changed(Member::new(replica, options, true), Holder { has_renewed: false })
    });
    let grant = ask(1, Call::Grant(LeaseGrantRequest { ttl: 2, id: LEASE }));
    let put = ask(2, Call::Put(PutRequest { key: "k".into(), ..PutRequest::default() }));
    let heartbeat = Choice::Fire(N1, Timer::Log(multi::Timer::Heartbeat));
    let granted = [Choice::Request(N1, Campaign), Choice::Request(N1, grant), heartbeat];
    let cut = [Choice::Cut(N1, N2), Choice::Cut(N1, N3)];
    let ticks = |count| std::iter::repeat_n(Choice::Fire(N1, Timer::Own(TICK)), count);
    let alone = ticks(20).chain([Choice::Request(N1, put)]).chain(ticks(1));
    for choice in granted.into_iter().chain(cut).chain(alone) {
        world.apply(&choice, &mut ());
        world.stabilize(&mut ());
    }
    let elected = [Choice::Request(N2, Campaign), Choice::Deliver(0), Choice::Deliver(0)]; // prepare and promise
    for choice in elected.into_iter().chain([Choice::Heal(N1, N2), Choice::Heal(N1, N3)]) {
        world.apply(&choice, &mut ());
    }
    world
}

fn ask(id: u64, call: Call) -> paxos_kv::Request {
    paxos_kv::Request::client(id, Request::new(id, call).ask())
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
const LEASE: i64 = 7;
const RENEWAL: u64 = 3;
