# shellcheck shell=bash source-path=SCRIPTDIR
# The upgrade of the last release's RPM, and the way back.
# shellcheck source=common.sh
. /test/common.sh

rpm --install --nodeps /test/old.rpm
systemctl enable rookeeper
use_and_configure

# Until the next release, both packages have the same version.
replace_release rpm --upgrade --nodeps --replacepkgs --replacefiles /test/rookeeper.rpm
replace_release rpm --upgrade --nodeps --replacepkgs --replacefiles --oldpackage /test/old.rpm
