# shellcheck shell=bash source-path=SCRIPTDIR
# The upgrade of the last release's Debian package, and the way back.
# shellcheck source=common.sh
. /test/common.sh

dpkg --install /test/old.deb
systemctl enable rookeeper
use_and_configure

replace_release dpkg --force-confold --install /test/rookeeper.deb
replace_release dpkg --force-confold --install /test/old.deb
