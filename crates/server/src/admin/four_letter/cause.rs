//! The findings and the facts that `srvrcause` adds, for `rookeeper status`, `cluster ok-to-stop`
//! and failed commands.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use formats::finding::{Finding, Kind};
use formats::member_report::{MemberReport, WeightedVoters};
use node::zab::Quorum;
use tokio::time::timeout;

use crate::admin::lanes::Lane;
use crate::admin::status::StatusCollector;
use crate::driver::Driver;
use crate::driver::links::PeerLinks;

/// How long each of the two steps of [`recheck`] is waited for. A stalled disk or a dead peer must
/// not make this member look silent, so it then answers with what it knew before.
const RECHECK_TIMEOUT: Duration = Duration::from_millis(400);

/// The report for the client at `peer`.
pub(crate) fn report_findings(status: &StatusCollector, peer: IpAddr) -> MemberReport {
    let mut findings = status.health.findings();
    findings.extend(check_client_limits(status, peer));

    let mut report = MemberReport { findings, has_checks: true, ..MemberReport::default() };
    if let Some(links) = &status.driver.links {
        add_membership(&status.driver, links, &mut report);
    }
    report
}

/// Repeats the checks that otherwise run at intervals, and requests a rehearsal. The stores come
/// first, so that the rehearsal uses the files as they are now.
pub(super) async fn recheck(status: &Arc<StatusCollector>) {
    let requested = Instant::now();
    let health = status.health.clone();
    let _ = timeout(RECHECK_TIMEOUT, Lane::Files.run(move || health.reload_and_check())).await;

    let Some(links) = &status.driver.links else { return };
    links.rehearsals.request();

    // Only a refused handshake becomes a finding. A caller that needs the rest asks again.
    if status.services.tls.peers.dialing().is_some() {
        let view = links.view();
        let voters = view.configs().flat_map(|config| config.quorum.voters());
        let others: Vec<_> = voters.filter(|voter| *voter != links.me).collect();
        let _ = timeout(RECHECK_TIMEOUT, links.rehearsals.wait_for(&others, requested)).await;
    }
}

fn check_client_limits(status: &StatusCollector, peer: IpAddr) -> Option<Finding> {
    let rules = status.services.limits.exceeded_by(peer, status.driver.clock.mono_ms()).join(", ");
    let problem = format!("{peer} has exceeded its client limits ({rules})");
    (!rules.is_empty()).then(|| Finding::new(Kind::ClientLimited, problem, ""))
}

fn add_membership(driver: &Driver, links: &PeerLinks, report: &mut MemberReport) {
    report.id = Some(links.me.0);
    report.quorums = links.view().configs().map(|config| list_voters(&config.quorum)).collect();
    report.rehearsal = Some(links.rehearsals.report());

    let state = driver.lock();
    let core = &state.engine.core;
    report.durable_zxid = core.durable_zxid().and_then(|zxid| u64::try_from(zxid.0).ok());

    // A member that is still syncing is no witness of another one's role.
    if core.mode() != node::ServerMode::Looking {
        report.leader = core.leader().map(|it| it.0);
        report.followers = core.synced_followers().map(|it| it.0).collect();
        report.observers = core.synced_observers().map(|it| it.0).collect();
    }
}

fn list_voters(quorum: &Quorum) -> WeightedVoters {
    match quorum {
        Quorum::Majority(voters) => voters.iter().map(|voter| (voter.0, 0, 1)).collect(),
        Quorum::Hierarchical(voters) => {
            voters.iter().map(|(id, voter)| (id.0, voter.group, voter.weight)).collect()
        }
    }
}
