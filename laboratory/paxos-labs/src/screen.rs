//! Formats a verdict for the terminal. The run is shown with all its effects, because any of them may be the evidence
//! for the verdict. Only a very long run is abridged, and the text then says so.

use crate::{Shown, Verdict, diagnostics::shorten_to_rows};

/// A run with more lines than this is abridged.
const MAX_SCRIPT_LINES: usize = 400;
/// An abridged run always keeps this many of its last steps, in which the harm occurs.
const LAST_STEPS: usize = 30;
/// A text diagram with more lines than this is too hard to read.
const MAX_DIAGRAM_LINES: usize = 120;
/// How many screen rows each line of the consequence may fill.
const MAX_ROWS_PER_LINE: usize = 24;

impl Verdict {
    /// Formats the verdict for the student: the mistake, its consequence and the run.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{}.{}", self.headline(), self.details())
    }

    /// Returns the mistake, shortened to two rows because it can include a panic message of any length.
    pub(crate) fn headline(&self) -> String {
        shorten_to_rows(self.mistake.as_deref().unwrap_or_default(), 2)
    }

    /// Returns the consequence, the most similar known bug, and the run.
    pub(crate) fn details(&self) -> String {
        let mut text = String::new();
        for line in self.consequence.lines() {
            text.extend(["\n", &shorten_to_rows(line, MAX_ROWS_PER_LINE)]);
        }

        let Some(shown) = &self.shown else { return text };
        text.extend([&describe_known_bug(shown).unwrap_or_default(), "\n\n", &shown.title, ":\n\n"]);
        if shown.script.lines().count() <= MAX_SCRIPT_LINES {
            text += shown.script.trim_end();
        } else {
            text += &abridge(&shown.script, &format!("{} {}", self.headline(), self.consequence));
        }

        match shown.diagram.lines().count() {
            0 => {}
            1..=MAX_DIAGRAM_LINES => text.extend(["\n\n", shown.diagram.trim_end()]),
            _ => text += "\n\nThe diagram is too long for a terminal and is omitted. See the saved drawing instead.",
        }
        text + "\n"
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

/// Keeps the last steps of `script`, its crashes and violations, and every step that mentions a ballot, slot, read
/// or command from the `verdict`. A step is a command with its indented effects.
fn abridge(script: &str, verdict: &str) -> String {
    let mut steps = Vec::<String>::new();
    for line in script.lines() {
        match steps.last_mut() {
            Some(step) if line.starts_with(' ') => step.extend(["\n", line]),
            _ => steps.push(line.to_owned()),
        }
    }

    let mut keywords = vec!["crash", "restart", "violates"];
    keywords.extend(words(verdict).filter(|word| is_ballot_slot_or_number(word)));
    let quoted_commands = verdict.split('`').skip(1).step_by(2);
    keywords.extend(quoted_commands.flat_map(words));

    let mut kept = Vec::new();
    let mut omitted_count = 0;
    for (index, step) in steps.iter().enumerate() {
        let is_evidence = index + LAST_STEPS >= steps.len() || words(step).any(|word| keywords.contains(&word));
        if !is_evidence {
            omitted_count += 1;
            continue;
        }

        if omitted_count > 0 {
            let noun = if omitted_count == 1 { "step" } else { "steps" };
            kept.push(format!("… {omitted_count} {noun} omitted (`lab play` shows the whole run) …"));
            omitted_count = 0;
        }
        kept.push(step.clone());
    }
    kept.join("\n")
}

/// Splits `text` into words, without their surrounding punctuation.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split_whitespace().map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()))
}

/// Whether `word` looks like `b1.2`, `s0` or `7`.
fn is_ballot_slot_or_number(word: &str) -> bool {
    word.trim_start_matches(['b', 's']).starts_with(|c: char| c.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_very_long_run_keeps_its_evidence_and_says_what_is_omitted() {
        let steps: Vec<_> = (0..500).map(|slot| format!("deliver\n    Accepted s{slot}")).collect();
        let shown = Some(Shown { script: steps.join("\n"), diagram: "a row\n".repeat(500), ..Shown::default() });
        let text = Verdict { shown, ..Verdict::without_run("n1 forgot s25", "It executes s40.") }.text();

        for expected in [&steps[25], &steps[40], &steps[499], "… 14 steps omitted", "See the saved drawing"] {
            assert!(text.contains(expected), "{expected}: {text}");
        }
        assert!(!text.contains(&steps[250]), "{text}");
    }
}
