//! The options of `rookeeper console` that describe its ensembles.

use clap::Parser;
use cli::common::admin_port::admin_port;
use cli::common::connection::ConnectionOptions;
use cli::data::sync_server;
use console::Ensemble;
use inspect::admin_port::AdminUrl;
use inspect::history::Directory;

const ENSEMBLES_MAX: usize = 32;
const NAME_LENGTH_MAX: usize = 40;
const KEY_STORES: [&str; 2] =
    ["zookeeper.ssl.keyStore.location", "zookeeper.ssl.client.keyStore.location"];

// The options of one ensemble. A doc comment would replace the help of the subcommand.
#[derive(Parser)]
pub(super) struct EnsembleOptions {
    // Credentials are entered in the page.
    #[command(flatten)]
    connection: ConnectionOptions<false>,

    /// A member's AdminServer, for the history tab. Repeat it to name the clients of all members.
    #[arg(long, value_name = "URL")]
    admin_url: Vec<AdminUrl>,

    /// Refuse every write.
    #[arg(long)]
    read_only: bool,
}

impl EnsembleOptions {
    fn load(self, name: Option<String>) -> Result<Ensemble, String> {
        let admin_ports = self.admin_url.iter().map(|url| admin_port(url, &self.connection));
        Ok(Ensemble {
            name,
            admin_ports: admin_ports.collect::<Result<_, _>>().map_err(|it| it.to_string())?,
            directories: Vec::from_iter(self.member_files()),
            servers: self.connection.server,
            settings: self.connection.settings,
            host_status: None,
            host_files: None,
            is_local_only: false,
            is_read_only: self.read_only,
        })
    }

    /// The files of the server that `--config` names, as a source of history.
    fn member_files(&self) -> Option<Directory> {
        let member = self.connection.member.as_ref()?;
        let operator = ConnectionOptions {
            settings: self.connection.settings.clone(),
            ..ConnectionOptions::for_server(self.connection.server.clone())
        };

        Some(Directory {
            is_member: Some(member.membership.is_some()),
            sync: Some(sync_server(None, operator)),
            ..super::history_files(member.dirs.clone(), None)
        })
    }

    /// Refuses what would apply to all named ensembles, but can belong to only one.
    fn check_shared(&self) -> Result<(), String> {
        if self.connection.member.is_some() {
            return Err("--config and --ensemble exclude each other".to_owned());
        }

        let security = &self.connection.settings.security;
        // A key among the JVM's flags would serve every ensemble that turns TLS on.
        let has_key =
            security.unused_properties().iter().any(|it| KEY_STORES.contains(&it.as_str()));
        let setting = if self.connection.has_server_option() {
            "--server"
        } else if !self.admin_url.is_empty() {
            "--admin-url"
        } else if has_key || security.tls().is_some() || security.sasl().is_some() {
            "a TLS or SASL setting, from an option or the environment,"
        } else {
            return Ok(());
        };
        Err(format!(
            "{setting} belongs to one ensemble; move it into --ensemble 'NAME=SERVERS OPTIONS'"
        ))
    }
}

/// Loads each value of `--ensemble`. Without any, `shared` describes the only ensemble.
pub(super) fn load(shared: EnsembleOptions, named: &[String]) -> Result<Vec<Ensemble>, String> {
    if named.is_empty() {
        return Ok(vec![shared.load(None)?]);
    }
    if named.len() > ENSEMBLES_MAX {
        return Err(format!("a console serves at most {ENSEMBLES_MAX} ensembles"));
    }
    shared.check_shared()?;

    let mut ensembles: Vec<Ensemble> = Vec::new();
    for text in named {
        let (name, rest) = split_name(text)?;
        let mut ensemble = parse(name, rest).map_err(|it| format!("--ensemble {name}: {it}"))?;
        if ensembles.iter().any(|other| other.name == ensemble.name) {
            return Err(format!("--ensemble {name} is given twice"));
        }

        ensemble.is_read_only |= shared.read_only;
        let limit = &mut ensemble.settings.reply_bytes_max;
        *limit = limit.or(shared.connection.settings.reply_bytes_max);
        ensembles.push(ensemble);
    }
    Ok(ensembles)
}

fn split_name(text: &str) -> Result<(&str, &str), String> {
    let is_name = |name: &str| {
        name.starts_with(char::is_alphanumeric)
            && name.chars().count() <= NAME_LENGTH_MAX
            && name.chars().all(|it| it.is_alphanumeric() || "-_.".contains(it))
    };
    text.split_once('=').filter(|(name, _)| is_name(name)).ok_or_else(|| {
        format!(
            "--ensemble takes NAME=SERVERS; a name has up to {NAME_LENGTH_MAX} letters, digits, \
             '-', '_' and '.', and starts with a letter or digit"
        )
    })
}

/// Parses a connect string and the options after it, which are quoted as in a shell.
fn parse(name: &str, text: &str) -> Result<Ensemble, String> {
    let words = shlex::split(text).ok_or("a quote is not closed")?;
    if words.first().is_none_or(|servers| servers.starts_with('-')) {
        return Err("expected the servers after =".to_owned());
    }

    let arguments = ["console", "--server"].map(String::from).into_iter().chain(words);
    let options = EnsembleOptions::try_parse_from(arguments).map_err(|error| {
        let text = crate::secrets::hide_credentials(error, &[]).to_string();
        text.trim_start_matches("error: ").split("\n\n").next().unwrap_or_default().to_owned()
    })?;

    let ConnectionOptions { server, settings, .. } = &options.connection;
    settings.connect_to(server).servers().map_err(|error| error.to_string())?;
    options.load(Some(name.to_owned()))
}
