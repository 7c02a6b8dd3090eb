//! Tests this crate's guarantees: the same data produces the same bytes, text can't inject markup, and any data
//! produces a figure.

use std::{env, fs};

use paxos_plot::{Axis, Bar, Bars, Chart, Curve, Curves, Figure, Line, Point, Report, Section, Series, Table};

/// Compares drawings with stored ones that were checked by eye. `UPDATE_GOLDEN=1` writes the stored drawings again.
/// Look at them before you commit them.
#[test]
fn figures_look_as_they_did() {
    for name in ["curves", "bars"] {
        // Each element gets its own line, so that a difference is easy to read.
        let (path, drawn) = (format!("tests/golden/{name}.svg"), sample(name).svg().replace("><", ">\n<") + "\n");
        if env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(&path, &drawn).unwrap();
        }
        assert!(drawn == fs::read_to_string(&path).unwrap(), "{path} differs: UPDATE_GOLDEN=1 writes it again");
    }
}

/// A small figure with every kind of element of its chart, as a report stores it.
fn sample(name: &str) -> Figure {
    serde_json::from_slice(&fs::read(format!("tests/golden/{name}.json")).unwrap()).unwrap()
}

#[test]
fn a_report_can_be_drawn_again_from_a_file() {
    let mut report = a_report(sample("curves"));
    let again = |report: &Report| serde_json::from_str::<Report>(&serde_json::to_string(report).unwrap()).unwrap();
    assert_eq!(again(&report), report);
    assert_eq!(again(&report).html(), report.html());
    // JSON has no NaN or infinity, but the drawing is the same.
    report.sections[0].figures[0] = curve(vec![Point::exact(1.0, 2.0), Point::exact(2.0, f64::INFINITY)]);
    let figure = |report: &Report| report.sections[0].figures[0].svg();
    assert_eq!(figure(&again(&report)), figure(&report));
}

/// The bars of an old heat map have its numbers.
#[test]
fn a_heat_map_of_an_old_report_becomes_bars() {
    let axis = r#"{"label":"sync","unit":"","log":false}"#;
    let stored = format!(
        r#"{{"Grid":{{"x":{axis},"y":{axis},"columns":["1","8"],"rows":["2 ms"],"unit":"1/s",
            "panels":[{{"title":"Raft","cells":[[7.0,null]]}}]}}}}"#
    );
    let Chart::Bars(bars) = serde_json::from_str(&stored).unwrap() else { panic!("it becomes bars") };
    assert_eq!(bars.groups, ["2 ms, 1", "2 ms, 8"]);
    assert_eq!(bars.series[0].bars, [Some(Bar { value: 7.0, low: 7.0, high: 7.0, theory: None }), None]);
}

/// HTML in a text is escaped, wherever the text is in a report.
#[test]
fn no_text_becomes_markup() {
    let text = || "<script>alert(\"1\" & '2')</script>\u{1b}".to_owned();
    let axis = || Axis::new(&text(), &text(), false);
    let curve = Curve { name: text(), hue: 0, line: Line::Measured, points: vec![Point::exact(1.0, 1.0)] };
    let marks = vec![paxos_plot::Mark { x: 1.0, text: text() }];
    let series = vec![Series { name: text(), hue: 0, bars: vec![None] }];
    let charts = [
        Chart::Curves(Curves { x: axis(), y: axis(), curves: vec![curve], marks }),
        Chart::Bars(Bars { y: axis(), groups: vec![text()], series }),
    ];
    let figure = |chart| Figure::new(&text(), &text(), &text(), chart);
    let figures = charts.map(|chart| Figure { notes: vec![text()], command: text(), ..figure(chart) });
    for figure in &figures {
        assert_harmless(&figure.svg());
    }
    let table = Table { caption: text(), head: vec![text()], rows: vec![vec![text()]] };
    let section =
        Section { name: text(), heading: text(), text: vec![text()], tables: vec![table], figures: figures.to_vec() };
    let report = Report { title: text(), lead: vec![text()], facts: vec![(text(), text())], sections: vec![section] };
    assert_harmless(&report.html());
}

fn assert_harmless(markup: &str) {
    assert!(markup.contains("&lt;script&gt;"));
    assert!(!markup.contains("<script"));
    assert!(!markup.contains("alert(\""), "a quote could end an attribute");
    assert!(!markup.contains('\u{1b}'), "XML must not contain it");
}

