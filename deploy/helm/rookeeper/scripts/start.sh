#!/bin/bash
# Chooses the server lines for this pod, writes zoo.cfg, and becomes the server.
# shellcheck source-path=SCRIPTDIR
source "${0%/*}/common.sh"
umask 007

[[ -x $IMAGE_PROGRAM ]] || exec "${0%/*}/start-older-image.sh" "$@"
exec "$IMAGE_PROGRAM" start "$@"
