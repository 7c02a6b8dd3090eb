//! The table of known bugs, each of which is a wrong version of one lab's rules. A script selects one with a line such
//! as `mutant takeover-hole`.

use crate::{Rules, answers::*, read::Step};

/// A version of one lab's rules with a known bug.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Wrong {
    /// The lab's name, such as `takeover`.
    pub lab: &'static str,
    /// The name that scripts use for this version, such as `takeover-hole`.
    pub name: &'static str,
    /// A description of the bug, as a clause that starts with "it".
    pub does: &'static str,
    /// Creates the rules with this bug.
    pub rules: fn() -> Rules,
    /// The script of the run that the grader uses to show the bug.
    pub script: &'static str,
}

impl Wrong {
    /// Looks up a version by its name, ignoring case.
    ///
    /// # Errors
    ///
    /// Fails if there is no such version. The error lists the valid names.
    pub fn named(name: &str) -> Result<&'static Self, String> {
        WRONG.iter().find(|wrong| wrong.name.eq_ignore_ascii_case(name)).ok_or_else(|| {
            let names: Vec<&str> = WRONG.iter().map(|wrong| wrong.name).collect();
            format!("invalid mutant {name:?}: expected one of {}", names.join(", "))
        })
    }
}

/// Builds the table. Each lab is introduced by its number and name. Each entry gives a version's name, its description,
/// and the arguments for the lab's method on [`Rules`].
macro_rules! wrong_versions {
    ($($number:literal $lab:ident { $($name:literal, $does:literal: $($argument:expr),+;)+ })+) => {
        &[$($(Wrong {
            lab: stringify!($lab),
            name: concat!(stringify!($lab), "-", $name),
            does: $does,
            rules: || Rules::correct().$lab($($argument),+),
            script: include_str!(concat!("../labs/", $number, "-", stringify!($lab), "/wrong/", $name, ".script")),
        }),+),+]
    };
}

/// The initial state of a rule.
fn new<T: Default>() -> T {
    T::default()
}

/// All wrong versions, ordered by lab.
pub static WRONG: &[Wrong] = wrong_versions! {
    7 slots {
        "used", "it applies a promise only to used slots": new(), slots_starter::prepare, slots_starter::accept;
        "one-vote", "it reports only one vote": new(), slots_wrong::one_vote, slots::accept;
        "clears", "it forgets its votes when it promises": new(), slots_wrong::clears, slots::accept;
        "no-raise", "it lets a lower ballot overwrite a vote, because voting does not raise its promise":
            new(), slots::prepare, slots_wrong::no_raise;
        "idle", "it refuses everything": (), |(), _, _| None, |(), _, _| false;
    }
    8 takeover {
        "unanimous", "it keeps a value only if every promise reports a vote": takeover_wrong::unanimous;
        "hole", "it proposes only in slots with a vote": takeover_wrong::hole;
        "own", "it uses only its own votes": takeover_starter::take_over;
        "moves", "it moves later values down into a hole": takeover_wrong::moves;
        "longest", "it copies the longest log instead of comparing votes slot by slot": takeover_wrong::longest;
        "stops", "it stops at the first hole": takeover_wrong::stops;
        "first", "it takes the vote that was reported first": takeover_wrong::first;
        "last", "it takes the vote that was reported last": takeover_wrong::last;
    }
    9 deliver {
        "hole", "it executes past an unlearned slot": deliver::on_mark, deliver_starter::next_command;
        "old-vote", "it trusts a vote from a different ballot": deliver_wrong::old_vote, deliver::next_command;
        "mark", "it treats `chosen below` as inclusive": deliver_wrong::mark, deliver::next_command;
        "no-op", "it treats a no-op as an unlearned slot": deliver::on_mark, deliver_wrong::no_op;
        "no-fetch", "it never fetches missing values": deliver_wrong::no_fetch, deliver::next_command;
    }
    10 once {
        "no-table", "it does not remember any commands": new(), once_starter::apply, once_starter::snapshot;
        "leader", "it remembers commands only on the leader": new(), once_wrong::leader, once::snapshot;
        "equal", "it only recognises duplicates of the latest command": new(), once_wrong::equal, once::snapshot;
        "counter", "it shares one command counter between all clients": new(), once_wrong::counter, once::snapshot;
        "present", "it replies to a duplicate with the current text": new(), once_wrong::present, once::snapshot;
        "snapshot", "it omits the client table from its snapshot": new(), once::apply, once_wrong::snapshot;
    }
    11 read {
        "at-once", "it serves every read immediately": new(), read_starter::on_read, read_starter::on_confirm;
        "unrecovered", "it does not wait for its takeover to finish": new(), read_wrong::unrecovered, read::on_confirm;
        "earlier", "it counts replies to an earlier check": new(), read::on_read, read_wrong::earlier;
        "twice", "it counts replies instead of nodes": new(), read::on_read, read_wrong::twice;
        "refuses", "it refuses every read": new(), |_, _, _| Step::Refuse, read::on_confirm;
        "forgets", "it keeps track of only one waiting read": new(), read_wrong::forgets, read::on_confirm;
    }
    12 members {
        "proposed", "it applies a change that has only been proposed": members_wrong::proposed, members::may_propose;
        "newest", "it uses the newest voters for all slots": members_wrong::newest, members::may_propose;
        "never-waits", "it never waits for an earlier slot": members_wrong::never_waits, members::may_propose;
        "bold", "it allows α + 1 slots in flight instead of α": members_wrong::bold, members::may_propose;
        "old-promises", "it counts promises from non-voters too": members::voters, members_starter::may_propose;
        "waits", "it always waits for the previous slot": members_wrong::waits, members::may_propose;
    }
};
