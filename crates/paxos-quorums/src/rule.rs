//! The text form of quorums, as used in command lines, scripts and file headers.

use core::{fmt, str::FromStr};

use crate::{NodeSet, QuorumError, Quorums, Weights};

/// A rule for deriving a cluster's quorums from its members. The rule itself doesn't list the members.
///
/// A rule is parsed from and displayed as text such as `majority`, `flexible 3 2`, `grid 2`, `weighted 4 3:2,1,1,1,1`,
/// `fast` or `fast 3 4`. To avoid spaces on a command line, you can also write `flexible:3,2`.
///
/// ```
/// use paxos_quorums::{NodeSet, Quorums, Rule};
///
/// let rule: Rule = "flexible:3,2".parse()?;
/// assert_eq!(rule.of(NodeSet::first(4)), Quorums::flexible(NodeSet::first(4), 3, 2));
/// assert_eq!(rule.to_string(), "flexible 3 2");
/// # Ok::<(), paxos_quorums::ParseRuleError>(())
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// More than half of the members, in both phases: [`Quorums::majority`].
    Majority,
    /// The quorum sizes for phase 1 and phase 2: [`Quorums::flexible`].
    Flexible(u8, u8),
    /// The number of columns. Phase 1 requires a full row and phase 2 a full column: [`Quorums::grid`].
    Grid(u8),
    /// The weights required in phase 1 and in phase 2, followed by each member's weight: [`Quorums::weighted`].
    Weighted(u8, u8, Weights),
    /// Majorities, and the smallest possible fast quorums: [`Quorums::fast`].
    Fast,
    /// The quorum size for both phases of a classic ballot, followed by the size for a fast ballot:
    /// [`Quorums::fast_with_sizes`].
    FastOf(u8, u8),
}

impl Rule {
    /// Creates the quorums for `members` according to this rule.
    ///
    /// # Errors
    ///
    /// Returns the same errors as the corresponding constructor of [`Quorums`].
    pub fn of(self, members: NodeSet) -> Result<Quorums, QuorumError> {
        match self {
            Self::Majority => Quorums::majority(members),
            Self::Flexible(phase1, phase2) => Quorums::flexible(members, phase1, phase2),
            Self::Grid(columns) => Quorums::grid(members, columns),
            Self::Weighted(phase1, phase2, weights) => Quorums::weighted(members, weights, phase1, phase2),
            Self::Fast => Quorums::fast(members),
            Self::FastOf(classic, fast) => Quorums::fast_with_sizes(members, classic, fast),
        }
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Majority => f.write_str("majority"),
            Self::Flexible(phase1, phase2) => write!(f, "flexible {phase1} {phase2}"),
            Self::Grid(columns) => write!(f, "grid {columns}"),
            Self::Weighted(phase1, phase2, weights) => write!(f, "weighted {phase1} {phase2}:{weights}"),
            Self::Fast => f.write_str("fast"),
            Self::FastOf(classic, fast) => write!(f, "fast {classic} {fast}"),
        }
    }
}

/// How many numbers the parser reads. No rule takes this many, so surplus numbers are an error.
const MAX_NUMBERS: usize = 20;

impl FromStr for Rule {
    type Err = ParseRuleError;

    fn from_str(text: &str) -> Result<Self, ParseRuleError> {
        let mut words = text.trim().split([' ', ':', ',']);
        let name = words.next();
        // Read the numbers after the name into a fixed array, because this crate doesn't allocate.
        let mut numbers = [None; MAX_NUMBERS];
        for number in &mut numbers {
            *number = words.next().map(|word| word.parse().map_err(|_| ParseRuleError)).transpose()?;
        }

        // A trailing `None` requires that no further number follows.
        match (name, numbers) {
            (Some("majority"), [None, ..]) => Ok(Self::Majority),
            (Some("flexible"), [Some(phase1), Some(phase2), None, ..]) => Ok(Self::Flexible(phase1, phase2)),
            (Some("grid"), [Some(columns), None, ..]) => Ok(Self::Grid(columns)),
            (Some("weighted"), [Some(phase1), Some(phase2), Some(first_weight), other_weights @ ..]) => {
                let weights = Weights::of([first_weight].into_iter().chain(other_weights.into_iter().flatten()));
                weights.map(|weights| Self::Weighted(phase1, phase2, weights)).map_err(|_| ParseRuleError)
            }
            (Some("fast"), [None, ..]) => Ok(Self::Fast),
            (Some("fast"), [Some(classic), Some(fast), None, ..]) => Ok(Self::FastOf(classic, fast)),
            _ => Err(ParseRuleError),
        }
    }
}

/// The error returned when a string cannot be parsed as a quorum rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParseRuleError;

impl fmt::Display for ParseRuleError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "expected majority, flexible:P1,P2, grid:COLUMNS, weighted:P1,P2:W,W,... (one weight from 1 to 15 per \
             member, for up to 16 members), fast or fast:CLASSIC,FAST",
        )
    }
}

impl core::error::Error for ParseRuleError {}
