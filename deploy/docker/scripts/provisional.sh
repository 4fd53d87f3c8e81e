# shellcheck shell=bash disable=SC2154 # The other scripts set given, conf_dir and data_dir.
# A zoo.cfg or myid that is written for a command other than the server is provisional: that command
# may set variables, and run the entry point again. A checksum beside the file records this.

# mark_provisional FILE: the checksum is as private as the file, which may hold passwords.
mark_provisional() {
    sha256sum < "$1" | write_file "$1.provisional"
    chmod --reference="$1" "$1.provisional"
}

# is_provisional FILE DATA_DIR: the file is marked and unchanged, and no server has written since.
is_provisional() {
    [[ -r $1 && -r $1.provisional && $(sha256sum < "$1") == "$(< "$1.provisional")" ]] || return 1
    [[ ! -e $2/version-2 ]] && return 0
    local newer
    newer=$(find "$2/version-2/" -type f -newer "$1.provisional" -print -quit) && [[ -z $newer ]]
}

# discard FILE: a file that this user cannot remove stays in effect, and is reported like any other.
discard() { rm -f "$1" "$1.provisional" 2> /dev/null || true; }

# Without variables of its own, a container uses the file that its init container has generated.
has_settings() {
    local name
    for name in "${!given[@]}"; do
        [[ $name == @(ZOO_CONF_DIR|ZOO_LOG_DIR|JVMFLAGS) ]] || return 0
    done
    return 1
}

discard_provisional_config() {
    local dir
    has_settings || return 0
    for dir in "${given[ZOO_CONF_DIR]-}" "${ZOOCFGDIR:-$root/conf}" "$BITNAMI_CONF"; do
        [[ -n $dir && -r $dir/zoo.cfg ]] || continue
        is_provisional "$dir/zoo.cfg" "$(read_config "$dir/zoo.cfg" && config_path dataDir)" || continue
        # This file is written again anyway, and may name the members of a reconfiguration.
        if [[ $dir == */"$FALLBACK_CONF" ]]; then
            unset ZOOCFGDIR
        else
            discard "$dir/zoo.cfg"
        fi
    done
}
