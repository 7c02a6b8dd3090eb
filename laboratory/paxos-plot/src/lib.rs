//! Figures as deterministic SVG, and reports of them as one self-contained HTML file.
//!
//! The input is data and the output is text. The crate uses no clock, no files and no random numbers, so the same
//! report always gives the same bytes. It works with any numbers and knows nothing about Paxos.
//!
//! The layout is our own code. The crates `plotters` and `kuva` use fixed colours, so their charts have no dark mode,
//! and long legends are cut off or cover the chart.
//!
//! A [`Figure`] has [`Curves`] or [`Bars`], and the texts around them. There are two ways to draw it:
//!
//! - [`Figure::svg`] draws it alone, with all its texts, for example for a paper or a slide.
//! - In a [`Report`], it is drawn once for a page and once for a phone, and a table has its numbers.
//!
//! ```
//! use paxos_plot::{Axis, Chart, Curve, Curves, Figure, Line, Point};
//!
//! let points = vec![Point::exact(1.0, 2.0), Point { x: 2.0, y: 4.0, low: 3.5, high: 5.0 }];
//! let curves = vec![Curve { name: "squares & more".into(), hue: 0, line: Line::Measured, points }];
//! let axis = |label: &str| Axis::new(label, "m", false);
//! let figure = Figure {
//!     name: "areas".into(),
//!     title: "Areas".into(),
//!     says: "They grow.".into(),
//!     notes: vec![],
//!     command: String::new(),
//!     chart: Chart::Curves(Curves { x: axis("side"), y: axis("area"), curves, marks: vec![] }),
//! };
//! assert!(figure.svg().contains("squares &amp; more"));
//! ```

#![forbid(unsafe_code)]

mod figure;
mod report;

mod html;
mod svg;

mod bars;
mod curves;
mod data;

mod canvas;
mod frame;
mod labels;
mod legend;
mod number;
mod palette;
mod scale;
pub mod text;

pub use figure::{Axis, Bar, Bars, Chart, Curve, Curves, Figure, Line, Mark, Point, Series};
pub use report::{Report, Section, Table};

#[cfg(test)]
mod tests;
