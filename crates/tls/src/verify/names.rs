//! Host name checks.

use std::net::{IpAddr, ToSocketAddrs};
use std::time::{Duration, Instant};

use super::fetch::run_until;
use crate::CertificateInfo;

const REVERSE_LOOKUP_TIMEOUT: Duration = Duration::from_secs(3);

/// What a certificate's names are compared with.
#[derive(Debug)]
pub(crate) enum NameCheck {
    Off,
    /// The JDK's HTTPS rule, against the host that was dialed.
    Https(String),
    /// ZooKeeper's rule: the address, then the dialed name or else the address's PTR name.
    ZooKeeper {
        address: IpAddr,
        dialed: Option<String>,
        allow_reverse_dns: bool,
    },
}

impl NameCheck {
    pub(super) fn verify(&self, info: &CertificateInfo) -> Result<(), String> {
        let tried = match self {
            Self::Off => return Ok(()),
            Self::Https(host) if matches_https(info, host) => return Ok(()),
            Self::Https(host) => host.clone(),
            Self::ZooKeeper { address, dialed, allow_reverse_dns } => {
                let address = address.to_canonical();
                if matches_zookeeper(info, &address.to_string()) {
                    return Ok(());
                }
                let reverse = || allow_reverse_dns.then(|| look_up_name(address)).flatten();
                match dialed.clone().or_else(reverse) {
                    Some(name) if matches_zookeeper(info, &name) => return Ok(()),
                    Some(name) => format!("{address} or {name}"),
                    None => address.to_string(),
                }
            }
        };
        let mut names = info.dns_names.clone();
        names.extend(info.addresses.iter().map(IpAddr::to_string));
        if names.is_empty() {
            names.extend(info.common_name.clone());
        }
        Err(format!("it is for {names:?}, not for {tried}"))
    }
}

/// Returns the PTR name if it resolves back to `address`. Otherwise the owner of an address could
/// claim any name.
fn look_up_name(address: IpAddr) -> Option<String> {
    let lookup = move || {
        let name = dns_lookup::lookup_addr(&address)?;
        let mut found = (name.as_str(), 0).to_socket_addrs()?;
        Ok(found.any(|found| found.ip().to_canonical() == address).then_some(name))
    };
    run_until(Instant::now() + REVERSE_LOOKUP_TIMEOUT, lookup).ok().flatten()
}

pub(crate) fn parse_address(host: &str) -> Option<IpAddr> {
    let address = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
    address.ok().map(|address| address.to_canonical())
}

/// The common name counts only if there is no DNS or IP entry, and may be an address.
pub(crate) fn matches_zookeeper(info: &CertificateInfo, host: &str) -> bool {
    let has_entries = !info.dns_names.is_empty() || !info.addresses.is_empty();
    let common_name = info.common_name.as_deref().filter(|_| !has_entries);
    match parse_address(host) {
        Some(address) => {
            info.addresses.contains(&address)
                || common_name.and_then(parse_address) == Some(address)
        }
        None => {
            let mut patterns = info.dns_names.iter().map(String::as_str).chain(common_name);
            patterns.any(|pattern| matches_pattern(pattern, host))
        }
    }
}

/// The common name counts only for a name, and only if there is no DNS entry.
fn matches_https(info: &CertificateInfo, host: &str) -> bool {
    match parse_address(host) {
        Some(address) => info.addresses.contains(&address),
        None => {
            let common_name = info.common_name.iter().filter(|_| info.dns_names.is_empty());
            let mut patterns = info.dns_names.iter().chain(common_name);
            // The JDK refuses a wildcard in the last label.
            patterns.any(|pattern| {
                pattern.rsplit('.').next().is_some_and(|last| !last.contains('*'))
                    && matches_pattern(pattern, host)
            })
        }
    }
}

/// Case is ignored, and one `*` stands for any text without a dot.
fn matches_pattern(pattern: &str, host: &str) -> bool {
    let normalize = |name: &str| name.trim_end_matches('.').to_ascii_lowercase();
    let (pattern, host) = (normalize(pattern), normalize(host));
    match pattern.split_once('*') {
        Some((prefix, suffix)) => {
            let middle = host.strip_prefix(prefix).and_then(|rest| rest.strip_suffix(suffix));
            middle.is_some_and(|middle| !middle.contains('.'))
        }
        None => pattern == host,
    }
}
