# shellcheck shell=bash
# Shared by the scripts in this directory. Some variables are only used by the scripts that source it.
# shellcheck disable=SC2034

set -euo pipefail

deployment=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
stack=chat-system
nodes=(node1 node2 node3)

say() { printf '%s\n' "$*"; }
warn() { printf '%s\n' "$*" >&2; }
die() {
    warn "$(basename "$0"): $*"
    exit 1
}

# The comment at the top of a script is its help text.
help() {
    sed -n '2,/^$/s/^# \{0,1\}//p' "$0"
    exit 0
}

# The value of the option at $1.
value() {
    [[ -n ${2:-} ]] || die "$1 needs a value; --help says more"
    printf '%s' "$2"
}

unknown() { die "there is no option $1; --help says what there is"; }

# --- Settings --------------------------------------------------------------------------------

# Normalizes a file of NAME=value lines for bash. Accepts CR LF, a byte order mark, `export`, and spaces around = or in
# a value. Fails unless the file is UTF-8 without NUL bytes.
plain_settings() {
    local name='[A-Za-z_][A-Za-z0-9_]*'
    # shellcheck disable=SC2094
    tr -d '\0' <"$1" | iconv -f UTF-8 -t UTF-8 2>/dev/null | cmp -s - "$1" ||
        die "$1 is not text in UTF-8: save it as UTF-8"
    # Quote values that have no quotes or expansions of their own, so that a space or & in them is harmless.
    sed 's/\r$//' "$1" | tr '\r' '\n' | LC_ALL=C sed -E \
        -e '1s/^\xef\xbb\xbf//; s/^[[:space:]]+//; s/[[:space:]]+$//' \
        -e "s/^(export[[:space:]]+)?($name)[[:space:]]*=/\\2=/" \
        -e "s/^($name=)[[:space:]]+([^#[:space:]])/\\1\\2/" \
        -e "s/^($name=)([^\"'\$\`\\\\#]+)\$/\\1'\\2'/"
}

# --- The swarm -------------------------------------------------------------------------------

need_manager() {
    command -v docker >/dev/null || die "docker is not installed: apt-get install docker.io"
    command -v curl >/dev/null || die "curl is not installed: apt-get install curl"
    local state
    state=$(docker info --format '{{.Swarm.LocalNodeState}} {{.Swarm.ControlAvailable}}' 2>/dev/null) ||
        die "the Docker engine does not answer: is it running, and may you use it? (docker info)"
    [[ $state == "active true" ]] ||
        die "this machine is no manager of a swarm: run this on the manager, or make a swarm" \
            "with docker swarm init"
}

need_stack() {
    need_manager
    [[ -n $(docker service ls --quiet --filter "label=com.docker.stack.namespace=$stack") ]] ||
        die "there is no stack $stack (docker stack ls names those that run)"
}

need_node() {
    [[ " ${nodes[*]} " == *" $1 "* ]] || die "there is no node $1; there are ${nodes[*]}"
}

service_field() { docker service inspect "${stack}_$1" --format "$2"; }

# The address of a node's HTTP port; fails if no machine has the node's label.
address() {
    local machine host port
    # A permanently removed machine may still be listed.
    machine=$(docker node ls --filter "node.label=node_type=$1" --format '{{.Status}} {{.ID}}' |
        awk '{ id = $2 } $1 == "Ready" && !ready { ready = $2 } END { print ready ? ready : id }')
    [[ -n $machine ]] || return 1
    # A manager without an advertised address reports 0.0.0.0 in its status once it leads the swarm.
    host=$(docker node inspect "$machine" \
        --format '{{with .ManagerStatus}}{{.Addr}}{{else}}{{.Status.Addr}}:{{end}}')
    host=${host%:*}
    # The manager of a single-machine swarm reports 0.0.0.0 here too.
    [[ $host != 0.0.0.0 ]] || host=127.0.0.1
    port=$(service_field "$1" \
        '{{range .Spec.EndpointSpec.Ports}}{{if eq .TargetPort 8000}}{{.PublishedPort}}{{end}}{{end}}')
    printf 'http://%s:%s' "$host" "$port"
}

# The comma-separated addresses of all nodes, as `parley --node` takes them.
addresses() {
    local node list=""
    for node in "${nodes[@]}"; do list+="${list:+,}$(address "$node")" || true; done
    printf '%s' "$list"
}

# Prints a node's response to a GET, even if its status is an error.
ask() {
    local url
    url=$(address "$1") && curl --silent --max-time 3 "$url$2"
}

# Prints one field of the flat JSON object on standard input.
json_field() {
    grep -oE "\"$1\":(\"[^\"]*\"|[^,}]*)" | head -n 1 | sed -E 's/^"[^"]*"://; s/^"(.*)"$/\1/' ||
        true
}

serves() { [[ $(ask "$1" /ready | json_field status) == ready ]]; }

# Prints a short reason why a node is not ready.
why_not() {
    local detail
    if [[ $(service_field "$1" '{{.Spec.Mode.Replicated.Replicas}}') == 0 ]]; then
        detail="it was stopped; scale.sh -n $1 -r 1 starts it"
    elif ! address "$1" >/dev/null; then
        detail="no machine has the label node_type=$1"
    else
        detail=$(ask "$1" /ready | json_field detail) || true
    fi
    if [[ -z $detail ]]; then
        detail="no answer from $(address "$1"); its container: $(
            docker service ps "${stack}_$1" --no-trunc --format '{{.CurrentState}} {{.Error}}' | head -n 1
        )"
    fi
    printf '%s' "$detail"
}

# Runs `parley`, or another program, in the node image. `parley` signs its own token with the key in .env.prod, and
# sends it only to the nodes in PARLEY_HTTP_NODES.
in_image() {
    local file=$deployment/.env.prod text
    (
        if [[ -z ${CLUSTER_KEY:-} && -r $file ]]; then
            text=$(plain_settings "$file") || exit
            # shellcheck source=/dev/null
            source /dev/stdin <<<"$text"
        fi
        export CLUSTER_KEY=${CLUSTER_KEY:-}
        exec docker run --rm --network host --env CLUSTER_KEY --env PARLEY_ACCESS \
            --env "PARLEY_HTTP_NODES=$(addresses)" "$(image "${nodes[0]}")" "$@"
    )
}

wait_until_serves() {
    local end=$((SECONDS + ${2:-120}))
    until serves "$1"; do
        ((SECONDS < end)) || die "$1 does not serve after ${2:-120} s. $(why_not "$1")"
        sleep 1
    done
}

# The image that a node runs, without the digest that Swarm adds.
image() {
    local name
    name=$(service_field "$1" '{{.Spec.TaskTemplate.ContainerSpec.Image}}')
    printf '%s' "${name%@*}"
}
