//! Addresses, and the DNS records that `getaddrinfo` and `getnameinfo` do not return. They come from
//! the system's resolver, with its servers and timeouts, so each lookup blocks.

mod slow_answers;

use std::cmp::Reverse;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::{fs, io};

use simple_dns::rdata::RData;
use simple_dns::{Packet, TYPE};

pub use self::slow_answers::SlowAnswers;

/// The host and port of an SRV record.
pub type Target = (String, u16);

/// Which names a lookup tries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// Only the given name.
    Exact,
    /// Also the name in each search domain, as for a host.
    SearchDomains,
}

/// The addresses of a host. A slow answer is reused for a while.
///
/// # Errors
/// Returns an error if the name does not resolve.
pub fn addresses(host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    static ANSWERS: SlowAnswers<Target, Vec<SocketAddr>> = SlowAnswers::new();

    ANSWERS.get_or((host.to_owned(), port), || Ok((host, port).to_socket_addrs()?.collect()))
}

/// The target of each SRV record of `name`, the preferred ones first. A slow answer is reused for a
/// while.
///
/// A host ends with a dot, unless `/etc/hosts` lists it. Without the dot, a wildcard in a search
/// domain could answer for it.
///
/// # Errors
/// Returns an error if no name server answers. A name without such records is no error.
pub fn services(name: &str, scope: Scope) -> io::Result<Vec<Target>> {
    static ANSWERS: SlowAnswers<(String, Scope), Vec<Target>> = SlowAnswers::new();

    let look_up = |scope| {
        query(name, TYPE::SRV, scope)?.map_or(Ok(Vec::new()), |reply| parse_services(&reply))
    };
    let mut targets = ANSWERS.get_or((name.to_owned(), scope), || match look_up(scope)? {
        // A wildcard alias in a search domain ends the search, and any wildcard hides a failure.
        found if found.is_empty() && scope == Scope::SearchDomains => look_up(Scope::Exact),
        found => Ok(found),
    })?;

    // The C library finds no name with a final dot in this file.
    let hosts = fs::read("/etc/hosts").unwrap_or_default();
    let hosts = String::from_utf8_lossy(&hosts);
    for (host, _) in targets.iter_mut().filter(|(host, _)| !lists_host(&hosts, host)) {
        host.push('.');
    }
    Ok(targets)
}

fn lists_host(hosts_file: &str, host: &str) -> bool {
    let entries = hosts_file.lines().filter_map(|line| line.split('#').next());
    let mut names = entries.flat_map(|entry| entry.split_whitespace().skip(1));
    names.any(|name| name.eq_ignore_ascii_case(host))
}

/// All PTR names of an address. The owner of the address chooses them.
///
/// # Errors
/// Those of [`services`].
pub fn pointer_names(address: IpAddr) -> io::Result<Vec<String>> {
    let Some(reply) = query(&reverse_name(address), TYPE::PTR, Scope::Exact)? else {
        return Ok(Vec::new());
    };
    let answers = Packet::parse(&reply).map_err(io::Error::other)?.answers;

    let name = |data: &RData<'_>| match data {
        RData::PTR(pointer) => Some(pointer.0.to_string()),
        _ => None,
    };
    Ok(answers.iter().filter_map(|answer| name(&answer.rdata)).collect())
}

fn parse_services(reply: &[u8]) -> io::Result<Vec<Target>> {
    let answers = Packet::parse(reply).map_err(io::Error::other)?.answers;
    let mut records = Vec::from_iter(answers.iter().filter_map(|answer| match &answer.rdata {
        RData::SRV(record) => Some(record),
        _ => None,
    }));

    // The sort is stable, so a name server that rotates its records still spreads the load.
    records.sort_by_key(|record| (record.priority, Reverse(record.weight)));

    // The root as the target means that the service is not offered (RFC 2782). Nothing can
    // listen on port 0.
    let targets = records.iter().map(|record| (record.target.to_string(), record.port));
    Ok(targets.filter(|(host, port)| !host.is_empty() && *port != 0).collect())
}

