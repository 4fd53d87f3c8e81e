#!/bin/bash
# Writes a verified archive to /backup, and then deletes all but the newest KEEP:
#
#   backup.sh KEEP RETRY_SECONDS
set -euo pipefail
shopt -s nullglob
# shellcheck source-path=SCRIPTDIR
source "${0%/*}/common-older-image.sh"

readonly KEEP=$1 RETRY_SECONDS=$2
COUNT=$(replica_count)
ARCHIVE=$CHART_NAME-$(date -u +%Y%m%dT%H%M%SZ).tar
readonly UNFINISHED=/backup/.$CHART_NAME-unfinished

# The sync is a separate command, because the admin port and the client port can differ in TLS.
back_up_from() {
  local host=$1 source=(--url "http://$1:8080")
  if [[ -n $CHART_ADMIN_TLS ]]; then
    write_key_store "$CHART_ADMIN_TLS" || return
    source=(--url "https://$host:8080" --key-store "/tmp/$CHART_ADMIN_TLS.pem"
      --trust-store "/tls/$CHART_ADMIN_TLS/ca.crt")
  fi
  as_super_user 1 shell --stop-on-error --server "$host:$CHART_CLIENT_PORT" sync / >/dev/null &&
    as_super_user 1 backup --no-sync "${source[@]}" "$UNFINISHED/$ARCHIVE"
}

back_up_from_any() {
  local id
  for id in $(seq "$COUNT"); do
    back_up_from "$(host_of "$id")" && return
  done
  return 1
}

trap 'exit 143' TERM INT
trap 'rm -rf "$UNFINISHED"' EXIT
# A job that was killed may have left a partial download.
rm -rf "$UNFINISHED"
mkdir "$UNFINISHED"
# A network policy can take a while to admit a new pod.
until back_up_from_any; do
  ((SECONDS < RETRY_SECONDS)) || fail "no member gave a snapshot; the old archives remain"
  log "no member gave a snapshot; retrying"
  sleep 2
done
mv "$UNFINISHED/$ARCHIVE" /backup/
sync /backup
log "wrote $ARCHIVE"

# The names sort by time. Other releases may share the volume.
archives=("/backup/$CHART_NAME"-????????T??????Z.tar)
for ((index = 0; index < ${#archives[@]} - KEEP; index++)); do
  rm --verbose "${archives[index]}"
done
