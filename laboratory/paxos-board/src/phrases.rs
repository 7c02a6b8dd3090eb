//! Functions and phrases for building the sentences that the page shows.

use paxos_messages::Slot;
use paxos_process::NodeSet;

use crate::{Kind, Record};

/// Returns the names of `nodes`, in order.
pub(crate) fn node_names(nodes: NodeSet) -> Vec<String> {
    nodes.iter().map(|node| node.to_string()).collect()
}

/// Formats `nodes` as a list for use in a sentence, such as `n1, n2 and n3`.
pub(crate) fn list_nodes(nodes: NodeSet) -> String {
    join_list(&node_names(nodes), "and")
}

/// Joins `items` with commas and a final `conjunction`, as in `n1, n2 and n3` or `n1 or n2`.
pub(crate) fn join_list(items: &[String], conjunction: &str) -> String {
    match items {
        [leading @ .., last] if !leading.is_empty() => format!("{} {conjunction} {last}", leading.join(", ")),
        _ => items.concat(),
    }
}

/// Returns the last `count` items, or all of them if there are fewer.
pub(crate) fn last_n<T>(items: &[T], count: usize) -> &[T] {
    &items[items.len().saturating_sub(count)..]
}

/// Returns the suffix that marks a node's vote as not yet durable, or an empty string if `disk` has no unsynced vote. A
/// vote counts only once it is on disk.
#[must_use]
pub fn unsynced_suffix(disk: &[Record]) -> &'static str {
    let is_unsynced = disk.iter().any(|record| !record.synced && record.text.starts_with("Accepted"));
    if is_unsynced { ", not on disk yet" } else { "" }
}

/// If `record` starts with `prefix` and a slot number, returns that slot and the rest of the record.
pub(crate) fn parse_record<'a>(record: &'a str, prefix: &str) -> Option<(Slot, &'a str)> {
    let (number, rest) = record.strip_prefix(prefix)?.split_once(' ')?;
    Some((Slot(number.parse().ok()?), rest))
}

/// Rewords the text of a log's message for display. Fields that refer to the slots below the first slot, `s0`, are
/// omitted, because there are no such slots.
pub(crate) fn display_text(text: &str) -> String {
    let parts = text.split(", ").filter(|part| !["chosen below s0", "everywhere s0"].contains(part));
    let text = parts.collect::<Vec<_>>().join(", ").replace(", everywhere s", ", everywhere below s");
    text.replace(", learned s", ", learned below s")
}

/// Selects and rewords the effects that the page shows as text. A long list is reduced to its violations and outputs,
/// if it has any.
pub(crate) fn summarise_effects(effects: &[String], protocol: &Kind) -> Vec<String> {
    let is_result = |effect: &String| effect.starts_with("violates") || effect.starts_with("output");
    let is_long = effects.len() > MAX_UNABRIDGED_EFFECTS && effects.iter().any(is_result);

    effects
        .iter()
        .filter(|effect| !is_long || is_result(effect))
        .map(|effect| reword_effect(effect, protocol))
        .collect()
}

/// Rewords one effect. Its first word is a label, which the page turns into a colour, so the remaining words must tell
/// the student what happened.
fn reword_effect(effect: &str, protocol: &Kind) -> String {
    // A newly elected node that is still taking over also rejects requests with "no leader is known", so drop that
    // phrase. The list of client calls shows the real reason.
    let effect = display_text(effect.trim_end_matches(": no leader is known"));

    match effect.split_once(' ').map(|(label, text)| (label, text.trim_start())) {
        Some(("lost", message)) => format!("lost this message is lost: {message}"),
        Some(("cut", link)) => format!("cut the link {link} is cut"),
        Some(("heal", link)) => format!("heal the link {link} works again"),
        Some(("restart", _)) if protocol.is_raft() => effect.replace("remembers no promise", "remembers no term"),
        _ => effect,
    }
}

/// Returns a message's kind, which is the first capitalised word of `text`. It isn't always the first word, because a
/// leaderless log puts the slot before it.
pub(crate) fn message_kind(text: &str) -> &str {
    text.split(' ').find(|word| word.starts_with(char::is_uppercase)).unwrap_or("message")
}

