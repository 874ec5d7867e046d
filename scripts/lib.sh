# shellcheck shell=bash
# What the scripts share. Source it first; it changes to the package's directory.
# Some names are for the scripts that source it.
# shellcheck disable=SC2034

set -euo pipefail

# Without symbolic links: the system names the programs of processes so.
cd -P "$(dirname "${BASH_SOURCE[0]}")/.."
root=$PWD
state=$root/.parley
nodes=(1 2 3)
version=$(<VERSION)
dist=$(realpath -m "${DIST:-.dist}")

# What is formatted and linted.
swift_sources=(Sources Tests Plugins Package.swift clients/swift/{Package.swift,Sources} clients/tests)
python_sources=(clients examples scripts/clients.py)

say() { printf '%s\n' "$*"; }
warn() { printf '%s\n' "$*" >&2; }
die() {
    warn "$(basename "$0"): $*"
    exit 1
}

# --- Packages and programs -------------------------------------------------------------------

# What Parley needs of Debian, besides the Swift toolchain.
packages=(
    libuv1-dev libssl-dev libsimdjson-dev zlib1g-dev libexpat1-dev libhiredis-dev libncurses-dev pkg-config
    libstdc++-12-dev libcurl4-openssl-dev curl openssl
)

has_package() {
    [[ $(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null) == installed ]]
}

# Any version of the C++ library will do, and it is installed with the toolchain's compiler.
satisfied() {
    case $1 in
        libstdc++-12-dev) compgen -G '/usr/lib/gcc/*/*/libstdc++.so' >/dev/null ;;
        pkg-config | curl | openssl | python3 | npm) command -v "$1" >/dev/null ;;
        node-typescript) command -v tsc >/dev/null ;;
        nodejs) command -v node >/dev/null ;;
        python3-venv) python3 -c 'import ensurepip' 2>/dev/null ;;
        *) has_package "$1" ;;
    esac
}

# Installs what is missing of the packages above and of those that a script needs besides.
install_missing() {
    command -v swift >/dev/null ||
        die "swift is not on the PATH: install Swift 6.2 or later from https://www.swift.org/install"
    install_packages "${packages[@]}" "$@"
}

