#!/bin/bash
# Runs a client command as the super user. Example: /chart/admin.sh cluster list
program=/usr/local/lib/rookeeper/chart-tasks.sh
[[ -x $program ]] || exec "${0%/*}/admin-older-image.sh" "$@"
exec "$program" admin "$@"
