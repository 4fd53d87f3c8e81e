# shellcheck shell=bash disable=SC2154 # The other scripts set given and conf_dir.
# Finds the user of the initial ACLs in a zoo_jaas.conf that the entry point has not generated.

has_mounted_jaas() {
    [[ -e $conf_dir/zoo_jaas.conf ]] && ! grep -qsxF "$JAAS_HEADER" "$conf_dir/zoo_jaas.conf"
}

# read_jaas FILE: fills `options`, whose keys are "SECTION OPTION". The server checks the syntax.
read_jaas() {
    local LC_ALL=C text token section='' previous='' option=''
    local comment=$'//[^\n]*|/\\*([^*]|\\*+[^*/])*\\*+/' quoted='"([^"\\]|\\.)*"'
    local pattern="^[[:space:]]*($comment|$quoted|[^[:space:]{}=;\"/]+|[^[:space:]])"
    text=$(< "$1")
    while [[ $text =~ $pattern ]]; do
        token=${BASH_REMATCH[1]} text=${text:${#BASH_REMATCH[0]}}
        case $token in
            //* | /\**) ;;
            '{') section=$previous ;;
            =) option=$previous ;;
            *)
                previous=${token#\"}
                previous=${previous%\"}
                [[ -z $option ]] || options["$section $option"]=$previous
                option=''
                ;;
        esac
    done
}

# Sets `jaas_file`, `acl_user` and `client_problem`.
# shellcheck disable=SC2034
use_mounted_jaas() {
    local name
    local -A options=()
    jaas_file=$conf_dir/zoo_jaas.conf
    [[ -f $jaas_file && -r $jaas_file ]] || fail "$jaas_file is not a file that uid $EUID can read"
    for name in ZOO_{,QUORUM_}SERVER_{USERS,PASSWORDS} ZOO_CLIENT_PASSWORD ZOO_QUORUM_LEARNER_{USER,PASSWORD}; do
        if take "$name"; then warn "$name has no effect: $jaas_file exists, and is used as it is"; fi
    done
    is_on ZOO_ENABLE_AUTH || return 0
    read_jaas "$jaas_file"
    take ZOO_CLIENT_USER || value=${options["Client username"]-}
    acl_user=$value
    if [[ -n $acl_user && -z ${options["Server user_$acl_user"]+set} ]]; then
        client_problem="section Server of $jaas_file has no account $acl_user"
    fi
}
