# shellcheck shell=bash
# For scripts that try the commands of docs/Deployment.md on a clean Debian. Source it after lib.sh; they
# have a directory `work`.
# shellcheck disable=SC2154

cache=$root/.build-docker

# make_root NAME PACKAGE...: a small Debian as $cache/NAME.tar, made once.
make_root() {
    local directory=$cache/$1
    [[ -s $directory.tar ]] && return
    say "Making a small Debian, once: $1"
    rm -rf "$directory"
    mkdir -p "$cache"
    {
        debootstrap --variant=minbase bookworm "$directory" &&
            chroot "$directory" apt-get install -y --no-install-recommends "${@:2}"
    } >"$cache/log" 2>&1 || die "debootstrap failed: $(tail -n 3 "$cache/log")"
    rm -rf "$directory"/var/cache/apt/*
    # Nothing can be fetched from within a container here.
    [[ $1 != base ]] || rm -rf "$directory/var/lib/apt/lists"/* "$directory/etc/apt/sources.list"
    tar -cf "$directory.new" -C "$directory" .
    mv "$directory.new" "$directory.tar"
    rm -rf "$directory"
}

# Waits until a command succeeds.
until_true() {
    local what=$1 end=$((SECONDS + 120))
    until "${@:2}" >"$work/last" 2>&1; do
        ((SECONDS < end)) || die "not after two minutes: $what. $(tail -n 5 "$work/last")"
        sleep 0.3
    done
    say "  $what"
}

# expect 0 TEXT COMMAND: the command must end with 0 (or 1), and print the text.
expect() {
    local code=0
    "${@:3}" >"$work/last" 2>&1 || code=1
    if [[ $code != "$1" ]] || ! grep -qE -- "$2" "$work/last"; then
        tail -n 30 "$work/last" >&2
        die "expected status $1 and '$2' from: ${*:3}"
    fi
    say "  $(grep -E -m 1 -- "$2" "$work/last")"
}

# The commands that follow <!-- test: NAME --> on the page.
commands() {
    awk -v mark="<!-- test: $1 -->" '
        $0 == mark { wanted = 1 }
        /^```/ && inside { exit }
        inside
        /^```/ { inside = wanted }' docs/Deployment.md
}
