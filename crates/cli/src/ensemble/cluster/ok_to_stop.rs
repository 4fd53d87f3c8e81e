//! `rookeeper cluster ok-to-stop`.

use std::time::Duration;

use command::{CommandError, CommandResult};
use formats::finding::Finding;
use ops::cluster::{StopAnswer, StopVerdict, check_stop};
use serde_json::json;

use crate::common::members::find_members;
use crate::common::output::CommandOutput;
use crate::common::session::Options;

/// How long one server may take for one request, and for catching up, unless `--timeout` is given.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(clap::Args)]
#[command(mut_arg("timeout", |arg| arg.help("Seconds to wait for each server [default: 5]")))]
pub struct OkToStop {
    /// The member's server id.
    id: i64,

    #[command(flatten)]
    options: Options,
}

impl OkToStop {
    pub(super) async fn execute(&self) -> CommandResult<u8> {
        let (inspector, members) = find_members(&self.options.connection, TIMEOUT).await?;
        let answer = check_stop(&inspector, &members, self.id).await?;

        let (name, exit_code) = match answer.verdict() {
            StopVerdict::Yes => ("yes", 0),
            StopVerdict::No => ("no", 1),
            StopVerdict::Unknown => ("unknown", CommandError::UNAVAILABLE),
            StopVerdict::NotFullyChecked => ("not fully checked", 3),
        };
        let value = json!({
            "id": self.id,
            "answer": name,
            "remainingVoters": answer.remaining,
            "reasons": answer.reasons,
            "missingVoters": answer.missing,
            "unchecked": answer.unchecked,
            "returnChecked": answer.is_return_checked,
            "returnObstacles": answer.obstacles.iter().map(Finding::to_json).collect::<Vec<_>>(),
        });

        let lines = describe(&answer, name, self.id);
        let lines = lines.iter().map(|it| formats::escape::escape_field(it).into_owned()).collect();
        CommandOutput { lines, value }.print(self.options.json);
        Ok(exit_code)
    }
}

fn describe(answer: &StopAnswer, name: &str, id: i64) -> Vec<String> {
    let remaining: Vec<String> = answer.remaining.iter().map(i64::to_string).collect();
    let quorum =
        format!("without server {id}, voters {} are a quorum and in sync", remaining.join(", "));

    let mut lines = Vec::new();
    let is_refused = !answer.reasons.is_empty();
    if is_refused {
        lines.push(format!("{name}: do not stop server {id} now"));
        lines.extend(answer.reasons.iter().map(|reason| format!("  {reason}")));
    } else {
        lines.push(format!("{name}: {quorum}"));
        lines.extend(answer.missing.iter().map(|voter| format!("  ! {voter}")));
        lines.extend(answer.unchecked.iter().map(|point| format!("  ? {point}")));
    }

    if !answer.obstacles.is_empty() {
        lines.push(format!("server {id} may not come back:"));
        lines.extend(answer.obstacles.iter().map(|it| format!("  {it} [{}]", it.id)));
    } else if !answer.is_return_checked && !is_refused {
        lines.push(format!(
            "whether server {id} would come back was not checked; run `rookeeper doctor zoo.cfg` there"
        ));
    }
    lines
}
