#!/bin/bash
# Runs a client command as the super user, with the ensemble's addresses and certificates:
#
#   /chart/admin.sh cluster list
set -euo pipefail
# shellcheck source-path=SCRIPTDIR
source "${0%/*}/common-older-image.sh"

as_super_user "$(replica_count)" "$@"
