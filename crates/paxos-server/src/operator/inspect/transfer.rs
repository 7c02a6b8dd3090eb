//! Makes another node the leader, for `paxos kv transfer`.

use std::{
    fmt, thread,
    time::{Duration, Instant},
};

use paxos_host::readiness::Verdict;
use paxos_kv::{Ask, client::Config, members::Configuration};
use paxos_messages::Ballot;
use paxos_process::NodeId;

use super::{
    Inspected, connect, inspect_patiently, is_leaderless, leader, measure, patience, silent_leader, unanswered,
};
use crate::operator::{readiness::Obstacle, survey::bind, wording::each_inspected};

/// Makes `node` the leader. Returns the leader that was asked to hand over, or `None` if the node already led.
///
/// # Errors
///
/// At once if the protocol of the store has no leader, or if the node is no voter, is down, or is catching up. Also if
/// the node does not become the leader before the deadline, or if other nodes are [elected instead](Transfers).
///
/// # Panics
///
/// If `config` does not contain the node.
pub fn transfer(config: &Config, node: NodeId, deadline: Instant) -> Result<Option<NodeId>, TransferError> {
    let begin = Instant::now();
    let mut asked = None;
    let mut inspected = Inspected::new();
    let mut unable = None;
    let mut transfers = Transfers::default();
    let config = &mut config.clone();
    let mut is_late = deadline <= Instant::now();
    while !is_late {
        // The last look comes after the last request, and has time of its own. Otherwise, no node would seem to lead.
        is_late = deadline <= Instant::now();
        let until = deadline.max(Instant::now() + patience(config));
        inspected = bind(config, until).map_or_else(unanswered, |()| inspect_patiently(config, until));
        if is_leaderless(&inspected) {
            return Err(TransferError::Leaderless);
        }
        let found = leader(&inspected);
        if found == Some(node) {
            return Ok(asked);
        } else if is_late {
            break;
        }
        // A leader with an older program has no verdict.
        let measured = found.and_then(|from| measure(config, from, |it| it == node, deadline).ok());
        let verdict = measured.as_ref().and_then(|leader| leader.followers.get(&node).copied());
        unable = verdict.map_or(unable, Result::err);
        if let Some(why) = measured.and_then(|leader| no_voter(node, &leader.members?)) {
            return Err(TransferError::Failed(why));
        } else if verdict.is_some_and(|verdict| is_hopeless(verdict, inspected[&node].is_ok(), begin.elapsed())) {
            break;
        }
        if let Some(from) = found.filter(|_| verdict.map_or(inspected[&node].is_ok(), |verdict| verdict.is_ok())) {
            if !transfers.may_ask(inspected[&from].as_ref().ok().and_then(|leader| leader.status.ballot)) {
                let why = "Its disk or network link may be too slow to win an election, or someone else may be \
                           transferring leadership";
                return Err(TransferError::Failed(format!(
                    "{node} did not become the leader, because {from} was elected instead. {why}"
                )));
            }
            asked = Some(from);
            // A node does not answer this request. The second deadline only leaves time for the request to arrive.
            let _ = connect(config, from, deadline)
                .and_then(|mut leader| leader.ask(&Ask::Transfer(node).into(), Instant::now() + BETWEEN_LOOKS));
        } else {
            thread::sleep(BETWEEN_LOOKS);
        }
    }
    // If the node doesn't respond to this command either, the error already says so.
    let unable = unable.filter(|_| !matches!(inspected.get(&node), Some(Err(_))));
    let unable = unable.map(|why| format!(". {node} cannot vote now because it {why}")).unwrap_or_default();
    let open = asked
        .map(|from| {
            format!(
                ". {from} was asked to transfer leadership, so {node} may still be elected, unless that attempt has \
                 already failed. After a failed attempt, a leader ignores transfers to {node} for 16 election timeouts"
            )
        })
        .unwrap_or_default();
    let outcome = if asked.is_some() {
        format!("{node} has not become the leader")
    } else {
        format!("leadership was not transferred to {node}")
    };
    Err(TransferError::Failed(format!("{outcome}: {}{unable}{open}", obstacle(config, node, &inspected))))
}

