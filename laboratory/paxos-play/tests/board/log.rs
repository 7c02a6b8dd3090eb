//! Tests how the page shows a replicated log: the table of slots, which has a row for each node, and the client.
//!
//! The client's commands append to a replicated text. For example, `A1:x` is client A's first command and appends `x`.

use paxos_board::{Cell, View};

use crate::{mutant_script, show_final_position};

/// Elects n1, applies `commands` and returns the view. In both arguments, `; ` separates the lines of the script.
fn view_after(header: &str, commands: &str) -> View {
    let one_line_script = format!("protocol {header}; loopback at-once; request n1 campaign; stabilize; {commands}");
    let response = show_final_position(&one_line_script.replace("; ", "\n"));
    assert_eq!(response.problem, None);
    response.view
}

/// Renders a node's row of the table. `[a]` is a learned value, `a b1.1` is a vote for `a` in ballot 1.1, and `!` marks
/// a vote that isn't synced yet.
fn table_row(view: &View, node_index: usize) -> Vec<String> {
    let render_cell = |cell: &Cell| match (&cell.learned, &cell.vote) {
        (Some(value), _) => format!("[{value}]"),
        (None, Some(vote)) => format!("{} {}{}", vote.value, vote.ballot, if vote.is_synced { "" } else { "!" }),
        (None, None) if cell.is_in_snapshot => "snapshot".to_owned(),
        (None, None) => String::new(),
    };

    let columns = view.table.iter().flat_map(|table| &table.columns);
    columns.map(|column| render_cell(&column.cells[node_index])).collect()
}

/// Returns the result of each client call: its response, the reason why it failed, or `waits`.
fn client_results(view: &View) -> Vec<&str> {
    let calls = view.client.iter().flat_map(|client| &client.calls);
    calls.map(|call| call.answer.as_deref().or(call.failure.as_deref()).unwrap_or("waits")).collect()
}

#[test]
fn the_table_distinguishes_votes_learned_values_and_gaps() {
    for header in ["multi; nodes 3", "small; nodes 3"] {
        let view = view_after(
            header,
            "request n1 propose a; stabilize; request n1 propose b; request n1 propose c; sync; \
             deliver n1 n2 Accept b1.1 s2; crash n1",
        );
        assert_eq!(table_row(&view, 0), ["[a]", "b b1.1", "c b1.1", ""], "{header}");
        assert_eq!(table_row(&view, 1)[1..], ["", "c b1.1!", ""], "{header}");
    }

    let basic_view = show_final_position("protocol basic\nnodes 3\nrequest n1 propose a\nstabilize").view;
    assert_eq!(table_row(&basic_view, 0), ["[a]"]);
}

#[test]
fn a_raft_entry_keeps_its_term() {
    let view = view_after(
        "raft; nodes 3; disk at-once",
        "request n1 propose a; stabilize; crash n1; request n2 campaign; deliver; deliver",
    );
    assert_eq!(table_row(&view, 1), ["[no-op]", "a t1", "no-op t2", ""]);
}

#[test]
fn the_table_lists_each_slots_voters() {
    let header = "multi; nodes 4; option members 3; option window 2";
    // For each slot: the number of voters, and whether an undecided membership change could still replace them.
    let voter_counts = |view: View| -> Vec<_> {
        let columns = view.table.expect("a table").columns.into_iter();
        columns.map(|column| (column.voters.expect("voters").len(), column.may_change)).collect()
    };

    let change = "request n1 propose members 1: n1 n2 n3 n4, window 2";
    assert_eq!(voter_counts(view_after(header, change)), [(3, false), (3, false), (3, true), (3, true)]);

    let view = view_after(header, &format!("{change}; stabilize"));
    assert!(view.summary.len() < 20 && view.effects.len() > 100, "{:?}", view.summary);
    assert_eq!(voter_counts(view), [(3, false), (3, false), (4, false), (4, false)]);
}

