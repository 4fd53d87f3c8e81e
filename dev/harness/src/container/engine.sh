#!/usr/bin/env bash
# Runs a program with Podman and the images of some build contexts:
#
#     engine.sh STATE CONTEXTS PROGRAM [ARGUMENT]...
#
# Each folder NAME in CONTEXTS becomes the image rookeeper:NAME. No image is pulled, and nothing is
# installed: STATE gets Debian's packages, a minimal root in place of debian:12-slim, and the layers.
# The engine has its own mount, network and process namespaces, and no control groups, so it leaves
# this machine's alone, and every container ends with the program.
set -euo pipefail
umask 022
PATH=$PATH:/usr/sbin:/sbin
state=$1 contexts=$2

# download FOLDER ARGUMENT...
download() {
    mkdir -p "$1/partial"
    apt-get install --yes --download-only --no-install-recommends \
        -o Debug::NoLocking=1 -o "Dir::Cache::archives=$1" "${@:2}"
}

fetch() {
    local name
    rm -rf "${state:?}"/{debs,tools,base,repo,var}
    download "$state/debs" --reinstall podman crun netavark aardvark-dns catatonit iptables debootstrap
    for name in "$state"/debs/*.deb; do dpkg --extract "$name" "$state/tools"; done
    for name in iptables ip6tables; do ln -s xtables-nft-multi "$state/tools/usr/sbin/$name"; done
    DEBOOTSTRAP_DIR=$state/tools/usr/share/debootstrap unshare --mount \
        "$state/tools/usr/sbin/debootstrap" --variant=minbase bookworm "$state/base"
    # The build has no network, so the Dockerfile's packages come from a folder.
    download "$state/repo" -o "Dir::State::status=$state/base/var/lib/dpkg/status" \
        ca-certificates curl netcat-openbsd openssl wget
    (cd "$state/repo" && dpkg-scanpackages . > Packages)
    echo 'deb [trusted=yes] file:/repo ./' > "$state/base/etc/apt/sources.list"
    touch "$state/fetched"
}

mount_engine() {
    local name
    echo 'nameserver 127.0.0.1' > "$state/tools/etc/resolv.conf"
    cp "${0%/*}/containers.conf" "$state/tools/etc/containers/"
    ip link set lo up
    for name in usr etc; do mount -t overlay overlay -o "lowerdir=$state/tools/$name:/$name" "/$name"; done
    for name in /run /dev/shm; do mount -t tmpfs tmpfs "$name"; done
    mkdir -p "$state/var/tmp"
    ln -sfn /run "$state/var/run"
    mount --bind "$state/var" /var
    mount --bind -o ro "$(findmnt -nft cgroup2 -o TARGET)" /sys/fs/cgroup
}

build_images() {
    local context
    podman rm --all --force
    podman volume rm --all
    podman image exists debian:12-slim || tar -C "$state/base" -c . | podman import - debian:12-slim
    for context in "$contexts"/*; do
        podman build --pull=never --format docker --isolation chroot --volume "$state/repo:/repo:ro" \
            --file "$context/deploy/docker/Dockerfile" --tag "rookeeper:${context##*/}" "$context"
    done
    podman image prune --force --filter until=24h
}

if [[ -z ${ROOKEEPER_IN_ENGINE-} ]]; then
    [[ -e $state/fetched ]] || fetch
    ROOKEEPER_IN_ENGINE=1 exec unshare --mount --net --pid --fork --mount-proc --kill-child "$0" "$@"
fi

mount_engine
echo "building the images; the log is $state/build.log"
build_images > "$state/build.log" 2>&1
export DOCKER_HOST=unix:///run/podman.sock DISABLE_HC_SYSTEMD=true
podman system service --time 0 "$DOCKER_HOST" 2> "$state/service.log" &
timeout 60 sh -c 'until [ -S /run/podman.sock ]; do sleep 0.1; done'
# This shell stays as process 1, which reaps the engine's monitors.
"${@:3}" || exit
