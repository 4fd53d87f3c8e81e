//! `rookeeper cluster`: lists and changes the members of a running ensemble, and moves its
//! leadership. The work is in `ops::cluster`.

mod list;
mod local_access;
mod ok_to_stop;
mod passwords;
mod session;

use std::net::IpAddr;
use std::process::ExitCode;
use std::time::Duration;

use command::CommandResult;
use ops::cluster::{self, Admin, Change, ChangeOutcome, TransferOutcome};
use rookeeper_client::Member;
use serde_json::json;

use crate::common::duration;
use crate::common::output::CommandOutput;
use crate::common::runtime::run_client;
use crate::common::session::Options;

pub use local_access::allow_local_reconfig;

/// List, add, remove and promote the members of a running ensemble, or check one before a stop.
///
/// Changes need reconfigEnabled=true on the servers, and the right to write /zookeeper/config.
/// The steps are printed to stderr. The exit code is 1 if a change is refused or a wait times
/// out, and 125 if no server responds or the outcome is unknown.
#[derive(clap::Subcommand)]
#[command(
    after_help = "Examples:\n  rookeeper cluster list\n  rookeeper cluster add --auth digest:super:PASSWORD 'server.4=zoo4:2888:3888;2181'"
)]
pub enum Cluster {
    /// Print the configuration's version, and each member's role, addresses and state.
    #[command(after_help = "Example:\n  rookeeper cluster list --server zoo1")]
    List(List),

    /// Tell whether the ensemble keeps serving if a member stops now.
    ///
    /// The exit code is 0 for yes: the other voters are a quorum, are in sync, can connect to each
    /// other, and have no finding that endangers them. It is 1 for no, and 125 if too few of them
    /// can be asked. It is 3 if they are a quorum and in sync, but the rest was not checked, as for
    /// a member that runs Apache ZooKeeper. The output also names what would keep the member from
    /// coming back. It needs neither reconfigEnabled nor a password.
    #[command(after_help = "Example:\n  rookeeper cluster ok-to-stop 2 --server zoo1")]
    OkToStop(ok_to_stop::OkToStop),

    /// Add a member, once it has caught up with the leader.
    ///
    /// Start the new server first, with the lines of the current members and its own line. The
    /// command invites it to sync with the leader. It then becomes a voter, unless its line says
    /// observer.
    #[command(
        after_help = "Examples:\n  rookeeper cluster add 'server.4=zoo4:2888:3888;2181'\n  rookeeper cluster add 'server.5=zoo5:2888:3888:observer;2181'"
    )]
    Add(Add),

    /// Remove a member, unless the remaining voters that are up would be no quorum.
    ///
    /// The member may be the leader, or be down. A removed server keeps serving clients without a
    /// vote until it is stopped.
    #[command(after_help = "Example:\n  rookeeper cluster remove --dry-run 2")]
    Remove(ById),

    /// Turn an observer into a voter.
    ///
    /// If the new quorum needs the observer's own vote, the observer is removed first, and added
    /// again once it follows the leader.
    #[command(after_help = "Example:\n  rookeeper cluster promote 5")]
    Promote(ById),

    /// Make another voter the leader, for example before maintenance of the leader's machine.
    ///
    /// Clients stay connected. It needs fast failover on every voter, and the permission to write
    /// /zookeeper/config, but not reconfigEnabled.
    #[command(
        after_help = "Examples:\n  rookeeper cluster transfer-leader\n  rookeeper cluster transfer-leader 2"
    )]
    TransferLeader(TransferLeader),

    /// Make session passwords secret after a migration, or hand out Java's before going back.
    ///
    /// With Java's passwords, any client can take over another's session. Secret ones protect the
    /// sessions that begin afterward, and keep out members that run Apache ZooKeeper or release
    /// 0.4.0. The way back makes each client reconnect once, and ends when all have Java's
    /// passwords. It needs --config on a server or the super user, and also works on a standalone
    /// server.
    #[command(
        after_help = "Examples:\n  rookeeper cluster passwords secret --config zoo.cfg\n  rookeeper cluster passwords java --config zoo.cfg"
    )]
    Passwords(passwords::Passwords),
}

#[derive(clap::Args)]
pub struct List {
    #[command(flatten)]
    options: Options,
}

#[derive(clap::Args)]
pub struct Add {
    /// The server line: server.ID=HOST:QUORUM_PORT:ELECTION_PORT, then optionally :observer, and
    /// ;CLIENT_PORT.
    #[arg(value_name = "LINE", value_parser = parse_line)]
    member: Member,

    /// Add it as an observer before it has caught up, and give it the vote afterwards. Needed with
    /// Kerberos between servers, which admits only members.
    #[arg(long)]
    via_observer: bool,

    #[command(flatten)]
    change: ChangeOptions,
}

#[derive(clap::Args)]
pub struct ById {
    /// The member's server id.
    id: i64,