#[test]
fn a_retried_command_is_executed_once_but_a_new_one_is_executed_too() {
    // The second command either retries `A1:x` or appends the same letter under a new sequence number.
    let cases = [("A1:x", "x"), ("A2:x", "xx")];
    let runs = ["multi", "small", "raft"].into_iter().flat_map(|protocol| cases.map(|case| (protocol, case)));

    for (protocol, (second_command, expected_text)) in runs {
        let commands = format!(
            "request n1 propose A1:x; crash n1; stabilize; request n2 campaign; stabilize; \
             request n2 propose {second_command}; stabilize; request n2 read 1; stabilize"
        );
        let view = view_after(&format!("{protocol}; nodes 3"), &commands);

        assert_eq!(client_results(&view), ["no response: n1 crashed", expected_text, expected_text], "{protocol}");
        assert!(
            view.client.is_some_and(|client| client.node == "n2" && client.again.as_deref() == Some(second_command))
        );
    }
}

#[test]
fn a_snapshot_carries_the_text_and_the_clients_sequence_numbers() {
    let commands = "cut n1 n3; request n1 propose A1:x; stabilize; request n1 compact s1 x; \
                    request n1 propose B1:y; stabilize; request n1 compact s2 xy; heal n1 n3; \
                    request n1 propose A1:x; stabilize; fire n1 Heartbeat; stabilize";
    let view = view_after("multi; nodes 3; disk at-once; option retain 0", commands);

    assert_eq!(table_row(&view, 2), ["snapshot", "snapshot", "[A1:x]", ""]);
    assert_eq!(view.nodes[2].text.as_deref(), Some("xy"));
}

#[test]
fn a_new_leader_is_shown_as_taking_over_until_it_can_serve() {
    for header in ["multi; nodes 3; disk at-once", "raft; nodes 3; disk at-once"] {
        let commands =
            "request n1 propose a; crash n1; stabilize; request n2 campaign; deliver; deliver; request n2 read 1";
        let view = view_after(header, commands);
        assert!(view.nodes[1].is_taking_over && !view.summary.concat().contains("no leader"), "{header}");
        assert_eq!(client_results(&view)[1], "rejected: n2 is still taking over");

        let view = view_after(header, &format!("{commands}; stabilize; request n2 read 2"));
        let heartbeat = view.messages.iter().find(|message| message.to == "n3").expect("a heartbeat");
        assert_eq!(heartbeat.says, "n2 checks that it is still the leader before serving a read");
        assert!(!view.nodes[1].is_taking_over && !heartbeat.is_routine);
    }
}

#[test]
fn a_space_separates_a_word_from_an_appended_letter() {
    let view = view_after("multi; nodes 3", "request n1 propose blue; request n1 propose A1:x; stabilize");
    assert_eq!(client_results(&view), ["blue", "blue x"]);
}

/// L8 is a *mutant*, a protocol with one deliberate bug.
#[test]
fn only_a_text_that_contradicts_the_chosen_values_is_marked_wrong() {
    let view = show_final_position(&format!("{}stabilize\nfire n1 Heartbeat\nstabilize", mutant_script("L8"))).view;
    let texts: Vec<_> = view.nodes.iter().map(|node| (node.text.as_deref(), node.is_text_wrong)).collect();
    assert!(texts.contains(&(Some("b"), true)) && !texts.contains(&(Some("a"), true)), "{texts:?}");
}

#[test]
fn the_page_explains_why_a_restarted_node_ignores_a_probe() {
    for (option, fault, reason) in [
        ("option leases 1", "", "a leader may still hold a lease that depends on it."),
        ("option leases 0", "lose n2; ", "it has lost its disk."),
    ] {
        let commands = format!("crash n2; {fault}restart n2; fire n3 Election; deliver n3 n2 Probe");
        let view = view_after(&format!("multi; nodes 3; disk at-once; {option}"), &commands);
        assert_eq!(view.reasons, [format!("n2 ignores n3's Probe because {reason}")]);
    }
}

#[test]
fn the_quiz_closes_once_the_table_shows_the_answer() {
    let is_open = |commands| view_after("multi; nodes 3; disk at-once", commands).question.expect("a question").is_open;
    assert!(is_open("request n1 propose a; deliver"));
    assert!(!is_open("request n1 propose a; stabilize"));
}
