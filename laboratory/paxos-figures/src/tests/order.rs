//! Checks that every figure shows each node's sends, arrivals and other events in the order in which they happened.

use super::{file_stems, load_plan, read_file};
use crate::{
    messages::order::{self, Row, involves},
    plan::PanelKind,
    run::{Event, Run, Scene},
};

/// Calls `check` with each figure's name, its run and its scenes (the panels with their events), and fails if it
/// returns any problems.
fn check_each_figure(check: impl Fn(&str, &Run, &[Scene<'_>]) -> Vec<String>) {
    let mut failures = Vec::new();
    for name in file_stems("docs/figures") {
        let plan = load_plan(&name).expect("a plan");
        let run = Run::new(&read_file(&plan.script), plan.is_corrected).expect("a run");
        let problems = check(&name, &run, &run.scenes(&plan.panels).expect("scenes"));
        failures.extend(problems.into_iter().map(|problem| format!("{name}: {problem}")));
    }

    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn grouping_preserves_the_order_of_events_at_each_node() {
    check_each_figure(|_, run, scenes| {
        let groups: Vec<Vec<&Event>> = match scenes[0].panel.kind {
            PanelKind::Messages => order::arrange_rows(run, scenes).iter().map(Row::events).collect(),
            PanelKind::Rows => scenes.iter().flat_map(Scene::groups).collect(),
            PanelKind::Table | PanelKind::Skip => {
                scenes.iter().flat_map(|scene| &scene.events).map(|event| vec![*event]).collect()
            }
        };

        let is_in_order = |node: &&str| {
            let events_at_node = groups.iter().flatten().filter(|event| involves(run, event, node));
            events_at_node.map(|event| run.position(event)).is_sorted()
        };
        let misordered_nodes = run.node_names().into_iter().filter(|node| !is_in_order(node));
        misordered_nodes.map(|node| format!("the order at {node}")).collect()
    });
}

/// Checks the stored SVG file itself, so that it also catches bugs in the coordinates.
#[test]
fn each_arrow_starts_where_its_message_was_sent() {
    check_each_figure(|name, run, scenes| {
        if scenes[0].panel.kind != PanelKind::Messages {
            return Vec::new();
        }

        let svg = read_file(&format!("docs/src/figures/path/{name}.svg"));
        let events = order::events_with_sends(run, scenes);
        let shape_kind = |event: &&Event| {
            if event.is_send() {
                "send"
            } else if event.is_delivery() {
                "arrival"
            } else {
                "box"
            }
        };

        let find_mismatch = |node: &str| {
            let expected: Vec<&str> =
                events.iter().filter(|event| involves(run, event, node)).map(shape_kind).collect();
            let actual = shapes_on_timeline(&svg, node);
            (actual != expected).then(|| format!("{node} has {expected:?} in the run, and {actual:?} in the figure"))
        };
        run.node_names().into_iter().filter_map(find_mismatch).collect()
    });
}

/// Returns the kinds of the shapes that touch a node's timeline (`send`, `arrival` or `box`), from top to bottom.
fn shapes_on_timeline(svg: &str, node: &str) -> Vec<&'static str> {
    let attribute = |shape: &str, name: &str| -> i32 {
        let (_, rest) = shape.split_once(&format!(" {name}=\"")).expect("an attribute");
        rest[..rest.find('"').expect("its end")].parse().expect("a number")
    };

    // The SVG file has one element per line. The node's name is centred above its timeline.
    let shapes: Vec<&str> = svg.lines().collect();
    let name_label = shapes
        .iter()
        .find(|shape| shape.ends_with(&format!("\"><tspan>{node}</tspan></text>")) && shape.contains("middle"));
    let timeline_x = attribute(name_label.expect("the name of the node"), "x");

    // Collect the y coordinate and kind of each shape on the timeline. A box is followed by its label.
    let mut contacts = Vec::new();
    for (shape, next_shape) in shapes.iter().zip(&shapes[1..]) {
        if shape.starts_with("<line class=\"arrow\"") || shape.starts_with("<line class=\"lost\"") {
            if attribute(shape, "x1") == timeline_x {
                contacts.push((attribute(shape, "y1"), "send"));
            }
            if attribute(shape, "x2") == timeline_x {
                contacts.push((attribute(shape, "y2"), "arrival"));
            }
        } else if shape.starts_with("<rect class=\"box") {
            let left = attribute(shape, "x");
            let width = attribute(shape, "width");
            // A box across all timelines belongs to the nodes that its label names.
            let spans_all_nodes = width > crate::canvas::WIDTH / 2;
            let is_at_node = if spans_all_nodes {
                next_shape.contains(node)
            } else {
                left < timeline_x && timeline_x < left + width
            };
            if is_at_node {
                contacts.push((attribute(shape, "y"), "box"));
            }
        }
    }

    contacts.sort_unstable();
    contacts.dedup();
    contacts.into_iter().map(|(_, kind)| kind).collect()
}
