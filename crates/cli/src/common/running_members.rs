//! Finds the other members that still run, for the commands that need a stopped ensemble.

use std::time::Duration;

use command::CommandResult;
use config::Ensemble;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::runtime::event_loop;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// Describes each election port of another member that accepts a connection.
///
/// # Errors
/// Returns an error if no runtime can be created.
pub fn find_running_members(ensemble: &Ensemble) -> CommandResult<Vec<String>> {
    let runtime = event_loop()?;
    let mut probes = JoinSet::new();

    let membership = &ensemble.membership;
    let configs = std::iter::once(&membership.committed).chain(&membership.pending);
    let others = configs.flat_map(|it| &it.addresses).filter(|(id, _)| **id != ensemble.me());
    for (id, address) in others {
        for peer in &address.peers {
            let name = format!("server {} at {}:{}", id.0, peer.host, peer.election_port);
            let target = (base::resolvable_host(&peer.host).to_owned(), peer.election_port);
            let probe = async move {
                timeout(CONNECT_TIMEOUT, TcpStream::connect(target)).await.ok()?.ok().map(|_| name)
            };
            probes.spawn_on(probe, runtime.handle());
        }
    }

    let mut running: Vec<String> =
        runtime.block_on(probes.join_all()).into_iter().flatten().collect();
    // A name lookup may still be blocked.
    runtime.shutdown_background();

    running.sort_unstable();
    running.dedup();
    Ok(running)
}
