#!/bin/bash
# Checks the server in this container with `srvr`, which no whitelist disables.
#
#   healthcheck.sh            it responds, even without a quorum; if it serves, its initial ACLs are set
#   healthcheck.sh --ready    it also serves clients
#   healthcheck.sh --serving  it serves clients, whatever its ACLs are
# shellcheck source-path=SCRIPTDIR
set -euo pipefail
shopt -s extglob

. "$(dirname "$(readlink -f "$0")")/common.sh"

# Docker reserves the exit code 2.
unhealthy() {
    echo "unhealthy: $*"
    exit 1
}

mode=${1-}
[[ $# -le 1 && $mode == ?(--ready|--serving) ]] || unhealthy "usage: $0 [--ready | --serving]"
limit=${ZOO_HC_TIMEOUT:-5}
[[ -z ${ZOO_HC_TIMEOUT_FILE-} ]] || limit=$(< "$ZOO_HC_TIMEOUT_FILE")

find_server || unhealthy "no server is running"
if [[ -f $server_operand ]]; then
    read_config "$server_operand"
    find_client_address
else
    client_address=127.0.0.1:${server_operand:-2181}
fi

if [[ -n $client_address ]]; then
    host=${client_address%:*}
    reply=$(timeout "$limit" nc "${host//[][]/}" "${client_address##*:}" <<< srvr) || true
else
    client_address=${config[secureClientPortAddress]:-localhost}:${config[secureClientPort]-}
    if [[ -z $mode ]]; then
        # The server sends its certificate before it asks for one, so this needs no identity.
        reply=$(timeout "$limit" openssl s_client -connect "$client_address" 2>&1 < /dev/null) || true
        [[ $reply == *'BEGIN CERTIFICATE'* ]] || unhealthy "no TLS handshake with $client_address"
        exit 0
    fi
    reply=$(rookeeper 4lw srvr --tls --server "$client_address" --timeout "$limit") || true
fi

case $reply in
    *$'\nMode: '*)
        [[ $mode == --serving || ! -e $(config_path dataDir)/$ACLS_PENDING ]] ||
            unhealthy "the initial ACLs are not set yet"
        grep '^Mode: ' <<< "$reply"
        ;;
    *'not currently serving'*)
        [[ -z $mode ]] || unhealthy "the server has no quorum, or is loading or syncing"
        echo "running, but not serving"
        ;;
    *) unhealthy "no reply from $client_address within $limit seconds" ;;
esac
