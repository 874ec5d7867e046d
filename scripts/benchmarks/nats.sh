# shellcheck shell=bash
# NATS JetStream, for bench-peers. Its load is `parley-bench nats`.
# A stream has three replicas. By default, JetStream acknowledges before it syncs; the synced peer has
# `sync_interval: always`. Subscribers get each message before it is stored, and Parley's after the commit.
# A run counts only if each message is acknowledged, and the deliveries add up.
# shellcheck disable=SC2154,SC2034

# start_nats [PEER GROUP OPTION...]: three servers, with the ports of a group.
start_nats() {
    local node routes peer=${1:-nats} group=${2:-1}
    routes=$(printf ',nats://127.0.0.1:%s' "$(port "${group}1" 1)" "$(port "${group}2" 1)" \
        "$(port "${group}3" 1)")
    for node in "${nodes[@]}"; do
        nats-server --name "n$node" --addr 127.0.0.1 --port "$(port "$group$node" 0)" \
            --jetstream --store_dir "$data/$peer$node" --cluster_name bench --routes "${routes:1}" \
            --http_port "$(port "$group$node" 2)" "${@:3}" \
            --cluster "nats://127.0.0.1:$(port "$group$node" 1)" >"$work/$peer$node.log" 2>&1 &
        pids[$peer$node]=$!
    done
    for node in "${nodes[@]}"; do wait_for "http://127.0.0.1:$(port "$group$node" 2)/healthz"; done
    note_version nats-server nats-server --version
}

start_synced() {
    local node
    say 'jetstream { sync_interval: always }' >"$work/synced.conf"
    start_nats synced 5 --config "$work/synced.conf"
    for node in "${nodes[@]}"; do
        [[ $(get "5$node" /jsz) == *'"sync_always": true'* ]] ||
            die "NATS does not sync every write: its /jsz has no sync_always"
    done
}
