#!/bin/bash
# Measures the figures of docs/src/what-it-costs.md. Run it in the root of the checkout, on a quiet Linux machine.
#
#     docs/scripts/measure.sh                    all sections
#     docs/scripts/measure.sh store fail-over    only these
#
# It needs jq and openssl, etcd for the section of that name, and etcd and strace for slow-disks.
# The section memory needs 16 GiB of memory. PAXOS can name a program `paxos` that is already built, and ETCD the
# server of etcd.
set -euo pipefail
sections=(builds store fail-over etcd memory slow-disks simulator protocols libraries)
rounds=${ROUNDS:-5}
# For jq. Runs on a shared machine differ by a tenth or more, so a figure has two digits, and its range.
statistics='def median: sort | (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2;
    def short: if . == 0 then 0 else (1 - (log10 | floor)) as $places | (. * pow(10; $places) | round)
        | if $places < 0 then . * pow(10; -$places) else . / pow(10; $places) end end;
    def spread: "\(median | short) (\(min | short) to \(max | short))";'

measure-store() {
    local new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc)
    "${new[@]}" -subj /CN=ca -keyout "$work/ca.key" -out "$work/ca.pem"
    "${new[@]}" -subj /CN=node -keyout "$work/node.key" -out "$work/node.pem" -CA "$work/ca.pem" -CAkey "$work/ca.key" \
        -addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1 -addext extendedKeyUsage=serverAuth,clientAuth
    echo '| clients | writes/s | median (ms) | p99 (ms) | writes/s with TLS, divided by those without |'
    for clients in 1 64 1024; do
        # The two kinds take turns, so that other work on the machine slows down both.
        for _ in $(seq "$rounds"); do
            load $clients >>"$work/plain-$clients"
            load $clients --cert-file "$work/node.pem" --key-file "$work/node.key" --trusted-ca-file "$work/ca.pem" >>"$work/tls-$clients"
        done
        jq -rs --slurpfile tls "$work/tls-$clients" "$statistics"'
            def rates: map(.operations_per_second);
            def ms(field): map(field) | median | short;
            ([($tls | rates), rates] | transpose | map(.[0] / .[1]) | spread) as $ratio
            | "| \(.[0].clients) | \(rates | spread) | \(ms(.p50_ms)) | \(ms(.p99_ms)) | \($ratio) |"' "$work/plain-$clients"
    done
}

# load CLIENTS [OPTIONS OF THE CLUSTER]: measures a new cluster. The cluster stops when the pipe closes, also after an error.
load() {
    local data=$work/cluster
    {
        for _ in $(seq 200); do [ -e "$data/cluster.toml" ] || sleep 0.1; done
        paxos kv put --cluster "$data" first write >/dev/null
        paxos kv load --cluster "$data" --puts --seconds 3 --clients "$1" --json >"$work/load"
    } | paxos cluster --cluster "$data" --stop-with-stdin "${@:2}" >/dev/null
    cat "$work/load"
    rm -r "$data"
}

measure-fail-over() {
    paxos demo --kills 20 --json | jq -r "$statistics"'.fail_over_ms | "median \(median | round) ms, at most \(max | round) ms"'
}

measure-etcd() {
    "${ETCD:-etcd}" --version | sed -n 1p
    cargo bench --quiet --profile release -p paxos-etcd --bench beside_etcd -- --rounds "$rounds" "$@" \
        --etcd "$(realpath "$(command -v "${ETCD:-etcd}")")" --program "$(realpath "$(program)")"
}

measure-memory() {
    for row in '--store 16' '--store 16 --lists 16' '--store 480 --lists 16' '--store 480 --value 256 --lists 16'; do
        echo "$row"
        cargo bench --quiet --profile release -p paxos-etcd --bench memory -- $row --program "$(realpath "$(program)")"
    done
}

