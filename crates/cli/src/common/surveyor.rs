//! Reaches every member, for the commands that ask about other clients' sessions.

use std::time::Duration;

use command::CommandResult;
use ops::members::Seeds;
use ops::sessions::Surveyor;

use super::connection::ConnectionOptions;

/// How long one server may take for one request, unless `--timeout` is given.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) const SUPERUSER_ADVICE: &str = "run this command on that server with --config zoo.cfg, \
     or authenticate with --auth digest:USER:PASSWORD, SASL or --key-store";

pub(crate) fn new_surveyor(connection: &ConnectionOptions) -> CommandResult<Surveyor> {
    let seeds = Seeds::new(&connection.server, connection.servers()?, &connection.settings);
    Ok(Surveyor::new(connection.inspector(TIMEOUT), seeds))
}
