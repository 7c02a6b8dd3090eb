#!/bin/sh
# A double barrier: three workers start once all of them have arrived, and exit once all of them have finished.
. "$(dirname "$0")/common.sh"

worker() {
    etcdctl put "job/entered/$1" "" > /dev/null
    wait_for 3 job/entered/
    echo "A worker starts working."
    etcdctl put "job/finished/$1" "" > /dev/null
    wait_for 3 job/finished/
    echo "A worker exits."
}

for name in a b c; do worker "$name" & done
wait
etcdctl del --prefix job/ > /dev/null
