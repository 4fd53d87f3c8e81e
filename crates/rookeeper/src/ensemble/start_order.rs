//! Keeps the writes of an earlier run that ended with other voters.
//!
//! Only those voters are sure to have its last writes. The others must not form a quorum among
//! themselves, whose leader would truncate these writes.

use std::path::Path;
use std::{fs, io};

use rookeeper_client::EnsembleConfig;

/// Returns the voters in the newest dynamic configuration file of any server in `dir`.
pub(super) fn last_voters(dir: &Path) -> Option<Vec<i64>> {
    let list = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.path());
    let files = list(dir).flat_map(|server| list(&server)).filter_map(|path| {
        let version = path.file_name()?.to_str()?.strip_prefix("zoo.cfg.dynamic.")?;
        Some((u64::from_str_radix(version, 16).ok()?, path))
    });
    let config: EnsembleConfig = fs::read_to_string(files.max()?.1).ok()?.parse().ok()?;
    Some(config.voters().map(|voter| voter.id).collect())
}

/// Returns which of the voters 1 to `count` must wait until the others have a quorum. Those others
/// are exactly a majority, with as many of `last_voters` as possible.
pub(super) fn delayed_voters(last_voters: &[i64], count: u16) -> io::Result<Vec<u16>> {
    let (old, new): (Vec<_>, Vec<_>) =
        (1..=count).partition(|id| last_voters.contains(&i64::from(*id)));
    if old.is_empty() {
        return Err(io::Error::other(format!(
            "the last run ended with the voters {last_voters:?}, whose writes would be lost; \
             include them with --servers, or choose another --dir"
        )));
    }
    let first = if new.is_empty() { count } else { count / 2 + 1 };
    Ok(old.into_iter().chain(new).skip(first.into()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_quorum_needs_the_last_voters() {
        assert_eq!(delayed_voters(&[1, 2, 3], 3).unwrap(), [0; 0]);
        assert_eq!(delayed_voters(&[1, 3, 4], 3).unwrap(), [2]);
        assert_eq!(delayed_voters(&[5], 5).unwrap(), [3, 4]);
        assert!(delayed_voters(&[4], 3).is_err());
    }
}
