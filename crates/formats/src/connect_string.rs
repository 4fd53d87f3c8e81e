//! The parts of a connect string: `host:port,host:port/chroot` or `dns-srv://name/chroot`.

/// Begins a connect string whose servers are the SRV records of a name.
pub const SRV_PREFIX: &str = "dns-srv://";

/// Returns the servers, and the chroot with its slash. The chroot is empty if there is none.
#[must_use]
pub fn split_chroot(text: &str) -> (&str, &str) {
    let hosts = text.trim_start().strip_prefix(SRV_PREFIX).unwrap_or(text);
    let chroot_length = hosts.find('/').map_or(0, |start| hosts.len() - start);
    text.split_at(text.len() - chroot_length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slashes_of_the_prefix_begin_no_chroot() {
        for (servers, chroot) in [
            ("a:1,b", ""),
            ("a:1,b", "/x/y"),
            ("dns-srv://_zk._tcp.a", ""),
            (" dns-srv://a", "/"),
            ("dns-srv://a", "/x/y"),
        ] {
            assert_eq!(split_chroot(&[servers, chroot].concat()), (servers, chroot));
        }
    }
}
