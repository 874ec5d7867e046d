#!/usr/bin/env bash
# Usage: logs.sh [options]
#
# Prints the logs of all nodes, merged in chronological order.
#
#   -s, --stack NAME   the stack (chat-system)
#   -n, --node NODE    only this node, such as node1
#   -t, --tail LINES   lines per node (100)
#   -a, --all          all lines
#   -f, --follow       keep printing new lines
#   -h, --help         show this help

# shellcheck source=deployment/scripts/lib.sh
source "$(dirname "$0")/lib.sh"

lines=100
follow=""
while (($#)); do
    case $1 in
        -s | --stack) stack=$(value "$@"); shift ;;
        -n | --node) nodes=("$(value "$@")"); shift ;;
        -t | --tail) lines=$(value "$@"); shift ;;
        -a | --all) lines=all ;;
        -f | --follow) follow=yes ;;
        -h | --help) help ;;
        *) unknown "$1" ;;
    esac
    shift
done
[[ $lines == all || $lines =~ ^[0-9]+$ ]] || die "--tail $lines: expected a number"
need_stack
for node in "${nodes[@]}"; do
    service_field "$node" '' >/dev/null 2>&1 || die "stack $stack has no $node"
done

# Replaces the container name in Docker's line prefix with the node name. Docker fails if a machine is down, which is
# ignored so that the other nodes' lines are still shown.
lines_of() {
    docker service logs --timestamps --tail "$lines" "${@:2}" "${stack}_$1" 2>&1 |
        sed -uE "s/^([^ ]+) [^|]*\| /\1 $1 | /" || true
}

in_order() { sort --stable --key=1,1; }

if [[ -n $follow ]]; then
    trap 'trap - TERM; kill 0' INT TERM
    for node in "${nodes[@]}"; do lines_of "$node" --follow | sed -u 's/^[^ ]* //' & done
    wait
else
    # Docker applies --tail to each container that the node has ever had.
    last=$lines
    [[ $lines != all ]] || last=+1
    for node in "${nodes[@]}"; do lines_of "$node" | in_order | tail -n "$last"; done |
        in_order | cut -d ' ' -f 2-
fi
