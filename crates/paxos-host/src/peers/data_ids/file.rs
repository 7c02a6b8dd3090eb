//! The file with the data IDs, `known-nodes`, which is beside the log:
//!
//! ```text
//! paxos-known-nodes/1
//! own 0cc175b9c0f1b6a831c399e269772661 lost
//! n1 92eb5ffee6ae2fec3ad71c777531578f introduced knew-no-other-data
//! n2 -                                          a node of a version without IDs
//! n3 4a8a08f09d37b73795649038408b5f33 has-lost-earlier-data
//! ```

use alloc::{collections::BTreeMap, format, string::String, vec::Vec};
use core::fmt::Write as _;

use paxos_process::NodeId;

use super::{DataIds, Origin, Peer};
use crate::hex::{from_hex, to_hex};

impl DataIds {
    /// Reads a [`text`](Self::text). `None` if it is damaged.
    pub fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        let (first, second) = (lines.next()?, lines.next()?);
        let (["paxos-known-nodes/1"], ["own", own, origin]) = (&first[..], &second[..]) else { return None };
        let origin = [Origin::NewCluster, Origin::Lost, Origin::Earlier].into_iter().find(|o| name(*o) == *origin)?;
        let mut peers = BTreeMap::new();
        for line in lines {
            let [id, data, rest @ ..] = &line[..] else { return None };
            let id = NodeId::try_from(id.strip_prefix('n')?.parse::<u8>().ok()?).ok()?;
            let data = if *data == "-" { None } else { Some(from_hex(data)?) };
            let [introduced, knew_no_other, has_lost] = WORDS.map(|word| rest.contains(&word));
            peers.insert(id, Peer { data, introduced, knew_no_other, has_lost });
        }
        Some(Self { own: from_hex(own)?, origin, peers })
    }

    /// The content of the file.
    pub fn text(&self) -> String {
        let mut text = format!("paxos-known-nodes/1\nown {} {}\n", to_hex(&self.own), name(self.origin));
        for (id, peer) in &self.peers {
            let data = peer.data.as_ref().map_or_else(|| "-".into(), |data| to_hex(data));
            let flags = WORDS.into_iter().zip([peer.introduced, peer.knew_no_other, peer.has_lost]);
            let words = flags.filter(|(_, is_set)| *is_set).map(|(word, _)| format!(" {word}"));
            let _ = writeln!(text, "{id} {data}{}", words.collect::<String>()); // this never fails
        }
        text
    }
}

const fn name(origin: Origin) -> &'static str {
    match origin {
        Origin::NewCluster => "new",
        Origin::Lost => "lost",
        Origin::Earlier => "earlier",
    }
}

/// The words for the flags of a [`Peer`], in the order of its fields.
const WORDS: [&str; 3] = ["introduced", "knew-no-other-data", "has-lost-earlier-data"];
