//! Generates the tables in `docs/reference`, and tests that the pages are current.
//!
//! `BLESS=1 cargo test --bin rookeeper reference` rewrites the pages. Text outside the marker
//! comments is written by hand.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::fs;
use std::path::Path;

use clap::{Arg, Command, CommandFactory};
use command::options::OptionSpec;
use config::table::{self, Key, Scope, Support};
use harness::reference::check_sections;
use harness::workspace::root;
use metrics::{
    Counter, CounterSet, GAUGES, OpCount, Operation, OwnMetric, Refusal, Summary, SummarySet,
};

/// An option that this many commands have is listed once, as a shared option.
const SHARED_MIN: usize = 5;

#[test]
fn the_configuration_page_is_current() {
    let mut topics = String::new();
    for (topic, keys) in table::TOPICS {
        topics += &format!("\n### {topic}\n\n| key | set in | unit | default | meaning |\n");
        topics += "|---|---|---|---|---|\n";
        topics.extend(keys.iter().map(key_row));
    }
    let ignored = keys_by_reason(|support| match support {
        Support::Ignored(reason) => Some(reason),
        Support::Client => Some("only clients read it"),
        _ => None,
    });
    let unsupported = keys_by_reason(|support| match support {
        Support::Unsupported(reason) => Some(reason),
        _ => None,
    });
    check_page(
        "configuration",
        [("keys", topics), ("ignored", ignored), ("unsupported", unsupported)],
    );
}

#[test]
fn the_migration_page_lists_the_prefix_of_every_flag() {
    let names = table::TOPICS.iter().flat_map(|(_, keys)| *keys).filter_map(Key::property_name);
    let prefixes = BTreeSet::from_iter(names.map(|name| {
        let parts = if name.starts_with("java.") { 2 } else { 1 };
        format!("`-D{}*`", name.split_inclusive('.').take(parts).collect::<String>())
    }));
    check_page(
        "../migration",
        [("flags", format!("  {}\n  ", Vec::from_iter(prefixes).join(", ")))],
    );
}

fn key_row(key: &Key) -> String {
    let audience = if key.support == Support::Ensemble { " Ensembles only." } else { "" };
    let scope = match key.scope {
        Scope::File(_) => "file",
        Scope::Property => "both",
        Scope::Define => "`-D`",
    };
    let Key { unit, meaning, .. } = key;
    let default = key.describe_default();
    format!("| `{}` | {scope} | {unit} | {default} | {meaning}{audience} |\n", key.name)
}

fn keys_by_reason(reason_of: fn(Support) -> Option<&'static str>) -> String {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (reason, key) in table::all().filter_map(|key| Some((reason_of(key.support)?, key))) {
        let prefix = if key.scope == Scope::Define { "-D" } else { "" };
        let names = groups.entry(reason).or_default();
        let name = format!("`{prefix}{}`", key.name);
        if !names.contains(&name) {
            names.push(name);
        }
    }
    let rows =
        groups.iter().map(|(reason, names)| format!("| {reason} | {} |\n", names.join(", ")));
    format!("| reason | keys |\n|---|---|\n{}", rows.collect::<String>())
}

/// A metric counts as recorded if code outside the tests names its variant.
#[test]
fn the_metrics_page_is_current() {
    let code = product_code(&root().join("crates"));
    let header = "| metric | kind | meaning |\n|---|---|---|\n";
    let mut recorded = Vec::new();
    let mut zero = Vec::new();
    let mut add = |set: &str, variant: &dyn Debug, name: &str, kind: &str, meaning: &str| {
        let path = format!("{set}::{variant:?}");
        let is_named =
            code.split(&path).skip(1).any(|rest| !rest.starts_with(char::is_alphanumeric));
        let key = if set.ends_with("Set") { "KEY_" } else { "" };
        let rows = if is_named { &mut recorded } else { &mut zero };
        rows.push(format!("| `{key}{name}` | {kind} | {meaning} |\n"));
    };
    let summary = |has_percentiles| if has_percentiles { "percentiles" } else { "summary" };
    for it in Counter::ALL {
        add("Counter", it, it.name(), "counter", it.meaning());
    }
    for it in CounterSet::ALL {
        add("CounterSet", it, it.name(), "counter", it.meaning());
    }
    for it in Summary::ALL {
        add("Summary", it, it.name(), summary(it.has_percentiles()), it.meaning());
    }
    for it in SummarySet::ALL {
        add("SummarySet", it, it.name(), summary(it.has_percentiles()), it.meaning());
    }
    let op_count_row = |it: &OpCount| format!("| `{}` | counter | {} |\n", it.name(), it.meaning());
    recorded.extend(OpCount::ALL.iter().map(op_count_row));
    recorded.sort();
    zero.sort();
    let gauges = GAUGES.iter().map(|(name, meaning)| format!("| `{name}` | gauge | {meaning} |\n"));
    let sections = [("gauges", gauges.collect()), ("recorded", recorded), ("zero", zero)];
    let [gauges, recorded, zero] =
        sections.map(|(name, rows)| (name, header.to_owned() + &rows.concat()));
    let operations = label_table("op", Operation::ALL.iter().map(|it| (it.name(), it.meaning())));
    let causes = label_table("cause", Refusal::ALL.iter().map(|it| (it.name(), it.meaning())));
    let own = ("own", own_metrics_table());
    check_page(
        "metrics",
        [gauges, recorded, zero, own, ("operations", operations), ("causes", causes)],
    );
}

