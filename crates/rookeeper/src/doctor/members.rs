//! The section of `doctor` about the running members.

use std::net::Ipv4Addr;

use cli::EnsembleCheck;
use rookeeper_client::Server;
use server::DoctorReport;
use server::config::ServerConfig;
use tools::{escape_field, outln};

/// Prints the section for a member. Returns true if it has errors.
pub(super) fn print_members(config: &ServerConfig, data: &DoctorReport) -> bool {
    let Some(ensemble) = &config.ensemble else { return false };
    outln!("\nensemble");
    if !config.listen.has_plain_port {
        outln!("  ! not checked, for lack of a plaintext port; run `rookeeper status --tls`");
        return false;
    }
    let own = own_address(config);
    let list = ensemble.membership.committed.to_text();
    let digests = (config.features.digest, data.has_portable_digest);
    match EnsembleCheck::collect(&list, ensemble.my_id, &own, digests) {
        Ok(check) => {
            check.lines.iter().for_each(|line| outln!("  {}", escape_field(line)));
            check.has_errors
        }
        Err(error) => {
            outln!("  error: {}", error.text);
            true
        }
    }
}

/// Returns the problem of a standalone server that runs, and is low on memory.
pub(super) fn find_low_memory(config: &ServerConfig, data: &DoctorReport) -> Option<String> {
    let can_ask = data.is_running && config.ensemble.is_none() && config.listen.has_plain_port;
    let cause = can_ask.then(|| EnsembleCheck::find_low_memory(&own_address(config)))??;
    Some(format!("the server runs, and {cause}"))
}

fn own_address(config: &ServerConfig) -> Server {
    let ip = config.listen.ip.filter(|ip| !ip.is_unspecified());
    let host = ip.unwrap_or(Ipv4Addr::LOCALHOST.into()).to_string();
    Server { host, port: config.listen.port }
}
