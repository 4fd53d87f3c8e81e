#!/bin/bash
# Writes an archive to /backup, and keeps the newest. Usage: backup.sh KEEP RETRY_SECONDS
exec /usr/local/lib/rookeeper/chart.sh backup "$@"
