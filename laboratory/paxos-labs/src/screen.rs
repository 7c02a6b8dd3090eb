//! Fits a verdict on one screen. The saved file has the whole run.

use crate::{
    Shown, Verdict,
    notes::{COLUMNS, shortened},
};

/// The rows of a screen. `paxos lab` adds up to [`BELOW`] rows to a verdict.
const ROWS: usize = 60;
const BELOW: usize = 12;

impl Verdict {
    /// The text for a student: the mistake, what follows from it, and the run. It has at most 48 rows of 120 columns.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{}.{}", self.headline(), self.details())
    }

    /// The mistake, in at most two rows. The message of a panic can have any length.
    pub(crate) fn headline(&self) -> String {
        shortened(self.mistake.as_deref().unwrap_or_default(), 2)
    }

    /// What follows from the mistake, the known mistake that is like it, and as much of the run as fits.
    pub(crate) fn details(&self) -> String {
        let mut text: String =
            self.consequence.lines().take(4).flat_map(|it| ["\n".into(), shortened(it, 5)]).collect();
        let Some(shown) = &self.shown else { return text };
        text.extend([&known(shown).unwrap_or_default(), "\n\n", &shown.title, ":\n\n"]);
        let room = (ROWS - BELOW).saturating_sub(rows(&format!("{}.{text}", self.headline())));
        let is_told = |line: &&str| {
            !line.starts_with(' ') || ["output", "violates", "restart"].iter().any(|it| line.trim().starts_with(it))
        };
        let brief = shown.script.lines().filter(is_told).collect::<Vec<_>>().join("\n");
        let drawn = |script: &str| format!("{script}\n\n{}", shown.diagram).trim_end().to_owned();
        let forms = [drawn(&shown.script), drawn(&brief), shown.script.clone(), brief.clone()];
        text + &forms.into_iter().find(|form| rows(form) <= room).unwrap_or_else(|| ends(&brief, room)) + "\n"
    }
}

/// The known mistake that is like that of the student. Its explanation refers to its own run.
fn known(shown: &Shown) -> Option<String> {
    let mistake = shown.same_as?.mistake;
    let (rule, story) = mistake.explanation();
    let known = if shown.is_equal { "This is the known bug" } else { "This is similar to the known bug" };
    let story = if shown.is_stored { format!("\n{story}") } else { String::new() };
    Some(format!("\n\n{known} {}: {rule}.{story}", mistake.name))
}

/// The rows that a terminal needs for a text.
fn rows(text: &str) -> usize {
    text.lines().map(|line| line.chars().count().div_ceil(COLUMNS).max(1)).sum()
}

/// The beginning and the end of a run, in at most `room` rows. The mistake and its harm are usually at the end.
fn ends(script: &str, room: usize) -> String {
    let lines: Vec<String> = script.lines().map(|line| shortened(line, 1)).collect();
    let room = room.saturating_sub(1).min(lines.len());
    let (first, last) = (&lines[..room / 4], &lines[lines.len() + room / 4 - room..]);
    let omitted = lines.len() - room;
    let gap = format!("… {omitted} line{} omitted (see the saved run) …", if omitted == 1 { "" } else { "s" });
    [first, &[gap], last].concat().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verdict_of_any_length_fits_on_a_screen() {
        for length in [0, 1, 30, 45, 5_000] {
            let (words, lines) = ("many words ".repeat(length), "a line\n".repeat(length));
            let script = format!("{words}\n{lines}    violates Agreement");
            let shown = Some(Shown { script, diagram: lines.clone(), ..Shown::default() });
            let consequence = format!("{words}\n").repeat(9);
            let text = Verdict { shown, ..Verdict::without_run(&(words + &lines), &consequence) }.text();
            assert!(rows(&text) <= ROWS - BELOW && text.contains("violates Agreement"), "{text}");
        }
    }
}
