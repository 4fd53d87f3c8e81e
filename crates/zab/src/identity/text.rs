//! The text form of an identity, for its file and for other servers: one `key=value` per line.
//!
//! ```text
//! id=5d0c2e9b7a41f368
//! committed=true
//! joined=any
//! ```
//! A clone has an empty `joined` and `clone=true`. The file adds `epoch`, and `fork` if there has
//! been one. A report adds `fork`, `data`, `blank`, `loading`, `shared`, `incomplete`, `disputed`,
//! `secret`, `exempt`, `lease.*` and `evidence.*`. Unknown keys are skipped, so that a later
//! release can add some.
//!
//! In a stored file, `joined` can also be a list of servers, which counts as empty.

use core::fmt;
use core::str::FromStr;

use base::{Epoch, Zxid};

use super::{EnsembleId, Fork, Identity, IdentityReport, StoredIdentity};
use crate::evidence::Evidence;
use crate::timing::LeaseSettings;

/// The key whose line is missing or invalid.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IdentityError(&'static str);

impl fmt::Display for IdentityError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "no valid `{}` line", self.0)
    }
}

impl core::error::Error for IdentityError {}

fn find<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    let mut pairs = text.lines().filter_map(|it| it.split_once('='));
    pairs.find(|(name, _)| name.trim() == key).map(|(_, value)| value.trim())
}

fn value<T: FromStr>(text: &str, key: &'static str) -> Result<T, IdentityError> {
    find(text, key).and_then(|value| value.parse().ok()).ok_or(IdentityError(key))
}

impl fmt::Display for EnsembleId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl FromStr for EnsembleId {
    type Err = IdentityError;

    fn from_str(text: &str) -> Result<EnsembleId, IdentityError> {
        let is_hex = text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
        let id = u64::from_str_radix(text, 16).ok().filter(|_| is_hex);
        id.map(EnsembleId).ok_or(IdentityError("id"))
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "id={}\ncommitted={}", self.id, self.is_committed)?;
        f.write_str(if self.is_clone { "joined=\nclone=true\n" } else { "joined=any\n" })
    }
}

impl FromStr for Identity {
    type Err = IdentityError;

    fn from_str(text: &str) -> Result<Identity, IdentityError> {
        Ok(Identity {
            id: value(text, "id")?,
            is_committed: value(text, "committed")?,
            is_clone: find(text, "clone") == Some("true") && find(text, "joined") != Some("any"),
        })
    }
}

impl fmt::Display for Fork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "fork={},{},{}", self.id, self.parent, self.after.0)
    }
}

fn parse_fork(text: &str) -> Option<Fork> {
    let (id, rest) = find(text, "fork")?.split_once(',')?;
    let (parent, after) = rest.split_once(',')?;
    Some(Fork {
        id: id.parse().ok()?,
        parent: parent.parse().ok()?,
        after: Zxid(after.parse().ok()?),
    })
}

impl fmt::Display for StoredIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}epoch={}", self.identity, self.epoch.0)?;
        if self.fork == Fork::default() { Ok(()) } else { write!(f, "{}", self.fork) }
    }
}

impl FromStr for StoredIdentity {
    type Err = IdentityError;

    fn from_str(text: &str) -> Result<StoredIdentity, IdentityError> {
        Ok(StoredIdentity {
            identity: text.parse()?,
            epoch: Epoch(value(text, "epoch")?),
            fork: parse_fork(text).unwrap_or_default(),
        })
    }
}

impl fmt::Display for IdentityReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(identity) = &self.identity {
            write!(f, "{identity}")?;
        }
        if let Some(fork) = self.fork {
            write!(f, "{fork}")?;
        }

        if self.is_blank {
            writeln!(f, "blank=true")?;
        }
        if self.is_loading {
            writeln!(f, "loading=true")?;
        }
        if self.may_lack_writes {
            writeln!(f, "incomplete=true")?;
        }
        if self.is_disputed {
            writeln!(f, "disputed=true")?;
        }
        if self.knows_secret {
            writeln!(f, "secret=true")?;
        }
        if self.is_exempt {
            writeln!(f, "exempt=true")?;
        }

        if let Some(settings) = self.lease_settings {
            write_lease_settings(f, settings)?;
        }
        if let Some(shared) = self.shared {
            writeln!(f, "shared={}", shared.0)?;
        }
        if let Some(evidence) = self.evidence {
            write_evidence(f, evidence)?;
        }

        writeln!(f, "data={}", self.has_data)
    }
}

impl FromStr for IdentityReport {
    type Err = IdentityError;

    fn from_str(text: &str) -> Result<IdentityReport, IdentityError> {
        let identity = find(text, "id").map(|_| text.parse()).transpose()?;
        Ok(IdentityReport {
            identity,
            fork: parse_fork(text),
            has_data: value(text, "data")?,
            is_blank: find(text, "blank") == Some("true"),
            is_loading: find(text, "loading") == Some("true"),
            evidence: parse_evidence(text).ok(),
            may_lack_writes: find(text, "incomplete") == Some("true"),
            is_disputed: find(text, "disputed") == Some("true"),
            knows_secret: find(text, "secret") == Some("true"),
            is_exempt: find(text, "exempt") == Some("true"),
            lease_settings: parse_lease_settings(text).ok(),
            shared: value(text, "shared").ok().map(Zxid),
        })
    }
}

fn write_lease_settings(f: &mut fmt::Formatter<'_>, settings: LeaseSettings) -> fmt::Result {
    let LeaseSettings { tick_ms, sync_ms, session_ms_min, session_ms_max } = settings;
    writeln!(f, "lease.tick={tick_ms}\nlease.sync={sync_ms}")?;
    writeln!(f, "lease.sessionMin={session_ms_min}\nlease.sessionMax={session_ms_max}")
}

fn parse_lease_settings(text: &str) -> Result<LeaseSettings, IdentityError> {
    Ok(LeaseSettings {
        tick_ms: value(text, "lease.tick")?,
        sync_ms: value(text, "lease.sync")?,
        session_ms_min: value(text, "lease.sessionMin")?,
        session_ms_max: value(text, "lease.sessionMax")?,
    })
}

fn write_evidence(f: &mut fmt::Formatter<'_>, evidence: Evidence) -> fmt::Result {
    let Evidence { ensemble, epoch, last, durable, remaining, is_intact } = evidence;
    if let Some(id) = ensemble {
        writeln!(f, "evidence.id={}", EnsembleId(id))?;
    }

    writeln!(f, "evidence.epoch={}\nevidence.last={}", epoch.0, last.0)?;
    writeln!(f, "evidence.durable={}\nevidence.intact={is_intact}", durable.0)?;
    writeln!(f, "evidence.remaining={}", remaining.0)
}

fn parse_evidence(text: &str) -> Result<Evidence, IdentityError> {
    let last = Zxid(value(text, "evidence.last")?);
    Ok(Evidence {
        ensemble: value(text, "evidence.id").ok().map(|EnsembleId(id)| id),
        epoch: Epoch(value(text, "evidence.epoch")?),
        last,
        remaining: value(text, "evidence.remaining").map_or(last, Zxid),
        durable: Zxid(value(text, "evidence.durable")?),
        is_intact: value(text, "evidence.intact")?,
    })
}
