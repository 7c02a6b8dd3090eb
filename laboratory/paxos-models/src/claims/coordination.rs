//! The model checker search for the coordination service. It checks that an old leader's `Expire` command can't end a
//! lease that has since been renewed, even if the command is chosen late.

use paxos_coordination::{
    Call, Hosted, Member, Message, Request, TICK,
    api::{Id, LeaseGrantRequest, LeaseResponse, PutRequest},
    decode,
};
use paxos_kv::{Options, Output, Request::Campaign, Timer};
use paxos_messages::{
    Slot, Tunable as _, Tuning,
    multi::{
        self, Entry,
        Message::{Accept, Fetch, Heartbeat, Prepare, Refused},
    },
};
use paxos_multi::Replica;
use paxos_process::{EffectsOf, EventOf, NodeId, NodeSet, Process as _};
use paxos_sim::{Bounds, Choice, World};

use super::{Claim, Protocol, majority, request_bounds, short_setting};
use crate::changed::{Change, Changed};

/// Returns the claims about the coordination service. They start from the state that [`late_expiry`] prepares.
#[must_use]
pub fn coordination() -> Vec<Claim> {
    let renewal = client_request(RENEWAL_REQUEST_ID, Call::KeepAlive(Id { id: LEASE_ID }));
    let bounds: Bounds<_> = request_bounds(&[(3, renewal), (3, Campaign)]);
    vec![
        Claim::new("late-expiry-short", short_setting(majority(3)), Protocol::LateExpiry(bounds), 9_419)
            .about("a late `Expire`: 1 renewal, a third leader *"),
    ]
}

/// Models the client that holds the lease and renews it at this node. No time passes in the search, so the lease must
/// not end after a successful renewal. If it does end, the node reports a gap in its log, which the search detects as a
/// violation of `LogsArePrefixes`.
///
/// This change also drops messages to keep the search small. n1 receives nothing from n2, and n2 doesn't notice that n3
/// campaigns or leads. n1's requests are lost, as are n3's heartbeats and refusals.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LeaseHolder {
    has_renewed: bool,
}

impl<S: Hosted> Change<Member<S>> for LeaseHolder {
    fn step(&mut self, member: &mut Member<S>, event: EventOf<Member<S>>, out: &mut EffectsOf<Member<S>>) {
        member.step(event, out);

        let sender = member.service().replica().id();
        for outgoing in out.sends.iter_mut().chain(&mut out.sends_after_sync) {
            outgoing.to = match (sender, &outgoing.message) {
                (N1, Message::Ask(..) | Message::Log(Fetch { .. }))
                | (N3, Message::News(_) | Message::Log(Heartbeat { .. } | Refused { .. })) => NodeSet::EMPTY,
                (N2, _) => outgoing.to.without(N1),
                (N3, Message::Log(Prepare { .. } | Accept { .. })) => outgoing.to.without(N2),
                _ => outgoing.to,
            };
        }

        for output in &out.outputs {
            if let Output::Answer { token: RENEWAL_REQUEST_ID, reply } = output {
                self.has_renewed = decode::<LeaseResponse>(reply).is_ok_and(|lease| lease.ttl > 0);
            }
        }

        if self.has_renewed && member.store().lease(LEASE_ID).is_none() {
            // Slot 99 is far beyond the end of the log, so applying it leaves a gap.
            out.emit(Output::Applied { slot: Slot(99), entry: Entry::Noop });
        }
    }
}

/// Prepares a world in which an old leader's vote to expire a lease can still be chosen.
///
/// n1 granted the lease and was then partitioned from the other nodes. While isolated, it cast the only votes for a put
/// and for the lease's expiry. n2 is now the leader, and has proposed its `Lead` command in the same slot as the put.
#[must_use]
pub fn late_expiry<S: Hosted>() -> World<Changed<Member<S>, LeaseHolder>> {
    let setting = short_setting(majority(3));
    let options = Options { batch_commands: 1, ..Options::default() };
    let mut world = World::new(setting, |id| {
        let replica = Replica::new(id, setting.quorums, paxos_multi::Options::default()).tuned(Tuning::NONE);
        Changed(Member::new(replica, options, true), LeaseHolder { has_renewed: false })
    });

    // n1 is elected and grants the lease. Once it is cut off, enough ticks pass for the lease's 2 seconds to run out.
    let grant = client_request(1, Call::Grant(LeaseGrantRequest { ttl: 2, id: LEASE_ID }));
    let put = client_request(2, Call::Put(PutRequest { key: "k".into(), ..PutRequest::default() }));
    let heartbeat = Choice::Fire(N1, Timer::Log(multi::Timer::Heartbeat));
    let grant_lease = [Choice::Request(N1, Campaign), Choice::Request(N1, grant), heartbeat];
    let isolate_n1 = [Choice::Cut(N1, N2), Choice::Cut(N1, N3)];
    let ticks = |count| std::iter::repeat_n(Choice::Fire(N1, Timer::Own(TICK)), count);
    let expire_lease = ticks(20).chain([Choice::Request(N1, put)]).chain(ticks(1));
    for choice in grant_lease.into_iter().chain(isolate_n1).chain(expire_lease) {
        world.apply(&choice, &mut ());
        world.stabilize(&mut ());
    }

    // n2 campaigns. The two deliveries are its `Prepare` and the `Promise` in reply.
    let elect_n2 = [Choice::Request(N2, Campaign), Choice::Deliver(0), Choice::Deliver(0)];
    for choice in elect_n2.into_iter().chain([Choice::Heal(N1, N2), Choice::Heal(N1, N3)]) {
        world.apply(&choice, &mut ());
    }
    world
}

/// Wraps `call` in a client request with the given ID.
fn client_request(id: u64, call: Call) -> paxos_kv::Request {
    paxos_kv::Request::client(id, Request::new(id, call).ask())
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
const LEASE_ID: i64 = 7;
const RENEWAL_REQUEST_ID: u64 = 3;