fn own_metrics_table() -> String {
    let rows = OwnMetric::ALL.iter().map(|metric| {
        let (kind, labels) = metric.shape();
        let labels: Vec<_> = labels.iter().map(|label| format!("`{label}`")).collect();
        format!("| `{}` | {kind} | {} | {} |\n", metric.name(), labels.join(", "), metric.meaning())
    });
    format!("| metric | kind | labels | meaning |\n|---|---|---|---|\n{}", rows.collect::<String>())
}

fn label_table<'t>(label: &str, values: impl Iterator<Item = (&'t str, &'t str)>) -> String {
    let rows = values.map(|(value, meaning)| format!("| `{value}` | {meaning} |\n"));
    format!("| `{label}` | meaning |\n|---|---|\n{}", rows.collect::<String>())
}

/// Returns the Rust code below `path`, without tests and without the definitions of the metrics.
fn product_code(path: &Path) -> String {
    if ["tests", "tests.rs", "metrics/src/names.rs"].iter().any(|name| path.ends_with(name)) {
        String::new()
    } else if path.is_dir() {
        fs::read_dir(path).unwrap().map(|entry| product_code(&entry.unwrap().path())).collect()
    } else if path.extension().is_some_and(|extension| extension == "rs") {
        fs::read_to_string(path).unwrap().split("\nmod tests {").take(1).collect()
    } else {
        String::new()
    }
}

#[test]
fn the_cli_page_is_current() {
    let mut binary = crate::Arguments::command();
    binary.build();
    let commands = subcommands(&binary);
    let mut users = BTreeMap::<_, Vec<_>>::new();
    for command in &commands {
        for arg in arguments(command).filter(|arg| !arg.is_positional()) {
            users.entry(argument_row(arg)).or_default().push(name(command));
        }
    }
    users.retain(|_, names| names.len() >= SHARED_MIN);
    let mut shared = "| option | default | meaning | commands |\n|---|---|---|---|\n".to_owned();
    for (row, names) in &users {
        let mut families: Vec<_> = names.iter().filter_map(|name| name.split(' ').next()).collect();
        families.dedup();
        shared += &format!("{row} `{}` |\n", families.join("`, `"));
    }
    let index = crate::help::groups().map(|(task, names)| {
        let listed =
            names.iter().map(|it| binary.find_subcommand(it).unwrap()).filter(|it| is_listed(it));
        let rows: String = listed.map(index_row).collect();
        format!("| {task} | |\n|---|---|\n{rows}")
    });
    let index = index.join("\n");
    let is_shared = |arg: &Arg| users.contains_key(&argument_row(arg));
    let sections = commands.iter().map(|command| command_section(command, is_shared)).collect();
    check_page(
        "cli",
        [("index", index), ("shared", shared), ("commands", sections), ("shell", shell_table())],
    );
}

fn index_row(command: &Command) -> String {
    let names = command.get_name_and_visible_aliases().join("`, `");
    let about = escape(&command.get_about().unwrap().to_string());
    format!("| [`{names}`](#{}) | {about} |\n", name(command))
}

fn is_listed(command: &Command) -> bool {
    !command.is_hide_set() && command.get_name() != "help"
}

/// Returns all visible commands below `parent`, in preorder.
fn subcommands(parent: &Command) -> Vec<&Command> {
    let listed = parent.get_subcommands().filter(|command| is_listed(command));
    listed.flat_map(|command| [vec![command], subcommands(command)].concat()).collect()
}

fn name(command: &Command) -> &str {
    command.get_bin_name().unwrap().trim_start_matches("rookeeper ")
}

fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    let is_own = |arg: &Arg| !["help", "arguments"].contains(&arg.get_id().as_str());
    command.get_arguments().filter(move |arg| !arg.is_hide_set() && is_own(arg))
}

