//! Parts of the sentences that the page shows.

use paxos_process::NodeSet;

use crate::Record;

/// The names of the nodes, in order.
pub(crate) fn names(nodes: NodeSet) -> Vec<String> {
    nodes.iter().map(|node| node.to_string()).collect()
}

/// The names of the nodes as a part of a sentence, such as `n1, n2 and n3`.
pub(crate) fn list(nodes: NodeSet) -> String {
    joined(&names(nodes), "and")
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
    if is_unsynced { ", not on disk yet" } else { "" }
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
        "Prepare" => "asks for a promise to refuse lower ballots",
        "Promise" => "promises to refuse lower ballots",
        "Accept" => "asks for a vote for this value",
        "Accepted" => "has voted for the proposal",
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
        // Logs without a leader
        "Ask" => "asks which slots have votes",
        "Heard" => "reports which slots have votes",
        "Learned" => "reports how many slots it has learned",
        _ => "has sent this message",
    }
}

/// The text of the value that changes nothing.
pub(crate) const NO_OP: &str = "no-op";

// The timeline uses these words to pick out the explanations that it shows while the clock runs.
pub(crate) const IGNORES: &str = "ignores";
pub(crate) const SKIPS: &str = "skips";
pub(crate) const AGAIN: &str = "again.";
pub(crate) const PROPOSES_NO_OP: &str = "proposes a no-op";
pub(crate) const APPENDS_NO_OP: &str = "appends a no-op";
pub(crate) const TOO_FEW: &str = "too few";

/// The start of a node's output when it rejects a read. Recorded runs contain this output, so the protocols keep its
/// wording.
pub(crate) const REJECTED_READ: &str = "may not answer ";
