#!/bin/bash
# Makes servers 1 to COUNT the voters. Helm runs it before and after each upgrade and rollback, and
# after an installation, whose volumes may be from a release with other voters:
#
#   scale.sh before COUNT SECONDS    removes the other members, while their pods still run
#   scale.sh after COUNT SECONDS     adds the new ones too, once their pods have caught up
#
# `rookeeper cluster` refuses a change that would lose the quorum. Each step can be repeated.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
source "${0%/*}/common-older-image.sh"

readonly PHASE=$1 COUNT=$2 TIMEOUT=$3
# Before an upgrade, this is still the old count.
INSTALLED=$(replica_count)
readonly PODS=$((INSTALLED > COUNT ? INSTALLED : COUNT))

# Tries each change that is missing. Succeeds if there was none.
reconcile() {
  local members line id is_done=true
  [[ $PHASE == before || ! -x $IMAGE_PROGRAM ]] || "$IMAGE_PROGRAM" check || return
  members=$(read_members "$PODS") || return
  for line in $members; do
    if [[ $line =~ ^server\.([0-9]+)= ]] && id=${BASH_REMATCH[1]} && ((id > COUNT)); then
      is_done=false
      # A refusal can end once another member is removed, so the loop continues.
      as_super_user "$PODS" cluster remove --wait 20 "$id" || true
    fi
  done
  if [[ $PHASE == after ]]; then
    for id in $(seq "$COUNT"); do
      lists "$members" "$id" && continue
      is_done=false
      as_super_user "$PODS" cluster add --wait 20 "$(line_of "$id")" || break
    done
  fi
  $is_done
}

trap 'exit 143' TERM INT
# An upgrade that repairs an ensemble must not need a quorum.
if [[ $PHASE == before ]] && ((COUNT >= INSTALLED)); then
  log "no member has to leave"
  exit
fi
until reconcile; do
  ((SECONDS < TIMEOUT)) || fail "the members are not servers 1 to $COUNT after $TIMEOUT s"
  sleep 1
done
log "the members are servers 1 to $COUNT"
