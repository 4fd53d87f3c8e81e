//! Formats ACLs in the shell's syntax.

use wire::{Acl, Perms};

/// The letter of each permission.
pub const PERMISSION_LETTERS: [(char, i32); 5] = [
    ('c', Perms::CREATE),
    ('d', Perms::DELETE),
    ('r', Perms::READ),
    ('w', Perms::WRITE),
    ('a', Perms::ADMIN),
];

/// Formats an entry as `scheme:id:cdrwa`.
#[must_use]
pub fn text(entry: &Acl<'_>) -> String {
    format!("{}:{}:{}", entry.id.scheme(), entry.id.name(), letters(entry.perms))
}

/// Formats permission bits as letters from `cdrwa`.
pub fn letters(perms: i32) -> String {
    PERMISSION_LETTERS
        .iter()
        .filter(|(_, perm)| perms & perm != 0)
        .map(|(letter, _)| letter)
        .collect()
}

/// The permissions with these letters as words, such as `read`.
#[must_use]
pub fn names(letters: &str) -> Vec<&'static str> {
    let all = [('r', "read"), ('w', "write"), ('c', "create"), ('d', "delete"), ('a', "admin")];
    all.iter().filter(|(letter, _)| letters.contains(*letter)).map(|(_, name)| *name).collect()
}