    #[command(flatten)]
    change: ChangeOptions,
}

#[derive(clap::Args)]
pub struct TransferLeader {
    /// The server id of the next leader. By default, a follower that is in sync.
    id: Option<i64>,

    /// Seconds to wait at each step, such as for the next leader to serve.
    #[arg(long, default_value = "30", value_name = "SECONDS", value_parser = duration::parse_positive)]
    wait: Duration,

    #[command(flatten)]
    options: Options,
}

#[derive(clap::Args)]
struct ChangeOptions {
    /// Run the checks and print the steps, but change nothing.
    #[arg(long)]
    dry_run: bool,

    /// Refuse unless the configuration has this version, as cluster list prints it.
    #[arg(long, value_name = "HEX", value_parser = parse_version)]
    version: Option<i64>,

    /// Seconds to wait at each step, such as for a new member to catch up.
    #[arg(long, default_value = "120", value_name = "SECONDS", value_parser = duration::parse_positive)]
    wait: Duration,

    #[command(flatten)]
    options: Options,
}

impl Cluster {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        run_client(self.execute()).map(ExitCode::from)
    }

    async fn execute(self) -> CommandResult<u8> {
        let options = match &self {
            // It must answer without a session too, when there is no quorum.
            Cluster::OkToStop(it) => return it.execute().await,
            Cluster::List(List { options })
            | Cluster::TransferLeader(TransferLeader { options, .. }) => options,
            Cluster::Add(Add { change, .. })
            | Cluster::Remove(ById { change, .. })
            | Cluster::Promote(ById { change, .. }) => &change.options,
            Cluster::Passwords(it) => &it.options,
        };
        let mut admin = session::connect(&options.connection).await?;
        let result = self.run_with(&mut admin).await.map(|output| output.print(options.json));
        admin.close().await;
        result.map(|()| 0)
    }

    async fn run_with(&self, admin: &mut Admin) -> CommandResult<CommandOutput> {
        match self {
            Cluster::List(_) => list::run(admin).await,
            Cluster::OkToStop(_) => unreachable!("it opens no session for the configuration"),
            Cluster::Add(it) => {
                let change = it.change.begin(admin).await?;
                change.add(&it.member, it.via_observer).await.map(change_output)
            }
            Cluster::Remove(it) => {
                it.change.begin(admin).await?.remove(it.id).await.map(change_output)
            }
            Cluster::Promote(it) => {
                it.change.begin(admin).await?.promote(it.id).await.map(change_output)
            }
            Cluster::TransferLeader(it) => {
                cluster::transfer_leader(admin, it.id, it.wait).await.map(transfer_output)
            }
            Cluster::Passwords(it) => it.run(admin).await,
        }
    }
}

impl ChangeOptions {
    async fn begin<'a>(&self, admin: &'a mut Admin) -> CommandResult<Change<'a>> {
        let limit = self.wait;
        let options =
            cluster::ChangeOptions { dry_run: self.dry_run, version: self.version, limit };
        Change::begin(admin, options).await
    }
}

fn change_output(outcome: ChangeOutcome) -> CommandOutput {
    let lines: Vec<String> = outcome.config.members.iter().map(Member::to_string).collect();
    let value = json!({
        "changed": outcome.has_changed,
        "version": format!("{:x}", outcome.config.version),
        "lines": lines,
        "steps": outcome.steps,
    });
    CommandOutput::new(outcome.summary, value)
}

fn transfer_output(outcome: TransferOutcome) -> CommandOutput {
    let value = json!({
        "changed": outcome.has_changed,
        "leader": outcome.leader,
        "previousLeader": outcome.previous,
        "steps": outcome.steps,
    });
    CommandOutput::new(outcome.summary, value)
}

fn parse_line(text: &str) -> Result<Member, String> {
    let member = text.parse::<Member>().map_err(|error| error.to_string())?;
    for peer in &member.peer_addresses {
        if peer.host.parse().is_ok_and(|ip: IpAddr| ip.is_unspecified()) {
            return Err(format!("the other members cannot reach {}; name the host", peer.host));
        }
        if peer.quorum_port == peer.election_port {
            return Err("the quorum port and the election port must differ".to_owned());
        }
    }
    Ok(member)
}

fn parse_version(text: &str) -> Result<i64, &'static str> {
    let version = i64::from_str_radix(text.strip_prefix("0x").unwrap_or(text), 16);
    version.ok().filter(|version| *version >= 0).ok_or("expected a hexadecimal number")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_that_cannot_work_are_rejected() {
        assert!(parse_line("server.4=d:1:2;0.0.0.0:3").is_ok());
        for line in ["server.4=0.0.0.0:1:2;3", "server.4=[::]:1:2", "server.4=d:1:1", "d:1:2"] {
            assert!(parse_line(line).is_err(), "{line}");
        }
    }
}