install_packages() {
    command -v dpkg-query >/dev/null || {
        warn "this is no Debian: make sure that these are there: $*"
        return
    }
    local missing=() package
    for package in "$@"; do
        satisfied "$package" || missing+=("$package")
    done
    ((${#missing[@]})) || return 0
    local as_root=()
    if ((EUID != 0)); then
        command -v sudo >/dev/null ||
            die "these packages are missing: ${missing[*]}; install them as root"
        as_root=(sudo)
    fi
    say "Installing with apt-get: ${missing[*]}"
    "${as_root[@]}" apt-get update -qq </dev/null
    "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive \
        apt-get install -y -qq --no-install-recommends "${missing[@]}" </dev/null
    # These packages start a server. The tests need only the program, and start their own.
    for package in "${missing[@]}"; do
        if [[ $package == @(nginx|redis-server) && -d /run/systemd/system ]]; then
            "${as_root[@]}" systemctl disable --now --quiet "$package"
        fi
    done
}

# Puts the Python tools of the client libraries on the PATH. Installs them, and these packages, if they are missing.
use_tools() {
    local tools=$root/.tools list=clients/tests/requirements.txt
    install_missing python3 python3-venv "$@"
    if ! cmp --silent "$list" "$tools/installed"; then
        say "Installing with pip, into .tools: $list"
        python3 -m venv "$tools"
        "$tools/bin/pip" install --quiet --disable-pip-version-check --requirement "$list" </dev/null
        cp "$list" "$tools/installed"
    fi
    PATH=$tools/bin:$PATH
}

programs=(parley-node parley parley-sim parley-bench)

# build_release [PROGRAM...]: builds programs with optimization; by default all, which keeps more cores
# busy than one after the other. They include the Swift runtime, so they run where no Swift is.
build_release() {
    local product build=(swift build -c release --static-swift-stdlib)
    for product in "${programs[@]}"; do
        # A link stands for a program of build_quickly.
        [[ -L $release/$product && " ${*:-$product} " == *" $product "* ]] && rm "$release/$product"
    done
    say "Building ${*:-${programs[*]}} (optimized; the first time takes some minutes)"
    (($#)) || "${build[@]}" </dev/null
    for product in "$@"; do "${build[@]}" --product "$product" </dev/null; done
}

is_optimised() { [[ -x $release/$1 && ! -L $release/$1 ]]; }

# Builds one program into $quick. That takes a fraction of the time, but the program is slow.
build_unoptimized() {
    say "Building $1 (not optimized; the first time takes a minute or two)"
    PARLEY_TRY=1 swift build --scratch-path .build-quick -debug-info-format none \
        --disable-index-store --product "$1" </dev/null
}

# For the first start: builds the programs that have no optimized version yet. Links among the optimized
# programs lead to these, so that each program has one path.
build_quickly() {
    local product directory
    directory=$(swift build -c release --show-bin-path)
    mkdir -p "$directory"
    [[ -e $release ]] || ln -sfrn "$directory" "$release"
    for product in "$@"; do
        is_optimised "$product" && continue
        build_unoptimized "$product"
        ln -sfr "$quick/$product" "$directory"
    done
}

quick=$root/.build-quick/debug
# Where optimised programs are; a link of the build system's own.
release=$root/.build/release

# --- Nodes -----------------------------------------------------------------------------------

node_dir() { printf '%s/node%s' "$state" "$1"; }
# PORT_OFFSET=100 moves all ports, for a second cluster on one machine.
port_offset=${PORT_OFFSET:-0}
http_port() { printf '%s' $((8000 + port_offset + $1)); }
websocket_port() { printf '%s' $((8080 + port_offset + $1)); }
xmlrpc_port() { printf '%s' $((9090 + port_offset + $1)); }
peer_port() { printf '%s' $((7000 + port_offset + $1)); }

# The process of a node if it runs, else nothing. A process id that was left behind and belongs to
# another program by now does not count: the program and its data directory must be this node's.
node_pid() {
    local dir pid program
    dir=$(node_dir "$1")
    [[ -r $dir/pid ]] || return 0
    read -r pid <"$dir/pid" || true
    [[ $pid =~ ^[0-9]+$ ]] || return 0
    program=$(readlink "/proc/$pid/exe" 2>/dev/null) || return 0
    [[ ${program% (deleted)} == */parley-node ]] || return 0
    grep -zqxF "DATA_DIR=$dir/data" "/proc/$pid/environ" 2>/dev/null || return 0
    # A process that ended and was not waited for has no program any more, so it is not here.
    printf '%s' "$pid"
}

# True when a node's process is of build_quickly, so that it is no use to measure it.
is_slow() { [[ $(readlink "/proc/$1/exe" 2>/dev/null) == "$root"/.build-quick/* ]]; }

require_fast_nodes() {
    local node
    for node in "${nodes[@]}"; do
        ! is_slow "$(node_pid "$node")" || die "node$node is not optimised: make build down up first"
    done
}

# The ACCESS setting of a running node.
access_of() {
    local mode
    mode=$(sed -zn 's/^ACCESS=//p' "/proc/$1/environ" 2>/dev/null | tr -d '\0') || true
    printf '%s' "${mode:-open}"
}

# For load generators, which send no token.
require_open_nodes() {
    local node
    for node in "${nodes[@]}"; do
        [[ $(access_of "$(node_pid "$node")") != closed ]] ||
            die "node$node is closed: make down up ACCESS=open first"
    done
}

# Prints a short-lived token with these permissions for a running node; nothing if it is open.
local_token() {
    local pid program
    pid=$(node_pid "$1")
    [[ $(access_of "$pid") != open ]] || return 0
    program=$(readlink "/proc/$pid/exe") || return 0
    CLUSTER_KEY=$(<"$state/key") "${program%/*}/parley" access token --user make --for 5m "${@:2}"
}

# node_curl NODE PATH TOKEN [OPTION...]: curl for a node. The token may be empty. It goes through the
# standard input, because all users can read the arguments of a process.
node_curl() {
    curl --silent --header @- "${@:4}" "http://127.0.0.1:$(http_port "$1")$2" \
        <<<"${3:+Authorization: Bearer $3}"
}

# http_get NODE PATH [TOKEN]: the body of an HTTP answer with status 200, else an error.
http_get() { node_curl "$1" "$2" "${3:-}" --fail --max-time 2; }

# One field of a flat JSON object on the standard input.
json_field() {
    grep -oE "\"$1\":(\"[^\"]*\"|[^,}]*)" | head -n 1 | sed -E 's/^"[^"]*"://; s/^"(.*)"$/\1/' ||
        true
}
