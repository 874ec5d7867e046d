# shellcheck shell=bash
# For scripts that start a temporary cluster, with its own ports and directory. Source it after lib.sh,
# with the programs that the script needs as arguments, and any extra packages in the array `needed`.
# PROGRAMS=dir uses programs that are already built; PORT_BASE=20000 sets the ports; THREADS is passed on.
# Some variables are used only by the scripts that source it.
# shellcheck disable=SC2034

programs=${PROGRAMS:-$release}
needed+=()
if [[ -z ${PROGRAMS:-} ]]; then
    install_missing "${needed[@]}"
    build_release "$@"
fi
# If one of the ports is in use, the node reports it.
base=${PORT_BASE:-$((20000 + RANDOM % 9000))}
work=$(mktemp -d -p "${WORK_DIR:-}")
key=$(openssl rand -hex 32)
# The running processes, by node number or by name.
declare -A pids=()

finish() {
    # Otherwise the shell reports each killed process.
    exec 2>/dev/null
    kill -KILL "${pids[@]}" || true
    wait || true
    rm -rf "$work"
}
trap finish EXIT

# A node's ports: 0 for members, 1 for WebSocket, 2 for HTTP, 3 for XML-RPC, and six spare ones.
port() { printf '%s' $((base + 10 * $1 + $2)); }
members="1=127.0.0.1:$(port 1 0),2=127.0.0.1:$(port 2 0),3=127.0.0.1:$(port 3 0)"

# start NODE [NAME=VALUE...]: starts a node, optionally with extra settings. `node_program` overrides the program.
start() {
    env -i PATH="$PATH" NODE_ID="$1" PEERS="$members" DATA_DIR="$work/node$1" CLUSTER_KEY="$key" \
        BIND=127.0.0.1 PORT="$(port "$1" 2)" WEBSOCKET_HOST=127.0.0.1 \
        WEBSOCKET_PORT="$(port "$1" 1)" XMLRPC_HOST=127.0.0.1 XMLRPC_PORT="$(port "$1" 3)" \
        THREADS="${THREADS:-}" "${@:2}" "${node_program:-$programs/parley-node}" >>"$work/node$1.log" 2>&1 &
    pids[$1]=$!
}

# get NODE PATH: prints the response body; fails on an error status.
get() { curl --silent --fail --max-time 1 "http://127.0.0.1:$(port "$1" 2)$2" 2>/dev/null; }

wait_until_ready() {
    local tries=400
    until get "$1" /ready >/dev/null; do
        kill -0 "${pids[$1]}" 2>/dev/null && ((--tries)) || {
            tail -n 5 "$work/node$1.log" >&2
            die "node$1 is not ready"
        }
        sleep 0.1
    done
}

# Waits until a URL responds with success.
wait_for() {
    local tries=300
    until curl --silent --fail --max-time 2 --output /dev/null "$1"; do
        ((--tries)) || die "no response from $1: $(tail -n 3 "$work"/*.log)"
        sleep 0.1
    done
}
