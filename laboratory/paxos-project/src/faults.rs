//! Draws the steps of a plan from a seed.
//!
//! Random faults rarely show a mistake of safety, because it needs several events in one order. So most plans consist
//! of *episodes*, each of which aims at one rule. They also judge progress. `search.rs` finds what no episode expects.

use paxos_process::{NodeId, NodeSet};

use crate::{
    Stage,
    step::{
        Lost,
        Moment::{Answered, Elected, Led, Proposed, Written},
        Role, Roles, Step,
        Step::{Aim, Command, Crash, Cut, Disk, Heal, Hold, Hurry, Mute, Noise, Release, Restart, Until, Wait},
        random,
    },
};

/// The nodes of a run, and its steps.
pub(crate) fn draw(stage: Stage, has_bare_majority: bool, seed: u64) -> (NodeSet, Vec<Step>) {
    let all = NodeSet::first(if stage == Stage::Economy || random(&[seed]).is_multiple_of(2) { 3 } else { 5 });
    let mut draw = Draw { seed, drawn: 0, all, steps: Vec::new() };
    let episodes: &[fn(&mut Draw)] = match stage {
        Stage::Agree => &[Draw::burst, Draw::slow_followers],
        Stage::FailOver => &[Draw::crash_after_answer, Draw::crash_in_burst, Draw::crash_at_any_time],
        Stage::BadNetwork => {
            &[Draw::noise, Draw::minority, Draw::rivals, Draw::old_promise, Draw::old_vote, Draw::any_links]
        }
        Stage::Restart => {
            &[Draw::power_cut, Draw::short_crash, Draw::forgotten_promise, Draw::any_crashes, Draw::rivals, Draw::noise]
        }
        Stage::Economy => return (all, Vec::new()),
    };
    // In stage 2, each episode crashes one node, and a majority must remain.
    let most = if stage == Stage::FailOver { all.len() as u64 / 2 } else { 3 };
    for _ in 0..=draw.below(most) {
        draw.add([Until(Led), Aim(A)]);
        if draw.below(3) != 0 {
            let pause = draw.below(150);
            draw.add([Command(A), Until(Answered), Wait(pause), Aim(A)]);
        }
        draw.one_of(episodes)(&mut draw);
    }
    if has_bare_majority {
        draw.add([Until(Led), Aim(A)]);
        draw.one_of::<fn(&mut Draw)>(&[Draw::burst, Draw::long_old_log])(&mut draw);
    }
    (all, draw.steps)
}

/// The roles that stay down at the end of a plan with a bare majority.
pub(crate) fn staying_down(nodes: NodeSet) -> Roles {
    nodes.iter().filter(|role| ![A, B].contains(role)).take(nodes.len() / 2).collect()
}

/// At the beginning of an episode, `A` is the leader.
const A: Role = NodeId(1);
const B: Role = NodeId(2);
const C: Role = NodeId(3);

struct Draw {
    seed: u64,
    drawn: u64,
    all: Roles,
    steps: Vec<Step>,
}

impl Draw {
    /// Several commands are in flight, and one goes to a node that may not lead.
    fn burst(&mut self) {
        for _ in 0..2 + self.below(5) {
            let (any, pause) = (self.role(), self.below(4));
            let to = self.one_of(&[A, A, A, any]);
            self.add([Command(to), Wait(pause)]);
        }
    }

    /// Only a minority gets a proposal soon, so the leader must wait.
    fn slow_followers(&mut self) {
        self.add([Hold(set([A]), self.rest(self.minority_of_leader())), Command(A), Wait(30), Release]);
    }

    /// The smallest majority has voted, and the next leader may be outside of it.
    fn crash_after_answer(&mut self) {
        let late = self.rest(self.majority_of_leader());
        self.add([Hold(set([A]), late), Command(A), Until(Answered), Crash(A, Lost::All), Release, Until(Elected)]);
    }

