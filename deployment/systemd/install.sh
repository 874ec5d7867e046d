#!/bin/sh
# Installs or upgrades Parley on a Debian machine: sh install.sh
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
# The unit reloads with /bin/kill (procps), and setup.sh runs useradd (passwd).
if ldd bin/parley-node bin/parley | grep -q 'not found' || [ ! -x /bin/kill ] || [ ! -x /usr/sbin/useradd ] ||
    [ ! -e /etc/ssl/certs/ca-certificates.crt ]; then
    echo "Installing the packages that are missing"
    apt-get update -q
    DEBIAN_FRONTEND=noninteractive apt-get install -y -q --no-install-recommends ca-certificates libcurl4 \
        libexpat1 libhiredis0.14 libncursesw6 libsimdjson14 libssl3 libstdc++6 libuv1 passwd procps tzdata zlib1g
fi
install -t /usr/local/bin bin/parley-node bin/parley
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
