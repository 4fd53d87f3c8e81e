#!/usr/bin/env bash
# Tests the Debian package and the RPM that `cargo xtask dist` has built for this machine.
#
#     dev/checks/packages/run.sh [lint | deb | unit | takeover | rpm | upgrade-deb | upgrade-rpm]...
#
# Needs root, and Debian's lintian, mmdebstrap and rpmlint. Nothing is installed on this machine:
# each scenario runs in a temporary copy of a Debian 12 root, in its own mount, network and process
# namespaces. The root is built once, in target/package-root.
#
# The upgrades start from the packages in the folder ROOKEEPER_OLD_PACKAGES.
# `cargo xtask release-check deploy` builds them in .cache/releases/COMMIT/packages.
set -euo pipefail

here="$(dirname "$(readlink -f "$0")")"
target="${CARGO_TARGET_DIR:-$here/../../../target}"
root="$target/package-root"
deadline_s=900

fail() {
    echo "error: $*" >&2
    exit 2
}

# Prints the only file of a folder that matches a pattern.
find_package() {
    local folder="$1" pattern="$2" found
    found="$(compgen -G "$folder/$pattern")" || fail "no $pattern in $folder; run cargo xtask dist"
    [ "$(wc -l <<< "$found")" = 1 ] || fail "more than one $pattern in $folder"
    readlink -f "$found"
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
    [ -z "$old_deb" ] || cp "$old_deb" test/old.deb
    [ -z "$old_rpm" ] || cp "$old_rpm" test/old.rpm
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
            bash -euc "$(declare -p here root deb rpm old_deb old_rpm; declare -f enter); enter \"\$@\"" enter "$1" "$scratch"
    fi
}

scenarios=(lint deb unit takeover rpm upgrade-deb upgrade-rpm)
for name in "$@"; do
    [[ " ${scenarios[*]} " = *" $name "* ]] || fail "unknown scenario $name; expected: ${scenarios[*]}"
done
[ $# = 0 ] || scenarios=("$@")
[ "$(id -u)" = 0 ] || fail "this test needs root"
for tool in ip lintian mmdebstrap rpmlint; do
    command -v "$tool" > /dev/null || fail "$tool is needed"
done
deb_pattern="rookeeper_*_$(dpkg --print-architecture).deb"
rpm_pattern="rookeeper-*.$(uname -m).rpm"
deb="$(find_package "$target/dist" "$deb_pattern")"
rpm="$(find_package "$target/dist" "$rpm_pattern")"
old_deb="" old_rpm=""
if [[ "${scenarios[*]}" = *upgrade-* ]]; then
    [ -n "${ROOKEEPER_OLD_PACKAGES:-}" ] || fail "set ROOKEEPER_OLD_PACKAGES, or name scenarios other than the upgrades"
    old_deb="$(find_package "$ROOKEEPER_OLD_PACKAGES" "$deb_pattern")"
    old_rpm="$(find_package "$ROOKEEPER_OLD_PACKAGES" "$rpm_pattern")"
fi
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
