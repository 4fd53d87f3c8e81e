//! Translates the command lines of ZooKeeper 3.4's shell, which tutorials and scripts still use.

use command::eprint_line;

/// Commands that 3.6 removed, and their replacements.
const REMOVED: [(&str, &str); 2] = [("ls2", "ls -s"), ("rmr", "deleteall")];

/// What Apache's shell prints for a word after the path of `delete`.
pub(super) const DELETE_NOTE: &str =
    "'delete path [version]' has been deprecated. Please use 'delete [-v version] path' instead.";

const SET_NOTE: &str = "'set path data [version]' has been deprecated. \
    Please use 'set [-v version] path data' instead.";

/// Returns the replacement of a removed command, and a note that names it.
pub(super) fn find_replacement(name: &str) -> Option<(&'static str, String)> {
    let (_, replacement) = REMOVED.into_iter().find(|(removed, _)| *removed == name)?;
    Some((replacement, format!("`{name}` is a command of ZooKeeper 3.4; use `{replacement}`")))
}

/// Returns `words` in the current syntax, and names the replacement of an old form on stderr.
pub(super) fn translate(words: &[String]) -> Vec<String> {
    let mut words = Vec::from_iter(words.iter().map(String::as_str));
    if let Some((replacement, note)) = words.first().copied().and_then(find_replacement) {
        eprint_line(&note);
        words = replacement.split(' ').chain(words.into_iter().skip(1)).collect();
    }

    // In 3.4 these forms have no options, so a negative number is data or a version.
    let is_path = |word: &str| word.starts_with('/');
    let is_data = |word: &str| !word.starts_with('-') || word.parse::<i64>().is_ok();
    let is_version = |word: &str| word.parse::<i32>().is_ok();

    // Apache's later shells ignore a trailing version, and so destroy what it guards (C-034).
    let translated = match words[..] {
        ["delete", path, version] if is_path(path) && is_version(version) => {
            eprint_line(DELETE_NOTE);
            vec!["delete", "-v", version, path]
        }
        ["set", path, data, version] if is_path(path) && is_data(data) && is_version(version) => {
            eprint_line(SET_NOTE);
            vec!["set", "-v", version, "--", path, data]
        }
        [name @ ("create" | "set"), path, data] if is_path(path) && is_data(data) => {
            vec![name, "--", path, data]
        }
        _ => words,
    };
    translated.into_iter().map(str::to_owned).collect()
}
