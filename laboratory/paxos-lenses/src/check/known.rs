//! Searches whose number of states is known: from Lamport's specification, or from the documentation of this project.
//! Also the search of membership changes in Raft.

use std::{fs, path::Path, process::ExitCode, sync::atomic::Ordering};

use anyhow::Context as _;
use paxos_check::{Limits, Progress, Verdict};
use paxos_models::{
    claims::{self, Claim},
    lamport,
};
use paxos_mutants::{Mutant, shortest_run};
use paxos_quick::{
    flags::check::{Claims, Lamport, Members},
    output::{UNDECIDED, called, grouped, say, tell},
    progress,
};
use serde_json::json;

use crate::search::Line;

pub(super) fn lamport(flags: &Lamport) -> ExitCode {
    let known = [(2, 3_921, 17), (3, 185_369, 25)];
    let (mut same, mut rows, mut text) = (true, Vec::new(), String::new());
    for (ballots, states, depth) in known {
        let counted = lamport::count(ballots, states + TOO_MANY);
        same &= (counted.states, counted.depth) == (states, depth);
        rows.push(json!({
            "ballots": ballots, "states": counted.states, "depth": counted.depth,
            "known_states": states, "known_depth": depth,
        }));
        text += &format!(
            "3 acceptors, 2 values, ballots 0 to {}: {}{} states, depth {} (TLC on Paxos.tla: {} states, depth \
             {depth})\n",
            ballots - 1,
            if counted.states > states + TOO_MANY { "more than " } else { "" },
            grouped(counted.states),
            counted.depth,
            grouped(states)
        );
    }
    text += if same {
        "same result as TLC, the model checker for Lamport's specification"
    } else {
        "DIFFERENT from TLC: these rules do not match Lamport's specification"
    };
    tell(flags.json, &json!({"same": same, "runs": rows}), text);
    ExitCode::from(u8::from(!same))
}

pub(super) fn members(flags: &Members) -> ExitCode {
    // Both searches have two elections, and each adds a no-op to the log. The change adds two entries, and the claim
    // also has a command. J1 needs three nodes, but with them, the correct replicas have too many runs for a quick
    // search.
    let (servers, terms, length) = if flags.without_the_rule { (3, 2, 4) } else { (2, 2, 5) };
    let (holds, shown, Progress { states, depth, .. }) = if flags.without_the_rule {
        let (shown, progress) = shortest_run(Mutant::J1).expect("J1 has a scenario for the checker");
        (shown.is_none(), shown, progress)
    } else {
        let claim = claims::named("raft-members-apart-short").expect("a claim has this name");
        let found = claim.check(None, &Limits::default(), &mut |_| {}).expect("only a state file can fail");
        (matches!(found.verdict, Verdict::Holds), None, found.progress)
    };
    // The choices of a script come after the empty line that ends its header.
    let choices = shown.iter().flat_map(|shown| shown.script.lines().skip_while(|line| !line.is_empty()).skip(1));
    let run: Vec<String> = choices.map(str::to_owned).collect();
    let fields = json!({
        "servers": servers, "terms": terms, "entries": length, "rule": !flags.without_the_rule,
        "states": states, "depth": depth, "holds": holds, "run": run,
    });
    let searched = format!(
        "searched {} states to depth {depth}, with {servers} nodes, {terms} terms and logs of up to {length} entries",
        grouped(states)
    );
    let verdict = if holds {
        "holds: no committed entry is ever replaced"
    } else {
        "violated: in the run above, a leader commits entries that another leader can \
         overwrite\nnote: --without-the-rule lets a new leader continue a membership change before it has committed \
         an entry from its own term"
    };
    tell(flags.json, &fields, [&run[..], &[searched, verdict.to_owned()]].concat().join("\n"));
    ExitCode::from(u8::from(!holds))
}

