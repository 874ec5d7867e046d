# shellcheck shell=bash
# Redis, alone and with two replicas, for bench-peers. Its load is `parley-bench redis`.
# All servers have `appendonly yes`, `appendfsync always` and `save ""`. With replicas, each command comes
# with WAITAOF 1 1 0, so it is synced on two of three servers, as in Parley. A job is XADD, XREADGROUP and
# XACK, and a read is GET. Each reply must have the job or the value, or confirm the XACK and the syncs.
# shellcheck disable=SC2154,SC2034

# redis_at NUMBER ARGUMENT...: sends a command to a server.
redis_at() { redis-cli -h 127.0.0.1 -p "$(port "$1" 0)" "${@:2}"; }

# wait_for_redis NUMBER TEXT: waits until the server's INFO contains the text.
wait_for_redis() {
    local tries=300
    until [[ $(redis_at "$1" INFO 2>&1) == *"$2"* ]]; do
        ((--tries)) || die "Redis is not ready: $(tail -n 3 "$work"/redis*.log)"
        sleep 0.1
    done
}

# start_redis_server NAME NUMBER OPTION...: a server that syncs every write.
start_redis_server() {
    mkdir -p "$data/redis$2"
    redis-server --port "$(port "$2" 0)" --bind 127.0.0.1 --dir "$data/redis$2" --appendonly yes \
        --appendfsync always --save '' "${@:3}" >"$work/redis$2.log" 2>&1 &
    pids[$1]=$!
    wait_for_redis "$2" $'\nloading:0'
    note_version redis-server redis-server --version
}

# fill_redis NUMBER: creates the streams and the keys of the load.
fill_redis() {
    {
        printf 'XGROUP CREATE q%d g 0 MKSTREAM\n' {0..15}
        printf "SET k%d $value\n" {0..999}
    } | redis_at "$1" >/dev/null
}

start_redis() {
    start_redis_server redis 31
    fill_redis 31
}

# The primary has the ports of number 35.
start_replicated() {
    local replica
    start_redis_server replicated35 35 --repl-diskless-sync-delay 0
    for replica in 36 37; do
        start_redis_server "replicated$replica" "$replica" --replicaof 127.0.0.1 "$(port 35 0)"
        wait_for_redis "$replica" master_link_status:up
    done
    fill_redis 35
    # A new replica first rewrites its append-only file.
    [[ $(printf 'SET ready 1\nWAITAOF 1 2 30000\n' | redis_at 35 | xargs) == 'OK 1 2' ]] ||
        die "The replicas of Redis do not sync: $(tail -n 3 "$work"/redis3[5-7].log)"
}

has_waitaof() { is_at_least 7.2 redis-server; }

# redis_load NUMBER WORK CLIENTS OPTION...
redis_load() {
    "$programs/parley-bench" redis --node "127.0.0.1:$(port "$1" 0)" --work "$2" --connections "$3" \
        --seconds "$seconds" "${@:4}" || return
    # XACK deletes nothing. Growing streams would make Redis rewrite its file during the other side's turns.
    printf 'XTRIM q%d MAXLEN 0\n' {0..15} | redis_at "$1" >/dev/null
}
