# The Rookeeper image. Build it in the root of the repository:
#
#     cargo xtask dist
#     docker build -f deploy/docker/Dockerfile -t rookeeper .
#
# docs/operations/containers.md describes it.

FROM debian:12-slim AS archive
COPY target/dist/rookeeper-*-linux-*.tar.gz /dist/
RUN set -- /dist/rookeeper-*-linux-"$(uname -m)".tar.gz \
    && if [ $# -ne 1 ] || [ ! -f "$1" ]; then \
        echo "target/dist must have exactly one archive for $(uname -m); found: $*" >&2; exit 1; \
    fi \
    && mkdir /opt/rookeeper \
    && tar -xzf "$1" -C /opt/rookeeper --strip-components=1 --no-same-owner \
    && rm -rf /opt/rookeeper/docs /opt/rookeeper/deploy

FROM debian:12-slim
LABEL org.opencontainers.image.title="Rookeeper" \
    org.opencontainers.image.description="A ZooKeeper-compatible server" \
    org.opencontainers.image.source="https://github.com/rookeeper/rookeeper" \
    org.opencontainers.image.licenses="Apache-2.0"

# The probes and init containers that were written for ZooKeeper's images use these programs.
# Debian removes superseded versions, so they are not pinned.
# hadolint ignore=DL3008
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
        ca-certificates curl netcat-openbsd openssl wget \
    && apt-get clean \
    && rm -rf /var/lib/apt/lists/*

# Every uid can write to these directories, and so to the volumes that an engine creates from them.
RUN groupadd --gid 1000 zookeeper \
    && useradd --uid 1000 --gid 1000 --home-dir / --no-create-home zookeeper \
    && useradd --uid 1001 --gid 0 --home-dir / --no-create-home bitnami \
    && install -d -o 1000 -g 1000 -m 1777 /conf /data /datalog /logs \
        /var/lib/zookeeper /var/lib/zookeeper/data /var/lib/zookeeper/log \
    && install -d -o 1001 -g 0 -m 1777 /bitnami/zookeeper /bitnami/zookeeper/data \
        /opt/bitnami/zookeeper/conf /opt/bitnami/zookeeper/logs

COPY --from=archive /opt/rookeeper /opt/rookeeper/
COPY deploy/docker/scripts /usr/local/lib/rookeeper/

# The paths of the official image, then those of Bitnami's and of Confluent's. The chart of 0.4.0
# calls chart.sh as chart-tasks.sh.
RUN lib=/usr/local/lib/rookeeper bitnami=/opt/bitnami/scripts/zookeeper \
    && ln -s /opt/rookeeper/bin/rookeeper /usr/local/bin/ \
    && ln -s /opt/rookeeper/bin/rookeeper "$lib/" \
    && ln -s chart.sh "$lib/chart-tasks.sh" \
    && mkdir /opt/rookeeper/libexec \
    && ln -s ../bin/rookeeper /opt/rookeeper/libexec/ \
    && for script in /opt/rookeeper/bin/zk*.sh; do \
        mv "$script" /opt/rookeeper/libexec/ \
        && ln -s "$lib/zk-script.sh" "$script" \
        && ln -s "$lib/zk-script.sh" "/usr/local/bin/${script##*/}" || exit; \
    done \
    && ln -sf ../libexec/zkEnv.sh /opt/rookeeper/bin/ \
    && ln -sf /opt/rookeeper/bin/zkEnv.sh /usr/local/bin/ \
    && ln -s "$lib/entrypoint.sh" /docker-entrypoint.sh \
    && ln -s "$lib/healthcheck.sh" /healthcheck.sh \
    && for version in $(seq -f 3.5.%g 5 10) $(seq -f 3.6.%g 0 4) $(seq -f 3.7.%g 0 2) \
        $(seq -f 3.8.%g 0 6) $(seq -f 3.9.%g 0 7) 3.10.0; do \
        ln -s /opt/rookeeper "/apache-zookeeper-$version-bin" || exit; \
    done \
    && for version in $(seq -f 3.4.%g 9 14); do \
        ln -s /opt/rookeeper "/zookeeper-$version" || exit; \
    done \
    && mkdir -p "$bitnami" \
    && for link in /entrypoint.sh /run.sh "$bitnami/entrypoint.sh" "$bitnami/run.sh"; do \
        ln -s "$lib/bitnami.sh" "$link"; \
    done \
    && ln -s "$lib/healthcheck.sh" "$bitnami/" \
    && ln -s "$lib/keytool.sh" /usr/local/bin/keytool \
    && ln -s /usr/local/bin /opt/bitnami/zookeeper/bin \
    && ln -s /opt/rookeeper/conf /opt/bitnami/zookeeper/conf.default \
    && mkdir -p /etc/confluent/docker \
    && ln -s "$lib/entrypoint.sh" /etc/confluent/docker/run \
    && ln -s "$lib/zk-script.sh" /usr/local/bin/cub \
    && ln -s "$lib/zk-script.sh" /usr/local/bin/dub \
    && ln -s "$lib/zk-script.sh" /usr/bin/zookeeper-server-start \
    && ln -s "$lib/zk-script.sh" /usr/bin/zookeeper-shell

# With `cap_drop: ALL`, root can become the owner of a volume only through a set-user-ID program.
# No other user can reach these two, and neither gives a privilege.
RUN install -d -m 700 /usr/local/lib/rookeeper/setuid \
    && install -o 1000 -g 1000 -m 6555 /usr/bin/setpriv /usr/local/lib/rookeeper/setuid/1000 \
    && install -o 1001 -g 0 -m 4555 /usr/bin/setpriv /usr/local/lib/rookeeper/setuid/1001

# There is no USER, as in the official image. The volumes of the images belong to different
# users, so the entry point selects one and drops root before it starts the server.
ENV ZOOCFGDIR=/conf
WORKDIR /opt/rookeeper
VOLUME ["/data", "/datalog", "/logs"]
EXPOSE 2181 2888 3888 8080
HEALTHCHECK --interval=10s --timeout=10s --start-period=30s --retries=6 CMD ["/healthcheck.sh"]
ENTRYPOINT ["/docker-entrypoint.sh"]
CMD ["zkServer.sh", "start-foreground"]
