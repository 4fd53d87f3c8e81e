//! `rookeeper acl anonymous`.

use std::iter::once;
use std::process::ExitCode;

use command::CommandResult;
use formats::escape::escape_field;
use ops::acl::{AnonymousAccess, AnonymousSubtree, Grants};
use serde_json::json;

use crate::common::output::{CommandOutput, align_columns};
use crate::common::session::{Options, parse_path};
use crate::subtrees::wide_session::with_wide_session;

/// List what the ACLs let clients without a login read or change, by subtree.
///
/// A row counts a subtree without the parts that have rows of their own. Create and delete apply to
/// a znode's children, and admin lets a client give itself the rest. The exit code is 1 if you
/// cannot read a znode, because those below it may still be open.
#[derive(clap::Args)]
#[command(after_help = "Example:\n  rookeeper acl anonymous / --config zoo.cfg")]
pub struct Anonymous {
    /// Path of the subtree.
    #[arg(value_parser = parse_path, default_value = "/")]
    path: String,

    #[command(flatten)]
    options: Options,
}

impl Anonymous {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        let access = with_wide_session(&self.options.connection, async |client| {
            AnonymousAccess::read(client, &self.path).await
        })?;

        let header = ["ZNODES", "ANONYMOUS CLIENTS MAY", "SUBTREE"].map(String::from);
        let rows = Vec::from_iter(once(header).chain(access.subtrees.iter().map(cells)));
        CommandOutput { lines: align_columns(&rows), value: json!(access) }
            .print(self.options.json);

        access.unreadable.check_readable()?;
        Ok(ExitCode::SUCCESS)
    }
}

fn cells(subtree: &AnonymousSubtree) -> [String; 3] {
    let place = match subtree.siblings {
        0 => subtree.path.clone(),
        count => format!("{} and {count} more beside it", subtree.path),
    };
    [subtree.znodes.to_string(), describe(&subtree.grants), place]
        .map(|it| escape_field(&it).into())
}

fn describe(Grants { anyone, addresses }: &Grants) -> String {
    let names = |letters: &str| inspect::acl::names(letters).join(", ");

    let everywhere = (!anyone.is_empty()).then(|| names(anyone));
    let by_address = addresses.iter().map(|(ip, letters)| format!("{} from {ip}", names(letters)));
    let parts = Vec::from_iter(everywhere.into_iter().chain(by_address));
    if parts.is_empty() { "nothing".to_owned() } else { parts.join("; ") }
}
