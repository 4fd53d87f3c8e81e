//! Keeps the writes of an earlier run that ended with other voters.
//!
//! Only those voters are sure to have its last writes. The others must not form a quorum among
//! themselves, whose leader would truncate these writes.

use std::path::Path;
use std::{fs, io};

use rookeeper_client::EnsembleConfig;

/// Returns the voters in the newest dynamic configuration file of any server in `dir`, or else
/// those in `zoo.cfg`, where 0.1.0 has them.
pub(super) fn last_voters(dir: &Path) -> Option<Vec<i64>> {
    let list = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.path());
    let files = list(dir).flat_map(|server| list(&server)).filter_map(|path| {
        let version = path.file_name()?.to_str()?.strip_prefix("zoo.cfg.dynamic.")?;
        Some((u64::from_str_radix(version, 16).ok()?, path))
    });
    let path = files.max().map_or(dir.join("server-1/zoo.cfg"), |(_, path)| path);
    let config: EnsembleConfig = fs::read_to_string(path).ok()?.parse().ok()?;
    (!config.members.is_empty()).then(|| config.voters().map(|voter| voter.id).collect())
}

/// True if the first quorum of the voters 1 to `count` overlaps every quorum of `last_voters`.
pub(super) fn keeps_all_writes(last_voters: &[i64], count: u16) -> bool {
    let staying = last_voters.iter().filter(|id| **id <= count.into()).count();
    2 * staying.min(usize::from(count / 2 + 1)) >= last_voters.len()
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
        assert!(keeps_all_writes(&[1, 3, 4], 3) && keeps_all_writes(&[1], 5));
        assert!(!keeps_all_writes(&[1, 2, 3], 1) && !keeps_all_writes(&[1, 2, 3, 4, 5], 3));
    }

    #[test]
    fn a_directory_without_dynamic_files_has_its_voters_in_zoo_cfg() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(last_voters(dir.path()), None);
        fs::create_dir(dir.path().join("server-1")).unwrap();
        let text = "dataDir=/d\nserver.1=127.0.0.1:1:2\nserver.2=127.0.0.1:3:4:observer\n";
        fs::write(dir.path().join("server-1/zoo.cfg"), text).unwrap();
        assert_eq!(last_voters(dir.path()), Some(vec![1]));
    }
}
