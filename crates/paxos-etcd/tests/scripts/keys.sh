#!/bin/sh
# The calls for keys, leases and watches. etcd 3.4.23 prints the same, except that its watch loses the deletion at the
# revision of the compaction.
. "$(dirname "$0")/../../../../examples/coordination/common.sh"
show() {
    echo "\$ $*"
    etcdctl "$@" 2>&1 | grep -v '^{"level"' || true
}
numbers() {
    show "$@" --write-out fields | grep -v 'ClusterID\|MemberID\|RaftTerm' | tr '\n' ' ' && echo
}
txn() {
    printf "$1" | show txn
}

show put a 1
show put b 3
show put c 2
show put a 4 --prev-kv
numbers get a
numbers get a --rev 2
numbers get a --from-key --limit 2
show get --prefix '' --sort-by VALUE --order DESCEND --keys-only
show get --prefix '' --sort-by MODIFY --consistency s
show get c a
show get a --rev 9
numbers del absent
numbers del b --prev-kv
show put b 5
numbers get b
show get a c --rev 6
show put absent --ignore-value

txn 'value("a") = "4"\nversion("absent") = "0"\n\nput a 6\ndel c\nget a\n\nget b\n\n'
txn 'value("absent") != "1"\n\nput a 7\n\nget a\n\n'
txn '\nput a 7\ndel a\n\n\n'
next_change 5 b --prev-kv | head -n 4

show compaction 6
show compaction 6
show get a --rev 5
show watch a --rev 5 | head -n 2
next_change 5 b | head -n 2

lease=$(etcdctl lease grant 600 | cut -d ' ' -f 2)
{
    show put k1 v --lease "$lease"
    show put k1 w --ignore-lease
    show lease keep-alive --once "$lease"
    show lease timetolive "$lease" --keys | sed 's/remaining([0-9]*s)/remaining/'
    show lease list
    show lease revoke "$lease"
    show lease revoke "$lease"
    show lease timetolive "$lease"
    show put k1 v --lease "$lease"
} | sed "s/$lease/LEASE/"
numbers get k1
show lease grant 9000000001
head -c 1570000 /dev/zero | show put long
head -c 1600000 /dev/zero | show put long
show del --from-key ''
