# shellcheck shell=bash
# Functions that the *-older-image.sh scripts share. Those run only in an image that lacks the
# program for their task, and get no new features. The pod templates set the CHART_* variables.
# The pod with ordinal N runs server N + 1.

# The image's part of the chart. That of 0.1.0 lacks it, and its pods get these scripts too.
# shellcheck disable=SC2034
readonly IMAGE_PROGRAM=/usr/local/lib/rookeeper/chart.sh

log() {
  printf '%s %s: %s\n' "$(date -u +%FT%TZ)" "${0##*/}" "$*" >&2
}

fail() {
  log "$@"
  exit 1
}

# The installed replicaCount. It is a file, because a change of a variable would restart the pods.
replica_count() {
  cat /chart/replicaCount
}

host_of() {
  echo "$CHART_NAME-$(($1 - 1)).$CHART_DOMAIN"
}

# The line has no client port, so that a change of the TLS settings needs no reconfiguration.
line_of() {
  echo "server.$1=$(host_of "$1"):2888:3888:participant"
}

# True if the server lines $1 have one for server $2.
lists() {
  [[ $'\n'$1 == *$'\n'"server.$2="* ]]
}

# Joins the key and the certificate of the Secret in /tls/$1, if there is one, in /tmp/$1.pem.
write_key_store() {
  local key temporary
  [[ -e /tls/$1/tls.key ]] || return 0
  # The kubelet replaces a Secret by changing one link, so both files are read from its target.
  key=$(realpath "/tls/$1/tls.key") &&
    temporary=$(mktemp "/tmp/$1.XXXXXX") &&
    cat "$key" <(echo) "${key%/*}/tls.crt" >"$temporary" &&
    mv "$temporary" "/tmp/$1.pem"
}

# Runs a client command as the super user, on servers 1 to $1.
as_super_user() (
  local id servers=
  for id in $(seq "$1"); do
    servers+=,$(host_of "$id"):$CHART_CLIENT_PORT
  done
  export ROOKEEPER_SERVER=${servers#,}
  ROOKEEPER_AUTH=digest:super:$(</auth/password) || exit
  export ROOKEEPER_AUTH
  if [[ $CHART_CLIENT_PORT == 2281 ]]; then
    write_key_store client || exit
    export ROOKEEPER_KEY_STORE=/tmp/client.pem ROOKEEPER_TRUST_STORE=/tls/client/ca.crt
  fi
  exec rookeeper "${@:2}"
)

# Prints the committed server lines and `version=HEX`, as one of servers 1 to $1 has them after a
# sync. Fails without a quorum.
read_members() {
  local reply line members=
  # Unlike the shell, `stat` fails at once if no server accepts it.
  if ! reply=$(as_super_user "$1" stat /zookeeper/config 2>&1) ||
    ! reply=$(as_super_user "$1" shell --stop-on-error <<<$'sync /\nconfig' 2>&1); then
    log "cannot read the members: $reply"
    return 1
  fi
  while read -r line; do
    [[ $line != server.* && $line != version=* ]] || members+=$line$'\n'
  done <<<"$reply"
  # An outdated DNS record can lead to a pod of another release.
  [[ $members == *".$CHART_DOMAIN:"* ]] || {
    log "the server that answered belongs to another ensemble"
    return 1
  }
  printf %s "$members"
}
