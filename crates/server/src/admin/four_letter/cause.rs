//! The cause and the remedy that `srvrcause` adds, for `rookeeper status`.

use node::zab::Obstacle;

const RESYNC: &str = "if the running members have the data that you want, stop it and run \
                      `rookeeper recover resync zoo.cfg`";
const COPY: &str = "stop all members and replace their version-2 with copies of the right one";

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
