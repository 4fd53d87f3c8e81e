//! `rookeeper cluster passwords`.

use std::time::Duration;

use command::CommandResult;
use ops::cluster::{Admin, switch_passwords};
use serde_json::json;

use crate::common::duration;
use crate::common::output::CommandOutput;
use crate::common::session::Options;

#[derive(clap::Args)]
pub struct Passwords {
    /// The passwords that the servers hand out from now on.
    #[arg(value_name = "KIND")]
    kind: Kind,

    /// Seconds to wait for all clients to have Java's passwords.
    #[arg(long, default_value = "120", value_name = "SECONDS", value_parser = duration::parse_positive)]
    wait: Duration,

    #[command(flatten)]
    pub(super) options: Options,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Kind {
    Secret,
    Java,
}

impl Passwords {
    pub(super) async fn run(&self, admin: &Admin) -> CommandResult<CommandOutput> {
        let has_changed = switch_passwords(admin, self.kind == Kind::Secret, self.wait).await?;

        let (name, line) = match self.kind {
            Kind::Secret => ("secret", "new sessions get secret passwords"),
            Kind::Java => ("java", "all clients have Java's passwords; any server may join"),
        };
        Ok(CommandOutput::new(line, json!({ "changed": has_changed, "passwords": name })))
    }
}
