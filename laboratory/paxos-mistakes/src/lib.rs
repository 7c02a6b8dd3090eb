//! Known bugs in consensus protocols, each with an explanation and a run that demonstrates it.
//!
//! Each bug has a short code, such as M2b, and a *mutant* in `paxos-mutants`: a version of a protocol that contains the
//! bug. `paxos-labs` compares students' rules with those versions. Both crates take their explanations from here, as do
//! the book and the `paxos play` page. Each bug's script is in `laboratory/paxos-mutants/scripts` and starts with the
//! explanation.

#![no_std]
#![expect(non_upper_case_globals, reason = "a constant has the name of its mistake, such as `M2b`")]

extern crate alloc;

use alloc::{
    string::{String, ToString as _},
    vec::Vec,
};

/// A known bug in a consensus protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mistake {
    /// The bug's identifier, such as `M2b`.
    pub name: &'static str,
    /// A script for a run that demonstrates the bug. Its opening comment explains the bug.
    pub script: &'static str,
}

impl Mistake {
    /// Returns the bug's full description, taken from the script's opening comment.
    ///
    /// The first paragraph gives the name and the incorrect rule, and the second gives the explanation. Any further
    /// paragraphs add details that only the book's catalogue shows. If the model checker found the script, the
    /// paragraph that it appended is left out.
    #[must_use]
    pub fn about(&self) -> String {
        let comment_lines = self.script.lines().map_while(|line| line.strip_prefix('#')).map(str::trim);
        let comment = comment_lines.collect::<Vec<_>>().join("\n");
        comment.split(FOUND_BY_CHECKER).next().unwrap_or_default().to_string()
    }

    /// Returns the incorrect rule and its explanation, each as a single line.
    ///
    /// # Panics
    ///
    /// Panics if the script doesn't start with an explanation.
    #[must_use]
    pub fn explanation(&self) -> (String, String) {
        let description = self.about();
        let (title, later_paragraphs) = description.split_once("\n\n").expect("a rule and its explanation");
        let (_, rule) = title.split_once(": ").expect("a name, a colon and a rule");

        let explanation = later_paragraphs.split("\n\n").next().unwrap_or_default();
        (rule.trim_end_matches('.').to_string(), explanation.replace('\n', " "))
    }
}

/// The start of the paragraph that the model checker adds to a script. `paxos-mutants` writes it to the stored scripts,
/// and [`Mistake::about`] looks for it, so the wording must not change.
const FOUND_BY_CHECKER: &str = "\n\nA shortest run that violates ";

/// Defines a [`Mistake`] constant for each name, using the script of the same name.
macro_rules! mistakes {
    ($($name:ident)*) => {
        $(
            #[doc = concat!("The mistake ", stringify!($name), ".")]
            pub const $name: Mistake = Mistake {
                name: stringify!($name),
                script: include_str!(concat!("../../paxos-mutants/scripts/", stringify!($name), ".script")),
            };
        )*
    };
}

mistakes! {
    A1 A2 M1 M2 M2b M3 M3b M3c M3d M4 M5 M6 M6b M7 M8 M9 M9b M10 M10b M22 B1 B2 F1 F2 C1 C2 C3 M13 M14 M15 M16 M17
    M19 M21 L1 L2 L3 L4 L5 L6 L7 L8 L9 R1 R2 R3 R4 R5 R6 R7 R8 S1 S2 S3 D1 D2 D2b D3 D4 L10 L11 L12 L13 R9 M11 M12 V1 V2 V3
    G1 G2 G3 G4 G5 G6 G7 G8 G9 J1 J2 J3 E1 E2 E3 E4 E5 E6 E7 E8 E9 E10 E11 E12
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_description_omits_the_model_checker_paragraph() {
        let script = "# X1: a rule.\n#\n# A reason.\n#\n# A shortest run that violates Agreement.\nprotocol basic\n";
        assert_eq!(Mistake { name: "X1", script }.about(), "X1: a rule.\n\nA reason.");
    }
}
