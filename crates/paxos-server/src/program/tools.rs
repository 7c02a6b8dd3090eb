//! What the programs `paxos` and `paxos-etcd` share: the commands `backup` and `restore`, and the options and the
//! output of a client. This module is not a part of the library's interface, and can change in any release.

pub mod backup;
pub mod command_line;
pub mod knowledge;
pub mod output;
pub mod target;