fn command_section(command: &Command, is_shared: impl Fn(&Arg) -> bool) -> String {
    let level = if name(command).contains(' ') { "####" } else { "###" };
    let about = command.get_long_about().or(command.get_about()).unwrap().to_string();
    let mut text = format!("\n{level} {}\n\n{}\n", name(command), wrap(&sentence(&about)));
    if command.has_subcommands() && arguments(command).next().is_none() {
        return text;
    }
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage: ").replace("\n       ", "\n");
    text += &format!("\n```\n{usage}\n```\n");
    let (shared, own): (Vec<_>, Vec<_>) = arguments(command).partition(|arg| is_shared(arg));
    let rows: String = match command.get_name() {
        "txnlog" => cli::files::TXNLOG_OPTIONS.iter().map(tool_row).collect(),
        "snapshot-diff" => cli::files::COMPARE_OPTIONS.iter().map(tool_row).collect(),
        _ => own.into_iter().map(|arg| argument_row(arg) + "\n").collect(),
    };
    if !rows.is_empty() {
        text += &format!("\n| argument | default | meaning |\n|---|---|---|\n{rows}");
    }
    let shared: Vec<_> = shared.into_iter().filter_map(Arg::get_long).collect();
    if !shared.is_empty() {
        let line = format!("[Shared options](#shared-options): `--{}`.", shared.join("`, `--"));
        text += &format!("\n{}\n", wrap(&line));
    }
    text
}

fn argument_row(arg: &Arg) -> String {
    let short = arg.get_short().filter(|_| arg.get_long().is_some());
    let short = short.map(|short| format!("-{short}, ")).unwrap_or_default();
    let help = arg.get_long_help().or(arg.get_help()).unwrap().to_string();
    let (help, described) =
        help.split_once(" [default: ").map_or((&*help, None), |(help, it)| (help, Some(it)));
    let mut meaning = sentence(help).replace("\n\n", "<br>");
    let mut defaults = Vec::from_iter(arg.get_env().map(|name| format!("`${}`", name.display())));
    defaults.extend(described.map(|text| text.trim_end_matches([']', '.']).to_owned()));
    if arg.get_action().takes_values() {
        let values = arg.get_default_values().iter().filter(|value| !value.is_empty());
        defaults.extend(values.map(|value| format!("`{}`", value.display())));
        for value in arg.get_possible_values() {
            meaning += &match value.get_help() {
                Some(help) => {
                    format!("<br>`{}`: {}", value.get_name(), sentence(&help.to_string()))
                }
                None => format!(" `{}`", value.get_name()),
            };
        }
    }
    let cells = [format!("`{short}{arg}`"), defaults.join(", or else "), meaning];
    format!("| {} |", cells.map(|cell| cell.replace('|', "\\|")).join(" | "))
}

/// Escapes a help text, and restores the final period that clap removes.
fn sentence(help: &str) -> String {
    escape(help) + if help.ends_with('.') { "" } else { "." }
}

fn tool_row(option: &OptionSpec) -> String {
    let OptionSpec { name, long, takes_value, description } = option;
    let value = if *takes_value { " <VALUE>" } else { "" };
    format!("| `-{name}, --{long}{value}` |  | {} |\n", escape(description))
}

fn shell_table() -> String {
    let rows = cli::shell::all_commands().map(|command| {
        let usage = command.usage().lines().take(1).collect::<String>();
        let options = command.options.all.iter();
        let options = options.map(|it| format!("`-{}` {}", it.name, escape(it.description)));
        let cells = [
            format!("`{}`{}", usage.trim_end(), if command.is_extension { " †" } else { "" }),
            escape(command.summary()),
            options.collect::<Vec<_>>().join("<br>"),
        ];
        format!("| {} |\n", cells.map(|cell| cell.replace('|', "\\|")).join(" | "))
    });
    format!("| command | purpose | options |\n|---|---|---|\n{}", rows.collect::<String>())
}

/// Escapes plain text for Markdown, except in code spans.
fn escape(text: &str) -> String {
    let parts = text.split('`').enumerate().map(|(index, part)| match index % 2 {
        0 => part.replace('*', "\\*").replace('<', "\\<"),
        _ => part.to_owned(),
    });
    parts.collect::<Vec<_>>().join("`")
}

/// Breaks lines at 120 columns.
fn wrap(text: &str) -> String {
    let words = text.split(' ').map(str::to_owned);
    let wrapped = words.reduce(|text, word| {
        let column = text.rsplit('\n').next().map_or(0, str::len);
        let is_full = column + word.find('\n').unwrap_or(word.len()) >= 120;
        text + if is_full { "\n" } else { " " } + &word
    });
    wrapped.unwrap_or_default()
}

/// Asserts that the marked sections of a page have the given text, or writes it if `BLESS` is set.
fn check_page<const N: usize>(name: &str, sections: [(&str, String); N]) {
    check_sections(name, &sections, "--bin rookeeper reference").unwrap();
}