/// Describes what a message does, as a phrase that follows the sender's name.
pub(crate) fn describe_message(text: &str, protocol: &Kind) -> &'static str {
    match message_kind(text) {
        "Prepare" => "asks for a promise to refuse lower ballots",
        "Promise" => "promises to refuse lower ballots",
        "Accept" => "asks for a vote for this value",
        "Accepted" => "has voted for the proposal",
        "Refused" if protocol.is_raft() => "refuses because it has reached a higher term",
        "Refused" => "refuses because it has promised a higher ballot",
        "Learn" => "reports a chosen value",
        "Heartbeat" if text.starts_with("Heartbeat known") => "reports which commands it has",
        "Heartbeat" => "reports that it is still the leader",
        "Alive" => "replies to the leader's heartbeat",
        "Fetch" => "asks for the values that it is missing",
        "Probe" => "asks whether the others have also lost contact with the leader (pre-vote)",
        "Willing" => "has no leader either and is willing to support an election",
        "Campaign" | "TimeoutNow" => "asks the receiver to take over as leader (leadership transfer)",
        "Snapshot" | "InstallSnapshot" => "sends part of a snapshot",
        "Recall" => "has lost its disk and asks what it may have promised",
        "Remind" => "reports the highest ballot that it knows of",
        // Raft
        "PreVote" => "asks whether the others would vote for it (pre-vote)",
        "RequestVote" => "asks for a vote to become the leader",
        "Vote" => "votes for this candidate",
        "AppendEntries" if text.contains(": nothing, ") => "reports that it is still the leader",
        "AppendEntries" => "asks the follower to store this entry",
        "Appended" => "confirms that its log matches the leader's up to this slot",
        "Behind" => "refuses the entry because its log doesn't match the leader's before that slot",
        "Received" => "has received this part of the snapshot",
        // CASPaxos
        "AcceptEmpty" => "asks for a vote for an empty register",
        "Forget" => "reports that the empty register can be removed",
        "Settled" => "starts using the new acceptors",
        // Egalitarian Paxos
        "PreAccept" => "proposes this command and lists the conflicts that it knows of",
        "PreAcceptOk" => "has added the conflicts that it knows of",
        "AcceptOk" => "has voted for the proposal",
        "Commit" | "Commits" => "reports chosen dependencies",
        "Recover" => "starts recovering this command and asks for a promise to refuse lower ballots",
        "RecoverOk" => "promises to refuse lower ballots",
        "Validate" => "asks whether these dependencies would be safe",
        "ValidateOk" => "reports the commands that would be left unordered relative to this one",
        "Waiting" => "is waiting for other commands to be committed",
        "Gone" => "has executed and forgotten this command",
        "FetchPage" => "asks for part of a snapshot",
        "Page" => "sends part of a snapshot",
        // Leaderless logs
        "Ask" => "asks which slots have votes",
        "Heard" => "reports which slots have votes",
        "Learned" => "reports how many slots it has learned",
        _ => "has sent this message",
    }
}

const MAX_UNABRIDGED_EFFECTS: usize = 4;

/// The text of a no-op, the value that fills a slot without changing anything.
pub(crate) const NO_OP: &str = "no-op";

// The narrator writes these phrases into its explanations. The timeline searches for them to pick out the explanations
// that it shows while the clock runs.
pub(crate) const IGNORES_TEXT: &str = "ignores";
pub(crate) const SKIPS_TEXT: &str = "skips";
pub(crate) const PROPOSES_AGAIN_TEXT: &str = "again.";
pub(crate) const PROPOSES_NO_OP_TEXT: &str = "proposes a no-op";
pub(crate) const APPENDS_NO_OP_TEXT: &str = "appends a no-op";
pub(crate) const TOO_FEW_TEXT: &str = "too few";

/// The start of a node's output when it rejects a read. Recorded runs contain this output, so the protocols keep its
/// wording.
pub(crate) const REJECTED_READ_PREFIX: &str = "may not answer ";
