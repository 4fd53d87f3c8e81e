# shellcheck shell=bash
# Messages, and access to the configuration of a server. The other scripts source this file.

# The directory that stands for /. It is empty in the image; tests install the scripts elsewhere.
root=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
root=${root%/usr/local/lib/rookeeper}

# Files in the data directory: generated files if the configuration directory is read-only, and
# the record that the initial ACLs are still to be set.
# shellcheck disable=SC2034
readonly FALLBACK_CONF=container-conf ACLS_PENDING=initial-acls.pending

note() { printf 'rookeeper image: %s\n' "$*" >&2; }
warn() { note "warning: $*"; }

# Exits with the server's code for an invalid configuration.
fail() {
    note "error: $*"
    exit 2
}

# read_config FILE: adds the keys of a zoo.cfg to `config`. Values keep their escapes.
declare -A config=()
read_config() {
    local line
    local pattern='^[[:space:]]*([^#![:space:]=:][^[:space:]=:]*)[[:space:]]*[=:]?[[:space:]]*(.*[^[:space:]])?'
    while IFS= read -r line || [[ -n $line ]]; do
        if [[ $line =~ $pattern ]]; then
            config[${BASH_REMATCH[1]}]=${BASH_REMATCH[2]}
        fi
    done < "$1"
}

# config_path KEY: prints a value of `config` without its escapes.
config_path() {
    local LC_ALL=C.UTF-8 path=${config[$1]-}
    printf '%b' "${path//\\:/:}"
}

# Sets `server_operand` to the zoo.cfg or the port of the server that runs in this container, or
# to nothing if it has neither. Fails if no server runs.
find_server() {
    local file word words
    for file in /proc/[0-9]*/cmdline; do
        mapfile -d '' words 2> /dev/null < "$file" || continue
        [[ ${words[0]-} == ?(*/)rookeeper && ${words[1]-} == server ]] || continue
        server_operand=
        for word in "${words[@]:2}"; do
            if [[ $word == +([0-9]) || -f $word && $word != *.log ]]; then
                # shellcheck disable=SC2034
                server_operand=$word
                break
            fi
        done
        return 0
    done
    return 1
}

# Sets `client_address` to HOST:PORT of the plaintext client port in `config`, or to nothing.
find_client_address() {
    local host=${config[clientPortAddress]-} port=${config[clientPort]-} id line
    [[ -z ${config[dynamicConfigFile]-} ]] || read_config "$(config_path dynamicConfigFile)"
    id=$(tr -cd 0-9 2> /dev/null < "$(config_path dataDir)/myid") || true
    line=${config[server.$id]-}
    if [[ $line == *';'* ]]; then
        line=${line#*;}
        port=${line##*:}
        [[ $line != *:* ]] || host=${line%:*}
    fi
    case $host in '' | 0.0.0.0 | :: | '[::]' | '[0:0:0:0:0:0:0:0]') host=127.0.0.1 ;; esac
    # shellcheck disable=SC2034
    client_address=${port:+$host:$port}
}

# export_client_login CONF_DIR: makes clients log in as ZOO_CLIENT_USER, if there is one.
export_client_login() {
    local file
    for file in "$1/zoo_jaas.conf" "$(config_path dataDir)/$FALLBACK_CONF/zoo_jaas.conf"; do
        if grep -qsE '^[[:space:]]*Client\b' "$file"; then
            export CLIENT_JVMFLAGS="-Djava.security.auth.login.config=$file ${CLIENT_JVMFLAGS-}"
            return
        fi
    done
}
