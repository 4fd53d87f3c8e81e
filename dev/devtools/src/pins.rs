//! The pinned versions of all test dependencies.

/// The jars of one class path.
pub struct Jars {
    /// The name, which is also the folder under `.cache/java`.
    pub name: &'static str,
    /// Maven coordinates, as `group:artifact:version`. Transitive dependencies are included.
    pub artifacts: &'static [&'static str],
}

/// The releases of Apache ZooKeeper, oldest first, and libraries built on it.
///
/// ZooKeeper's pom omits some dependencies that the server and the shell need, so they are listed
/// here.
pub const JARS: &[Jars] = &[
    Jars { name: "3.4", artifacts: &["org.apache.zookeeper:zookeeper:3.4.10"] },
    Jars { name: "3.4.14", artifacts: &["org.apache.zookeeper:zookeeper:3.4.14"] },
    Jars {
        name: "3.5",
        artifacts: &[
            "org.apache.zookeeper:zookeeper:3.5.10",
            "ch.qos.logback:logback-classic:1.2.13",
            "commons-cli:commons-cli:1.5.0",
        ],
    },
    Jars {
        name: "3.6",
        artifacts: &[
            "org.apache.zookeeper:zookeeper:3.6.4",
            "io.dropwizard.metrics:metrics-core:3.2.5",
            "org.xerial.snappy:snappy-java:1.1.7.7",
            "ch.qos.logback:logback-classic:1.2.13",
            "commons-cli:commons-cli:1.5.0",
        ],
    },
    Jars {
        name: "3.7",
        artifacts: &[
            "org.apache.zookeeper:zookeeper:3.7.2",
            "io.dropwizard.metrics:metrics-core:4.1.12.1",
            "org.xerial.snappy:snappy-java:1.1.10.5",
            "ch.qos.logback:logback-classic:1.2.13",
            "commons-cli:commons-cli:1.5.0",
        ],
    },
    Jars {
        name: "3.8",
        artifacts: &[
            "org.apache.zookeeper:zookeeper:3.8.6",
            "io.dropwizard.metrics:metrics-core:4.1.12.1",
            "org.xerial.snappy:snappy-java:1.1.10.5",
            "ch.qos.logback:logback-classic:1.3.15",
            "commons-cli:commons-cli:1.5.0",
            "org.jline:jline:3.25.1",
        ],
    },
    Jars {
        name: "3.9",
        artifacts: &[
            "org.apache.zookeeper:zookeeper:3.9.6",
            "io.dropwizard.metrics:metrics-core:4.1.12.1",
            "org.xerial.snappy:snappy-java:1.1.10.5",
            "ch.qos.logback:logback-classic:1.3.15",
            "commons-cli:commons-cli:1.5.0",
            "org.jline:jline:3.25.1",
        ],
    },
    Jars {
        name: "3.10",
        artifacts: &[
            "org.apache.zookeeper:zookeeper:3.10.0",
            "io.dropwizard.metrics:metrics-core:4.1.12.1",
            "org.xerial.snappy:snappy-java:1.1.10.5",
            "io.netty:netty-handler:4.1.138.Final",
            "io.netty:netty-transport-native-epoll:4.1.138.Final",
            "ch.qos.logback:logback-classic:1.3.15",
            "commons-cli:commons-cli:1.5.0",
            "org.jline:jline:3.30.14",
        ],
    },
    // The libraries of the admin server and the Prometheus endpoint. They are apart from "3.9",
    // because every Java server that finds them opens port 8080.
    Jars {
        name: "http",
        artifacts: &[
            "org.apache.zookeeper:zookeeper-prometheus-metrics:3.9.4",
            "org.eclipse.jetty:jetty-servlet:9.4.58.v20250814",
            "com.fasterxml.jackson.core:jackson-databind:2.15.2",
        ],
    },
    // The JMX exporter's agent, before and after the version that renamed its counters.
    Jars { name: "jmx-0.20", artifacts: &["io.prometheus.jmx:jmx_prometheus_javaagent:0.20.0"] },
    Jars { name: "jmx-1.0", artifacts: &["io.prometheus.jmx:jmx_prometheus_javaagent:1.0.1"] },
    Jars {
        name: "curator",
        artifacts: &[
            "org.apache.curator:curator-recipes:5.9.0",
            "org.apache.curator:curator-x-discovery:5.9.0",
            "org.apache.zookeeper:zookeeper:3.9.6",
            "ch.qos.logback:logback-classic:1.3.15",
        ],
    },
    Jars {
        name: "zkclient",
        artifacts: &["com.101tec:zkclient:0.11", "org.apache.zookeeper:zookeeper:3.4.10"],
    },
    Jars {
        name: "dubbo",
        artifacts: &[
            "org.apache.dubbo:dubbo:3.3.6",
            "org.apache.curator:curator-x-discovery:5.9.0",
        ],
    },
    Jars { name: "hadoop", artifacts: &["org.apache.hadoop:hadoop-common:3.4.2"] },
    Jars {
        name: "spring",
        artifacts: &[
            "org.springframework.boot:spring-boot-starter-web:3.5.16",
            "org.springframework.cloud:spring-cloud-starter-zookeeper-config:4.3.0",
            "org.springframework.cloud:spring-cloud-starter-zookeeper-discovery:4.3.0",
        ],
    },
];

