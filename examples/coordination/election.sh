#!/bin/sh
# Two candidates. The second one leads when the first one has gone.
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

kill "$ann" # she resigns. After a crash, her key would go with her lease
wait_for 1 scheduler/
leader
# ANCHOR_END: all
kill "$bob"
wait
