//! The figures of the student's path. Each shows a part of a run, marks one step, and says what to see.
//!
//! A *plan* in `docs/figures` names a script, and selects what its figure shows. All boxes and arrows come from the run
//! of this script. Only the title, the headings and the caption come from the plan:
//!
//! ```text
//! script docs/scripts/keep-the-value.script
//! title n3 keeps the reported value.
//! caption n2 reports its vote, so n3 proposes blue.
//!
//! rows end
//! show promises, votes
//! mark n2 promises b1.3
//! ```
//!
//! | line | meaning |
//! |---|---|
//! | `script PATH` | the run. With `corrected PATH`, the correct protocol makes the same choices |
//! | `title`, `caption` | the point of the figure, and what to see at the marked step. In a caption or a heading, `*a*` is bold |
//! | `rows MOMENT` | a panel with a row of promises and votes for each node, from the last moment to this one |
//! | `messages MOMENT` | the same period as a sequence of messages |
//! | `table MOMENT` | a table of the slots at this moment |
//! | `skip MOMENT` | no panel shows this period |
//! | `heading` | a few words above the last panel |
//! | `show` | the events of the last panel. A table also takes `s0`, `promise`, `text` and `learned` |
//! | `mark` | the decisive event of the last panel, or a cell such as `n2 s0`. One frame can hold a list of neighbours |
//!
//! A moment is the next command that begins with these words or causes this event, or `end`. An event is named by its
//! first words, with or without its nodes: `n2 votes`, `votes`, `n1 to n2 Accept`, `Accept` or `chosen`. If a name
//! matches nothing, the error lists the events. The arrow of a message always starts where it was sent.
//! `n3 sends Accepted` shows the start of a message whose arrival the figure does not show.
//!
//! `UPDATE_GOLDEN=1 cargo test -p paxos-figures` draws all figures again. It also writes the [`essay`](fn@essay), whose pictures need no plan.

mod plan;
mod run;

mod messages;
mod phrase;
mod rows;
mod tables;

mod canvas;

mod essay;

use canvas::{Area, Canvas, LINE, MARGIN, WIDTH};
pub use essay::{Edition, essay};
use plan::Form;
pub use plan::Plan;
use run::Run;

/// Draws the figure of a plan as an SVG file. `script` is the text of its script.
///
/// # Errors
///
/// If the plan names something that does not happen in the run, or if the figure would be hard to read: it is too high,
/// marks no step, or has a label that does not fit.
pub fn draw(plan: &Plan, script: &str) -> Result<String, String> {
    let run = Run::new(script, plan.is_corrected)?;
    let scenes = run.scenes(&plan.panels)?;
    let mut canvas = Canvas::default();
    canvas.bottom = canvas.paragraph(MARGIN, MARGIN, WIDTH - 2 * MARGIN, "title", &plan.title);
    for scenes in scenes.chunk_by(|one, next| one.panel.form == next.panel.form) {
        match scenes[0].panel.form {
            Form::Rows => scenes.iter().for_each(|scene| rows::draw(&mut canvas, &run, scene)),
            Form::Messages => messages::draw(&mut canvas, &run, scenes),
            Form::Table => tables::draw(&mut canvas, &run, scenes),
            Form::Skip => {}
        }
    }
    // Only the cells of a table do not name their stage.
    let has = |form| plan.panels.iter().any(|panel| panel.form == form);
    let stages = if has(Form::Table) { tables::stages(&scenes) } else { Vec::new() };
    canvas.legend(&stages, has(Form::Rows).then_some("time →"));
    let top = canvas.bottom + 10;
    canvas.pointer(Area { x: MARGIN + 1, y: top + 2, width: 15, height: LINE - 3 });
    canvas.bottom = canvas.paragraph(MARGIN + 22, top, WIDTH - 2 * MARGIN - 22, "", &plan.caption);
    canvas.finish(&plan.title, &plan.caption)
}

#[cfg(test)]
mod tests;