/// Maven's plugin that copies jars.
pub const MAVEN_DEPENDENCY: &str =
    "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies";

/// kazoo, whose source package includes its test suite.
pub const KAZOO: &str = "kazoo==2.11.0";

/// Embedded ClickHouse, without the data frame libraries.
pub const CHDB: &[&str] = &["--no-deps", "chdb-core==26.11.1"];

/// The dependencies of kazoo's suite. Its harness creates certificates with an API that pyOpenSSL
/// 26 removed.
pub const PYTHON: &[&str] = &[
    "eventlet==0.41.3",
    "gevent==26.9.0",
    "objgraph==3.7.0",
    "pure-sasl==0.6.2",
    "pyjks==20.0.0",
    "pyOpenSSL==25.3.0",
    "pytest==9.2.0",
    "pytest-timeout==2.4.0",
];

/// Debian packages: the C client's shell and library, strace, libfaketime and nss_wrapper. The
/// distribution determines their versions.
pub const DEBIAN: &[&str] = &[
    "libfaketime",
    "libnss-wrapper",
    "libunwind8",
    "libzookeeper-mt-dev",
    "libzookeeper-mt2",
    "strace",
    "zookeeper-bin",
];

/// Debian packages: the headers and libraries with which the C client is built for TLS and SASL.
pub const DEBIAN_C_CLIENT_BUILD: &[&str] = &[
    "libsasl2-2",
    "libsasl2-dev",
    "libsasl2-modules",
    "libssl-dev",
    "libssl3",
    "libzookeeper-mt-dev",
];

/// Debian packages: MIT's KDC, `kadmin.local` and `kinit`, with the libraries that they need.
/// The names are those of Debian 12.
pub const DEBIAN_KERBEROS: &[&str] = &[
    "krb5-admin-server",
    "krb5-kdc",
    "krb5-user",
    "libcom-err2",
    "libev4",
    "libgssapi-krb5-2",
    "libgssrpc4",
    "libk5crypto3",
    "libkadm5clnt-mit12",
    "libkadm5srv-mit12",
    "libkdb5-10",
    "libkeyutils1",
    "libkrb5-3",
    "libkrb5support0",
    "libss2",
    "libverto-libev1",
    "libverto1",
];

/// Debian package: the Kerberos module for kazoo. PyPI has it only as source, which needs MIT's
/// headers. It is built for the distribution's version of Python.
pub const DEBIAN_PYTHON_KERBEROS: &[&str] = &["python3-kerberos"];

/// Debian packages: GnuTLS, CFSSL, Bouncy Castle and NSS, which write certificates and key stores.
/// The libraries that they need are added if the machine lacks them.
pub const DEBIAN_PKI: &[&str] = &["gnutls-bin", "golang-cfssl", "libbcprov-java", "libnss3-tools"];

/// Debian package: Prometheus, which runs the queries of the dashboard and the alert rules.
pub const DEBIAN_PROMETHEUS: &[&str] = &["prometheus"];

/// Debian packages: a ClickHouse with replicated tables. The libraries that it needs are added if
/// the machine lacks them.
pub const DEBIAN_CLICKHOUSE: &[&str] = &["clickhouse-common", "clickhouse-server"];

/// Debian package: the reverse proxy in front of the console.
pub const DEBIAN_NGINX: &[&str] = &["nginx"];

