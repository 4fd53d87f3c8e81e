#!/bin/bash
# The entry point: writes the configuration that the variables describe, and executes its arguments.
# shellcheck source-path=SCRIPTDIR
set -euo pipefail
shopt -s extglob
# PID 1 gets no signal that it does not handle.
trap 'exit 143' TERM
trap 'exit 130' INT

lib=$(dirname "$(readlink -f "$0")")
. "$lib/common.sh"
. "$lib/variables.sh"
. "$lib/directories.sh"
. "$lib/settings.sh"
. "$lib/security.sh"
. "$lib/mounted-jaas.sh"
. "$lib/provisional.sh"

# Gives the volumes to the user that the replaced image has, and starts again as that user.
drop_root() {
    local uid=1000 gid=1000
    [[ $defaults == official && $data_dir != "$BITNAMI_VOLUME"* ]] || uid=1001 gid=0
    # Root's own group is not passed on; those of --group-add are.
    local groups
    groups=$(id -G | tr ' ' '\n' | sed "s/^0$/$gid/" | sort -u | paste -s -d ,)
    local become=(setpriv --reuid="$uid" --regid="$gid" --groups="$groups")
    "${become[@]}" true 2> /dev/null ||
        fail "cannot change from root to uid $uid; start the container with --user $uid:$gid"
    hand_over "$uid" "$gid" "$data_dir" "$log_dir" "${given[ZOO_LOG_DIR]-$root/logs}"
    hand_over_config "$uid" "$gid"
    HOME=/ exec "${become[@]}" "$0" "$@"
}

# Sets `id`. An existing myid wins, unless it is provisional.
select_id() {
    local file=$data_dir/myid
    take ZOO_MY_ID,ZOO_SERVER_ID || true
    id=${value:-1}
    if [[ -n $value ]] && is_provisional "$file" "$data_dir"; then
        discard "$file"
    fi
    if [[ -s $file ]]; then
        id=$(tr -cd 0-9 < "$file")
        [[ ${value:-$id} == "$id" ]] || warn "$origin=$value has no effect: $file has $id"
    fi
}

configure() {
    local generated=$conf_dir id
    check_anonymous_login
    require_writable "$data_dir"
    require_writable "$log_dir"
    if [[ $data_dir != "$BITNAMI_VOLUME"* && $log_dir != "$BITNAMI_VOLUME"* ]] && has_bitnami_volume; then
        warn "the volume at $BITNAMI_VOLUME is not used: the data is in $data_dir"
    fi
    mkdir -p "$conf_dir" 2> /dev/null || true
    # Members that a reconfiguration has stored with the data must not be forgotten.
    if [[ ! -w $conf_dir ]] || grep -qs ^dynamicConfigFile= "$data_dir/$FALLBACK_CONF/zoo.cfg"; then
        generated=$data_dir/$FALLBACK_CONF
    fi
    select_id
    put dataDir "$data_dir"
    [[ $log_dir == "$data_dir" ]] || put dataLogDir "$log_dir"
    translate_basics
    translate_http
    translate_authentication
    translate_tls "$generated"
    translate_servers "$id"
    translate_overrides
    default_client_port
    if [[ -e $conf_dir/zoo.cfg ]]; then
        check_protection "$conf_dir/zoo.cfg"
        # The file's directories were selected, whatever the variables say.
        take ZOO_DATA_DIR && put dataDir "$value" "$origin"
        take ZOO_DATA_LOG_DIR && put dataLogDir "$value" "$origin"
        report_overridden "$conf_dir/zoo.cfg"
    fi
    # zoo.cfg and myid are written last, so a corrected variable takes effect at the next start.
    write_credentials "$generated"
    plan_initial_acls "$data_dir" "$id"
    if [[ ! -e $conf_dir/zoo.cfg ]]; then
        conf_dir=$generated
        write_config "$conf_dir/zoo.cfg"
        $starts_server || mark_provisional "$conf_dir/zoo.cfg"
    fi
    if [[ ! -s $data_dir/myid ]]; then
        echo "$id" > "$data_dir/myid"
        $starts_server || mark_provisional "$data_dir/myid"
    fi
    if $starts_server; then
        rm -f "$conf_dir/zoo.cfg.provisional" "$data_dir/myid.provisional" 2> /dev/null || true
    fi
}

export_environment() {
    local properties='' earlier="'-Djava.security.auth.login.config=*([!'])/zoo_jaas.conf'"
    # The JAAS file of an earlier pass through the entry point may be elsewhere.
    [[ -z $jaas_file || -z ${JAVA_TOOL_OPTIONS-} ]] || JAVA_TOOL_OPTIONS=${JAVA_TOOL_OPTIONS//$earlier/}
    # The name of a pod may resolve long after its start.
    [[ $defaults == official ]] || properties+=' -Dzookeeper.electionPortBindRetry=0'
    [[ -z $jaas_file ]] || properties+=" '-Djava.security.auth.login.config=$jaas_file'"
    # A java.env may replace JVMFLAGS, and leaves this variable alone.
    [[ -z $properties ]] || export JAVA_TOOL_OPTIONS="${properties# }${JAVA_TOOL_OPTIONS:+ $JAVA_TOOL_OPTIONS}"
    take JVMFLAGS && export JVMFLAGS=$value
    if take ZOO_LOG_LEVEL; then
        value=${value/all/trace}
        value=${value/fatal/error}
        export RUST_LOG=${RUST_LOG:-$value}
        [[ $RUST_LOG == "$value" ]] || warn "ZOO_LOG_LEVEL has no effect: RUST_LOG is set"
    fi
    export ZOOCFGDIR=$conf_dir ZOO_LOG_DIR=${given[ZOO_LOG_DIR]-$root/logs}
}

(($# > 0)) || set -- zkServer.sh start-foreground
case "${1##*/} ${2-}" in
    'rookeeper server' | 'rookeeper doctor') ;;
    # Tools need no configuration, and Bitnami's scripts come back here.
    'rookeeper '* | 'zkCli.sh '*) exec "$@" ;;
    *) [[ ! $1 -ef $lib/bitnami.sh ]] || exec "$@" ;;
esac
starts_server=false
[[ "${1##*/} ${2-}" != @(zkServer.sh ?(re)start*|rookeeper server) ]] || starts_server=true

read_variables
select_defaults "$(has_bitnami_volume && echo yes)"
# As in Bitnami's image, a wrapper script runs first, because it may set the variables.
if [[ $defaults == bitnami && ${1##*/} != @(zkServer.sh|rookeeper) && $* != */run.sh* ]]; then
    exec "$@"
fi
discard_provisional_config
select_conf_dir
if [[ -e $conf_dir/zoo.cfg ]]; then
    [[ -f $conf_dir/zoo.cfg && -r $conf_dir/zoo.cfg ]] ||
        fail "$conf_dir/zoo.cfg is not a file that uid $EUID can read"
    read_config "$conf_dir/zoo.cfg"
fi
select_data_dirs
if ((EUID == 0)) && [[ ${1##*/} == @(zkServer.sh|rookeeper) ]]; then
    drop_root "$@"
fi
configure
export_environment
report_unused
note "using $conf_dir/zoo.cfg with the $defaults defaults; data in $data_dir, log in $log_dir"
if $starts_server && [[ -e $data_dir/$ACLS_PENDING ]]; then
    "$lib/initial-acls.sh" "$conf_dir/zoo.cfg" &
fi
exec "$@"
