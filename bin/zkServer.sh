#!/usr/bin/env bash
# Starts a server, stops it, and says how it is.

ZOOBINDIR="$(dirname "$(readlink -f "${BASH_SOURCE-$0}")")"
. "$ZOOBINDIR/zkEnv.sh"

# A bare name is looked up beside the others, one with a directory is taken as it is.
case "$2" in
    '') ;;
    */*) ZOOCFG="$2" ;;
    *) ZOOCFG="$ZOOCFGDIR/$2" ;;
esac

export SERVER_JVMFLAGS JVMFLAGS
USER="${USER:-$(id -un)}"
HOSTNAME="${HOSTNAME:-$(hostname)}"

usage() {
    echo "Usage: $0 [--config <conf-dir>] {start|start-foreground|stop|version|restart|status|print-cmd}" >&2
}

prepare() {
    echo "Using config: $ZOOCFG" >&2
    data_dir="$(setting dataDir "$ZOOCFG")" || exit
    log_dir="$(setting dataLogDir "$ZOOCFG")"
    if [ -n "$ZOO_DATADIR_AUTOCREATE_DISABLE" ]; then
        autocreate=-Dzookeeper.datadir.autocreate=false
        if [ ! -d "$data_dir/version-2" ]; then
            echo "ZooKeeper data directory is missing at $data_dir fix the path or run initialize"
            exit 1
        fi
        if [ -n "$log_dir" ] && [ ! -d "$log_dir/version-2" ]; then
            echo "ZooKeeper txnlog directory is missing at $log_dir fix the path or run initialize"
            exit 1
        fi
    fi
    # Apache's script resolves no escapes, and both scripts must find the same pid file.
    pid_dir="$(setting dataDir "$ZOOCFG" --raw)"
    ZOOPIDFILE="${ZOOPIDFILE:-${pid_dir:-.}/zookeeper_server.pid}"
    mkdir -p "$(dirname "$ZOOPIDFILE")" "$ZOO_LOG_DIR"
    log="$ZOO_LOG_DIR/${ZOO_LOG_FILE:-zookeeper-$USER-server-$HOSTNAME.log}"
    out="$ZOO_LOG_DIR/zookeeper-$USER-server-$HOSTNAME.out"
    # On macOS, ps does not show the working directory that a relative path depends on.
    [[ "$OSTYPE" != darwin* || "$ZOOCFG" = /* ]] || ZOOCFG="$PWD/$ZOOCFG"
    # Scripts look for "java" and the main class in the output of ps. The property also makes the
    # server list itself in jps.
    main=(-Dsun.java.command=QuorumPeerMain org.apache.zookeeper.server.quorum.QuorumPeerMain)
    server=("$ROOKEEPER" server --log-file "$log" --log-console $autocreate "${main[@]}" "$ZOOCFG")
}

# Succeeds if process $pid is this server, on a system without /proc. Exits if ps cannot tell.
is_running_by_ps() {
    local utf8 line config
    # In other locales, ps escapes the characters of a path that are not ASCII.
    utf8="$(locale -a 2> /dev/null | grep -iE '^(C|en_US)\.utf-?8$' | head -n 1)"
    # With -p, a missing process and a failure of ps would have the same exit code.
    if ! line="$(LC_ALL="$utf8" ps -A -ww -o pid= -o args=)" || [ -z "$line" ]; then
        echo "Error: cannot tell whether process $pid is this server: ps failed." >&2
        exit 1
    fi
    line="$(LC_ALL=C sed -n "s/^ *$pid  *//p" <<< "$line")"
    case "$line" in
        *'zkServer.sh '*start-foreground*) return 0 ;;
        *' org.apache.zookeeper.server.'*) ;;
        *'rookeeper server '*)
            local program="${line%%rookeeper server *}rookeeper"
            [[ "$program" != *' '* || -x "$program" ]] || return 1
            ;;
        *) return 1 ;;
    esac
    [ "$ZOOPIDFILE" = "$pid_dir/zookeeper_server.pid" ] || return 0
    # ps joins the arguments with spaces, so the last one is the longest suffix that names a file.
    while [[ "$line" = *' /'* ]]; do
        line="/${line#* /}"
        [ -f "$line" ] || continue
        config="$(setting dataDir "$line")" || exit
        [ "$config" = "$data_dir" ] || [ "$config" -ef "$data_dir" ]
        return
    done
    echo "Error: cannot find the configuration of process $pid; kill it if it is this server, and remove $ZOOPIDFILE" >&2
    exit 1
}

