#!/usr/bin/env bash
# Tests the Debian package and the RPM that `cargo xtask dist` has built for this machine.
#
#     dev/compat/packages/run.sh [lint | deb | unit | takeover | rpm]...
#
# Needs root, and Debian's lintian, mmdebstrap and rpmlint. Nothing is installed on this machine:
# each scenario runs in a temporary copy of a Debian 12 root, in its own mount, network and process
# namespaces. The root is built once, in target/package-root.
set -euo pipefail

here="$(dirname "$(readlink -f "$0")")"
target="${CARGO_TARGET_DIR:-$here/../../../target}"
root="$target/package-root"
deadline_s=900

fail() {
    echo "error: $*" >&2
    exit 2
}

# Prints the only file of target/dist that matches a pattern.
find_package() {
    local found
    found="$(compgen -G "$target/dist/$1")" || fail "no $1 in $target/dist; run cargo xtask dist"
    [ "$(wc -l <<< "$found")" = 1 ] || fail "more than one $1 in $target/dist"
    echo "$found"
}

build_root() {
    [ ! -d "$root" ] || return 0
    rm -rf "$root.partial"
    unshare --mount mmdebstrap --variant=minbase --include=man-db,rpm,strace,systemd,zookeeperd \
        bookworm "$root.partial"
    mv "$root.partial" "$root"
}

lint() {
    lintian --allow-root --fail-on error,warning "$deb" &&
        rpmlint --strict --config "$here/rpmlint.toml" "$rpm"
}

# Runs as process 1 of new namespaces, so the mounts and all processes end with the scenario.
enter() {
    local scenario="$1" scratch="$2"
    ip link set lo up
    mount -t tmpfs scratch "$scratch"
    mkdir "$scratch"/{upper,work,root}
    mount -t overlay root -o "lowerdir=$root,upperdir=$scratch/upper,workdir=$scratch/work" "$scratch/root"
    cd "$scratch/root"
    mount -t proc proc proc
    cp -r "$here" test
    cp "$deb" test/rookeeper.deb
    cp "$rpm" test/rookeeper.rpm
    cp "$here/../../../deploy/rpm/rookeeper.spec" test/
    echo "127.0.0.1 localhost $HOSTNAME" > etc/hosts
    : > etc/resolv.conf
    exec chroot . env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin bash "/test/$scenario.sh"
}

run() {
    if [ "$1" = lint ]; then
        lint
    else
        timeout --foreground --signal=KILL "$deadline_s" \
            unshare --mount --net --pid --ipc --fork --kill-child \
            bash -euc "$(declare -p here root deb rpm; declare -f enter); enter \"\$@\"" enter "$1" "$scratch"
    fi
}

scenarios=(lint deb unit takeover rpm)
for name in "$@"; do
    [[ " ${scenarios[*]} " = *" $name "* ]] || fail "unknown scenario $name; expected: ${scenarios[*]}"
done
[ $# = 0 ] || scenarios=("$@")
[ "$(id -u)" = 0 ] || fail "this test needs root"
for tool in ip lintian mmdebstrap rpmlint; do
    command -v "$tool" > /dev/null || fail "$tool is needed"
done
deb="$(find_package "rookeeper_*_$(dpkg --print-architecture).deb")"
rpm="$(find_package "rookeeper-*.$(uname -m).rpm")"
build_root
scratch="$(mktemp -d)"
trap 'rmdir "$scratch"' EXIT

failed=0
for name in "${scenarios[@]}"; do
    if run "$name"; then
        echo "PASS $name"
    else
        echo "FAIL $name"
        failed=$((failed + 1))
    fi
done
echo "$((${#scenarios[@]} - failed)) passed, $failed failed"
[ "$failed" = 0 ]
