#!/usr/bin/env bash
# Joins the three virtual machines into a swarm and labels them; `vagrant up` runs it last. It is idempotent. When run
# on node1 itself, without vagrant, it only sets the labels.
set -euo pipefail
case ${1:-} in
    "") ;;
    -h | --help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "$0" ;;
    *)
        echo "${0##*/}: there is no option $1; --help says more" >&2
        exit 1
        ;;
esac
cd "$(dirname "$0")/.."

if command -v vagrant >/dev/null; then
    at() { vagrant ssh --no-tty "$1" -c "$2" </dev/null; }
    address_of() { at "node$1" "cat /etc/demo-address" | tr -d '\r\n'; }
    for number in 1 2 3; do
        address=$(address_of "$number")
        case $number$(at "node$number" "docker info --format '{{.Swarm.LocalNodeState}}'") in
            ?active*) ;;
            1inactive*) at node1 "docker swarm init --advertise-addr $address" >/dev/null ;;
            ?inactive*)
                token=$(at node1 "docker swarm join-token --quiet worker" | tr -d '\r\n')
                at "node$number" \
                    "docker swarm join --token $token --advertise-addr $address $(address_of 1):2377"
                ;;
            *)
                echo "node$number: its Docker engine does not answer; try vagrant provision node$number" >&2
                exit 1
                ;;
        esac
    done
else
    at() { bash -c "$2"; }
fi

for number in 1 2 3; do
    at node1 "docker node update --label-add node_type=node$number chat-node$number" >/dev/null
done
at node1 "docker node ls"
