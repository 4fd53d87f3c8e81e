#!/bin/bash
# The programs of the Helm chart's pods.
trap 'exit 143' TERM
lib=$(dirname "$(readlink -f "$0")")
exec "$lib/rookeeper" image chart "$lib" -- "$@"
