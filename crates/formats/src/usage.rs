//! The figures that `srvrusage` adds, as one line of JSON. Like the other lines of a member's
//! report, its keys never change.

use serde_json::{Value, json};

/// What a server uses, and has done since its start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The time since its start.
    pub uptime_ms: u64,
    /// The time since it has begun to serve, or to look for a leader; `None` if it is standalone.
    pub role_ms: Option<u64>,
    /// The epoch in which it serves. Its zxid shows that only after the epoch's first transaction.
    pub epoch: u64,
    /// How often it has looked for a leader.
    pub looking_count: u64,
    /// The requests that it has answered.
    pub requests: Timings,
    /// The fsyncs of its log.
    pub fsyncs: Timings,
    /// The resident memory of its process.
    pub resident_bytes: Option<u64>,
    /// The memory that counts against its limit.
    pub used_bytes: Option<u64>,
    /// Its memory limit.
    pub limit_bytes: Option<u64>,
    /// The size of the paths and data in its tree.
    pub data_bytes: u64,
    /// The disk of its `dataDir`.
    pub data_disk: Option<DiskUsage>,
    /// The disk of its transaction log.
    pub log_disk: Option<DiskUsage>,
    /// The time until its certificate for clients expires; `None` without TLS.
    pub client_expiry_seconds: Option<i64>,
    /// The time until its certificate for the other members expires; `None` without TLS.
    pub quorum_expiry_seconds: Option<i64>,
}

/// Operations of one kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Timings {
    /// Their number.
    pub count: u64,
    /// The sum of their durations.
    pub total_us: u64,
}

/// The space on a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskUsage {
    /// What the server can still write.
    pub free_bytes: u64,
    /// The size of the disk.
    pub total_bytes: u64,
}

impl Usage {
    pub(crate) fn to_json(&self) -> Value {
        let timings = |it: Timings| json!({ "count": it.count, "totalUs": it.total_us });
        let disk =
            |it: DiskUsage| json!({ "freeBytes": it.free_bytes, "totalBytes": it.total_bytes });

        json!({
            "uptimeMs": self.uptime_ms,
            "roleMs": self.role_ms,
            "epoch": self.epoch,
            "lookingCount": self.looking_count,
            "requests": timings(self.requests),
            "fsyncs": timings(self.fsyncs),
            "residentBytes": self.resident_bytes,
            "usedBytes": self.used_bytes,
            "limitBytes": self.limit_bytes,
            "dataBytes": self.data_bytes,
            "dataDisk": self.data_disk.map(disk),
            "logDisk": self.log_disk.map(disk),
            "clientExpirySeconds": self.client_expiry_seconds,
            "quorumExpirySeconds": self.quorum_expiry_seconds,
        })
    }

    /// Skips the keys that it does not know.
    pub(crate) fn parse(json: &str) -> Option<Usage> {
        let value: Value = serde_json::from_str(json).ok()?;
        let timings = |it: &Value| {
            Some(Timings { count: it["count"].as_u64()?, total_us: it["totalUs"].as_u64()? })
        };
        let disk = |it: &Value| {
            let free_bytes = it["freeBytes"].as_u64()?;
            Some(DiskUsage { free_bytes, total_bytes: it["totalBytes"].as_u64()? })
        };

        Some(Usage {
            uptime_ms: value["uptimeMs"].as_u64()?,
            role_ms: value["roleMs"].as_u64(),
            epoch: value["epoch"].as_u64()?,
            looking_count: value["lookingCount"].as_u64()?,
            requests: timings(&value["requests"])?,
            fsyncs: timings(&value["fsyncs"])?,
            resident_bytes: value["residentBytes"].as_u64(),
            used_bytes: value["usedBytes"].as_u64(),
            limit_bytes: value["limitBytes"].as_u64(),
            data_bytes: value["dataBytes"].as_u64()?,
            data_disk: disk(&value["dataDisk"]),
            log_disk: disk(&value["logDisk"]),
            client_expiry_seconds: value["clientExpirySeconds"].as_i64(),
            quorum_expiry_seconds: value["quorumExpirySeconds"].as_i64(),
        })
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn every_figure_is_read_back_and_later_keys_are_skipped() {
        let usage = Usage {
            uptime_ms: 1,
            role_ms: Some(18),
            epoch: 2,
            looking_count: 3,
            requests: Timings { count: 4, total_us: 5 },
            fsyncs: Timings { count: 6, total_us: 7 },
            resident_bytes: Some(8),
            used_bytes: Some(9),
            limit_bytes: Some(10),
            data_bytes: 11,
            data_disk: Some(DiskUsage { free_bytes: 12, total_bytes: 13 }),
            log_disk: Some(DiskUsage { free_bytes: 14, total_bytes: 15 }),
            client_expiry_seconds: Some(-16),
            quorum_expiry_seconds: Some(17),
        };
        let mut json = usage.to_json();
        json["later"] = true.into();

        assert_eq!(Usage::parse(&json.to_string()), Some(usage));
        assert_eq!(Usage::parse("[1]"), None);
    }
}
