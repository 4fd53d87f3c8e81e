//! Sessions while pods are replaced or unreachable.

use std::thread;
use std::time::Duration;

use anyhow::{Context, Result};
use compat::container::node;

use crate::Scenario;
use crate::namespace::{Namespace, expect_text};
use crate::writer::Writer;

pub(crate) const SCENARIOS: &[Scenario] = scenarios![
    sessions_survive_the_deletion_of_all_pods,
    sessions_with_the_advised_names_survive_an_unreachable_pod,
];

const OUTAGE: Duration = Duration::from_secs(40);

fn sessions_survive_the_deletion_of_all_pods(namespace: &Namespace) -> Result<()> {
    namespace.install(&[])?;
    let version = namespace.check_voters(3)?;
    let mut writer = Writer::start_with(&namespace.service(), 9, &[])?;
    let mut by_name = Writer::start_with(&namespace.pod_names(2181), 9, &[])?;
    namespace.delete_pods(&[0, 1, 2])?;
    expect_text(&namespace.wait_for_voters(3)?, &version)?;
    writer.check_sessions(namespace)?;
    by_name.check_sessions(namespace).context("with the pods' names")
}

fn sessions_with_the_advised_names_survive_an_unreachable_pod(namespace: &Namespace) -> Result<()> {
    let names = namespace.pod_names(2181);
    expect_text(&namespace.install(&[])?, &names)?;
    let mut writer = Writer::start_with(&names, 45, &[])?;
    // The clients' packets vanish as they do for a dead node. A firewall would report an error.
    let neighbor = format!("{} dev cni0", namespace.address(1)?);
    node::run_script(&format!("ip neighbor replace {neighbor} lladdr 02:00:00:00:00:02"))?;
    thread::sleep(OUTAGE);
    node::run_script(&format!("ip neighbor delete {neighbor}"))?;
    writer.check_sessions(namespace)
}
