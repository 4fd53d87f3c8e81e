//! `rookeeper name` and `rookeeper count`.

use rookeeper_recipes::{Counter, Error, Names, Target};
use serde_json::{Value, json};

use super::context::{CommandContext, RecipeCommand};
use super::output::{Printer, report};
use super::{ABSENT, Connection, Outcome, to_message};

#[derive(clap::Args)]
pub struct Directory {
    #[command(flatten)]
    connection: Connection,

    /// Root path of all names.
    #[arg(long, default_value = "/names", value_name = "PATH", value_parser = super::path)]
    root: String,

    /// The name. It may have several parts: shop/database.
    #[arg(default_value = "")]
    name: String,
}

#[derive(clap::Args)]
pub struct Query {
    #[command(flatten)]
    directory: Directory,

    #[command(flatten)]
    printer: Printer,
}

/// Bind names to addresses, and resolve them.
#[derive(clap::Subcommand)]
#[command(after_help = "Examples:
  rookeeper name bind shop/db 10.0.0.1:5432
  rookeeper name resolve shop/db")]
pub enum Command {
    /// Bind a name to addresses, or to another name.
    #[command(after_help = "Examples:
  rookeeper name bind shop/db 10.0.0.1:5432 --metadata role=primary
  rookeeper name bind db --alias shop/db")]
    Bind {
        #[command(flatten)]
        directory: Directory,
        /// Addresses to bind the name to.
        #[arg(value_name = "ADDRESS", required_unless_present_any = ["alias", "metadata"])]
        addresses: Vec<String>,
        /// Make the name an alias of NAME.
        #[arg(long, value_name = "NAME", conflicts_with_all = ["addresses", "metadata"])]
        alias: Option<String>,
        /// Metadata to store with the name. May be repeated.
        #[arg(long, value_name = "KEY=VALUE", value_parser = super::setting)]
        metadata: Vec<(String, String)>,
    },

    /// Remove a name.
    #[command(after_help = "Example:
  rookeeper name unbind shop/db")]
    Unbind(Directory),

    /// Print the addresses of a name, following aliases.
    #[command(after_help = "Example:
  rookeeper name resolve shop/db")]
    Resolve {
        #[command(flatten)]
        directory: Directory,
        /// Print the metadata instead, one key=value per line.
        #[arg(long)]
        metadata: bool,
        #[command(flatten)]
        printer: Printer,
    },

    /// List the names below a name, or at the top level.
    #[command(after_help = "Example:
  rookeeper name list shop")]
    List(Query),

    /// Print names as they are bound (+) and unbound (-).
    #[command(after_help = "Example:
  rookeeper name watch shop")]
    Watch(Query),

    /// Print the next unique number for a name.
    #[command(after_help = "Example:
  rookeeper name number invoices")]
    Number(Query),
}

impl RecipeCommand for Command {
    fn connection(&self) -> &Connection {
        &self.directory().connection
    }

    fn check(&self) -> Result<(), String> {
        let is_optional = matches!(self, Command::List(_) | Command::Watch(_));
        match !is_optional && self.directory().name.trim_matches('/').is_empty() {
            true => Err("a NAME is required".to_owned()),
            false => Ok(()),
        }
    }

    async fn execute(&self, context: &CommandContext) -> Outcome {
        let Directory { root, name, .. } = self.directory();
        let names = Names::new(&context.sessions, root);
        match self {
            Command::Bind { addresses, alias, metadata, .. } => {
                let addresses = addresses.clone();
                let alias = alias.clone();
                super::report_repeated_keys(metadata);
                let metadata = metadata.iter().cloned().collect();
                let target = Target { addresses, metadata, alias };
                names.bind(name, &target).await.map_err(to_message)?;
            }
            Command::Unbind(_) => {
                names.unbind(name).await.map_err(to_message)?;
            }
            Command::Resolve { metadata, printer, .. } => {
                let Some(target) = names.resolve(name).await.map_err(to_message)? else {
                    report(&format!("{name} is not bound"));
                    return Ok(ABSENT);
                };
                let lines = if *metadata { settings(&target) } else { target.addresses.clone() };
                printer.print_lines(&lines, &target_json(name, &target));
            }
            Command::Watch(query) => return watch(&names, name, query.printer).await,
            Command::List(query) => {
                for name in names.list(name).await.map_err(to_message)? {
                    query.printer.print(&[&name], &json!({ "name": name }));
                }
            }
            Command::Number(query) => {
                let number = names.next_number(name).await.map_err(to_message)?;
                let json = json!({ "name": name, "number": number });
                query.printer.print(&[&number.to_string()], &json);
            }
        }
        Ok(0)
    }
}

