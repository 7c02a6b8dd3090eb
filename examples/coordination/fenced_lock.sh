#!/bin/sh
# Fencing: a lock holder is paused for longer than its lease. It still believes it holds the lock, but can't write.
. "$(dirname "$0")/common.sh"

# ANCHOR: all
# Writes a value only if the lock's key is still the one from the given revision: `write KEY REVISION VALUE`.
write() {
    printf 'create("%s") = "%s"\n\nput account "%s"\n\n\n' "$1" "$2" "$3" | etcdctl txn | head -n 1
}
holder() {
    etcdctl get --prefix bank/ --sort-by CREATE --limit 1 --keys-only | head -n 1
}

etcdctl lock --ttl 5 bank > /dev/null 2>&1 &
ann=$!
wait_for 1 bank/
key=$(holder) && token=$(field CreateRevision get "$key")
echo "ann holds the lock and writes: $(write "$key" "$token" ann)"

kill -STOP "$ann"
etcdctl lock bank echo "ann is paused and her lease has expired, so bob gets the lock."
echo "ann resumes and tries to write: $(write "$key" "$token" 'ann, too late')"
# ANCHOR_END: all
kill -9 "$ann"
etcdctl get account --print-value-only
