#!/usr/bin/env bash
# What is in a transaction log.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE-$0}")")"
. "$ZOOBINDIR/zkEnv.sh"

exec "$ROOKEEPER" txnlog "$@"
