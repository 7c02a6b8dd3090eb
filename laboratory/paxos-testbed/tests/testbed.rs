//! If the testbed silently did nothing, other tests would pass without their faults.

use std::{
    io::{self, Write as _},
    net::{Shutdown, TcpListener, TcpStream, UdpSocket},
    time::Duration,
};

use paxos_testbed::{Deadline, Relay, WAIT_LIMIT, reserve_address, reserve_addresses};

#[test]
fn a_reserved_port_is_not_given_out_again_although_it_is_free() {
    let first = reserve_address();
    assert!((0..50).all(|_| !reserve_addresses(3).contains(&first)));
    assert!(UdpSocket::bind((first.ip(), first.port() / 100 * 100)).is_err(), "another process could claim its block");
    TcpListener::bind(first).unwrap();
}

#[test]
#[should_panic(expected = "the last error")]
fn a_wait_ends_with_its_last_error() {
    Deadline::after(Duration::ZERO).poll(|| Err::<(), _>("the last error"));
}

#[test]
fn only_a_forgotten_connection_loses_its_bytes() {
    let node = TcpListener::bind("127.0.0.1:0").unwrap();
    let relay = Relay::to(node.local_addr().unwrap());
    let connect = || (TcpStream::connect(relay.address()).unwrap(), node.accept().unwrap().0);
    let old = connect();
    relay.forget_all();
    // The relay closes a forgotten connection only when both ends have finished.
    old.1.shutdown(Shutdown::Write).unwrap();
    for ((mut caller, called), expected) in [(old, ""), (connect(), "hello")] {
        caller.write_all(b"hello").unwrap();
        drop(caller);
        called.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
        assert_eq!(io::read_to_string(called).unwrap(), expected);
    }
}
