#!/bin/bash
# Chooses the server lines for this pod, writes zoo.cfg, and becomes the server.
umask 007
exec /usr/local/lib/rookeeper/chart.sh start "$@"
