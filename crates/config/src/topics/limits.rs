//! Limits on memory, connections, frames and requests.

use std::path::PathBuf;

use super::connections::{MAX_CLIENT_CNXNS, MAX_CNXNS};
use super::prelude::*;
use crate::Ensemble;

topic! { "Memory and request limits";
    // The server's own buffers do not fit in less than the minimum.
    /// [Memory limit](limits.md#memory) of the process, at least 32m. A lower limit of the system
    /// still applies.
    MEMORY_LIMIT: Raw = property("rookeeper.memoryLimit")
        .raw("bytes, or k, m, g", "the system's limit").min(32 << 20);
    /// A file of [client limits](../operations/client-limits.md), which is reloaded when it changes.
    LIMITS_FILE: Raw = property("rookeeper.limitsFile").raw("path", "limits.conf in dataDir");
    /// Largest request that the server accepts. Use the same value on all servers.
    MAX_BUFFER: Number = define("jute.maxbuffer").number("bytes", 1_048_575);
    // With less than the minimum, the server would reject records that it wrote itself.
    /// How far a record from disk or from a peer may exceed `jute.maxbuffer`; at least 1024.
    EXTRA_SIZE: Int = property("jute.maxbuffer.extrasize")
        .int("bytes", "same as jute.maxbuffer (`1048575`)").min(1024);
    /// Requests in flight before backpressure starts. On a voter, a value that you set is divided
    /// by the number of followers.
    OUTSTANDING_LIMIT: Number = property("globalOutstandingLimit").number("requests", 1000).min(1);
    /// Size above which a request counts as large; 0 or less disables the check.
    LARGE_THRESHOLD: Limit = property("largeRequestThreshold").limit("bytes", -1);
    /// Total size of large requests in flight. A request that would exceed it closes its
    /// connection.
    LARGE_MAX_BYTES: Number = property("largeRequestMaxBytes").number("bytes", 100 << 20);
    /// Operations in one `multiRead`; more get `BadArguments`. 0 or less disables the check.
    MULTI_READ_OPS: Limit = property("multiRead.maxOps").limit("operations", 0);
    /// Data and names in the reply to a `multiRead`; more get `BadArguments`. 0 or less leaves
    /// the [fixed limit](limits.md).
    MULTI_READ_BYTES: LongLimit = property("multiRead.maxResponseBytes").long_limit("bytes", 0);
}

/// Caps on connections, frames and requests in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Per remote address; 0 means unlimited.
    pub max_client_cnxns: u32,
    /// 0 means unlimited.
    pub max_cnxns: u32,
    pub jute_max_buffer_bytes: u32,
    pub jute_max_buffer_extra_bytes: u32,
    pub global_outstanding_limit: u32,
    pub large_request_max_bytes: u32,
    /// `None` disables the check.
    pub large_request_threshold_bytes: Option<u32>,
    pub multi_read_ops_max: Option<u32>,
    pub multi_read_bytes_max: Option<u64>,
}

impl Limits {
    pub(crate) fn read(
        settings: &Settings,
        ensemble: Option<&Ensemble>,
    ) -> Result<Self, ConfigError> {
        let max_cnxns = settings.get(&MAX_CNXNS);
        let buffer_bytes = settings.get(&MAX_BUFFER);
        if let Some(setting) = settings.find(&MAX_BUFFER).filter(|_| buffer_bytes == 0) {
            return Err(setting.invalid("write a number of bytes above 0"));
        }

        let extra_bytes = settings.unsigned(&EXTRA_SIZE).unwrap_or(buffer_bytes);
        Ok(Self {
            max_client_cnxns: settings.get(&MAX_CLIENT_CNXNS),
            max_cnxns,
            jute_max_buffer_bytes: buffer_bytes,
            jute_max_buffer_extra_bytes: extra_bytes.max(EXTRA_SIZE.min),
            global_outstanding_limit: outstanding_limit(settings, ensemble),
            large_request_max_bytes: settings.get(&LARGE_MAX_BYTES),
            large_request_threshold_bytes: settings.get(&LARGE_THRESHOLD),
            multi_read_ops_max: settings.get(&MULTI_READ_OPS),
            multi_read_bytes_max: settings.get(&MULTI_READ_BYTES),
        })
    }
}

/// Each follower forwards to the leader, so Java divides a set limit among them (C-050).
fn outstanding_limit(settings: &Settings, ensemble: Option<&Ensemble>) -> u32 {
    let voter = ensemble.filter(|it| it.membership.committed.is_voter(it.me()));
    let voter = settings.find(&OUTSTANDING_LIMIT).and(voter);
    let followers = voter.map_or(1, |it| it.membership.committed.quorum.voters().count() - 1);
    (settings.get(&OUTSTANDING_LIMIT) / u32::try_from(followers.max(1)).unwrap_or(u32::MAX)).max(1)
}

pub(crate) fn limits_file(settings: &Settings) -> Option<PathBuf> {
    let setting = settings.get(&LIMITS_FILE)?;
    Some(setting.value.trim()).filter(|path| !path.is_empty()).map(PathBuf::from)
}

/// Parses a size in `-Xmx` syntax: bytes, or a number with k, m or g.
pub(crate) fn parse_size(text: &str) -> Option<usize> {
    let text = text.trim().to_ascii_lowercase();
    let units = [("k", 1 << 10), ("m", 1 << 20), ("g", 1 << 30), ("", 1)];
    units.into_iter().find_map(|(suffix, unit)| {
        text.strip_suffix(suffix)?.parse::<usize>().ok()?.checked_mul(unit)
    })
}

pub(crate) fn memory_limit(settings: &Settings) -> Result<Option<usize>, ConfigError> {
    let Some(setting) = settings.get(&MEMORY_LIMIT) else { return Ok(None) };
    let bytes = parse_size(&setting.value).filter(|bytes| *bytes >= MEMORY_LIMIT.min as usize);
    bytes
        .map(Some)
        .ok_or_else(|| setting.invalid("write a size of at least 32m, such as 512m or 4g"))
}

#[cfg(test)]
mod tests {
    use crate::fixtures::read_member;

    /// C-050
    #[test]
    fn a_set_outstanding_limit_is_divided_among_the_followers() {
        let limit = |id, lines| read_member(id, lines).limits.global_outstanding_limit;
        assert_eq!(limit(1, "globalOutstandingLimit=900"), 300);
        assert_eq!(limit(1, "globalOutstandingLimit=2"), 1);
        assert_eq!(limit(5, "globalOutstandingLimit=900"), 900, "observers keep the whole limit");
        assert_eq!(limit(1, ""), 1000, "the default is not divided");
    }
}
