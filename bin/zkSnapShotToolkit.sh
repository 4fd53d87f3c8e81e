#!/usr/bin/env bash
# What is in a snapshot.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE-$0}")")"
. "$ZOOBINDIR/zkEnv.sh"

exec "$ROOKEEPER" snapshot "$@"
