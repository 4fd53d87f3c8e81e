//! Finds the settings that a Java server has and this server lacks: those of a running process, and
//! those in the variables of other start scripts.

use std::cell::RefCell;
use std::io::ErrorKind;
use std::path::Path;

use storage::JavaProcess;

use crate::jvm::command_line::{CommandLine, JvmSources, describe_options_file};
use crate::jvm::options::read_options_file;
use crate::jvm::system::{JvmArg, parse_jvm_arg};
use crate::reports::disclosed::disclose;
use crate::reports::unknown_protections::{UnknownProtection, unknown_protections};
use crate::settings::{Setting, Settings};
use crate::table::{self, Key, Scope, Support};
use crate::topics::tls::{FIPS_MODE, SSL_QUORUM};
use crate::{Charset, ConfigError, Notice};

/// Parts of the names of the settings that authenticate, encrypt, audit or confine the admin port.
const PROTECTIONS: [&str; 8] =
    ["auth", "sasl", "ssl", "secur", "kerberos", "https", "audit", "serveraddress"];

/// Prefixes of the Java platform's security properties.
const PLATFORM_SECURITY: [&str; 8] = [
    "java.security.auth.",
    "java.security.manager",
    "java.security.properties",
    "javax.net.ssl.",
    "javax.security.",
    "jdk.tls.",
    "com.sun.net.ssl.",
    "com.sun.security.",
];

/// The Java platform's own file of settings, which can name a JAAS file and disable algorithms.
const SECURITY_FILE: &str = "java.security.properties";

/// The variable that names the default ticket cache.
const TICKET_CACHE: &str = "KRB5CCNAME";

/// A setting of a Java server that this server would not have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostSetting {
    /// The origin, the setting and what becomes of it. It contains no secret.
    pub text: String,
    /// True if this server would run without a protection that it could have.
    pub is_protection: bool,
}

/// The settings of a running Java server, compared with those of this server.
#[derive(Debug, Default)]
pub struct JavaComparison {
    /// The settings that would be missing or different.
    pub lost: Vec<LostSetting>,
    /// The reasons why that list may be incomplete.
    pub gaps: Vec<String>,
    /// The keys of the Java server that are unknown, and look like a protection.
    pub unknown_protections: Vec<UnknownProtection>,
    /// The default charset of the JVM.
    pub charset: Option<Charset>,
}

impl JavaComparison {
    /// Reads the arguments, the environment and the files of `java`, and compares them with `own`.
    ///
    /// # Errors
    /// Returns an error if a file of either server is unreadable or invalid.
    pub fn new(java: &JavaProcess, own: &CommandLine) -> Result<Self, ConfigError> {
        let mut gaps = Vec::new();
        let environment = java.environment().unwrap_or_else(|error| {
            gaps.push(format!("cannot read its environment ({error}); run doctor as its user"));
            Default::default()
        });

        // The JVM has read its files of options at its start. One that is gone since then must not
        // hide the other settings.
        let gone = RefCell::new(Vec::new());
        let read_options = |path: &Path| match java.read_file(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let name = describe_options_file(path);
                gone.borrow_mut().push(format!("cannot read its options file {name} ({error})"));
                Ok(Vec::new())
            }
            read => read,
        };

        let sources = JvmSources {
            variable: &|name| environment.get(name).cloned(),
            read_file: &read_options,
            script_variables: &[],
        };
        let mut arguments = java.arguments();
        arguments.retain(|word| !matches!(parse_jvm_arg(word), JvmArg::Unknown(_)));
        let line = CommandLine::read_from(&arguments, sources)?;
        gaps.extend(gone.take());

        let theirs = load(&line, &|path| java.read_file(path))?;
        let mut lost = compare(&theirs, &load(own, &read_options_file)?);
        if let Some(cache) = environment.get(TICKET_CACHE)
            && std::env::var(TICKET_CACHE).as_ref() != Ok(cache)
        {
            let text = format!("environment: {TICKET_CACHE}={cache} would be lost");
            lost.push(LostSetting { text, is_protection: false });
        }

        let agents = line.agents.iter().filter_map(|agent| agent.describe_loss(own));
        lost.extend(agents.map(|text| LostSetting { text, is_protection: false }));

