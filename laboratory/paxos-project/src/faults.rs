//! Generates the commands and faults of a timed run from a seed.
//!
//! Purely random faults rarely expose a safety bug, which takes several events in a particular order. Most timed runs
//! therefore consist of *episodes*, short scenarios that each target one rule of the protocol. These runs also test
//! progress. `search.rs` finds the bugs that no episode anticipates.
//!
//! Episodes refer to *roles* such as `A`, which are mapped to nodes as the run goes. `step.rs` describes each step.

use paxos_process::{NodeId, NodeSet};

use crate::{
    Stage,
    step::{
        Loss,
        Moment::{Elected, HasLeader, Proposed, Responded, Written},
        Rates, Role, Roles, Step,
        Step::{
            BindLeader, Crash, Cut, CutOneWay, FaultRates, FireTimers, Heal, Hold, Release, Restart, Submit, SyncTime,
            Until, Wait,
        },
        random,
    },
};

/// Returns the nodes and the steps of the run with this seed. If `ends_with_bare_majority` is true, a last episode
/// prepares for the crash of the [`roles_left_down`].
pub(crate) fn generate_steps(stage: Stage, ends_with_bare_majority: bool, seed: u64) -> (NodeSet, Vec<Step>) {
    let nodes = NodeSet::first(if stage == Stage::Economy || random(&[seed]).is_multiple_of(2) { 3 } else { 5 });
    let mut generator = Generator { seed, pick_count: 0, roles: nodes, steps: Vec::new() };

    let episodes: &[Episode] = match stage {
        Stage::Agree => &[Generator::command_burst, Generator::slow_followers],
        Stage::FailOver => {
            &[Generator::crash_after_response, Generator::crash_in_burst, Generator::crash_at_random_time]
        }
        Stage::BadNetwork => &[
            Generator::unreliable_network,
            Generator::leader_in_minority,
            Generator::rival_leaders,
            Generator::stale_promise,
            Generator::stale_vote,
            Generator::random_network_faults,
        ],
        Stage::Restart => &[
            Generator::power_cut,
            Generator::new_leader_restarts,
            Generator::forgotten_promise,
            Generator::random_crashes,
            Generator::rival_leaders,
            Generator::unreliable_network,
        ],
        Stage::Economy => return (nodes, Vec::new()),
    };

    // In stage 2, each episode crashes one node for good, and a majority must survive.
    let max_episodes = if stage == Stage::FailOver { nodes.len() as u64 / 2 } else { 3 };
    let episode_count = 1 + generator.pick_below(max_episodes);
    for _ in 0..episode_count {
        generator.add([Until(HasLeader), BindLeader(A)]);

        // Two in three episodes start after the leader has handled another command.
        if generator.pick_below(3) != 0 {
            let delay = generator.pick_below(150);
            generator.add([Submit(A), Until(Responded), Wait(delay), BindLeader(A)]);
        }

        let episode = generator.one_of(episodes);
        episode(&mut generator);
    }

    if ends_with_bare_majority {
        generator.add([Until(HasLeader), BindLeader(A)]);
        let last_episode = generator.one_of::<Episode>(&[Generator::command_burst, Generator::long_stale_log]);
        last_episode(&mut generator);
    }
    (nodes, generator.steps)
}

/// Returns the roles that stay down at the end of a plan that leaves only a bare majority running.
pub(crate) fn roles_left_down(nodes: NodeSet) -> Roles {
    nodes.iter().filter(|role| ![A, B].contains(role)).take(nodes.len() / 2).collect()
}

/// `A` is the leader at the start of each episode.
const A: Role = NodeId(1);
const B: Role = NodeId(2);
const C: Role = NodeId(3);

const SLOW_SYNC_MS: u64 = 80;

type Episode = fn(&mut Generator);

/// Builds a plan's steps by appending episodes.
struct Generator {
    seed: u64,
    /// How many random numbers have been picked so far.
    pick_count: u64,
    roles: Roles,
    steps: Vec<Step>,
}

impl Generator {
    /// Puts several commands in flight at once. Some may go to a node that isn't the leader.
    fn command_burst(&mut self) {
        for _ in 0..2 + self.pick_below(5) {
            let any_role = self.pick_role();
            let delay = self.pick_below(4);
            let recipient = self.one_of(&[A, A, A, any_role]);
            self.add([Submit(recipient), Wait(delay)]);
        }
    }

    /// Delays a proposal to all but a minority, so the leader has to wait.
    fn slow_followers(&mut self) {
        self.add([Hold(roles_of([A]), self.all_but(self.minority_with_leader())), Submit(A), Wait(30), Release]);
    }

    /// Crashes the leader after a bare majority has voted. The next leader may come from outside that majority.
    fn crash_after_response(&mut self) {
        let non_voters = self.all_but(self.majority_with_leader());
        self.add([Hold(roles_of([A]), non_voters), Submit(A), Until(Responded)]);
        self.add([Crash(A, Loss::All), Release, Until(Elected)]);
    }

