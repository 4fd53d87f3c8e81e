# shellcheck shell=bash source-path=SCRIPTDIR
# Assertions and steps that the scenarios share. They run inside the scratch root of run.sh.
set -Eeuo pipefail
if [ "$0" != "/test/${0##*/}" ] || [ $$ != 1 ]; then
    echo "error: a scenario changes the system; start it with run.sh" >&2
    exit 2
fi
trap 'echo "failed at ${BASH_SOURCE[0]}:$LINENO: $BASH_COMMAND"; tail -n 20 /tmp/service.log' ERR
touch /tmp/service.log
replacements=0

# shellcheck source=service.sh
. /test/service.sh

expect_equal() {
    [ "$1" = "$2" ] || { echo "expected '$2', found '$1'"; return 1; }
}

expect_failure() {
    if "$@" > /dev/null 2>&1; then
        echo "expected a failure: $*"
        return 1
    fi
}

wait_until() {
    local deadline=$((SECONDS + 120))
    until "$@" > /dev/null 2>&1; do
        [ $SECONDS -lt $deadline ] || { echo "timed out waiting for: $*"; return 1; }
        sleep 0.1
    done
}

listening_sockets() {
    awk '$4 == "0A"' /proc/net/tcp*
}

# Prints the relative links of the installed manual whose target is missing.
dead_links() {
    local page link
    grep -roE --include='*.md' '\]\([^):#]+[)#]' /usr/share/doc/rookeeper > /tmp/links || echo "no links"
    while IFS=: read -r page link; do
        [ -e "${page%/*}/${link:2:-1}" ] || echo "$page: ${link:2:-1}"
    done < /tmp/links
}

# Checks a first installation, and that it has left ZooKeeper's port alone.
check_installed() {
    expect_equal "$(systemctl is-enabled rookeeper || true)" disabled
    expect_equal "$(listening_sockets)" ""
    expect_equal "$(stat -c '%U:%G %a' /etc/rookeeper /var/{lib,log}/rookeeper | uniq)" "rookeeper:rookeeper 750"
    [ "$(id -u rookeeper)" -lt 1000 ]
    expect_equal "$(dead_links)" ""
    man --where rookeeper rookeeper-server > /dev/null
    bash -c '. /usr/share/bash-completion/completions/rookeeper && complete -p rookeeper' > /dev/null
    expect_equal "$(systemd-analyze verify rookeeper.service 2>&1)" ""
}

# Writes a znode, and edits both configuration files. The server then rewrites zoo.cfg.
use_and_configure() {
    start_service
    [ -n "$(listening_sockets)" ]
    /usr/share/rookeeper/bin/zkCli.sh create /standalone data > /dev/null
    /usr/share/rookeeper/bin/zkServer.sh status | grep -x 'Mode: standalone'
    stop_service

    echo 'SERVER_JVMFLAGS="-Dzookeeper.skipACL=yes -Dzookeeper.snapCount=10"' >> /etc/default/rookeeper
    printf '%s\n' reconfigEnabled=true standaloneEnabled=false 'server.1=localhost:2888:3888;2181' \
        >> /etc/rookeeper/zoo.cfg
    echo 1 > /var/lib/rookeeper/myid
    start_service
    wait_until grep -x STATUS=leader /tmp/notifications
    # This needs the skipACL of /etc/default/rookeeper.
    rookeeper shell reconfig -add 'server.2=localhost:2889:3889:observer;2182' > /dev/null
    wait_until grep server.2 /etc/rookeeper/zoo.cfg.dynamic.*
    rookeeper create /member data > /dev/null
    stop_service
    grep -q ^dynamicConfigFile= /etc/rookeeper/zoo.cfg
    sha256sum /etc/rookeeper/* > /tmp/configuration.sums
}

# Starts the service, and expects it to exit with this code and a message that has this text.
expect_refusal() {
    spawn_service
    wait_until grep "cannot start.*$2" /tmp/service.log
    reap_service
    expect_equal "$service_code" "$1"
}

# Runs an installation command over a member's data without its zoo.cfg.
install_over_member() {
    "$@" > /tmp/installation
    [ ! -e /etc/rookeeper/zoo.cfg ]
    grep /var/lib/rookeeper/myid /tmp/installation
    expect_refusal 2 zoo.cfg
}

# Checks the configuration and the data of use_and_configure.
check_state() {
    sha256sum --check --quiet /tmp/configuration.sums
    start_service
    wait_until grep -x STATUS=leader /tmp/notifications
    expect_equal "$(rookeeper get /standalone) $(rookeeper get /member)" "data data"
    rookeeper get /zookeeper/config | grep -c '^server.2=' > /dev/null
    stop_service
    sha256sum /etc/rookeeper/* > /tmp/configuration.sums
}

# Runs a command that installs another release while the service runs. The old process must serve
# on, and the next start must have the settings and the data of both.
replace_release() {
    local before znode="/release-$((++replacements))"
    before="$(rookeeper --version)"
    start_service
    wait_until grep -x STATUS=leader /tmp/notifications

    "$@"
    [ "$(rookeeper --version)" != "$before" ]
    kill -0 "$service_pid"
    rookeeper create "$znode" data > /dev/null
    stop_service

    grep -q skipACL /etc/default/rookeeper
    expect_equal "$(systemctl is-enabled rookeeper)" enabled
    expect_equal "$(dead_links)" ""
    check_state

    start_service
    wait_until grep -x STATUS=leader /tmp/notifications
    expect_equal "$(rookeeper get "$znode")" data
    stop_service
    sha256sum /etc/rookeeper/* > /tmp/configuration.sums
}
