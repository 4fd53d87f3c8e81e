//! Name constraints (RFC 5280, section 4.2.1.10). As in Java, those of the trusted certificate do
//! not count, and a common name counts as a host name unless an alternative name replaces it.

use std::net::{IpAddr, Ipv6Addr};

use x509_parser::oid_registry::OID_X509_EXT_NAME_CONSTRAINTS;
use x509_parser::prelude::{FromDer, GeneralName, X509Certificate};

use super::names::{matches_pattern, parse_address};
use crate::certificate::{canonical_parts, common_name, is_self_issued, name_text};
use crate::der::{EXPLICIT_0, EXPLICIT_1, Element};

/// A name or the base of a subtree, in the form in which they are compared.
enum Name {
    Dns(String),
    Mail(String),
    /// The host of a URI.
    Uri(String),
    /// An address. In a subtree, a mask follows it.
    Address(Vec<u8>),
    Directory(Vec<String>),
    /// A type without a rule for subtrees, by its tag.
    Other(u32),
}

impl Name {
    fn new(name: &GeneralName<'_>) -> Option<Self> {
        let normalize = |text: &str| text.trim_end_matches('.').to_ascii_lowercase();
        Some(match name {
            GeneralName::DNSName(name) => Self::Dns(normalize(name)),
            GeneralName::RFC822Name(name) => Self::Mail(normalize(name)),
            GeneralName::URI(host) => Self::Uri(normalize(host)),
            GeneralName::IPAddress(bytes) => match <[u8; 16]>::try_from(*bytes) {
                Ok(v6) => Self::from_address(Ipv6Addr::from(v6).to_canonical()),
                Err(_) => Self::Address(bytes.to_vec()),
            },
            GeneralName::DirectoryName(name) => Self::Directory(canonical_parts(name.as_raw())?),
            GeneralName::OtherName(..) => Self::Other(0),
            GeneralName::X400Address(_) => Self::Other(3),
            GeneralName::EDIPartyName(_) => Self::Other(5),
            GeneralName::RegisteredID(_) => Self::Other(8),
            GeneralName::Invalid(..) => return None,
        })
    }

    fn from_address(address: IpAddr) -> Self {
        Self::Address(match address {
            IpAddr::V4(v4) => v4.octets().to_vec(),
            IpAddr::V6(v6) => v6.octets().to_vec(),
        })
    }

    /// Whether this subtree contains `name`, or `None` if their types differ. A name that cannot be
    /// placed is inside an excluded subtree and outside a permitted one.
    fn contains(&self, name: &Name, is_excluded: bool) -> Option<bool> {
        let covers_host = |base: &str, host: &str| {
            base.is_empty() || host == base || (base.starts_with('.') && host.ends_with(base))
        };
        Some(match (self, name) {
            (Self::Dns(base), Self::Dns(name)) => {
                covers_host(base, name)
                    || name.strip_suffix(base).is_some_and(|rest| rest.ends_with('.'))
                    || (is_excluded && may_expand_into(name, base))
            }
            (Self::Mail(base), Self::Mail(name)) => {
                name == base || covers_host(base, name.rsplit('@').next()?)
            }
            (Self::Uri(_), Self::Uri(host)) if host.is_empty() => is_excluded,
            (Self::Uri(base), Self::Uri(host)) => covers_host(base, host),
            (Self::Address(range), Self::Address(address)) => {
                let (base, mask) = range.split_at(range.len() / 2);
                base.len() == address.len()
                    && base.iter().zip(address).zip(mask).all(|((a, b), mask)| (a ^ b) & mask == 0)
            }
            (Self::Directory(base), Self::Directory(name)) => name.starts_with(base),
            (Self::Other(base), Self::Other(tag)) if base == tag => is_excluded,
            _ => return None,
        })
    }
}

/// Whether a wildcard in `pattern` can stand for a host in the subtree `base`.
fn may_expand_into(pattern: &str, base: &str) -> bool {
    let parents = pattern.match_indices('.').map(|(at, _)| &pattern[at + 1..]);
    let mut tails = parents.chain((!base.starts_with('.')).then_some(pattern));
    pattern.contains('*') && tails.any(|tail| matches_pattern(tail, base.trim_start_matches('.')))
}