measure-slow-disks() {
    echo '| mean, ms | 1 writer | 16 writers | a read beside them | with leases | 16 writers, if syncs of the leader take 60 ms |'
    for protocol in multi raft; do
        for _ in $(seq "$rounds"); do
            { slow 10 '--clients 1' && slow 10 '--clients 16' '--clients 1 --reads 100' &&
                LEASES=--leases slow 10 '--clients 16' '--clients 1 --reads 100' && slow 60 '--clients 16'; } |
                jq -sc 'map(1000 * .clients / .operations_per_second) | del(.[3])'
        done | jq -rs "$statistics"'transpose | map(median | short) | "| '$protocol' | \(join(" | ")) |"'
    done
    measure-etcd --slow-syncs 10
}

# slow MS LOAD…: runs these loads together on a new cluster. The syncs of its leader take MS longer, and the others 10 ms.
slow() (
    local nodes=(127.0.0.1:2740{1,2,3}) kv loads=() running=()
    trap 'kill "${running[@]}"; wait; rm -r "$work"/slow-*' EXIT
    (umask 077 && openssl rand -hex 32 >"$work/slow-key")
    for id in 1 2 3; do
        strace -D -f --seccomp-bpf -o /dev/null -e trace=fsync,fdatasync -e "inject=fsync,fdatasync:delay_exit=$((id == 1 ? $1 : 10))ms" \
            "$(program)" node --new-cluster --id $id --peers "1=${nodes[0]},2=${nodes[1]},3=${nodes[2]}" --data "$work/slow-$id" \
            --key "$work/slow-key" --protocol "$protocol" ${LEASES:-} >/dev/null 2>&1 </dev/null &
        running+=($!)
    done
    kv=(--to "${nodes[0]},${nodes[1]},${nodes[2]}" --key "$work/slow-key")
    for _ in $(seq 60); do paxos kv put "${kv[@]}" first write && paxos kv transfer "${kv[@]}" 1 && break || sleep 0.3; done >/dev/null 2>&1
    paxos kv transfer "${kv[@]}" 1 >/dev/null
    for ((nth = 2; nth <= $#; nth++)); do
        paxos kv load "${kv[@]}" --puts --seconds 3 --json ${!nth} >"$work/slow-load-$nth" &
        loads+=($!)
    done
    wait "${loads[@]}"
    cat "$work"/slow-load-*
)

measure-simulator() {
    # The scenario demands an idle machine, and the load average still includes the section before.
    for _ in $(seq 60); do awk '{ exit 0.5 < $1 }' /proc/loadavg && break || sleep 5; done
    paxos bench run machine --out "$work/report" || [ $? = 1 ] # an unmet expectation is a result too
    jq -r '.sections[].figures[] | select(.name == "machine-foretold") | .. | objects | select(has("hue"))
        | [.bars[].value * 100 | round / 100] as $ratios | "| \(.name) | \($ratios | min) to \($ratios | max) |"' "$work/report/report.json"
}

measure-protocols() {
    CRITERION_HOME=$work/criterion cargo bench --quiet --bench decision -- --noplot
}

measure-libraries() {
    for benchmark in log_memory log_durable; do
        for cell in 3,16,1 3,16,64 3,16,1024; do
            cargo bench --quiet --manifest-path laboratory/rivals/Cargo.toml --bench $benchmark -- --quick --cell $cell
        done
    done
}

measure-builds() {
    cargo fetch --quiet --locked
    echo '| command | starting from | elapsed seconds | CPU seconds |'
    first-commands
    from-scratch cargo install --locked --path crates/paxos-cli --root "$work/installed"
    echo "The program has $(($(wc -c <"$work/installed/bin/paxos") / 1000000)) MB."

    # The next sections reuse this build.
    PAXOS=${PAXOS:-$work/installed/bin/paxos}
    export CARGO_TARGET_DIR=$work/target
}

# Times the commands that a new user runs. It works in a clone of the last commit, because it edits the acceptor.
first-commands() (
    git clone --quiet . "$work/clone"
    cd "$work/clone"

    from-scratch cargo paxos demo
    mv "$work/target" "$work/demo-target"
    after-demo cargo paxos mutants M2
    after-demo cargo paxos bench run --quick
    after-demo cargo paxos check basic --proposers 1
    after-edit cargo paxos check basic

    from-scratch cargo check-roles basic
    after-edit cargo check-roles basic
    from-scratch cargo test
    from-scratch cargo run --example basic_from_roles
    from-scratch cargo bench
)

from-scratch() {
    rm -rf "$work/target"
    timed nothing 0 "$@"
}

after-demo() {
    rm -rf "$work/target"
    cp -a "$work/demo-target" "$work/target"
    timed 'the demo' 0 "$@"
}

# Makes the acceptor vote below its promise, and times a command that must find this bug.
after-edit() {
    local acceptor=crates/paxos-acceptor/src/single.rs
    sed -i 's/filter(|promised| vote.ballot < \*promised)/filter(|_| false)/' $acceptor
    timed 'an edit' 1 "$@"
    git checkout --quiet $acceptor
}

# timed START EXIT_CODE COMMAND…: prints the command's row of the table, or fails if it has another exit code.
timed() {
    local TIMEFORMAT='%R %U %S' code=0
    { time CARGO_TARGET_DIR=$work/target "${@:3}" >"$work/log" 2>&1; } 2>"$work/time" || code=$?
    if [ $code != "$2" ]; then
        tail -n 30 "$work/log" >&2
        echo "error: \`${*:3}\` exited with $code instead of $2" >&2
        exit 1
    fi
    awk -v command="${*:3}" -v start="$1" '{ printf "| `%s` | %s | %.0f | %.0f |\n", command, start, $1, $2 + $3 }' "$work/time"
}

# The milliseconds for a fixed piece of work. Other guests of a host slow it down, also when this machine is idle.
pulse() {
    local TIMEFORMAT=%R
    for _ in 1 2 3 4 5; do { time awk 'BEGIN { for (i = 0; i < 5000000; i++) sum += i % 7 }'; } 2>&1; done |
        tr , . | jq -s "$statistics"'median * 1000 | round'
}

program() { echo "${PAXOS:-${CARGO_TARGET_DIR:-target}/release/paxos}"; }
paxos() { TMPDIR=$work command "$(program)" "$@"; }

[ $# != 0 ] || set -- "${sections[@]}"
for section; do
    declare -F "measure-$section" >/dev/null || { echo "invalid section $section: expected one of ${sections[*]}" >&2; exit 2; }
done

# The temporary directory of the system can be in memory, where a sync costs nothing.
mkdir -p target
work=$(mktemp -d "$PWD/target/measure.XXXX")
trap 'rm -rf "$work"' EXIT

echo "$(nproc) cores of$(grep -m1 'model name' /proc/cpuinfo | cut -d: -f2), $(free -h | awk 'NR == 2 { print $2 }') of memory," \
    "$(df --output=fstype "$work" | tail -n 1), $(uname -sr), $(rustc --version), commit $(git rev-parse --short HEAD)"
for section; do
    echo -e "\n## $section (load average $(cut -d' ' -f1 /proc/loadavg))\n"
    if [[ -z ${PAXOS:-} && $section =~ store|fail-over|etcd|memory|slow-disks|simulator ]]; then cargo build --quiet --release -p paxos-cli; fi
    work_before=$(pulse) before=$(head -n 1 /proc/stat)
    "measure-$section"
    # A virtual machine can look idle while its host serves other guests.
    echo "$before $(head -n 1 /proc/stat)" | awk '{ for (i = 2; i <= 9; i++) all += $(i + NF / 2) - $i
        printf "The host has taken %.0f %% of the processor time.\n", 100 * ($(9 + NF / 2) - $9) / all }'
    work_after=$(pulse)
    echo "A fixed piece of work took $work_before ms before, and $work_after ms afterwards."
    if ((5 * work_before > 6 * work_after || 5 * work_after > 6 * work_before)); then
        echo "The machine has changed its speed by more than a fifth. Repeat this section: $0 $section"
    fi
done