# Succeeds if the pid file names a running server, and sets pid. The number in a stale file may
# belong to another program by now, or to another server on this machine.
is_running() {
    local words config
    pid="$(cat "$ZOOPIDFILE" 2> /dev/null)"
    pid="${pid//[[:space:]]/}"
    [[ "$pid" =~ ^[0-9]+$ ]] || return 1
    if [[ "$OSTYPE" = darwin* ]]; then
        is_running_by_ps
        return
    fi
    words="$(tr '\0' '\n' 2> /dev/null < "/proc/$pid/cmdline")"
    case "${words#*$'\n'}"$'\n' in
        $'server\n--log-file\n'* | *zkServer.sh$'\n'*start-foreground$'\n'*) ;;
        server$'\n'*) [[ "${words%%$'\n'*}" = *rookeeper* ]] || return 1 ;;
        *org.apache.zookeeper.server.*) ;;
        *) return 1 ;;
    esac
    [ "$ZOOPIDFILE" = "$pid_dir/zookeeper_server.pid" ] || return 0
    config="${words##*$'\n'}"
    [[ "$config" = /* ]] || config="/proc/$pid/cwd/$config"
    [ "$config" -ef "$ZOOCFG" ] || [[ "$words" = *zkServer.sh*start-foreground* ]] && return 0
    config="$(setting dataDir "$config")"
    [ "$config" = "$data_dir" ] || [ "$config" -ef "$data_dir" ]
}

start() {
    printf 'Starting zookeeper ... '
    if is_running; then
        echo "already running as process $pid."
        exit 1
    fi
    ready="$ZOOPIDFILE.ready"
    rm -f "$ready"
    # This copy of the log is closed to other users, like the server's own file.
    (umask o-rwx && : >> "$out") 2> /dev/null
    ROOKEEPER_READY_FILE="$ready" nohup "${server[@]}" > "$out" 2>&1 < /dev/null &
    if ! printf %s $! > "$ZOOPIDFILE"; then
        echo FAILED TO WRITE PID
        exit 1
    fi
    sleep 1
    # Loading the data and opening the ports can fail much later.
    deadline=$((SECONDS + ${ZOO_START_TIMEOUT:-60}))
    while [ ! -e "$ready" ] && [ $SECONDS -lt $deadline ] && kill -0 $! 2> /dev/null; do
        sleep 0.1
    done
    if ! kill -0 $! 2> /dev/null; then
        rm -f "$ZOOPIDFILE" "$ready"
        echo FAILED TO START
        # Its log says why.
        tail -n 3 "$out" >&2
        exit 1
    fi
    echo STARTED
    [ -e "$ready" ] || echo "The server is still starting, and may yet fail; see $log" >&2
    rm -f "$ready"
}

# Succeeds once process $pid has released its files and ports. It stays a zombie if its parent never
# waits, like `tail -f` in a container. The first thread is a zombie before the others have exited.
has_exited() {
    kill -0 "$pid" 2> /dev/null || return 0
    [ "$(grep -scE '^(State:[[:space:]]+Z|Threads:[[:space:]]+1$)' "/proc/$pid/status")" = 2 ]
}

stop() {
    printf 'Stopping zookeeper ... '
    if [ ! -f "$ZOOPIDFILE" ]; then
        echo "no zookeeper to stop (could not find file $ZOOPIDFILE)"
        return
    fi
    if ! is_running; then
        rm "$ZOOPIDFILE"
        echo STOPPED
        echo "The server was not running: process '$pid' is not this server. Removed the stale $ZOOPIDFILE" >&2
        return
    fi
    if ! kill "$pid"; then
        echo "still running as process $pid."
        exit 1
    fi
    # It finishes its log and its snapshot first.
    for _ in $(seq 600); do
        if has_exited; then
            rm "$ZOOPIDFILE"
            echo STOPPED
            return
        fi
        sleep 0.1
    done
    echo "still running as process $pid."
    exit 1
}

# Sets address, port and is_secure. A plaintext port is preferred.
find_client_port() {
    is_secure=false
    address="$(setting clientPortAddress "$ZOOCFG")"
    port="$(setting clientPort "$ZOOCFG")"
    if [ -z "$port" ]; then
        # It may stand behind the server's own line: server.1=host:2888:3888;address:2181
        line="server.$(tr -cd '0-9\n' 2> /dev/null < "$data_dir/myid" | grep -m 1 .)"
        client="$(setting "$line" "$ZOOCFG")"
        if [ "${client#*;}" = "$client" ]; then
            echo "Client port not found in static config file. Looking in dynamic config file."
            client="$(setting "$line" "$(setting dynamicConfigFile "$ZOOCFG")")"
        fi
        if [ "${client#*;}" = "$client" ]; then
            echo "Client port not found. Looking for secureClientPort in the static config."
            address="$(setting secureClientPortAddress "$ZOOCFG")"
            port="$(setting secureClientPort "$ZOOCFG")"
            is_secure=true
            [ -z "$port" ] || return 0
            echo "Unable to find either secure or unsecure client port in any configs. Terminating."
            exit 1
        fi
        client="${client#*;}"
        # A secure port may follow the plain one, or stand alone: ;2181;2281 or ;;2281
        case "$client" in \;*) client="${client#;}" is_secure=true ;; esac
        client="${client%%;*}"
        port="${client##*:}"
        [ "$client" = "$port" ] || address="${client%:*}"
    fi
}

srvr_in_plaintext() {
    exec 2> /dev/null 3<> "/dev/tcp/$address/$port" || exit
    printf srvr >&3
    while IFS= read -r -t 10 line <&3; do
        echo "$line"
    done
}

# As in Apache's script, CLIENT_JVMFLAGS names the stores. The request holds no secret, and the
# certificate need not name localhost.
srvr_in_tls() {
    [[ "$address" != *:* ]] || address="[$address]"
    CLIENT_JVMFLAGS="-Dzookeeper.ssl.hostnameVerification=false $CLIENT_JVMFLAGS" \
        "$ROOKEEPER" 4lw srvr --tls -Dzookeeper.sasl.client=false --server "$address:$port" 2>&1
}

status() {
    find_client_port
    address="${address:-localhost}"
    echo "Client port found: $port. Client address: $address. Client SSL: $is_secure."
    address="${address//[][]/}"
    # The C library takes a scope only on a link-local address.
    [[ "$address" = [fF][eE][89abAB]* ]] || address="${address%\%*}"
    if $is_secure; then
        answer="$(srvr_in_tls)"
    else
        answer="$(srvr_in_plaintext)"
    fi
    mode="$(grep '^Mode:' <<< "$answer")"
    if [ -z "$mode" ]; then
        echo "Error contacting service. It is probably not running."
        if [[ "$answer" = *'not currently serving requests'* || "$answer" = *'has no quorum'* ]]; then
            echo "The server is running, but not serving: it has no quorum, or is still loading or syncing. See $log" >&2
        elif $is_secure; then
            echo "$answer" >&2
            echo "TLS needs -Dzookeeper.ssl.trustStore.location and -Dzookeeper.ssl.keyStore.location in CLIENT_JVMFLAGS." >&2
        elif is_running; then
            echo "The server is running as process $pid, but does not answer; it may still be loading. See $log" >&2
        fi
        exit 1
    fi
    echo "$mode"
}

case "$1" in
    start)
        prepare
        start
        ;;
    start-foreground)
        prepare
        # To be read here, and not in a file.
        unset 'server[2]' 'server[3]' 'server[4]'
        [ -n "$ZOO_NOEXEC" ] || exec "${server[@]}"
        "${server[@]}"
        ;;
    stop)
        prepare
        stop
        ;;
    restart)
        prepare
        stop
        sleep 3
        start
        ;;
    status)
        prepare
        status
        ;;
    print-cmd)
        prepare
        printf '"%s" ' "${server[@]}"
        echo "> \"$out\" 2>&1 < /dev/null"
        ;;
    version)
        version="$("$ROOKEEPER" --version)" || exit
        echo "$version"
        echo "Apache ZooKeeper, version ${version#* }"
        ;;
    *)
        usage
        ;;
esac
