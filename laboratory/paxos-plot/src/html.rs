//! Renders a report as a single HTML file that works in print and on screens of any width.

use maud::{DOCTYPE, Html, html};

use crate::{Chart, Figure, Report, Section, Table, palette::styles, summary, svg::strip_control_characters};

impl Report {
    /// Renders the report as a single HTML file. The file contains all its styles and figures, and needs neither
    /// JavaScript nor a network connection.
    pub fn html(&self) -> String {
        let page = html! {
            (DOCTYPE)
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    title { (self.title) }
                    style { (Html::from_already_escaped(styles())) (Html::from_already_escaped_const(include_str!("page.css"))) }
                }
                body {
                    div class="page" {
                        header {
                            h1 { (self.title) }
                            @for text in &self.lead { p.warning[text.starts_with("Warning: ")] { (text) } }
                            @if let Some(section) = self.summary() { (summary::render(section, self)) }
                        }
                        (render_contents(&self.sections))
                        main {
                            @for section in &self.sections {
                                @if section.name != summary::SECTION_NAME { (render_section(section, &self.sections)) }
                            }
                            @if !self.facts.is_empty() {
                                details class="appendix" {
                                    summary { h2 { "Program and machine" } }
                                    dl { @for (name, value) in &self.facts { dt { (name) } dd { (value) } } }
                                }
                            }
                        }
                    }
                }
            }
        };
        strip_control_characters(&page.into_string())
    }
}

/// Renders the table of contents, which links to every section and figure.
fn render_contents(sections: &[Section]) -> Html {
    let link = |id: String, text: &str| html! { a href={ "#" (id) } { (text) } };
    let figure_list = |figures: &[Figure]| {
        html! { ul { @for figure in figures { li { (link(figure_id(figure, sections), &figure.title)) } } } }
    };
    let entry = |Section { name, heading, figures, .. }: &Section| {
        html! { li { (link(anchor_id(name), heading)) @if figures.len() > 1 { (figure_list(figures)) } } }
    };

    html! { nav aria-label="Contents" { ul { @for section in sections { (entry(section)) } } } }
}

/// Renders a section in the order that [`Section`] describes.
fn render_section(section: &Section, all_sections: &[Section]) -> Html {
    let (failures, findings): (Vec<_>, Vec<_>) = section.tables.iter().partition(|table| has_failure(table));
    let (question, caveats) = section.text.split_at(section.text.len().min(1));

    html! {
        section id=(anchor_id(&section.name)) {
            @if section.figures.is_empty() {
                details class="appendix" open[!failures.is_empty()] {
                    summary { h2 { (section.heading) } }
                    @for text in &section.text { p { (with_file_links(text)) } }
                    @for table in &section.tables { (render_table(table)) }
                }
            } @else {
                h2 { (section.heading) }
                @for text in question { p { (text) } }
                @for table in failures { (render_table(table)) }
                @for figure in &section.figures { (render_figure(figure, &figure_id(figure, all_sections))) }
                @for table in findings { (render_table(table)) }
                @if !caveats.is_empty() {
                    details { summary { "Background and all warnings" } @for text in caveats { p { (text) } } }
                }
            }
        }
    }
}

/// Renders `text`, in which each word that is one of the [`DATA_FILES`] links to that file.
fn with_file_links(text: &str) -> Html {
    html! {
        @for word in text.split_inclusive(' ') {
            @let (name, punctuation) = word.split_at(word.trim_end_matches([' ', ',', '.']).len());
            @if DATA_FILES.contains(&name) { a href=(name) { (name) } (punctuation) } @else { (word) }
        }
    }
}

/// The files that the benchmark writes next to the page. A saved report has only plain text, so it can't mark them.
const DATA_FILES: [&str; 6] = ["points.csv", "runs.csv", "regions.csv", "nodes.csv", "timeline.csv", "manifest.json"];

fn has_failure(table: &Table) -> bool {
    table.rows.iter().flatten().any(|cell| matches!(verdict_class(cell), Some("no" | "void")))
}

