//! Checks that the released errors don't change. etcd clients recognise an error by its message, and sessions store it
//! by its position in the enum.

use paxos_coordination::Error;

#[test]
fn errors_keep_their_messages_and_positions() {
    let released_errors = [
        (Error::EmptyKey, "etcdserver: key is not provided"),
        (Error::KeyNotFound, "etcdserver: key not found"),
        (Error::ValueProvided, "etcdserver: value is provided"),
        (Error::LeaseProvided, "etcdserver: lease is provided"),
        (Error::TooManyOperations, "etcdserver: too many operations in txn request"),
        (Error::DuplicateKey, "etcdserver: duplicate key given in txn request"),
        (Error::TooLarge, "etcdserver: request is too large"),
        (Error::Unreadable, "etcdserver: unknown request"),
        (Error::Compacted, "etcdserver: mvcc: required revision has been compacted"),
        (Error::FutureRevision, "etcdserver: mvcc: required revision is a future revision"),
        (Error::TtlTooLarge, "etcdserver: too large lease TTL"),
        (Error::LeaseNotFound, "etcdserver: requested lease not found"),
        (Error::LeaseExists, "etcdserver: lease already exists"),
        (Error::NotEmpty, "etcdserver: the store has been written to"),
        (Error::NoSpace, "etcdserver: mvcc: database space exceeded"),
        (Error::TooManyRequests, "etcdserver: too many requests"),
        (Error::NoLeader, "etcdserver: no leader"),
        (Error::TimedOut, "etcdserver: request timed out"),
    ];

    for (position, (error, message)) in released_errors.into_iter().enumerate() {
        assert_eq!((error as usize, error.to_string().as_str()), (position, message));
    }
}
