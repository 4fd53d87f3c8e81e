# Where everything is. The other scripts read this; so do conf/zookeeper-env.sh and conf/java.env, which may set any of it.

# Our scripts set this first, because a profile may export it for another installation.
ZOOBINDIR="${ZOOBINDIR:-$(cd "$(dirname "${BASH_SOURCE-$0}")" && pwd)}"
# Apache's scripts set these and confdir before they read the two files, which may use them.
ZOOBIN="$ZOOBINDIR"
ZOOKEEPER_PREFIX="$ZOOBINDIR/.."

# --config DIR names the directory of the configuration.
if [ "$1" = --config ] && [ $# -gt 1 ]; then
    confdir="$2"
    ZOOCFGDIR="$confdir"
    shift 2
fi
# Packages keep the configuration in etc/zookeeper.
if [ -z "$ZOOCFGDIR" ] && [ -d "$ZOOBINDIR/../etc/zookeeper" ]; then
    if [ ! -e "$ZOOBINDIR/../conf" ] ||
        { [ ! -e "$ZOOBINDIR/../conf/${ZOOCFG:-zoo.cfg}" ] && [ -e "$ZOOBINDIR/../etc/zookeeper/${ZOOCFG:-zoo.cfg}" ]; }; then
        ZOOCFGDIR="$ZOOBINDIR/../etc/zookeeper"
    fi
fi
ZOOCFGDIR="${ZOOCFGDIR:-$ZOOBINDIR/../conf}"

{ grep -ls $'\r' "$ZOOCFGDIR/zookeeper-env.sh" "$ZOOCFGDIR/java.env" || true; } |
    sed 's/.*/Warning: & has Windows line endings, which become part of its values; save it with LF./' >&2

[ -f "$ZOOCFGDIR/zookeeper-env.sh" ] && . "$ZOOCFGDIR/zookeeper-env.sh"

ZOOCFG="$ZOOCFGDIR/${ZOOCFG:-zoo.cfg}"

# What stands there for a JVM is left out by the server; properties count.
[ -f "$ZOOCFGDIR/java.env" ] && . "$ZOOCFGDIR/java.env"

ZOO_LOG_DIR="${ZOO_LOG_DIR:-$ZOOBINDIR/../logs}"
ROOKEEPER="${ROOKEEPER:-$ZOOBINDIR/rookeeper}"

if [ ! -x "$ROOKEEPER" ]; then
    echo "Error: there is no $ROOKEEPER; ROOKEEPER may say where it is." >&2
    exit 1
fi

# setting KEY FILE [--raw]: prints the value that the server reads.
setting() {
    "$ROOKEEPER" read-setting "${@:3}" -- "$1" "$2" && return
    echo "Error: $ROOKEEPER cannot read settings for these scripts; use the scripts of its release." >&2
    return 1
}