fn reverse_name(address: IpAddr) -> String {
    match address {
        IpAddr::V4(address) => {
            let [a, b, c, d] = address.octets();
            format!("{d}.{c}.{b}.{a}.in-addr.arpa")
        }
        IpAddr::V6(address) => {
            let bytes = address.octets().into_iter().rev();
            let labels = bytes.map(|byte| format!("{:x}.{:x}.", byte & 0xf, byte >> 4));
            labels.chain(["ip6.arpa".to_owned()]).collect()
        }
    }
}

/// Returns the reply, or `None` if the name has no such record.
fn query(name: &str, kind: TYPE, scope: Scope) -> io::Result<Option<Vec<u8>>> {
    cfg_select! {
        linux => resolver::query(name, kind.into(), scope),
        _ => {
            let _ = (name, kind, scope);
            Err(io::Error::new(io::ErrorKind::Unsupported, "such lookups need Linux"))
        }
    }
}

#[cfg(linux)]
#[allow(unsafe_code, reason = "only the C library has the system's resolver")]
mod resolver {
    use std::ffi::{CStr, CString, c_char, c_int, c_ulong, c_void};
    use std::sync::LazyLock;
    use std::{io, mem};

    use super::Scope;

    const CLASS_INTERNET: c_int = 1;

    /// The values of `h_errno` for a reply without records.
    const HOST_NOT_FOUND: c_int = 1;
    const NO_DATA: c_int = 4;

    /// `RES_IGNTC`: a truncated reply is returned, and not fetched again over TCP.
    const IGNORE_TRUNCATION: c_ulong = 0x20;

    /// The place of the TC bit in a reply.
    const TRUNCATED_BYTE: usize = 2;
    const TRUNCATED_MASK: u8 = 0x02;

    /// The first fields of `struct __res_state`.
    #[repr(C)]
    struct State {
        retransmit_interval: c_int,
        retries: c_int,
        options: c_ulong,
    }

    type ResQuery = unsafe extern "C" fn(*const c_char, c_int, c_int, *mut u8, c_int) -> c_int;

    unsafe extern "C" {
        safe fn __h_errno_location() -> *mut c_int;
        safe fn __res_state() -> *mut State;
    }

    static RES_QUERY: LazyLock<Option<ResQuery>> =
        LazyLock::new(|| find_function([c"res_query", c"__res_query"]));
    static RES_SEARCH: LazyLock<Option<ResQuery>> =
        LazyLock::new(|| find_function([c"res_search", c"__res_search"]));

    /// glibc 2.34 renamed these functions and moved them, so no one symbol links with every version.
    fn find_function(names: [&CStr; 2]) -> Option<ResQuery> {
        // SAFETY: the name ends with a NUL. If the library is missing, the null handle makes
        // `dlsym` search those that are loaded.
        let library = unsafe { libc::dlopen(c"libresolv.so.2".as_ptr(), libc::RTLD_NOW) };

        // SAFETY: the handle is never closed, and the names end with a NUL.
        let symbols = names.map(|name| unsafe { libc::dlsym(library, name.as_ptr()) });
        let symbol = symbols.into_iter().find(|symbol| !symbol.is_null())?;

        // SAFETY: `res_query` and `res_search` of `<resolv.h>` have this type, under both names.
        Some(unsafe { mem::transmute::<*mut c_void, ResQuery>(symbol) })
    }

