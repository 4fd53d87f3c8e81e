//! The warnings of `doctor` about differences from Apache ZooKeeper on which scripts, dashboards or
//! clients may rely. Each applies to this installation, and ends with its row of the ledger.

use config::ServerConfig;
use formats::finding::{Finding, Kind};
use server::DryRun;

use super::report::Check;

/// Below this size, 100,000 transactions usually outgrow the snapshot, and none is postponed.
const LARGE_SNAPSHOT_BYTES: u64 = 16 << 20;

/// An ACL gets a warning from this length on, because it may still grow.
const LONG_ACL_ENTRIES: usize = tree::ACL_ENTRIES_MAX / 10 * 9;

/// The properties of the recovered data that decide whether a difference applies.
#[derive(Clone, Copy, Debug, Default)]
struct DataFacts {
    snapshot_bytes: u64,
    longest_acl: usize,
    needed_logs: usize,
}

impl DataFacts {
    fn of(data: &DryRun) -> DataFacts {
        let DryRun { snapshot_bytes, longest_acl, needed_logs, .. } = *data;
        DataFacts { snapshot_bytes, longest_acl, needed_logs }
    }
}

/// The differences need no action by themselves, so only their number is shown by default.
pub(super) fn list(
    config: &ServerConfig,
    data: &DryRun,
    is_migration: bool,
    shows_all: bool,
) -> Check {
    let mut check = Check::new("differences", "differences from Apache ZooKeeper");

    let differences = find(config, DataFacts::of(data));
    if is_migration && !differences.is_empty() {
        check.details.extend(differences.iter().map(|line| format!("- {line}")));
        if !shows_all {
            let count = differences.len();
            check.fact(format!("those that apply to this server: {count}; --all lists them"));
        }
    }
    check
}

pub(super) fn list_newer_defaults(config: &ServerConfig) -> Check {
    let mut check =
        Check::new("newer-defaults", "defaults that differ from ZooKeeper 3.10 (C-234)");
    check.facts.extend(config.newer_defaults.iter().map(|line| format!("- {line}")));
    check
}

pub(super) fn check_risks(data: &DryRun) -> impl Iterator<Item = Finding> {
    find_risks(DataFacts::of(data)).map(|it| Finding::of_message(Kind::Compatibility, &it))
}

/// Returns the differences that put this data at risk, even where Java has never run.
fn find_risks(data: DataFacts) -> impl Iterator<Item = String> {
    let warnings = [
        (
            data.needed_logs > storage::NEEDED_LOGS_MAX,
            "the data needs more than three logs, so a job that keeps only the newest three would \
             destroy it; suspend such a job until this server has started (C-130)",
        ),
        (
            data.longest_acl >= LONG_ACL_ENTRIES,
            "an ACL in the tree is near or above the limit of 1,000 entries, beyond which create \
             and setACL get InvalidACL; use ip ranges or shared identities (C-037)",
        ),
    ];
    warnings.into_iter().filter(|(applies, _)| *applies).map(|(_, text)| text.into())
}

/// Returns one line for each difference that concerns an operator who migrates from Java.
fn find(config: &ServerConfig, data: DataFacts) -> Vec<String> {
    let ensemble = config.ensemble.as_ref();
    let client_tls = config.tls.client.as_ref();
    let admin = config.http.admin.as_ref();

    let warnings = [
        (
            ensemble.is_some_and(|it| it.failover_timeout_ms.is_some() && it.oracle_path.is_none()),
            "once all voters are Rookeeper servers, a leader that pauses for \
             rookeeper.failoverTimeout is replaced, clients see no disconnect at an election, and \
             a reconnect can take a zxid; 0 keeps Java's behavior (C-125, C-129)",
        ),
        (
            config.snapshots.snap_count.is_none() && data.snapshot_bytes >= LARGE_SNAPSHOT_BYTES,
            "snapshots of a tree this large are rarer under load, so logs are larger and a copied \
             snapshot is older; snapCount=100000 keeps Java's schedule (C-028)",
        ),
        (
            config.txn_log.size_limit_kb.is_some(),
            "txnLogSizeLimitInKb causes a snapshot for every second log, and a log can exceed it \
             until that is written (C-130)",
        ),
        (
            client_tls.is_some(),
            "clients need TLS 1.2 or 1.3 with ECDHE and GCM or ChaCha20; those that offer only \
             CBC or DHE suites cannot connect (C-062)",
        ),
        (
            client_tls.is_some_and(|it| it.settings.checks_client_name()),
            "ssl.clientHostnameVerification needs each client's own name or address in its \
             certificate; Java looks for 127.0.0.1 (C-064)",
        ),
        (
            admin.is_some_and(|it| it.restore_enabled) && config.access.super_digest.is_none(),
            "the admin command restore needs a superuser, which is not set, and replaces the data \
             of all members (C-108)",
        ),
        (
            config.http.prometheus.is_some(),
            "the Prometheus endpoint has no jvm_* series, and shows client addresses, and the \
             busiest paths that any client can list, without authentication (C-119)",
        ),
        (
            config.audit.is_some(),
            "if the audit log stalls, lines are dropped and writes continue; alert on \
             auditLinesDropped (C-115)",
        ),
    ];

    let warnings =
        warnings.into_iter().chain(http_warnings(config)).chain(refusal_warnings(config));
    warnings.filter(|(applies, _)| *applies).map(|(_, text)| text.into()).collect()
}

