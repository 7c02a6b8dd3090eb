//! The history, the disk and the backups follow the data.

use std::fs;

use paxos_coordination::api::{CompactionRequest, DeleteRangeRequest, PutRequest};
use paxos_testbed::poll;

use crate::{Node, PROGRAM, get, until};

#[test]
fn the_leader_compacts_what_is_older_than_the_retention() {
    for (options, first) in
        [("--auto-compaction-retention 1s", 6), ("--auto-compaction-mode revision --auto-compaction-retention 2", 4)]
    {
        let node = Node::start("", 1, options);
        until("200 OK", || get(node.clients, "/health"));
        for _ in 0..5 {
            node.ask(PUT, &PutRequest { key: "key".into(), ..PutRequest::default() });
        }
        node.has_metric(&format!("\netcd_debugging_mvcc_compact_revision {first}\n"));
    }
}

#[test]
fn the_disk_and_the_backups_shrink_without_further_writes() {
    let node = Node::start("", 1, "--checkpoint-past 8");
    until("200 OK", || get(node.clients, "/health"));
    for key in 0..200 {
        node.ask(
            PUT,
            &PutRequest { key: format!("junk/{key}").into(), value: vec![1; VALUE].into(), ..PutRequest::default() },
        );
    }
    let length = |file: &str| fs::metadata(node.directory.path().join(file)).unwrap().len();
    assert!(3_000_000 < length("n1/wal"));
    let junk = DeleteRangeRequest { key: "junk/".into(), range_end: "junk0".into(), ..DeleteRangeRequest::default() };
    let revision = node.ask("/etcdserverpb.KV/DeleteRange", &junk);
    node.ask(COMPACT, &CompactionRequest { revision, physical: true });
    poll(|| match length("n1/wal") {
        ..1_500_000 => Ok(()),
        bytes => Err(format!("the log has {bytes} bytes")),
    });
    node.shell(&format!("'{PROGRAM}' backup saved --cluster cluster.toml"));
    assert!(length("saved") < 100_000);
}

const PUT: &str = "/etcdserverpb.KV/Put";
const COMPACT: &str = "/etcdserverpb.KV/Compact";
/// A request with such a value fits into one frame.
const VALUE: usize = 16_000;
