//! The table of slots, and the client of a log.

use paxos_board::{Cell, View};

use crate::{mutant, shown};

/// The view after n1 is elected, and after these commands. A semicolon separates them.
fn after(head: &str, commands: &str) -> View {
    let answer = shown(
        &format!("protocol {head}; loopback at-once; request n1 campaign; stabilize; {commands}").replace("; ", "\n"),
    );
    assert_eq!(answer.problem, None);
    answer.view
}

/// A row of the table: `[a]` is learned, `a b1.1` is a vote, and `!` marks what is not on the disk.
fn row(view: &View, node: usize) -> Vec<String> {
    let text = |cell: &Cell| match (&cell.learned, &cell.vote) {
        (Some(value), _) => format!("[{value}]"),
        (None, Some(vote)) => format!("{} {}{}", vote.value, vote.ballot, if vote.is_synced { "" } else { "!" }),
        (None, None) => if cell.is_in_snapshot { "snapshot" } else { "" }.to_owned(),
    };
    view.table.iter().flat_map(|table| &table.columns).map(|column| text(&column.cells[node])).collect()
}

fn results(view: &View) -> Vec<&str> {
    let calls = view.client.iter().flat_map(|client| &client.calls);
    calls.map(|call| call.answer.as_deref().or(call.failure.as_deref()).unwrap_or("waits")).collect()
}

#[test]
fn the_table_tells_votes_learned_values_and_holes_apart() {
    for head in ["multi; nodes 3", "small; nodes 3"] {
        let view = after(
            head,
            "request n1 propose a; stabilize; request n1 propose b; request n1 propose c; sync; deliver n1 n2 Accept b1.1 s2; crash n1",
        );
        assert_eq!(row(&view, 0), ["[a]", "b b1.1", "c b1.1", ""], "{head}");
        assert_eq!(row(&view, 1)[1..], ["", "c b1.1!", ""], "{head}");
    }
    assert_eq!(row(&shown("protocol basic\nnodes 3\nrequest n1 propose a\nstabilize").view, 0), ["[a]"]);
}

#[test]
fn an_entry_of_raft_keeps_its_term() {
    let view = after(
        "raft; nodes 3; disk at-once",
        "request n1 propose a; stabilize; crash n1; request n2 campaign; deliver; deliver",
    );
    assert_eq!(row(&view, 1), ["[no-op]", "a t1", "no-op t2", ""]);
}

#[test]
fn the_table_names_the_voters_of_each_slot() {
    let head = "multi; nodes 4; option members 3; option window 2";
    let voters = |view: View| -> Vec<_> {
        let columns = view.table.expect("a table").columns.into_iter();
        columns.map(|column| (column.voters.expect("voters").len(), column.may_change)).collect()
    };
    let change = "request n1 propose members 1: n1 n2 n3 n4, window 2";
    assert_eq!(voters(after(head, change)), [(3, false), (3, false), (3, true), (3, true)]);
    let view = after(head, &format!("{change}; stabilize"));
    assert!(view.summary.len() < 20 && 100 < view.effects.len(), "{:?}", view.summary);
    assert_eq!(voters(view), [(3, false), (3, false), (4, false), (4, false)]);
}

#[test]
fn a_repeated_command_is_executed_once_and_a_new_number_again() {
    for (protocol, (again, text)) in
        ["multi", "small", "raft"].into_iter().flat_map(|it| [(it, ("A1:x", "x")), (it, ("A2:x", "xx"))])
    {
        let commands = format!(
            "request n1 propose A1:x; crash n1; stabilize; request n2 campaign; stabilize; request n2 propose {again}; \
             stabilize; request n2 read 1; stabilize"
        );
        let view = after(&format!("{protocol}; nodes 3"), &commands);
        assert_eq!(results(&view), ["no response: n1 crashed", text, text], "{protocol}");
        assert!(view.client.is_some_and(|client| client.node == "n2" && client.again.as_deref() == Some(again)));
    }
}

#[test]
fn a_snapshot_brings_the_text_and_the_numbers_of_the_clients() {
    let commands = "cut n1 n3; request n1 propose A1:x; stabilize; request n1 compact s1 x; \
                    request n1 propose B1:y; stabilize; request n1 compact s2 xy; heal n1 n3; \
                    request n1 propose A1:x; stabilize; fire n1 Heartbeat; stabilize";
    let view = after("multi; nodes 3; disk at-once; option retain 0", commands);
    assert_eq!(row(&view, 2), ["snapshot", "snapshot", "[A1:x]", ""]);
    assert_eq!(view.nodes[2].text.as_deref(), Some("xy"));
}

#[test]
fn an_elected_node_says_that_it_still_takes_over() {
    for head in ["multi; nodes 3; disk at-once", "raft; nodes 3; disk at-once"] {
        let commands =
            "request n1 propose a; crash n1; stabilize; request n2 campaign; deliver; deliver; request n2 read 1";
        let view = after(head, commands);
        assert!(view.nodes[1].is_taking_over && !view.summary.concat().contains("no leader"), "{head}");
        assert_eq!(results(&view)[1], "rejected: n2 is still taking over");
        let view = after(head, &format!("{commands}; stabilize; request n2 read 2"));
        let question = view.messages.iter().find(|message| message.to == "n3").expect("a heartbeat");
        assert_eq!(question.says, "n2 checks that it is still the leader before serving a read");
        assert!(!view.nodes[1].is_taking_over && !question.is_routine);
    }
}

#[test]
fn a_word_and_a_letter_stay_apart() {
    let view = after("multi; nodes 3", "request n1 propose blue; request n1 propose A1:x; stabilize");
    assert_eq!(results(&view), ["blue", "blue x"]);
}

#[test]
fn the_chosen_values_decide_which_text_is_wrong() {
    let view = shown(&format!("{}stabilize\nfire n1 Heartbeat\nstabilize", mutant("L8"))).view;
    let marked: Vec<_> = view.nodes.iter().map(|node| (node.text.as_deref(), node.is_text_wrong)).collect();
    assert!(marked.contains(&(Some("b"), true)) && !marked.contains(&(Some("a"), true)), "{marked:?}");
}

#[test]
fn a_node_says_why_it_ignores_a_probe_after_its_start() {
    for (head, fault, why) in [
        ("option leases 1", "", "a leader may still hold a lease that depends on it."),
        ("option leases 0", "lose n2; ", "it has lost its disk."),
    ] {
        let commands = format!("crash n2; {fault}restart n2; fire n3 Election; deliver n3 n2 Probe");
        let view = after(&format!("multi; nodes 3; disk at-once; {head}"), &commands);
        assert_eq!(view.reasons, [format!("n2 ignores n3's Probe because {why}")]);
    }
}

#[test]
fn the_page_does_not_ask_what_the_table_says() {
    let is_open = |commands| after("multi; nodes 3; disk at-once", commands).question.expect("a question").is_open;
    assert!(is_open("request n1 propose a; deliver") && !is_open("request n1 propose a; stabilize"));
}
