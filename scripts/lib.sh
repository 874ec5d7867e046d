# shellcheck shell=bash
# Shared by all scripts. Source it first; it changes to the package's directory.
# Some variables are used only by the scripts that source it.
# shellcheck disable=SC2034

set -euo pipefail

# Resolve symbolic links, as the paths in /proc do.
this_script=$(realpath -m -- "$0")
cd -P "$(dirname "${BASH_SOURCE[0]}")/.."
root=$PWD
state=$root/.parley
nodes=(1 2 3)
version=$(<VERSION)
dist=$(realpath -m "${DIST:-.dist}")
# Static libraries, and the systems on which packages are tested. Clones can share it, one at a time.
cache=$(realpath -m "${PACKAGING_CACHE:-.build-packaging}")

say() { printf '%s\n' "$*"; }
warn() { printf '%s\n' "$*" >&2; }
die() {
    warn "$(basename "$0"): $*"
    exit 1
}
# For a test that cannot run on this machine.
skip() {
    say "Skipped: $*"
    exit 77
}

# Runs a command, and shows the end of its output only if it fails.
quietly() {
    local output
    output=$("$@" 2>&1 </dev/null) || die "${1##*/} failed:"$'\n'"$(tail -n 20 <<<"$output")"
}

# dispatch NAME: runs the function command_NAME, or prints the comment at the top of the script.
dispatch() {
    local name=command_${1:-}
    name=${name//-/_}
    declare -F "$name" >/dev/null || {
        warn "usage: $0 COMMAND"
        sed -n '2,/^# shellcheck/{/^# shellcheck/d; s/^# \?//p}' "$this_script" >&2
        exit 2
    }
    "$name"
}

# --- Packages and programs -------------------------------------------------------------------

# The Debian packages that Parley needs, besides the Swift toolchain.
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

# install_missing [PACKAGE...]: installs the packages above and the given ones, unless they are present.
install_missing() {
    command -v swift >/dev/null ||
        die "swift is not on the PATH: install Swift 6.2 or later from https://www.swift.org/install"
    install_packages "${packages[@]}" "$@"
}

install_packages() {
    command -v dpkg-query >/dev/null || {
        warn "this system has no dpkg; make sure that these are installed: $*"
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

# use_requirements FILE [PACKAGE...]: installs the Python tools that a file lists and the given packages,
# and puts the tools on the PATH.
use_requirements() {
    local tools=$root/.tools list=$1 installed=$root/.tools/installed-${1##*/}
    install_missing python3 python3-venv "${@:2}"
    # One list includes the other.
    if ! cat Tests/Integration/Python/requirements*.txt | cmp --silent - "$installed"; then
        say "Installing with pip, into .tools: $list"
        [[ -x $tools/bin/pip ]] || python3 -m venv "$tools"
        "$tools/bin/pip" install --quiet --disable-pip-version-check --requirement "$list" </dev/null
        cat Tests/Integration/Python/requirements*.txt >"$installed"
    fi
    PATH=$tools/bin:$PATH
}

# use_tools [PACKAGE...]: the same with all Python tools.
use_tools() { use_requirements Tests/Integration/Python/requirements.txt "$@"; }

# Puts promtool into .tools, unless it is on the PATH. Installing its package would start Prometheus on
# port 9090, which nodes use, so the package is only unpacked.
use_promtool() {
    local bin=$root/.tools/bin package=prometheus download
    [[ ! -x $bin/promtool ]] && ! command -v promtool >/dev/null || return 0
    command -v dpkg-query >/dev/null || {
        warn "this system has no dpkg; make sure that promtool is installed"
        return
    }
    if ! apt-cache show prometheus &>/dev/null; then
        if ((EUID == 0)); then quietly apt-get update; else quietly sudo apt-get update; fi
    fi
    # Newer releases have a package for it alone.
    [[ -z $(apt-cache search --names-only '^promtool$') ]] || package=promtool
    say "Unpacking promtool from the package $package, into .tools"
    download=$(mktemp -d)
    (cd "$download" && quietly apt-get download "$package" && dpkg -x ./*.deb .)
    install -D "$download/usr/bin/promtool" "$bin/promtool"
    rm -r "$download"
}

products=(parley-node parley parley-sim parley-bench)

# SwiftPM does not run Plugins/WriteCommit when it reuses the plan of the previous build.
refresh_commit() {
    local header=Sources/bins/CCommit/commit.h
    [[ ! -f $header ]] || scripts/write-commit "$header"
}

# build_release [PROGRAM...]: builds programs with optimization; by default all, which keeps more cores
# busy than one after the other. They include the Swift runtime, so they run where no Swift is.
build_release() {
    local product build=(swift build -c release --static-swift-stdlib)
    local -x PARLEY_PROGRAMS_ONLY=1
    for product in "${products[@]}"; do
        # A symbolic link is a placeholder from link_program.
        [[ -L $release/$product && " ${*:-$product} " == *" $product "* ]] && rm "$release/$product"
    done
    say "Building ${*:-${products[*]}} (optimized; the first time takes some minutes)"
    refresh_commit
    (($#)) || "${build[@]}" </dev/null
    for product in "$@"; do "${build[@]}" --product "$product" </dev/null; done
}

is_optimized() { [[ -x $release/$1 && ! -L $release/$1 ]]; }

# plan_debug_build OPTION...: sets `debug_build` to a `swift build` that reuses the objects of `swift test`.
# In a terminal SwiftPM adds an option for colors, and any change of options recompiles everything.
# So the command has a terminal if the previous build had one or, without one, if this script has.
plan_debug_build() {
    local plan=.build/debug.yaml
    refresh_commit
    if grep -qs '"-color-diagnostics"' "$plan" || [[ ! -e $plan && -t 1 && -t 2 && ${TERM:-dumb} != dumb ]]; then
        debug_build=(env TERM=xterm script --quiet --flush --return --command "swift build $*" /dev/null)
    else
        debug_build=(env TERM=dumb swift build "$@")
    fi
}

# build_quick OPTION...: runs `swift build` for $quick, in which only the low layers are optimized. That takes a
# fraction of the time, but the programs are slow. SwiftPM never has a terminal here, so its options stay the
# same and all callers share the objects.
build_quick() {
    refresh_commit
    PARLEY_QUICK=1 swift build --scratch-path .build-quick -debug-info-format none "$@" </dev/null 2>&1 | show_build
}

# Prints SwiftPM's output without the remark that it repeats for each module. In a terminal, each step
# overwrites the previous one.
show_build() {
    local line erase=''
    [[ ! -t 1 ]] || erase=$'\r\e[K'
    while IFS= read -r line || [[ -n $line ]]; do
        [[ $line != 'remark: Incremental compilation has been disabled'* ]] || continue
        if [[ -n $erase && $line =~ ^\[[0-9]+/[0-9]+\] ]]; then
            printf '%s' "$erase${line:0:79}"
        else
            say "$erase$line"
        fi
    done
}

build_quick_program() {
    say "Building $1 (the quick build; the first time takes a few minutes)"
    build_quick --product "$1"
}

# link_program FILE: stands in for the program of that name in the release directory, so that each
# program has one path.
link_program() {
    local directory
    [[ ! $release/${1##*/} -ef $1 ]] || return 0
    directory=$(swift build -c release --show-bin-path)
    mkdir -p "$directory"
    [[ -e $release ]] || ln -sfrn "$directory" "$release"
    ln -sfr "$1" "$directory"
}

# For the first start: builds the programs that have no optimized version yet.
link_quick_programs() {
    local product
    for product in "$@"; do
        is_optimized "$product" && continue
        build_quick_program "$product"
        link_program "$quick/$product"
    done
}

# Prints the commit of the previous release, or EARLIER.
earlier_commit() {
    git rev-parse --short=12 "${EARLIER:-$(sed -n 's/^RELEASE = "\(.*\)"/\1/p' scripts/release/signatures.py)}^{commit}"
}

# Builds the Debian package of that commit, unless the cache has it.
# Sets `earlier` to its directory, which is named after the commit and has the programs in bin/.
# shellcheck disable=SC2154
build_earlier_release() {
    local commit
    commit=$(earlier_commit)
    earlier=$cache/$commit
    ! compgen -G "$earlier/*.deb" >/dev/null || return 0
    git clone --quiet --no-checkout . "$work/earlier"
    git -C "$work/earlier" checkout --quiet "$commit"
    # Its folder depends on the release. Without PROFILE=0, release 1.1.0 is compiled twice.
    env -u PROGRAMS -u OBJECTS PROFILE=0 REVISION=1 DIST="$earlier" "$(find "$work/earlier/scripts" -name package)" deb
}

quick=$root/.build-quick/debug
# The optimized programs. SwiftPM creates this symbolic link.
release=$root/.build/release

# --- Nodes -----------------------------------------------------------------------------------

node_dir() { printf '%s/node%s' "$state" "$1"; }
# PORT_OFFSET=100 moves all ports, for a second cluster on one machine.
port_offset=${PORT_OFFSET:-0}
http_port() { printf '%s' $((8000 + port_offset + $1)); }
websocket_port() { printf '%s' $((8080 + port_offset + $1)); }

# Prints the process ID of a node if it is running. A stale ID may belong to another program by now,
# so the program and its data directory must be this node's.
node_pid() {
    local dir pid program
    dir=$(node_dir "$1")
    [[ -r $dir/pid ]] || return 0
    read -r pid <"$dir/pid" || true
    [[ $pid =~ ^[0-9]+$ ]] || return 0
    # This also fails for a zombie.
    program=$(readlink "/proc/$pid/exe" 2>/dev/null) || return 0
    [[ ${program% (deleted)} == */parley-node ]] || return 0
    grep -zqxF "DATA_DIR=$dir/data" "/proc/$pid/environ" 2>/dev/null || return 0
    printf '%s' "$pid"
}

# True if a process runs a program of the quick build.
is_unoptimized_process() { [[ $(readlink "/proc/$1/exe" 2>/dev/null) == "$root"/.build-quick/* ]]; }

# The ACCESS setting of a running node.
access_of() {
    local mode
    mode=$(sed -zn 's/^ACCESS=//p' "/proc/$1/environ" 2>/dev/null | tr -d '\0') || true
    printf '%s' "${mode:-open}"
}

# Prints a short-lived token with these permissions for a running node; nothing if it is open.
local_token() {
    local pid program
    pid=$(node_pid "$1")
    [[ $(access_of "$pid") != open ]] || return 0
    program=$(readlink "/proc/$pid/exe") || return 0
    CLUSTER_KEY=$(<"$state/key") "${program%/*}/parley" access token --user make --for 5m "${@:2}"
}

# http_get NODE PATH [TOKEN]: prints the response body; fails on an error status. The token goes through
# the standard input, because all users can read the arguments of a process.
http_get() {
    curl --silent --fail --max-time 2 --header @- "http://127.0.0.1:$(http_port "$1")$2" \
        <<<"${3:+Authorization: Bearer $3}"
}

# One field of a flat JSON object on the standard input.
json_field() {
    grep -oE "\"$1\":(\"[^\"]*\"|[^,}]*)" | head -n 1 | sed -E 's/^"[^"]*"://; s/^"(.*)"$/\1/' ||
        true
}
