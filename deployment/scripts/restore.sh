#!/usr/bin/env bash
# Usage: restore.sh -n NODE BACKUP [options]
#
# Restores a backup to one node. Every node must be restored, while all of them are stopped:
#
#   1. on the manager: docker stack rm chat-system
#   2. on the machine of each node: restore.sh -n node1 BACKUP, and so on
#   3. on the manager: deploy.sh
#
# The nodes serve only once all three have the same backup. A node's previous data is kept in its volume, as
# node.before-DATE. The archive also contains the settings of the stack; extract them with tar -xzf.
#
#   -n, --node NODE    the node of this machine, such as node1
#   -s, --stack NAME   the stack (chat-system)
#   -i, --image IMAGE  the image to restore with, on all machines the one that deploy.sh will start, such as
#                      localhost/chat-node:v1.1 (the image that ran when the backup was made)
#   -h, --help         show this help

# shellcheck source=deployment/scripts/lib.sh
source "$(dirname "$0")/lib.sh"

node=""
backup=""
image=""
while (($#)); do
    case $1 in
        -n | --node) node=$(value "$@"); shift ;;
        -s | --stack) stack=$(value "$@"); shift ;;
        -i | --image) image=$(value "$@"); shift ;;
        -h | --help) help ;;
        -*) unknown "$1" ;;
        *)
            [[ -z $backup ]] || die "name one backup, not several"
            backup=$1
            ;;
    esac
    shift
done
[[ -n $node && -n $backup ]] || die "say which node and which backup; --help says more"
need_node "$node"
[[ -r $backup ]] || die "$backup cannot be read"
old_image=$(tar -xzOf "$backup" ./image 2>/dev/null) || die "$backup is no archive of backup.sh"
image=${image:-$old_image}
volume=${stack}_$node-data
# A container outlives its stack for some seconds.
end=$((SECONDS + 40))
while [[ -n $(docker ps --quiet --filter "volume=$volume") ]]; do
    ((SECONDS < end)) || die "$node runs. First stop all nodes: docker stack rm $stack"
    sleep 1
done

# Pipe the state in, because the container's user may not be allowed to read the archive.
tar -xzOf "$backup" ./state | docker run --rm --interactive --volume "$volume:/data" "$image" sh -c '
    set -e
    trap "rm -rf /data/backup /data/restored" EXIT
    cat >/data/backup
    parley restore /data/backup --data-dir /data/restored --node "$0" --members node1,node2,node3
    if [ -e /data/node ]; then mv /data/node "/data/node.before-$(date -u +%Y%m%d-%H%M%S)"; fi
    mv /data/restored /data/node' "$node" || die "$node was left as it is"
say "$node has the state of $backup, restored by $image. When all nodes have it: deploy.sh"
