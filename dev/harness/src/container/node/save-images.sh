#!/usr/bin/env bash
# Writes the images of engine.sh, and one for the pods' sandboxes, to ARCHIVE:
#
#     save-images.sh ARCHIVE IMAGE...
set -euo pipefail
podman image exists pause:local || tar -C /usr/bin -c catatonit |
    podman import --quiet --change 'ENTRYPOINT ["/catatonit", "-P"]' - localhost/pause:local > /dev/null
rm -f "$1"
podman save --quiet --multi-image-archive --output "$@" pause:local
