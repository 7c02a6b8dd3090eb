//! The change that adds a learner together with its [role](Roles).

use alloc::string::{String, ToString};

use paxos_process::NodeId;

use crate::{Configuration, Goal, Members, Objection, Roles, roles::NOTE};

/// One call that adds a learner with its role. The learner gets the first unused ID from 1 on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addition {
    address: String,
    should_vote: bool,
    /// `None` if the change has no note.
    call: Option<u32>,
    planned: Option<NodeId>,
}

impl Addition {
    /// `call` is a random number, by which this call recognises its change.
    #[must_use]
    pub const fn new(address: String, should_vote: bool, call: u32) -> Self {
        Self { address, should_vote, call: Some(call), planned: None }
    }

    /// An addition without a role, for a leader that refuses the note as an
    /// [invalid address](Objection::InvalidAddress). It cannot tell its change from that of another such call with the
    /// same address.
    #[must_use]
    pub const fn without_note(address: String) -> Self {
        Self { address, should_vote: false, call: None, planned: None }
    }

    /// The ID in the last change that [`next`](Self::next) has returned. In the end, it is that of the new member.
    #[must_use]
    pub const fn id(&self) -> Option<NodeId> {
        self.planned
    }

    /// The change that adds the learner, or `None` if this call has added it. If another change was chosen instead of
    /// the last one, the result has the next unused ID.
    ///
    /// # Errors
    ///
    /// If another call has added a member with this address, or for the reasons of [`Goal::next`].
    pub fn next(&mut self, now: &Configuration) -> Result<Option<Members>, Objection> {
        let mut roles = Roles::of(&now.members);
        let is_own = |id| match self.call {
            Some(call) => roles.has_call(call),
            None => now.members.addresses.get(&id) == Some(&self.address) && roles.should_vote(id).is_none(),
        };
        if self.planned.is_some_and(is_own) {
            return Ok(None);
        }
        let id = now.unused().without(NOTE).iter().next().ok_or(Objection::NoIdLeft)?;
        let goal = Goal { joins: Some((id, self.address.clone())), only_learns: true, ..Goal::default() };
        let mut next = goal.next(now)?.expect("the ID is unused, so the goal is not reached");
        if let Some(call) = self.call {
            roles.add(id, self.should_vote, call, next.learners);
            if next.nodes().contains(NOTE) {
                return Err(Objection::InvalidAddress(roles.to_string()));
            }
            next.addresses.insert(NOTE, roles.to_string());
        }
        self.planned = Some(id);
        Ok(Some(next))
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use paxos_messages::Slot;

    use super::*;
    use crate::Change;

    const N4: NodeId = NodeId(4);

    fn first() -> Configuration {
        "members 0: n1 n2 n3; since s0".parse().unwrap()
    }

    /// The leader proposes `next`, and it is chosen. The change passes as text, as in the log.
    fn after(now: &Configuration, mut next: Members) -> Configuration {
        Roles::carry(&now.members, &mut next);
        now.after(Slot(1), &Change::To(next.to_string().parse().unwrap())).unwrap()
    }

    fn learner(id: NodeId, address: &str) -> Goal {
        Goal { joins: Some((id, address.into())), only_learns: true, ..Goal::default() }
    }

    #[test]
    fn of_two_overlapping_calls_each_gets_only_its_own_member_and_role() {
        for (votes, other) in [(true, "a:1"), (false, "a:1"), (true, "b:1"), (false, "b:1")] {
            let (mut winner, mut loser) =
                (Addition::new("a:1".into(), votes, 1), Addition::new(other.into(), !votes, 2));
            let mut unnoted = Addition::without_note("a:1".into());
            let [change, ..] = [&mut winner, &mut loser, &mut unnoted].map(|it| it.next(&first()).unwrap().unwrap());
            let mut now = after(&first(), change);
            assert_eq!(unnoted.next(&now), Err(Objection::Address(N4, "a:1".into())));
            match loser.next(&now) {
                Ok(change) => {
                    now = after(&now, change.unwrap());
                    assert_eq!((loser.next(&now), loser.id(), other), (Ok(None), Some(NodeId(5)), "b:1"));
                    assert_eq!(Roles::of(&now.members).should_vote(NodeId(5)), Some(!votes));
                }
                Err(objection) => assert_eq!(objection, Objection::Address(N4, other.into())),
            }
            assert_eq!((winner.next(&now), winner.id()), (Ok(None), Some(N4)));
            assert_eq!(Roles::of(&now.members).should_vote(N4), Some(votes));
        }
    }

    #[test]
    fn a_call_does_not_take_the_learner_of_an_operator() {
        let mut call = Addition::new("a:1".into(), true, 1);
        call.next(&first()).unwrap();
        let now = after(&first(), learner(N4, "a:1").next(&first()).unwrap().unwrap());
        assert_eq!(call.next(&now), Err(Objection::Address(N4, "a:1".into())));
        assert_eq!(Roles::of(&now.members).should_vote(N4), None);
    }

    #[test]
    fn an_operator_gets_no_learner_that_votes_or_will_vote() {
        for votes in [false, true] {
            let now = after(&first(), Addition::new("a:1".into(), votes, 1).next(&first()).unwrap().unwrap());
            assert_eq!(learner(N4, "a:1").check(&now), if votes { Err(Objection::Votes(N4)) } else { Ok(()) });
        }
        assert_eq!(learner(NodeId(1), "a:1").check(&first()), Err(Objection::Votes(NodeId(1))));
    }

    #[test]
    fn roles_outlast_other_changes_and_all_ids_fit() {
        let mut now = first();
        for id in 4..NodeId::LIMIT {
            let mut call = Addition::new(format!("a:{id}"), id % 2 == 0, id.into());
            now = after(&now, call.next(&now).unwrap().unwrap());
            now = after(&now, now.moved(&[(NodeId(1), format!("b:{id}"))].into()).unwrap());
            assert_eq!(call.next(&now), Ok(None));
        }
        let roles = Roles::of(&now.members);
        assert!((4..NodeId::LIMIT).all(|id| roles.should_vote(NodeId(id)) == Some(id % 2 == 0)));
        assert_eq!(Addition::new("c:1".into(), true, 0).next(&now), Err(Objection::NoIdLeft));
    }

    #[test]
    fn the_address_of_a_real_n0_is_no_note() {
        let now: Configuration = "members 1: n0 n1, n0 at a:1; since s0".parse().unwrap();
        assert!(matches!(Addition::new("b:1".into(), true, 1).next(&now), Err(Objection::InvalidAddress(_))));
        assert!(after(&now, "members 2: n1".parse().unwrap()).members.addresses.is_empty());
    }
}
