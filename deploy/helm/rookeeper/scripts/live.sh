#!/bin/bash
# The startup and liveness probe.
exec /usr/local/lib/rookeeper/chart.sh live "$@"
