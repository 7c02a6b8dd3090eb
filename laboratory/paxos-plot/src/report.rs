//! The data types that describe a report: sections of text, tables and figures. `html.rs` renders them.

use serde::{Deserialize, Serialize};

use crate::Figure;

/// A report, which [`Report::html`] renders as a single HTML file.
///
/// You can save a report as JSON and render it again later. To get identical bytes, the JSON parser must restore each
/// number exactly, which `serde_json` does with its `float_roundtrip` feature.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// The report's title.
    pub title: String,
    /// The opening paragraphs, which precede the [summary](crate::summary). Start one with `Warning: ` to colour it.
    pub lead: Vec<String>,
    /// The conditions of the measurement, such as the machine, load, seeds and commit, as pairs of a name and a value.
    pub facts: Vec<(String, String)>,
    /// The sections, in the order in which they appear.
    pub sections: Vec<Section>,
}

/// A section of a report.
///
/// A section without figures is collapsed, unless one of its tables has a failure (the verdict `no` or `void`).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Section {
    /// The identifier used for the section's HTML anchor, such as "latency".
    pub name: String,
    /// The heading, which also appears in the table of contents.
    pub heading: String,
    /// The paragraphs. The first introduces the figures, and the others are collapsed at the end of the section.
    pub text: Vec<String>,
    /// The tables, which follow the figures unless they have a failure.
    pub tables: Vec<Table>,
    /// The figures.
    pub figures: Vec<Figure>,
}

/// A table of text and numbers.
///
/// Columns of numbers are right-aligned. A cell is coloured if it holds a verdict: `yes` or `no`, either alone or
/// followed by a comma, colon or bracket, or any text that starts with `void` (an invalid run).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Table {
    /// The caption, which may be empty.
    pub caption: String,
    /// The column headings.
    pub head: Vec<String>,
    /// The rows, each with one cell per column.
    pub rows: Vec<Vec<String>>,
}
