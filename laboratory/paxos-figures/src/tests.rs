//! The figures of the book are current, and a figure that is hard to read is refused.

mod legend;
mod order;

use std::{fs, path::PathBuf};

use crate::{
    Plan,
    canvas::{Area, Canvas},
    draw,
};

fn path(file: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../..").join(file)
}

fn read(file: &str) -> String {
    fs::read_to_string(path(file)).unwrap_or_else(|error| panic!("{file}: {error}"))
}

/// The names of the files in a folder, without their endings.
fn names(folder: &str) -> Vec<String> {
    let files = fs::read_dir(path(folder)).expect("a folder").map(|file| file.expect("a file").path());
    let mut names: Vec<_> = files.map(|file| file.file_stem().expect("a name").display().to_string()).collect();
    names.sort();
    names
}

fn plan(name: &str) -> Result<Plan, String> {
    Plan::parse(&read(&format!("docs/figures/{name}.figure")))
}

#[test]
fn each_figure_is_drawn_from_its_run() {
    let mut wrong = Vec::new();
    for name in names("docs/figures") {
        let file = path(&format!("docs/src/figures/path/{name}.svg"));
        match plan(&name).and_then(|plan| draw(&plan, &read(&plan.script))) {
            Ok(figure) if std::env::var_os("UPDATE_GOLDEN").is_some() => fs::write(file, figure).expect("a file"),
            Ok(figure) if fs::read_to_string(file).is_ok_and(|stored| stored == figure) => {}
            Ok(_) => wrong.push(format!("{name}: the stored figure differs: draw it with UPDATE_GOLDEN=1")),
            Err(why) => wrong.push(format!("{name}: {why}")),
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(names("docs/src/figures/path"), names("docs/figures"), "each figure has a plan");
}

#[test]
fn the_path_shows_each_figure_with_a_link_to_its_whole_trace() {
    let summary = read("docs/src/SUMMARY.md");
    let parts = summary.split("\n# ").filter(|part| part.starts_with("Learning Paxos"));
    let links = parts.flat_map(|part| part.split("](").skip(1));
    let pages: String = links.map(|link| read(&format!("docs/src/{}", &link[..link.find(')').unwrap()]))).collect();
    let mut rest = pages.replace("\r\n", "\n");
    for name in names("docs/figures") {
        let Plan { script, is_corrected, title, .. } = plan(&name).expect("a plan");
        let run = path(&script).file_stem().expect("a name").display().to_string();
        let run = if is_corrected { run + "-correct" } else { run };
        let lines = format!("![{title}](figures/path/{name}.svg)\\\n[Whole trace](figures/runs/{run}.svg)");
        assert!(rest.contains(&lines), "no page of the path has these lines:\n{lines}");
        rest = rest.replace(&lines, "");
    }
    // The two majorities are sets, not a run. The essay draws its own pictures.
    let is_exempt = |line: &str| line.contains("two-majorities.svg") || line.contains("](figures/invent/");
    let others = rest.lines().filter(|line| line.contains("![") && line.contains("](figures/"));
    let others: Vec<&str> = others.filter(|line| !is_exempt(line)).collect();
    assert!(others.is_empty(), "these figures need a plan in docs/figures: {others:#?}");
}

#[test]
fn a_plan_cannot_show_what_does_not_happen_or_does_not_fit() {
    let script = read("docs/scripts/two-proposers.script");
    for (lines, problem) in [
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
        let error = Plan::parse(&format!("title T\n{lines}")).and_then(|plan| draw(&plan, &script)).unwrap_err();
        assert!(error.contains(problem), "{lines}: {error}");
    }
}

#[test]
fn a_label_that_cannot_be_read_is_refused() {
    let area = |x, y| Area { x, y, width: 40, height: 20 };
    for (place, problem) in [(area(340, 10), "is cut"), (area(110, 10), "overlaps"), (area(80, 50), "is crossed")] {
        let mut canvas = Canvas::default();
        canvas.label(area(100, 10), "", &["promise"]);
        canvas.mark(area(100, 50));
        canvas.label(place, "", &["promise"]);
        canvas.bottom = 100;
        let error = canvas.finish("T", "C").unwrap_err();
        assert!(error.contains(problem), "{error}");
    }
}

#[test]
fn the_frame_of_the_mark_touches_no_other_box() {
    let mut canvas = Canvas::default();
    canvas.mark(Area { x: 10, y: 10, width: 40, height: 20 });
    canvas.boxed(Area { x: 53, y: 10, width: 40, height: 20 }, "open", &["a"]);
    canvas.bottom = 100;
    assert!(canvas.finish("T", "C").unwrap_err().contains("touches"));
}
