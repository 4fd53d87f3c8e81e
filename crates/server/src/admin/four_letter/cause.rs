//! The causes and remedies that `srvrcause` adds, for `rookeeper status` and failed commands.

use std::net::IpAddr;

use node::zab::Obstacle;

use crate::admin::status::StatusCollector;

const RESYNC: &str = "if the running members have the data that you want, stop it and run \
                      `rookeeper recover resync zoo.cfg`";
const COPY: &str = "stop all members and replace their version-2 with copies of the right one";

/// The lines on why a serving member may refuse the client at `peer`, and on its limits file.
pub(crate) fn explain_refusals(status: &StatusCollector, peer: IpAddr) -> String {
    let mut lines = Vec::new();
    if status.driver.memory.is_short() {
        lines.push("Memory: it is low on memory, and refuses writes that add data; delete znodes, or give it more\n".into());
    }
    let limits = &status.services.limits;
    let rules = limits.exceeded_by(peer, status.driver.clock.mono_ms()).join(", ");
    if !rules.is_empty() {
        lines.push(format!("Limit: {peer} has exceeded its client limits ({rules})\n"));
    }
    // The rest quotes the file, and anyone can send this word.
    if let Some(place) = limits.file_error.lock().as_ref().and_then(|it| it.split(':').next()) {
        lines.push(format!(
            "Warning: its limits file is invalid ({place}), so it keeps the last valid rules; \
             run `rookeeper doctor zoo.cfg` there\n"
        ));
    }
    lines.concat()
}

pub(super) fn explain(obstacle: Obstacle) -> String {
    match obstacle {
        Obstacle::Quarantined => {
            format!("it is quarantined, with newer data than the leader; {RESYNC}")
        }
        Obstacle::OtherEnsemble => {
            format!(
                "its data belongs to another ensemble, or lacks the id; {RESYNC}; otherwise, {COPY}"
            )
        }
        Obstacle::NoDatabase => format!(
            "its files are incomplete, so it has no vote; start all voters with this release; if \
             they stay down, {COPY}"
        ),
        Obstacle::DataLost => {
            "its files are incomplete, and no voter is known to have all that it \
            had; put the files back; or, to go on with the data of the other members, stop it and \
            run `rookeeper recover resync zoo.cfg && rookeeper recover accept-restored zoo.cfg`"
                .into()
        }
        Obstacle::DamagedVoter(voter) => format!(
            "server {} has lost files and has no vote; run `rookeeper doctor zoo.cfg` there",
            voter.0
        ),
        Obstacle::OtherData(voter) => format!(
            "server {} has data with another ensemble id, or one of the two has none; start all \
             voters; if it stays out, {COPY}",
            voter.0
        ),
        Obstacle::AwaitsData(voter) => {
            format!("it is empty, and waits for the data of server {}", voter.0)
        }
        Obstacle::OtherList(voter) => format!(
            "server {} has other server.N lines; start a quorum of both lists, or make them equal",
            voter.0
        ),
    }
}
