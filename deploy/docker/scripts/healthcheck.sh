#!/bin/bash
# Checks the server in this container. Usage: healthcheck.sh [--loaded | --ready]
lib=$(dirname "$(readlink -f "$0")")
[[ $0 != */bitnami/* ]] || set -- "${@:---loaded}"
exec "$lib/rookeeper" image healthcheck "$lib" -- "$@"
