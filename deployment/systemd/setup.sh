#!/bin/sh
# Creates the user, directories and settings of a server if they are missing. Both the archive's install.sh and the
# Debian package run this. The settings contain the key, so they cannot be shipped in the package.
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

# After `su` without a dash, the PATH lacks these.
PATH=$PATH:/usr/sbin:/sbin
if ! id parley >/dev/null 2>&1; then
    if command -v useradd >/dev/null; then
        useradd --system --user-group --no-create-home --home-dir /var/lib/parley \
            --shell /usr/sbin/nologin parley
    else
        systemd-sysusers --inline 'u parley - - /var/lib/parley'
    fi
fi
# Keep it traversable, even if something else, such as a restore, writes there first.
install -d -m 755 /var/lib/parley
if [ -e /etc/parley/parley.env ]; then
    echo "A node that runs goes on with the old program. One machine after the other: systemctl restart parley@node1"
    exit
fi
install -d -m 755 /etc/parley
# Only root may read the key. `echo` is a shell builtin, so the key does not appear in the process list either.
umask 077
key=$(od -An -v -N 32 -t x1 /dev/urandom | tr -d ' \n')
{ cat parley.env && echo "CLUSTER_KEY=$key"; } >/etc/parley/parley.env.new
mv /etc/parley/parley.env.new /etc/parley/parley.env
cat <<'END'
Made a key for this machine: /etc/parley/parley.env. Next, for a cluster:
  parley cluster init HOST HOST HOST     # once, on your own computer
  parley cluster install node1.bundle    # on each server, with its own bundle
Or for a single node:
  systemctl enable --now parley@node1
END
