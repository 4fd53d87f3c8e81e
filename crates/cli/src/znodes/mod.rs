//! The subcommands for one znode. Stdout carries only the result.

mod read;
mod write;

use std::process::ExitCode;

use command::CommandResult;
use rookeeper_client::{Client, ErrorCode, RequestError};

use crate::common::session::{Options, with_session};

crate::common::family! {
    Get(WithOptions<read::Get>),
    Set(WithOptions<write::Set>),
    Create(WithOptions<write::Create>),
    Delete(WithOptions<write::Delete>),
    Ls(WithOptions<read::List>),
    Stat(WithOptions<read::Stat>),
    Watch(WithOptions<read::Watch>),
}

// The arguments of one operation, followed by the common options.
#[derive(clap::Args)]
#[expect(missing_docs, reason = "a doc comment would replace the help of the subcommand")]
pub struct WithOptions<T: clap::Args> {
    #[command(flatten)]
    operation: T,
    #[command(flatten)]
    options: Options,
}

/// A command that needs one session.
trait Operation: clap::Args {
    /// Reads the command's input before the session is opened.
    fn prepare(&mut self) -> CommandResult {
        Ok(())
    }

    async fn run(&self, client: &Client, options: &Options) -> CommandResult;
}

impl<T: clap::Args> WithOptions<T> {
    fn run(mut self) -> CommandResult<ExitCode>
    where
        T: Operation,
    {
        self.operation.prepare()?;

        with_session(&self.options.connection, async |client| {
            let Err(mut error) = self.operation.run(client, &self.options).await else {
                return Ok(ExitCode::SUCCESS);
            };
            if error.code == Some(ErrorCode::NoNode)
                && let Err(cause @ RequestError::NoChroot { .. }) = client.check_chroot().await
            {
                error.text = cause.to_string();
            } else if error.code == Some(ErrorCode::NoNode) && error.text.contains('*') {
                error = error.advise("only `rookeeper find PATH PATTERN` matches patterns");
            }
            Err(error)
        })
    }
}