    /// Crashes the leader with two commands in flight, and loses the earlier one.
    fn crash_in_burst(&mut self) {
        self.add([Submit(A), Submit(A), Until(Proposed), Crash(A, Loss::AllButLatest), Until(Elected)]);
    }

    fn crash_at_random_time(&mut self) {
        self.command_burst();

        let delay = self.pick_below(12);
        let any_role = self.pick_role();
        let loss = self.pick_loss();
        let victim = self.one_of(&[A, A, A, any_role]);
        self.add([Wait(delay), Crash(victim, loss)]);
    }

    fn unreliable_network(&mut self) {
        let [lost, duplicated, late] = [(); 3].map(|()| self.one_of(&[0, 10, 30, 60]));
        self.add([FaultRates(Rates { lost, duplicated, late })]);
        self.command_burst();

        let duration = self.pick_below(600);
        self.add([Wait(duration), FaultRates(Rates::NONE)]);
    }

    /// Cuts the leader off in a minority whose votes are duplicated. The majority elects another leader, and both
    /// leaders receive commands.
    fn leader_in_minority(&mut self) {
        let minority = self.minority_with_leader();
        let delay = self.pick_below(300);

        self.add([Cut(minority, self.all_but(minority)), FaultRates(Rates { duplicated: 60, ..Rates::NONE })]);
        self.add([Submit(A), Until(Elected), FaultRates(Rates::NONE)]);
        self.add([BindLeader(C), Submit(C), Until(Responded), Submit(A), Wait(delay), Heal]);
    }

    /// Gives `A` the longest log and the other nodes a newer one. Their leader is `C`, which will stay down.
    fn long_stale_log(&mut self) {
        self.add([self.isolate(A)]);
        let command_count = 1 + self.pick_below(5);
        self.add((0..command_count).flat_map(|_| [Submit(A), Wait(5)]));

        self.add([Until(Elected), BindLeader(C), Submit(C), Until(Responded), Wait(10)]);
    }

    /// Elects a series of leaders that each reach only some nodes, so that one slot has votes from different ballots.
    fn rival_leaders(&mut self) {
        for _ in 0..2 + self.pick_below(3) {
            let small_group = self.pick_roles().with(A);
            let successor = self.pick_role();
            let group = self.one_of(&[small_group, roles_of([A])]);
            let delay = self.pick_below(20);

            self.add([Heal, Cut(group, self.all_but(group)), Submit(A), Wait(delay), Heal]);
            self.add([self.isolate(A), FireTimers(successor), Until(Elected), BindLeader(A)]);
        }
        self.add([Heal]);
    }

    /// Delays the promises for one of `B`'s campaigns until its next campaign, after the others have chosen more
    /// commands.
    fn stale_promise(&mut self) {
        let candidate = roles_of([B]);
        let others = self.all_but(candidate);

        self.add([Hold(others, candidate), FireTimers(B), Wait(15)]);
        self.add([CutOneWay(candidate, others), Until(Elected), BindLeader(A), Submit(A), Until(Responded)]);
        self.add([FireTimers(B), FireTimers(B), Wait(3), Release, Submit(B), Heal, Wait(50)]);
    }

    /// Delays `B`'s vote for `A` until `A` leads again and proposes `C`'s value in the same slot.
    fn stale_vote(&mut self) {
        let pair = roles_of([A, B]);
        let voter = roles_of([B]);
        let bystanders = self.all_but(roles_of([A, C]));

        // `A` proposes to `B` alone, whose vote is held back.
        self.add([Cut(pair, self.all_but(pair)), Hold(voter, roles_of([A])), Submit(A), Wait(15)]);

        // `C` takes over, and its proposal reaches only `A`.
        self.add([self.isolate(B), FireTimers(C), Until(Elected), BindLeader(C), Heal]);
        self.add([CutOneWay(self.all_but(voter), voter), Cut(roles_of([C]), bystanders), Submit(C), Wait(60)]);

        // `A` campaigns again, and then the old vote arrives.
        self.add([FireTimers(A), Until(Elected), CutOneWay(roles_of([A]), bystanders)]);
        self.add([Wait(15), Release, Wait(15), Heal]);
    }

    fn random_network_faults(&mut self) {
        for _ in 0..3 + self.pick_below(8) {
            self.random_fault();
        }
    }

