# The machines for three-machines.md, and the checks after its sections. `machines.rs` appends the commands of the page,
# and runs the whole script in new namespaces, with the variables PLACE (an empty directory), PAGE, PROGRAM and STAND_INS.
set -euo pipefail
trap 'tail -n 30 "$PLACE"/*/lib/journal >&2' EXIT

mkdir "$PLACE/bin" "$PLACE/operator" && cd "$PLACE/operator"
ln -s "$PROGRAM" "$PLACE/bin/paxos"
install "$STAND_INS"/* "$PLACE/bin"
PATH=$PLACE/bin:$PATH

eventually() {
    local end=$((SECONDS + 60))
    until "$@"; do
        [ $SECONDS -lt $end ] || { echo "still waiting: $*" >&2; exit 1; }
        sleep 0.05
    done
}

# Each machine has its own network, and its own directories for settings, data and programs.
machine() {
    local at=$PLACE/10.0.0.$1
    mkdir -p -m 755 "$at"/{etc,etc/systemd/system,lib,bin}
    echo 'root:x:0:0::/:/bin/sh' > "$at/etc/passwd"
    [ ! -d /etc/alternatives ] || cp -R /etc/alternatives "$at/etc"
    unshare --net --mount sh -ec 'cd "$0"; mount --bind etc /etc; mount --bind lib /var/lib; mount --bind bin /usr/local/bin
        echo $$ > pid; exec sleep 900' "$at" &
    eventually test -s "$at/pid"
    ip link add "cable$1" type veth peer name eth0 netns "$(cat "$at/pid")"
    ip link set "cable$1" master switch up
    ssh "10.0.0.$1" "ip link set lo up && ip address add 10.0.0.$1/24 dev eth0 && ip link set eth0 up"
    # All but the first have a disk for the data.
    [ $1 = 1 ] || ssh "10.0.0.$1" "mkdir /var/lib/paxos && mount -t tmpfs disk /var/lib/paxos && mkdir /var/lib/paxos/lost+found"
}
ip link add switch address 02:00:00:00:00:01 up type bridge
ip address add 10.0.0.100/24 dev switch
for n in 1 2 3; do machine $n; done

running="1 2 3"
metrics() { for n in $running; do curl --silent --max-time 20 "http://10.0.0.$n:9001/metrics"; done; }
shows() { metrics | grep -x "$1" > /dev/null; }
value() { paxos kv get --deadline 60s "$1"; }
processes() { cat "$PLACE"/*/lib/pid; }

has_the_metrics_of_the_page() {
    local absent='^$'
    [ -z "${PAXOS_KEY:-}" ] || absent='^| TLS'
    diff <(sed -n '/^| about | metrics/,/^$/p' "$PAGE" | grep -v "$absent" | grep -o '`[a-z_]*`' | tr -d '`' | sort) \
        <(metrics | sed -n 's/^# TYPE paxos_\([^ ]*\).*/\1/p' | sort -u)
}

no_alarm() {
    for line in 'paxos_leads 1' 'paxos_failures_tolerated 1' 'paxos_peers_with_different_state 0'; do eventually shows "$line"; done
    for n in $running; do grep -x START=--expect-data "$PLACE/10.0.0.$n/etc/paxos/start.env"; done
}

# The commands of the section on restoring must fail. With an argument, such a command of ssh fails on the last machine.
restore_fails() {
    local broken=${1:-}
    if (
        ssh() { [[ -z $broken || $* != *10.0.0.4*"$broken"* ]] && command ssh "$@"; }
        eval "$(sed -n '/^## Restoring from a backup/,$p' "$PAGE" | sed -n '/^```sh/,/^```$/{/^```/!p}')"
    ); then exit 1; fi
}

after() {
    case $1 in
        'Starting the cluster')
            no_alarm
            if env -i "$PROGRAM" kv get colour --to "$PAXOS_TO" --name shop --deadline 1s; then exit 1; fi ;;
        'Monitoring and alerts')
            eventually has_the_metrics_of_the_page
            before_update=$(processes)
            (for ((count = 1; ; count++)); do
                paxos kv put --deadline 60s count $count > /dev/null
                [ ! -e updated ] || { echo $count > written; break; }
                sleep 0.05
            done) &
            writer=$! ;;
        'Rolling upgrades')
            touch updated
            wait $writer
            if processes | grep -Fx "$before_update"; then exit 1; fi
            no_alarm
            # The third machine dies, and does not close its connections.
            ip link set cable3 down
            running="1 2"
            eventually shows 'paxos_failures_tolerated 0'
            machine 4 ;;
        'Replacing a machine')
            running="1 2 4"
            no_alarm ;;
        'Taking backups')
            # Only with the vote of the new machine can this write succeed.
            ssh 10.0.0.1 systemctl stop paxos
            paxos kv put --deadline 60s colour red
            before_restore=$(processes; cat "$PLACE"/*/etc/paxos/node.env)
            head -c 100 "$BACKUP" > cut
            BACKUP=cut restore_fails
            ssh 10.0.0.4 mkdir -p /var/lib/paxos/shop-2/other
            restore_fails
            ssh 10.0.0.4 rm -r /var/lib/paxos/shop-2
            restore_fails 'systemctl enable'
            [ "$(processes; cat "$PLACE"/*/etc/paxos/node.env)" = "$before_restore" ]
            [ "$(value colour)" = red ]
            for step in 'systemctl stop' 'systemctl start'; do restore_fails "$step"; done
            # Two new nodes run, and the next attempt must keep their write.
            for n in 1 2; do ready 10.0.0.$n; done
            paxos kv put --deadline 60s --name shop-2 size large ;;
        'Restoring from a backup')
            no_alarm
            [ "$(value colour) $(value count) $(value size)" = "blue $(cat written) large" ]
            for n in $running; do ssh "10.0.0.$n" test -s /var/lib/paxos/data/wal; done
            # A shell with the old name must not bring the old data back.
            if PAXOS_CLUSTER=shop set_up 1 10.0.0.1; then exit 1; fi ;;
        *) return ;;
    esac
    echo "checked: $1"
}
