#!/bin/bash
# Checks the server in this container. Usage: healthcheck.sh [--ready | --serving]
lib=$(dirname "$(readlink -f "$0")")
exec "$lib/rookeeper" image healthcheck "$lib" -- "$@"
