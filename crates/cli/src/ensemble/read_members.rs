//! `rookeeper read-members`, for the programs of the Helm chart.
//!
//! They cannot use `cluster list`, which waits for each member that is down, or `get`, which may
//! read from a server that lags.

use std::process::ExitCode;

use command::{CommandError, CommandResult, write_output};

use crate::common::connection::ConnectionOptions;
use crate::common::session::with_session;

const CONFIG: &str = "/zookeeper/config";

/// Print the data of /zookeeper/config after a sync.
#[derive(clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    connection: ConnectionOptions,
}

impl Arguments {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        let node = with_session(&self.connection, async |client| {
            client.sync("/").await.map_err(|it| CommandError::request("/", it.code(), &it))?;
            client.config().await.map_err(|it| CommandError::request(CONFIG, it.code(), &it))
        })?;

        write_output(&node.data);
        Ok(ExitCode::SUCCESS)
    }
}
