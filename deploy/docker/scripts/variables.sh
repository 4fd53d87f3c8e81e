# shellcheck shell=bash
# Reads and validates the variables of the official image and of Bitnami's, and selects whose
# defaults apply. Every variable works with the defaults of either image. An empty one is unset.

# The type of each variable. A message may quote a value only if its type is not `text` or `list`.
declare -A COMMON_TYPES=(
    [ZOO_CONF_DIR]=path [ZOO_DATA_DIR]=path [ZOO_DATA_LOG_DIR]=path [ZOO_LOG_DIR]=path
    [ZOO_TICK_TIME]=number [ZOO_INIT_LIMIT]=number [ZOO_SYNC_LIMIT]=number
    [ZOO_MAX_CLIENT_CNXNS]=number [ZOO_SERVERS]=list [ZOO_4LW_COMMANDS_WHITELIST]=list
    [JVMFLAGS]=list [ROOKEEPER_IMAGE_DEFAULTS]='official|bitnami'
)
declare -A OFFICIAL_TYPES=(
    [ZOO_MY_ID]=number [ZOO_STANDALONE_ENABLED]=switch [ZOO_ADMINSERVER_ENABLED]=switch
    [ZOO_AUTOPURGE_PURGEINTERVAL]=number [ZOO_AUTOPURGE_SNAPRETAINCOUNT]=number [ZOO_CFG_EXTRA]=list
)
declare -A BITNAMI_TYPES=(
    [ALLOW_ANONYMOUS_LOGIN]=switch [ALLOW_EMPTY_PASSWORD]=switch
    [ZOO_SERVER_ID]=number [ZOO_PORT_NUMBER]=port [ZOO_PEER_TYPE]='participant|observer'
    [ZOO_MAX_SESSION_TIMEOUT]=number [ZOO_MAX_CNXNS]=number [ZOO_PRE_ALLOC_SIZE]=number
    [ZOO_SNAPCOUNT]=number [ZOO_AUTOPURGE_INTERVAL]=number [ZOO_AUTOPURGE_RETAIN_COUNT]=number
    [ZOO_RECONFIG_ENABLED]=switch [ZOO_LISTEN_ALLIPS_ENABLED]=switch
    [ZOO_ENABLE_ADMIN_SERVER]=switch [ZOO_ADMIN_SERVER_ADDRESS]=text
    [ZOO_ADMIN_SERVER_PORT_NUMBER]=port
    [ZOO_ENABLE_PROMETHEUS_METRICS]=switch [ZOO_PROMETHEUS_METRICS_PORT_NUMBER]=port
    [ZOO_LOG_LEVEL]='all|trace|debug|info|warn|error|fatal|off'
    [ZOO_HEAP_SIZE]=text [ZOO_FIPS_MODE]=switch [ZOO_HC_TIMEOUT]=number
    [ZOO_ENABLE_AUTH]=switch [ZOO_SERVER_USERS]=text [ZOO_SERVER_PASSWORDS]=text
    [ZOO_CLIENT_USER]=text [ZOO_CLIENT_PASSWORD]=text
    [ZOO_ENABLE_QUORUM_AUTH]=switch [ZOO_QUORUM_SERVER_USERS]=text [ZOO_QUORUM_SERVER_PASSWORDS]=text
    [ZOO_QUORUM_LEARNER_USER]=text [ZOO_QUORUM_LEARNER_PASSWORD]=text
    [ZOO_TLS_PORT_NUMBER]=port
)
for side in CLIENT QUORUM; do
    BITNAMI_TYPES[ZOO_TLS_${side}_ENABLE]=switch
    BITNAMI_TYPES[ZOO_TLS_${side}_AUTH]='none|want|need'
    for store in KEYSTORE TRUSTSTORE; do
        BITNAMI_TYPES[ZOO_TLS_${side}_${store}_FILE]=text
        BITNAMI_TYPES[ZOO_TLS_${side}_${store}_TYPE]='jks|pkcs12|pem'
        BITNAMI_TYPES[ZOO_TLS_${side}_${store}_PASSWORD]=text
    done
done
# The chart's spelling of ZOO_TLS_QUORUM_AUTH.
BITNAMI_TYPES[ZOO_TLS_QUORUM_CLIENT_AUTH]='none|want|need'

# The normalized value of each variable that is set, and the variables that had an effect.
declare -A given=() used=()
unknown=()

# type_of NAME: sets `type`. Fails for an unknown name.
type_of() {
    type=${COMMON_TYPES[$1]-}${OFFICIAL_TYPES[$1]-}${BITNAMI_TYPES[$1]-}
    [[ -z $type && $1 == ZOO_CFG_+([A-Za-z0-9_.-]) ]] && type=text
    [[ -n $type ]]
}

