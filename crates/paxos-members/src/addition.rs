//! Plans the membership change that adds a learner (a non-voting member) and records its [role](Roles), which says
//! whether the learner should later become a voter.
//!
//! The role is stored in the *roles note*, a text that the change carries in place of node 0's address.

use alloc::string::{String, ToString};

use paxos_process::NodeId;

use crate::{Configuration, Goal, Members, Objection, Roles, roles::NOTE_ID};

/// A single request to add a learner with a given role. The learner gets the lowest unused ID, starting at 1.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addition {
    address: String,
    /// Whether the learner should be promoted to a voter once it has caught up.
    should_vote: bool,
    /// The ID of this request, or `None` if the change has no roles note.
    request_id: Option<u32>,
    /// The learner's ID in the most recently planned change.
    planned_id: Option<NodeId>,
}

impl Addition {
    /// Creates a request to add a learner at `address`. `request_id` is a random number by which the request recognises
    /// its own change.
    #[must_use]
    pub const fn new(address: String, should_vote: bool, request_id: u32) -> Self {
        Self { address, should_vote, request_id: Some(request_id), planned_id: None }
    }

    /// Creates a request that doesn't record a role, for a leader that rejects the roles note as an
    /// [invalid address](Objection::InvalidAddress). Two such requests with the same address can't tell their changes
    /// apart.
    #[must_use]
    pub const fn without_note(address: String) -> Self {
        Self { address, should_vote: false, request_id: None, planned_id: None }
    }

    /// Returns the learner's ID in the last change that [`next`](Self::next) returned. Once the addition is complete,
    /// this is the new member's ID.
    #[must_use]
    pub const fn id(&self) -> Option<NodeId> {
        self.planned_id
    }

