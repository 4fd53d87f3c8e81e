//! The machine, and the user of this process.

use std::env;
use std::net::{IpAddr, UdpSocket};
use std::path::PathBuf;

/// The machine's name.
#[must_use]
pub fn name() -> String {
    cfg_select! {
        unix => rustix::system::uname().nodename().to_string_lossy().into_owned(),
        _ => env::var("COMPUTERNAME").unwrap_or_else(|_| "localhost".into()),
    }
}

/// True if this machine has the address.
#[must_use]
pub fn has_address(ip: IpAddr) -> bool {
    UdpSocket::bind((ip, 0)).is_ok()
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

/// The name of a user, or else the number. Like all lookups of users, it may wait for a directory
/// service.
#[must_use]
pub fn name_of_user(uid: u32) -> String {
    account(uid).map_or_else(|| uid.to_string(), |account| account.name)
}

/// The user's name. As in Java, the user database comes first: after `su` or `sudo`, the variables
/// may be another user's.
#[must_use]
pub fn user_name() -> Option<String> {
    let variable = if cfg!(unix) { "USER" } else { "USERNAME" };
    own_account().map(|account| account.name).or_else(|| env::var(variable).ok())
}

/// The user's home directory.
#[must_use]
pub fn user_home() -> Option<PathBuf> {
    own_account().map(|account| account.home).or_else(env::home_dir)
}

/// An entry of the system's user database, which may come from LDAP or SSSD.
pub(crate) struct Account {
    pub(crate) name: String,
    home: PathBuf,
    #[cfg(unix)]
    pub(crate) gid: u32,
}

fn own_account() -> Option<Account> {
    account(user_id().parse().ok()?)
}

pub(crate) fn account(uid: u32) -> Option<Account> {
    cfg_select! {
        unix => {
            let user = nix::unistd::User::from_uid(uid.into()).ok()??;
            Some(Account { name: user.name, home: user.dir, gid: user.gid.as_raw() })
        }
        _ => {
            let _ = uid;
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_user_has_an_id_and_a_home() {
        assert!(!user_id().is_empty() && user_home().is_some());
    }

    #[cfg(unix)]
    #[test]
    fn a_user_without_an_account_is_named_by_number() {
        assert_eq!([0, 3_999_999].map(name_of_user), ["root", "3999999"]);
    }
}
