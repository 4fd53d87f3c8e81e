#!/bin/bash
# Runs a client command as the super user. Example: /chart/admin.sh cluster list
exec /usr/local/lib/rookeeper/chart.sh admin "$@"