    pub(super) fn query(name: &str, kind: u16, scope: Scope) -> io::Result<Option<Vec<u8>>> {
        let mut buffer = vec![0; usize::from(u16::MAX)];

        // A search would take a truncated reply without records for none, and try the next domain.
        if scope == Scope::SearchDomains {
            return send(*RES_SEARCH, name, kind, &mut buffer);
        }

        let over_udp = without_tcp(|| send(*RES_QUERY, name, kind, &mut buffer));
        if buffer[TRUNCATED_BYTE] & TRUNCATED_MASK == 0 {
            return over_udp;
        }

        // As in Java, the records that fit will do if the name server has no TCP.
        let partial = over_udp.unwrap_or_default();
        send(*RES_QUERY, name, kind, &mut buffer).or_else(|error| partial.map(Some).ok_or(error))
    }

    /// Runs a lookup that keeps a truncated reply.
    fn without_tcp<T>(look_up: impl FnOnce() -> T) -> T {
        // SAFETY: the state belongs to this thread. It is initialized first, because a lookup would
        // otherwise do that, and overwrite the options.
        unsafe {
            libc::res_init();
            (*__res_state()).options |= IGNORE_TRUNCATION;
        }
        let result = look_up();

        // SAFETY: the state belongs to this thread.
        unsafe { (*__res_state()).options &= !IGNORE_TRUNCATION };
        result
    }

    /// The last reply stays in `buffer`, even if it has no records.
    fn send(
        function: Option<ResQuery>,
        name: &str,
        kind: u16,
        buffer: &mut [u8],
    ) -> io::Result<Option<Vec<u8>>> {
        let res_query = function.ok_or_else(|| io::Error::other("libresolv is missing"))?;
        let name = CString::new(name)?;
        let capacity = c_int::try_from(buffer.len()).map_err(io::Error::other)?;

        // SAFETY: the name ends with a NUL, and the buffer has the given length. The resolver's
        // state belongs to this thread.
        let length = unsafe {
            res_query(name.as_ptr(), CLASS_INTERNET, kind.into(), buffer.as_mut_ptr(), capacity)
        };
        if let Ok(length) = usize::try_from(length) {
            return Ok(buffer.get(..length).map(<[u8]>::to_vec));
        }

        // SAFETY: the pointer is to a variable of this thread.
        match unsafe { *__h_errno_location() } {
            HOST_NOT_FOUND | NO_DATA => Ok(None),
            _ => Err(io::Error::other("the name servers fail, or do not answer")),
        }
    }
}

#[cfg(test)]
mod tests {
    use simple_dns::rdata::SRV;
    use simple_dns::{CLASS, Name, ResourceRecord};

    use super::*;

    #[test]
    fn services_are_sorted_by_priority_and_then_by_weight() {
        let mut reply = Packet::new_reply(1);
        for (priority, weight, host) in [(1, 9, "c.x"), (0, 1, "b.x"), (0, 5, "a.x"), (0, 0, "")] {
            let record = SRV { priority, weight, port: 88, target: Name::new_unchecked(host) };
            let name = Name::new_unchecked("_kerberos._udp.x");
            reply.answers.push(ResourceRecord::new(name, CLASS::IN, 0, RData::SRV(record)));
        }

        let services = parse_services(&reply.build_bytes_vec_compressed().unwrap()).unwrap();
        assert_eq!(services, ["a.x", "b.x", "c.x"].map(|host| (host.to_owned(), 88)));
        assert!(parse_services(b"short").is_err());
    }

    #[test]
    fn a_hosts_file_lists_names_but_not_comments() {
        let file = "10.0.0.1 a.x\tB.x # c.x\n#10.0.0.2 d.x\n";
        let listed = ["a.x", "b.x", "c.x", "d.x", "a"].map(|host| lists_host(file, host));
        assert_eq!(listed, [true, true, false, false, false]);
    }

    #[test]
    fn reverse_names_begin_with_the_last_digit() {
        assert_eq!(reverse_name([10, 244, 1, 19].into()), "19.1.244.10.in-addr.arpa");

        let name = reverse_name("2001:db8::1a".parse().unwrap());
        assert_eq!(name, format!("a.1.{}8.b.d.0.1.0.0.2.ip6.arpa", "0.".repeat(22)));
    }
}
