//! Renders a report's summary table, as HTML or for a terminal.
//!
//! The summary is stored as an ordinary [`Section`] called [`SECTION_NAME`], so every version can read a saved report.
//! Each row of its table has a name, a measure, any number of results, a reason and the name of a figure. A result may
//! end with [`BEST_MARK`] and [`WARNING_MARK`]. The section's first paragraph is a note on the whole table, and the
//! others are the warnings. In a reason or in the note, a name in backticks refers to another section.

use maud::{Html, html};

use crate::{Report, Section};

/// The name of the section that holds the summary.
pub const SECTION_NAME: &str = "summary";
/// Follows a result that is the best in its row, or is tied with the best.
pub const BEST_MARK: char = '*';
/// Follows a result that has a warning.
pub const WARNING_MARK: char = '†';

impl Report {
    /// Returns the summary, if the report has one.
    pub fn summary(&self) -> Option<&Section> {
        self.sections.iter().find(|section| section.name == SECTION_NAME)
    }
}

/// Renders the summary for a terminal, with a row's direction and reason below it.
pub fn text(section: &Section) -> String {
    let rows = rows(section);
    let label = |row: &Row<'_>| format!("{}: {}", row.name, row.measure.split(';').next().unwrap_or_default());
    let label_width =
        rows.iter().map(|row| label(row).chars().count()).fold(section.heading.chars().count(), usize::max);
    let width_of = |column: usize| {
        let results = rows.iter().filter_map(|row| row.results.get(column));
        results.map(|result| split_marks(result)).map(|(value, _)| value.chars().count()).fold(0, usize::max)
    };

    let mut lines = Vec::new();
    for (index, row) in rows.iter().enumerate() {
        let is_header = index == 0;
        let mut line = format!("{:label_width$} ", if is_header { section.heading.clone() } else { label(row) });
        for (column, result) in row.results.iter().enumerate() {
            let (value, marks) = split_marks(result);
            line += &format!(" {value:>0$}{marks:2}", width_of(column));
        }

        lines.push(line.trim_end().to_owned());
        if let Some((_, direction)) = row.measure.split_once("; ") {
            lines.push(format!("    ({direction}) {}", row.reason).trim_end().to_owned());
        }
    }

    lines.push(format!(
        "\n{BEST_MARK} best, or tied for best   {WARNING_MARK} has a warning in the report   – not measured"
    ));
    lines.extend(section.text.first().cloned());
    lines.join("\n")
}

pub(crate) fn render(section: &Section, report: &Report) -> Html {
    let rows = rows(section);
    let Some((header, body)) = rows.split_first() else { return html! {} };

    html! {
        section id=(SECTION_NAME) {
            h2 { (section.heading) }
            p class="narrow-only" { "Scroll sideways to see every column." }
            div class="scroll" tabindex="0" {
                table {
                    thead {
                        tr {
                            th scope="col" { (header.name) }
                            @for heading in header.results { th scope="col" class="number" { (heading) } }
                        }
                    }
                    @for row in body { tbody { (render_row(row, report)) } }
                }
            }
            p {
                strong { "Bold" } " is best, or tied for best. A dash means not measured. "
                @if let Some(note) = section.text.first() { (with_links(note, report)) }
            }
            @if section.text.len() > 1 {
                details {
                    summary { (WARNING_MARK) " Warnings about the marked results" }
                    @for warning in &section.text[1..] { p { (warning) } }
                }
            }
        }
    }
}

/// Renders a row's results. Its reason goes on a line below them, because a narrow column would make the table too tall
/// for the first screen.
fn render_row(row: &Row<'_>, report: &Report) -> Html {
    html! {
        tr {
            th scope="row" { a href={ "#" (row.figure) } { (row.name) } " " small { (row.measure) } }
            @for result in row.results {
                @let (value, marks) = split_marks(result);
                @let is_best = marks.contains(BEST_MARK);
                td.number.best[is_best] {
                    @if is_best { strong { (value) } } @else { (value) }
                    @if marks.contains(WARNING_MARK) { span class="mark" { (WARNING_MARK) } }
                }
            }
        }
        @if !row.reason.is_empty() {
            tr { td class="reason" colspan=(row.results.len() + 1) { div { (with_links(row.reason, report)) } } }
        }
    }
}

/// Renders `text`, in which each name in backticks links to that section if the report has one.
fn with_links(text: &str, report: &Report) -> Html {
    html! {
        @for (index, part) in text.split('`').enumerate() {
            @if index % 2 == 0 {
                (part)
            } @else if report.sections.iter().any(|section| section.name == part) {
                a href={ "#" (part) } { (part) }
            } @else {
                code { (part) }
            }
        }
    }
}

struct Row<'a> {
    name: &'a str,
    /// The quantity and the better direction, as in `p99, ms; lower is better`.
    measure: &'a str,
    results: &'a [String],
    reason: &'a str,
    figure: &'a str,
}

/// Returns the header, followed by the other rows.
fn rows(section: &Section) -> Vec<Row<'_>> {
    let mut rows = Vec::new();
    for cells in section.tables.iter().flat_map(|table| [&table.head].into_iter().chain(&table.rows)) {
        if let [name, measure, results @ .., reason, figure] = cells.as_slice() {
            rows.push(Row { name, measure, results, reason, figure });
        }
    }
    rows
}

fn split_marks(result: &str) -> (&str, &str) {
    result.split_at(result.trim_end_matches([BEST_MARK, WARNING_MARK]).len())
}
