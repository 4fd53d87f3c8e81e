#!/usr/bin/env bash
# How much is below each znode of a snapshot.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE-$0}")")"
. "$ZOOBINDIR/zkEnv.sh"

exec "$ROOKEEPER" snapshot-sum "$@"
