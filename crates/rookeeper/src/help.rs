//! The layout of the help: the commands grouped by task, and a short page for each.

use std::ffi::OsString;

use clap::{Arg, Command, Subcommand};
use cli::common::connection::SECURITY_HEADING;

/// The heading and the commands of each group: those of its family, and those of the binary.
pub(crate) fn groups() -> [(&'static str, Vec<String>); 8] {
    [
        ("Run servers", FOR_SERVERS.map(String::from).into()),
        ("Read and write znodes", family::<cli::znodes::Command>(&["shell"])),
        ("Work with subtrees", family::<cli::subtrees::Command>(&[])),
        ("Coordinate applications", family::<cli::recipes::Command>(&[])),
        ("Operate an ensemble", family::<cli::ensemble::Command>(&["console", "bench"])),
        ("Back up and maintain data", family::<cli::data::Command>(&["recover"])),
        ("Inspect files", family::<cli::files::Command>(&[])),
        ("Get help", ["help", "version", "man", "completions"].map(String::from).into()),
    ]
}

const FOR_SERVERS: [&str; 4] = ["server", "ensemble", "doctor", "certs"];

fn family<F: Subcommand>(of_binary: &[&str]) -> Vec<String> {
    let family = F::augment_subcommands(Command::new(""));
    let visible = family.get_subcommands().filter(|it| !it.is_hide_set()).map(Command::get_name);
    let own = visible.filter(|name| !FOR_SERVERS.contains(name));
    own.chain(of_binary.iter().copied()).map(String::from).collect()
}

/// The limit on the width of a line of help.
pub(crate) const COLUMNS_MAX: usize = 100;

/// Replaces the flat list of commands in the help. Clap has headings only for options.
pub(crate) fn group_commands(mut binary: Command) -> Command {
    // This adds the command `help`.
    binary.build();

    let style = *binary.get_styles().get_header();
    let groups = groups().map(|(heading, names)| {
        let commands = names.iter().filter_map(|name| binary.find_subcommand(name));
        let mut group = Command::new(heading)
            .subcommands(commands.enumerate().map(|(index, it)| it.clone().display_order(index)))
            .disable_help_subcommand(true)
            .max_term_width(COLUMNS_MAX)
            .help_template(format!("{style}{heading}:{style:#}\n{{subcommands}}"));
        group.render_help().ansi().to_string()
    });

    binary.help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{}\n{style}Options:{style:#}\n{{options}}{{after-help}}",
        groups.join("\n")
    ))
}

/// Makes the `--help` of the subcommand in `words` fit a screen. `rookeeper help COMMAND` and the
/// man page stay complete.
pub(crate) fn shorten_if_asked(binary: Command, words: &[OsString]) -> Command {
    match words.iter().any(|word| word == "--help" || word == "-h") {
        true => shorten_subcommand(binary, words, "rookeeper help"),
        false => binary,
    }
}

fn shorten_subcommand(parent: Command, words: &[OsString], full_help: &str) -> Command {
    let subcommand = words.first().and_then(|word| parent.find_subcommand(word));
    let Some(name) = subcommand.map(|it| it.get_name().to_owned()) else {
        return shorten(parent, full_help);
    };

    let full_help = format!("{full_help} {name}");
    parent.mut_subcommand(name, |it| shorten_subcommand(it, &words[1..], &full_help))
}

/// Puts the examples first, gives each option one row, and only names those of TLS and SASL.
fn shorten(mut command: Command, full_help: &str) -> Command {
    let is_security = |argument: &Arg| argument.get_help_heading() == Some(SECURITY_HEADING);
    let security = command.get_arguments().filter(|it| is_security(it) && !it.is_hide_set());
    let names = Vec::from_iter(security.filter_map(|it| Some(format!("--{}", it.get_long()?))));

    // Any long text makes clap spread every option over three lines.
    if let Some(about) = command.get_long_about().cloned() {
        command = command.about(about).long_about(None);
    }
    command = command.mut_args(|argument| match argument.get_long_help().cloned() {
        _ if is_security(&argument) => argument.long_help(None).hide(true),
        Some(help) => argument.help(help).long_help(None),
        None => argument,
    });

    if let Some(examples) = command.get_after_help().cloned() {
        command = command.before_help(examples).after_help(None);
    }
    if !names.is_empty() {
        let names = names.join(", ");
        command = command.after_help(format!("{SECURITY_HEADING}, in `{full_help}`:\n{names}"));
    }
    command
        .help_template("{about}\n\n{usage-heading} {usage}\n\n{before-help}{all-args}{after-help}")
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let mut binary = crate::Arguments::command();
        binary.build();
        let visible = binary.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible: Vec<&str> = visible.map(Command::get_name).collect();
        let mut grouped = groups().map(|(_, names)| names).concat();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }

    /// The commands that neither talk to an existing server nor work on its directories.
    const WITHOUT_SERVER: [&str; 11] = [
        "server",
        "ensemble",
        "certs",
        "bench null",
        "txnlog",
        "snapshot",
        "snapshot-diff",
        "snapshot-sum",
        "version",
        "man",
        "completions",
    ];

    /// The commands that work on a server's directories, and open no session.
    const WITHOUT_SESSION: [&str; 5] = ["doctor", "limits", "restore", "recover", "purge"];

    /// Collects each option that `command` or one of its subcommands lacks.
    fn find_missing_options(command: &Command, name: &str, missing: &mut Vec<String>) {
        if command.is_hide_set() || command.get_name() == "help" || WITHOUT_SERVER.contains(&name) {
            return;
        }
        for subcommand in command.get_subcommands() {
            let name = format!("{name} {}", subcommand.get_name());
            find_missing_options(subcommand, name.trim_start(), missing);
        }
        if command.is_subcommand_required_set() {
            return;
        }

        let option = |long| command.get_arguments().find(|it| it.get_long() == Some(long));
        assert_eq!(option("config").and_then(|it| it.get_env()), None, "{name}");

        let mut needed = vec!["config"];
        if !WITHOUT_SESSION.contains(&name.split(' ').next().unwrap()) {
            needed.extend(["server", "tls", "sasl-user", "client-configuration"]);
        }
        let lacking = needed.into_iter().filter(|long| option(long).is_none());
        missing.extend(lacking.map(|long| format!("{name} --{long}")));
    }

    #[test]
    fn every_command_names_its_server_in_the_same_ways() {
        let mut binary = crate::Arguments::command();
        binary.build();

        let mut missing = Vec::new();
        find_missing_options(&binary, "", &mut missing);
        assert!(missing.is_empty(), "{missing:?}");
    }
}