    fn crash_in_burst(&mut self) {
        self.add([Command(A), Command(A), Until(Proposed), Crash(A, Lost::Earlier), Until(Elected)]);
    }

    fn crash_at_any_time(&mut self) {
        self.burst();
        let (pause, any, lost) = (self.below(12), self.role(), self.lost());
        let victim = self.one_of(&[A, A, A, any]);
        self.add([Wait(pause), Crash(victim, lost)]);
    }

    fn noise(&mut self) {
        let rates = [(); 3].map(|()| self.one_of(&[0, 10, 30, 60]));
        self.add([Noise(rates)]);
        self.burst();
        let pause = self.below(600);
        self.add([Wait(pause), Noise([0; 3])]);
    }

    /// The leader is in a minority that repeats its votes. The majority elects another leader, and both get commands.
    fn minority(&mut self) {
        let (few, pause) = (self.minority_of_leader(), self.below(300));
        self.add([Cut(few, self.rest(few)), Noise([0, 60, 0]), Command(A), Until(Elected), Noise([0; 3])]);
        self.add([Aim(C), Command(C), Until(Answered), Command(A), Wait(pause), Heal]);
    }

    /// The log of `A` is the longest, but the others have a newer one. Their leader is `C`, which will stay down.
    fn long_old_log(&mut self) {
        self.add([Cut(set([A]), self.rest(set([A])))]);
        let commands = 1 + self.below(5);
        self.add((0..commands).flat_map(|_| [Command(A), Wait(5)]));
        self.add([Until(Elected), Aim(C), Command(C), Until(Answered), Wait(10)]);
    }

    /// Leaders follow each other, and each reaches only some nodes. So the votes of a slot differ in their ballots.
    fn rivals(&mut self) {
        for _ in 0..2 + self.below(3) {
            let (few, next) = (self.roles().with(A), self.role());
            let (few, pause) = (self.one_of(&[few, set([A])]), self.below(20));
            self.add([Heal, Cut(few, self.rest(few)), Command(A), Wait(pause), Heal]);
            self.add([Cut(set([A]), self.rest(set([A]))), Hurry(next), Until(Elected), Aim(A)]);
        }
        self.add([Heal]);
    }

    /// The promises for a campaign of `B` arrive in its next campaign, after the others have chosen more commands.
    fn old_promise(&mut self) {
        let (own, others) = (set([B]), self.rest(set([B])));
        self.add([Hold(others, own), Hurry(B), Wait(15), Mute(own, others), Until(Elected), Aim(A)]);
        self.add([Command(A), Until(Answered), Hurry(B), Hurry(B), Wait(3), Release, Command(B), Heal, Wait(50)]);
    }

    /// A vote of `B` for `A` arrives when `A` leads again, and proposes the value of `C` in the same slot.
    fn old_vote(&mut self) {
        let (pair, rival) = (set([A, B]), set([C]));
        self.add([Cut(pair, self.rest(pair)), Hold(set([B]), set([A])), Command(A), Wait(15)]);
        self.add([Cut(set([B]), self.rest(set([B]))), Hurry(C), Until(Elected), Aim(C), Heal]);
        self.add([Mute(self.rest(set([B])), set([B])), Cut(rival, self.rest(set([A, C]))), Command(C), Wait(60)]);
        self.add([Hurry(A), Until(Elected), Mute(set([A]), self.rest(set([A, C]))), Wait(15), Release, Wait(15), Heal]);
    }

    fn any_links(&mut self) {
        for _ in 0..3 + self.below(8) {
            self.any_step();
        }
    }

