# shellcheck shell=bash source-path=SCRIPTDIR
# Compares what a server does with what the unit's restrictions allow.
# shellcheck source=common.sh
. /test/common.sh

# Prints the system calls of these names and sets.
expand_calls() {
    local name
    for name in "$@"; do
        if [[ "$name" = @* ]]; then
            # shellcheck disable=SC2046
            expand_calls $(systemd-analyze syscall-filter "$name" | tail -n +2 | grep -v '#')
        else
            echo "$name"
        fi
    done
}

# Sends a GET request, and expects the status 200.
http_get() {
    exec 3<> "/dev/tcp/127.0.0.1/$1"
    printf 'GET %s HTTP/1.1\r\nHost: 127.0.0.1:%s\r\nConnection: close\r\n\r\n' "$2" "$1" >&3
    cat <&3 > /tmp/response
    expect_equal "$(head -n 1 /tmp/response | cut -d ' ' -f 2)" 200
}

count_snapshots() {
    test "$(find /var/lib/rookeeper -name 'snapshot.*' | wc -l)" "$@"
}

write_and_count_snapshots() {
    rookeeper set /member data && count_snapshots "$@"
}

dpkg --install /test/rookeeper.deb
systemd-analyze security --offline=true --threshold=20 rookeeper.service | tail -n 1

# The unit must not give up on a name that resolves later.
echo clientPortAddress=late.test >> /etc/rookeeper/zoo.cfg
expect_refusal 2 'cannot resolve'
expect_equal "$(unit_values Restart) $(unit_values StartLimitIntervalSec)" "on-failure 0"
expect_failure grep -w 2 <<< "$(unit_values RestartPreventExitStatus; unit_values SuccessExitStatus)"
echo 127.0.0.1 late.test >> /etc/hosts
start_service
stop_service
sed -i /late.test/d /etc/rookeeper/zoo.cfg

use_and_configure

# The traced server finds snapshots to purge.
start_service
wait_until write_and_count_snapshots -gt 4
stop_service

rookeeper certs --dir /etc/rookeeper/certs --member localhost,127.0.0.1 --client test > /tmp/certs
chown -R rookeeper: /etc/rookeeper/certs
cat >> /etc/rookeeper/zoo.cfg << END
$(sed -nE 's/^ *((ssl|secureClientPort)[A-Za-z.]*=)/\1/p' /tmp/certs)
admin.serverPort=8080
audit.enable=true
metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
rookeeper.audit.file=/var/log/rookeeper/audit.log
rookeeper.consolePort=8180
END
trace=/var/log/rookeeper/trace
start_service strace -D -f -o "$trace"
wait_until grep -x STATUS=leader /tmp/notifications
wait_until count_snapshots -le 4
for number in $(seq 20); do rookeeper create "/n$number" > /dev/null; done
wait_until grep 'snapshot written' /tmp/service.log
rookeeper shell reconfig -remove 2 > /dev/null
rookeeper status > /dev/null
rookeeper ls / --server localhost:2281 --trust-store /etc/rookeeper/certs/ca.pem \
    --key-store /etc/rookeeper/certs/client-test.pem > /dev/null
http_get 8080 /commands/environment
http_get 8080 /commands/monitor
http_get 7000 /metrics
http_get 8180 /
kill -QUIT "$service_pid"
stop_service
wait_until grep "^$service_pid .*+++ exited" "$trace"
grep -q /n20 /var/log/rookeeper/audit.log

# shellcheck disable=SC2046
comm -23 <(expand_calls $(unit_values SystemCallFilter | grep -v '^~') | sort -u) \
    <(expand_calls $(unit_values SystemCallFilter | sed -n 's/^~//p') | sort -u) > /tmp/allowed
sed -nE 's/^[0-9]+ +([a-z0-9_]+)\(.*/\1/p' "$trace" | sort -u > /tmp/used
grep -qx fdatasync /tmp/used
echo "system calls: $(xargs < /tmp/used)"
expect_equal "$(comm -23 /tmp/used /tmp/allowed)" ""
families="$(unit_values RestrictAddressFamilies | tr ' ' '|')"
expect_equal "$(grep -E ' socket\(' "$trace" | grep -vE "\(($families)," || true)" ""
# ProtectSystem, MemoryDenyWriteExecute and RestrictNamespaces.
expect_equal "$(grep -E 'EROFS|PROT_WRITE\|PROT_EXEC|mprotect\(.*PROT_EXEC|CLONE_NEW' "$trace" || true)" ""
# PrivateDevices. AWS-LC looks for /dev/sysgenid, and works without it.
expect_equal "$(grep -oE '"/dev/[^"]*' "$trace" | grep -vE '/(fd|null|sysgenid|u?random)$' || true)" ""
