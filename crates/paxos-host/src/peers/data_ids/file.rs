//! Parses and formats the `known-nodes` file, which stores the data IDs (the random numbers that identify data
//! directories) next to the log. After the header, one line holds the node's own ID and its [`Origin`]. Each further
//! line holds a peer's ID and flags:
//!
//! ```text
//! paxos-known-nodes/1
//! own 0cc175b9c0f1b6a831c399e269772661 lost
//! n1 92eb5ffee6ae2fec3ad71c777531578f introduced knew-no-other-data
//! n2 -                                          a peer that sent no data ID
//! n3 4a8a08f09d37b73795649038408b5f33 has-lost-earlier-data
//! ```

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use core::fmt::Write as _;

use hex::FromHex;
use paxos_process::NodeId;

use super::{DataIds, Origin, PeerEntry};

impl DataIds {
    /// Parses the output of [`to_text`](Self::to_text). Returns `None` if the text is damaged.
    pub fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        let header = lines.next()?;
        let own_line = lines.next()?;
        let (["paxos-known-nodes/1"], ["own", own_id, origin_word]) = (&header[..], &own_line[..]) else { return None };
        let origin = [Origin::NewCluster, Origin::Lost, Origin::Earlier]
            .into_iter()
            .find(|origin| origin_keyword(*origin) == *origin_word)?;

        let mut peers = BTreeMap::new();
        for line in lines {
            let [node, data_id, flags @ ..] = &line[..] else { return None };
            let node = NodeId::try_from(node.strip_prefix('n')?.parse::<u8>().ok()?).ok()?;
            let data_id = if *data_id == "-" { None } else { Some(FromHex::from_hex(data_id).ok()?) };
            let [is_introduced, knew_no_other_id, has_lost_data] = FLAG_NAMES.map(|flag| flags.contains(&flag));
            peers.insert(node, PeerEntry { data_id, is_introduced, knew_no_other_id, has_lost_data });
        }

        Some(Self { own_id: FromHex::from_hex(own_id).ok()?, origin, peers })
    }

    /// Formats the IDs as the contents of the file.
    pub fn to_text(&self) -> String {
        let mut text =
            format!("paxos-known-nodes/1\nown {} {}\n", hex::encode(self.own_id), origin_keyword(self.origin));
        for (node, peer) in &self.peers {
            let data_id = peer.data_id.as_ref().map_or_else(|| "-".into(), hex::encode);
            let flags = FLAG_NAMES.into_iter().zip([peer.is_introduced, peer.knew_no_other_id, peer.has_lost_data]);
            let set_flags = flags.filter(|(_, is_set)| *is_set).map(|(flag, _)| format!(" {flag}"));
            let _ = writeln!(text, "{node} {data_id}{}", set_flags.collect::<String>()); // this can't fail
        }
        text
    }
}

/// How the file spells `origin`.
const fn origin_keyword(origin: Origin) -> &'static str {
    match origin {
        Origin::NewCluster => "new",
        Origin::Lost => "lost",
        Origin::Earlier => "earlier",
    }
}

/// How the file spells the flags of a [`PeerEntry`], in the order of its fields.
const FLAG_NAMES: [&str; 3] = ["introduced", "knew-no-other-data", "has-lost-earlier-data"];
