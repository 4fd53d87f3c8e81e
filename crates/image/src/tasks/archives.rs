//! The names of the backup job's archives, which sort by time. Releases may share a volume.

use jiff::Timestamp;
use jiff::civil::DateTime;

const SUFFIX: &str = "-%Y%m%dT%H%M%SZ.tar";

pub(crate) fn name_archive(release: &str, time: Timestamp) -> String {
    format!("{release}{}", time.strftime(SUFFIX))
}

/// Returns the archives to delete so that `keep` remain. The one just `written` is among those,
/// even if a wrong clock has dated others later.
pub(crate) fn select_expired(
    release: &str,
    mut names: Vec<String>,
    written: &str,
    keep: usize,
) -> Vec<String> {
    names.retain(|name| {
        let time = name.strip_prefix(release).and_then(|it| DateTime::strptime(SUFFIX, it).ok());
        time.is_some() && name.len() == written.len() && name != written
    });
    names.sort();
    names.truncate((names.len() + 1).saturating_sub(keep));
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_oldest_archives_of_the_release_expire() {
        let name = |second| name_archive("zk", Timestamp::from_second(second).unwrap());
        assert_eq!(name(61), "zk-19700101T000101Z.tar");
        let others = ["zk-2-19700101T000000Z.tar", "zz-19700101T000000Z.tar", "zk-manual.tar"];
        let names = [[3, 1, 2].map(name), others.map(String::from)].concat();
        for (written, keep, expired) in
            [(3, 9, vec![]), (3, 3, vec![]), (3, 2, vec![1]), (3, 1, vec![1, 2]), (1, 2, vec![2])]
        {
            let expected = Vec::from_iter(expired.into_iter().map(name));
            assert_eq!(select_expired("zk", names.clone(), &name(written), keep), expected);
        }
    }
}
