#!/bin/bash
# The startup and liveness probe.
program=/usr/local/lib/rookeeper/chart-tasks.sh
[[ -x $program ]] || exec "${0%/*}/live-older-image.sh" "$@"
exec "$program" live "$@"
