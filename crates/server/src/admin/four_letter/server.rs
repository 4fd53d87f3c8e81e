//! The output of `srvr`, `mntr`, `conf`, `envi`, `dirs` and `hash`.

use std::fmt::{self, Write};

use base::{ServerId, Zxid};
use metrics::{Entry, JavaDouble};

use super::text::BoundedText;
use crate::admin::environment::Environment;
use crate::admin::views::{BufferSizes, ConfView, DirsView, LatencyView, Mode, ServerView};

/// Writes the output of `srvr`: the server's status.
///
/// # Errors
/// Returns an error if `out` is full.
pub fn srvr(out: &mut BoundedText, server: &ServerView<'_>) -> fmt::Result {
    write_head(out, server)?;
    write_state(out, server)
}

pub(super) fn write_head(out: &mut BoundedText, server: &ServerView<'_>) -> fmt::Result {
    writeln!(out, "Zookeeper version: {}", server.version)?;
    if server.mode == Mode::ReadOnly {
        writeln!(out, "READ-ONLY mode; serving only read-only clients")?;
    }
    Ok(())
}

pub(super) fn write_state(out: &mut BoundedText, server: &ServerView<'_>) -> fmt::Result {
    let LatencyView { min, avg, max } = server.latency;
    writeln!(out, "Latency min/avg/max: {min}/{}/{max}", JavaDouble(avg))?;
    writeln!(out, "Received: {}", server.received)?;
    writeln!(out, "Sent: {}", server.sent)?;
    writeln!(out, "Connections: {}", server.connections)?;
    writeln!(out, "Outstanding: {}", server.outstanding)?;
    writeln!(out, "Zxid: {}", server.zxid)?;
    writeln!(out, "Mode: {}", server.mode)?;
    writeln!(out, "Node count: {}", server.node_count)?;
    if let Some(BufferSizes { last, min, max }) = server.proposal_sizes {
        writeln!(out, "Proposal sizes last/min/max: {last}/{min}/{max}")?;
    }
    Ok(())
}

/// Writes the output of `mntr`: the version, the mode, an observer's leader, and the entries of a
/// [`metrics::Snapshot`].
///
/// # Errors
/// Returns an error if `out` is full.
pub fn mntr(
    out: &mut BoundedText,
    version: &str,
    mode: Mode,
    leader: Option<ServerId>,
    entries: &[Entry],
) -> fmt::Result {
    writeln!(out, "zk_version\t{version}")?;
    writeln!(out, "zk_server_state\t{mode}")?;
    if let Some(state) = mode.peer_state() {
        writeln!(out, "zk_peer_state\t{state}")?;
    }
    if let (Mode::Observer, Some(ServerId(id))) = (mode, leader) {
        writeln!(out, "zk_observer_master_id\t{id}")?;
    }
    entries.iter().try_for_each(|Entry { key, value }| writeln!(out, "zk_{key}\t{value}"))
}

/// Writes the output of `conf`: the effective configuration.
///
/// # Errors
/// Returns an error if `out` is full.
pub fn conf(out: &mut BoundedText, conf: &ConfView) -> fmt::Result {
    writeln!(out, "clientPort={}", conf.client_port)?;
    writeln!(out, "secureClientPort={}", conf.secure_client_port)?;
    writeln!(out, "dataDir={}", conf.data_dir.display())?;
    writeln!(out, "dataDirSize={}", conf.sizes.data_dir_bytes)?;
    writeln!(out, "dataLogDir={}", conf.data_log_dir.display())?;
    writeln!(out, "dataLogSize={}", conf.sizes.log_dir_bytes)?;
    writeln!(out, "tickTime={}", conf.tick_time_ms)?;
    writeln!(out, "maxClientCnxns={}", conf.max_client_cnxns)?;
    writeln!(out, "minSessionTimeout={}", conf.min_session_timeout_ms)?;
    writeln!(out, "maxSessionTimeout={}", conf.max_session_timeout_ms)?;
    writeln!(out, "clientPortListenBacklog={}", conf.client_port_listen_backlog)?;
    writeln!(out, "serverId={}", conf.server_id)?;

    let Some(quorum) = &conf.quorum else { return Ok(()) };
    writeln!(out, "initLimit={}", quorum.init_limit)?;
    writeln!(out, "syncLimit={}", quorum.sync_limit)?;
    writeln!(out, "electionAlg=3")?;
    writeln!(out, "electionPort={}", quorum.election_port)?;
    writeln!(out, "quorumPort={}", quorum.quorum_port)?;
    writeln!(out, "peerType={}", u8::from(!quorum.votes))?;
    write!(out, "membership: \n{}", quorum.membership)
}

/// Writes the output of `envi`.
///
/// # Errors
/// Returns an error if `out` is full.
pub fn envi(out: &mut BoundedText, environment: &Environment) -> fmt::Result {
    writeln!(out, "Environment:")?;
    environment.entries().iter().try_for_each(|(key, value)| writeln!(out, "{key}={value}"))
}

/// Writes the output of `dirs`: the sizes of the directories.
///
/// # Errors
/// Returns an error if `out` is full.
pub fn dirs(out: &mut BoundedText, sizes: DirsView) -> fmt::Result {
    writeln!(out, "datadir_size: {}", sizes.data_dir_bytes)?;
    writeln!(out, "logdir_size: {}", sizes.log_dir_bytes)
}

