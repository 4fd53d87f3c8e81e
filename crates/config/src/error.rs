//! Configuration errors that prevent the server from starting.

use std::io;
use std::path::PathBuf;

use formats::secrets::{HIDDEN, find, is_secret_key};

use crate::Origin;

/// A configuration error. The message names the origin, the key, the value (unless it is a secret)
/// and the remedy.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The command-line arguments are invalid.
    #[error("{0}\n{USAGE}")]
    Usage(String),
    /// A configuration file cannot be read.
    #[error("{}: cannot be read: {error}", path.display())]
    Unreadable {
        /// The path as the user gave it.
        path: PathBuf,
        /// The I/O error.
        error: io::Error,
    },
    /// An `@FILE` or `-XX:VMOptionsFile` does not exist. Java does not start either.
    #[error("{origin}: options file {name} does not exist; restore it, or remove its flag")]
    MissingOptions {
        /// Where the file is named.
        origin: Origin,
        /// Its path, unless that may be a secret.
        name: String,
    },
    /// Protections of the server are only in variables that it does not read.
    #[error(
        "the server would run without a protection: {}; such a variable is not read, so put the \
         server's flags into SERVER_JVMFLAGS, or unset it if it is for another program",
        .0.join(", ")
    )]
    UnreadProtections(Vec<String>),
    /// A line has a malformed Unicode escape.
    #[error(
        "{origin}: \\u is not followed by four hexadecimal digits; write \\\\u for the two characters \\ and u"
    )]
    Malformed {
        /// The line.
        origin: Origin,
    },
    /// A configuration file is in UTF-16, which Java cannot read either.
    #[error("{}: the file is saved as UTF-16; save it as ASCII or ISO-8859-1", path.display())]
    Utf16 {
        /// The file.
        path: PathBuf,
    },
    /// `myid` is empty. The usual cause is `echo 1>myid`, where the digit is a file descriptor.
    #[error(
        "{file} is empty; write this server's number into it, with a space before >: echo 1 > {file}",
        file = path.display()
    )]
    EmptyMyid {
        /// The file.
        path: PathBuf,
    },
    /// A required key is missing.
    #[error("{origin}: {key} is not set; {wanted}")]
    Missing {
        /// Where the key belongs.
        origin: Origin,
        /// The key.
        key: String,
        /// The remedy.
        wanted: String,
    },
    /// The configuration that this server has stored does not list it. The first words are
    /// ZooKeeper's.
    #[error(
        "My id {id} not in the peer list of {}: this server has not been added to the ensemble, \
         or was removed; once it has stopped, it cannot start like this; to join, replace \
         dynamicConfigFile in zoo.cfg with the current server lines and its own, start the server, \
         and run `rookeeper cluster add`; if the members in that file find no leader, first make it \
         their dynamicConfigFile",
        path.display()
    )]
    NotAMember {
        /// `myid`.
        id: i64,
        /// The dynamic file.
        path: PathBuf,
        /// How commands reach the server while it still runs.
        running: Box<crate::Unlisted>,
    },
    /// A value is invalid.
    #[error("{origin}: {key}={value}: {wanted}")]
    Invalid {
        /// Where the value was set.
        origin: Origin,
        /// The key.
        key: String,
        /// The value, or a placeholder for a password.
        value: String,
        /// The problem and its remedy.
        wanted: String,
    },
}

/// The usage. Its first line has the forms of ZooKeeper's main class.
pub const USAGE: &str = "\
Usage: rookeeper server [-Dname=value ...] [configfile | port datadir [ticktime] [maxcnxns]]
       rookeeper server [-Dname=value ...] [--config configfile | --port port]";

impl ConfigError {
    /// The process exit code, as in ZooKeeper.
    #[must_use]
    pub const fn exit_code(&self) -> u8 {
        if matches!(self, Self::NotAMember { .. }) { 1 } else { 2 }
    }
}

/// Returns the value for display, with a placeholder for passwords, secrets and digests.
#[must_use]
pub fn redact<'a>(key: &str, value: &'a str) -> &'a str {
    if is_secret_key(key) || !find(value).is_empty() { HIDDEN } else { value }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_names_origin_key_value_and_remedy() {
        let error = ConfigError::Invalid {
            origin: Origin::Line { file: PathBuf::from("/etc/zoo.cfg"), line: 3 },
            key: "clientPort".into(),
            value: redact("clientPort", "2181a").into(),
            wanted: "not a number; write a port from 1 to 65535".into(),
        };
        assert_eq!(
            error.to_string(),
            "/etc/zoo.cfg, line 3: clientPort=2181a: not a number; write a port from 1 to 65535"
        );
    }

    #[test]
    fn passwords_are_never_shown() {
        for key in [
            "ssl.keyStore.password",
            "ssl.quorum.trustStore.password",
            "DigestAuthenticationProvider.superDigest",
            "javax.net.ssl.keyStorePassword",
            "SASLAuthenticationProvider.superPassword",
        ] {
            assert_eq!(redact(key, "s3cret"), "(hidden)", "{key}");
        }
        assert_eq!(redact("ssl.keyStore.passwordPath", "/etc/pw"), "/etc/pw");
    }
}
