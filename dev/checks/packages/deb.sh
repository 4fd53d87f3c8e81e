# shellcheck shell=bash source-path=SCRIPTDIR
# The life of the Debian package, beside Debian's zookeeper and zookeeperd.
# shellcheck source=common.sh
. /test/common.sh

dpkg --install /test/rookeeper.deb
check_installed
systemctl enable rookeeper
use_and_configure

# The next version has other defaults.
dpkg-deb --raw-extract /test/rookeeper.deb /tmp/next
sed -i 's/^Version: .*/&+next/' /tmp/next/DEBIAN/control
echo '# next' | tee -a /tmp/next/etc/default/rookeeper >> /tmp/next/usr/share/rookeeper/conf/zoo_sample.cfg
dpkg-deb -Znone --build /tmp/next /tmp/next.deb
dpkg --force-confold --install /tmp/next.deb
grep -q skipACL /etc/default/rookeeper
expect_equal "$(systemctl is-enabled rookeeper)" enabled
check_state

# Even an administrator who takes every new file keeps zoo.cfg.
dpkg --remove rookeeper
[ ! -e /usr/bin/rookeeper ]
[ ! -e /usr/share/rookeeper ]
dpkg --force-confnew --install /test/rookeeper.deb
check_state

find /var/lib/rookeeper -type f -exec sha256sum {} + > /tmp/data.sums
cp -a /etc/rookeeper /tmp/configuration
dpkg --purge rookeeper
expect_equal "$(find /etc /usr -name '*rookeeper*')" ""
sha256sum --check --quiet /tmp/data.sums
expect_equal "$(stat -c %U /var/lib/rookeeper)" rookeeper
expect_equal "$(dpkg --verify zookeeper zookeeperd)" ""

install_over_member dpkg --install /test/rookeeper.deb
check_installed
cp -aT /tmp/configuration /etc/rookeeper
check_state
