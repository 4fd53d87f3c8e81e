#!/bin/bash
# The readiness probe:
#
#   ready.sh CACHE_SECONDS
#
# A rolling restart stops the next member once this one is ready, and the others must then find this
# one by its name. So a new address counts only once DNS has shown it, and CACHE_SECONDS have passed
# for the caches that other pods use. After that, the probe does not depend on DNS.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
source "${0%/*}/common-older-image.sh"

readonly CACHE_SECONDS=$1 NOW_US=${EPOCHREALTIME//[!0-9]/}
# It holds the time from which no cache has an older address, and outlasts the container.
readonly EXPIRY=/tmp/dns-expiry-$POD_IPS

is_in_dns() {
  local address
  # The final dot bypasses the line that the kubelet writes to /etc/hosts.
  while read -r address _; do
    [[ ,$POD_IPS, != *",$address,"* ]] || return 0
  done < <(timeout 3 getent ahosts "$POD_NAME.$CHART_DOMAIN.")
  return 1
}

[[ ! -e /tmp/problem ]] || fail "$(</tmp/problem)"
if [[ ! -s $EXPIRY ]]; then
  if [[ $(replica_count) == 1 ]]; then
    # No other member looks for this one.
    echo 0 >"$EXPIRY"
  else
    is_in_dns || fail "DNS does not show the address $POD_IPS for $POD_NAME.$CHART_DOMAIN"
    echo $((NOW_US + CACHE_SECONDS * 1000000)) >"$EXPIRY"
  fi
fi
((NOW_US >= $(<"$EXPIRY"))) || fail "waiting $CACHE_SECONDS s for DNS caches to expire"
exec rookeeper 4lw --server 127.0.0.1:2181 srvr
