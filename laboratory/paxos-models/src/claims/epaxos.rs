//! The model checker searches for Egalitarian Paxos (EPaxos).
//!
//! The node that proposes a command is its *owner*. If the owner fails, another node can finish the command by
//! *recovering* it.

use paxos::epaxos::{Note, Replica, Request};
use paxos_process::NodeId;
use paxos_sim::{Bounds, Script, Setting, Tunable as _, Tuning, World};

use super::{Claim, Protocol, full_setting, majority, short_crash_setting, short_setting, with_one_crash};

/// Returns the claims about Egalitarian Paxos.
///
/// With three nodes, a single reply completes a fast quorum, so the validation step of a recovery can never fail. Five
/// nodes have too many runs to search from the initial state, so those searches start from a prepared state in which
/// two owners are cut off.
///
/// # Panics
///
/// Never, because the requests defined here are valid.
#[must_use]
pub fn epaxos() -> Vec<Claim> {
    let parse_bounds = |requests: &[(u8, &str)]| {
        Bounds::requests(
            requests
                .iter()
                .map(|(id, text)| (NodeId(*id), text.parse::<Request<Note>>().expect("a request")))
                .collect(),
        )
    };
    let claim =
        |name, setting, setup, bounds, states| Claim::new(name, setting, Protocol::Epaxos(setup, bounds), states);

    // Each request is paired with the node that receives it. `c1.5` is the first command that node 5 owns.
    let append_a = (1, "x append a");
    let append_b = (3, "x append b");
    let recover = (2, "recover c1.1");
    let three_nodes = majority(3);
    let five_nodes = majority(5);
    let recover_same = (3, "recover c1.1");
    let recover_other = (4, "recover c1.5");
    let with_duplicate = |bounds| Bounds { duplicates: 1, ..bounds };

    vec![
        claim("epaxos-conflict-short", short_setting(three_nodes), "", parse_bounds(&[append_a, append_b]), 94_053)
            .about("3-node EPaxos: 2 conflicting commands *"),
        claim("epaxos-recovery", full_setting(three_nodes), "", parse_bounds(&[append_a, recover]), 310_870)
            .about("3-node EPaxos: 1 command, 1 recovery")
            .slow(),
        claim(
            "epaxos-conflict-recovery-short",
            short_setting(three_nodes),
            "",
            parse_bounds(&[append_a, append_b, recover]),
            830_972,
        )
        .about("3-node EPaxos: 2 conflicting commands, 1 recovery *")
        .max_depth(14)
        .slow(),
        claim(
            "epaxos-crash-short",
            short_crash_setting(three_nodes),
            "",
            with_one_crash(3, parse_bounds(&[append_a])),
            27_832,
        )
        .about("3-node EPaxos: 1 command, 1 crash *"),
        claim(
            "epaxos-recovery-crash-short",
            short_crash_setting(three_nodes),
            "",
            with_one_crash(3, parse_bounds(&[append_a, recover])),
            359_123,
        )
        .about("3-node EPaxos: 1 command, 1 recovery, 1 crash *")
        .max_depth(17)
        .slow(),
        claim(
            "epaxos-five-committed-short",
            short_setting(five_nodes),
            COMMITTED_SETUP,
            with_duplicate(parse_bounds(&[recover, recover_same])),
            42_058,
        )
        .about("5-node EPaxos: 2 recoveries, a committed conflicting command, 1 duplicate message *"),
        claim(
            "epaxos-five-waiting-short",
            short_setting(five_nodes),
            WAITING_SETUP,
            with_duplicate(parse_bounds(&[recover, recover_other])),
            18_344,
        )
        .about("5-node EPaxos: 2 recoveries that doubt each other, 1 duplicate message *"),
    ]
}

/// Returns the world that results from running the script `commands` on a new cluster. Their requests and faults don't
/// count towards the bounds of the search that follows.
pub(super) fn prepared_world(commands: &str, setting: Setting) -> World<Replica<Note>> {
    let script = Script::parse(&format!("protocol epaxos\nnodes {}\n{commands}", setting.quorums.members().len()));
    let world = World::new(setting, |id| Replica::new(id, setting.quorums).tuned(Tuning::NONE));
    script
        .and_then(|script| script.replay(world, &mut ()))
        .expect("the commands are possible")
        .world
        .with_nothing_spent()
}

/// A setup script in which node 5 commits its command, while node 1's conflicting command reaches only node 2.
const COMMITTED_SETUP: &str = "request n1 x append a\nrequest n5 x append b\ndeliver n1 n2 PreAccept\ndeliver n5 n3 PreAccept\n\
    deliver n5 n4 PreAccept\ndeliver n3 n5 PreAcceptOk\ndeliver n4 n5 PreAcceptOk\ncut n1\ncut n5";

/// A setup script in which node 1 commits its command, while node 5's conflicting command reaches only node 4.
const WAITING_SETUP: &str = "request n1 x append a\nrequest n5 x append b\ndeliver n1 n2 PreAccept\ndeliver n1 n3 PreAccept\n\
    deliver n5 n4 PreAccept\ndeliver n2 n1 PreAcceptOk\ndeliver n3 n1 PreAcceptOk\ncut n1\ncut n5";
