//! `rookeeper config`.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::{fs, io};

use command::{eprint_if_terminal, escape_on_terminal, print_line};
use rookeeper_client::Zxid;
use rookeeper_recipes::{Configuration, Error, SettingChange, Settings};
use serde_json::{Value, json};

use super::child::{ChildIo, run_unconditionally};
use super::context::{CommandContext, RecipeCommand};
use super::output::{Printer, report};
use super::settings_file::{self, Format};
use super::{ABSENT, Connection, Outcome, input, message_with_size_hint, to_message};

/// Read and publish application settings in Spring Cloud's layout.
#[derive(clap::Subcommand)]
#[command(after_help = "Examples:
  rookeeper config apply orders application.yml
  rookeeper config get orders,production")]
pub enum Command {
    /// Print an application's settings as Java properties, or the value of one.
    #[command(after_help = "Examples:
  rookeeper config get orders,production
  rookeeper config get orders pool.size")]
    Get(Get),

    /// Set and remove settings in one transaction.
    #[command(after_help = "Example:
  rookeeper config set orders pool.size=20 --remove pool.idle")]
    Set(Set),

    /// Print all settings after each change, or pass them to a command.
    #[command(after_help = "Example:
  rookeeper config watch orders -- ./reload.sh")]
    Watch(Watch),

    /// Apply a properties, YAML or JSON file in one transaction.
    ///
    /// Nested keys are flattened as in Spring: `server.hosts[0]`. Prints each key that was
    /// added (+), changed (~) or deleted (-).
    #[command(after_help = "Examples:
  rookeeper config apply orders application.properties
  rookeeper config apply orders,production application-production.yml --prune")]
    Apply(Apply),
}

#[derive(clap::Args)]
struct Target {
    #[command(flatten)]
    connection: Connection,

    /// Root path of all configuration.
    #[arg(long, default_value = "/config", value_name = "PATH", value_parser = super::path)]
    root: String,

    /// Application and profiles: orders,production. The name `application` holds shared settings.
    #[arg(value_parser = parse_application)]
    application: String,
}

fn parse_application(text: &str) -> Result<String, &'static str> {
    match text.starts_with('/') || text.ends_with('/') {
        true => Err("this is a name below --root; leave out the slash at its start or end"),
        false => Ok(text.to_owned()),
    }
}

impl Target {
    /// Returns the application and profile to write to. A read may merge several profiles, but a
    /// write has only one.
    fn single_profile(&self) -> Result<&str, String> {
        match self.application.matches(',').count() {
            0 | 1 => Ok(&self.application),
            _ => Err(format!("{}: this command accepts at most one profile", self.application)),
        }
    }

    fn configuration(&self, context: &CommandContext) -> Configuration {
        let mut names = self.application.split(',');
        let application = names.next().unwrap_or_default();
        let profiles: Vec<&str> = names.collect();
        Configuration::new(&context.sessions, application, &profiles).at(&self.root)
    }
}

#[derive(clap::Args)]
pub struct Get {
    #[command(flatten)]
    target: Target,

    /// Print only the value of this key.
    key: Option<String>,

    /// Print the line `# version N` first, for use with --if-version.
    #[arg(long, conflicts_with = "key")]
    with_version: bool,

    #[command(flatten)]
    printer: Printer,
}

impl Get {
    async fn run(&self, configuration: &Configuration) -> Outcome {
        let settings = configuration.load().await.map_err(to_message)?;
        let printed = settings.all().iter();
        let printed = printed.filter(|(key, _)| self.key.as_ref().is_none_or(|it| it == *key));
        for (key, _) in printed.filter(|(_, value)| value.contains(char::REPLACEMENT_CHARACTER)) {
            report(&format!("{key} has U+FFFD, which may stand for bytes that are not UTF-8"));
        }

        let Some(key) = &self.key else {
            if self.printer.json {
                self.printer.print(&[], &settings_json(&settings));
                return Ok(0);
            }
            if self.with_version {
                print_line(&format!("# version {}", settings.version().0));
            }
            print_settings(&settings);
            return Ok(0);
        };

        let Some(value) = settings.get(key) else {
            report(&format!("{} has no setting {key}", self.target.application));
            return Ok(ABSENT);
        };
        match self.printer.json {
            true => self.printer.print(&[], &json!({ "key": key, "value": value })),
            false => print_line(&escape_on_terminal(value)),
        }
        Ok(0)
    }
}