/// Writes the output of `hash`: the recorded tree digests, oldest first.
///
/// # Errors
/// Returns an error if `out` is full.
pub fn hash(out: &mut BoundedText, digests: impl IntoIterator<Item = (Zxid, i64)>) -> fmt::Result {
    let mut digests = digests.into_iter();
    digests.try_for_each(|(zxid, digest)| writeln!(out, "{:x}: {digest}", zxid.0))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use metrics::{
        GAUGES, GaugeValues, LeaderGauges, Metrics, NamespaceQuota, QuorumGauges, ServerStats,
    };

    use super::*;
    use crate::admin::four_letter::answer;

    pub(crate) fn view() -> ServerView<'static> {
        ServerView {
            version: "3.9.5-x, built on 2026-02-11 20:18 UTC",
            mode: Mode::Standalone,
            latency: LatencyView { min: 0, avg: 1.3003, max: 28 },
            received: 641,
            sent: 642,
            connections: 3,
            outstanding: 0,
            zxid: Zxid(0x139),
            node_count: 15,
            proposal_sizes: None,
        }
    }

    fn shown(server: &ServerView<'_>) -> String {
        answer(usize::MAX, |out| srvr(out, server))
    }

    #[test]
    fn srvr_shows_the_state_of_the_server() {
        let expect = "Zookeeper version: 3.9.5-x, built on 2026-02-11 20:18 UTC\n\
             Latency min/avg/max: 0/1.3003/28\nReceived: 641\nSent: 642\nConnections: 3\n\
             Outstanding: 0\nZxid: 0x139\nMode: standalone\nNode count: 15\n";
        assert_eq!(shown(&view()), expect);
    }

    #[test]
    fn srvr_of_a_leader_shows_its_proposals() {
        let sizes = BufferSizes { last: 36, min: 32, max: 1001 };
        let leader = ServerView { mode: Mode::Leader, proposal_sizes: Some(sizes), ..view() };
        let end = "Mode: leader\nNode count: 15\nProposal sizes last/min/max: 36/32/1001\n";
        assert!(shown(&leader).ends_with(end));
    }

    #[test]
    fn srvr_in_read_only_mode_says_so_after_the_version() {
        let text = shown(&ServerView { mode: Mode::ReadOnly, ..view() });
        let second = text.lines().nth(1);
        assert_eq!(second, Some("READ-ONLY mode; serving only read-only clients"));
        assert!(text.contains("Mode: read-only\n"));
    }

    #[test]
    fn mntr_has_every_key_of_a_standalone_zookeeper() {
        let entries = Metrics::new().snapshot().entries(&GaugeValues::default());
        let text = answer(usize::MAX, |out| mntr(out, "3.9.5-x", Mode::Standalone, None, &entries));
        let keys: Vec<_> = text.lines().map(|line| line.split_once('\t').unwrap().0).collect();
        let java = include_str!("../../../../metrics/src/fixtures/standalone-mntr-keys.txt");
        assert_eq!(keys, java.lines().collect::<Vec<_>>());
        assert!(text.starts_with("zk_version\t3.9.5-x\nzk_server_state\tstandalone\n"));
        assert!(text.contains("\nzk_avg_latency\t0.0\n"));
    }

    #[test]
    fn every_gauge_is_documented() {
        let gauges = GaugeValues {
            quotas: vec![NamespaceQuota { namespace: "KEY".into(), ..NamespaceQuota::default() }],
            quorum: Some(QuorumGauges {
                size: 3,
                leader: Some(LeaderGauges::default()),
                served_observers: None,
            }),
            client_port_cert_expiry_seconds: Some(1),
            quorum_cert_expiry_seconds: Some(1),
            ..GaugeValues::default()
        };
        let entries = gauges.entries(&ServerStats::default());
        let leader = Some(base::ServerId(1));
        let text = answer(usize::MAX, |out| mntr(out, "", Mode::Observer, leader, &entries));
        let names = text.lines().filter_map(|line| line.strip_prefix("zk_")?.split('\t').next());
        assert_eq!(names.collect::<BTreeSet<_>>(), GAUGES.iter().map(|(name, _)| *name).collect());
    }

    #[test]
    fn conf_shows_the_configuration_in_force() {
        let view = ConfView {
            client_port: 53409,
            secure_client_port: -1,
            data_dir: "/data/version-2".into(),
            data_log_dir: "/log/version-2".into(),
            sizes: DirsView { data_dir_bytes: 478, log_dir_bytes: 67_109_358 },
            tick_time_ms: 3000,
            max_client_cnxns: 0,
            min_session_timeout_ms: 6000,
            max_session_timeout_ms: 60000,
            client_port_listen_backlog: -1,
            server_id: 0,
            quorum: None,
        };
        let expect = "clientPort=53409\nsecureClientPort=-1\ndataDir=/data/version-2\n\
             dataDirSize=478\ndataLogDir=/log/version-2\ndataLogSize=67109358\ntickTime=3000\n\
             maxClientCnxns=0\nminSessionTimeout=6000\nmaxSessionTimeout=60000\n\
             clientPortListenBacklog=-1\nserverId=0\n";
        assert_eq!(answer(usize::MAX, |out| conf(out, &view)), expect);
        let expect = "datadir_size: 478\nlogdir_size: 67109358\n";
        assert_eq!(answer(usize::MAX, |out| dirs(out, view.sizes)), expect);
    }

    #[test]
    fn hash_shows_zxids_in_hex_and_signed_digests() {
        let digests = [(Zxid(0x80), 19_333_704_413), (Zxid(0x1_0000_0000), -5)];
        let text = answer(usize::MAX, |out| hash(out, digests));
        assert_eq!(text, "80: 19333704413\n100000000: -5\n");
    }
}
