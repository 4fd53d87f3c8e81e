#!/usr/bin/env bash
# The shell.

. "$(dirname "$(readlink -f "${BASH_SOURCE-$0}")")/zkEnv.sh"

# conf/java.env may set these without exporting them. They can carry -Djute.maxbuffer.
export CLIENT_JVMFLAGS JVMFLAGS

exec "$ROOKEEPER" shell "$@"
