//! Keeps the passwords that a user has typed out of all errors, whichever code repeats them.

use std::sync::{Mutex, PoisonError};

use formats::secrets::{HIDDEN, Secret, find};

/// Beyond this, the oldest is forgotten. A script's errors are about its latest line.
const KNOWN_MAX: usize = 1000;

/// Each text to hide, and its replacement.
static KNOWN: Mutex<Vec<(String, String)>> = Mutex::new(Vec::new());

/// Records the secrets in an argument, a variable or a word of the shell.
pub fn remember(word: &str) {
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(Secret { value, .. }) = find_mistyped(word) {
        // Read as an address, the word has a port, which an error quotes alone.
        known.insert(0, (format!("{value:?}"), HIDDEN.to_owned()));
    }

    for Secret { name, value } in find(word).into_iter().chain(find_mistyped(word)) {
        let quoted = format!("{value:?}");
        // A parser may quote the word, or split it at a comma or a slash.
        let start = value.split([',', '/']).next().filter(|it| !it.is_empty());
        for form in start.into_iter().chain([value, &quoted[1..quoted.len() - 1]]) {
            known.insert(0, (format!("{name}{form}"), format!("{name}{HIDDEN}")));
        }
        known.truncate(KNOWN_MAX);
    }
}

/// Finds the secret of a setting with another separator than `=`, such as `password:SECRET`.
fn find_mistyped(word: &str) -> Option<Secret<'_>> {
    let (key, value) = word.split_once([':', '：', '＝'])?;
    let key = key.to_ascii_lowercase();

    // Only the key's end counts, because `secrets-zk:2181` is an address.
    let is_secret = ["password", "passwd", "secret"].iter().any(|end| key.ends_with(end));
    let name = word.strip_suffix(value)?;
    (is_secret && !value.is_empty() && !word.starts_with('/')).then_some(Secret { name, value })
}

/// True for a word such as `password:SECRET`, which lacks its `=`.
#[must_use]
pub fn is_mistyped_setting(word: &str) -> bool {
    find_mistyped(word).is_some()
}

/// Returns a message without the recorded secrets. All output on stderr passes through this.
#[must_use]
pub fn hide(message: &str) -> String {
    let known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    known.iter().fold(message.to_owned(), |text, (secret, hidden)| text.replace(secret, hidden))
}
