//! `rookeeper status`: prints the members of an ensemble and their health.

use std::io;
use std::process::ExitCode;
use std::time::Duration;

use command::{Color, CommandResult, write_output};
use formats::escape::escape_field;
use formats::finding::Kind;
use ops::members::{Probe, Row, assess, count_lacking_voters};
use serde_json::json;

use crate::common::members::find_members;
use crate::common::output::{CommandOutput, align_columns};
use crate::common::runtime::run_client;
use crate::common::session::Options;

/// How long one server may take for one request, unless `--timeout` is given.
const TIMEOUT: Duration = Duration::from_secs(3);

const HEADER: [&str; 8] =
    ["ID", "ADDRESS", "ROLE", "ZXID", "LAG", "LATENCY AVG/MAX", "CONNECTIONS", "ZNODES"];

/// Words of a problem whose remedy differs in the Helm chart, and the remedy there. A pod has no
/// stopped server to repair, and its configuration is written at each start.
const CHART_REMEDIES: [(&[&str], &str); 7] = [
    (&["start it, or check its address"], "see `kubectl describe pod` for that member"),
    (
        &["recover resync"],
        "instead of a resync, delete that pod's volume claims and then the pod, while the others \
         are a quorum; this erases its data, so back it up first",
    ),
    (
        &[
            "recover keep-history",
            "recover accept-restored",
            "recover lost-quorum",
            "stop all members",
        ],
        "to continue from one member's data, restore from its volume; see \"Restore\" in \
         docs/operations/kubernetes.md",
    ),
    (&["server.N"], "replicaCount sets the members; see `/chart/admin.sh cluster list`"),
    (&["limits file"], "correct the value clientLimits, and run `helm upgrade`"),
    (&["low on memory"], "the value resources sets the memory"),
    (&["4lw.commands.whitelist"], "that key is in the value config"),
];

/// Print the members of the ensemble and their health.
///
/// One address is enough, because the other members are read from the ensemble's configuration.
/// The exit code is 0 if every member serves, 1 if there is a quorum but a member does not
/// serve, has another tree, would fail at the next election, restart or write, or could not be
/// checked, 3 if no member serves, and 125 if no server responds.
#[derive(clap::Args)]
#[command(mut_arg("timeout", |arg| arg.help("Seconds to wait for each server [default: 3]")))]
#[command(after_help = "Example:\n  rookeeper status --server zoo1:2181")]
pub struct Status {
    #[command(flatten)]
    options: Options,
}

impl Status {
    pub(super) fn run(self) -> CommandResult<ExitCode> {
        run_client(self.execute()).map(ExitCode::from)
    }

    async fn execute(self) -> CommandResult<u8> {
        let (inspector, members) = find_members(&self.options.connection, TIMEOUT).await?;

        let mut rows = inspector.survey_anew(&members).await;
        inspector.find_divergences(&rows, Probe::UnlessEqual).await.mark(&mut rows);
        let (health, exit_code) = assess(&rows, members.is_complete);
        let lacking = count_lacking_voters(&rows, &members);
        if self.options.json {
            inspector.find_history_starts(&mut rows).await;
            let value = json!({ "health": health, "lackingVoters": lacking, "members": rows });
            CommandOutput::json_only(value).print(true);
        } else {
            write_output(report(&rows, health, members.is_complete, lacking).as_bytes());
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

/// True in a pod of the Helm chart, which sets these variables.
fn is_in_chart() -> bool {
    ["CHART_NAME", "CHART_DOMAIN"].iter().all(|name| std::env::var_os(name).is_some())
}

/// Gives a problem the paths and the remedies of the chart's pods.
fn fit_to_chart(problem: &str) -> String {
    let mut text = problem
        .replace(" zoo.cfg`", " /data/member/zoo.cfg`")
        .replace("`rookeeper cluster", "`/chart/admin.sh cluster");
    for (words, remedy) in CHART_REMEDIES {
        if words.iter().any(|word| problem.contains(word)) {
            text.extend(["\n  with the Helm chart: ", remedy]);
        }
    }
    text
}

fn describe_problems(row: &Row) -> Vec<String> {
    let prefix = match row.witness {
        Some(witness) => format!("server {witness} reports its role; the rest is not checked: "),
        None if row.is_unasked() => "not checked: ".to_owned(),
        None => String::new(),
    };
    let unchecked = row.unchecked.iter().map(|point| format!("not checked: {point}"));
    row.problems().map(|problem| format!("{prefix}{problem}")).chain(unchecked).collect()
}

/// Formats the table, the problem of each member, and the summary.
fn report(rows: &[Row], health: &str, has_members: bool, lacking: Option<usize>) -> String {
    let paint = |color: Color, text: &str| command::paint(color, text, &io::stdout());
    let lines: Vec<_> =
        [HEADER.map(String::from)].into_iter().chain(rows.iter().map(cells)).collect();
    let mut text = String::new();
    for (number, line) in align_columns(&lines).into_iter().enumerate() {
        let row = number.checked_sub(1).map(|index| &rows[index]);
        let has_failed =
            row.is_some_and(|row| !row.srvr.mode.is_serving() || row.has(Kind::TreeDiffers));
        text += &if has_failed { paint(Color::Red, &line) } else { line };
        text += "\n";
    }
    text += "\n";

    for row in rows {
        for error in describe_problems(row) {
            let [id, address, ..] = cells(row);
            let name = if row.address.is_some() { address } else { format!("server {id}") };
            let error = if is_in_chart() { fit_to_chart(&error) } else { error };
            text += &format!("{name}: {error}\n");
        }
    }

    if !has_members && rows.iter().any(|row| row.srvr.mode.is_member()) {
        text += match rows.iter().any(|row| row.srvr.is_3_4()) {
            true => {
                "ZooKeeper 3.4 publishes no member list; `rookeeper doctor` reads it from zoo.cfg\n"
            }
            false if is_in_chart() => {
                "the member list cannot be read; run `/chart/admin.sh status`, which asks every pod\n"
            }
            false => "the member list cannot be read; allow the word conf, or use --auth or SASL\n",
        };
    }

    if let Some(count) = lacking {
        let voters = if count == 1 { "voter" } else { "voters" };
        text += &format!("a quorum needs at least {count} more {voters}\n");
    }

    let color = match health {
        "healthy" => Color::Green,
        "degraded" => Color::Yellow,
        _ => Color::Red,
    };
    let serving = rows.iter().filter(|row| row.srvr.mode.is_serving()).count();
    text += &format!("{}: {serving} of {} serving", paint(color, health), rows.len());
    match rows.iter().filter(|row| row.is_unasked() || !row.unchecked.is_empty()).count() {
        0 => text + "\n",
        count => text + &format!(", {count} not fully checked\n"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_fits_a_pod_of_the_chart() {
        let text = fit_to_chart("its limits file is invalid; run `rookeeper doctor zoo.cfg` there");
        assert!(text.contains("doctor /data/member/zoo.cfg`") && text.contains("clientLimits"));
        assert!(fit_to_chart("run `rookeeper recover resync zoo.cfg`").contains("volume claims"));
        assert_eq!(fit_to_chart("Connection refused"), "Connection refused");
    }
}
