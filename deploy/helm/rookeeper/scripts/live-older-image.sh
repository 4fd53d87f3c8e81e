#!/bin/bash
# The startup and liveness probe. It passes without a quorum, and while start.sh waits for the other
# pods, because a restart helps in neither case.
[[ -e /tmp/preparing ]] || exec rookeeper 4lw --server 127.0.0.1:2181 ruok
