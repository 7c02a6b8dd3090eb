# The shell of one page. `manual.rs` starts it in new namespaces, with the variables PLACE (an empty directory), CHECKOUT and
# PROGRAM. It reads calls of its functions. For each call, it writes the file `output`, and prints the exit code.
set -eo pipefail
export HOME=$PLACE TMPDIR=$PLACE PATH=$PLACE/bin:$PATH CARGO=no-cargo-in-tests
mkdir -p "$PLACE"/{bin,work/target/release} && cd "$PLACE/work"
ln -s "$CHECKOUT"/{crates,docs,examples,fuzz,laboratory} .
ln -s "${PROGRAM%/*}"/{paxos,paxos-etcd,bank} "$PLACE/bin"
ln -s "$PROGRAM" target/release
install "$CHECKOUT"/crates/{paxos-cli/tests/manual/cargo,paxos-etcd/tests/patient/etcdctl} "$PLACE/bin"
ip link set lo up
ip address add 10.0.0.1/24 dev lo # the machines of the pages
set +e

# PROGRAM…: these programs do nothing.
without() { for name; do ln -s /bin/true "$PLACE/bin/$name"; done; }
without xdg-open

# COMMAND: also an error in an earlier line of a block counts.
whole() {
    local failure=0
    trap 'failure=$?' ERR
    eval "$1"
    local last=$?
    trap - ERR
    return $((last ? last : failure))
}

# COMMAND: its process, `$!`, leads a group that also has its children.
start() { eval "exec setsid env $1" & }

# COMMAND [HUNDREDTHS]: the bound is processor time, so a slow machine gets as far. A command that mostly waits gets 100 rounds.
bounded() {
    local round stat
    start "$1"
    for round in {1..100}; do
        { read -ra stat < /proc/$!/stat; } 2> /dev/null || { wait $!; return; }
        ((stat[13] + stat[14] < ${2:-30})) || break
        sleep 0.03
    done
    kill -KILL -- -$!
    wait $!
    stat=$?
    return $((stat == 137 ? 200 : stat))
}

# COMMAND TEXT: waits until the server prints the text, or ends. As a reader would, it first stops the servers whose ports or data it
# may need: a cluster stops all servers, and a node stops a cluster and the node with its ID.
declare -A servers
server() {
    local name=$1
    case "$1 " in
        *' --id '*) name=${1#* --id } && name=${name%% *} && stop cluster "$name" ;;
        *' cluster '* | *' etcd '*) name=cluster && stop "${!servers[@]}" ;;
    esac
    start "$1"
    servers[$name]=$!
    until [[ $(< "$PLACE/output") = *"$2"* ]]; do
        kill -0 $! 2> /dev/null || { wait $!; return; }
        sleep 0.03
    done
}

# NAME…
stop() {
    local name
    for name; do
        [ -z "${servers[$name]}" ] || { kill "${servers[$name]}"; wait "${servers[$name]}"; } 2> /dev/null
        servers[$name]=
    done
}

# COMMAND: starts this cluster, unless one is already running.
running() { [ -n "${servers[cluster]}" ] || server "$1" 'is ready'; }

# SUBCOMMAND FIRST LAST: prints a sample from the help, from the indented line that starts with FIRST to the one that starts with LAST.
sample() { paxos $1 --help | sed -n "\|^  *$2|,\|^  *$3|s/^ *//p" | grep .; }

# SUBCOMMAND PATTERN: prints the passages of the help that are between backticks and start with the regular expression.
quoted() { paxos $1 --help | tr -s '\n ' ' ' | grep -oE "\`$2[^\`]*" | tr -d '`'; }

certificates() {
    local new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc"
    $new -subj /CN=ca -keyout ca.key -out ca.pem
    $new -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE -subj /CN=node -keyout node.key -out node.pem \
        -addext subjectAltName=IP:10.0.0.1
}

while IFS=$'\x1f' read -rd '' -a call; do
    rm -f "$PLACE/output" # a server still writes to the old file
    "${call[@]}" < /dev/null &> "$PLACE/output"
    echo $?
done
