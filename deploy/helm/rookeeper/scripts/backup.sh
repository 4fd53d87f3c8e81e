#!/bin/bash
# Writes an archive to /backup, and keeps the newest. Usage: backup.sh KEEP RETRY_SECONDS
program=/usr/local/lib/rookeeper/chart-tasks.sh
[[ -x $program ]] || exec "${0%/*}/backup-older-image.sh" "$@"
exec "$program" backup "$@"
