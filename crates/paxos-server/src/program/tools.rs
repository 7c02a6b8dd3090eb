//! Code shared by the `paxos` and `paxos-etcd` binaries: the `backup` and `restore` commands, and the options and
//! output of client commands. This module isn't part of the library's public API and can change in any release.

pub mod backup;
pub mod command_line;
pub mod knowledge;
pub mod output;
pub mod target;
