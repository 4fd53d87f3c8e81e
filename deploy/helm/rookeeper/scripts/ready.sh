#!/bin/bash
# The readiness probe. Usage: ready.sh DNS_CACHE_SECONDS
program=/usr/local/lib/rookeeper/chart-tasks.sh
[[ -x $program ]] || exec "${0%/*}/ready-older-image.sh" "$@"
exec "$program" ready "$@"