/// Debian packages: the browser for the console's tests, in the build without a user interface,
/// which takes a third less CPU time. The libraries that it needs are added if the machine lacks them.
pub const DEBIAN_CHROMIUM: &[&str] = &["chromium-headless-shell", "chromium-common"];

/// Debian packages: the container runtime and the network of the Kubernetes node. The libraries that
/// they need are added if the machine lacks them.
pub const DEBIAN_CONTAINERD: &[&str] =
    &["containerd", "containernetworking-plugins", "crun", "iptables"];

/// conda-forge packages: the Kubernetes node on which the chart is tested, and its clients.
pub const KUBERNETES: &[&str] = &[
    "coredns=1.8.4",
    "etcd=3.4.16",
    "kubernetes-client=1.34.3",
    "kubernetes-node=1.34.3",
    "kubernetes-server=1.34.3",
    HELM.package,
];

/// npm packages.
pub const NODE: &[&str] = &["node-zookeeper-client@1.1.3"];

/// npm packages: the type checker and linter of the console's page, and the browser driver and
/// accessibility checker of its tests.
pub const WEB: &[&str] = &[
    "@eslint/js@9.39.1",
    "axe-core@4.14.1",
    "eslint@9.39.1",
    "globals@16.5.0",
    "playwright-core@1.66.1",
    "typescript@5.9.3",
];

/// npm package: Mermaid as one script, for the diagrams of the manual's site.
pub const MERMAID: &[&str] = &["@mermaid-js/tiny@12.4.0"];

/// The test runner. `.config/nextest.toml` names the oldest version that works.
pub const NEXTEST: &str = "0.9.132";

/// A program from conda-forge.
pub struct Program {
    /// The name of the executable.
    pub name: &'static str,
    /// The package and its version.
    pub package: &'static str,
}

/// The linter of the GitHub workflows.
pub const ACTIONLINT: Program = Program { name: "actionlint", package: "actionlint=1.7.12" };

/// The sandbox in which the gate runs the tests of `cargo test`.
pub const BUBBLEWRAP: Program = Program { name: "bwrap", package: "bubblewrap=0.11.1" };

/// The dependency audit.
pub const CARGO_DENY: Program = Program { name: "cargo-deny", package: "cargo-deny=0.19.0" };

/// Helm, which checks and packages the chart.
pub const HELM: Program = Program { name: "helm", package: "kubernetes-helm=4.2.0" };

/// The generator of the manual's site. `xtask/site/site.js` extends the search of this version.
pub const MDBOOK: Program = Program { name: "mdbook", package: "mdbook=0.5.2" };

/// The link checker of the manual's site.
pub const LYCHEE: Program = Program { name: "lychee", package: "lychee=0.23.0" };

/// Docker Compose, for the tests of the image.
pub const COMPOSE: Program = Program { name: "docker-compose", package: "docker-compose=5.5.1" };

/// Testcontainers for Python, for the tests of the image.
pub const TESTCONTAINERS: &str = "testcontainers==4.15.0";

/// The linter of Python programs.
pub const RUFF: Program = Program { name: "ruff", package: "ruff=0.16.9" };

/// The type checker of Python programs.
pub const MYPY: &[&str] = &["mypy==2.4.1"];

/// The linter of shell scripts.
pub const SHELLCHECK: Program = Program { name: "shellcheck", package: "shellcheck=0.11.0" };

/// The Cargo subcommand that embeds the list of its crates in a release binary. `release.yml` names
/// the same version for macOS and Windows.
pub const CARGO_AUDITABLE: &str = "0.7.8";

/// The scanner that must find those crates.
pub const SYFT: Program = Program { name: "syft", package: "syft=1.44.0" };

/// conda-forge's GCC, which compiles the C code of a release and links it.
pub const GCC: &str = "14.3.0";

/// conda-forge's `llvm-profdata`, for profile-guided optimization. It has the LLVM version of the
/// Rust toolchain.
pub const LLVM_TOOLS: &str = "llvm-tools=22.1.2";

/// The glibc that a release is linked against, as in RHEL 7. It is the oldest that Rust supports.
pub const GLIBC: [u32; 2] = [2, 17];

/// The C compiler and linker for macOS and Windows, and the program that makes Cargo use them.
pub const ZIG: &[&str] = &["cargo-zigbuild==0.24.1", "ziglang==0.17.1"];
