//! The size and durability of transaction logs.

use super::prelude::*;

topic! { "Transaction log";
    /// Fsync the log before acknowledging a write. With `no`, a power loss can lose acknowledged
    /// writes.
    FORCE_SYNC: Text = property("forceSync").text("yes, no", "yes");
    /// Log a warning for an fsync that takes longer.
    FSYNC_WARNING: Typed<u64> = property("fsync.warningthresholdms")
        .custom("ms", 1000, fsync_warning_ms);
    /// The old name of that key, without the prefix. The new name takes precedence.
    OLD_FSYNC_WARNING: Raw = define("fsync.warningthresholdms").raw("ms", "`1000`");
    /// Step in which a log file is preallocated; 0 disables preallocation.
    PRE_ALLOC_SIZE: Typed<u64> = property("preAllocSize").custom("KiB", 65_536, pre_alloc_kb);
    /// Start a new log file above this size, once a snapshot allows it (C-130); 0 or less is
    /// unlimited.
    SIZE_LIMIT: LongLimit = property("txnLogSizeLimitInKb").long_limit("KiB", -1);
}

/// The transaction log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TxnLog {
    pub pre_alloc_kb: u64,
    /// `None` means no limit.
    pub size_limit_kb: Option<u64>,
    pub force_sync: bool,
    pub fsync_warning_threshold_ms: u64,
}

impl TxnLog {
    pub(crate) fn read(settings: &Settings) -> Self {
        Self {
            pre_alloc_kb: settings.get(&PRE_ALLOC_SIZE),
            size_limit_kb: settings.get(&SIZE_LIMIT),
            fsync_warning_threshold_ms: settings.get(&FSYNC_WARNING),
            force_sync: settings
                .yes_or_no(&FORCE_SYNC, "acknowledged writes can be lost when the machine stops"),
        }
    }
}

fn pre_alloc_kb(key: &Typed<u64>, settings: &Settings) -> u64 {
    let number = settings.parse(key, "a number of KB", |text| text.parse::<i64>().ok());
    number.map_or(key.default, |kb| kb.max(0).unsigned_abs())
}

fn fsync_warning_ms(key: &Typed<u64>, settings: &Settings) -> u64 {
    let number = settings.long(key).or_else(|| settings.long(&OLD_FSYNC_WARNING));
    number.map_or(key.default, |ms| ms.max(0).unsigned_abs())
}
