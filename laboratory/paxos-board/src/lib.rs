//! The state behind the `paxos play` page: a simulated cluster that a student controls one command at a time.
//!
//! The page's state consists of a script and a *position*, which is the number of the script's commands that have been
//! applied. Each click appends one script command, such as `deliver n1 n2 Prepare` (deliver node 1's `Prepare` to node
//! 2) or `crash n3`, and stepping back moves the position. As a result, `cargo paxos run` can replay any state of the
//! page, and the page can open any script.
//!
//! - [`Game`] replays the commands against the real protocol and describes the cluster as plain data, a [`View`]. It
//!   implements [`Board`], the interface to anything that the page can show.
//! - While the clock is running, it appends commands on the student's behalf (see `clock.rs`).
//! - [`Engine`] responds to the page's requests. The page draws the responses and contains no protocol logic.
//!
//! This crate doesn't contain any protocol itself. Instead, two other crates each supply an [`Offer`]. `paxos-play`
//! offers all the protocols, while `paxos-labs` offers only the node that runs the student's rule, so that the student
//! doesn't have to wait for the others to compile.

mod application;
mod board;
mod clock;
mod cluster;
mod connectivity;
mod engine;
mod evidence;
mod game;
mod kind;
mod narrator;
mod observer;
mod offer;
mod phrases;
mod proposers;
mod raft_entries;
mod replay;
mod table;
mod view;

pub use application::Reply;
pub use board::Board;
pub use cluster::{Clients, ExecutionHooks, Playable};
pub use engine::Engine;
pub use game::{Game, LINEARIZABLE};
pub use kind::{Decides, Kind, MAX_NODES};
pub use observer::Decree;
pub use offer::{Offer, ScriptLines, Search};
pub use phrases::unsynced_suffix;
pub use replay::{Answer, Replay, Tick, Ticked};
pub use view::{
    Action, Call, Caller, Cell, Chosen, Client, Column, Cost, Countdown, Envelope, Event, EventBallot, EventKind,
    Evidence, Guide, Light, Member, Moment, Moved, Outage, Question, Record, Request, Rule, Side, Step, Table, Time,
    Timing, Trip, View, Voted,
};
