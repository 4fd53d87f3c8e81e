#!/bin/bash
# Makes servers 1 to COUNT the voters. Usage: scale.sh before|after COUNT SECONDS
program=/usr/local/lib/rookeeper/chart-tasks.sh
[[ -x $program ]] || exec "${0%/*}/scale-older-image.sh" "$@"
exec "$program" scale "$@"
