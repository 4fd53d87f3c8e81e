#!/bin/bash
# start.sh for an image without $IMAGE_PROGRAM: that of a pinned image.tag, or of a container that
# restarts during an upgrade. It detects neither a second ensemble nor a cloned volume.
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
source "${0%/*}/common-older-image.sh"
umask 007

readonly DIR=/data/member
readonly ID=$((${POD_NAME##*-} + 1))
readonly BEACON_PORT=2182
COUNT=$(replica_count)
# The membership part of zoo.cfg: server lines, or the name of a dynamic file.
membership=

# True once a leader has synchronized this volume.
has_history() {
  [[ -e $DIR/version-2/currentEpoch && $(<"$DIR/version-2/currentEpoch") != 0 ]]
}

# Prints the file of the last configuration that the server has activated, if there is one.
dynamic_file() {
  local line
  [[ -e $DIR/zoo.cfg ]] || return 0
  while read -r line; do
    [[ $line != dynamicConfigFile=* ]] || echo "${line#*=}"
  done <"$DIR/zoo.cfg"
}

write_durably() {
  cat >"$1.new"
  sync "$1.new"
  mv "$1.new" "$1"
  sync "${1%/*}" /data
}

# The beacon is an empty standalone server that refuses all requests. Its dataDir tells the other
# pods which pod has no history, and how many founders that pod expects.
beacon_dir() {
  echo "/tmp/beacon/$(host_of "$1")/$COUNT"
}

# Runs the beacon until this volume has history, or this function gets SIGTERM.
run_beacon() {
  local beacon
  printf '%s\n' "dataDir=$(beacon_dir "$ID")" "clientPort=$BEACON_PORT" preAllocSize=0 \
    4lw.commands.whitelist=conf enforce.auth.enabled=true enforce.auth.schemes=x509 \
    authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider >/tmp/beacon.cfg
  JVMFLAGS='' SERVER_JVMFLAGS='' RUST_LOG=error rookeeper server /tmp/beacon.cfg &
  beacon=$!
  # shellcheck disable=SC2064 # The variable is out of scope when the trap runs.
  trap "kill $beacon; wait; rm -rf /tmp/beacon" EXIT
  until has_history; do
    sleep 0.1
  done
}

is_every_pod_empty() {
  local id reply
  for id in $(seq "$COUNT"); do
    reply=$(rookeeper 4lw --timeout 2 --server "$(host_of "$id"):$BEACON_PORT" conf 2>&1) || true
    if [[ $reply != *"dataDir=$(beacon_dir "$id")/"* ]]; then
      log "founding no ensemble, because $(host_of "$id") has data or does not answer"
      return 1
    fi
  done
}

# Turns /data/new into the data directory of a founder, in one step.
found_ensemble() {
  local id
  for id in $(seq "$COUNT"); do
    line_of "$id"
  done | write_durably /data/new/founders
  rm -rf "$DIR"
  mv /data/new "$DIR"
  sync /data
  membership=$(<"$DIR/founders")
}

restore() {
  local source=/restore/$CHART_RESTORE_PATH
  if [[ -e $DIR/restored && $(<"$DIR/restored") == "$source" ]]; then
    log "$source is already restored"
    return
  fi
  ! has_history || fail "cannot restore, because the volume has data; delete it or unset restore.path"
  ((ID == 1 && COUNT == 1)) || fail "a restore needs replicaCount=1"
  log "restoring $source"
  if [[ -d $source ]]; then
    rookeeper backup --full-speed --data-dir "$source" - |
      rookeeper restore --data-dir /data/new "$@" -
  else
    rookeeper restore --data-dir /data/new "$@" "$source"
  fi
  write_durably /data/new/restored <<<"$source"
  found_ensemble
}

# Takes the server lines from $1, the committed configuration of the running ensemble.
join_ensemble() {
  local lines=${1%$'\n'version=*} file=$DIR/zoo.cfg.dynamic.${1##*version=}
  # No quorum depends on this data, and it may be from before a restore.
  if has_history && ! { lists "$lines" "$ID" && [[ -e $DIR/zoo.cfg ]]; }; then
    log "moving the data of a former member to /data/stale"
    rm -rf /data/stale
    mv "$DIR" /data/stale
  fi
  mkdir -p "$DIR"
  if lists "$lines" "$ID"; then
    log "server $ID is a member; it votes once it has the leader's data"
    write_durably "$file" <<<"$lines"
    membership=dynamicConfigFile=$file
  else
    log "server $ID is not a member; it follows without a vote until it is added"
    membership=$lines$'\n'$(line_of "$ID")
  fi
}

# Waits until there is an ensemble to join, or one can be founded.
discover() {
  local members beacon=
  if ! has_history; then
    run_beacon &
    beacon=$!
  fi
  while true; do
    if [[ -n $beacon ]] && ((ID <= COUNT)) && is_every_pod_empty; then
      log "no pod has data; founding an ensemble of $COUNT"
      mkdir /data/new
      write_durably /data/new/initialize </dev/null
      # The beacon stays, because the other founders may not have seen it yet.
      found_ensemble
      return
    elif members=$(read_members "$COUNT"); then
      stop "$beacon"
      join_ensemble "$members"
      return
    elif has_history && [[ -e $DIR/zoo.cfg ]] && ((ID > 1)); then
      # The quorum may need this server, if it stopped while it was being added. These lines have no
      # quorum without server 1, and yield to any member's configuration.
      log "server $ID knows of no membership; waiting for the members to contact it"
      membership=$(line_of 1)$'\n'$(line_of "$ID")
      return
    elif [[ $(replica_count) != "$COUNT" ]]; then
      stop "$beacon"
      exec "$0"
    fi
    sleep 1
  done
}

stop() {
  [[ -n $1 ]] || return 0
  kill "$1"
  wait "$1" || true
}

write_config() {
  local password hash digest
  password=$(</auth/password)
  [[ -n $password ]] || fail "the super user's password is empty"
  hash=$(printf 'super:%s' "$password" | sha1sum)
  hash=${hash%% *}
  digest=$(basenc --base16 --decode <<<"${hash^^}" | base64)
  write_durably "$DIR/myid" <<<"$ID"
  printf '%s\n' "$CHART_CONFIG" "dataDir=$DIR" \
    "DigestAuthenticationProvider.superDigest=super:$digest" "$membership" |
    write_durably "$DIR/zoo.cfg"
}

# The server reloads a key store when its content changes.
renew_key_stores() {
  while sleep 5; do
    { write_key_store client && write_key_store quorum; } || log "cannot renew a key store"
  done
}

# Process 1 ignores a signal that has no handler.
trap 'exit 143' TERM INT
touch /tmp/preparing
rm -rf /data/new /tmp/beacon
[[ -z ${CHART_RESTORE_PATH-} ]] || restore "$@"

dynamic=$(dynamic_file)
if [[ -n $dynamic ]] && lines=$(<"$dynamic") && lists "$lines" "$ID"; then
  membership=dynamicConfigFile=$dynamic
elif [[ -z $dynamic && -e $DIR/founders ]]; then
  membership=$(<"$DIR/founders")
  has_history || run_beacon &
else
  rm -f "$DIR/founders"
  discover
fi

write_config
if [[ -d /tls ]]; then
  write_key_store client
  write_key_store quorum
  renew_key_stores &
fi
rm /tmp/preparing
exec rookeeper server "$DIR/zoo.cfg"
