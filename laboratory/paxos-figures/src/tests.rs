//! Checks that the figures stored in the book match their *plans* (the files in `docs/figures` that describe them), and
//! that invalid plans and illegible figures are rejected. With `UPDATE_GOLDEN=1`, the stored figures are redrawn.

mod legend;
mod order;

use std::{fs, path::PathBuf};

use crate::{
    Plan,
    canvas::{Area, Canvas},
    draw,
};

fn workspace_path(file: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

fn read_file(file: &str) -> String {
    fs::read_to_string(workspace_path(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// Returns the sorted names of the files in a directory, without their extensions.
fn file_stems(directory: &str) -> Vec<String> {
    let files = fs::read_dir(workspace_path(directory)).expect("a folder").map(|file| file.expect("a file").path());
    let mut names: Vec<_> = files.map(|file| file.file_stem().expect("a name").display().to_string()).collect();
    names.sort();
    names
}

fn load_plan(name: &str) -> Result<Plan, String> {
    Plan::parse(&read_file(&format!("docs/figures/{name}.figure")))
}

/// Concatenates the pages of the book's "Learning Paxos" part.
fn learning_paxos_text() -> String {
    let summary = read_file("docs/src/SUMMARY.md");
    let parts = summary.split("\n# ").filter(|part| part.starts_with("Learning Paxos"));

    let mut text = String::new();
    for link in parts.flat_map(|part| part.split("](").skip(1)) {
        let (page, _) = link.split_once(')').unwrap();
        text += &read_file(&format!("docs/src/{page}"));
    }
    text.replace("\r\n", "\n")
}

#[test]
fn stored_figures_match_their_plans() {
    let mut failures = Vec::new();
    for name in file_stems("docs/figures") {
        let file = workspace_path(&format!("docs/src/figures/path/{name}.svg"));
        match load_plan(&name).and_then(|plan| draw(&plan, &read_file(&plan.script))) {
            Ok(figure) if std::env::var_os("UPDATE_GOLDEN").is_some() => fs::write(file, figure).expect("a file"),
            Ok(figure) if fs::read_to_string(file).is_ok_and(|stored| stored == figure) => {}
            Ok(_) => failures.push(format!("{name}: the stored figure differs: draw it with UPDATE_GOLDEN=1")),
            Err(reason) => failures.push(format!("{name}: {reason}")),
        }
    }

    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert_eq!(file_stems("docs/src/figures/path"), file_stems("docs/figures"), "each figure has a plan");
}

#[test]
fn learning_paxos_shows_each_figure_with_a_link_to_its_trace() {
    let mut remaining_text = learning_paxos_text();

    // Find each figure in the text, and remove it.
    for name in file_stems("docs/figures") {
        let Plan { script, is_corrected, title, .. } = load_plan(&name).expect("a plan");
        let script_name = workspace_path(&script).file_stem().expect("a name").display().to_string();
        let trace_name = if is_corrected { script_name + "-correct" } else { script_name };
        let markdown = format!("![{title}](figures/path/{name}.svg)\\\n[Whole trace](figures/runs/{trace_name}.svg)");

        assert!(remaining_text.contains(&markdown), "no page of the path has these lines:\n{markdown}");
        remaining_text = remaining_text.replace(&markdown, "");
    }

    // Any figure that remains has no plan. That is allowed for the two majorities, which show sets instead of a run,
    // and for the essay, which draws its own pictures.
    let is_exempt = |line: &str| line.contains("two-majorities.svg") || line.contains("](figures/invent/");
    let remaining_figures = remaining_text.lines().filter(|line| line.contains("![") && line.contains("](figures/"));
    let unplanned_figures: Vec<&str> = remaining_figures.filter(|line| !is_exempt(line)).collect();
    assert!(unplanned_figures.is_empty(), "these figures need a plan in docs/figures: {unplanned_figures:#?}");
}

#[test]
fn invalid_plans_and_oversized_figures_are_rejected() {
    let script = read_file("docs/scripts/two-proposers.script");
    for (plan_text, expected_error) in [
        ("rows end\nshow refuses\nmark refuses", "needs a title and a caption"),
        ("caption C\nshow refuses", "invalid line"),
        ("caption C\nrows crash n1", "cannot find the moment \"crash n1\""),
        ("caption C\nrows end\nshow votes", "no event matches \"votes\""),
        ("caption C\nrows end\nshow refuses", "marks no step"),
        ("caption C\nrows end\nshow refuses\nmark promises", "marks no step"),
        (
            "caption C\nmessages end\nshow Prepare, promises, Promise, Accept, refuses, Refused\nmark refuses",
            "pixels high",
        ),
        ("caption C\nrows end\nshow sends\nmark sends", "too wide"),
    ] {
        let error = Plan::parse(&format!("title T\n{plan_text}")).and_then(|plan| draw(&plan, &script)).unwrap_err();
        assert!(error.contains(expected_error), "{plan_text}: {error}");
    }
}

#[test]
fn illegible_labels_are_rejected() {
    let area = |x, y| Area { x, y, width: 40, height: 20 };
    // The second label sticks out of the figure, covers the first label, or lies on the frame of the highlight.
    let cases = [(area(340, 10), "is cut"), (area(110, 10), "overlaps"), (area(80, 50), "is crossed")];

    for (label_area, expected_error) in cases {
        let mut canvas = Canvas::default();
        canvas.draw_label(area(100, 10), "", &["promise"]);
        canvas.mark(area(100, 50));
        canvas.draw_label(label_area, "", &["promise"]);
        canvas.bottom = 100;

        let error = canvas.finish("T", "C").unwrap_err();
        assert!(error.contains(expected_error), "{error}");
    }
}

#[test]
fn a_highlight_that_touches_another_box_is_rejected() {
    let mut canvas = Canvas::default();
    canvas.mark(Area { x: 10, y: 10, width: 40, height: 20 });
    canvas.draw_box(Area { x: 53, y: 10, width: 40, height: 20 }, "open", &["a"]);
    canvas.bottom = 100;

    assert!(canvas.finish("T", "C").unwrap_err().contains("touches"));
}
