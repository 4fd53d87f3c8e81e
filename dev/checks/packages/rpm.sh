# shellcheck shell=bash source-path=SCRIPTDIR
# The life of the RPM. The root is Debian's, so RPM's database knows none of the dependencies.
# shellcheck source=common.sh
. /test/common.sh

rpm --install --nodeps /test/rookeeper.rpm
expect_equal "$(rpm --verify --nodeps rookeeper)" ""
check_installed
systemctl enable rookeeper
use_and_configure

# The next release has other defaults.
mkdir /tmp/next
rpm2archive --nocompression - < /test/rookeeper.rpm | tar -xC /tmp/next
echo '# next' | tee -a /tmp/next/etc/default/rookeeper >> /tmp/next/usr/share/rookeeper/conf/zoo_sample.cfg
sed -i 's/w6.xzdio/w.ufdio/' /test/rookeeper.spec
rpmbuild -bb --quiet --define '_topdir /tmp/build' --define 'package_root /tmp/next' \
    --define "package_version $(rpm --query --queryformat '%{VERSION}' rookeeper)" \
    --define "package_maintainer $(rpm --query --queryformat '%{PACKAGER}' rookeeper)" \
    --define 'package_release 2' --define "package_date $(date '+%a %b %d %Y')" /test/rookeeper.spec
rpm --upgrade --nodeps /tmp/build/RPMS/*/*.rpm
expect_equal "$(rpm --query --queryformat '%{RELEASE}' rookeeper)" 2
grep -q skipACL /etc/default/rookeeper
expect_equal "$(systemctl is-enabled rookeeper)" enabled
check_state

rpm --erase rookeeper
expect_equal "$(find /etc/systemd /usr -name '*rookeeper*')" ""
grep -q skipACL /etc/default/rookeeper.rpmsave
rpm --install --nodeps /test/rookeeper.rpm
check_state

rpm --erase rookeeper
rm /etc/rookeeper/zoo.cfg
install_over_member rpm --install --nodeps /test/rookeeper.rpm
