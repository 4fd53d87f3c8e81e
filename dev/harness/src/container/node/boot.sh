#!/bin/bash
# Process 1 of the node that enter.sh starts. It runs each part of Kubernetes as a plain process,
# creates /opt/node/ready, and exits as soon as a part does.
set -euo pipefail
export PATH=/opt/node/bin:/usr/sbin:/usr/bin:/sbin:/bin:/opt/conda/bin HOME=/opt/node
export KUBECONFIG=/opt/node/kubeconfig
address=10.244.0.1 cert=/opt/node/cert.pem key=/opt/node/key.pem
cd /opt/node

# start PROGRAM [ARGUMENT]...
start() { "$@" > "log/$1.log" 2>&1 & }

# retry COMMAND...
retry() {
    local end=$((SECONDS + 300))
    until "$@"; do
        ((SECONDS < end))
        sleep 1
    done
}

mount_files() {
    local name
    mount -t sysfs sysfs /sys
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    mkdir /sys/fs/cgroup/init
    echo $$ > /sys/fs/cgroup/init/cgroup.procs
    for name in /run /dev/shm /tmp; do mount -t tmpfs tmpfs $name; done
    ln -s /run var/run
    mkdir bin var/{lib,log,tmp}
    mount --bind var /var
    mount --bind /dev/null /dev/kmsg
    mount --make-rshared /
    for name in ip{,6}tables{,-save,-restore}; do ln -s /usr/sbin/xtables-nft-multi "bin/$name"; done
}

# There is no default route. A fixed MAC address keeps the pods' neighbor entries valid.
create_network() {
    hostname node
    ip link set lo up
    ip link add cni0 address 02:00:00:00:00:01 type bridge
    ip address add $address/16 dev cni0
    ip link set cni0 up
    ip route add 10.96.0.0/16 dev cni0
    echo 1 > /proc/sys/net/ipv4/ip_forward
}

# One certificate is the CA, the server's, the client's and the key of the service accounts.
create_credentials() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -keyout $key -out $cert \
        -subj /O=system:masters/CN=admin -addext "subjectAltName=IP:$address,IP:10.96.0.1"
    kubectl config set-cluster node --server=https://$address:6443 --certificate-authority=$cert --embed-certs
    kubectl config set-credentials admin --client-certificate=$cert --client-key=$key --embed-certs
    kubectl config set-context node --cluster=node --user=admin
    kubectl config use-context node
}

start_control_plane() {
    local client=(--kubeconfig "$KUBECONFIG" --leader-elect=false --secure-port 0)
    start etcd --data-dir /run/etcd
    start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $address \
        --service-cluster-ip-range 10.96.0.0/16 --cert-dir /run/apiserver --client-ca-file $cert \
        --tls-cert-file $cert --tls-private-key-file $key --authorization-mode RBAC \
        --service-account-key-file $cert --service-account-signing-key-file $key \
        --service-account-issuer https://kubernetes.default.svc \
        --kubelet-client-certificate $cert --kubelet-client-key $key \
        --kubelet-preferred-address-types InternalIP
    retry kubectl get --raw /readyz
    start kube-controller-manager "${client[@]}" --root-ca-file $cert --node-monitor-grace-period 10m
    start kube-scheduler "${client[@]}"
}

start_runtime() {
    start containerd --config /opt/config/containerd.toml
    retry test -S /run/containerd/containerd.sock
    ctr --namespace k8s.io images import /opt/images.tar
}

mount_files
create_network
create_credentials
start_control_plane
start_runtime
start kubelet --config /opt/config/kubelet.yaml --kubeconfig $KUBECONFIG --node-ip $address
start kube-proxy --kubeconfig $KUBECONFIG --proxy-mode iptables --cluster-cidr 10.244.0.0/16 \
    --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 \
    --conntrack-tcp-timeout-close-wait 0 --oom-score-adj 0
start coredns -conf /opt/config/Corefile
retry kubectl wait --for=condition=Ready node/node
mkdir volumes/{1..120}
for volume in volumes/*; do sed "s/NUMBER/${volume#*/}/" /opt/config/volume.yaml; done |
    kubectl create --validate=false -f /opt/config/storage-class.yaml -f - > /dev/null
touch ready
wait -n
