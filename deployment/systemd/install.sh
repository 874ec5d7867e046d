#!/bin/sh
# Installs or upgrades Parley on a Linux machine with systemd: sh install.sh
# Settings and data are preserved. Run it as root.
set -eu
case ${1:-} in
    "") ;;
    -h | --help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "$0" ;;
    *)
        echo "${0##*/}: there is no option $1; --help says more" >&2
        exit 1
        ;;
esac
cd "$(dirname "$0")"

[ "$(id -u)" = 0 ] || {
    echo "install.sh: run this as root" >&2
    exit 1
}
[ ! -e /usr/share/parley-server ] || {
    echo "install.sh: the package parley-server is installed; update that instead" >&2
    exit 1
}
# The wheel has this script in share/parley-server.
bin=bin
[ -d bin ] || bin=../../bin
# Try the new program before it replaces one that works. This directory may be mounted noexec.
trap 'rm -f /usr/local/bin/.parley-new' EXIT
install -D "$bin/parley" /usr/local/bin/.parley-new
# In a chroot without /proc, the program sees no arguments and fails, but still prints its usage.
output=$(/usr/local/bin/.parley-new --help 2>&1) || echo "$output" | grep -q 'usage: parley' || {
    echo "$output" >&2
    echo "install.sh: the programs do not run here. They need glibc 2.28 or later, any library named above," \
        "and the CPU in the archive's name (this one is $(uname -m))" >&2
    exit 1
}

PATH=$PATH:/usr/sbin:/sbin
# Only some features need these packages.
missing=""
[ -e /usr/share/zoneinfo/UTC ] || missing=" tzdata"
command -v update-ca-certificates >/dev/null || command -v update-ca-trust >/dev/null ||
    missing="$missing ca-certificates"
if [ -n "$missing" ] && command -v apt-get >/dev/null; then
    echo "Installing what is missing:$missing"
    apt-get update -q && DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends \
        ca-certificates tzdata && missing=""
fi
[ -z "$missing" ] || echo "For time zones in schedules and for verifying HTTPS servers, also install:$missing" >&2

[ "$(realpath "$bin")" = "$(realpath /usr/local/bin)" ] || install -t /usr/local/bin "$bin/parley-node" "$bin/parley"
install -D -m 644 -t /etc/systemd/system 'parley@.service'
# The operator may have a backup job of their own under these names.
own=$(grep -Ls '^# Shipped with Parley' /usr/local/bin/parley-backup \
    /etc/systemd/system/parley-backup.service /etc/systemd/system/parley-backup.timer || true)
if [ -z "$own" ]; then
    install -t /usr/local/bin parley-backup
    install -m 644 -t /etc/systemd/system parley-backup.service parley-backup.timer
else
    printf 'The backup timer was not installed, because it would replace your files:\n%s\n' "$own"
fi
install -D -m 644 parley.bash /usr/share/bash-completion/completions/parley
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
echo "Installed."
sh setup.sh
