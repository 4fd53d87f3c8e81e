# shellcheck shell=bash source-path=SCRIPTDIR
# The upgrade of the last release's RPM, and the way back.
# shellcheck source=common.sh
. /test/common.sh

rpm --install --nodeps /test/old.rpm
systemctl enable rookeeper
use_and_configure

replace_release rpm --upgrade --nodeps /test/rookeeper.rpm
replace_release rpm --upgrade --nodeps --oldpackage /test/old.rpm
