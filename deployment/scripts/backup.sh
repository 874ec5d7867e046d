#!/usr/bin/env bash
# Usage: backup.sh [options]
#
# Writes one archive with a consistent snapshot of the running cluster and the settings of the stack. It contains the
# keys, so protect it like the servers. Restore it with restore.sh.
#
#   -o, --output DIR   where to put the archive (backups, in the directory of the stack)
#   -s, --stack NAME   the stack (chat-system)
#   -h, --help         show this help

# shellcheck source=deployment/scripts/lib.sh
source "$(dirname "$0")/lib.sh"

output=$deployment/backups
while (($#)); do
    case $1 in
        -o | --output) output=$(value "$@"); shift ;;
        -s | --stack) stack=$(value "$@"); shift ;;
        -h | --help) help ;;
        *) unknown "$1" ;;
    esac
    shift
done
need_stack

umask 077
mkdir -p "$output"
work=$(mktemp -d "$output/.unfinished.XXXXXX")
trap 'rm -rf "$work" "$work.tar.gz"' EXIT
image "${nodes[0]}" >"$work/image"
in_image sh -c 'parley backup /tmp/state --node "$0" >&2 && cat /tmp/state' "$(addresses)" >"$work/state" ||
    die "the cluster gave no backup; health-check.sh says whether it serves"
for file in .env.prod configs docker-compose.prod.yml; do
    [[ ! -e $deployment/$file ]] || cp -r "$deployment/$file" "$work"
done
archive=$output/$stack-$(date -u +%Y%m%d-%H%M%S).tar.gz
# Omit the directory itself, or tar would apply its mode to the directory that the archive is unpacked in.
(cd "$work" && find . -mindepth 1 -maxdepth 1 -print0 | tar -czf - --null -T -) >"$work.tar.gz"
mv "$work.tar.gz" "$archive"
say "$archive ($(du -h "$archive" | cut -f 1))"
