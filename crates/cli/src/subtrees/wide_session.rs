//! The sessions of `du` and `find`. These commands are the way out of a child list that exceeds the
//! clients' `jute.maxbuffer`, so they accept any reply.

use command::CommandResult;
use ops::close_session;
use ops::undo::Chroot;
use rookeeper_client::Client;

use crate::common::connection::ConnectionOptions;
use crate::common::session::{open_session, with_session};

/// The longest reply of a server.
const REPLY_BYTES_MAX: u32 = 1 << 30;

pub(super) fn with_wide_session<T>(
    connection: &ConnectionOptions,
    work: impl AsyncFnOnce(&Client) -> CommandResult<T>,
) -> CommandResult<T> {
    let mut connection = connection.clone();
    connection.settings.reply_bytes_max = Some(REPLY_BYTES_MAX);
    with_session(&connection, work)
}

/// Runs `work` with a session that has no chroot. That is `client` itself, if it has none.
pub(super) async fn without_chroot<T>(
    client: &Client,
    connection: &ConnectionOptions,
    work: impl AsyncFnOnce(&Client) -> CommandResult<T>,
) -> CommandResult<T> {
    if client.chroot() == "/" {
        return work(client).await;
    }

    let mut connection = connection.clone();
    connection.server = Chroot::strip(&connection.server).to_owned();
    connection.settings.reply_bytes_max = Some(REPLY_BYTES_MAX);

    let top = open_session(&connection).await?;
    let result = work(&top).await;
    close_session(&top).await;
    result
}