#[test]
fn values_without_a_position_are_left_out_and_counted() {
    let points = vec![Point::exact(1.0, 1.0), Point::exact(2.0, f64::NAN), Point::exact(f64::INFINITY, 1.0)];
    assert!(curve(points).svg().contains("2 values are left out"));
    let with_a_hole = Point { x: 1.0, y: 1.0, low: f64::NAN, high: 2.0 };
    assert!(curve(vec![with_a_hole]).svg().contains("1 value is left out"));
    assert!(!curve(vec![Point::exact(1.0, 1.0)]).svg().contains("left out"));
    let Chart::Curves(mut curves) = curve(vec![Point::exact(1.0, 0.0), Point::exact(1.0, 1.0)]).chart else { panic!() };
    curves.y.log = true;
    assert!(figure(Chart::Curves(curves)).svg().contains("1 value is left out"));
    let bars = vec![Some(Bar { value: f64::NAN, low: 0.0, high: 0.0, theory: None }), None];
    let series = vec![Series { name: "Raft".into(), hue: 0, bars }];
    let bars = Bars { y: Axis::default(), groups: vec!["3 nodes".into(), "5 nodes".into()], series };
    let svg = figure(Chart::Bars(bars)).svg();
    assert!(svg.contains("1 value is left out") && svg.contains(">void, or not run</text>"));
}

#[test]
fn a_line_does_not_hide_another() {
    let line = |factor: f64| line((1..9).map(f64::from).map(|x| Point::exact(x, factor * x)).collect());
    let both =
        |factor| figure(Chart::Curves(Curves { curves: vec![line(1.0), line(factor)], ..Curves::default() })).svg();
    let says = "Where lines coincide, the line behind is drawn wider.";
    assert!(both(1.0).contains("line under1 h0") && both(1.0).contains(says));
    assert!(!both(2.0).contains("line under1 h0") && !both(2.0).contains(says));
}

#[test]
fn a_figure_without_values_says_so() {
    assert!(curve(Vec::new()).svg().contains("No value to show"));
    assert!(figure(Chart::Bars(Bars::default())).svg().contains("No value to show"));
    assert!(Report::default().html().ends_with("</html>"));
}

#[test]
fn a_report_needs_no_other_files() {
    let html = a_report(sample("curves")).html();
    let namespace = "http://www.w3.org/2000/svg";
    let elsewhere = html.replace(namespace, "");
    for link in ["http:", "https:", "url(", "@import", "<script", "<link"] {
        assert!(!elsewhere.contains(link), "{link}");
    }
    assert!(html.contains("<a href=\"#curves\">"), "the contents lead to the figure");
    assert!(html.contains("<figure id=\"curves\">"));
}

/// Verdicts have colours. Cells with numbers are aligned to the right, but a sentence that begins with a number is not,
/// and neither is a number in a column with other texts.
#[test]
fn a_cell_keeps_its_text_and_gets_a_class() {
    let sentence = "3 nodes: a leader that asks fewer nodes answers more";
    let columns = [["yes", "no, 3 lost"], ["void: too short", "no disk"], ["1.5", "0.77 ms"], [sentence, "1.5"]];
    let rows = [0, 1].map(|row| columns.map(|column| column[row].to_owned()).to_vec()).to_vec();
    let table = Table { rows, ..Table::default() };
    let section = Section { tables: vec![table], ..Section::default() };
    let html = Report { sections: vec![section], ..Report::default() }.html();
    let classes = [["yes", "no"], ["void", ""], ["number", "number"], ["", ""]];
    for (cell, class) in columns.concat().into_iter().zip(classes.concat()) {
        let class = if class.is_empty() { String::new() } else { format!(" class=\"{class}\"") };
        assert!(html.contains(&format!("<td{class}>{cell}</td>")), "{cell}: {html}");
    }
}

fn a_report(figure: Figure) -> Report {
    let section = Section { name: "one".into(), heading: "One".into(), figures: vec![figure], ..Section::default() };
    Report { title: "Report".into(), sections: vec![section], ..Report::default() }
}

fn line(points: Vec<Point>) -> Curve {
    Curve { name: "Raft".into(), hue: 0, line: Line::Measured, points }
}

fn curve(points: Vec<Point>) -> Figure {
    figure(Chart::Curves(Curves { curves: vec![line(points)], ..Curves::default() }))
}

fn figure(chart: Chart) -> Figure {
    Figure::new("a", "A", "", chart)
}
