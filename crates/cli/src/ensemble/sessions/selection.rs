//! The options that filter, sort and shorten a list of sessions.

use std::num::NonZeroUsize;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use command::{CommandError, CommandResult};
use ops::sessions::{Order, SessionRow, Survey};
use rookeeper_client::SessionId;

use super::client_filter::ClientFilter;

// A doc comment would replace the help of the subcommands.
#[derive(clap::Args)]
pub(super) struct Selection {
    /// The order; the highest figure comes first.
    #[arg(long, value_name = "KEY", default_value = "requests")]
    #[arg(value_parser = PossibleValuesParser::new(Order::ALL.map(|it| it.name)).try_map(|it| Order::parse(&it)))]
    pub(super) sort: Order,

    /// Print only the first N sessions.
    #[arg(long, value_name = "N")]
    pub(super) limit: Option<NonZeroUsize>,

    #[command(flatten)]
    pub(super) clients: ClientFilter,

    /// The time over which rates are measured.
    #[arg(long, value_name = "SECONDS", default_value = "1", value_parser = parse_interval)]
    pub(super) interval: Duration,
}

impl Selection {
    /// Filters, sorts and shortens the sessions. Returns the number that matched.
    pub(super) fn apply(
        &self,
        survey: &mut Survey,
        only: Option<SessionId>,
    ) -> CommandResult<usize> {
        let rows = &mut survey.sessions;
        if let Some(id) = only.filter(|_| rows.is_empty()) {
            if survey.problems.is_empty() {
                return Err(CommandError::new(format!("session {id} does not exist")));
            }
            // Its znode has shown that it exists.
            rows.extend(self.clients.owner_of.is_some().then(|| SessionRow::unknown(id)));
        }

        rows.retain(|row| self.clients.matches(row));
        self.sort.sort(rows);

        let total = rows.len();
        rows.truncate(self.limit.map_or(total, NonZeroUsize::get));
        Ok(total)
    }
}

fn parse_interval(text: &str) -> Result<Duration, &'static str> {
    let interval = crate::common::duration::parse(text)?;
    let is_valid = (Duration::from_millis(100)..=Duration::from_secs(3600)).contains(&interval);
    is_valid.then_some(interval).ok_or("expected seconds from 0.1 to 3600")
}
