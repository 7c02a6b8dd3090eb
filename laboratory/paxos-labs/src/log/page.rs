//! The page of `paxos lab play` for a lab of the log.

use std::{process::ExitCode, sync::OnceLock};

use paxos_board::{Board, MOST_NODES, Offer};
use paxos_lab_log::{PROTOCOL, Rules, game};
use paxos_sim::Script;

use crate::page::{OFFER, answer};

/// The rules of the nodes.
static RULES: OnceLock<Rules> = OnceLock::new();

const LOG: Offer = Offer { board, protocols: || vec![(PROTOCOL, "Multi-Paxos with your own rule")], ..OFFER };

/// Answers questions until the input ends.
pub(crate) fn run(lab: &str, rules: Rules) -> ExitCode {
    _ = RULES.set(rules);
    // With fixed voters, the nodes would not call the rules of lab 12.
    let nodes = if lab == "members" { "nodes 5\noption members 3\noption window 2" } else { "nodes 3" };
    answer(LOG, format!("protocol {PROTOCOL}\n{nodes}\ndisk at-once\nloopback at-once\n"))
}

fn board(head: &str) -> Result<Box<dyn Board>, String> {
    let header = Script::parse(head).map_err(|error| error.to_string())?.header;
    if header.protocol != PROTOCOL || header.mutant.is_some() {
        return Err(
            "this page can only run the labs' log with your own rule. Use `paxos play` for anything else".to_owned()
        );
    }
    if MOST_NODES < header.quorums.members().len() {
        return Err(format!("the page can show at most {MOST_NODES} nodes"));
    }
    Ok(Box::new(game(header, RULES.get_or_init(Rules::correct), None)?.with_unknown_rule()))
}

#[cfg(test)]
mod tests {
    use paxos_board::Replay;
    use paxos_lab_log::Wrong;

    use super::*;

    #[test]
    fn the_nodes_have_the_rule_of_the_student() {
        let wrong = Wrong::named("once-snapshot").expect("a wrong version");
        _ = RULES.set((wrong.rules)());
        let show = |script: &str| Replay::new(LOG).show(script, None, &[]);
        assert!(show(wrong.script).is_err(), "there are no mutants");
        let end = show(&wrong.script.replace("mutant once-snapshot\n", "")).expect("the run is possible");
        assert_eq!((end.problem, end.view.nodes[0].text.as_deref()), (None, Some("xx")));

        // A student can reach each rule with a button.
        for (head, name) in [("", "Snapshot"), ("option members 2\n", "Change voters")] {
            let script = format!("protocol lab\nnodes 3\n{head}request n1 campaign\nstabilize\n");
            let view = show(&script).expect("a cluster").view;
            let button = view.nodes[0].requests.iter().find(|request| request.name == name).expect("a button");
            assert_eq!(show(&(script + &button.command)).expect("a cluster").problem, None);
        }
    }
}
