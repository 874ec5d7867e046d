#!/usr/bin/env bash
# Usage: health-check.sh [options]
#
# Reports whether each node is ready, and if not, why. Exits with status 1 if any is not.
#
#   -s, --stack NAME   the stack (chat-system)
#   -n, --node NODE    only this node, such as node1
#   -v, --verbose      also show each node's containers, newest first, and its last log lines
#   -h, --help         show this help

# shellcheck source=deployment/scripts/lib.sh
source "$(dirname "$0")/lib.sh"

verbose=""
while (($#)); do
    case $1 in
        -s | --stack) stack=$(value "$@"); shift ;;
        -n | --node) nodes=("$(value "$@")"); shift ;;
        -v | --verbose) verbose=yes ;;
        -h | --help) help ;;
        *) unknown "$1" ;;
    esac
    shift
done
need_stack

code=0
serving=""
for node in "${nodes[@]}"; do
    service_field "$node" '' >/dev/null 2>&1 || die "stack $stack has no $node"
    if serves "$node"; then
        say "$node serves"
        serving+="${serving:+,}$(address "$node")"
    else
        say "$node DOES NOT SERVE: $(why_not "$node")"
        code=1
    fi
    if [[ -n $verbose ]]; then
        docker service ps "${stack}_$node" --format '  {{.Node}}  {{.Image}}  {{.CurrentState}}  {{.Error}}'
        "$deployment/scripts/logs.sh" -s "$stack" -n "$node" -t 5 | sed 's/^/  /'
    fi
done
if [[ -n $serving ]]; then in_image parley status --node "$serving" || true; fi
((code == 0)) || warn "docs/Troubleshooting.md says what to do."
exit "$code"
