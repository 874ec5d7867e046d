# shellcheck shell=bash
# For scripts that start nodes of their own, on ports and in a directory that nothing else uses, and
# that are gone at the end. Source it after lib.sh, with the programs that the script takes.
# PROGRAMS=dir has programs that are built already; PORT_BASE=20000 chooses the ports; THREADS goes to the nodes. An array `needed`
# names packages that the script takes besides.
# Some names are for the scripts that source it.
# shellcheck disable=SC2034

programs=${PROGRAMS:-$release}
needed+=()
if [[ -z ${PROGRAMS:-} ]]; then
    install_missing "${needed[@]}"
    build_release "$@"
fi
# A port that is free now may be taken when it is wanted: then the node says so.
base=${PORT_BASE:-$((20000 + RANDOM % 9000))}
work=$(mktemp -d -p "${WORK_DIR:-}")
key=$(openssl rand -hex 32)
# What runs, by the number of a node or another name.
declare -A pids=()

finish() {
    # The shell would name each process that it ends.
    exec 2>/dev/null
    kill -KILL "${pids[@]}" || true
    wait || true
    rm -rf "$work"
}
trap finish EXIT

# A node's ports: 0 for members, 1 for WebSocket, 2 for HTTP, 3 for XML-RPC, and others to spare.
port() { printf '%s' $((base + 10 * $1 + $2)); }
members="1=127.0.0.1:$(port 1 0),2=127.0.0.1:$(port 2 0),3=127.0.0.1:$(port 3 0)"

# start NODE [NAME=VALUE...]: starts a node, perhaps with other settings.
start() {
    env -i PATH="$PATH" NODE_ID="$1" PEERS="$members" DATA_DIR="$work/node$1" CLUSTER_KEY="$key" \
        BIND=127.0.0.1 PORT="$(port "$1" 2)" WEBSOCKET_HOST=127.0.0.1 \
        WEBSOCKET_PORT="$(port "$1" 1)" XMLRPC_HOST=127.0.0.1 XMLRPC_PORT="$(port "$1" 3)" \
        THREADS="${THREADS:-}" "${@:2}" "$programs/parley-node" >>"$work/node$1.log" 2>&1 &
    pids[$1]=$!
}

# get NODE PATH: the body of an HTTP answer with status 200, else an error.
get() { curl --silent --fail --max-time 1 "http://127.0.0.1:$(port "$1" 2)$2" 2>/dev/null; }

wait_until_ready() {
    local tries=400
    until get "$1" /ready >/dev/null; do
        kill -0 "${pids[$1]}" 2>/dev/null && ((--tries)) || {
            tail -n 5 "$work/node$1.log" >&2
            die "node$1 does not serve"
        }
        sleep 0.1
    done
}

# Waits for anything else that answers by HTTP.
wait_for() {
    local tries=300
    until curl --silent --fail --max-time 2 --output /dev/null "$1"; do
        ((--tries)) || die "no answer from $1: $(tail -n 3 "$work"/*.log)"
        sleep 0.1
    done
}
