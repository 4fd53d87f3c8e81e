//! The settings of client commands: their TLS and SASL options, and the properties of ZooKeeper's
//! Java client from the places where `zkCli.sh` reads them.

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;
use std::{env, fs};

use command::eprint_line;
use config::{CommandLine, JvmSources, Origin, Properties, read_options_file};
use formats::escape::escape_field;
use formats::text::{decode_properties, decode_text};
use ops::{ClientSettings, Credentials};
use rookeeper_client::{Sasl, SaslBuilder, Security};

use super::security::SecurityOptions;
use super::unused_flags::{CLIENT_VARIABLE, SHARED_VARIABLE, deserves_warning};

const MAX_BUFFER: &str = "jute.maxbuffer";
const JAAS_FILE: &str = "java.security.auth.login.config";
const JAAS_SECTION: &str = "zookeeper.sasl.clientconfig";
const SECURE: &str = "zookeeper.client.secure";
const SCRIPT_VARIABLES: [&str; 2] = [CLIENT_VARIABLE, SHARED_VARIABLE];

/// The key store that replaces `zookeeper.ssl.keyStore` in a client.
const CLIENT_KEY_STORE: &str = "zookeeper.ssl.client.keyStore";

/// The size limit of a properties file or password file.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// Each property's value, and where it was set.
#[derive(Clone, Default)]
struct Sources(BTreeMap<String, (String, String)>);

impl Sources {
    fn set(&mut self, key: &str, value: &str, source: &str) {
        self.0.insert(key.to_owned(), (value.to_owned(), source.to_owned()));
    }
}

/// Loads the settings. A later source wins: the variables with JVM flags and the
/// `--client-configuration` file as in Apache's shell, then `-D`, then the other options.
///
/// # Errors
/// If a file is unusable or a value is invalid.
pub(super) fn load(
    options: &SecurityOptions,
    auth: Option<Credentials>,
) -> Result<ClientSettings, String> {
    let jvm = read_jvm_flags()?;
    let mut properties = read_properties(options, jvm.clone())?;
    apply_tls_options(options, &mut properties)?;
    if let Some(file) = &options.jaas {
        properties.set(JAAS_FILE, &file.to_string_lossy(), "--jaas");
        properties.set("zookeeper.sasl.client", "true", "--jaas");

        // A section that is asked for by name must exist.
        if !properties.0.contains_key(JAAS_SECTION) {
            properties.set(JAAS_SECTION, "Client", "--jaas");
        }
    }

    let security = load_security(options, &properties).or_else(|error| {
        // A JAAS file for all of a host's JVMs may be another user's. Java's client also goes on.
        let is_host_wide = |entry: &(String, String)| {
            jvm.0.get(JAAS_FILE) == Some(entry) && !SCRIPT_VARIABLES.contains(&entry.1.as_str())
        };
        let Some((_, source)) = properties.0.remove(JAAS_FILE).filter(is_host_wide) else {
            return Err(error);
        };

        let security = load_security(options, &properties)?;
        eprint_line(&format!("warning: {source}: continuing without SASL: {error}"));
        Ok(security)
    })?;

    warn(&security, &properties, &jvm);

    let reply_bytes_max = properties.0.get(MAX_BUFFER).map(|(value, source)| {
        let invalid =
            || format!("{source}: {MAX_BUFFER}={value} is not a positive number of bytes");
        let size = formats::number::decode(value).and_then(|size| i32::try_from(size).ok());
        size.filter(|size| *size > 0).map(i32::cast_unsigned).ok_or_else(invalid)
    });
    let reply_bytes_max = reply_bytes_max.transpose()?;
    Ok(ClientSettings { security, auth, reply_bytes_max, ..ClientSettings::default() })
}

fn load_security(options: &SecurityOptions, properties: &Sources) -> Result<Security, String> {
    let pairs = properties.0.iter().map(|(key, (value, _))| (key.as_str(), value.as_str()));
    Security::from_shared_properties(pairs, credentials(options)?)
        .map_err(|error| error.to_string())
}

/// Reads a variable with JVM flags. A byte that is not UTF-8 must not cost the other flags.
pub(crate) fn jvm_variable(name: &str) -> Option<String> {
    env::var_os(name).map(|value| value.to_string_lossy().into_owned())
}

/// Returns the value of a `-D` flag in the variables with JVM flags. [`load`] reports their errors.
pub(crate) fn jvm_property(name: &str) -> Option<String> {
    let line = parse_jvm_variables().ok()?;
    line.properties.iter().find(|(key, _)| *key == name).map(|(_, it)| it.value.clone())
}

fn parse_jvm_variables() -> Result<CommandLine, String> {
    let sources = JvmSources {
        variable: &jvm_variable,
        read_file: &read_options_file,
        script_variables: &SCRIPT_VARIABLES,
    };
    CommandLine::read_from(&[], sources).map_err(|error| error.to_string())
}

fn read_jvm_flags() -> Result<Sources, String> {
    let line = parse_jvm_variables()?;
    let mut properties = Sources::default();
    for (key, property) in line.properties.iter() {
        // Replies have no limit by default, and a host's setting for all its JVMs must not add one.
        if key != MAX_BUFFER || SCRIPT_VARIABLES.map(Origin::Variable).contains(&property.origin) {
            properties.set(key, &property.value, &property.origin.to_string());
        }
    }
    Ok(properties)
}

