#!/bin/bash
# Runs the ZooKeeper script of the same name with this container's configuration. A command of
# `docker exec` does not inherit what the entry point has selected.
# shellcheck source-path=SCRIPTDIR
set -euo pipefail
shopt -s extglob
trap 'exit 143' TERM

lib=$(dirname "$(readlink -f "$0")")
. "$lib/common.sh"

script=$root/opt/rookeeper/bin/${0##*/}
export ZOO_LOG_DIR=${ZOO_LOG_DIR:-$root/logs}
if find_server && [[ $server_operand == */zoo.cfg ]]; then
    export ZOOCFGDIR=${server_operand%/*}
fi
[[ -r ${ZOOCFGDIR-}/zoo.cfg ]] || exec "$script" "$@"
read_config "$ZOOCFGDIR/zoo.cfg"
export_client_login "$ZOOCFGDIR"

[[ "${0##*/} ${1-}" == 'zkServer.sh start'?(-foreground) ]] || exec "$script" "$@"
if [[ -e $(config_path dataDir)/$ACLS_PENDING ]]; then
    "$lib/initial-acls.sh" "$ZOOCFGDIR/zoo.cfg" &
fi
# As PID 1 the server adopts orphans. With SIGCHLD ignored, the kernel reaps them.
exec env --ignore-signal=CHLD "$script" "$@"
