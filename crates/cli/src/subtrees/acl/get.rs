//! `rookeeper acl get`.

use std::process::ExitCode;

use command::{CommandError, CommandResult};
use formats::escape::escape_field;
use ops::acl::AclReader;
use rookeeper_client::Client;

use crate::common::output::PathPrinter;
use crate::common::session::{Options, parse_path};
use crate::subtrees::context::notify;
use crate::subtrees::wide_session::with_wide_session;

/// Print the ACL of a znode, or those of a subtree.
///
/// The output of --json is a file for `acl set --from`. It has the hashes of passwords. The exit
/// code is 1 if a znode is unreadable, or with --json if the server hides a hash.
#[derive(clap::Args)]
#[command(
    after_help = "Examples:\n  rookeeper acl get /app\n  rookeeper acl get -R /app --json > acls.json"
)]
pub struct Get {
    /// Path of the znode.
    #[arg(value_parser = parse_path)]
    path: String,

    /// Include all znodes below it.
    #[arg(short = 'R', visible_short_alias = 'r', long)]
    recursive: bool,

    #[command(flatten)]
    options: Options,
}

impl Get {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        with_wide_session(&self.options.connection, async |client| self.print(client).await)?;
        Ok(ExitCode::SUCCESS)
    }

    async fn print(&self, client: &Client) -> CommandResult {
        let mut reader = AclReader::open(client, &self.path, self.recursive).await?;

        // After an error the array has no end, so that nothing takes it for a whole file.
        let mut printer = PathPrinter::new(self.options.json);
        while let Some(record) = reader.next().await? {
            if self.options.json {
                printer.push_json_line(&serde_json::to_string(&record).map_err(CommandError::new)?);
            } else {
                let acl = record.acl.map_or_else(|| "(unreadable)".to_owned(), |it| it.join(","));
                let path = &record.path;
                printer.push_row(path, &[&escape_field(path), "  ", &escape_field(&acl)]);
            }
        }
        printer.finish();

        if !reader.masked.is_empty() {
            let masked = &reader.masked;
            let cause = format!("without ADMIN permission, digest hashes show as x: {masked}");
            if self.options.json {
                return Err(CommandError::new(cause).advise("those ACLs are not saved"));
            }
            notify(&cause);
        }
        reader.check_readable()
    }
}
