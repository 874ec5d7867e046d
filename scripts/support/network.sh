# shellcheck shell=bash
# Three machines on a switch, for scripts that run as root. They are network namespaces, and so is the
# switch, where clients run. The host's own network is not touched. Source it after lib.sh.

name=parley$$

# Node 1 is at 192.168.56.101, and so on.
make_network() {
    local node
    ip netns add "$name-switch" 2>/dev/null || skip "network namespaces cannot be created here"
    ip -n "$name-switch" link add bridge type bridge
    ip -n "$name-switch" address add 192.168.56.9/24 dev bridge
    ip -n "$name-switch" link set bridge up
    ip -n "$name-switch" link set lo up
    for node in 1 2 3; do
        ip netns add "$name-$node"
        ip -n "$name-switch" link add "port$node" type veth peer name eth0 netns "$name-$node"
        ip -n "$name-switch" link set "port$node" master bridge up
        ip -n "$name-$node" address add "192.168.56.10$node/24" dev eth0
        ip -n "$name-$node" link set eth0 up
        ip -n "$name-$node" link set lo up
    done
}
