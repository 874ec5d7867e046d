#!/usr/bin/env bash
# Builds the image, copies it to the three virtual machines, deploys three nodes there and waits until they are ready.
# IMAGE=name uses an existing image.
#
# Every machine accepts connections for all nodes. With PORT_MODE=host, for kernels without IPVS, each publishes only
# its own. The nodes have ACCESS=open, because only this machine can reach the virtual ones.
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

stack=chat-demo
at() { vagrant ssh --no-tty "$1" -c "$2"; }
die() {
    printf 'deploy-demo.sh: %s\n' "$*" >&2
    exit 1
}

command -v vagrant >/dev/null || die "vagrant is not installed"
command -v docker >/dev/null || die "docker is needed on this machine, too, to build the image"
if [[ -n ${IMAGE:-} ]]; then
    docker tag "$IMAGE" chat-node:demo
else
    docker build -f ../../Dockerfile.node -t chat-node:demo ../..
fi

# A node cannot start on a machine that lacks the image.
id=$(docker image inspect --format '{{.Id}}' chat-node:demo)
for node in node1 node2 node3; do
    find="docker image inspect --format '{{.Id}}' chat-node:demo 2>/dev/null"
    if [[ $(at "$node" "$find" </dev/null) != "$id"* ]]; then
        echo "Bringing the image to $node"
        docker save chat-node:demo | at "$node" "docker load --quiet" >/dev/null
        [[ $(at "$node" "$find" </dev/null) == "$id"* ]] || die "$node did not take the image"
    fi
done

endpoint=vip
[[ ${PORT_MODE:-ingress} == ingress ]] || endpoint=dnsrr
sed -e 's/^  image: .*/  image: chat-node:demo/' \
    -e 's/^  ACCESS: .*/  ACCESS: open/' \
    -e "s/\${PORT_MODE:-host}/${PORT_MODE:-ingress}/" \
    -e "s/\${ENDPOINT_MODE:-dnsrr}/$endpoint/" ../docker-compose.prod.yml |
    at node1 "cat >/vagrant/docker-compose.demo.yml"
tar -c -C .. configs | at node1 "tar -x -C /vagrant"
at node1 "cd /vagrant && docker stack deploy --resolve-image never -c docker-compose.demo.yml $stack" </dev/null

echo "Waiting until the nodes serve"
for number in 1 2 3; do
    tries=60
    until at "node$number" "curl -fs -m 2 http://127.0.0.1:800$number/ready" </dev/null >/dev/null; do
        ((--tries)) || die "node$number does not serve: vagrant ssh node1 -c 'docker stack ps --no-trunc $stack'"
        sleep 2
    done
done
addresses=""
for number in 1 2 3; do
    address=$(at "node$number" "cat /etc/demo-address" </dev/null | tr -d '\r\n')
    addresses+="${addresses:+,}$address:808$number"
done
cat <<END

Three nodes serve. Talk, in two terminals:
  parley chat --user ann --room tea --create --node $addresses
Stop a machine and go on talking:
  vagrant halt node2
END
