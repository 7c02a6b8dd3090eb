//! Backs the `paxos lab play` page for labs 7 to 12, with nodes that follow the student's rules.

use std::{process::ExitCode, sync::OnceLock};

use paxos_board::{Board, MAX_NODES, Offer};
use paxos_lab_log::{PROTOCOL, Rules, game};
use paxos_sim::Script;

use crate::page::{OFFER, serve_queries};

/// The student's rules, which every node follows.
static RULES: OnceLock<Rules> = OnceLock::new();

/// What the page offers: only the labs' log with the student's rules.
const LOG_OFFER: Offer =
    Offer { board: create_board, protocols: || vec![(PROTOCOL, "Multi-Paxos with your own rule")], ..OFFER };

/// Serves the page's queries until standard input is closed.
pub(crate) fn run(lab: &str, rules: Rules) -> ExitCode {
    _ = RULES.set(rules);
    // With fixed voters, the nodes would not call the rules of lab 12.
    let nodes = if lab == "members" { "nodes 5\noption members 3\noption window 2" } else { "nodes 3" };
    serve_queries(LOG_OFFER, format!("protocol {PROTOCOL}\n{nodes}\ndisk at-once\nloopback at-once\n"))
}

/// Creates the page's state from a script's header.
fn create_board(header_text: &str) -> Result<Box<dyn Board>, String> {
    let header = Script::parse(header_text).map_err(|error| error.to_string())?.header;
    if header.protocol != PROTOCOL || header.mutant.is_some() {
        return Err(
            "this page can only run the labs' log with your own rule. Use `paxos play` for anything else".to_owned()
        );
    }
    if header.quorums.members().len() > MAX_NODES {
        return Err(format!("the page can show at most {MAX_NODES} nodes"));
    }

    Ok(Box::new(game(header, RULES.get_or_init(Rules::correct), None)?.with_unknown_rule()))
}

#[cfg(test)]
mod tests {
    use paxos_board::Replay;
    use paxos_lab_log::Wrong;

    use super::*;

    #[test]
    fn nodes_follow_the_students_rules() {
        let wrong = Wrong::named("once-snapshot").expect("a wrong version");
        _ = RULES.set((wrong.rules)());
        let show = |script: &str| Replay::new(LOG_OFFER).show(script, None, &[]);

        assert!(show(wrong.script).is_err(), "there are no mutants");
        let final_state = show(&wrong.script.replace("mutant once-snapshot\n", "")).expect("the run is possible");
        assert_eq!((final_state.problem, final_state.view.nodes[0].text.as_deref()), (None, Some("xx")));

        // The page has buttons for the requests that trigger the snapshot and membership rules.
        for (options, button_name) in [("", "Snapshot"), ("option members 2\n", "Change voters")] {
            let script = format!("protocol lab\nnodes 3\n{options}request n1 campaign\nstabilize\n");
            let view = show(&script).expect("a cluster").view;
            let button = view.nodes[0].requests.iter().find(|request| request.name == button_name).expect("a button");
            assert_eq!(show(&(script + &button.command)).expect("a cluster").problem, None);
        }
    }
}
