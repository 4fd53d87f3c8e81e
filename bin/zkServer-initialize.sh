#!/usr/bin/env bash
# Makes empty data directories, and says which server they are of.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE-$0}")")"
. "$ZOOBINDIR/zkEnv.sh"

usage() {
    cat << END
usage: $0 <parameters>
  Optional parameters:
     -h                        Display this message
     --help                    Display this message
     --configfile=FILE         ZooKeeper config file ($ZOOCFG)
     --myid=#                  Set the myid to be used, if any (1-255)
     --force                   Force creation of the data/txnlog dirs
END
    exit 1
}

while [ $# -gt 0 ]; do
    case "$1" in
        --configfile) ZOOCFG="$2"; shift ;;
        --configfile=?*) ZOOCFG="${1#*=}" ;;
        --myid) myid="$2"; shift ;;
        --myid=?*) myid="${1#*=}" ;;
        --force) force=yes ;;
        -h | --help) usage ;;
        *) echo "Unknown option: $1"; usage ;;
    esac
    shift
done

if [ ! -e "$ZOOCFG" ]; then
    echo "Unable to find config file at $ZOOCFG"
    exit 1
fi
data_dir="$(setting dataDir "$ZOOCFG")" || exit
log_dir="$(setting dataLogDir "$ZOOCFG")"
if [ -z "$data_dir" ]; then
    echo "Unable to determine dataDir from $ZOOCFG"
    exit 1
fi

if [ -n "$force" ]; then
    echo "Force enabled, data/txnlog directories will be re-initialized"
elif [ -d "$data_dir/version-2" ]; then
    echo "ZooKeeper data directory already exists at $data_dir (or use --force to force re-initialization)"
    exit 1
elif [ -n "$log_dir" ] && [ -d "$log_dir/version-2" ]; then
    echo "ZooKeeper txnlog directory already exists at $log_dir (or use --force to force re-initialization)"
    exit 1
fi

for dir in "$data_dir" ${log_dir:+"$log_dir"}; do
    rm -rf "$dir/myid" "$dir/version-2"
    mkdir -p "$dir"
    (umask o-rwx && mkdir "$dir/version-2")
done

if [ -n "$myid" ]; then
    echo "Using myid of $myid"
    echo "$myid" > "$data_dir/myid"
else
    echo "No myid provided, be sure to specify it in $data_dir/myid if using non-standalone"
fi
# An empty file would also let a replaced disk elect a member that lacks acknowledged writes.
echo "new database" > "$data_dir/initialize"
