#!/bin/bash
# Bitnami's entrypoint.sh and run.sh: the entry point with Bitnami's defaults.
set -eu

[[ ${0##*/} != run.sh ]] || set -- zkServer.sh start-foreground "$@"
export ROOKEEPER_IMAGE_DEFAULTS=${ROOKEEPER_IMAGE_DEFAULTS:-bitnami}
exec "$(dirname "$(readlink -f "$0")")/entrypoint.sh" "$@"
