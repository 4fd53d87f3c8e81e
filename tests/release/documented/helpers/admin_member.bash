# Usage: bash admin_member.bash [KEY=VALUE...]
# Writes zoo.cfg for an ensemble of one member, with clients on PORT and the admin server on
# PORT + 1. The superuser is digest:super:test.
set -e
mkdir -p data
echo 1 > data/myid
printf '%s\n' "dataDir=$PWD/data" "dataLogDir=$PWD/log" "clientPort=$PORT" clientPortAddress=127.0.0.1 \
    initLimit=10 syncLimit=5 standaloneEnabled=false "server.1=127.0.0.1:$((PORT + 707)):$((PORT + 1707))" \
    DigestAuthenticationProvider.superDigest=super:D/InIHSb7yEEbrWz8b9l71RjZJU= \
    admin.serverAddress=127.0.0.1 "admin.serverPort=$((PORT + 1))" "$@" > zoo.cfg
