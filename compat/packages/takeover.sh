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

dpkg --install /test/rookeeper.deb
install -D -m 0644 /usr/share/rookeeper/takeover.conf "$drop_in"
expect_equal "$(systemd-analyze verify rookeeper.service 2>&1)" ""

# Debian's zoo.cfg has its dataDir in /tmp. Rookeeper must refuse it instead of starting empty.
start_zookeeper
rookeeper create /java data
/etc/init.d/zookeeper stop
spawn_service
wait_until grep 'cannot start' /tmp/service.log
reap_service
expect_equal "$service_code" 3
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

start_service
wait_until grep -x STATUS=leader /tmp/notifications
expect_equal "$(rookeeper get /java)" data
rookeeper create /rust data
stop_service

rm /var/lib/zookeeper/version-2/rookeeper.synced
start_zookeeper
expect_equal "$(rookeeper get /rust)" data
rookeeper create /back data
/etc/init.d/zookeeper stop

cp -RL /var/lib/zookeeper/. /var/lib/rookeeper/
sed 's|/var/lib/zookeeper|/var/lib/rookeeper|' /etc/zookeeper/conf/zoo.cfg > /etc/rookeeper/zoo.cfg
chown -R rookeeper: /var/lib/rookeeper /etc/rookeeper
rm "$drop_in"
dpkg --purge zookeeperd zookeeper
[ ! -e /var/lib/zookeeper ]
start_service
wait_until grep -x STATUS=leader /tmp/notifications
expect_equal "$(rookeeper get /java) $(rookeeper get /rust) $(rookeeper get /back)" "data data data"
stop_service
