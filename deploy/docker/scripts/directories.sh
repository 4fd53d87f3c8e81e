# shellcheck shell=bash disable=SC2154 # The other scripts set root, value, given and defaults.
# Selects the directories. Existing data of either image is used, or the start is refused: a
# server never starts empty beside it.

readonly OFFICIAL_DATA=$root/data OFFICIAL_LOG=$root/datalog BITNAMI_VOLUME=$root/bitnami/zookeeper
readonly BITNAMI_CONF=$root/opt/bitnami/zookeeper/conf

# The comment at the top of a generated zoo.cfg or JAAS file.
readonly GENERATED='Generated from the variables of the container.'

# The data directory of each image, then the same with the volume at the other image's path.
readonly DATA_DIRS=("$OFFICIAL_DATA" "$BITNAMI_VOLUME/data" "$OFFICIAL_DATA/data" "$BITNAMI_VOLUME")

# has_files DIR PATTERN: a directory that cannot be listed counts as having them.
has_files() {
    local dir
    for dir in "$1" "$1/version-2"; do
        [[ -d $dir ]] || return 1
        [[ -r $dir && -x $dir ]] || return 0
    done
    [[ -n $(find "$dir/" -mindepth 1 -maxdepth 1 -name "$2" -print -quit) ]]
}

has_data() { has_files "$1" '*'; }
has_logs() { has_files "$1" 'log.*'; }

has_bitnami_volume() {
    local dir
    for dir in "${BITNAMI_VOLUME%/*}" "$BITNAMI_VOLUME" "$BITNAMI_VOLUME/data"; do
        mountpoint -q "$dir" && return 0
    done
    has_data "$BITNAMI_VOLUME/data"
}

# Sets `conf_dir`: the directory that has a zoo.cfg, or else the default of the image.
select_conf_dir() {
    local official=${ZOOCFGDIR:-$root/conf}
    if take ZOO_CONF_DIR; then
        conf_dir=$value
    elif [[ -e $official/zoo.cfg && -e $BITNAMI_CONF/zoo.cfg && ! $official -ef $BITNAMI_CONF ]]; then
        fail "both $official and $BITNAMI_CONF have a zoo.cfg; select one with ZOO_CONF_DIR"
    elif [[ -e $BITNAMI_CONF/zoo.cfg || $defaults == bitnami && ! -e $official/zoo.cfg ]]; then
        conf_dir=$BITNAMI_CONF
    else
        conf_dir=$official
    fi
}

# configured_dir KEY VARIABLE: sets `value` to the directory that zoo.cfg or a variable names.
configured_dir() {
    local pattern=".* $1=([^ ]+)"
    take "$2" || true
    if [[ -e $conf_dir/zoo.cfg ]]; then
        value=$(config_path "$1")
    elif [[ -n ${given[ZOO_CFG_$1]-} ]]; then
        value=${given[ZOO_CFG_$1]}
    elif [[ " ${given[ZOO_CFG_EXTRA]-}" =~ $pattern ]]; then
        value=${BASH_REMATCH[1]}
    fi
}

# Sets `data_dir` and `log_dir`.
select_data_dirs() {
    local dir found=()
    configured_dir dataLogDir ZOO_DATA_LOG_DIR
    log_dir=$value
    for dir in "${DATA_DIRS[@]}"; do
        [[ $dir -ef $log_dir ]] && ! has_files "$dir" 'snapshot.*' && continue
        if [[ ! $dir -ef ${found[0]-} ]] && has_data "$dir"; then
            found+=("$dir")
        fi
    done
    configured_dir dataDir ZOO_DATA_DIR
    data_dir=$value
    if [[ -n $data_dir ]]; then
        has_data "$data_dir" || ((${#found[@]} == 0)) ||
            fail "the data directory $data_dir is empty, but ${found[0]} has data; use that" \
                "directory, or remove its volume"
    elif [[ -e $conf_dir/zoo.cfg ]]; then
        fail "$conf_dir/zoo.cfg has no dataDir"
    elif ((${#found[@]} > 1)); then
        fail "both ${found[0]} and ${found[1]} have data; select one with ZOO_DATA_DIR"
    elif ((${#found[@]} == 1)); then
        data_dir=${found[0]}
    elif has_bitnami_volume; then
        data_dir=$BITNAMI_VOLUME/data
    else
        data_dir=$OFFICIAL_DATA
    fi
    select_log_dir
}

select_log_dir() {
    if [[ -n $log_dir || -e $conf_dir/zoo.cfg ]]; then
        log_dir=${log_dir:-$data_dir}
    elif has_logs "$data_dir"; then
        log_dir=$data_dir
    elif has_logs "$OFFICIAL_LOG" || [[ $defaults == official && $data_dir != "$BITNAMI_VOLUME"* ]]; then
        log_dir=$OFFICIAL_LOG
    else
        log_dir=$data_dir
    fi
    if ! has_logs "$log_dir" && has_logs "$OFFICIAL_LOG"; then
        fail "the log directory $log_dir is empty, but $OFFICIAL_LOG has transaction logs; use" \
            "that directory, or remove its volume"
    fi
}

# hand_over UID GID DIR...: as root, gives the directories to the user.
hand_over() {
    local dir
    for dir in "${@:3}"; do
        # Read-only mounts fail here, and need no new owner unless a later check says so.
        mkdir -p "$dir" 2> /dev/null || continue
        find "$dir/" ! -uid "$1" -exec chown --no-dereference "$1:$2" {} + 2> /dev/null || true
    done
}

# hand_over_config UID GID: as root, gives `conf_dir` to the user. Mounted files keep their owner.
hand_over_config() {
    local file
    if ! grep -qF " $conf_dir" /proc/self/mounts; then
        hand_over "$1" "$2" "$conf_dir"
        return
    fi
    # An earlier pass through the entry point may have generated these as root.
    for file in "$conf_dir"/{zoo.cfg,zoo.cfg.provisional,zoo_jaas.conf,ssl.*Store.password}; do
        [[ -f $file ]] || continue
        mountpoint -q "$file" && continue
        if [[ $file == *.@(provisional|password) ]] || grep -qsF "$GENERATED" "$file"; then
            chown --no-dereference "$1:$2" "$file" 2> /dev/null || true
        fi
    done
}

# require_writable DIR
require_writable() {
    local dir owner
    mkdir -p "$1" 2> /dev/null || true
    for dir in "$1" "$1/version-2"; do
        [[ -w $dir && -x $dir || $dir != "$1" && ! -e $dir ]] && continue
        owner=$(stat -c ', which belongs to uid %u' "$dir" 2> /dev/null) || true
        fail "uid $EUID cannot write to $dir$owner; mount a writable volume, and run as its owner"
    done
}

# write_file FILE: replaces a file atomically with standard input. It may hold passwords.
write_file() {
    (umask 077 && mkdir -p "${1%/*}" && cat > "$1.new" && mv -f "$1.new" "$1") ||
        fail "uid $EUID cannot write $1"
}
