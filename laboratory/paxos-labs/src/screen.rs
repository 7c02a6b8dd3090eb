//! Formats a verdict to fit on one terminal screen. The complete run is saved in a file, so it can be abridged here.

use crate::{
    Shown, Verdict,
    diagnostics::{SCREEN_COLUMNS, shorten_to_rows},
};

/// The assumed height of the student's terminal.
const SCREEN_ROWS: usize = 60;
/// The rows reserved for what `paxos lab` prints in addition to the verdict.
const RESERVED_ROWS: usize = 12;
/// How many lines of the consequence are shown. The consequence itself can be of any length.
const MAX_CONSEQUENCE_LINES: usize = 4;
/// How many screen rows each line of the consequence may fill.
const MAX_ROWS_PER_LINE: usize = 5;

impl Verdict {
    /// Formats the verdict for the student: the mistake, its consequence and the run. The text fits in 48 rows of 120
    /// columns.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{}.{}", self.headline(), self.details())
    }

    /// Returns the mistake, shortened to two rows because it can include a panic message of any length.
    pub(crate) fn headline(&self) -> String {
        shorten_to_rows(self.mistake.as_deref().unwrap_or_default(), 2)
    }

    /// Returns the consequence, the most similar known bug, and as much of the run as fits.
    pub(crate) fn details(&self) -> String {
        let mut text = String::new();
        for line in self.consequence.lines().take(MAX_CONSEQUENCE_LINES) {
            text.extend(["\n", &shorten_to_rows(line, MAX_ROWS_PER_LINE)]);
        }

        let Some(shown) = &self.shown else { return text };
        text.extend([&describe_known_bug(shown).unwrap_or_default(), "\n\n", &shown.title, ":\n\n"]);
        let used_rows = count_rows(&format!("{}.{text}", self.headline()));
        let free_rows = (SCREEN_ROWS - RESERVED_ROWS).saturating_sub(used_rows);

        // The brief script keeps the commands, but only the most important of their indented effects.
        let is_essential = |line: &&str| {
            !line.starts_with(' ') || ["output", "violates", "restart"].iter().any(|word| line.trim().starts_with(word))
        };
        let brief_script = shown.script.lines().filter(is_essential).collect::<Vec<_>>().join("\n");

        // Use the first of these layouts that fits.
        let with_diagram = |script: &str| format!("{script}\n\n{}", shown.diagram).trim_end().to_owned();
        let layouts =
            [with_diagram(&shown.script), with_diagram(&brief_script), shown.script.clone(), brief_script.clone()];
        let layout = layouts.into_iter().find(|layout| count_rows(layout) <= free_rows);
        text + &layout.unwrap_or_else(|| omit_middle(&brief_script, free_rows)) + "\n"
    }
}

/// Describes the known bug that resembles the student's. The bug's full explanation refers to its stored run, so it is
/// included only if that is the run shown.
fn describe_known_bug(shown: &Shown) -> Option<String> {
    let mistake = shown.same_as?.mistake;
    let (broken_rule, explanation) = mistake.explanation();
    let opening = if shown.is_equal { "This is the known bug" } else { "This is similar to the known bug" };
    let explanation = if shown.is_stored { format!("\n{explanation}") } else { String::new() };
    Some(format!("\n\n{opening} {}: {broken_rule}.{explanation}", mistake.name))
}

/// Returns the number of terminal rows that `text` occupies once long lines have wrapped.
fn count_rows(text: &str) -> usize {
    text.lines().map(|line| line.chars().count().div_ceil(SCREEN_COLUMNS).max(1)).sum()
}

/// Fits `script` into `max_rows` rows by leaving out its middle. Three quarters of the rows go to the end, where the
/// mistake and its consequence usually are.
fn omit_middle(script: &str, max_rows: usize) -> String {
    let lines: Vec<String> = script.lines().map(|line| shorten_to_rows(line, 1)).collect();
    let kept_count = max_rows.saturating_sub(1).min(lines.len()); // one row marks the gap
    let omitted = lines.len() - kept_count;
    let head = &lines[..kept_count / 4];
    let tail = &lines[head.len() + omitted..];

    let gap = format!("… {omitted} line{} omitted (see the saved run) …", if omitted == 1 { "" } else { "s" });
    [head, &[gap], tail].concat().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verdict_of_any_length_fits_on_a_screen() {
        for length in [0, 1, 30, 45, 5_000] {
            let words = "many words ".repeat(length);
            let lines = "a line\n".repeat(length);
            let script = format!("{words}\n{lines}    violates Agreement");
            let shown = Some(Shown { script, diagram: lines.clone(), ..Shown::default() });
            let consequence = format!("{words}\n").repeat(9);

            let text = Verdict { shown, ..Verdict::without_run(&(words + &lines), &consequence) }.text();
            assert!(count_rows(&text) <= SCREEN_ROWS - RESERVED_ROWS && text.contains("violates Agreement"), "{text}");
        }
    }
}
