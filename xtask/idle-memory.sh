#!/bin/bash
# Prints the private memory of an idle server that has answered one client, and fails if it
# exceeds the limit. Needs user namespaces.
set -euo pipefail

readonly BYTES_MAX=8000000

if [ $# -ne 1 ]; then
    echo "usage: $0 BINARY" >&2
    exit 2
fi
if [ -z "${ROOKEEPER_ISOLATED-}" ]; then
    # The server gets its own ports, and ends with this script.
    ROOKEEPER_ISOLATED=1 exec unshare --map-root-user --net --pid --kill-child --mount-proc "$0" "$@"
fi
binary=$(realpath "$1")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"
PATH=$PATH:/usr/sbin:/sbin
ip link set lo up

"$binary" server 2> log &
timeout 60 "$binary" shell -waitforconnection -server 127.0.0.1:2181 create /a 1 > /dev/null
# Lets the server's periodic tasks run.
sleep 3
bytes=$(($(awk '/^RssAnon/ { print $2 }' "/proc/$!/status") * 1024))
echo "an idle server uses $bytes bytes; the limit is $BYTES_MAX"
[ "$bytes" -le "$BYTES_MAX" ]