fn refusal_warnings(config: &ServerConfig) -> [(bool, &'static str); 3] {
    [
        (
            config.memory_limit_bytes.is_some(),
            "from 80% of the memory limit, writes that add data fail with OperationTimeout, not \
             ThrottledOp; locks and elections keep working (C-042)",
        ),
        (
            config.limits_file.is_some(),
            "beyond sessions=, watches= or ephemerals=, a client waits and is then disconnected; it \
             does not get BadArguments (C-198)",
        ),
        (
            config.features.keeper_extensions
                && config.limits.jute_max_buffer_bytes <= wire::Limits::DEFAULT_MAX_BUFFER,
            "ClickHouse trims its transaction log in one multi; for over 40,000 entries, set \
             jute.maxbuffer=16777216 on all members. /keeper cannot be created (C-215, C-219)",
        ),
    ]
}

fn http_warnings(config: &ServerConfig) -> [(bool, &'static str); 3] {
    [
        (
            config.http.admin.is_some() && config.access.super_digest.is_none(),
            "the ACL of / grants no admin command: snapshot (backup --url) needs the right to read \
             every znode, and shed_connections the superuser; set \
             DigestAuthenticationProvider.superDigest (C-247)",
        ),
        (
            config.http.admin.is_some() && !config.access.policy.required_schemes.is_empty(),
            "the admin command snapshot (backup --url) needs an identity of the enforced scheme, \
             or the superuser; the open commands show sessions without authentication (C-180)",
        ),
        (
            config.http.console.is_some(),
            "the sessions of the server's console match no ip ACL, unless ROOKEEPER_CONSOLE_TOKEN \
             is set, which the console then requires (C-181)",
        ),
    ]
}

#[cfg(test)]
mod tests {
    use config::{CommandLine, SystemEnv};

    use super::*;

    const MEMBER: &str = "initLimit=5\nsyncLimit=2\nserver.1=a:1:2\nserver.2=b:1:2\n";
    const TLS: &str = "secureClientPort=2281\nssl.keyStore.location=k\nssl.clientAuth=want\n";

    /// Returns the ids in the warnings for a `zoo.cfg` with `lines`.
    fn ids(lines: &[&str], data: DataFacts) -> String {
        let folder = tempfile::tempdir().unwrap();
        let (file, dir) = (folder.path().join("zoo.cfg"), folder.path().display());
        std::fs::write(&file, format!("dataDir={dir}\nclientPort=2181\n{}", lines.concat()))
            .unwrap();
        std::fs::write(folder.path().join("myid"), "1").unwrap();
        let env = SystemEnv::current().unwrap();
        let config = ServerConfig::from_file(&file, &CommandLine::default(), &env).unwrap();
        let mut lines = find(&config, data);
        lines.extend(find_risks(data));
        lines.iter().map(|line| &line[line.rfind('(').unwrap()..]).collect()
    }

    #[test]
    fn a_setting_is_named_only_where_it_differs() {
        let prometheus = "metricsProvider.className=\
            org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider";
        let slow = "rookeeper.failoverTimeout=0\n";
        let admin = "admin.enableServer=true\n";
        for (lines, expected) in [
            (&[][..], ""),
            (&[MEMBER], "(C-125, C-129)"),
            (&[MEMBER, slow], ""),
            (&[MEMBER, "oraclePath=/oracle"], ""),
            (&["txnLogSizeLimitInKb=1024"], "(C-130)"),
            (&[TLS], "(C-062)"),
            (&[TLS, "ssl.clientHostnameVerification=true"], "(C-062)(C-064)"),
            (&[admin], "(C-108)(C-247)"),
            (&[admin, "admin.restore.enabled=false"], "(C-247)"),
            (&[admin, "DigestAuthenticationProvider.superDigest=super:x"], ""),
            (
                &[admin, "enforce.auth.enabled=true\nenforce.auth.schemes=digest"],
                "(C-108)(C-247)(C-180)",
            ),
            (&["rookeeper.consolePort=0"], "(C-181)"),
            (&[prometheus], "(C-119)"),
            (&["audit.enable=true"], "(C-115)"),
        ] {
            assert_eq!(ids(lines, DataFacts::default()), expected, "{lines:?}");
        }
    }

    #[test]
    fn a_fourth_needed_log_is_named() {
        let with = |needed_logs| ids(&[], DataFacts { needed_logs, ..DataFacts::default() });
        assert_eq!([with(3), with(4)], ["", "(C-130)"]);
    }

    #[test]
    fn a_large_snapshot_is_named_unless_snap_count_is_set() {
        let large = DataFacts { snapshot_bytes: LARGE_SNAPSHOT_BYTES, ..DataFacts::default() };
        assert_eq!(ids(&[], large), "(C-028)");
        assert_eq!(ids(&["snapCount=100000"], large), "");
    }
}
