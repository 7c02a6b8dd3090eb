//! The solution of lab 6.
//!
//! Most of these tests are the shortest runs that the model checker found. In each of them, either a message from the
//! old ballot arrives late or a vote is counted that shouldn't be. A test that delivers messages in their usual order
//! finds almost nothing.
//!
//! P1 and P2 never choose a wrong value, so the only way to catch them is an expectation that states what must be
//! chosen at that point.

/// Each string is one test.
pub const TESTS: &[&str] = &[
    // M7: a single vote is treated as a decision.
    "
    request n1 propose a
    deliver n1 n2 Prepare b1.1
    deliver n2 n1 Promise b1.1
    ",
    // A1: an acceptor promises every ballot.
    "
    request n1 propose a
    request n2 propose b
    deliver n1 n2 Prepare b1.1
    deliver n2 n1 Promise b1.1
    deliver n1 n2 Accept b1.1 a
    deliver n2 n3 Prepare b1.2
    deliver n3 n2 Promise b1.2
    deliver n2 n1 Accept b1.2 b
    expect chosen b
    ",
    // A2: an acceptor votes in every ballot.
    "
    request n1 propose a
    deliver n1 n2 Prepare b1.1
    deliver n2 n1 Promise b1.1
    request n2 propose b
    deliver n1 n2 Accept b1.1 a
    deliver n2 n3 Prepare b1.2
    deliver n3 n2 Promise b1.2
    deliver n2 n1 Accept b1.2 b
    ",
    // M3b: the proposer keeps its own value.
    "
    request n1 propose a
    deliver n1 n2 Prepare b1.1
    deliver n2 n1 Promise b1.1
    deliver n1 n2 Accept b1.1 a
    request n2 propose b
    deliver n2 n1 Prepare b1.2
    deliver n1 n2 Promise b1.2 voted a in b1.1
    deliver n2 n1 Accept b1.2 b
    ",
    // M2: a vote does not raise the promise.
    "
    request n1 propose a
    deliver n1 n2 Prepare b1.1
    request n2 propose b
    deliver n2 n3 Prepare b1.2
    deliver n3 n2 Promise b1.2
    deliver n2 n1 Accept b1.2 b
    deliver n2 n1 Promise b1.1
    fire n1 Retry
    deliver n1 n3 Prepare b2.1
    deliver n3 n1 Promise b2.1
    deliver n1 n2 Accept b2.1 a
    ",
    // P1: an acceptor votes only in the ballot that it has promised. n3 has not received the `Prepare`.
    "
    request n1 propose a
    deliver n1 n2 Prepare b1.1
    deliver n2 n1 Promise b1.1
    deliver n1 n3 Accept b1.1 a
    expect chosen a
    ",
    // P2: an acceptor that has voted never promises another ballot. Only n1 has voted, so n2 needs its promise and
    // its report.
    "
    request n1 propose a
    deliver n1 n2 Prepare b1.1
    deliver n2 n1 Promise b1.1
    request n2 propose b
    deliver n2 n1 Prepare b1.2
    deliver n1 n2 Promise b1.2
    deliver n2 n1 Accept b1.2
    expect chosen a
    ",
    // M9: messages are counted instead of acceptors.
    "
    request n1 propose a
    deliver n1 n2 Prepare b1.1
    request n2 propose b
    deliver n2 n1 Prepare b1.2
    deliver n2 n1 Promise b1.1
    deliver n1 n3 Accept b1.1 a
    duplicate n3 n1 Accepted b1.1 a
    deliver n3 n1 Accepted b1.1 a
    ",
];