    /// Crashes all nodes right after a response, while some disks are slow. At first, only a majority restarts.
    fn power_cut(&mut self) {
        let some_roles = self.pick_roles();
        let one_role = roles_of([self.pick_role()]);
        let voters = self.majority_with_leader();
        let slow_disks =
            self.one_of(&[self.roles, self.all_but(roles_of([A])), roles_of([A]), roles_of([A]), some_roles]);

        // If only a bare majority has voted, every one of these votes must have reached a disk.
        let (unreached, late_starters) =
            self.one_of(&[(NodeSet::EMPTY, one_role), (self.all_but(voters), voters.without(A))]);

        self.add([
            SyncTime(slow_disks, SLOW_SYNC_MS),
            CutOneWay(roles_of([A]), unreached),
            Submit(A),
            Until(Responded),
        ]);
        self.add(self.roles.iter().map(|role| Crash(role, Loss::All)));
        self.add([SyncTime(slow_disks, crate::bounds::SYNC), Heal, Wait(10)]);

        self.add(self.all_but(late_starters).iter().map(Restart));
        self.add([Until(Elected), Wait(50)]);
        self.add(late_starters.iter().map(Restart));
    }

    /// A new leader with a slow disk proposes to `B` alone, crashes, and campaigns again while `B` is down.
    fn new_leader_restarts(&mut self) {
        self.add([SyncTime(roles_of([C]), SLOW_SYNC_MS), FireTimers(C), Until(Elected), BindLeader(A)]);

        self.add([CutOneWay(roles_of([A]), self.all_but(roles_of([A, B])))]);
        self.add([Submit(A), Until(Proposed), Crash(A, Loss::None), Wait(10), Crash(B, Loss::All), Heal]);

        self.add([SyncTime(self.roles, crate::bounds::SYNC), Restart(A), FireTimers(A), Until(Elected)]);
        self.add([Submit(A), Until(Responded), Restart(B), Wait(100)]);
    }

    /// Restarts the nodes that have elected a new leader, and delivers the old leader's messages to them first.
    fn forgotten_promise(&mut self) {
        let voters = self.all_but(roles_of([A, B]));
        self.add([self.isolate(A), FireTimers(B), Until(Elected), BindLeader(B), Hold(roles_of([B]), voters)]);
        self.add(voters.iter().flat_map(|role| [Crash(role, Loss::None), Restart(role)]));
        self.add([Submit(B), Heal, Cut(roles_of([A]), roles_of([B])), Submit(A), Wait(20), Release, Wait(20), Heal]);
    }

    fn random_crashes(&mut self) {
        for _ in 0..2 + self.pick_below(4) {
            self.random_fault();
            let victim = self.pick_role();
            let loss = self.pick_loss();
            let downtime = self.one_of(&[1, 20, 400]);
            let moment = self.one_of(&[Elected, Proposed, Written, Responded]);

            self.add([Submit(A), Until(moment), Crash(victim, loss), Wait(downtime), Restart(victim), BindLeader(A)]);
        }
    }

    /// Adds one random change to the links or timers, followed by a command.
    fn random_fault(&mut self) {
        let role = self.pick_role();
        let group = self.pick_roles();
        let other_group = self.pick_roles();

        let faults = [
            Cut(group, self.all_but(group)),
            CutOneWay(group, other_group),
            Hold(group, other_group),
            FireTimers(role),
            Heal,
            Release,
        ];

        let fault = self.one_of(&faults);
        let delay = self.one_of(&[0, 3, 10, 50, 300]);
        self.add([fault, Submit(role), Wait(delay)]);
    }

    /// Returns the step that cuts `role` off from all the others.
    fn isolate(&self, role: Role) -> Step {
        Cut(roles_of([role]), self.all_but(roles_of([role])))
    }

    /// The largest minority that contains `A`.
    fn minority_with_leader(&self) -> Roles {
        NodeSet::first(self.roles.len() as u8 / 2)
    }

    /// The smallest majority that contains `A`.
    fn majority_with_leader(&self) -> Roles {
        NodeSet::first(self.roles.len() as u8 / 2 + 1)
    }

    fn all_but(&self, roles: Roles) -> Roles {
        self.roles.difference(roles)
    }

    fn pick_role(&mut self) -> Role {
        NodeId(1 + self.pick_below(self.roles.len() as u64) as u8)
    }

    /// Picks one or two roles.
    fn pick_roles(&mut self) -> Roles {
        roles_of([self.pick_role(), self.pick_role()])
    }

    fn pick_loss(&mut self) -> Loss {
        self.one_of(&[Loss::None, Loss::All, Loss::AllButLatest])
    }

    fn one_of<T: Copy>(&mut self, options: &[T]) -> T {
        options[self.pick_below(options.len() as u64) as usize]
    }

    fn pick_below(&mut self, end: u64) -> u64 {
        self.pick_count += 1;
        random(&[self.seed, self.pick_count]) % end
    }

    fn add(&mut self, steps: impl IntoIterator<Item = Step>) {
        self.steps.extend(steps);
    }
}

fn roles_of<const N: usize>(roles: [Role; N]) -> Roles {
    roles.into_iter().collect()
}