# accept NAME VALUE: validates a value of the type in `type`, and stores it.
accept() {
    local name=$1 value=$2
    [[ $type == list ]] && value=${value//[$'\t\r\n']/ }
    [[ $value != *[[:cntrl:]]* ]] || fail "$name has a line break or another control character"
    case $type in
        text | list) ;;
        path)
            [[ $value == /* ]] || fail "$name=$value: write an absolute path"
            value=$(realpath --canonicalize-missing --no-symlinks "$value")
            ;;
        number | port)
            [[ $value =~ ^(-1|0*[0-9]{1,18})$ ]] || fail "$name=$value: write a whole number"
            [[ $value == -1 ]] || value=$((10#$value))
            if [[ $type == port ]] && ((value < 1 || value > 65535)); then
                fail "$name=$value: write a port from 1 to 65535"
            fi
            ;;
        switch)
            case ${value,,} in
                yes | true | 1) value=true ;;
                no | false | 0) value=false ;;
                *) fail "$name=$value: write yes, no, true or false" ;;
            esac
            ;;
        *)
            [[ ${value,,} == @($type) ]] || fail "$name=$value: write one of ${type//|/, }"
            value=${value,,}
            ;;
    esac
    [[ ${given[$name]-$value} == "$value" ]] || fail "$name and ${name}_FILE differ; set only one"
    given[$name]=$value
}

# Fills `given`. `env` also lists the names with dots, which Bash does not import.
read_variables() {
    local entry name value type
    while IFS= read -r -d '' entry; do
        name=${entry%%=*} value=${entry#*=}
        [[ -n $value && $name == +([A-Za-z0-9_.-]) ]] || continue
        if [[ $name == ?*_FILE ]] && type_of "${name%_FILE}"; then
            [[ -r $value && ! -d $value ]] || fail "$name names no file that uid $EUID can read"
            value=$(< "$value")
            value=${value%$'\r'}
            [[ -n $value ]] || fail "$name names an empty file"
            accept "${name%_FILE}" "$value"
        elif type_of "$name"; then
            accept "$name" "$value"
        else
            case $name in
                # zkServer.sh reads these.
                ZOO_LOG_FILE | ZOO_NOEXEC | ZOO_START_TIMEOUT | ZOO_DATADIR_AUTOCREATE_DISABLE) ;;
                # Kubernetes sets these for a service named zoo or zoo-NAME.
                ZOO_*SERVICE_HOST | ZOO_*SERVICE_PORT* | ZOO_*PORT_*_TCP*) ;;
                ZOO_*) [[ $value == tcp://* ]] || unknown+=("$name") ;;
            esac
        fi
    done < <(env -0)
}

# take NAME[,SYNONYM]: sets `value` and `origin` from the variable, and fails if it is unset.
take() {
    local name
    value='' origin=''
    for name in ${1//,/ }; do
        [[ -n ${given[$name]-} ]] || continue
        if [[ -n $origin && $value != "${given[$name]}" ]]; then
            fail "$origin and $name are the same setting, but differ; set only one"
        fi
        value=${given[$name]} origin=$name used[$name]=1
    done
    [[ -n $origin ]]
}

is_on() { take "$1" && [[ $value == true ]]; }

# require NAME SWITCH: sets `value` from a variable that SWITCH needs.
require() { take "$1" || fail "$2 is on, so set $1"; }

# Every deployment of Bitnami's image has one of these, because it does not start otherwise.
has_security_variable() {
    local name
    for name in ALLOW_{ANONYMOUS_LOGIN,EMPTY_PASSWORD} ZOO_ENABLE_{,QUORUM_}AUTH ZOO_TLS_{CLIENT,QUORUM}_ENABLE; do
        [[ -z ${given[$name]-} ]] || return 0
    done
    return 1
}

# select_defaults HAS_BITNAMI_VOLUME: sets `defaults` to official or bitnami. Bitnami's tuning
# variables do not count: the official image ignores them, so its deployments may have them.
select_defaults() {
    local name official='' bitnami=''
    for name in "${!given[@]}"; do
        if [[ -n ${OFFICIAL_TYPES[$name]-} || $name == ZOO_SERVERS && ${given[$name]} == *=* ]]; then
            official=yes
        elif [[ $name == @(ZOO_SERVER_ID|ZOO_SERVERS) ]]; then
            bitnami=yes
        fi
    done
    ! has_security_variable || bitnami=yes
    # shellcheck disable=SC2034
    if take ROOKEEPER_IMAGE_DEFAULTS; then
        defaults=$value
    elif [[ -n $bitnami && -n $1 || -z $official && -n $bitnami$1 ]]; then
        defaults=bitnami
    else
        defaults=official
    fi
}

# Reports the variables that nothing has taken, without their values.
report_unused() {
    local name
    for name in "${unknown[@]}"; do
        warn "$name has no effect: it is not a variable of this image"
    done
    for name in "${!given[@]}"; do
        [[ -z ${used[$name]-} ]] || continue
        case $name in
            ZOO_HEAP_SIZE) note "$name has no effect: the container's memory limit applies" ;;
            ZOO_HC_TIMEOUT | ZOO_LOG_DIR) ;;
            *) warn "$name has no effect: the feature that it configures is off" ;;
        esac
    done
}
