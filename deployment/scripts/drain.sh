#!/usr/bin/env bash
# Usage: drain.sh -n NODE [options]
#
# Stops one node for maintenance: it transfers leadership, moves its clients to the other nodes, and exits. Refuses
# unless the other nodes are ready. To start the node again: scale.sh -n NODE -r 1
#
#   -n, --node NODE    the node, such as node1
#   -s, --stack NAME   the stack (chat-system)
#   -h, --help         show this help

# shellcheck source=deployment/scripts/lib.sh
source "$(dirname "$0")/lib.sh"

chosen=""
while (($#)); do
    case $1 in
        -s | --stack) stack=$(value "$@"); shift ;;
        -n | --node) chosen=$(value "$@"); shift ;;
        -h | --help) help ;;
        *) unknown "$1" ;;
    esac
    shift
done
[[ -n $chosen ]] || die "which node? Say -n node1"
need_node "$chosen"
need_stack

for node in "${nodes[@]}"; do
    [[ $node == "$chosen" ]] || serves "$node" ||
        die "$node does not serve, so $chosen is needed. $(why_not "$node")"
done
docker service scale --detach "${stack}_$chosen=0" >/dev/null
until [[ -z $(docker service ps --quiet --filter desired-state=running "${stack}_$chosen") ]] &&
    ! docker service ps --format '{{.CurrentState}}' "${stack}_$chosen" | grep -q ^Running; do
    sleep 1
done
say "$chosen has stopped. When you are done: scale.sh -n $chosen -r 1"
