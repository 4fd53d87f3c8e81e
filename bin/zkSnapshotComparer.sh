#!/usr/bin/env bash
# Where two snapshots differ.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE-$0}")")"
. "$ZOOBINDIR/zkEnv.sh"

exec "$ROOKEEPER" snapshot-diff "$@"
