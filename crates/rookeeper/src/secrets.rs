//! Keeps passwords out of clap's errors, which repeat the word that they reject.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue};

/// The options whose values can hold a password, also when they come from a variable.
const SECRET_OPTIONS: [&str; 2] = ["--auth ", "--url "];

/// Hides the rejected value of a secret option. It also hides a rejected word that is the rest of
/// such a value, as in `--auth digest user:password`.
pub(crate) fn hide(mut error: clap::Error, line: &[OsString]) -> clap::Error {
    let option = error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
    let is_secret = SECRET_OPTIONS.iter().any(|name| option.starts_with(name));
    let words: Vec<_> = line.iter().map(|word| word.to_string_lossy()).collect();
    let follows_auth = |text: &str| {
        !text.starts_with('-')
            && words
                .windows(3)
                .any(|it| it[2] == text && (it[0] == "--auth" || it[1].starts_with("--auth=")))
    };
    for kind in [ContextKind::InvalidValue, ContextKind::InvalidArg, ContextKind::InvalidSubcommand]
    {
        // An empty value has a message of its own.
        if let Some(text) = error.get(kind).map(ToString::to_string).filter(|it| !it.is_empty())
            && (is_secret && kind == ContextKind::InvalidValue || follows_auth(&text))
        {
            error.insert(kind, ContextValue::String("(hidden)".into()));
            error.remove(ContextKind::Suggested);
        }
    }
    error
}
