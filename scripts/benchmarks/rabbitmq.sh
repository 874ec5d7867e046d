# shellcheck shell=bash
# Three RabbitMQ nodes on loopback, for bench-peers. Source it after cluster.sh. They share nothing
# with a RabbitMQ that runs as a service, not even the port mapper.
# shellcheck disable=SC2154,SC2034

# Debian's wrappers in /usr/sbin switch to the service's user and directories.
PATH=/usr/lib/rabbitmq/bin:$PATH

# rabbitmq NODE COMMAND...: replaces the shell with a command, in the environment of a node.
rabbitmq() {
    local folder=$work/rabbitmq$1 loopback='-kernel inet_dist_use_interface {127,0,0,1}'
    # RUNNING_UNDER_SYSTEMD makes the start script call exec, so that its process ID is the node's.
    exec env -i PATH="$PATH" HOME="$work" LANG=C.UTF-8 RUNNING_UNDER_SYSTEMD=true \
        ERL_EPMD_ADDRESS=127.0.0.1 ERL_EPMD_PORT="$(port 40 0)" ERL_CRASH_DUMP_BYTES=0 \
        ERL_FLAGS="$loopback" RABBITMQ_NODENAME="r$1@localhost" \
        RABBITMQ_DIST_PORT="$(port "4$1" 1)" RABBITMQ_CONFIG_FILE="$folder.conf" \
        RABBITMQ_CONF_ENV_FILE="$folder.env" RABBITMQ_ADVANCED_CONFIG_FILE="$folder.advanced.config" \
        RABBITMQ_ENABLED_PLUGINS_FILE="$folder.plugins" RABBITMQ_MNESIA_BASE="$folder" \
        RABBITMQ_LOG_BASE="$folder" RABBITMQ_LOGS=- "${@:2}"
}

start_rabbitmq() {
    local node tries
    epmd -address 127.0.0.1 -port "$(port 40 0)" >"$work/epmd.log" 2>&1 &
    pids[rabbitmq-epmd]=$!
    # One at a time, so that they form one cluster.
    for node in "${nodes[@]}"; do
        cat >"$work/rabbitmq$node.conf" <<END
listeners.tcp.1 = 127.0.0.1:$(port "4$node" 0)
distribution.listener.interface = 127.0.0.1
cluster_formation.peer_discovery_backend = classic_config
cluster_formation.classic_config.nodes.1 = r1@localhost
END
        ((node == 1)) ||
            say "cluster_formation.classic_config.nodes.2 = r$node@localhost" >>"$work/rabbitmq$node.conf"
        rabbitmq "$node" rabbitmq-server >"$work/rabbitmq$node.log" 2>&1 </dev/null &
        pids[rabbitmq$node]=$!
        tries=600
        until grep -qs 'Server startup complete' "$work/rabbitmq$node.log"; do
            kill -0 "${pids[rabbitmq$node]}" 2>/dev/null && ((--tries)) ||
                die "RabbitMQ has not started: $(tail -n 20 "$work/rabbitmq$node.log")"
            sleep 0.5
        done
    done
}

# check_replicas QUEUE: fails unless it is a quorum queue on all three nodes.
check_replicas() {
    local status
    status=$(rabbitmq 1 rabbitmq-queues quorum_status "$1" 2>&1 </dev/null) || true
    [[ $(grep -cE 'leader|follower' <<<"$status") == 3 ]] ||
        die "RabbitMQ's queue does not have three replicas: $status"
}
