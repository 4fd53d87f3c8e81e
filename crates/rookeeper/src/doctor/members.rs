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
    let ip = config.listen.ip.filter(|ip| !ip.is_unspecified());
    let host = ip.unwrap_or(Ipv4Addr::LOCALHOST.into()).to_string();
    let own = Server { host, port: config.listen.port };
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
