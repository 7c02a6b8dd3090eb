//! Rewrites the events of a run as short phrases, so that a figure can be read without knowing the trace format, in
//! which `n2` is a node, `b1.3` a ballot and `s0` a slot. Values are wrapped in `*`, which makes them bold.

use std::collections::BTreeSet;

use crate::{
    plan::is_slot_name,
    run::{Event, EventKind, Run},
};

/// Returns the label for a message: its type, followed by the fields that matter in a short run.
pub(crate) fn describe_message(text: &str) -> String {
    let (kind, fields) = text.split_once(' ').unwrap_or((text, ""));
    let fields = fields.replace(", chosen below", " chosen below");
    let tokens: Vec<_> = fields.split([' ', '(', ')']).filter(|token| !token.is_empty()).collect();

    let summary = match (kind, &tokens[..]) {
        ("Probe", _) => String::new(),
        ("Prepare", [ballot, "from", "s0"]) => (*ballot).to_owned(),
        ("Question" | "Confirm", [ballot, number]) => format!("{} in {ballot}", number.trim_start_matches('q')),
        ("Promise", [ballot, slot, value, "in", _]) => format!("{ballot} reports only *{value}* in {slot}"),
        ("Accept", [ballot, slot, value]) => format!("{ballot}: {} in {slot}", describe_value(value)),
        ("Accept" | "Accepted", [ballot, value]) if !is_slot_name(value) => format!("{ballot}: *{value}*"),
        ("Accepted", [ballot, slot]) => format!("{ballot} in {slot}"),
        ("Learn", [value]) => format!("*{value}*"),
        ("Learn", [slot, value]) => format!("*{value}* in {slot}"),
        ("Heartbeat", [ballot, "chosen", "below", "s0"]) => format!("{ballot} says: nothing is chosen"),
        ("Heartbeat", [ballot, "chosen", "below", "s1"]) => format!("{ballot} says: s0 is chosen"),
        ("Alive", ["learned", "below", "s0"]) => "says: s0 is missing".to_owned(),
        ("Refused", ["for", ballot]) => format!("because of {ballot}"),
        _ => fields.clone(),
    };
    format!("*{kind}* {summary}").trim_end().to_owned()
}

/// Returns the label for a proposed value. A client's write, such as `A1:x` (client A's first), becomes "write x".
fn describe_value(value: &str) -> String {
    match value.split_once(':') {
        Some((_, text)) => format!("write *{text}*"),
        None => format!("*{value}*"),
    }
}

/// Returns the label for something that a node does, or that happens to the whole cluster.
pub(crate) fn describe_event(run: &Run, event: &Event) -> String {
    let description = event.description();
    let earlier_events = || run.events.iter().take_while(|other| !std::ptr::eq(*other, event));

    let words: Vec<_> = description.split(' ').collect();
    match (&event.kind, &words[..]) {
        (EventKind::Vote { value, .. }, _) => format!("votes for {}", describe_value(value)),
        (EventKind::Learned { value }, _) => format!("learns *{value}*"),
        (EventKind::Chosen { chosen, is_conflicting }, _) => {
            let slot = chosen.slot.as_ref().map(|slot| format!(" in {slot}")).unwrap_or_default();
            let vote_name = format!("votes {} in {}", chosen.value, chosen.ballot);
            let votes = earlier_events().filter(|other| other.matches(&vote_name));
            let voters = join_names(votes.map(|other| &*other.node));
            let conflict_note = if *is_conflicting { " too," } else { "" };
            format!("*{}* is chosen{slot}{conflict_note} by {voters}", chosen.value)
        }
        (_, ["client", "asks", "for", value]) => format!("client asks for {}", describe_value(value)),
        (_, ["leads", "in", ballot]) => {
            let promise_name = format!("Promise {ballot}");
            let promises = earlier_events().filter(|other| other.matches(&promise_name));
            format!("leads in {ballot}, elected with {}", join_names(promises.map(|other| &*other.peer)))
        }
        (_, ["answers", "read", number, "with", "\"\""]) => format!("read {number} returns an empty text"),
        (_, ["answers", _, "with", text]) => format!("write is done, text is {text}"),
        (_, ["may", "not", "answer", "read", number, ..]) => format!("read {} fails", number.trim_end_matches(':')),
        (_, ["timer", "Election", "fires"]) => "election timeout".to_owned(),
        (_, ["violates", "FreshReads"]) => "Stale read: it misses a finished write".to_owned(),
        (_, ["link", ..]) => format!("The {description}"),
        _ => description.clone(),
    }
}

/// Sorts and deduplicates node names, and joins them as in "n1 and n2".
fn join_names<'a>(nodes: impl Iterator<Item = &'a str>) -> String {
    let sorted_names: BTreeSet<_> = nodes.collect();
    Vec::from_iter(sorted_names).join(" and ")
}

/// Puts one-letter values in quotation marks, because in a sentence they would look like a word or a typo.
pub(crate) fn quote_letters(text: &str) -> String {
    let mut quoted_text = text.to_owned();
    for letter in 'a'..='z' {
        quoted_text = quoted_text.replace(&format!("*{letter}*"), &format!("“*{letter}*”"));
    }
    quoted_text
}
