# shellcheck shell=bash
# For scripts that restart and update the nodes of cluster.sh. Source it after that, and set `last_start` to
# $SECONDS whenever you start a node.
# shellcheck disable=SC2154

# NodeLimits.upgradeDelay, in seconds.
upgrade_delay=600

cluster_field() { get "$1" /cluster | json_field "$2"; }

# stop NAME SIGNAL: returns the exit status of that process.
stop() {
    local pid=${pids[$1]} code=0
    kill "-$2" "$pid" || true
    wait "$pid" || code=$?
    unset "pids[$1]"
    return "$code"
}

wait_for_version() {
    local node
    say "== Waiting for cluster version $1"
    for node in "${nodes[@]}"; do
        until [[ $(cluster_field "$node" cluster_version) == "$1" ]]; do
            ((SECONDS - last_start < upgrade_delay + 60)) || die "node$node does not report cluster version $1"
            sleep 1
        done
    done
    say "It rose $((SECONDS - last_start)) s after the last node was updated"
    ((SECONDS - last_start >= upgrade_delay)) || die "that is too early"
}
