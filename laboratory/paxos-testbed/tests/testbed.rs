//! Tests of the testbed itself. If it silently did nothing, other tests would pass without experiencing the faults that
//! they are meant to test.

use std::{
    io::{self, Write as _},
    net::{Shutdown, TcpListener, TcpStream, UdpSocket},
    time::Duration,
};

use paxos_testbed::{Deadline, Relay, WAIT_LIMIT, reserve_address, reserve_addresses};

#[test]
fn a_reserved_port_stays_free_but_is_not_reserved_again() {
    let address = reserve_address();
    assert!((0..50).all(|_| !reserve_addresses(3).contains(&address)));

    // Ports are claimed in blocks of 100, by binding the block's first port for UDP.
    let block_start = address.port() / 100 * 100;
    assert!(UdpSocket::bind((address.ip(), block_start)).is_err(), "another process could claim its block");
    TcpListener::bind(address).unwrap();
}

#[test]
#[should_panic(expected = "the last error")]
fn a_timeout_reports_the_last_error() {
    Deadline::after(Duration::ZERO).poll(|| Err::<(), _>("the last error"));
}

/// After `forget_all`, the relay silently discards the traffic of open connections, but forwards that of new ones.
#[test]
fn only_a_forgotten_connection_loses_its_bytes() {
    let node = TcpListener::bind("127.0.0.1:0").unwrap();
    let relay = Relay::to(node.local_addr().unwrap());
    let connect = || {
        let client = TcpStream::connect(relay.address()).unwrap();
        let (server, _) = node.accept().unwrap();
        (client, server)
    };

    let (old_client, old_server) = connect();
    relay.forget_all();
    // The relay only closes a forgotten connection once both ends have finished sending.
    old_server.shutdown(Shutdown::Write).unwrap();

    let old_connection = (old_client, old_server);
    let new_connection = connect();
    for ((mut client, server), expected) in [(old_connection, ""), (new_connection, "hello")] {
        client.write_all(b"hello").unwrap();
        drop(client);

        server.set_read_timeout(Some(WAIT_LIMIT)).unwrap();
        assert_eq!(io::read_to_string(server).unwrap(), expected);
    }
}
