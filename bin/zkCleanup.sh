#!/usr/bin/env bash
# Removes old logs and snapshots, and keeps the newest COUNT snapshots (at least 3).
# Usage: zkCleanup.sh [--config DIR] [[DATA_LOG_DIR] DATA_DIR] -n COUNT

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE-$0}")")"
. "$ZOOBINDIR/zkEnv.sh"

data_dir="$(setting dataDir "$ZOOCFG")" || exit
log_dir="$(setting dataLogDir "$ZOOCFG")"

if [ "$1" = -n ]; then
    if [ -z "$data_dir" ]; then
        echo "Error: cannot read dataDir from $ZOOCFG; use zkCleanup.sh DATA_DIR -n COUNT" >&2
        exit 1
    fi
    set -- "${log_dir:-$data_dir}" "$data_dir" "$@"
elif [ "$2" = -n ] && { [ "$1" -ef "$data_dir" ] || [ "$1" -ef "$log_dir" ]; }; then
    # One of the configured directories stands for both. Any other directory is purged by itself,
    # because its snapshots say nothing about which of the configured logs are still needed.
    set -- "${log_dir:-$data_dir}" "$data_dir" "${@:2}"
fi

exec "$ROOKEEPER" purge "$@"
