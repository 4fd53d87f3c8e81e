//! The variables of Confluent's `cp-zookeeper`. Only those about members or security refuse a start.

use config::table::{self, Scope};
use formats::properties::{escape_unicode, unescape};
use formats::server_line::parse_peer;
use formats::text::decode_lossy;
use sasl::Jaas;

use super::catalog::Kind;
use super::context::Context;
use super::defaults::{Image, SELECTOR};
use super::layout::Layout;
use super::settings::{Settings, continues_line};
use super::variables::Variables;
use crate::Result;

pub(super) const SERVERS: &str = "ZOOKEEPER_SERVERS";
pub(super) const ID: &str = "ZOOKEEPER_SERVER_ID";

/// The variables that Kafka's start script passes to the JVM, weakest first.
pub(super) const FLAG_VARIABLES: [&str; 5] =
    ["KAFKA_HEAP_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_JMX_OPTS", "KAFKA_OPTS", "EXTRA_ARGS"];

/// The variables with one entry per key, and the prefix of those keys.
const LISTS: [(&str, &str); 3] =
    [(SERVERS, "server"), ("ZOOKEEPER_GROUPS", "group"), ("ZOOKEEPER_WEIGHTS", "weight")];

/// The keys that have a variable. Confluent's image ignores other names, such as
/// `ZOOKEEPER_DATA_DIR`, so they must not take effect here.
const KEYS: &str = "4lw.commands.whitelist admin.commandURL admin.enableServer admin.idleTimeout \
    admin.serverAddress admin.serverPort autopurge.purgeInterval autopurge.snapRetainCount \
    clientCnxnSocket clientPort clientPortAddress cnxTimeout electionAlg forceSync \
    fsync.warningthresholdms globalOutstandingLimit initLimit jute.maxbuffer leaderServes \
    maxClientCnxns maxSessionTimeout minSessionTimeout preAllocSize quorumListenOnAllIPs \
    serverCnxnFactory skipACL snapCount syncEnabled syncLimit tickTime traceFile";

const SECURITY_KEYS: &str = "authProvider.sasl authProvider.x509 client.portUnification \
    secureClientPort ssl.authProvider sslQuorum X509AuthenticationProvider.superUser";

/// The keys that follow both `ssl.` and `ssl.quorum.`.
const TLS_KEYS: &str = "ciphersuites clientAuth context.supplier.class crl enabledProtocols \
    handshakeDetectionTimeoutMillis hostnameVerification keyStore.location keyStore.password \
    keyStore.type ocsp trustStore.location trustStore.password trustStore.type";

/// Returns the key of a variable, and whether it is about security.
fn find_key(name: &str) -> Option<(String, bool)> {
    // `OCPS` is Confluent's spelling.
    let letters = name.strip_prefix("ZOOKEEPER_")?.replace('_', "").replace("OCPS", "OCSP");
    let groups = [("", KEYS), ("", SECURITY_KEYS), ("ssl.", TLS_KEYS), ("ssl.quorum.", TLS_KEYS)];
    groups.into_iter().find_map(|(prefix, group)| {
        let mut keys = group.split(' ').map(|key| format!("{prefix}{key}"));
        Some((keys.find(|key| key.replace('.', "").eq_ignore_ascii_case(&letters))?, group != KEYS))
    })
}

pub(super) fn is_variable(name: &str) -> bool {
    name == ID
        || LISTS.iter().any(|(list, _)| *list == name)
        || FLAG_VARIABLES.contains(&name)
        || find_key(name).is_some()
}

pub(super) fn is_security(name: &str) -> bool {
    find_key(name).is_some_and(|(_, is_security)| is_security)
}

pub(super) fn has_security(context: &Context<'_>) -> bool {
    let flags = context.variables.join(&FLAG_VARIABLES);
    let jaas = format!("-D{}=", Jaas::PROPERTY);
    // A JAAS file that is not in this container is that of a broker with the same variables.
    let is_foreign = |flag: &str| {
        flag.contains("jmxremote")
            || flag.strip_prefix(&jaas).is_some_and(|it| !context.host.exists(it))
    };
    context.variables.names().any(is_security)
        || flags.split_whitespace().any(|it| !is_foreign(it) && mentions_security(it))
}

fn mentions_security(text: &str) -> bool {
    ["auth", "sasl", "ssl", "secure"].iter().any(|part| text.to_ascii_lowercase().contains(part))
}

/// Deployments add the keys that have no variable to Confluent's template, which is not rendered.
pub(super) fn check_template(context: &Context<'_>, image: Image) -> Result {
    let path = context.path("/etc/confluent/docker/zookeeper.properties.template");
    if !context.host.exists(&path) {
        return Ok(());
    }

    let text = decode_lossy(&context.host.read(&path).unwrap_or_default());
    let message = format!("{path} is not used; remove it, and put its settings into ZOO_CFG_EXTRA");
    let keys = text.lines().filter_map(|line| Some(line.split_once('=')?.0.trim()));
    let mut keys = keys.filter(|key| !key.contains(['{', '#', ' ']));
    if image == Image::Confluent
        && let Some(key) = keys.find(|key| key.starts_with("server.") || mentions_security(key))
    {
        return Err(format!("{key:?} would be lost: {message}"));
    }

    context.warn(message);
    Ok(())
}

