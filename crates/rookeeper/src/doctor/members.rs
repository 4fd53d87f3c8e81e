//! The section of `doctor` about the running members.

use std::net::Ipv4Addr;

use command::outln;
use config::ServerConfig;
use formats::escape::escape_field;
use rookeeper_client::Server;
use server::{DataDirectory, DoctorReport, Origin};

use super::ensemble_check::EnsembleCheck;

/// Prints the section for a member.
pub(super) fn print_members(config: &ServerConfig, data: &DoctorReport) -> EnsembleCheck {
    let Some(ensemble) = &config.ensemble else { return EnsembleCheck::default() };
    outln!("\nensemble");
    if !config.listen.has_plain_port {
        outln!("  ! not checked, for lack of a plaintext port; run `rookeeper status --tls`");
        return EnsembleCheck::default();
    }

    let own = own_address(config);
    let list = ensemble.membership.committed.to_text();
    let digests = (config.features.digest, data.has_portable_digest);
    match EnsembleCheck::collect(&list, ensemble.my_id, &own, digests) {
        Ok(check) => {
            // Before the first start of an ensemble, no member is expected to answer.
            let is_new = check.is_down && data.origin == Origin::FirstStart;
            for line in &check.lines {
                match line.strip_prefix("! ").filter(|_| is_new) {
                    Some(note) => outln!("  - {}", escape_field(note)),
                    None => outln!("  {}", escape_field(line)),
                }
            }
            check
        }
        Err(error) => {
            outln!("  error: {}", error.text);
            EnsembleCheck { has_errors: true, ..EnsembleCheck::default() }
        }
    }
}

/// Returns the problem of a standalone server that runs, and is low on memory.
pub(super) fn find_low_memory(config: &ServerConfig, data: &DoctorReport) -> Option<String> {
    let can_ask = data.is_running && config.ensemble.is_none() && config.listen.has_plain_port;
    let cause = can_ask.then(|| EnsembleCheck::find_low_memory(&own_address(config)))??;
    Some(format!("the server runs, and {cause}"))
}

/// True if this very build serves the data, so that no upgrade lies ahead.
pub(super) fn is_up_to_date(config: &ServerConfig) -> bool {
    let build = server::version::full_version().split(',').next();
    config.listen.has_plain_port
        && DataDirectory::is_in_use(&config.dirs.options())
        && EnsembleCheck::find_version(&own_address(config))
            .is_some_and(|it| it.split(',').next() == build)
}

fn own_address(config: &ServerConfig) -> Server {
    let ip = config.listen.ip.filter(|ip| !ip.is_unspecified());
    let host = ip.unwrap_or(Ipv4Addr::LOCALHOST.into()).to_string();
    Server { host, port: config.listen.port }
}
