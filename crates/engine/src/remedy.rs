//! What an operator reads when a member does not serve: the cause, and then the remedy.
//!
//! # Invariant
//! No remedy sets the last copy of any data aside. `resync` is advised only together with a voter
//! that has intact data.

use base::ServerId;
use node::zab::{Obstacle, Repair};

const RESYNC: &str = "rookeeper recover resync zoo.cfg";
const ACCEPT: &str = "rookeeper recover accept-restored zoo.cfg";
const COPY: &str = "stop all members, move the others' version-2 away, and give them copies \
                    of this one's";

/// The cause and the remedy, in one line.
#[must_use]
pub fn explain_obstacle(obstacle: Obstacle) -> String {
    match obstacle {
        Obstacle::Quarantined(intact) => format!(
            "it is quarantined, with newer data than the leader; {}to keep this member's data, see \
             `rookeeper recover keep-history --help`",
            offer_resync(intact)
        ),
        Obstacle::OtherEnsemble(intact) => format!(
            "its data belongs to another ensemble, or lacks the id; {}to keep this member's data, \
             {COPY}",
            offer_resync(intact)
        ),
        Obstacle::Uninitialized(None) => {
            "it has no data, and db.autocreate=false gives it no vote; start the other voters; if \
             the ensemble is new, create an empty file `initialize` in the dataDir of each member, \
             and restart them"
                .into()
        }
        Obstacle::Uninitialized(Some(ServerId(voter))) => format!(
            "it has no data, and db.autocreate=false gives it no vote; start the other voters; if \
             they are lost, see `rookeeper recover lost-quorum --help` on server {voter}"
        ),
        Obstacle::NoDatabase => {
            "its files are incomplete, so it has no vote; start all voters".into()
        }
        Obstacle::DataLost(repair) => format!(
            "its files are incomplete, and no voter is known to hold the lost transactions; \
             put the files back; {}",
            explain_repair(repair)
        ),
        Obstacle::DamagedVoter(ServerId(voter)) => format!(
            "server {voter} has lost files and has no vote; run `rookeeper doctor zoo.cfg` there"
        ),
        Obstacle::OtherData(ServerId(voter)) => format!(
            "server {voter} has the data of another ensemble; start all voters; to keep this \
             member's data, {COPY}"
        ),
        Obstacle::AwaitsData(ServerId(voter)) => {
            format!("it is empty, and waits for the data of server {voter}")
        }
        Obstacle::AwaitsLoader(ServerId(voter)) => {
            format!("it is empty, and waits until server {voter} has loaded its data")
        }
        Obstacle::AwaitsWitness(ServerId(voter)) => format!(
            "it waits for server {voter}, which may have writes that an empty voter has lost; \
             start it and each other voter that is down; to give up those writes, create an empty \
             file `initialize` in this member's dataDir, and restart it"
        ),
        Obstacle::OtherList(ServerId(voter)) => format!(
            "server {voter} has other server.N lines; start a quorum of both lists, or make them \
             equal"
        ),
    }
}

fn offer_resync(intact: Option<ServerId>) -> String {
    let offer = |ServerId(voter)| {
        format!(
            "if server {voter} has the data that you want, stop this member and run `{RESYNC}`; "
        )
    };
    intact.map(offer).unwrap_or_default()
}

fn explain_repair(repair: Repair) -> String {
    match repair {
        Repair::AcceptRemains(ServerId(best)) => format!(
            "or, to use what is left, stop all members with this cause, run `{ACCEPT}` on \
             each, and start server {best} first"
        ),
        Repair::Resync(ServerId(intact)) => format!(
            "or, to go on with the data of server {intact}, stop this member and run \
             `{RESYNC} && {ACCEPT}`"
        ),
        Repair::AwaitRepair(ServerId(best)) => {
            format!("or repair server {best} first, which has the most left")
        }
        Repair::Restore => format!(
            "or restore a backup, because no voter has znodes left; to start empty instead, stop \
             this member, move any snapshots and logs out of its version-2, and run `{ACCEPT}`"
        ),
    }
}

/// The message that explains a quarantine and its remedies.
#[must_use]
pub fn quarantine_notice(reason: &str) -> String {
    format!(
        "quarantined, so this server neither votes nor serves: {reason}; if `rookeeper status` \
         shows a leader with the data that you want, stop this server and run `{RESYNC}`; to keep \
         this server's data, see `rookeeper recover keep-history --help`"
    )
}
