//! The *mutants* of the coordination service. Each one wraps the real `Store` or the real `Member` and breaks one rule.
//!
//! A model checker search of `claims::late_expiry` detects the first mutant, a handwritten run detects the second, and
//! simulations detect the rest. The real service must pass the same search, run and seeds. Run the tests with
//! `--nocapture` to see how each mutant fails.

use std::ops::Range;

use paxos_check::{Limits, Verdict, check};
use paxos_coordination::{
    Call, Clerk, Events, Expire, Hosted, Member, Message, Request, Store, TICK,
    api::{Id, KeyValue, LeaseGrantRequest, LeaseResponse, Watch, WatchRequest, WatchResponse, event},
    decode,
    prost::Message as Encoded,
};
use paxos_kv::{
    Actions, Ask, Failure, Found, Operation, Outcome, Output, Query, Reply, Request::Campaign, State, Timer,
};
use paxos_messages::{Ballot, Bytes, Slot, Tunable as _, Tuning};
use paxos_models::{
    changed::{Change, Changed},
    claims::{self, Protocol},
    simulated::{OPTIONS, STORE, coordination},
};
use paxos_multi::Replica;
use paxos_process::{EffectsOf, Event, EventOf, NodeId, Process as _};
use paxos_sim::{
    Choice, Happening, Invariant, World,
    timed::{System, Violation, simulate},
};

#[test]
fn detects_expiry_that_ignores_its_ballot() {
    let claim = claims::coordination().remove(0);
    let reference_report = claim.check(None, &Limits::default(), &mut |_| {}).expect("no file");
    assert_eq!(claim.is_confirmed_by(&reference_report), Some(true), "{reference_report:?}");

    let Protocol::LateExpiry(bounds) = &claim.protocol else { panic!("another claim") };
    let limits = Limits { invariants: vec![Invariant::LogsArePrefixes], ..Limits::default() };
    let report = check(&claims::late_expiry::<WrongStore<ANY_BALLOT>>(), bounds, &limits, |_| {});
    let Verdict::Violated { path, .. } = report.verdict else { panic!("the mutant survives") };
    println!("{} choices", path.len());
}

/// Random runs rarely expose this bug, because a leader steps down soon after losing its quorum.
#[test]
fn detects_unconfirmed_lease_renewal() {
    let setting = claims::coordination()[0].setting;
    let [n1, n2, n3] = [1, 2, 3].map(NodeId);
    let request = |id, call| Choice::Request(n1, paxos_kv::Request::client(id, Request::new(id, call).ask()));
    let ticks = |count| vec![Choice::Fire(n2, Timer::Own(TICK)); count];

    // n1 grants a lease and is cut off. The lease expires under the new leader n2, although n1 is asked to renew it.
    let choices = [
        vec![Choice::Request(n1, Campaign), request(1, Call::Grant(LeaseGrantRequest { ttl: 2, id: 7 }))],
        vec![Choice::Cut(n1, n2), Choice::Cut(n1, n3), Choice::Cut(n2, n1), Choice::Request(n2, Campaign)],
        ticks(10),
        vec![request(2, Call::KeepAlive(Id { id: 7 }))],
        ticks(11), // much less than the two seconds of a renewal
    ];

    for bug in [Bug::None, Bug::UnconfirmedRenewal] {
        let keeps_history = false;
        let member =
            |id| Member::new(Replica::new(id, setting.quorums, OPTIONS).tuned(Tuning::NONE), STORE, keeps_history);
        let mut world = World::new(setting, |id| Changed(member(id), bug));
        let mut successes = 0;
        let watch: &mut dyn paxos_sim::Watch<_> = &mut |happening: Happening<'_, Changed<Member, Bug>>| {
            if let Happening::Told(_, Output::Answer { reply, .. }) = happening {
                successes += u8::from(decode::<LeaseResponse>(reply).is_ok_and(|lease| lease.ttl == 2));
            }
        };

        for choice in choices.iter().flatten() {
            world.apply(choice, watch);
            world.stabilize(watch);
        }

        let Changed(new_leader, _) = world.process(n2);
        assert_eq!(new_leader.store().lease(7), None);
        assert_eq!(successes, if bug == Bug::None { 1 } else { 2 }, "only the grant may succeed");
    }
}

