#!/bin/bash
# Runs the script of ZooKeeper or Confluent whose name links here, with this container's settings.
trap 'exit 143' TERM
lib=$(dirname "$(readlink -f "$0")")
exec "$lib/rookeeper" image wrap "$lib" -- "${0##*/}" "$@"
