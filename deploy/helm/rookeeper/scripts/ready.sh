#!/bin/bash
# The readiness probe. Usage: ready.sh DNS_CACHE_SECONDS
exec /usr/local/lib/rookeeper/chart.sh ready "$@"
