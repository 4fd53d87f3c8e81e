//! `rookeeper acl`.

mod anonymous;
mod get;
mod report;
mod set;

use std::process::ExitCode;

use command::CommandResult;

/// Show, save and change ACLs, and find the clients that a change would break.
#[derive(clap::Args)]
#[command(
    after_help = "Examples:\n  rookeeper acl anonymous /\n  rookeeper acl get -R /app --json > acls.json\n  rookeeper acl set -R /app auth::cdrwa --auth digest:app:PASSWORD --dry-run\n  rookeeper acl set --from acls.json --auth digest:app:PASSWORD"
)]
pub struct Acl {
    #[command(subcommand)]
    action: Command,
}

crate::common::family! {
    Get(get::Get),
    Set(set::Set),
    Anonymous(anonymous::Anonymous),
}

impl Acl {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        self.action.run()
    }
}
