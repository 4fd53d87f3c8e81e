//! `rookeeper cluster list`.

use command::CommandResult;
use formats::escape::escape_field;
use ops::cluster::{Admin, Report, quorum_size, voters};
use ops::members::Mode;
use rookeeper_client::{EnsembleConfig, Member};
use serde_json::{Value, json};

use crate::common::output::{CommandOutput, align_columns};

const HEADER: [&str; 5] = ["ID", "ROLE", "QUORUM:ELECTION", "CLIENT", "STATE"];

pub(super) async fn run(admin: &mut Admin) -> CommandResult<CommandOutput> {
    let (config, reports) = admin.list().await?;
    let members = || config.members.iter().zip(&reports);

    let rows = members().map(|(member, report)| cells(member, report));
    let mut lines = align_columns(&[vec![HEADER.map(String::from)], rows.collect()].concat());
    lines.push(String::new());

    for (group, ids) in &config.groups {
        let weighted = |id| format!("{id} (weight {})", config.weights.get(id).unwrap_or(&1));
        let ids: Vec<String> = ids.iter().map(weighted).collect();
        lines.push(format!("group {group}: {}", ids.join(", ")));
    }

    let failed = reports.iter().filter(|report| report.state.problem.is_some());
    lines.extend(failed.map(|report| escape_field(&report.describe()).into_owned()));
    lines.push(summary(&config, &reports));

    let value = json!({
        "version": format!("{:x}", config.version),
        "members": members().map(|(member, report)| to_json(member, report)).collect::<Vec<_>>(),
        "groups": config.groups,
        "weights": config.weights,
    });
    Ok(CommandOutput { lines, value })
}

fn peer_addresses(member: &Member) -> Vec<String> {
    member.peer_addresses.iter().map(ToString::to_string).collect()
}

/// The address at which the member answered, or else the one in its line.
fn client_address(member: &Member, report: &Report) -> Option<String> {
    report.address.clone().or_else(|| member.client_address()).map(|it| it.to_string())
}

fn cells(member: &Member, report: &Report) -> [String; 5] {
    [
        member.id.to_string(),
        member.role.to_string(),
        peer_addresses(member).join("|"),
        client_address(member, report).unwrap_or_else(|| "-".to_owned()),
        report.state.mode.name().to_owned(),
    ]
}

fn to_json(member: &Member, report: &Report) -> Value {
    json!({
        "id": member.id,
        "role": member.role.to_string(),
        "peerAddresses": peer_addresses(member),
        "clientAddress": client_address(member, report),
        "line": member.to_string(),
        "state": report.state.mode.name(),
        "error": report.state.problem,
    })
}

fn summary(config: &EnsembleConfig, reports: &[Report]) -> String {
    let voters = voters(config);
    let up = reports.iter().filter(|it| voters.contains(&it.id) && it.state.can_vote()).count();
    let quorum = match config.groups.is_empty() {
        true => format!("a quorum is {}", quorum_size(&voters)),
        false => "the quorum is hierarchical".to_owned(),
    };
    let is_unknown = |it: &&Report| voters.contains(&it.id) && it.state.mode == Mode::Unknown;
    let total = voters.len();
    let counts = match reports.iter().filter(is_unknown).count() {
        0 => format!("{up} of {total} voters up"),
        unknown => format!("at least {up} of {total} voters up, {unknown} not checked"),
    };
    format!("version {:x}: {counts}; {quorum}", config.version)
}
