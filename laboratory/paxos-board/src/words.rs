//! Parts of the sentences that the page shows.

use paxos_process::NodeSet;

use crate::Record;

/// The names of the nodes, in order.
pub(crate) fn names(nodes: NodeSet) -> Vec<String> {
    nodes.iter().map(|node| node.to_string()).collect()
}

/// The names of the nodes, in order, with commas.
pub(crate) fn list(nodes: NodeSet) -> String {
    names(nodes).join(", ")
}

/// The items as a part of a sentence, such as `n1, n2 and n3` with the word `and`.
pub(crate) fn joined(items: &[String], word: &str) -> String {
    match items {
        [first @ .., last] if !first.is_empty() => format!("{} {word} {last}", first.join(", ")),
        _ => items.concat(),
    }
}

/// The last `most` items, or all of them.
pub(crate) fn last<T>(items: &[T], most: usize) -> &[T] {
    &items[items.len().saturating_sub(most)..]
}

/// What follows the vote of a node with this disk. A vote counts only when it is on the disk.
#[must_use]
pub fn until_synced(disk: &[Record]) -> &'static str {
    let is_unsynced = disk.iter().any(|record| !record.synced && record.text.starts_with("Accepted"));
    if is_unsynced { ", not on the disk yet" } else { "" }
}

/// A message of a log as the page shows it. No slot is below s0, so the page leaves out the fields with this limit.
pub(crate) fn shown(text: &str) -> String {
    let parts = text.split(", ").filter(|part| !["chosen below s0", "everywhere s0"].contains(part));
    let text = parts.collect::<Vec<_>>().join(", ").replace(", everywhere s", ", everywhere below s");
    text.replace(", learned s", ", learned below s")
}

/// The effects that the page shows as text. Of a long list, only violations and outputs are left, if it has some.
pub(crate) fn summary(effects: &[String]) -> Vec<String> {
    let is_result = |effect: &String| effect.starts_with("violates") || effect.starts_with("output");
    let is_long = 4 < effects.len() && effects.iter().any(is_result);
    // An elected node that still takes over also refuses with these words. The client shows the reason.
    let line = |effect: &String| shown(effect.trim_end_matches(": no leader is known"));
    effects.iter().filter(|effect| !is_long || is_result(effect)).map(line).collect()
}

/// What a message with this text does, without its sender. The first word with a capital letter is the kind of the
/// message. In a log without a leader, the slot comes before it.
pub(crate) fn meaning(text: &str) -> &'static str {
    match text.split(' ').find(|word| word.starts_with(char::is_uppercase)).unwrap_or_default() {
        "Prepare" => "asks for the promise to ignore lower ballots",
        "Promise" => "promises",
        "Accept" => "asks for a vote for this value",
        "Accepted" => "has voted",
        "Refused" => "has promised a higher ballot",
        "Learn" => "reports a chosen value",
        "Heartbeat" if text.starts_with("Heartbeat known") => "reports which commands it has",
        "Heartbeat" => "reports that it leads",
        "Alive" => "answers the leader",
        "Fetch" => "asks for missing values",
        "Probe" => "looks for a leader",
        "Willing" => "sees no leader",
        "Campaign" | "TimeoutNow" => "hands over the leadership",
        "Snapshot" | "InstallSnapshot" => "sends a part of a snapshot",
        "Recall" => "has lost its disk, and asks what it may have promised",
        "Remind" => "reports the highest ballot that it knows",
        // Raft
        "PreVote" => "asks who would vote for it",
        "RequestVote" => "asks for a vote to lead",
        "Vote" => "votes for this candidate",
        "AppendEntries" if text.contains(": nothing, ") => "reports that it leads",
        "AppendEntries" => "asks to store this entry",
        "Appended" => "has the same log up to this slot",
        "Behind" => "has another log before this entry, and refuses it",
        "Received" => "has received this part of the snapshot",
        // CASPaxos
        "AcceptEmpty" => "asks for a vote for an empty register",
        "Forget" => "reports that the empty register can be removed",
        "Settled" => "begins to use new acceptors",
        // Egalitarian Paxos
        "PreAccept" => "proposes this command, with the conflicts that it knows",
        "PreAcceptOk" => "has added the conflicts that it knows",
        "AcceptOk" => "has voted",
        "Commit" | "Commits" => "reports chosen dependencies",
        "Recover" => "asks for the promise to ignore lower ballots",
        "RecoverOk" => "promises",
        "Validate" => "asks whether these dependencies would be safe",
        "ValidateOk" => "reports the commands that would have no order with this one",
        "Waiting" => "waits until other commands are committed",
        "Gone" => "has executed and forgotten this command",
        "FetchPage" => "asks for a part of a snapshot",
        "Page" => "sends a part of a snapshot",
        // Logs without a leader
        "Ask" => "asks which slots have votes",
        "Heard" => "reports the slots with votes",
        "Learned" => "reports how many slots it has learned",
        _ => "has sent this message",
    }
}

/// The text of the value that changes nothing.
pub(crate) const NO_OP: &str = "no-op";
