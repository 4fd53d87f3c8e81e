//! Hints for slips in paths, addresses and credentials.

use formats::connect_string::{SRV_PREFIX, split_chroot};
use rookeeper_client::Server;

/// A server accepts every password of the scheme `digest`, so the usual cause is a missing scheme.
pub(crate) const REJECTED_CREDENTIALS: &str = "the server rejected the credentials; \
    a password needs the scheme digest, as in --auth digest:USER:PASSWORD";

/// File systems accept that slash, and a shell's completion adds it.
pub(crate) const TRAILING_SLASH: &str = "leave out the slash at the end";

/// The default ports that are not for clients.
const OTHER_PORTS: [(u16, &str); 5] =
    [(2888, "quorum"), (3888, "election"), (7000, "metrics"), (8080, "admin"), (8180, "console")];

/// Returns the hint for an invalid path, unless the client library's message says what to type.
pub(crate) fn for_path(text: &str) -> Option<&'static str> {
    let first = text.split('/').next().unwrap_or_default();

    if first.len() == 2 && first.ends_with(':') {
        Some("Git Bash rewrites paths unless MSYS_NO_PATHCONV=1 is set")
    } else if first.contains(':') && text.contains('/') {
        Some("write the server apart from the path, as in `--server HOST:PORT`")
    } else if text.is_empty() || text.split('/').any(|name| [".", ".."].contains(&name)) {
        Some("there is no current znode, so write the whole path; the root is /")
    } else if text.contains("//") {
        Some("write one slash between two names")
    } else if text.len() > 1 && text.starts_with('/') && text.ends_with('/') {
        Some(TRAILING_SLASH)
    } else {
        None
    }
}

/// Rejects a connect string that cannot reach a server, but that would pass for a host's name or
/// for a chroot. A list is left alone, because one of its servers may work.
///
/// # Errors
/// Returns what to type.
pub fn check_servers(text: &str) -> Result<(), &'static str> {
    let text = text.trim();
    let host = text.split('/').next().unwrap_or_default();
    let chroot = split_chroot(text).1;

    if chroot.len() > 1 && chroot.ends_with('/') && !chroot.starts_with("//") {
        Err("a chroot is a path; leave out the slash at the end")
    } else if text.starts_with(SRV_PREFIX) || host.contains(',') {
        Ok(())
    } else if host.strip_prefix(':').unwrap_or(host).parse::<u16>().is_ok_and(|port| port > 0) {
        // A resolver would take the number for an IPv4 address.
        Err("a port needs its host, as in localhost:2181")
    } else if host.ends_with(':') && text[host.len()..].starts_with("//") {
        Err("write HOST:PORT without a scheme, as in localhost:2181")
    } else if host.trim_end().contains([' ', ';', '，', '；']) {
        Err("separate servers with commas, as in zoo1:2181,zoo2:2181")
    } else {
        Ok(())
    }
}

/// Returns a clause for servers that grant no session, if their port is usually another one.
pub(crate) fn for_port(servers: &[Server]) -> Option<String> {
    let (port, role) = OTHER_PORTS.iter().find(|it| servers.iter().all(|to| to.port == it.0))?;
    Some(format!("{port} is usually the {role} port, and 2181 the client port"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connect_strings_that_can_work_are_accepted() {
        for text in [
            "zoo",
            "0",
            "::1",
            "[::1]:2181/a b",
            " zoo:2181 /app",
            "a:1, b:2",
            "localhost,2181",
            "dns-srv://_zk._tcp.a/app",
        ] {
            assert_eq!(check_servers(text), Ok(()), "{text}");
        }
    }

    #[test]
    fn the_port_is_named_only_if_all_servers_have_it() {
        let hint = |text| for_port(&rookeeper_client::Client::connect(text).servers().unwrap());
        assert!(hint("a:8080,b:8080").unwrap().starts_with("8080 is usually the admin port"));
        assert_eq!(hint("a:8080,b:2181"), None);
    }
}
