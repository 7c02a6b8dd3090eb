#!/bin/sh
# Two operators change a setting concurrently while a program watches it.
. "$(dirname "$0")/common.sh"

# ANCHOR: all
# Changes the setting only if it hasn't been modified since the operator read it: `change REVISION VALUE`.
change() {
    printf 'mod("config/workers") = "%s"\n\nput config/workers "%s"\n\n\n' "$1" "$2" | etcdctl txn | head -n 1
}

etcdctl put config/workers 4
seen=$(field ModRevision get config/workers)
echo "ann tries to set config/workers to 8: $(change "$seen" 8)"
echo "bob tries to set config/workers to 2: $(change "$seen" 2)"

echo "A watcher that read the original value sees:"
next_change "$seen" --prefix config/
# ANCHOR_END: all
