# shellcheck shell=bash
# Starts and stops rookeeper.service in place of systemd, from the installed unit and its drop-ins:
# the command, the user, the environment, the writable paths and the notification socket.

# Prints the values of a setting, one on each line. An empty value resets the list.
unit_values() {
    local file values=()
    for file in /usr/lib/systemd/system/rookeeper.service /etc/systemd/system/rookeeper.service.d/*.conf; do
        [ -e "$file" ] || continue
        while IFS= read -r line; do
            case "$line" in
                "$1=") values=() ;;
                "$1="*) values+=("${line#*=}") ;;
            esac
        done < "$file"
    done
    printf '%s\n' "${values[@]}"
}

# Replaces the shell with the unit's command. The arguments are a program that wraps it.
exec_service() {
    local name path
    for name in $(unit_values StateDirectory); do mount --bind "/var/lib/$name"{,}; done
    for name in $(unit_values LogsDirectory); do mount --bind "/var/log/$name"{,}; done
    for path in $(unit_values ReadWritePaths); do mount --bind "${path#-}"{,}; done
    mount -o remount,bind,ro /
    set -a
    eval "$(unit_values Environment)"
    path="$(unit_values EnvironmentFile)"
    # shellcheck source=/dev/null
    . "${path#-}"
    # shellcheck disable=SC2034
    NOTIFY_SOCKET=/run/notify WATCHDOG_USEC=$(($(unit_values WatchdogSec) * 1000000))
    set +a
    umask "$(unit_values UMask)"
    eval "set -- \"\$@\" $(unit_values ExecStart)"
    exec setpriv --reuid "$(unit_values User | tail -n 1)" --regid "$(unit_values Group | tail -n 1)" \
        --init-groups --no-new-privs --bounding-set=-all "$@"
}

spawn_service() {
    rm -f /run/notify
    # shellcheck disable=SC2016
    perl -MIO::Socket::UNIX -e '
        umask 0; $| = 1;
        my $socket = IO::Socket::UNIX->new(Type => SOCK_DGRAM, Local => "/run/notify") or die $!;
        print $message while defined $socket->recv($message, 4096);' > /tmp/notifications &
    listener_pid=$!
    wait_until test -S /run/notify
    unshare --mount bash -euc "$(declare -f unit_values exec_service); exec_service \"\$@\"" service "$@" \
        > /tmp/service.log 2>&1 &
    service_pid=$!
}

# Sets service_code to the exit code of the service.
reap_service() {
    service_code=0
    wait "$service_pid" || service_code=$?
    kill "$listener_pid"
    wait "$listener_pid" || true
}

# shellcheck disable=SC2120
start_service() {
    spawn_service "$@"
    wait_until grep -x READY=1 /tmp/notifications
    wait_until grep -x WATCHDOG=1 /tmp/notifications
    expect_equal "$(stat -c %U "/proc/$service_pid")" "$(unit_values User | tail -n 1)"
}

stop_service() {
    kill "$service_pid"
    wait_until grep -x STOPPING=1 /tmp/notifications
    reap_service
    unit_values SuccessExitStatus | grep -qw "$service_code"
    expect_equal "$(grep ERROR /tmp/service.log || true)" ""
}
