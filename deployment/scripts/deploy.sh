#!/usr/bin/env bash
# Usage: deploy.sh [options]
#
# Deploys the stack. If it is already running, the nodes are updated one at a time, each after the previous one is
# ready again. A node that does not come up is rolled back. Unless the settings have ACCESS, a new stack requires
# tokens, and a running one keeps its mode.
#
#   -e, --env FILE     the settings (.env.prod; .env.example explains them)
#   -s, --stack NAME   the stack (chat-system)
#   -b, --build        first build the image, and push it unless REGISTRY is localhost
#   -v, --verify       run health-check.sh at the end
#   -h, --help         show this help

# shellcheck source=deployment/scripts/lib.sh
source "$(dirname "$0")/lib.sh"

file=.env.prod
build=""
verify=""
while (($#)); do
    case $1 in
        -e | --env) file=$(value "$@"); shift ;;
        -s | --stack) stack=$(value "$@"); shift ;;
        -b | --build) build=yes ;;
        -v | --verify) verify=yes ;;
        -h | --help) help ;;
        *) unknown "$1" ;;
    esac
    shift
done

main() {
    need_manager
    read_settings
    need_our_stack
    need_labels
    [[ -n ${ACCESS:-} ]] || choose_access
    [[ -z $build ]] || build_image
    make_secret
    local node serving=() others=()
    for node in "${nodes[@]}"; do
        if service_field "$node" '' >/dev/null 2>&1 && serves "$node"; then
            serving+=("$node")
        else
            others+=("$node")
        fi
    done
    if ((${#serving[@]})); then
        for node in "${serving[@]}"; do
            has_our_key "$node" ||
                die "$node runs with another CLUSTER_KEY than $file has, or with none. Put that key into $file," \
                    "or stop all nodes first: docker stack rm $stack"
        done
        # Update the nodes that are not ready first: until they are, the others are needed for a majority.
        for node in "${others[@]}" "${serving[@]}"; do update "$node"; done
    else
        wait_for_removal
        for node in "${nodes[@]}"; do need_answer "$node"; done
        say "Starting ${nodes[*]}. The first start waits until all have found each other."
        deploy 'node.'
        for node in "${nodes[@]}"; do wait_until_serves "$node" 180; done
    fi
    say "Stack $stack serves: $(addresses)"
    [[ -z $verify ]] || "$deployment/scripts/health-check.sh" -s "$stack"
    if [[ ${ACCESS,,} == closed ]]; then
        say "Clients need a token. To get one, on the machine of node1:"
        say "  docker exec \$(docker ps -q -f name=${stack}_node1) parley access token --user ann --write 'room*:' --for 30d"
    fi
}

# The mode is saved, because `docker stack rm` removes the services that have it.
choose_access() {
    ACCESS=$(for node in "${nodes[@]}"; do setting_of "$node" ACCESS; done | sort -u)
    if [[ -z $ACCESS ]] && ! has_run_before; then ACCESS=closed; fi
    [[ -n $ACCESS && $ACCESS != *$'\n'* ]] ||
        die "the stack $stack has run before, but its services do not tell in which mode. Add ACCESS=closed to $file" \
            "if clients need a token, or else ACCESS=open"
    export ACCESS
    save_setting ACCESS "closed: clients need a token. open: everyone may do everything."
    say "Wrote ACCESS=$ACCESS to $file."
}

# setting_of NODE NAME: prints a variable of the node's service, unless it is missing or empty.
setting_of() {
    service_field "$1" '{{range .Spec.TaskTemplate.ContainerSpec.Env}}{{println .}}{{end}}' 2>/dev/null |
        sed -n "s/^$2=\(.\)/\1/p" || true
}

# Secrets and volumes outlive their stack.
has_run_before() {
    [[ -n $(docker secret ls --quiet --filter "name=${stack}_keys_") ]] ||
        [[ -n $(docker volume ls --quiet --filter "name=^${stack}_node.-data$") ]]
}

# save_setting NAME COMMENT: appends a variable to the settings, in place of a line that leaves it empty.
save_setting() {
    sed -i -E "/^(\xef\xbb\xbf)?$1=[[:space:]]*\$/d" "$file"
    printf '\n# %s\n%s=%s\n' "$2" "$1" "${!1}" >>"$file"
}

# The legacy chat system has a stack of the same name. Its nodes have no HTTP port, and cannot be upgraded in place.
need_our_stack() {
    local name port ports wanted
    if ports=$(service_field node1 '{{range .Spec.EndpointSpec.Ports}}{{.TargetPort}} {{end}}' 2>/dev/null) &&
        [[ " $ports" != *" 8000 "* ]]; then
        die "the stack $stack that runs is the older chat system, whose nodes cannot become these. Its rooms are lost when" \
            "it stops: when its users have finished, say docker stack rm $stack, and deploy again. To have both," \
            "deploy with -s NAME, and with other ports in $file (NODE1_WS_PORT and so on)"
    fi
    # Only one service per machine can publish a port; a second one would silently wait for it.
    wanted=" ${NODE1_WS_PORT:-8081} ${NODE2_WS_PORT:-8082} ${NODE3_WS_PORT:-8083} ${NODE1_HTTP_PORT:-8001}"
    wanted+=" ${NODE2_HTTP_PORT:-8002} ${NODE3_HTTP_PORT:-8003} ${NODE1_XMLRPC_PORT:-9091}"
    wanted+=" ${NODE2_XMLRPC_PORT:-9092} ${NODE3_XMLRPC_PORT:-9093} "
    while read -r name ports; do
        [[ -n $name && $name != "$stack"_* ]] || continue
        for port in $ports; do
            [[ $wanted != *" $port "* ]] ||
                warn "The service $name has port $port, too. If a node does not start for that, stop $name, or give" \
                    "the node another port in $file."
        done
    done < <(docker service ls --quiet | xargs -r docker service inspect --format \
        '{{.Spec.Name}}{{with .Spec.EndpointSpec}}{{range .Ports}} {{.PublishedPort}}{{end}}{{end}}')
}

# If no node is ready, all are started at once. That must not restart a node that is running but merely unreachable
# from this machine.
need_answer() {
    local state
    state=$(docker service ps --filter desired-state=running --format '{{.CurrentState}}' "${stack}_$1" 2>/dev/null) || return 0
    [[ $state != Running* || -n $(ask "$1" /health | json_field status) ]] ||
        die "$1 runs, but does not answer this machine at $(address "$1"): open that port, or look at http_proxy." \
            "If it serves nobody, stop all nodes first: docker stack rm $stack"
}

# After `docker stack rm` the old network is still listed for some seconds, and cannot be used.
wait_for_removal() {
    local end=$((SECONDS + 60))
    [[ -z $(docker service ls --quiet --filter "label=com.docker.stack.namespace=$stack") ]] || return 0
    while [[ -n $(docker network ls --quiet --filter "name=^${stack}_chat-overlay$") ]]; do
        ((SECONDS < end)) || die "the network ${stack}_chat-overlay of an older stack does not go away;" \
            "docker network inspect says who uses it"
        sleep 1
    done
}

# A relative path is tried against the current directory, the stack's directory, and its parent.
read_settings() {
    local directory text line name found=""
    for directory in . "$deployment" "$deployment/.."; do
        [[ $file == /* ]] && directory=""
        if [[ -f ${directory:+$directory/}$file ]]; then
            found=$(realpath "${directory:+$directory/}$file")
            break
        fi
    done
    [[ -n $found ]] || die "there is no $file. Make it: cp $deployment/.env.example $deployment/.env.prod"
    text=$(plain_settings "$found") || exit
    line=$(grep -nvE '^(#|$|[A-Za-z_][A-Za-z0-9_]*=)' <<<"$text" | head -n 1) || true
    [[ -z $line ]] || die "$found, line ${line%%:*}: expected NAME=value"
    # U+00A0, and U+2000 to U+203F. The nodes would refuse them only after the stack has been changed.
    line=$(LC_ALL=C grep -nE $'^[^#]*(\xc2\xa0|\xe2\x80)' <<<"$text" | head -n 1) || true
    [[ -z $line ]] || die "$found, line ${line%%:*}: replace the curly quote or invisible character"
    (($(grep -cE "^CLUSTER_KEY=[\"']?[^\"'[:space:]#]" <<<"$text") < 2)) ||
        die "$found has more than one CLUSTER_KEY, and the last would count: leave one"
    set -a
    # shellcheck source=/dev/null
    source /dev/stdin <<<"$text"
    set +a
    file=$found
    for name in CLUSTER_KEY ENCRYPTION_KEY; do
        [[ -z ${!name:-} || ${!name} =~ ^[0-9A-Fa-f]{64}$ ]] ||
            die "$name in $found must be 64 hexadecimal digits, as openssl rand -hex 32 prints them"
    done
    if [[ -z ${CLUSTER_KEY:-} ]]; then
        CLUSTER_KEY=$(openssl rand -hex 32)
        chmod 600 "$found"
        save_setting CLUSTER_KEY "Made by deploy.sh. Who has it can read and write everything."
        say "Made a CLUSTER_KEY and wrote it to $found: keep that file."
    fi
    # health-check.sh needs it, too.
    export CLUSTER_KEY
}

need_labels() {
    local node
    for node in "${nodes[@]}"; do
        [[ -n $(docker node ls --quiet --filter "node.label=node_type=$node") ]] ||
            die "no machine is meant for $node. Choose one from docker node ls:" \
                "docker node update --label-add node_type=$node MACHINE"
    done
}

build_image() {
    local node old name=${REGISTRY:-localhost}/chat-node:${VERSION:-latest}
    old=$(docker image inspect --format '{{.Id}}' "$name" 2>/dev/null) || true
    # Build arguments without a value are taken from the settings, if present. Attestations are disabled, because
    # their timestamp gives the same content a different ID.
    BUILDX_NO_DEFAULT_ATTESTATIONS=1 docker build --file "$deployment/../Dockerfile.node" --build-arg "VERSION=${VERSION:-latest}" \
        --build-arg SWIFT_IMAGE --build-arg BASE_IMAGE --build-arg PROGRAMS \
        --tag "$name" "$deployment/.."
    if [[ ${REGISTRY:-localhost} == localhost ]]; then
        if [[ -n $old && $old != "$(docker image inspect --format '{{.Id}}' "$name")" ]]; then
            for node in "${nodes[@]}"; do
                [[ $(image "$node" 2>/dev/null) != "$name" ]] || {
                    docker tag "$old" "$name"
                    die "$node runs an older $name, and Swarm replaces no image by one of the same name:" \
                        "change VERSION in $file"
                }
            done
        fi
        say "REGISTRY is localhost: bring $name to the other machines with docker save and docker load."
    else
        docker push "$name"
    fi
}

# Secrets are immutable, so each set of keys gets its own name.
make_secret() {
    local text
    text=$(printf '{"cluster_key": "%s", "encryption_key": "%s"}' "$CLUSTER_KEY" "${ENCRYPTION_KEY:-}")
    KEYS=${stack}_keys_$(key_mark)_$(sha256sum <<<"$text" | cut -c 1-8)
    export KEYS
    docker secret inspect "$KEYS" >/dev/null 2>&1 ||
        printf '%s' "$text" | docker secret create "$KEYS" - >/dev/null
}

key_mark() { sha256sum <<<"$CLUSTER_KEY" | cut -c 1-8; }

# A node with a different CLUSTER_KEY would be isolated from the others.
has_our_key() {
    local names
    names=$(service_field "$1" '{{range .Spec.TaskTemplate.ContainerSpec.Secrets}}{{.SecretName}} {{end}}')
    # Secret names from earlier versions do not include the key's fingerprint.
    [[ $names == *_keys_"$(key_mark)"_* || $names =~ _keys_[0-9a-f]{8}\  ]]
}

# Deploys the services whose names match a pattern, and leaves the others as they are.
deploy() {
    local resolve=always
    [[ ${REGISTRY:-localhost} != localhost ]] || resolve=never
    # Standard input must be the first file, so that paths in it are relative to the current directory. Newer engines
    # print a long notice about --detach, which is filtered out.
    (
        cd "$deployment" || exit
        only "$1" docker-compose.prod.yml | docker stack deploy --with-registry-auth \
            --resolve-image "$resolve" -c - -c <(only "$1" docker-compose.keys.yml) "$stack" \
            2>&1 >/dev/null | grep -v -e --detach >&2 || ((PIPESTATUS[1] == 0))
    )
}

only() {
    awk -v wanted="^  ($1):" '
        /^[^ #]/ { inServices = /^services:/; isWanted = 1 }
        inServices && /^  [^ #]/ { isWanted = $0 ~ wanted }
        isWanted' "$2"
}

update() {
    local node=$1 before state end=$((SECONDS + 300))
    before=$(container "$node")
    deploy "$node"
    # Swarm reports no status for an update that changes nothing.
    for _ in 1 2 3 4 5; do
        state=$(service_field "$node" '{{with .UpdateStatus}}{{.State}}{{end}}')
        [[ -z $state ]] || break
        sleep 1
    done
    while [[ $state == updating || $state == rollback_started ]]; do
        ((SECONDS < end)) || die "$node is still being updated after 5 minutes: docker service ps ${stack}_$node"
        sleep 1
        state=$(service_field "$node" '{{.UpdateStatus.State}}')
    done
    if [[ $state == rollback_* || $state == paused ]]; then
        wait_until_serves "$node"
        die "the new $node did not come up and was rolled back; the others were left alone." \
            "health-check.sh -v -n $node or logs.sh -n $node says why."
    fi
    wait_until_serves "$node"
    if [[ $(container "$node") == "$before" ]]; then say "$node runs $(image "$node") already"; else say "$node updated"; fi
}

container() { docker service ps --quiet --filter desired-state=running "${stack}_$1" | head -n 1; }

main
