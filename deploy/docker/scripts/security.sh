# shellcheck shell=bash disable=SC2154 # The other scripts set value, origin, defaults and config.
# Translates the variables for authentication and TLS. No message has a password.

readonly JAAS_HEADER="// $GENERATED"
readonly SASL_PROVIDER=org.apache.zookeeper.server.auth.SASLAuthenticationProvider

# The sections of the JAAS file, and the content of each password file by name.
jaas=''
declare -A password_files=()
# The JAAS file in use, the user of the initial ACLs, and why that user cannot log in, if it cannot.
jaas_file='' acl_user='' client_problem=''

# Bitnami's image does not start without authentication unless a variable allows that.
check_anonymous_login() {
    local is_allowed=false
    [[ $defaults == bitnami ]] || is_allowed=true
    take ALLOW_EMPTY_PASSWORD && is_allowed=$value
    take ALLOW_ANONYMOUS_LOGIN && is_allowed=$value
    is_on ZOO_ENABLE_AUTH || [[ $is_allowed == true ]] ||
        fail "authentication is off; set ZOO_ENABLE_AUTH=yes, or ALLOW_ANONYMOUS_LOGIN=yes to" \
            "serve every client"
}

# add_section NAME [OPTION VALUE]...
add_section() {
    local section=$1 option
    shift
    jaas+="$section {"$'\n'"    org.apache.zookeeper.server.auth.DigestLoginModule required"
    while (($# > 0)); do
        # shellcheck disable=SC2016
        [[ $2 != *'${'*'}'* ]] ||
            fail "a password for section $section has \${...}, which a JAAS file cannot hold"
        set -- "${1//\\/\\\\}" "${2//\\/\\\\}" "${@:3}"
        option=$1
        [[ $option == +([A-Za-z0-9_.-]) ]] || option="\"${option//\"/\\\"}\""
        jaas+=$'\n'"    $option=\"${2//\"/\\\"}\""
        shift 2
    done
    jaas+=$';\n};\n'
}

# add_accounts SECTION PREFIX SWITCH: adds PREFIX_USERS with PREFIX_PASSWORDS, and fills `accounts`.
add_accounts() {
    local users passwords options=() index
    require "$2_USERS" "$3"
    read -r -a users <<< "${value//[,;]/ }"
    require "$2_PASSWORDS" "$3"
    # Spaces and semicolons separate passwords only if that gives each user one.
    read -r -a passwords <<< "${value//[,;]/ }"
    if ((${#users[@]} == 1)); then
        passwords=("$value")
    elif ((${#passwords[@]} != ${#users[@]})); then
        IFS=, read -r -a passwords <<< "$value"
    fi
    ((${#users[@]} > 0 && ${#passwords[@]} == ${#users[@]})) ||
        fail "$2_USERS has ${#users[@]} users, but $2_PASSWORDS has ${#passwords[@]} passwords"
    accounts=$'\n'
    for index in "${!users[@]}"; do
        [[ -n ${passwords[index]} ]] || fail "password $((index + 1)) of $2_PASSWORDS is empty"
        [[ $accounts != *$'\n'"${users[index]} "* ]] || fail "$2_USERS has ${users[index]} twice"
        options+=("user_${users[index]}" "${passwords[index]}")
        accounts+="${users[index]} ${passwords[index]}"$'\n'
    done
    add_section "$1" "${options[@]}"
}

# add_login SECTION PREFIX SWITCH: adds PREFIX_USER with PREFIX_PASSWORD. Fails if they are not
# among `accounts`.
add_login() {
    local user
    require "$2_USER" "$3"
    user=$value
    require "$2_PASSWORD" "$3"
    add_section "$1" username "$user" password "$value"
    [[ $accounts == *$'\n'"$user $value"$'\n'* ]]
}

generate_jaas() {
    local accounts
    if is_on ZOO_ENABLE_AUTH; then
        add_accounts Server ZOO_SERVER ZOO_ENABLE_AUTH
        acl_user=${given[ZOO_CLIENT_USER]-}
        if [[ -z $acl_user ]]; then
            client_problem="ZOO_CLIENT_USER is not set"
        elif ! add_login Client ZOO_CLIENT ZOO_ENABLE_AUTH; then
            client_problem="ZOO_CLIENT_USER and ZOO_CLIENT_PASSWORD are not among ZOO_SERVER_USERS"
            client_problem+=" and ZOO_SERVER_PASSWORDS"
        fi
    fi
    if is_on ZOO_ENABLE_QUORUM_AUTH; then
        add_accounts QuorumServer ZOO_QUORUM_SERVER ZOO_ENABLE_QUORUM_AUTH
        # Members may have different accounts, so this is not an error.
        add_login QuorumLearner ZOO_QUORUM_LEARNER ZOO_ENABLE_QUORUM_AUTH ||
            warn "ZOO_QUORUM_LEARNER_USER and its password are not among ZOO_QUORUM_SERVER_USERS;" \
                "members with these variables refuse each other"
    fi
}

translate_authentication() {
    local key flags="${given[JVMFLAGS]-} ${SERVER_JVMFLAGS-} " flag=-Djava.security.auth.login.config=
    if is_on ZOO_ENABLE_AUTH; then
        put authProvider.1 "$SASL_PROVIDER" ZOO_ENABLE_AUTH
    fi
    if is_on ZOO_ENABLE_QUORUM_AUTH; then
        for key in enableSasl learnerRequireSasl serverRequireSasl; do
            put "quorum.auth.$key" true ZOO_ENABLE_QUORUM_AUTH
        done
    fi
    if is_on ZOO_ENABLE_AUTH || is_on ZOO_ENABLE_QUORUM_AUTH; then
        if has_mounted_jaas; then use_mounted_jaas; else generate_jaas; fi
    fi
    if [[ -n $jaas$jaas_file ]] && is_on ZOO_FIPS_MODE; then
        warn "ZOO_FIPS_MODE has no effect: it would forbid DIGEST-MD5, which the accounts use"
    else
        map fips-mode ZOO_FIPS_MODE
    fi
    if [[ -n $jaas$jaas_file && ${flags//"$flag$jaas_file "/} == *"$flag"* ]]; then
        fail "the JVM flags name a JAAS file, but ZOO_ENABLE_AUTH and ZOO_ENABLE_QUORUM_AUTH use" \
            "${jaas_file:-a generated one}; use only one of them"
    fi
}

# translate_stores SIDE KEY_PREFIX DIRECTORY: passwords go to files, where they need no escapes.
translate_stores() {
    local store name
    require "ZOO_TLS_$1_KEYSTORE_FILE" "ZOO_TLS_$1_ENABLE"
    for store in keyStore trustStore; do
        name=ZOO_TLS_$1_${store^^}
        take "${name}_FILE" || continue
        [[ -r $value ]] || fail "${name}_FILE=$value: uid $EUID cannot read this file"
        put "$2.$store.location" "$value" "$origin"
        take "${name}_TYPE" && put "$2.$store.type" "${value^^}" "$origin"
        if take "${name}_PASSWORD"; then
            password_files[$2.$store.password]=$value
            put "$2.$store.passwordPath" "$3/$2.$store.password" "$origin"
        fi
    done
}

# translate_tls DIRECTORY
translate_tls() {
    if is_on ZOO_TLS_CLIENT_ENABLE; then
        map secureClientPort ZOO_TLS_PORT_NUMBER 3181
        put client.secure true
        put serverCnxnFactory org.apache.zookeeper.server.NettyServerCnxnFactory
        map ssl.clientAuth ZOO_TLS_CLIENT_AUTH need
        translate_stores CLIENT ssl "$1"
    fi
    if is_on ZOO_TLS_QUORUM_ENABLE; then
        put sslQuorum true "$origin"
        put serverCnxnFactory org.apache.zookeeper.server.NettyServerCnxnFactory
        map ssl.quorum.clientAuth ZOO_TLS_QUORUM_AUTH,ZOO_TLS_QUORUM_CLIENT_AUTH need
        translate_stores QUORUM ssl.quorum "$1"
    fi
}

# check_protection FILE: refuses an existing zoo.cfg that would turn a requested protection off.
check_protection() {
    local remedy="but $1 exists and does not have"
    if is_on ZOO_ENABLE_AUTH && [[ "${config[*]} ${given[JVMFLAGS]-}" != *"$SASL_PROVIDER"* ]]; then
        fail "ZOO_ENABLE_AUTH is on, $remedy authProvider.1=$SASL_PROVIDER"
    elif is_on ZOO_ENABLE_QUORUM_AUTH && [[ ${config[quorum.auth.enableSasl]-} != true ]]; then
        fail "ZOO_ENABLE_QUORUM_AUTH is on, $remedy quorum.auth.enableSasl=true"
    elif is_on ZOO_TLS_QUORUM_ENABLE && [[ ${config[sslQuorum]-} != true ]]; then
        fail "ZOO_TLS_QUORUM_ENABLE is on, $remedy sslQuorum=true"
    elif is_on ZOO_TLS_CLIENT_ENABLE && [[ -z ${config[secureClientPort]-} ]]; then
        fail "ZOO_TLS_CLIENT_ENABLE is on, $remedy secureClientPort"
    fi
}

# write_credentials DIRECTORY: sets `jaas_file` if it generates one.
write_credentials() {
    local name
    for name in "${!password_files[@]}"; do
        printf '%s\n' "${password_files[$name]}" | write_file "$1/$name"
    done
    if [[ -n $jaas ]]; then
        jaas_file=$1/zoo_jaas.conf
        printf '%s\n%s' "$JAAS_HEADER" "$jaas" | write_file "$jaas_file"
    elif [[ -n $jaas_file && $1 != "$conf_dir" ]]; then
        # zkCli.sh looks for its login beside the server's zoo.cfg.
        (umask 077 && mkdir -p "$1" && ln -sf "$jaas_file" "$1/") || fail "uid $EUID cannot write to $1"
    elif [[ -L $1/zoo_jaas.conf && $1 != "$conf_dir" ]] || grep -qsxF "$JAAS_HEADER" "$1/zoo_jaas.conf"; then
        rm -f "$1/zoo_jaas.conf"
    fi
}

# plan_initial_acls DATA_DIR ID: on the first start of server 1, records that initial-acls.sh has
# work to do. The record outlives a container that stops before there is a quorum.
plan_initial_acls() {
    local record=$1/$ACLS_PENDING
    if ! is_on ZOO_ENABLE_AUTH; then
        rm -f "$record"
    elif [[ $2 != 1 ]] || { has_data "$1" && [[ ! -e $record ]]; }; then
        rm -f "$record"
        [[ -z $client_problem ]] || warn "$client_problem; zkCli.sh may be unable to log in"
    elif [[ -z $client_problem$acl_user ]]; then
        rm -f "$record"
        warn "the initial ACLs stay open: ZOO_CLIENT_USER is not set, and $jaas_file has no" \
            "username in section Client"
    elif [[ -n $client_problem || $acl_user != +([!:,]) ]]; then
        fail "cannot set the initial ACLs: ${client_problem:-the user $acl_user has a colon or a comma}"
    else
        printf '%s\n' "$acl_user" | write_file "$record"
    fi
}