#[test]
fn detects_leader_that_keeps_old_lease_deadlines() {
    assert_killed(&coordination(3, |member: Member<WrongStore<OLD_DEADLINES>>| member), "lease");
}

#[test]
fn detects_progress_report_that_overtakes_events() {
    assert_killed(&coordination(3, with_bug(Bug::EarlyProgress(None))), "bookmarkable");
}

#[test]
fn detects_deletion_lost_in_compaction() {
    assert_killed(&coordination(3, with_bug(Bug::LostDeletion)), "reliable");
}

#[test]
fn detects_read_before_the_confirmed_slot_is_applied() {
    assert_killed(&coordination(3, with_bug(Bug::EarlyRead)), "real time");
}

/// Asserts that `mutant` violates `rule` for some seed, and that the real service passes with the first such seed.
fn assert_killed(mutant: &impl System, rule: &str) {
    let find_violation = |seed| match simulate(mutant, seed, &mut ()).violation {
        Some(Violation::Complaint(problem)) if problem.starts_with(rule) => Some((seed, problem)),
        _ => None,
    };
    let (seed, problem) = (0..100).find_map(find_violation).expect("the mutant survives");
    println!("seed {seed}: {problem}");

    assert_eq!(simulate(&coordination(3, with_bug(Bug::None)), seed, &mut ()).violation, None);
}

fn with_bug(bug: Bug) -> impl Fn(Member) -> Changed<Member, Bug> {
    move |member| Changed(member, bug)
}

/// A bug in how a member responds to its clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// A leader responds to a renewal immediately, although another node may be leading by now.
    UnconfirmedRenewal,
    /// A progress report overtakes the pending events. The number identifies a stream that has requested a report.
    EarlyProgress(Option<u64>),
    /// A compaction also removes the deletions *at* its revision.
    LostDeletion,
    /// A follower serves a read as soon as the leader has confirmed it.
    EarlyRead,
}

impl Change<Member> for Bug {
    fn step(&mut self, member: &mut Member, mut event: EventOf<Member>, out: &mut EffectsOf<Member>) {
        let store = member.store();
        let loses_deletions = *self == Self::LostDeletion;

        match (&mut *self, client_call(&event), &mut event) {
            (Self::UnconfirmedRenewal, Some((token, Call::KeepAlive(lease))), _) => {
                if let Some(ttl) = member.service().part().clone().renew(lease.id, store) {
                    let reply = encode_reply(&LeaseResponse { header: store.header(), id: lease.id, ttl });
                    out.emit(Output::Answer { token, reply }); // the client ignores the later response
                }
            }
            (Self::EarlyProgress(requesting_stream), Some((_, Call::Watch(watch))), _) => {
                if let Some(WatchRequest { request: Some(Watch::Progress(_)) }) = watch.request {
                    *requesting_stream = Some(watch.stream);
                }
            }
            (Self::EarlyProgress(requesting_stream), Some((token, Call::Poll(poll))), _)
                if *requesting_stream == Some(poll.stream) =>
            {
                let responses = vec![WatchResponse { header: store.header(), watch_id: -1, ..Default::default() }];
                *requesting_stream = None;
                return out.emit(Output::Answer { token, reply: encode_reply(&Events { responses }) });
            }
            (Self::EarlyRead, _, Event::Receive { message: Message::Reply(.., slot), .. }) => *slot = Slot(0),
            _ => {}
        }

        let is_poll = matches!(client_call(&event), Some((_, Call::Poll(_))));
        member.step(event, out);

        if loses_deletions
            && is_poll
            && let Some(Output::Answer { reply: poll_reply, .. }) = out.outputs.last_mut()
            && let Ok(mut events) = decode::<Events>(poll_reply)
        {
            let is_compacted = |kv: &KeyValue| kv.mod_revision == member.store().compacted();
            for response in &mut events.responses {
                response.events.retain(|change| {
                    let is_lost = change.kind == event::DELETE && change.kv.as_ref().is_some_and(is_compacted);
                    !is_lost
                });
            }
            *poll_reply = encode_reply(&events);
        }
    }
}

