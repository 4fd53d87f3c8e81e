//! The machine, and the user of this process.

use std::env;
use std::path::PathBuf;

/// The machine's name.
#[must_use]
pub fn name() -> String {
    cfg_select! {
        unix => rustix::system::uname().nodename().to_string_lossy().into_owned(),
        _ => env::var("COMPUTERNAME").unwrap_or_else(|_| "localhost".into()),
    }
}

/// The name of the operating system.
#[must_use]
pub fn system() -> String {
    cfg_select! {
        unix => rustix::system::uname().sysname().to_string_lossy().into_owned(),
        _ => "Windows".into(),
    }
}

/// The version of the kernel, on Unix.
#[must_use]
pub fn system_version() -> Option<String> {
    cfg_select! {
        unix => Some(rustix::system::uname().release().to_string_lossy().into_owned()),
        _ => None,
    }
}

/// The directory for temporary files that a JVM would use.
#[must_use]
pub fn java_temp_dir() -> PathBuf {
    if cfg!(linux) { "/tmp".into() } else { env::temp_dir() }
}

/// Decodes text that an editor has saved: as UTF-8, or else in the code page of Windows.
#[must_use]
pub fn decode_text(bytes: &[u8]) -> Option<String> {
    let text = String::from_utf8(bytes.to_vec()).ok();
    // Some words in GBK are valid UTF-8 too, as letters of two bytes each.
    #[cfg(windows)]
    if text.iter().flat_map(|it| it.chars()).all(|it| it.len_utf8() <= 2) {
        let both = crate::windows::decode_code_page(bytes).into_iter().chain(text);
        return both.min_by_key(|it| it.chars().count());
    }
    text
}

/// The user's number on Unix, and name on Windows.
#[must_use]
pub fn user_id() -> String {
    cfg_select! {
        unix => rustix::process::getuid().as_raw().to_string(),
        _ => env::var("USERNAME").unwrap_or_default(),
    }
}

/// The number of the user whose permissions this process has; 0 on Windows.
#[must_use]
pub fn effective_uid() -> u32 {
    cfg_select! {
        unix => rustix::process::geteuid().as_raw(),
        _ => 0,
    }
}

/// The name of a user, or else the number.
#[must_use]
pub fn name_of_user(uid: u32) -> String {
    account(&uid.to_string(), 0).unwrap_or_else(|| uid.to_string())
}

/// The user's name. As in Java, the user database comes first: after `su` or `sudo`, the variables
/// may be another user's.
#[must_use]
pub fn user_name() -> Option<String> {
    account(&user_id(), 0).or_else(|| env::var(if cfg!(unix) { "USER" } else { "USERNAME" }).ok())
}

/// The user's home directory.
#[must_use]
pub fn user_home() -> Option<PathBuf> {
    account(&user_id(), 5).map(PathBuf::from).or_else(env::home_dir)
}

/// The group of a user who has an account.
#[cfg(unix)]
pub(crate) fn primary_group(uid: u32) -> Option<u32> {
    account(&uid.to_string(), 3)?.parse().ok()
}

/// A field of a user in `/etc/passwd`.
fn account(id: &str, field: usize) -> Option<String> {
    let users = cfg!(unix).then(|| std::fs::read("/etc/passwd"))?.ok()?;
    account_field(&String::from_utf8_lossy(&users), id, field).map(str::to_owned)
}

/// A line is `name:password:id:group:comment:home:shell`.
fn account_field<'u>(users: &'u str, id: &str, field: usize) -> Option<&'u str> {
    users.lines().find(|line| line.split(':').nth(2) == Some(id))?.split(':').nth(field)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_user_has_an_id_and_a_home() {
        assert!(!user_id().is_empty() && user_home().is_some());
    }

    #[test]
    fn accounts_are_found_by_id() {
        let users = "root:x:0:0:root:/root:/bin/bash\n# none\nzoo:x:107:1:,,,:/var:/bin/sh\n";
        let fields = [0, 5].map(|field| account_field(users, "107", field));
        assert_eq!(fields, [Some("zoo"), Some("/var")]);
        assert_eq!(account_field(users, "10", 0), None);
    }
}
