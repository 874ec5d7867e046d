# shellcheck shell=bash
# For scripts that run the commands of the guides on a clean Debian. Source it after lib.sh, and
# set `work` to a temporary directory.
# shellcheck disable=SC2154

# Debian 11, 12 and 13.
suites=(bullseye bookworm trixie)

# make_root NAME PACKAGE...: creates a minimal Debian as $cache/NAME.tar, unless it exists.
# The release is Debian 12, or that in `suite`.
make_root() {
    local directory=$cache/$1
    [[ -s $directory.tar ]] && return
    say "Creating a minimal Debian (only the first time): $1"
    rm -rf "$directory"
    mkdir -p "$cache"
    quietly debootstrap --variant=minbase "${suite:-bookworm}" "$directory"
    quietly chroot "$directory" apt-get install -y --no-install-recommends "${@:2}"
    rm -rf "$directory"/var/cache/apt/*
    # The containers of the test have no network access.
    [[ $1 != base ]] || rm -rf "$directory/var/lib/apt/lists"/* "$directory/etc/apt/sources.list"
    tar -cf "$directory.new" -C "$directory" .
    mv "$directory.new" "$directory.tar"
    rm -rf "$directory"
}

# unpack_debian SUITE DIRECTORY: a clean Debian with systemd.
unpack_debian() {
    [[ " ${suites[*]} " == *" $1 "* ]] || die "$1 is neither a part of this test nor one of: ${suites[*]}"
    suite=$1 make_root "$1" systemd systemd-sysv dbus
    mkdir "$2"
    tar -xf "$cache/$1.tar" -C "$2"
}

# Waits until a command succeeds.
until_true() {
    local what=$1 end=$((SECONDS + 120))
    until "${@:2}" >"$work/last" 2>&1; do
        ((SECONDS < end)) || die "timed out after two minutes: $what. $(tail -n 5 "$work/last")"
        sleep 0.3
    done
    say "  $what"
}

# expect 0 TEXT COMMAND: the command must succeed (or with 1, fail) and print the text.
expect() {
    local code=0
    "${@:3}" >"$work/last" 2>&1 || code=1
    if [[ $code != "$1" ]] || ! grep -qE -- "$2" "$work/last"; then
        tail -n 30 "$work/last" >&2
        die "expected status $1 and '$2' from: ${*:3}"
    fi
    say "  $(grep -E -m 1 -- "$2" "$work/last")"
}

# The commands that follow <!-- test: NAME --> in docs/operating/Deployment.md, or on the page given next.
commands() {
    awk -v marker="<!-- test: $1 -->" '
        $0 == marker { wanted = 1 }
        /^```/ && inside { exit }
        inside
        /^```/ { inside = wanted }' "${2:-docs/operating/Deployment.md}" | grep '' ||
        say "echo 'no commands have the marker $1' >&2; false"
}