fn read_properties(options: &SecurityOptions, mut properties: Sources) -> Result<Sources, String> {
    if let Some(file) = &options.client_configuration {
        let text = decode_properties(&read_file(file)?);
        let text = text.map_err(|problem| format!("{}: {problem}", file.display()))?;

        let source = |line| format!("{}, line {line}", file.display());
        let parsed = Properties::parse_unicode(&text)
            .map_err(|error| format!("{}: invalid \\u escape", source(error.line)))?;

        for entry in parsed.entries() {
            properties.set(&entry.key, &entry.value, &source(entry.line));
        }
    }

    for property in &options.java_properties {
        let (key, value) = property.split_once('=').ok_or("-D takes NAME=VALUE")?;
        properties.set(key, value, "-D");
    }
    Ok(properties)
}

fn apply_tls_options(options: &SecurityOptions, properties: &mut Sources) -> Result<(), String> {
    if options.tls {
        properties.set(SECURE, "true", "--tls");
    }

    // The option names the identity, so no property may replace it.
    if options.key_store.is_some() {
        properties.0.retain(|key, _| !key.starts_with(&format!("{CLIENT_KEY_STORE}.")));
    }

    // A password is for the store that is in use.
    let key_store = match properties.0.get(&format!("{CLIENT_KEY_STORE}.location")) {
        Some((location, _)) if !location.trim().is_empty() => CLIENT_KEY_STORE,
        _ => "zookeeper.ssl.keyStore",
    };

    for (kind, prefix, store, password_file) in [
        (
            "trust",
            "zookeeper.ssl.trustStore",
            &options.trust_store,
            &options.trust_store_password_file,
        ),
        ("key", key_store, &options.key_store, &options.key_store_password_file),
    ] {
        let key = |name: &str| format!("{prefix}.{name}");
        let option = format!("--{kind}-store");
        if let Some(store) = store {
            properties.set(SECURE, "true", &option);
            properties.set(&key("location"), &store.to_string_lossy(), &option);
        }

        let has_store = properties.0.contains_key(&key("location"));
        let variable = format!("ROOKEEPER_{}_STORE_PASSWORD", kind.to_uppercase());
        if let Some(file) = password_file {
            if !has_store {
                return Err(format!("{option}-password-file needs {option}"));
            }
            properties.set(&key("passwordPath"), &file.to_string_lossy(), &option);
        } else if let Ok(password) = env::var(&variable) {
            properties.0.remove(&key("passwordPath"));
            properties.set(&key("password"), &password, &variable);
        }
    }
    Ok(())
}

/// Returns the SASL credentials that options give in place of a JAAS file.
fn credentials(options: &SecurityOptions) -> Result<Option<SaslBuilder>, String> {
    if let (Some(keytab), Some(principal)) = (&options.keytab, &options.principal) {
        return Ok(Some(Sasl::keytab(principal, keytab)));
    }
    let password = match (&options.sasl_user, &options.sasl_password_file) {
        (None, None) => return Ok(options.kerberos.then(|| Sasl::ticket_cache(None))),
        (_, Some(file)) => read_password(file)?,
        (_, None) => env::var("ROOKEEPER_SASL_PASSWORD")
            .map_err(|_| "--sasl-user needs --sasl-password-file or ROOKEEPER_SASL_PASSWORD")?,
    };
    let user = options.sasl_user.as_ref().ok_or("--sasl-password-file needs --sasl-user")?;
    Ok(Some(Sasl::password(user, &password)))
}

/// Names each property without an effect. Of the JVM's flags, it names only those that may have
/// been meant to protect the client.
fn warn(security: &Security, properties: &Sources, jvm: &Sources) {
    for key in security.unused_properties().iter().filter(|key| *key != MAX_BUFFER) {
        let Some((_, source)) = properties.0.get(key) else { continue };
        let is_jvm_flag = jvm.0.get(key) == properties.0.get(key);
        if !is_jvm_flag || deserves_warning(key, source, security.tls().is_some()) {
            eprint_line(&format!("warning: {source}: {} has no effect", escape_field(key)));
        }
    }

    for warning in security.warnings() {
        eprint_line(&format!("warning: {warning}"));
    }
}

fn read_password(file: &Path) -> Result<String, String> {
    let text = decode_text(&read_file(file)?);
    let text = text.map_err(|problem| format!("{}: {problem}", file.display()))?;
    Ok(text.trim_end_matches(['\r', '\n']).to_owned())
}

fn read_file(file: &Path) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    match fs::File::open(file).and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)) {
        Ok(length) if length as u64 <= FILE_BYTES_MAX => Ok(bytes),
        Ok(_) => Err(format!("{}: larger than {FILE_BYTES_MAX} bytes", file.display())),
        Err(error) => Err(format!("{}: {error}", file.display())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_file_may_have_a_byte_order_mark_and_any_line_ending() {
        let file = tempfile::NamedTempFile::new().unwrap();
        for saved in ["p w ", "p w \n", "p w \r\n", "\u{feff}p w \n\n"] {
            fs::write(&file, saved).unwrap();
            assert_eq!(read_password(file.path()).unwrap(), "p w ");
        }
    }

    #[test]
    fn the_trust_store_of_the_jvm_is_the_default() {
        let jvm = [(SECURE, "true"), ("javax.net.ssl.trustStore", "/missing/jvm")];
        let own = ("zookeeper.ssl.trustStore.location", "/missing/own");
        for (own, used) in [(None, "/missing/jvm"), (Some(own), "/missing/own")] {
            let error = Security::from_properties(jvm.into_iter().chain(own)).unwrap_err();
            assert!(error.to_string().contains(used), "{error}");
        }
    }
}
