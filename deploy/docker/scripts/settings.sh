# shellcheck shell=bash disable=SC2154 # variables.sh sets value, origin, given and defaults.
# Translates the variables into the lines of zoo.cfg.

# The keys in order, each key's value as zoo.cfg spells it, and the variable that it comes from.
keys=()
declare -A settings=() origins=()

# put_escaped KEY VALUE [ORIGIN]: a later value replaces an earlier one.
put_escaped() {
    [[ -n ${settings[$1]+set} ]] || keys+=("$1")
    settings[$1]=$2 origins[$1]=${3-}
}

# put KEY VALUE [ORIGIN]: escapes the value for a Java properties file, which is in ISO-8859-1.
put() {
    local LC_ALL=C.UTF-8 text=${2//\\/\\\\} escaped='' index code
    if [[ $text == *[![:ascii:]]* ]]; then
        for ((index = 0; index < ${#text}; index++)); do
            printf -v code %d "'${text:index:1}"
            if ((code < 0x80)); then
                escaped+=${text:index:1}
            elif ((code < 0x10000)); then
                printf -v escaped '%s\\u%04x' "$escaped" "$code"
            else
                printf -v escaped '%s\\u%04x\\u%04x' "$escaped" \
                    $((0xd7c0 + (code >> 10))) $((0xdc00 + (code & 0x3ff)))
            fi
        done
        text=$escaped
    fi
    put_escaped "$1" "$text" "${3-}"
}

# map KEY VARIABLES [OFFICIAL_DEFAULT [BITNAMI_DEFAULT]]: an empty default leaves the key out.
map() {
    local default=${3-}
    [[ $defaults == official ]] || default=${4-$default}
    if take "$2"; then
        put "$1" "$value" "$origin"
    elif [[ -n $default ]]; then
        put "$1" "$default"
    fi
}

translate_basics() {
    map tickTime ZOO_TICK_TIME 2000
    map initLimit ZOO_INIT_LIMIT 5 10
    map syncLimit ZOO_SYNC_LIMIT 2 5
    map autopurge.snapRetainCount ZOO_AUTOPURGE_SNAPRETAINCOUNT,ZOO_AUTOPURGE_RETAIN_COUNT 3
    map autopurge.purgeInterval ZOO_AUTOPURGE_PURGEINTERVAL,ZOO_AUTOPURGE_INTERVAL 0
    map maxClientCnxns ZOO_MAX_CLIENT_CNXNS 60
    map maxCnxns ZOO_MAX_CNXNS '' 0
    map maxSessionTimeout ZOO_MAX_SESSION_TIMEOUT '' 40000
    map preAllocSize ZOO_PRE_ALLOC_SIZE '' 65536
    map snapCount ZOO_SNAPCOUNT '' 100000
    map 4lw.commands.whitelist ZOO_4LW_COMMANDS_WHITELIST '' 'srvr, mntr'
    map standaloneEnabled ZOO_STANDALONE_ENABLED true ''
    map reconfigEnabled ZOO_RECONFIG_ENABLED '' false
    map quorumListenOnAllIPs ZOO_LISTEN_ALLIPS_ENABLED '' false
    map peerType ZOO_PEER_TYPE
    map clientPort ZOO_PORT_NUMBER '' 2181
}

translate_http() {
    # Bitnami's older images have the admin server on, and their charts set only its port.
    local is_wanted=false address=''
    # The admin server has no login, and Bitnami's security variables come from an image that hides it.
    ! has_security_variable || address=127.0.0.1
    [[ -z ${given[ZOO_ADMIN_SERVER_PORT_NUMBER]-}${given[ZOO_ADMIN_SERVER_ADDRESS]-} ]] || is_wanted=true
    map admin.enableServer ZOO_ADMINSERVER_ENABLED,ZOO_ENABLE_ADMIN_SERVER true "$is_wanted"
    if [[ ${settings[admin.enableServer]} == true ]]; then
        map admin.serverAddress ZOO_ADMIN_SERVER_ADDRESS "$address" 127.0.0.1
        map admin.serverPort ZOO_ADMIN_SERVER_PORT_NUMBER '' 8080
    fi
    if is_on ZOO_ENABLE_PROMETHEUS_METRICS; then
        put metricsProvider.className \
            org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider "$origin"
        map metricsProvider.httpPort ZOO_PROMETHEUS_METRICS_PORT_NUMBER 7000
        put metricsProvider.exportJvmInfo true
    fi
}

# put_words VARIABLE: each word of the variable is a line, in the syntax of zoo.cfg.
put_words() {
    local words index key
    take "$1" || return 0
    read -r -a words <<< "$value"
    for index in "${!words[@]}"; do
        if [[ ${words[index]} != +([A-Za-z0-9_.-])=* || ${words[index]} == *[!\\]*(\\\\)\\ ]]; then
            fail "word $((index + 1)) of $1 is not KEY=VALUE; white space separates the settings"
        fi
        key=${words[index]%%=*}
        if [[ $1 == ZOO_SERVERS && ${origins[$key]-} == "$1" ]]; then
            fail "ZOO_SERVERS has $key twice"
        fi
        put_escaped "$key" "${words[index]#*=}" "$1"
    done
}

# translate_servers ID: ZOO_SERVERS has lines of zoo.cfg, or Bitnami's list of addresses.
translate_servers() {
    local entries=() index id port=${settings[clientPort]-2181}
    local pattern='^((\[[^]]+\]|[^]:[]+):[0-9]+:[0-9]+(:observer|:participant)?)(::([0-9]{1,18}))?$'
    if [[ ${given[ZOO_SERVERS]-} == *=* ]]; then
        put_words ZOO_SERVERS
        return
    fi
    take ZOO_SERVERS && IFS=' ' read -r -a entries <<< "${value//[,;]/ }"
    for index in "${!entries[@]}"; do
        [[ ${entries[index]} =~ $pattern ]] || fail "ZOO_SERVERS has '${entries[index]}'; write" \
            "HOST:2888:3888[:observer][::ID], or server.ID=HOST:2888:3888;2181 for every member"
        id=$((10#${BASH_REMATCH[5]:-$((index + 1))}))
        [[ -z ${settings[server.$id]-} ]] || fail "ZOO_SERVERS has server.$id twice"
        if ((${#entries[@]} > 1)) || [[ ${settings[standaloneEnabled]-} == false ]]; then
            put "server.$id" "${BASH_REMATCH[1]};$port" ZOO_SERVERS
        fi
    done
    if [[ $defaults == official && ${keys[*]} != *' server.'* ]]; then
        put "server.$1" "localhost:2888:3888;$port"
    fi
}

# ZOO_CFG_EXTRA and ZOO_CFG_key override the other variables.
translate_overrides() {
    local name key names
    put_words ZOO_CFG_EXTRA
    mapfile -t names < <(printf '%s\n' "${!given[@]}" | LC_ALL=C sort)
    for name in "${names[@]}"; do
        [[ $name == ZOO_CFG_* && $name != ZOO_CFG_EXTRA ]] || continue
        key=${name#ZOO_CFG_}
        key=${key//_/.}
        take "$name"
        if [[ ${origins[$key]-} == ZOO_CFG_* && ${settings[$key]} != "$value" ]]; then
            fail "${origins[$key]} and $name both set $key; set it only once"
        fi
        put "$key" "$value" "$name"
    done
}

# Adds the default port if clients have none. An override that sets only a secure port gets no other.
default_client_port() {
    local key
    for key in "${keys[@]}"; do
        [[ $key == @(clientPort|dynamicConfigFile) ]] && return
        [[ $key == server.* && ${settings[$key]} == *';'* ]] && return
        [[ $key == secureClientPort && ${origins[$key]} == ZOO_CFG_* ]] && return
    done
    put clientPort 2181
}

# write_config FILE
write_config() {
    local key
    # The server moves the members to a file of their own, and reconfiguration changes them there.
    [[ ! -f $1 ]] || read_config "$1"
    local members=${config[dynamicConfigFile]-}
    [[ -z $members ]] || note "ZOO_SERVERS has no effect: the members are in $members"
    {
        echo "# $GENERATED"
        for key in "${keys[@]}"; do
            [[ -n $members && $key == @(server.*|group*|weight*|peerType|dynamicConfigFile) ]] && continue
            printf '%s=%s\n' "$key" "${settings[$key]}"
        done
        [[ -z $members ]] || printf 'dynamicConfigFile=%s\n' "$members"
    } | write_file "$1"
}

# report_overridden FILE: reports the variables that differ from an existing zoo.cfg.
report_overridden() {
    local key
    local -A reported=()
    for key in "${keys[@]}"; do
        origin=${origins[$key]}
        [[ -n $origin && ${config[$key]-} != "${settings[$key]}" ]] || continue
        [[ -n ${reported[$origin]-} ]] || warn "$origin has no effect: $1 exists, and is used as it is"
        reported[$origin]=1
    done
}