        let charset =
            Charset::of_flags(&line).or_else(|| Some(Charset::of_process(java, &environment)));
        Ok(Self { lost, gaps, unknown_protections: unknown_protections(&theirs), charset })
    }
}

fn load(
    line: &CommandLine,
    read_file: &dyn Fn(&Path) -> std::io::Result<Vec<u8>>,
) -> Result<Settings, ConfigError> {
    let [file] = &line.operands[..] else {
        return Ok(Settings::without_file(line.properties.clone()));
    };
    let unreadable = |error| ConfigError::Unreadable { path: file.into(), error };
    let bytes = read_file(Path::new(file)).map_err(unreadable)?;
    Settings::from_file(Path::new(file), &bytes, line.properties.clone())
}

/// Warns of the settings in `KAFKA_OPTS` and the like, and of Java's own file of security settings.
pub(crate) fn unread_settings(line: &CommandLine, own: &Settings) -> Vec<Notice> {
    let foreign = compare(&Settings::without_file(line.foreign.clone()), own);
    let remedy = "this variable is not read, so put the server's settings into SERVER_JVMFLAGS";
    let foreign = foreign.iter().map(|lost| Notice::warning(format!("{}; {remedy}", lost.text)));
    let file = own.property(SECURITY_FILE).map(|setting| {
        setting.warning(
            "this file is not read; name a JAAS file with -Djava.security.auth.login.config, and \
             restrict TLS with the ssl.* keys",
        )
    });
    foreign.chain(file).collect()
}

fn compare(theirs: &Settings, own: &Settings) -> Vec<LostSetting> {
    let in_file = theirs.file_entries().filter_map(|setting| {
        let key = table::find(&setting.key).filter(|key| matches!(key.scope, Scope::File(_)))?;
        describe(&setting, Some(key), own.in_file(&setting.key))
    });

    let properties = theirs.properties().iter().filter_map(|(name, _)| {
        let key = table::find_property(name);
        let is_relevant = key.is_some() || PLATFORM_SECURITY.iter().any(|it| name.starts_with(it));
        let setting = theirs.property(name).filter(|_| is_relevant)?;
        let mut lost = describe(&setting, key, own.property(name))?;
        // Only without FIPS mode are the members' names enforced by default.
        lost.is_protection |= key.is_some_and(|key| key.name == FIPS_MODE.name)
            && setting.value.eq_ignore_ascii_case("false")
            && own.get(&SSL_QUORUM);
        Some(lost)
    });

    in_file.chain(properties).collect()
}

fn describe(theirs: &Setting, key: Option<&Key>, own: Option<Setting>) -> Option<LostSetting> {
    let Setting { key: name, value, origin } = theirs;
    let own = own.map(|own| own.value);
    let (fate, is_supported) = match (key.map(|key| &key.support), &own) {
        (Some(Support::Ignored(_) | Support::Client), _) => return None,
        (Some(Support::Unsupported(_)) | None, _) => {
            ("has no effect in Rookeeper".to_owned(), false)
        }
        (_, Some(own)) if own == value => return None,
        (_, Some(own)) => (format!("would become {}", disclose(name, own, true)), true),
        (_, None) => ("would be lost".to_owned(), true),
    };

    let is_off = |value: &str| value.is_empty() || value.eq_ignore_ascii_case("false");
    // A path or a password may differ with good reason.
    let is_turned_off = is_supported && !is_off(value) && own.as_deref().is_none_or(is_off);
    let lower_case = name.to_ascii_lowercase();
    Some(LostSetting {
        text: format!("{origin}: {name}={} {fate}", disclose(name, value, true)),
        is_protection: is_turned_off && PROTECTIONS.iter().any(|part| lower_case.contains(part)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lost_fips_mode_is_a_lost_protection_only_with_quorum_tls() {
        let settings = |text: &str| crate::fixtures::settings(text, &[]).unwrap();
        for has_tls in [false, true] {
            let own = format!("sslQuorum={has_tls}\n");
            let lost = compare(&settings(&format!("{own}fips-mode=false")), &settings(&own));
            assert_eq!(lost[0].is_protection, has_tls, "{lost:?}");
        }
    }
}