fn target_json(name: &str, target: &Target) -> Value {
    let Target { addresses, metadata, alias } = target;
    json!({ "name": name, "addresses": addresses, "metadata": metadata, "alias": alias })
}

/// Formats the metadata of a name as `key=value` lines.
fn settings(target: &Target) -> Vec<String> {
    target.metadata.iter().map(|(key, value)| format!("{key}={value}")).collect()
}

/// Prints changes to `name` and the names below it, or to all names if `name` is empty.
async fn watch(names: &Names, name: &str, printer: Printer) -> Outcome {
    let cache = names.follow();
    cache.wait_until_complete().await.map_err(to_message)?;
    let mut changes = cache.changes();

    let name = name.trim_matches('/');
    let is_match = |other: &str| {
        let rest = other.strip_prefix(name);
        rest.is_some_and(|rest| name.is_empty() || rest.is_empty() || rest.starts_with('/'))
    };

    while let Some(change) = changes.next().await {
        match names.decode_change(&change) {
            Some((other, Some(target))) if is_match(&other) => {
                let known = [target.addresses.clone(), settings(&target)].concat();
                let mut json = target_json(&other, &target);
                json["change"] = json!("bound");
                let resolved = target.alias.unwrap_or_else(|| known.join(" "));
                printer.print(&["+", &other, &resolved], &json);
            }
            Some((other, None)) if is_match(&other) => {
                printer.print(&["-", &other], &json!({ "change": "unbound", "name": other }));
            }
            _ => {}
        }
    }
    Err("the session has ended".into())
}

impl Command {
    fn directory(&self) -> &Directory {
        let (Command::Bind { directory, .. }
        | Command::Unbind(directory)
        | Command::Resolve { directory, .. }
        | Command::List(Query { directory, .. })
        | Command::Watch(Query { directory, .. })
        | Command::Number(Query { directory, .. })) = self;
        directory
    }
}

/// Add to a shared counter, and print its value.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper count /orders 1
  rookeeper count /orders")]
pub struct Count {
    #[command(flatten)]
    connection: Connection,

    /// Path of the counter, compatible with Curator's `DistributedAtomicLong`.
    #[arg(value_parser = super::path)]
    path: String,

    /// The amount to add; may be negative.
    #[arg(default_value_t = 0, allow_negative_numbers = true)]
    difference: i64,

    /// Store the counter as decimal text, to share it with kazoo's `Counter`.
    #[arg(long)]
    kazoo: bool,

    #[command(flatten)]
    printer: Printer,
}

impl RecipeCommand for Count {
    fn connection(&self) -> &Connection {
        &self.connection
    }

    async fn execute(&self, context: &CommandContext) -> Outcome {
        let counter = match self.kazoo {
            true => Counter::text(&context.sessions, &self.path),
            false => Counter::long(&context.sessions, &self.path),
        };
        let number = match self.difference {
            0 => counter.get().await,
            difference => counter.add(difference).await,
        };

        if matches!(number, Err(Error::Foreign { .. }))
            && !self.kazoo
            && Counter::text(&context.sessions, &self.path).get().await.is_ok()
        {
            return Err(format!(
                "{} holds decimal text, as kazoo writes it; pass --kazoo",
                self.path
            ));
        }

        let number = number.map_err(to_message)?;
        self.printer.print(&[&number.to_string()], &json!({ "path": self.path, "value": number }));
        Ok(0)
    }
}
