#!/bin/bash
# The two keytool commands with which Bitnami's chart converts PEM files.
lib=$(dirname "$(readlink -f "$0")")
exec "$lib/rookeeper" image keytool "$lib" -- "$@"