pub(super) fn claims(flags: &Claims) -> anyhow::Result<ExitCode> {
    let asked = |claim: &Claim| {
        let named = flags.names.iter().any(|name| name == claim.name);
        named || (flags.names.is_empty() && if flags.quick { claim.quick } else { flags.large || !claim.large })
    };
    let claims: Vec<Claim> = claims::all().into_iter().filter(asked).collect();
    if flags.list {
        for claim in claims {
            say(format_args!("{:<28} {:>12}  {}", claim.name, grouped(claim.states), claim.description));
        }
        return Ok(ExitCode::SUCCESS);
    }
    heading(flags);
    let stop = progress::stop_on_interrupt()?;
    let limits = Limits { threads: flags.threads.count(), stop, ..Limits::default() };
    let (mut rows, mut differs, mut undecided) = (Vec::new(), false, false);
    for claim in claims {
        if limits.stop.load(Ordering::Relaxed) {
            undecided = true;
            break;
        }
        let line = Line::new(claim.description, flags.json);
        let found = claim.check(flags.state_file.as_deref(), &limits, &mut |progress| line.show(progress));
        line.clear();
        let found = found?;
        let kept = claim.is_confirmed_by(&found);
        if let (Some(file), Some(true)) = (&flags.update, kept) {
            update(file, &claim, &found.progress)?;
        }
        differs |= kept == Some(false);
        undecided |= kept.is_none();
        rows.push(row(flags, &claim, &found.progress, kept));
    }
    if flags.json {
        say(json!({"as_claimed": !differs && !undecided, "claims": rows}));
    } else if !flags.markdown {
        say("* covers only runs in which a node receives its own messages immediately");
        say(format_args!("To rerun a single search: {} check claims NAME", called()));
    }
    Ok(match (differs, undecided) {
        (true, _) => ExitCode::from(1),
        (false, true) => ExitCode::from(UNDECIDED),
        (false, false) => ExitCode::SUCCESS,
    })
}

fn heading(flags: &Claims) {
    if flags.markdown {
        say(format_args!("| every run of | states | depth | MiB | `{} check claims` |", called()));
        say("|---|---:|---:|---:|---|");
    } else if !flags.json {
        say(format_args!(
            "{:<67} {:>12} {:>5} {:>8} {:>10} {:>5}  {:<28} verdict",
            "every run of", "states", "depth", "seconds", "states/s", "MiB", "name"
        ));
    }
}

/// Prints the result of a claim, and returns it as JSON. With --json, nothing is printed here, because the output is
/// one object at the end.
fn row(flags: &Claims, claim: &Claim, progress: &Progress, kept: Option<bool>) -> serde_json::Value {
    let verdict = match (kept, claim.depth) {
        (Some(true), None) => "holds".to_owned(),
        (Some(true), Some(depth)) => format!("holds in runs of up to {depth} steps"),
        (Some(false), _) => format!("NOT as claimed: expected {} states and no violation", grouped(claim.states)),
        (None, _) => "undecided: the search was interrupted or reached a limit".to_owned(),
    };
    let (what, states, seconds) = (claim.description, grouped(progress.states), progress.elapsed.as_secs_f64());
    let (depth, mebibytes) = (progress.depth, progress.bytes.div_ceil(1 << 20));
    if flags.markdown {
        say(markdown(claim, progress));
    } else if !flags.json {
        let speed = grouped(progress.states_per_second() as usize);
        say(format_args!(
            "{what:<67} {states:>12} {depth:>5} {seconds:>8.1} {speed:>10} {mebibytes:>5}  {:<28} {verdict}",
            claim.name
        ));
    }
    json!({
        "name": claim.name, "what": what, "states": progress.states, "claimed": claim.states, "depth": depth,
        "depth_limit": claim.depth, "choices": progress.choices, "seconds": seconds, "bytes": progress.bytes,
        "resident": progress.resident, "state_file_bytes": progress.file_bytes, "threads": flags.threads.count().get(), "as_claimed": kept,
        "command": format!("{} check claims {}", called(), claim.name),
    })
}

/// The row of a claim in the book. It has only numbers that are the same on every machine.
fn markdown(claim: &Claim, progress: &Progress) -> String {
    let limit =
        claim.depth.map_or_else(String::new, |depth| format!(": **not exhaustive**, runs of up to {depth} choices"));
    let (Claim { description: what, name, .. }, Progress { depth, .. }) = (claim, progress);
    let mebibytes = progress.bytes.div_ceil(1 << 20);
    format!("| {what}{limit} | {} | {depth} | {mebibytes} | `{name}` |", grouped(progress.states))
}

/// Replaces the row of a claim in a file. The row is the one that has the name of the claim in its last cell.
fn update(file: &Path, claim: &Claim, progress: &Progress) -> anyhow::Result<()> {
    let shown = file.display();
    let text = fs::read_to_string(file).with_context(|| format!("cannot read {shown}"))?;
    let last = format!("| `{}` |", claim.name);
    let row = text.lines().find(|line| line.starts_with("| ") && line.ends_with(&last));
    let row = row.with_context(|| {
        format!("cannot find this claim's row in {shown}\nhelp: add a table row that ends with {last} and try again")
    })?;
    let text = text.replace(row, &markdown(claim, progress));
    fs::write(file, text).with_context(|| format!("cannot write {shown}"))
}

/// If a rule of the model is too weak, the search finds more states than TLC. It stops only after this many additional
/// states, so that the output shows how weak the rule is.
const TOO_MANY: usize = 100_000;