    /// All nodes crash right after an answer, while some disks are slow. Only a majority returns at first.
    fn power_cut(&mut self) {
        let (some, any, voters) = (self.roles(), set([self.role()]), self.majority_of_leader());
        let slow = self.one_of(&[self.all, self.rest(set([A])), set([A]), set([A]), some]);
        // If only the smallest majority has voted, each of its votes must be on a disk.
        let (unreached, late) = self.one_of(&[(NodeSet::EMPTY, any), (self.rest(voters), voters.without(A))]);
        self.add([Disk(slow, 80), Mute(set([A]), unreached), Command(A), Until(Answered)]);
        self.add(self.all.iter().map(|role| Crash(role, Lost::All)));
        self.add([Disk(slow, crate::bounds::SYNC), Heal, Wait(10)]);
        self.add(self.rest(late).iter().map(Restart));
        self.add([Until(Elected), Wait(50)]);
        self.add(late.iter().map(Restart));
    }

    /// A new leader with a slow disk proposes to `B` alone, crashes, and campaigns again while `B` is down.
    fn short_crash(&mut self) {
        self.add([Disk(set([C]), 80), Hurry(C), Until(Elected), Aim(A), Mute(set([A]), self.rest(set([A, B])))]);
        self.add([Command(A), Until(Proposed), Crash(A, Lost::None), Wait(10), Crash(B, Lost::All), Heal]);
        self.add([Disk(self.all, crate::bounds::SYNC), Restart(A), Hurry(A), Until(Elected)]);
        self.add([Command(A), Until(Answered), Restart(B), Wait(100)]);
    }

    /// The nodes that have elected a new leader restart, and then hear from the old one first.
    fn forgotten_promise(&mut self) {
        let voters = self.rest(set([A, B]));
        self.add([Cut(set([A]), self.rest(set([A]))), Hurry(B), Until(Elected), Aim(B), Hold(set([B]), voters)]);
        self.add(voters.iter().flat_map(|role| [Crash(role, Lost::None), Restart(role)]));
        self.add([Command(B), Heal, Cut(set([A]), set([B])), Command(A), Wait(20), Release, Wait(20), Heal]);
    }

    fn any_crashes(&mut self) {
        for _ in 0..2 + self.below(4) {
            self.any_step();
            let (victim, lost, down) = (self.role(), self.lost(), self.one_of(&[1, 20, 400]));
            let moment = self.one_of(&[Elected, Proposed, Written, Answered]);
            self.add([Command(A), Until(moment), Crash(victim, lost), Wait(down), Restart(victim), Aim(A)]);
        }
    }

    fn any_step(&mut self) {
        let (role, some, others) = (self.role(), self.roles(), self.roles());
        let faults = [Cut(some, self.rest(some)), Mute(some, others), Hold(some, others), Hurry(role), Heal, Release];
        let (fault, pause) = (self.one_of(&faults), self.one_of(&[0, 3, 10, 50, 300]));
        self.add([fault, Command(role), Wait(pause)]);
    }

    /// The largest minority that contains `A`.
    fn minority_of_leader(&self) -> Roles {
        NodeSet::first(self.all.len() as u8 / 2)
    }

    /// The smallest majority that contains `A`.
    fn majority_of_leader(&self) -> Roles {
        NodeSet::first(self.all.len() as u8 / 2 + 1)
    }

    fn rest(&self, roles: Roles) -> Roles {
        self.all.difference(roles)
    }

    fn role(&mut self) -> Role {
        NodeId(1 + self.below(self.all.len() as u64) as u8)
    }

    fn roles(&mut self) -> Roles {
        set([self.role(), self.role()])
    }

    fn lost(&mut self) -> Lost {
        self.one_of(&[Lost::None, Lost::All, Lost::Earlier])
    }

    fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len() as u64) as usize]
    }

    fn below(&mut self, end: u64) -> u64 {
        self.drawn += 1;
        random(&[self.seed, self.drawn]) % end
    }

    fn add(&mut self, steps: impl IntoIterator<Item = Step>) {
        self.steps.extend(steps);
    }
}

fn set<const N: usize>(roles: [Role; N]) -> Roles {
    roles.into_iter().collect()
}
