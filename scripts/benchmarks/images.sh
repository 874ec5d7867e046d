# shellcheck shell=bash
# The part `images` of bench-peers, which sources this file. bench_images.py has the loads.
# Only one contender runs at a time, and it starts without data in each round: Parley and Garage both
# check their files in the background, and Garage frees the blocks of a deleted object only much later.
# shellcheck disable=SC2154,SC2034

against=${AGAINST:-garage,nginx}
[[ $against == none || $against, =~ ^((garage|nginx),)+$ ]] ||
    die "AGAINST must be garage, nginx, both with a comma, or none"

bench_images() { python3 -B scripts/benchmarks/bench_images.py "$@"; }

# garage_at NODE ARGUMENT...: replaces the shell with Garage, without the user's GARAGE_ variables.
garage_at() { exec env -i PATH="$PATH" RUST_LOG=error garage --config "$work/garage$1.toml" "${@:2}"; }

# garage_admin NODE ARGUMENT...: repeats a command until the servers are ready for it.
garage_admin() {
    local tries=100
    until (garage_at "$@") 2>"$work/garage-admin.log" </dev/null; do
        ((--tries)) || die "garage $2 $3 has failed: $(tail -n 3 "$work"/garage*.log)"
        sleep 0.1
    done
}

# Three servers with the ports of group 7, and a bucket `images` for the key in `s3_key`.
start_garage() {
    local node id
    for node in "${nodes[@]}"; do
        cat >"$work/garage$node.toml" <<END
metadata_dir = "$work/garage$node/metadata"
data_dir = "$work/garage$node/data"
replication_factor = 3
metadata_fsync = true
data_fsync = true
compression_level = "none"
rpc_secret = "$key"
rpc_bind_addr = "127.0.0.1:$(port "7$node" 1)"
rpc_public_addr = "127.0.0.1:$(port "7$node" 1)"

[s3_api]
s3_region = "garage"
api_bind_addr = "127.0.0.1:$(port "7$node" 0)"
END
        garage_at "$node" server >"$work/garage$node.log" 2>&1 </dev/null &
        pids[garage$node]=$!
    done
    s3_key=("GK$(openssl rand -hex 12)" "$(openssl rand -hex 32)")
    {
        for node in "${nodes[@]}"; do
            id=$(garage_admin "$node" node id --quiet)
            ((node == 1)) || garage_admin 1 node connect "$id"
            garage_admin 1 layout assign --zone "zone$node" --capacity 100G "${id%@*}"
        done
        garage_admin 1 layout apply --version 1
        garage_admin 1 bucket create images
        garage_admin 1 key import --yes "${s3_key[@]}"
        garage_admin 1 bucket allow --read --write --key "${s3_key[0]}" images
        # Each server must have the layout before it gets a request.
        for node in "${nodes[@]}"; do garage_admin "$node" bucket info images; done
    } >/dev/null
    # Some builds have only a commit in place of a version.
    say "  $(garage --version | cut -d ' ' -f 1,2)" >>"$work/versions"
}

# start_image_nodes GROUP: also waits for the newest cluster version, on which uploads may depend.
start_image_nodes() {
    local node status tries=300
    start_group "$1"
    for node in "${nodes[@]}"; do
        until status=$(get "$1$node" /cluster) &&
            [[ $(json_field cluster_version <<<"$status") == "$(json_field newest_version <<<"$status")" ]]; do
            ((--tries)) || die "node$1$node has not reached its newest cluster version"
            sleep 0.1
        done
    done
}

# measure_images CONTENDER: starts it, measures one round, and removes it with its data.
measure_images() {
    local target
    case $1 in
        Parley)
            start_image_nodes ""
            target=("$(servers "" 2)")
            ;;
        OTHER_NODE)
            node_program=$OTHER_NODE start_image_nodes 6
            target=("$(servers 6 2)")
            ;;
        Garage)
            start_garage
            target=("$(servers 7 0)" --s3 "${s3_key[@]}")
            ;;
        nginx)
            start_nginx
            target=("127.0.0.1:$(port 32 0)" --webdav "$work/www")
            ;;
    esac
    bench_images measure "$1" "${target[@]}" --pids "${pids[@]}" >>"$work/samples" 2>"$work/load.log" ||
        absent+="Images, $1: round $round has failed, and lacks rows."$'\n'
    [[ ! -s $work/load.log ]] || warn "$1: $(tail -n 1 "$work/load.log")"
    # The files are only emptied. ext4 avoids inodes that were freed recently, which would double the
    # cost of the next contender's small files.
    local used
    used=$(mktemp -d -p "$work")
    find "$work" -maxdepth 1 -type d \( -name 'node*' -o -name 'garage?' -o -name www \) -exec mv -t "$used" {} +
    stop_servers 2>/dev/null
    rm -rf "$work"/garage? "$work/www"
    find "$used" -type f -size +0 -exec truncate -s 0 {} +
    # Otherwise the next contender's first sync would wait for this removal.
    sync --file-system "$work"
}

# compare_images CONTENDER...: reverses their order between rounds.
compare_images() {
    local step
    for ((step = 1; step <= $#; step++)); do
        measure_images "${@:round % 2 ? step : $# + 1 - step:1}"
    done
}

part_images() {
    local titles contenders=(Parley ${OTHER_NODE:+OTHER_NODE})
    install_packages python3
    titles=$(bench_images rows)
    if [[ -z $titles ]]; then
        absent+="Not compared: images. ROWS selects none of their rows."$'\n'
        return
    fi
    if [[ $against == *garage* ]] && has "images on Garage" garage "garage, which conda-forge has"; then
        contenders+=(Garage)
    fi
    if [[ $against == *nginx* ]] && has "images on nginx" nginx; then contenders+=(nginx); fi
    warn "Measuring images"
    repeat compare_images "${contenders[@]}"
    bench_images report "$work/samples" "$rounds" >"$work/images"
}
