//! What the page of `paxos play` shows: a cluster to which a student applies one command after the other.
//!
//! The state of the page is a script and a position in it. Each click appends one command of the script language, such
//! as `deliver n1 n2 Prepare` or `crash n3`. A step back moves the position. So every state of the page is a script for
//! `cargo paxos run`, and every script opens in the page.
//!
//! - [`Game`] replays the commands with the real protocol, and describes the cluster as plain data, a [`View`].
//! - While the clock runs, it appends the commands instead of the student: see `clock.rs`.
//! - [`Engine`] answers the questions of the page. The page draws the answers, and contains no rules of a protocol.
//!
//! This crate contains no protocol. `paxos-play` shows all of them. `paxos-labs` shows only the node with the rule of a
//! student, so the student does not wait until the others are compiled. Each of the two crates has an [`Offer`].

mod application;
mod attempts;
mod board;
mod clock;
mod cluster;
mod engine;
mod evidence;
mod game;
mod kind;
mod offer;
mod reach;
mod replay;
mod seen;
mod story;
mod table;
mod view;
mod words;

pub use application::Reply;
pub use board::Board;
pub use cluster::{Clients, Executing, Shown};
pub use engine::Engine;
pub use game::{Game, LINEARIZABLE};
pub use kind::{Decides, Kind, MOST_NODES};
pub use offer::{Offer, Search, Texts};
pub use replay::{Answer, Replay, Tick, Ticked};
pub use seen::Decree;
pub use view::{
    Action, Call, Caller, Cell, Chosen, Client, Column, Cost, Countdown, Envelope, Evidence, Guide, Light, Member,
    Moment, Moved, Outage, Question, Record, Request, Rule, Side, Step, Table, Time, Timing, Trip, View, Voted,
};
pub use words::until_synced;
