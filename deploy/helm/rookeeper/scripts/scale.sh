#!/bin/bash
# Makes servers 1 to COUNT the voters. Usage: scale.sh before|after COUNT SECONDS
exec /usr/local/lib/rookeeper/chart.sh scale "$@"