/// Returns the host, which is empty if the URI has none.
fn uri_host(uri: &str) -> &str {
    let rest = uri.split_once(':').and_then(|(_, rest)| rest.strip_prefix("//"));
    let authority = rest.and_then(|rest| rest.split(['/', '?', '#']).next());
    let host = authority.and_then(|it| it.rsplit('@').next()?.split(':').next());
    host.filter(|host| !host.contains('%')).unwrap_or_default()
}

#[derive(Default)]
struct Constraints {
    permitted: Vec<Name>,
    excluded: Vec<Name>,
}

impl Constraints {
    /// Parses the extension's value. x509-parser would skip a malformed list, and so permit all.
    fn parse(value: &[u8]) -> Option<Self> {
        let mut constraints = Self::default();
        for list in Element::parse(value)?.fields()? {
            let subtrees = match list.identifier() {
                EXPLICIT_0 => &mut constraints.permitted,
                EXPLICIT_1 => &mut constraints.excluded,
                _ => return None,
            };

            for subtree in list.items() {
                let fields = subtree?.fields()?;
                let (base, distances) = fields.split_first()?;
                // Only the default distance, a minimum of 0, is allowed.
                if distances.iter().any(|distance| distance.raw != [0x80, 1, 0]) {
                    return None;
                }
                subtrees.push(Name::new(&GeneralName::from_der(base.raw).ok()?.1)?);
            }
        }
        Some(constraints)
    }

    fn allows(&self, name: &Name) -> bool {
        let permitted = || self.permitted.iter().filter_map(|base| base.contains(name, false));
        (permitted().next().is_none() || permitted().any(|is_inside| is_inside))
            && self.excluded.iter().all(|base| base.contains(name, true) != Some(true))
    }
}

/// Returns the constrained names of a certificate, each with its text for a message.
fn collect_names(certificate: &X509Certificate<'_>, is_leaf: bool) -> Option<Vec<(Name, String)>> {
    let subject = certificate.subject();
    let mut listed = match certificate.subject_alternative_name().ok()? {
        Some(alternatives) => alternatives.value.general_names.clone(),
        None => {
            let addresses = subject.iter_email().map(|mail| mail.as_str().ok());
            addresses.map(|mail| mail.map(GeneralName::RFC822Name)).collect::<Option<_>>()?
        }
    };
    listed.extend(subject.iter().next().map(|_| GeneralName::DirectoryName(subject.clone())));

    let convert = |name: &GeneralName<'_>| match name {
        GeneralName::URI(uri) => Name::new(&GeneralName::URI(uri_host(uri))),
        _ => Name::new(name),
    };
    let names = listed.iter().map(|name| Some((convert(name)?, name.to_string())));
    let mut names = names.collect::<Option<Vec<_>>>()?;

    // A CA's common name never stands for a host, although Java constrains it too (C-172).
    if let Some(text) = common_name(certificate).filter(|_| is_leaf)
        && let Some(host) = as_host(&text)
        && names.iter().all(|(name, _)| name.contains(&host, false).is_none())
    {
        names.push((host, format!("CN={text}")));
    }
    Some(names)
}

/// Returns `None` for a common name such as `Jane Doe` or `12345`, which names no host.
fn as_host(text: &str) -> Option<Name> {
    let is_dns = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.*".contains(&byte))
        && !text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    let name = || Name::new(&GeneralName::DNSName(text)).filter(|_| is_dns);
    parse_address(text).map(Name::from_address).or_else(name)
}

/// Checks a path without its trusted certificate, leaf first.
pub(crate) fn check(path: &[X509Certificate<'_>]) -> Result<(), String> {
    for (depth, issuer) in path.iter().enumerate().skip(1) {
        let issuer_name = name_text(issuer.subject().as_raw()).unwrap_or_default();
        let malformed = || format!("the name constraints of {issuer_name:?} are malformed");
        let extension = issuer.get_extension_unique(&OID_X509_EXT_NAME_CONSTRAINTS);
        let Some(extension) = extension.map_err(|_| malformed())? else { continue };
        let constraints = Constraints::parse(extension.value).ok_or_else(malformed)?;

        let below = path[..depth].iter().enumerate();
        for (index, subject) in below.filter(|(index, it)| *index == 0 || !is_self_issued(it)) {
            let names =
                collect_names(subject, index == 0).ok_or("its chain has a malformed name")?;
            if let Some((_, text)) = names.iter().find(|(name, _)| !constraints.allows(name)) {
                return Err(format!(
                    "{text:?} is outside the name constraints of {issuer_name:?}; \
                     issue it again with permitted names"
                ));
            }
        }
    }
    Ok(())
}
