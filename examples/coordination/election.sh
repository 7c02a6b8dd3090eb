#!/bin/sh
# Leader election with two candidates. The second takes over when the first goes away.
. "$(dirname "$0")/common.sh"

# ANCHOR: all
leader() {
    echo "The leader is $(etcdctl get --prefix scheduler/ --sort-by CREATE --limit 1 --print-value-only)."
}

etcdctl elect scheduler ann > /dev/null &
ann=$!
wait_for 1 scheduler/
etcdctl elect scheduler bob > /dev/null &
bob=$!
wait_for 2 scheduler/
leader

kill "$ann" # she resigns; after a crash, her key would expire with her lease
wait_for 1 scheduler/
leader
# ANCHOR_END: all
kill "$bob"
wait
