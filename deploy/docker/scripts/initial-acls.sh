#!/bin/bash
# Restricts the built-in znodes to ZOO_CLIENT_USER once the server serves, as Bitnami's image does.
# Usage: initial-acls.sh ZOO.CFG
#
# The writes go through the ensemble, because members that start from different trees cannot join.
# This runs beside the server for as long as there is no quorum.
# shellcheck source-path=SCRIPTDIR
set -euo pipefail
shopt -s extglob

lib=$(dirname "$(readlink -f "$0")")
. "$lib/common.sh"

read_config "$1"
record=$(config_path dataDir)/$ACLS_PENDING
# The entry point and zkServer.sh both start this script, because either can run without the other.
{ exec 3< "$record"; } 2> /dev/null && flock --nonblock 3 && [[ -e $record ]] || exit 0
read -r user <&3
export_client_login "${1%/*}"

until "$lib/healthcheck.sh" --serving > /dev/null 2>&1; do
    sleep 0.2
done
find_client_address
[[ -n $client_address ]] || fail "cannot set the initial ACLs: $1 has no plaintext client port"

# set_acl PATH: version 0 keeps an ACL that was changed before this member lost its disk.
set_acl() {
    output=$(env -u ROOKEEPER_KEY_STORE -u ROOKEEPER_TRUST_STORE -u JVMFLAGS \
        -u JAVA_TOOL_OPTIONS -u JDK_JAVA_OPTIONS -u _JAVA_OPTIONS \
        rookeeper shell --server "$client_address" setAcl -v 0 "$1" "sasl:$user:crdwa" 2>&1) ||
        [[ $output == *'version No is not valid'* || $output == *'Insufficient permission'* ]]
}

for path in / /zookeeper /zookeeper/quota; do
    until set_acl "$path"; do
        warn "cannot set the ACL of $path; trying again in 5 seconds: $output"
        sleep 5
    done
done
rm "$record"
note "the initial ACLs are set"
