# shellcheck shell=bash source-path=SCRIPTDIR
# The takeover from Debian's zookeeperd, the way back, and the move to Rookeeper's own directories,
# as docs/operations/packages.md describes them.
# shellcheck source=common.sh
. /test/common.sh

drop_in=/etc/systemd/system/rookeeper.service.d/takeover.conf

start_zookeeper() {
    /etc/init.d/zookeeper start
    wait_until rookeeper ls /
    rookeeper 4lw srvr | grep -F 'version: 3.8.'
}

# Runs the commands of a step of "Remove ZooKeeper" in the installed manual.
run_removal_step() {
    local commands
    commands="$(sed -n '/^### Remove ZooKeeper/,/^## /p' /usr/share/doc/rookeeper/docs/operations/packages.md |
        awk -v step="$1" '/^[0-9]\. / { at = $1 + 0 } /```/ { code = !code; next } code && at == step')"
    [ -n "$commands" ]
    eval "$commands"
}

# Stands in for sudo, and for the commands that need systemd or a terminal.
sudo() {
    case "$*" in
        "-u "*) runuser -u "$2" -- "${@:3}" ;;
        "apt purge "*) dpkg --purge "${@:3}" ;;
        "systemctl daemon-reload") ;;
        "systemctl start rookeeper") start_member ;;
        "systemctl stop rookeeper") stop_service ;;
        *) "$@" ;;
    esac
}

start_member() {
    start_service
    wait_until grep -x STATUS=leader /tmp/notifications
}

dpkg --install /test/rookeeper.deb

# A trial leaves data in Rookeeper's own directory.
start_service
for number in $(seq 20); do rookeeper create "/trial$number" > /dev/null; done
stop_service

install -D -m 0644 /usr/share/rookeeper/takeover.conf "$drop_in"
expect_equal "$(systemd-analyze verify rookeeper.service 2>&1)" ""

# Debian's zoo.cfg has its dataDir in /tmp. Rookeeper must refuse it instead of starting empty.
start_zookeeper
rookeeper create /java data
/etc/init.d/zookeeper stop
expect_refusal 3 /tmp/zookeeper
mv /tmp/zookeeper/version-2 /var/lib/zookeeper/
sed -i 's|^dataDir=.*|dataDir=/var/lib/zookeeper|' /etc/zookeeper/conf/zoo.cfg

# That directory's myid is a link to a placeholder text, which is invalid even when standalone.
runuser -u zookeeper -- rookeeper doctor /etc/zookeeper/conf/zoo.cfg > /tmp/doctor 2>&1 || true
grep 'replace this text' /tmp/doctor
echo 7 > /etc/zookeeper/conf/myid

# From here on it is a member, so that the id matters.
printf '%s\n' standaloneEnabled=false server.7=localhost:2888:3888 >> /etc/zookeeper/conf/zoo.cfg
start_zookeeper
runuser -u zookeeper -- rookeeper doctor /etc/zookeeper/conf/zoo.cfg
/etc/init.d/zookeeper stop

start_member
expect_equal "$(rookeeper get /java)" data
rookeeper create /rust data
stop_service

rm /var/lib/zookeeper/version-2/rookeeper.synced
start_zookeeper
expect_equal "$(rookeeper get /rust)" data
rookeeper create /back data
/etc/init.d/zookeeper stop

# The removal must cope with a dataLogDir whose name starts like dataDir's, and with a dynamic file.
install -d -m 0750 -o zookeeper -g zookeeper /var/lib/zookeeper-log{,/version-2}
mv /var/lib/zookeeper/version-2/log.* /var/lib/zookeeper-log/version-2/
echo ReadWritePaths=/var/lib/zookeeper-log >> "$drop_in"
echo 'server.7=localhost:2888:3888;2181' > /etc/zookeeper/conf/zoo.cfg.dynamic
sed -i -e '/^clientPort=/d' -e 's|^server.7=.*|dynamicConfigFile=/etc/zookeeper/conf/zoo.cfg.dynamic|' \
    -e '$a dataLogDir=/var/lib/zookeeper-log' /etc/zookeeper/conf/zoo.cfg
start_member

run_removal_step 1 > /tmp/original
run_removal_step 2
run_removal_step 3
run_removal_step 4 > /tmp/copy
grep 'znodes as of' /tmp/original
expect_equal "$(grep 'znodes as of' /tmp/copy)" "$(grep 'znodes as of' /tmp/original)"
expect_equal "$(ls /var/lib/rookeeper/version-2)" "$(ls /var/lib/zookeeper/version-2)"
run_removal_step 5
run_removal_step 6
[ ! -e /var/lib/zookeeper ]
[ ! -e /var/log/zookeeper ]
[ -d /var/lib/rookeeper.old/version-2 ]
stop_service
rm -r /etc/zookeeper
start_member
expect_equal "$(rookeeper get /java) $(rookeeper get /rust) $(rookeeper get /back)" "data data data"
expect_failure rookeeper get /trial1
rookeeper create /moved data
stop_service