#[derive(clap::Args)]
pub struct Set {
    #[command(flatten)]
    target: Target,

    /// The settings to set.
    #[arg(value_name = "KEY=VALUE", value_parser = super::setting, required_unless_present = "remove")]
    settings: Vec<(String, String)>,

    /// Delete this setting. May be repeated.
    #[arg(long, value_name = "KEY")]
    remove: Vec<String>,

    #[command(flatten)]
    basis: VersionCheck,
}

/// The version on which a change is conditional.
#[derive(clap::Args)]
struct VersionCheck {
    /// Exit with 1 and change nothing if the settings changed after this version.
    #[arg(long = "if-version", value_name = "VERSION")]
    since: Option<i64>,
}

impl VersionCheck {
    fn apply_to(&self, configuration: Configuration) -> Configuration {
        match self.since {
            Some(version) => configuration.if_version(Zxid(version)),
            None => configuration,
        }
    }
}

/// In Spring Cloud's layout, a slash and a dot in a key are the same.
fn stored_key(key: &str) -> String {
    key.replace('/', ".")
}

fn report_changed_keys(settings: &[(String, String)]) {
    for (key, _) in settings.iter().filter(|(key, _)| key.contains('/')) {
        let stored = stored_key(key);
        let collides =
            settings.iter().any(|(other, _)| other != key && stored_key(other) == stored);
        let more = if collides { ", as another key is; the last value is used" } else { "" };
        report(&format!("the key {key} is stored as {stored}{more}"));
    }
}

/// Maps the result of publishing `length` bytes to an exit code or an error message.
fn publish_outcome(published: Result<(), Error>, length: usize) -> Outcome {
    match published {
        Err(error @ Error::Changed { .. }) => {
            report(&error.to_string());
            Ok(ABSENT)
        }
        published => published.map(|()| 0).map_err(|error| message_with_size_hint(error, length)),
    }
}

impl Set {
    fn check(&self) -> Result<(), String> {
        let is_removed = |key: &str| self.remove.iter().any(|it| stored_key(it) == stored_key(key));
        match self.settings.iter().find(|(key, _)| is_removed(key)) {
            Some((key, _)) => Err(format!("{key} is both set and removed")),
            None => self.target.single_profile().map(drop),
        }
    }

    async fn run(&self, configuration: Configuration) -> Outcome {
        super::report_repeated_keys(&self.settings);
        report_changed_keys(&self.settings);
        let set = self.settings.iter().map(|(key, value)| (key.as_str(), Some(value.as_str())));
        let removed = self.remove.iter().map(|key| (key.as_str(), None));
        let changes: Vec<_> = set.chain(removed).collect();
        let length = self.settings.iter().map(|(key, value)| key.len() + value.len()).sum();
        let configuration = self.basis.apply_to(configuration);
        publish_outcome(
            configuration.publish(self.target.single_profile()?, &changes).await,
            length,
        )
    }
}

#[derive(clap::Args)]
#[command(mut_arg("json", |arg| arg.conflicts_with("command")))]
pub struct Watch {
    #[command(flatten)]
    target: Target,

    /// Cache the settings in this file, and use it if no server answers at startup.
    #[arg(long = "cache-file", value_name = "FILE")]
    keep: Option<PathBuf>,

    #[command(flatten)]
    printer: Printer,

    /// Run this command after each change, with all settings on stdin.
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,
}

impl Watch {
    async fn run(&self, context: &CommandContext, mut configuration: Configuration) -> Outcome {
        if let Some(file) = &self.keep {
            configuration = configuration.cache_file(file);
        }

        let mut states = configuration.follow();
        while let Some(settings) = states.next().await.map_err(to_message)? {
            if let (Some(file), Some(why)) = (&self.keep, settings.cache_error()) {
                report(&format!("cannot update the cache file {}: {why}", file.display()));
            }

            if self.printer.json {
                self.printer.print(&[], &settings_json(&settings));
            } else if self.command.is_empty() {
                print_settings(&settings);
                print_line("");
            } else {
                let input = lines(&settings).join("\n") + "\n";
                let child_io = ChildIo::with_input(input.into_bytes());
                let code = run_unconditionally(context, &self.command, child_io).await?;
                if context.is_interrupted() {
                    return Ok(code);
                }
                if code != 0 {
                    report(&format!(
                        "the command exited with code {code}; it runs again after the next change"
                    ));
                }
            }
        }
        Err("the session has ended".into())
    }
}

