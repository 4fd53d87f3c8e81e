#!/bin/bash
# Chooses the server lines for this pod, writes zoo.cfg, and becomes the server.
umask 007
program=/usr/local/lib/rookeeper/chart.sh
[[ -z ${CHART_LOG_DIR-} ]] || exec "$program" start-with-log-volume "$@"
[[ -x $program ]] || exec "${0%/*}/start-older-image.sh" "$@"
exec "$program" start "$@"
