#!/usr/bin/env bash
# Usage: scale.sh -n NODE -r 0|1 [options]
#
# Stops a node (0, as drain.sh does) or starts it (1).
#
# A node cannot have more than one replica: it is one member with one data directory, and two processes voting under
# its name could each acknowledge entries that the other lacks.
#
#   -n, --node NODE        the node, such as node1
#   -r, --replicas COUNT   0 or 1
#   -v, --verify           wait until the node is ready
#   -s, --stack NAME       the stack (chat-system)
#   -h, --help             show this help

# shellcheck source=deployment/scripts/lib.sh
source "$(dirname "$0")/lib.sh"

node=""
count=""
verify=""
while (($#)); do
    case $1 in
        -s | --stack) stack=$(value "$@"); shift ;;
        -n | --node) node=$(value "$@"); shift ;;
        -r | --replicas) count=$(value "$@"); shift ;;
        -v | --verify) verify=yes ;;
        -h | --help) help ;;
        *) unknown "$1" ;;
    esac
    shift
done
[[ -n $node && -n $count ]] || die "say which node and how many, as -n node1 -r 1"
need_node "$node"
case $count in
    0) exec "$deployment/scripts/drain.sh" -s "$stack" -n "$node" ;;
    1) ;;
    *[!0-9]*) die "--replicas $count: expected a number" ;;
    *) die "$node is one member with one data directory: a second copy of it would make the cluster" \
        "forget what it promised. Give a busy machine more instead: CPU_LIMIT and MEMORY_LIMIT in" \
        ".env.prod, then deploy.sh. Another member is a service of its own: docs/operating/Members.md." ;;
esac
need_stack
docker service scale --detach "${stack}_$node=1" >/dev/null
if [[ -n $verify ]]; then
    wait_until_serves "$node"
    say "$node serves."
else
    say "$node starts; health-check.sh says when it serves."
fi
