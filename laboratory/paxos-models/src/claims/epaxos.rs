//! The claims of Egalitarian Paxos.

use paxos::epaxos::{Note, Replica, Request};
use paxos_process::NodeId;
use paxos_sim::{Bounds, Script, Setting, World};

use super::{Claim, Protocol, full, majority, one_crash, short, short_crash};

/// The claims of Egalitarian Paxos. With three nodes, one answer is a fast quorum, so a validation can never fail. Five
/// nodes have too many runs, so these searches begin after the first steps, when two owners are cut off.
///
/// # Panics
///
/// Never, because the requests defined here are valid.
#[must_use]
pub fn epaxos() -> Vec<Claim> {
    let asks = |requests: &[(u8, &str)]| {
        Bounds::requests(
            requests
                .iter()
                .map(|(id, text)| (NodeId(*id), text.parse::<Request<Note>>().expect("a request")))
                .collect(),
        )
    };
    let claim =
        |name, setting, start, bounds, states| Claim::new(name, setting, Protocol::Epaxos(start, bounds), states);
    let (a, b, recover) = ((1, "x append a"), (3, "x append b"), (2, "recover c1.1"));
    let (three, five) = (majority(3), majority(5));
    let (again, other) = ((3, "recover c1.1"), (4, "recover c1.5"));
    let twice = |bounds| Bounds { duplicates: 1, ..bounds };
    vec![
        claim("epaxos-conflict-short", short(three), "", asks(&[a, b]), 94_053)
            .about("3-node EPaxos: 2 conflicting commands *"),
        claim("epaxos-recovery", full(three), "", asks(&[a, recover]), 310_870)
            .about("3-node EPaxos: 1 command, 1 recovery")
            .long(),
        claim("epaxos-conflict-recovery-short", short(three), "", asks(&[a, b, recover]), 830_972)
            .about("3-node EPaxos: 2 conflicting commands, 1 recovery *")
            .up_to(14)
            .long(),
        claim("epaxos-crash-short", short_crash(three), "", one_crash(3, asks(&[a])), 27_832)
            .about("3-node EPaxos: 1 command, 1 crash *"),
        claim("epaxos-recovery-crash-short", short_crash(three), "", one_crash(3, asks(&[a, recover])), 359_123)
            .about("3-node EPaxos: 1 command, 1 recovery, 1 crash *")
            .up_to(17)
            .long(),
        claim("epaxos-five-committed-short", short(five), COMMITTED, twice(asks(&[recover, again])), 42_058)
            .about("5-node EPaxos: 2 recoveries, a committed conflicting command, 1 duplicate message *"),
        claim("epaxos-five-waiting-short", short(five), WAITING, twice(asks(&[recover, other])), 18_344)
            .about("5-node EPaxos: 2 recoveries that doubt each other, 1 duplicate message *"),
    ]
}

/// The world after these commands of a script.
pub(super) fn after(commands: &str, setting: Setting) -> World<Replica<Note>> {
    let script = Script::parse(&format!("protocol epaxos\nnodes {}\n{commands}", setting.quorums.members().len()));
    let world = World::new(setting, |id| Replica::new(id, setting.quorums));
    script
        .and_then(|script| script.replay(world, &mut ()))
        .expect("the commands are possible")
        .world
        .with_nothing_spent()
}

/// Node 5 has committed its command. Only node 2 has the conflicting one of node 1.
const COMMITTED: &str = "request n1 x append a\nrequest n5 x append b\ndeliver n1 n2 PreAccept\ndeliver n5 n3 PreAccept\n\
    deliver n5 n4 PreAccept\ndeliver n3 n5 PreAcceptOk\ndeliver n4 n5 PreAcceptOk\ncut n1\ncut n5";
/// Node 1 has committed its command. Only node 4 has the conflicting one of node 5.
const WAITING: &str = "request n1 x append a\nrequest n5 x append b\ndeliver n1 n2 PreAccept\ndeliver n1 n3 PreAccept\n\
    deliver n5 n4 PreAccept\ndeliver n2 n1 PreAcceptOk\ndeliver n3 n1 PreAcceptOk\ncut n1\ncut n5";
