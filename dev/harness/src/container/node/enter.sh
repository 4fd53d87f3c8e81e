#!/usr/bin/env bash
# Runs a program beside a Kubernetes node of its own:
#
#     enter.sh STATE IMAGES CONDA DEBIAN PROGRAM [ARGUMENT]...
#
# IMAGES is an archive of `podman save`. CONDA and DEBIAN are the folders of the packages. STATE is
# emptied, and gets the node's files and logs. The program shares the node's network and DNS, and
# gets KUBECONFIG and, in ROOKEEPER_NODE, the id of the node's first process.
#
# The node runs as an unprivileged uid in namespaces of its own, and has no route out. Never map
# root to root: the kubelet and kube-proxy would then change the sysctls of the whole machine.
set -euo pipefail
umask 022
PATH=$PATH:/usr/sbin:/sbin
state=$1 images=$2 conda=$3 debian=$4

# The node's ids 0 to 65535 begin here, above the ranges that useradd and systemd assign.
first_id=1900000000

# within SECONDS CONDITION...
within() {
    local end=$((SECONDS + $1))
    until "${@:2}"; do
        if ((SECONDS >= end)) || [[ ${node-} && ! -e /proc/$node ]]; then
            echo "gave up waiting for: ${*:2}; the logs are in $state/log" >&2
            return 1
        fi
        sleep 0.2
    done
}

remove_cgroup() {
    within 60 grep -q 'populated 0' "$ROOKEEPER_CGROUP/cgroup.events"
    find "$ROOKEEPER_CGROUP" -depth -type d -delete
}

# The uid may be unable to read the checkout, so the node finds everything in /opt.
mount_files() {
    local name
    mount -t overlay overlay -o "lowerdir=$debian/usr:/usr" /usr
    mkdir -p "$state"/opt/{conda,node}
    cp -r "${0%/*}" "$state/opt/config"
    install -m 644 "$images" "$state/opt/images.tar"
    chmod -R a+rX "$state/opt"
    mount --bind "$conda" "$state/opt/conda"
    for name in '' /log /var /volumes; do install -d -o $first_id -g $first_id "$state/opt/node$name"; done
    ln -s opt/node/log "$state/log"
    echo 'nameserver 10.244.0.1' > "$state/resolv.conf"
    printf '127.0.0.1 localhost\n10.244.0.1 node %s\n' "$HOSTNAME" > "$state/hosts"
    for name in resolv.conf hosts; do mount --bind "$state/$name" "/etc/$name"; done
}

has_user_namespace() { [[ $(readlink "/proc/$node/ns/user") != "$(readlink /proc/self/ns/user)" ]]; }

start_node() {
    (
        echo $BASHPID > "$ROOKEEPER_CGROUP/cgroup.procs"
        # shellcheck disable=SC2016 # The inner shells expand these.
        exec unshare --mount sh -ec 'mount --rbind "$0" /opt; cd /; exec "$@"' "$state/opt" \
            env -i setpriv --reuid $first_id --regid $first_id --clear-groups unshare --user \
            sh -c 'until grep -q . /proc/self/uid_map; do sleep 0.1; done; exec "$@"' sh \
            unshare --mount --net --pid --ipc --uts --cgroup --fork --mount-proc --kill-child \
            /opt/config/boot.sh
    ) > "$state/log/boot.log" 2>&1 < /dev/null &
    node=$!
    within 60 has_user_namespace
    for map in gid_map uid_map; do echo "0 $first_id 65536" > "/proc/$node/$map"; done
    within 600 test -e "$state/opt/node/ready"
}

if [[ -z ${ROOKEEPER_CGROUP-} ]]; then
    own=$(findmnt -nft cgroup2 -o TARGET)$(sed -n 's/^0:://p' /proc/self/cgroup)
    export ROOKEEPER_CGROUP=${own%/}/rookeeper-node-$$
    rm -rf "$state"
    mkdir "$ROOKEEPER_CGROUP"
    trap remove_cgroup EXIT
    chown $first_id:$first_id "$ROOKEEPER_CGROUP"{,/cgroup.{procs,subtree_control,threads}}
    # The node and all that the program starts end with this process namespace.
    setpriv --pdeathsig KILL unshare --mount --pid --fork --mount-proc --kill-child "$0" "$@"
    exit
fi

mount_files
echo "starting the node; the logs are in $state/log"
start_node
ROOKEEPER_NODE=$(head -n 1 "$ROOKEEPER_CGROUP/init/cgroup.procs")
export ROOKEEPER_NODE KUBECONFIG=$state/opt/node/kubeconfig KUBECACHEDIR=$state/cache
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
# This shell stays as process 1, which reaps orphans.
PATH=$conda/bin:$PATH nsenter --target "$ROOKEEPER_NODE" --net "${@:5}" || exit
