#!/bin/sh
# Service discovery: a service registers its address, and the entry disappears when the service dies.
. "$(dirname "$0")/common.sh"

# ANCHOR: all
# The service's key lives as long as its lease, which the service keeps renewing while it runs.
lease=$(etcdctl lease grant 5 | cut -d ' ' -f 2)
etcdctl lease keep-alive "$lease" > /dev/null &
service=$!
etcdctl put --lease "$lease" services/web/a 10.0.0.7:80

# A caller reads the list and then watches from the next revision, so that it doesn't miss any changes.
revision=$(field Revision get --prefix services/web/)
etcdctl get --prefix services/web/ --rev "$revision"

kill -9 "$service"
echo "The service has crashed. Once its lease expires, the caller sees:"
next_change "$revision" --prefix services/web/
# ANCHOR_END: all
