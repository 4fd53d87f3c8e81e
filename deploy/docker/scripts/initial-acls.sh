#!/bin/bash
# Restricts the built-in znodes to ZOO_CLIENT_USER. Usage: initial-acls.sh ZOO.CFG
lib=$(dirname "$(readlink -f "$0")")
exec "$lib/rookeeper" image initial-acls "$lib" -- "$@"
