//! Names the spaces that a command has when it is pasted from a web page, or typed with an input
//! method. They separate no words, so `create /a x` would create the znode `/a x` (C-242).

use command::{CommandError, CommandResult};
use formats::text::is_odd_space;

/// Describes the first odd space of a word, without the word, which may include a password.
fn find(word: &str) -> Option<String> {
    let space = word.chars().find(|it| is_odd_space(*it))?;
    let name = match space {
        '\u{a0}' | '\u{2007}' | '\u{202f}' => "a no-break space",
        '\u{3000}' => "a full-width space",
        '\u{200b}' | '\u{2060}' | '\u{feff}' => "a zero-width space",
        _ => "a Unicode space",
    };
    Some(format!("{name} (U+{:04X}), which does not separate words", u32::from(space)))
}

pub(super) fn check_command_word(word: &str) -> CommandResult {
    let Some(space) = find(word) else { return Ok(()) };
    Err(CommandError::new(format!("the command has {space}; retype it")))
}

/// Checks the path that a command would create. Quotes show that its spaces are intended.
pub(super) fn check_new_path(path: &str, unquoted: &[String]) -> CommandResult {
    let Some(space) = find(path).filter(|_| unquoted.iter().any(|word| word == path)) else {
        return Ok(());
    };
    Err(CommandError::new(format!("the path has {space}; retype it, or put the path in quotes")))
}

/// Adds to an error that a path or an option has an odd space, which is its likely cause.
pub(super) fn explain(error: CommandError, unquoted: &[String]) -> CommandError {
    let is_syntax = |word: &&String| word.trim_start_matches(is_odd_space).starts_with(['/', '-']);
    match unquoted.iter().filter(is_syntax).find_map(|word| find(word)) {
        Some(space) => error.advise(&format!("the line has {space}")),
        None => error,
    }
}
