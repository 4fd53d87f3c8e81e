#!/bin/bash
# The entry point: writes the configuration that the variables describe, and executes its arguments.
trap 'exit 143' TERM
lib=$(dirname "$(readlink -f "$0")")
exec "$lib/rookeeper" image entrypoint "$lib" -- "$@"
