//! Principals, times and tickets, and a reader for MIT's binary files.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use jiff::civil::{DateTime, date};

use super::codec::{Authenticator, Key, NT_PRINCIPAL, NT_SRV_INST, PrincipalName, Ticket, encode};
use crate::{Error, Result, bail, random};

/// The most components of a principal in a file.
const COMPONENTS_MAX: usize = 16;

/// The name type that says nothing about a name (RFC 4120, section 6.2).
const NT_UNKNOWN: i32 = 0;

/// A Kerberos name. `Display` escapes separators, so different principals have different texts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Principal {
    pub(crate) components: Vec<String>,
    pub(crate) realm: String,
}

impl Principal {
    /// Parses `a/b@REALM`, or `a/b` in `default_realm`.
    pub(crate) fn parse(text: &str, default_realm: Option<&str>) -> Result<Self> {
        let (name, realm) =
            text.rsplit_once('@').map_or((text, default_realm), |(n, r)| (n, Some(r)));
        let Some(realm) = realm else {
            bail!("principal {text} has no realm, and krb5.conf has no default_realm");
        };
        if realm.is_empty() || name.split('/').any(str::is_empty) {
            bail!("\"{text}\" is not a principal");
        }
        let components = name.split('/').map(|part| part.replace("\\@", "@")).collect();
        Ok(Self { components, realm: realm.into() })
    }

    pub(crate) fn new(name: &PrincipalName, realm: &str) -> Self {
        Self { components: name.name_string.clone(), realm: realm.into() }
    }

    /// The ticket-granting service of `realm`, as the KDC of `issuer` knows it.
    pub(crate) fn tgs(realm: &str, issuer: &str) -> Self {
        Self { components: vec!["krbtgt".into(), realm.into()], realm: issuer.into() }
    }

    /// The realm that this principal grants tickets for, if it is a ticket-granting service.
    pub(crate) fn granted_realm(&self) -> Option<&str> {
        match &self.components[..] {
            [service, realm] if service == "krbtgt" => Some(realm),
            _ => None,
        }
    }

    pub(crate) fn name(&self) -> PrincipalName {
        let name_type = if self.granted_realm().is_some() { NT_SRV_INST } else { NT_PRINCIPAL };
        PrincipalName { name_type, name_string: self.components.clone() }
    }

    /// The name under which a ticket for this principal is requested. As in Java, its type is left
    /// open: MIT's KDC refers no `NT_PRINCIPAL` to the realm of its host.
    pub(crate) fn service_name(&self) -> PrincipalName {
        match self.granted_realm() {
            Some(_) => self.name(),
            None => PrincipalName { name_type: NT_UNKNOWN, ..self.name() },
        }
    }

    /// Compares without case, as Java's keytab lookup and Active Directory do.
    pub(crate) fn matches(&self, other: &Self) -> bool {
        self.components.len() == other.components.len()
            && self.parts().zip(other.parts()).all(|(a, b)| a.eq_ignore_ascii_case(b))
    }

    pub(crate) fn parts(&self) -> impl Iterator<Item = &String> {
        self.components.iter().chain([&self.realm])
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let escape =
            |part: &str| part.replace('\\', "\\\\").replace('/', "\\/").replace('@', "\\@");
        for (index, component) in self.components.iter().enumerate() {
            write!(f, "{}{}", if index == 0 { "" } else { "/" }, escape(component))?;
        }
        write!(f, "@{}", escape(&self.realm))
    }
}

/// A ticket with its session key. Times are Unix seconds.
#[derive(Clone)]
pub(crate) struct Credential {
    pub(crate) client: Principal,
    pub(crate) server: Principal,
    pub(crate) ticket: Ticket,
    pub(crate) key: Key,
    pub(crate) start: u64,
    pub(crate) end: u64,
    /// The latest end that a renewal can reach; 0 if the ticket is not renewable.
    pub(crate) renew_until: u64,
}

impl Credential {
    /// An authenticator for the current time, without the optional fields.
    pub(crate) fn authenticator(&self) -> Authenticator {
        let (ctime, cusec) = timestamp();
        Authenticator {
            authenticator_vno: 5,
            crealm: self.client.realm.clone(),
            cname: self.client.name(),
            cksum: None,
            cusec,
            ctime,
            subkey: None,
            seq_number: None,
        }
    }

    /// When the ticket is replaced: after 80% of its lifetime, as in Java.
    pub(crate) fn refresh_time(&self) -> u64 {
        self.start + self.end.saturating_sub(self.start) * 4 / 5
    }

    pub(crate) fn is_fresh(&self) -> bool {
        now().as_secs() < self.refresh_time()
    }

    pub(crate) fn is_valid(&self) -> bool {
        now().as_secs() < self.end
    }
}

/// A nonce or a first sequence number. It has 30 bits, because some peers read it as signed.
pub(crate) fn random_number() -> Result<u32> {
    Ok(u32::from_be_bytes(random()?) >> 2)
}

/// The time since the Unix epoch.
pub(crate) fn now() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// The current time as Kerberos sends it: seconds as text, and microseconds.
pub(crate) fn timestamp() -> (String, i32) {
    let now = now();
    (encode::time(now.as_secs()), now.subsec_micros().cast_signed())
}

/// Parses `YYYYMMDDHHMMSSZ` into Unix seconds.
pub(crate) fn parse_time(text: &str) -> Result<u64> {
    // `Timestamp` lacks the last day of the year 9999, which can stand for "never".
    let time = DateTime::strptime("%Y%m%d%H%M%SZ", text).ok();
    let since_epoch = time.map(|time| time.duration_since(date(1970, 1, 1).into()));
    let seconds = since_epoch.and_then(|it| u64::try_from(it.as_secs()).ok());

    let canonical = seconds.filter(|&seconds| encode::time(seconds) == text);
    canonical.ok_or_else(|| Error::new("malformed Kerberos time"))
}

/// Locks a mutex whose data is valid after every statement.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Reads big-endian fields. Every method returns `None` at the end of the input.
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.0.split_off(..length)
    }

    /// Reads an unsigned number of `width` bytes, at most four.
    pub(crate) fn number(&mut self, width: usize) -> Option<u32> {
        Some(self.take(width)?.iter().fold(0, |number, &byte| number << 8 | u32::from(byte)))
    }

    /// Reads bytes that follow a length of `width` bytes.
    pub(crate) fn counted(&mut self, width: usize) -> Option<&'a [u8]> {
        let length = self.number(width)?;
        self.take(length as usize)
    }

    /// Reads a count, a realm and the components, with counts and lengths of `width` bytes.
    pub(crate) fn principal(&mut self, width: usize) -> Option<Principal> {
        let count = self.number(width).filter(|&count| count as usize <= COMPONENTS_MAX)?;
        let mut text = || Some(String::from_utf8_lossy(self.counted(width)?).into_owned());
        let realm = text()?;
        Some(Principal { components: (0..count).map(|_| text()).collect::<Option<_>>()?, realm })
    }
}
