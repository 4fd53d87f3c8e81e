//! `rookeeper status`: prints the members of an ensemble and their health.

use std::io;
use std::time::Duration;

use ops::members::{Probe, Row, assess};
use serde_json::json;
use tools::{Color, CommandResult, escape_field, write_output};

use super::Options;
use crate::output::{CommandOutput, align_columns};

/// How long one server may take for one request, unless `--timeout` is given.
const TIMEOUT: Duration = Duration::from_secs(3);

const HEADER: [&str; 8] =
    ["ID", "ADDRESS", "ROLE", "ZXID", "LAG", "LATENCY AVG/MAX", "CONNECTIONS", "ZNODES"];

#[derive(clap::Args)]
#[command(mut_arg("timeout", |arg| arg.help("Seconds to wait for each server [default: 3]")))]
pub struct Status {
    #[command(flatten)]
    options: Options,
}

impl Status {
    pub(super) async fn run(self) -> CommandResult<u8> {
        let connection = &self.options.connection;
        let inspector = connection.inspector(TIMEOUT);
        let members = inspector.discover(connection.servers()?).await;
        let mut rows = inspector.survey(&members).await;
        inspector.find_divergences(&rows, Probe::UnlessEqual).await.mark(&mut rows);
        inspector.find_history_starts(&mut rows).await;
        let (health, exit_code) = assess(&rows, members.is_complete);
        if self.options.json {
            CommandOutput::json_only(json!({ "health": health, "members": rows })).print(true);
        } else {
            write_output(report(&rows, health, members.is_complete).as_bytes());
        }
        Ok(exit_code)
    }
}

fn cells(row: &Row) -> [String; 8] {
    fn cell(value: Option<impl ToString>) -> String {
        value.map_or_else(|| "-".to_owned(), |it| escape_field(&it.to_string()).into_owned())
    }
    let latency = row.srvr.latency_avg_ms.zip(row.srvr.latency_max_ms);
    [
        cell(row.id),
        cell(row.address.as_ref()),
        cell(Some(row.srvr.mode.name())),
        cell(row.srvr.zxid.map(|zxid| format!("{zxid:#x}"))),
        cell(row.lag),
        cell(latency.map(|(avg, max)| format!("{avg:.1}/{max} ms"))),
        cell(row.srvr.connections),
        cell(row.srvr.znodes),
    ]
}

fn describe_history(row: &Row) -> Option<String> {
    let (start, [_, address, ..]) = (row.history.as_ref()?, cells(row));
    // The time is rounded up, so that the history covers it.
    let show = |ms: i64| format!("{}, ", tools::dates::plain(ms.saturating_add(999)));
    let time = start.time_ms.map(show).unwrap_or_default();
    Some(format!("history on {address} goes back to {time}zxid {}\n", start.zxid))
}

/// Formats the table, the problem of each member, and the summary.
fn report(rows: &[Row], health: &str, has_members: bool) -> String {
    let paint = |color: Color, text: &str| tools::paint(color, text, &io::stdout());
    let lines: Vec<_> =
        [HEADER.map(String::from)].into_iter().chain(rows.iter().map(cells)).collect();
    let mut text = String::new();
    for (number, line) in align_columns(&lines).into_iter().enumerate() {
        let row = number.checked_sub(1).map(|index| &rows[index]);
        let has_failed =
            row.is_some_and(|row| !row.srvr.mode.is_serving() || row.divergence.is_some());
        text += &if has_failed { paint(Color::Red, &line) } else { line };
        text += "\n";
    }
    text += "\n";
    text.extend(rows.iter().filter_map(describe_history));
    for row in rows {
        for error in row.problems() {
            let [id, address, ..] = cells(row);
            let name = if row.address.is_some() { address } else { format!("server {id}") };
            text += &format!("{name}: {error}\n");
        }
    }
    if !has_members && rows.iter().any(|row| row.srvr.mode.is_member()) {
        text += match rows.iter().any(|row| row.srvr.is_3_4()) {
            true => {
                "ZooKeeper 3.4 publishes no member list; `rookeeper doctor` reads it from zoo.cfg\n"
            }
            false => "the member list cannot be read; allow the word conf, or use --auth or SASL\n",
        };
    }
    let color = match health {
        "healthy" => Color::Green,
        "degraded" => Color::Yellow,
        _ => Color::Red,
    };
    let serving = rows.iter().filter(|row| row.srvr.mode.is_serving()).count();
    text + &format!("{}: {serving} of {} serving\n", paint(color, health), rows.len())
}
