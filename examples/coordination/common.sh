# Helpers shared by all the examples, which use the cluster started by `cargo paxos etcd` or the one in
# ETCDCTL_ENDPOINTS.
set -eu
export ETCDCTL_API=3

# Prints one field of a response, as in `field Revision get KEY`.
field() {
    name=$1 && shift
    etcdctl "$@" --write-out fields | sed -n "s/^\"$name\" : //p" | head -n 1
}

# Prints the first change to a key after a given revision, waiting for it if necessary: `next_change REVISION KEY`.
next_change() {
    after=$1 && shift
    (etcdctl watch --rev $((after + 1)) "$@" -- sh -c 'kill $PPID; sleep 1' || true) 2> /dev/null | grep .
}

# Waits until the given number of keys have a prefix: `wait_for COUNT PREFIX`.
wait_for() {
    while now=$(field Revision get --prefix "$2") && [ "$(field Count get --prefix "$2" --rev "$now")" != "$1" ]; do
        next_change "$now" --prefix "$2" > /dev/null
    done
}
