# shellcheck shell=bash
# Three members of etcd, and a load of puts over gRPC, for bench-peers.
# The members have the default settings. h2load puts one key over one connection, also in the row for locks.
# A run counts only if the revision rises with each call.
# shellcheck disable=SC2154,SC2034

start_etcd() {
    local node members
    members=$(printf ',e%s' "1=http://127.0.0.1:$(port 21 1)" "2=http://127.0.0.1:$(port 22 1)" \
        "3=http://127.0.0.1:$(port 23 1)")
    for node in "${nodes[@]}"; do
        etcd --name "e$node" --data-dir "$data/etcd$node" --initial-cluster "${members:1}" \
            --listen-peer-urls "http://127.0.0.1:$(port "2$node" 1)" --log-level error \
            --initial-advertise-peer-urls "http://127.0.0.1:$(port "2$node" 1)" \
            --listen-client-urls "http://127.0.0.1:$(port "2$node" 0)" \
            --advertise-client-urls "http://127.0.0.1:$(port "2$node" 0)" \
            >"$work/etcd$node.log" 2>&1 &
        pids[etcd$node]=$!
    done
    for node in "${nodes[@]}"; do wait_for "http://127.0.0.1:$(port "2$node" 0)/health"; done
    note_version etcd etcd --version
}

etcd_status() { curl --silent --fail --data '{}' "http://127.0.0.1:$(port "2$1" 0)/v3/maintenance/status"; }

etcd_leader() {
    local node status
    for node in "${nodes[@]}"; do
        status=$(etcd_status "$node")
        [[ $(json_field leader <<<"$status") != "$(json_field member_id <<<"$status")" ]] || break
    done
    printf '%s' "$node"
}

# etcd_puts CLIENTS: puts to the leader. As in etcd's own library, the calls share one connection.
etcd_puts() {
    local leader before
    leader=$(etcd_leader)
    # gRPC's prefix with the length, and a PutRequest with the key k1 and the value.
    printf '\0\0\0\0\x16\x0a\x02k1\x12\x10%s' "$value" >"$work/body"
    before=$(etcd_status "$leader" | json_field revision)
    run_h2load "http://127.0.0.1:$(port "2$leader" 0)/etcdserverpb.KV/Put" --max-concurrent-streams "$1" \
        --header 'content-type: application/grpc' --header 'te: trailers' || return
    # A failed call has the HTTP status 200 too, but does not raise the revision.
    report_h2load $(($(etcd_status "$leader" | json_field revision) - before))
}