/// Returns the token and the call if `event` is a client request.
fn client_call(event: &EventOf<Member>) -> Option<(u64, Call)> {
    let Event::Request(paxos_kv::Request::Client { token, ask: body }) = event else { return None };
    let Ask::ReadStale(Query::Custom { query }) = body else { return None };
    Some((*token, Request::decode(query.as_slice()).ok()?.call?))
}

fn encode_reply(response: &impl Encoded) -> Reply {
    let success_tag = 0;
    let bytes = [vec![success_tag], response.encode_to_vec()].concat();
    Reply::Found(Found::Value(Some(bytes.into())))
}

/// A store with the bug [`ANY_BALLOT`] or [`OLD_DEADLINES`].
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct WrongStore<const BUG: u8>(Store);

/// An `Expire` takes effect even if the leader that proposed it has been replaced.
const ANY_BALLOT: u8 = 0;
/// A node that becomes leader again keeps its old deadlines, although other leaders may have renewed the leases.
const OLD_DEADLINES: u8 = 1;

impl<const BUG: u8> Hosted for WrongStore<BUG> {
    fn store(&self) -> &Store {
        &self.0
    }
}

impl<const BUG: u8> State for WrongStore<BUG> {
    type Saving = <Store as State>::Saving;
    type Part = Clerk;
    type Timer = Timer;

    fn run_on_node(&mut self, operation: &Operation<&[u8]>, clerk: &mut Clerk, out: &mut Actions<Timer>) -> Outcome {
        let Operation::Custom { command } = operation else { return self.0.run_on_node(operation, clerk, out) };
        let mut request = Request::decode(*command).expect("a request");
        if let (ANY_BALLOT, Some(Call::Expire(Expire { leader, .. }))) = (BUG, &mut request.call) {
            *leader = Some(self.0.leader().clone());
        }

        let old_deadlines = clerk.deadlines.clone().filter(|_| BUG == OLD_DEADLINES);
        let outcome = self.0.run_on_node(&Operation::Custom { command: &request.encode_to_vec() }, clerk, out);
        clerk.deadlines = clerk.deadlines.take().or(old_deadlines);
        outcome
    }

    fn leads(&self, ballot: Option<Ballot>, clerk: &mut Clerk, out: &mut Actions<Timer>) {
        let old_deadlines = clerk.deadlines.take().filter(|_| BUG == OLD_DEADLINES);
        self.0.leads(ballot, clerk, out);
        clerk.deadlines = old_deadlines;
    }

    // The remaining methods have no bugs.

    fn check(operation: &Operation<&[u8]>) -> Result<(), Failure> {
        Store::check(operation)
    }

    fn run(&mut self, operation: &Operation<&[u8]>) -> Outcome {
        self.run_on_node(operation, &mut Clerk::default(), &mut Actions::default())
    }

    fn read(&self, query: &Query<&[u8]>) -> Result<Found, Failure> {
        State::read(&self.0, query)
    }

    fn summary(&self) -> [u64; 2] {
        self.0.summary()
    }

    fn bytes(&self) -> usize {
        self.0.bytes()
    }

    fn save(&self) -> (Self::Saving, usize) {
        self.0.save()
    }

    fn write(saving: &mut Self::Saving, out: &mut Vec<u8>, end: usize) -> bool {
        Store::write(saving, out, end)
    }

    fn restore(keys: u64, snapshot: &Bytes, unread: &mut Range<usize>) -> Result<Self, Option<String>> {
        Store::restore(keys, snapshot, unread).map(Self)
    }

    fn read_on_node(
        &self,
        query: &Query<&[u8]>,
        token: u64,
        is_confirmed: bool,
        clerk: &mut Clerk,
        out: &mut Actions<Timer>,
    ) -> Option<Result<Found, Failure>> {
        self.0.read_on_node(query, token, is_confirmed, clerk, out)
    }

    fn timeout(&self, timer: Timer, clerk: &mut Clerk, out: &mut Actions<Timer>) {
        self.0.timeout(timer, clerk, out);
    }

    fn restored(&self, clerk: &mut Clerk, out: &mut Actions<Timer>) {
        self.0.restored(clerk, out);
    }
}