/// Why `node` cannot lead the members `now`, if it is not one of their voters.
fn no_voter(node: NodeId, now: &Configuration) -> Option<String> {
    if now.members.learners.contains(node) {
        Some(format!("{node} is a learner, and only voters can lead. First run `paxos members promote {}`", node.0))
    } else {
        (!now.members.voters().contains(node)).then(|| format!("{node} is no longer a voter, so it cannot lead"))
    }
}

/// Whether a caller that has `waited` so long gives up after this verdict of the leader. A node that `answers` the
/// caller may have just started, so it gets some time to connect to the leader.
fn is_hopeless(verdict: Verdict, answers: bool, waited: Duration) -> bool {
    match verdict {
        Ok(_) | Err(Obstacle::Unmeasured) => false,
        Err(Obstacle::Behind) => true,
        Err(_) => !answers || TO_CONNECT <= waited,
    }
}

/// Why a node does not lead, as far as this is known.
fn obstacle(config: &Config, node: NodeId, inspected: &Inspected) -> String {
    let leader = leader(inspected).and_then(|leader| Some((leader, inspected[&leader].as_ref().ok()?)));
    match (inspected.get(&node), leader) {
        (None, _) => "there was no time to ask the nodes".into(),
        (Some(Err(error)), Some(_)) => format!("no response from {}: {error}", config.nodes[&node]),
        (Some(_), None) => {
            let silent = silent_leader(inspected).map(|silent| format!(". {silent}")).unwrap_or_default();
            format!("no leader was found; {}{silent}", each_inspected(inspected))
        }
        (Some(Ok(own)), Some((leader, its))) => {
            let [own, its] = [own, its].map(|inspection| inspection.status.applied.0);
            format!("{leader} is the leader (applied slots: {its} on {leader}, {own} on {node})")
        }
    }
}

/// The reason why a node did not become the leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TransferError {
    /// The protocol of the store has no leader.
    Leaderless,
    /// The node did not become the leader in time. The text says why, as far as this is known.
    Failed(String),
}

impl fmt::Display for TransferError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Leaderless => {
                f.write_str("cannot transfer leadership: this store has no leader, because every node serves clients")
            }
            Self::Failed(why) => f.write_str(why),
        }
    }
}

impl std::error::Error for TransferError {}

/// The ballots whose leaders one caller has asked to hand over.
///
/// A request to hand over has no answer, so the caller repeats it until its node leads. But if another node is elected,
/// the caller cannot tell a failed election from the work of another caller. Two callers could then undo each other's
/// work until their deadlines, and each election pauses the clients.
#[derive(Clone, Debug, Default)]
pub struct Transfers(Vec<Option<Ballot>>);

impl Transfers {
    /// Whether the caller may ask the leader of this ballot. If not, it must give up.
    pub fn may_ask(&mut self, ballot: Option<Ballot>) -> bool {
        if !self.0.contains(&ballot) && self.0.len() < ELECTIONS {
            self.0.push(ballot);
        }
        self.0.contains(&ballot)
    }
}

/// How many elections a caller may cause. The second one is for a first one that has failed. If the old leader was
/// re-elected, it ignores the requests until its backoff ends, so the second attempt needs a deadline beyond that.
const ELECTIONS: usize = 2;
/// The pause between a request to change the leader and the next check which node leads.
const BETWEEN_LOOKS: Duration = Duration::from_millis(200);
/// The time in which a node that has started connects to its leader.
const TO_CONNECT: Duration = Duration::from_secs(3);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_caller_waits_only_for_a_node_that_may_have_just_started() {
        let gives_up = |verdict| {
            [(false, 0), (true, 0), (true, 3)].map(|(answers, s)| is_hopeless(verdict, answers, Duration::from_secs(s)))
        };
        assert_eq!([gives_up(Ok(Duration::ZERO)), gives_up(Err(Obstacle::Unmeasured))], [[false; 3]; 2]);
        assert_eq!(gives_up(Err(Obstacle::Silent)), [true, false, true]);
        assert_eq!(gives_up(Err(Obstacle::Behind)), [true; 3]);
    }

    #[test]
    fn a_caller_repeats_a_lost_request_but_causes_only_two_elections() {
        let mut transfers = Transfers::default();
        let asks = [1, 1, 1, 2, 2, 3].map(|round| transfers.may_ask(Some(Ballot { round, node: NodeId(1) })));
        assert_eq!(asks, [true, true, true, true, true, false]);
    }
}