#[derive(clap::Args)]
pub struct Apply {
    #[command(flatten)]
    target: Target,

    /// The file to apply; - is stdin.
    file: PathBuf,

    /// Format of the file [default: from its extension or content].
    #[arg(long)]
    format: Option<Format>,

    /// Delete settings that the file does not name.
    #[arg(long)]
    prune: bool,

    #[command(flatten)]
    printer: Printer,

    #[command(flatten)]
    basis: VersionCheck,
}

impl Apply {
    async fn run(&self, configuration: Configuration) -> Outcome {
        let name = self.file.display();
        let bytes = read(&self.file).await.map_err(|error| format!("{name}: {error}"))?;
        if self.prune && bytes.trim_ascii().is_empty() {
            return Err(format!(
                "{name} is empty, and --prune would delete every setting; \
                 to do that, apply a file that has only a comment"
            ));
        }

        let file = settings_file::parse(&self.file, &bytes, self.format);
        let file = file.map_err(|error| format!("{name}: {error}"))?;
        for warning in &file.warnings {
            report(&format!("{name}: {warning}"));
        }
        report_changed_keys(&file.settings);

        let settings: Vec<_> =
            file.settings.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
        let configuration = self.basis.apply_to(configuration);
        let changes =
            configuration.apply(self.target.single_profile()?, &settings, self.prune).await;
        publish_outcome(changes.map(|changes| print_changes(&changes, self.printer)), bytes.len())
    }
}

/// Values are left out, because they may be secrets and this output often goes to a log.
fn print_changes(changes: &[SettingChange], printer: Printer) {
    for change in changes {
        let (mark, name) = match change {
            SettingChange { old: None, .. } => ("+", "added"),
            SettingChange { new: None, .. } => ("-", "deleted"),
            SettingChange { .. } => ("~", "changed"),
        };
        printer.print(&[mark, &change.key], &json!({ "change": name, "key": change.key }));
    }
    if changes.is_empty() {
        eprint_if_terminal("no changes");
    }
}

async fn read(file: &Path) -> io::Result<Vec<u8>> {
    if file == Path::new("-") { input::read_all().await } else { fs::read(file) }
}

fn settings_json(settings: &Settings) -> Value {
    json!({ "version": settings.version().0, "settings": settings.all() })
}

fn print_settings(settings: &Settings) {
    for line in lines(settings) {
        print_line(&line);
    }
}

fn lines(settings: &Settings) -> Vec<String> {
    settings.all().iter().map(|(key, value)| settings_file::format_line(key, value)).collect()
}

impl Command {
    fn target(&self) -> &Target {
        let (Command::Get(Get { target, .. })
        | Command::Set(Set { target, .. })
        | Command::Watch(Watch { target, .. })
        | Command::Apply(Apply { target, .. })) = self;
        target
    }
}

impl RecipeCommand for Command {
    fn connection(&self) -> &Connection {
        &self.target().connection
    }

    fn check(&self) -> Result<(), String> {
        match self {
            Command::Set(set) => set.check(),
            Command::Apply(_) => self.target().single_profile().map(drop),
            Command::Get(_) | Command::Watch(_) => Ok(()),
        }
    }

    fn can_start_offline(&self) -> bool {
        matches!(self, Command::Watch(Watch { keep: Some(_), .. }))
    }

    fn has_child(&self) -> bool {
        matches!(self, Command::Watch(it) if !it.command.is_empty())
    }

    async fn execute(&self, context: &CommandContext) -> Outcome {
        let configuration = self.target().configuration(context);
        match self {
            Command::Get(get) => get.run(&configuration).await,
            Command::Set(set) => set.run(configuration).await,
            Command::Watch(watch) => watch.run(context, configuration).await,
            Command::Apply(apply) => apply.run(configuration).await,
        }
    }
}