/// True if [`SERVERS`] names quorum ports. Applications use that name for a connect string.
pub(super) fn lists_members(variables: &Variables<'_>) -> bool {
    variables.get(SERVERS).unwrap_or_default().split([';', ',', ' ', '\n']).any(is_peer)
}

fn is_peer(entry: &str) -> bool {
    entry.split('|').all(|address| parse_peer(address, |host| !host.is_empty()).is_ok())
}

fn entries(list: &str) -> Vec<&str> {
    list.trim().trim_end_matches(';').split(';').map(str::trim).collect()
}

/// True if the variables describe an ensemble, but not which member this is.
pub(super) fn lacks_id(variables: &Variables<'_>) -> bool {
    !variables.has(ID) && variables.get(SERVERS).is_some_and(|list| entries(list).len() > 1)
}

pub(super) fn take_id(context: &Context<'_>) -> Result<Option<String>> {
    if lacks_id(&context.variables) {
        return Err(format!("{SERVERS} lists an ensemble, so set {ID}"));
    }
    context.variables.take(ID).map(|id| Kind::Number.normalize(ID, id.trim())).transpose()
}

pub(super) fn translate(context: &Context<'_>, layout: &Layout, settings: &mut Settings) -> Result {
    let variables = &context.variables;
    let keeps_mode = layout.defaults.image != Image::Confluent;

    let mut withheld = Vec::new();
    for name in variables.names() {
        let Some((key, is_security)) = find_key(name) else { continue };
        let value = variables.take(name).unwrap_or_default().trim();
        let other = settings.get(&key).filter(|it| !it.origin.is_empty() && it.value != value);
        match (check_value(name, &key, value), other) {
            (Err(reason), _) if is_security => return Err(reason),
            (Err(reason), _) => context.warn(format!("{name} has no effect: {reason}")),
            (_, Some(it)) => context.warn(format!("{name} has no effect: {} is set", it.origin)),
            _ if keeps_mode && !is_security => withheld.push(name),
            _ => {
                // As in Confluent's image, the value is in the syntax of the file.
                settings.put_escaped(&key, &escape_unicode(value), name);
                if keeps_mode && layout.existing.is_none() {
                    context
                        .warn(format!("{name} now takes effect; the data was served without it"));
                }
            }
        }
    }

    if !keeps_mode {
        return translate_members(context, settings);
    }

    let members = LISTS.iter().map(|(name, _)| *name).chain([ID]);
    withheld.extend(members.filter(|name| variables.take(name).is_some()));
    let data_dir = &layout.data_dir;
    for name in withheld {
        context.warn(format!("{name} has no effect: the data in {data_dir} was served without it"));
    }

    if lists_members(variables) {
        context.warn(format!(
            "this server does not join the members of {SERVERS}: each may hold other data, and an \
             ensemble would keep only one server's; to form one, back up every server, remove the \
             data that you do not need, and set {SELECTOR}=confluent"
        ));
    }
    Ok(())
}

fn check_value(name: &str, key: &str, value: &str) -> Result {
    if continues_line(value) || unescape(value, |_| {}).is_none() {
        return Err(format!("{name} has a backslash that begins no escape; write it twice"));
    }
    let kind = match table::find(key).map(|key| key.scope) {
        _ if key.ends_with("Port") && value != "0" => Kind::Port,
        Some(Scope::File(table::Kind::Int | table::Kind::Long)) => Kind::Number,
        Some(Scope::File(table::Kind::Bool)) => Kind::Choice(&["true", "false"]),
        _ => Kind::Text,
    };
    kind.normalize(name, value).map(drop)
}

fn translate_members(context: &Context<'_>, settings: &mut Settings) -> Result {
    let variables = &context.variables;
    if lists_members(variables) && variables.has("ZOO_SERVERS") {
        return Err(format!("{SERVERS} and ZOO_SERVERS both list the members; set only one"));
    }

    for (name, prefix) in LISTS {
        let entries = variables.take(name).map(entries).unwrap_or_default();
        if name == SERVERS && entries.len() == 1 && !lists_members(variables) {
            context.warn(format!("{name} has no effect: it names no quorum ports"));
        } else if let Some(entry) = entries.iter().find(|entry| name == SERVERS && !is_peer(entry))
        {
            return Err(format!(
                "{name} has {entry:?}; write HOST:2888:3888 for each member, and separate them \
                 with semicolons"
            ));
        }

        // A single server is standalone, so its name need not resolve.
        if name != SERVERS || entries.len() > 1 {
            for (number, entry) in (1..).zip(entries) {
                settings.put(&format!("{prefix}.{number}"), entry, name);
            }
        }
    }
    Ok(())
}
