#!/usr/bin/env bash
# The shell.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE-$0}")")"
. "$ZOOBINDIR/zkEnv.sh"

# conf/java.env may set these without exporting them. They can carry -Djute.maxbuffer.
export CLIENT_JVMFLAGS JVMFLAGS

exec "$ROOKEEPER" shell "$@"