/// Renders a figure with its caption, followed by a collapsed section with its data.
fn render_figure(figure: &Figure, anchor: &str) -> Html {
    let tables = figure.data_tables();
    let chart_class = match figure.chart {
        Chart::Curves(_) => "curves",
        Chart::Bars(_) => "bars",
    };

    html! {
        figure id=(anchor) {
            div class="whole" {
                h3 { a href=(format!("#{anchor}")) { (figure.title) } }
                p { (figure.says) }
                (figure.inline_svgs())
                figcaption { (figure.notes.join(" ")) }
            }
            details {
                summary { "Command and data for this figure" }
                @if !figure.command.is_empty() { pre { code { (figure.command) } } }
                div class={ "data " (chart_class) } { @for table in &tables { (render_table(table)) } }
            }
        }
    }
}

fn render_table(table: &Table) -> Html {
    let column_class = |column: usize| is_numeric_column(table, column).then_some("number");
    html! {
        div.scroll.many-columns[table.head.len() > MAX_PORTRAIT_COLUMNS] tabindex="0" {
            table {
                @if !table.caption.is_empty() { caption { (table.caption) } }
                thead {
                    tr {
                        @for (column, cell) in table.head.iter().enumerate() {
                            th scope="col" class=[column_class(column)] { (cell) }
                        }
                    }
                }
                tbody {
                    @for row in &table.rows {
                        tr {
                            @for (column, cell) in row.iter().enumerate() {
                                td class=[verdict_class(cell).or(column_class(column))] { (cell) }
                            }
                        }
                    }
                }
            }
        }
    }
}

/// A table with more columns than this is printed in landscape.
const MAX_PORTRAIT_COLUMNS: usize = 10;

/// Returns whether a column holds only numbers, each of which may be a range or have a unit. Empty cells and verdicts
/// (see [`verdict_class`]) are ignored. A dash stands for a missing number, and a sentence never counts as a number.
fn is_numeric_column(table: &Table, column: usize) -> bool {
    let cells = table.rows.iter().filter_map(|row| row.get(column));
    let mut cells = cells.filter(|cell| !cell.is_empty() && verdict_class(cell).is_none()).peekable();

    let is_number = |cell: &String| {
        let first_char = cell.trim_start_matches(|sign| "-−+<>≤≥~ ".contains(sign)).chars().next();
        let starts_with_digit = first_char.is_some_and(|character| character.is_ascii_digit());
        starts_with_digit && cell.split_whitespace().count() < MIN_SENTENCE_WORDS
    };
    cells.peek().is_some() && cells.all(|cell| cell == "–" || is_number(cell))
}

/// A cell with at least this many words is treated as a sentence.
const MIN_SENTENCE_WORDS: usize = 6;

/// Returns the CSS class that colours a cell's verdict: `yes`, `no` or `void` (an invalid run). A `yes` or `no` counts
/// only if no other word follows it directly, so "no, 3 lost" is a verdict but "no disk" isn't.
fn verdict_class(cell: &str) -> Option<&'static str> {
    let first_word_len = cell.find(|character: char| !character.is_alphanumeric()).unwrap_or(cell.len());
    let (first_word, rest) = cell.split_at(first_word_len);
    let verdict = ["yes", "no", "void"].into_iter().find(|verdict| first_word.eq_ignore_ascii_case(verdict))?;

    let is_followed_by_word = rest.trim_start().starts_with(char::is_alphanumeric);
    if verdict == "void" || !is_followed_by_word { Some(verdict) } else { None }
}

/// Returns a figure's `id`. A figure is often named after its section, and the section then keeps the plain name.
fn figure_id(figure: &Figure, sections: &[Section]) -> String {
    let id = anchor_id(&figure.name);
    if sections.iter().any(|section| anchor_id(&section.name) == id) { format!("{id}-figure") } else { id }
}

/// Converts a name to an HTML `id`, which must not contain spaces.
fn anchor_id(name: &str) -> String {
    name.split_whitespace().collect::<Vec<_>>().join("-")
}