    /// Returns the change that adds the learner, or `None` if this request has already added it. If a different change
    /// was chosen in place of the previous attempt, the new attempt uses the next unused ID.
    ///
    /// # Errors
    ///
    /// Returns an error if another request has added a member with this address, if no ID is left, if node 0 is a
    /// member and so can't hold the note, or if [`Goal::next`] fails.
    pub fn next(&mut self, current: &Configuration) -> Result<Option<Members>, Objection> {
        let mut roles = Roles::of(&current.members);
        // Without a request ID, the best evidence is a member with the same address and no recorded role.
        let is_own_learner = |id| match self.request_id {
            Some(request_id) => roles.has_request(request_id),
            None => current.members.addresses.get(&id) == Some(&self.address) && roles.should_vote(id).is_none(),
        };
        if self.planned_id.is_some_and(is_own_learner) {
            return Ok(None);
        }

        let id = current.unused().without(NOTE_ID).iter().next().ok_or(Objection::NoIdLeft)?;
        let goal = Goal { joins: Some((id, self.address.clone())), only_learns: true, ..Goal::default() };
        let mut next_members = goal.next(current)?.expect("the ID is unused, so the goal is not reached");

        if let Some(request_id) = self.request_id {
            roles.add(id, self.should_vote, request_id, next_members.learners);
            if next_members.nodes().contains(NOTE_ID) {
                return Err(Objection::InvalidAddress(roles.to_string()));
            }
            next_members.addresses.insert(NOTE_ID, roles.to_string());
        }

        self.planned_id = Some(id);
        Ok(Some(next_members))
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use paxos_messages::Slot;

    use super::*;
    use crate::Change;

    const N4: NodeId = NodeId(4);

    fn initial_configuration() -> Configuration {
        "members 0: n1 n2 n3; since s0".parse().unwrap()
    }

    /// Returns the configuration after the leader has proposed `next_members` and the change has been chosen. The
    /// change is converted to text and back, as it would be in the log.
    fn apply_change(current: &Configuration, mut next_members: Members) -> Configuration {
        Roles::copy_forward(&current.members, &mut next_members);
        current.after(Slot(1), &Change::To(next_members.to_string().parse().unwrap())).unwrap()
    }

    fn learner_goal(id: NodeId, address: &str) -> Goal {
        Goal { joins: Some((id, address.into())), only_learns: true, ..Goal::default() }
    }

    #[test]
    fn concurrent_requests_each_get_their_own_member_and_role() {
        for (should_vote, loser_address) in [(true, "a:1"), (false, "a:1"), (true, "b:1"), (false, "b:1")] {
            let mut winner = Addition::new("a:1".into(), should_vote, 1);
            let mut loser = Addition::new(loser_address.into(), !should_vote, 2);
            let mut without_note = Addition::without_note("a:1".into());

            // All three plan a change from the same configuration, but only the winner's is chosen.
            let [change, ..] = [&mut winner, &mut loser, &mut without_note]
                .map(|addition| addition.next(&initial_configuration()).unwrap().unwrap());
            let mut current = apply_change(&initial_configuration(), change);

            assert_eq!(without_note.next(&current), Err(Objection::Address(N4, "a:1".into())));
            // The loser gets the next ID if its address differs from the winner's, and is rejected otherwise.
            match loser.next(&current) {
                Ok(change) => {
                    current = apply_change(&current, change.unwrap());
                    assert_eq!((loser.next(&current), loser.id(), loser_address), (Ok(None), Some(NodeId(5)), "b:1"));
                    assert_eq!(Roles::of(&current.members).should_vote(NodeId(5)), Some(!should_vote));
                }
                Err(rejection) => assert_eq!(rejection, Objection::Address(N4, loser_address.into())),
            }

            assert_eq!((winner.next(&current), winner.id()), (Ok(None), Some(N4)));
            assert_eq!(Roles::of(&current.members).should_vote(N4), Some(should_vote));
        }
    }

    #[test]
    fn a_request_does_not_claim_a_learner_added_by_an_operator() {
        let mut addition = Addition::new("a:1".into(), true, 1);
        addition.next(&initial_configuration()).unwrap();
        let current = apply_change(
            &initial_configuration(),
            learner_goal(N4, "a:1").next(&initial_configuration()).unwrap().unwrap(),
        );

        assert_eq!(addition.next(&current), Err(Objection::Address(N4, "a:1".into())));
        assert_eq!(Roles::of(&current.members).should_vote(N4), None);
    }

    #[test]
    fn a_current_or_future_voter_cannot_be_added_as_a_learner() {
        for should_vote in [false, true] {
            let change = Addition::new("a:1".into(), should_vote, 1).next(&initial_configuration()).unwrap().unwrap();
            let current = apply_change(&initial_configuration(), change);
            let expected = if should_vote { Err(Objection::Votes(N4)) } else { Ok(()) };
            assert_eq!(learner_goal(N4, "a:1").check(&current), expected);
        }
        assert_eq!(learner_goal(NodeId(1), "a:1").check(&initial_configuration()), Err(Objection::Votes(NodeId(1))));
    }

    #[test]
    fn roles_survive_other_changes_until_the_ids_run_out() {
        let mut current = initial_configuration();
        for id in 4..NodeId::LIMIT {
            let mut addition = Addition::new(format!("a:{id}"), id % 2 == 0, id.into());
            current = apply_change(&current, addition.next(&current).unwrap().unwrap());
            // Moving n1 is a change that carries no note of its own.
            current = apply_change(&current, current.moved(&[(NodeId(1), format!("b:{id}"))].into()).unwrap());
            assert_eq!(addition.next(&current), Ok(None));
        }

        let roles = Roles::of(&current.members);
        assert!((4..NodeId::LIMIT).all(|id| roles.should_vote(NodeId(id)) == Some(id % 2 == 0)));
        assert_eq!(Addition::new("c:1".into(), true, 0).next(&current), Err(Objection::NoIdLeft));
    }

    #[test]
    fn the_address_of_a_real_n0_is_not_treated_as_a_note() {
        let current: Configuration = "members 1: n0 n1, n0 at a:1; since s0".parse().unwrap();
        assert!(matches!(Addition::new("b:1".into(), true, 1).next(&current), Err(Objection::InvalidAddress(_))));
        assert!(apply_change(&current, "members 2: n1".parse().unwrap()).members.addresses.is_empty());
    }
}
