//! Hints for an unknown subcommand.

use clap::Command;

use super::{Place, is_one_of};

/// A command, what other tools call one of its tasks, and the hint.
#[rustfmt::skip]
const SYNONYMS: &[(&str, &str, &str)] = &[
    ("", "put write update", "`rookeeper set PATH VALUE` changes a znode, and `rookeeper create PATH VALUE` adds one"),
    ("", "cat read show", "`rookeeper get PATH` prints the data of a znode"),
    ("", "mkdir touch add new", "`rookeeper create -p PATH` creates a znode and its parents"),
    ("", "del remove rmdir", "`rookeeper delete PATH` deletes a znode, and with -r its subtree"),
    ("", "deleteall rmr", "`rookeeper delete -r PATH` deletes a znode with its subtree"),
    ("", "exists", "`rookeeper stat PATH` exits with 1 if the znode does not exist"),
    ("", "list dir children ll ls2", "`rookeeper ls PATH` lists the children of a znode"),
    ("", "copy", "`rookeeper cp SOURCE TARGET` copies a subtree"),
    ("", "move rename", "`rookeeper mv SOURCE TARGET` moves a subtree"),
    ("", "search", "`rookeeper find PATH PATTERN` searches names, and `rookeeper shell grep PATH TEXT` data"),
    ("", "chmod", "`rookeeper acl get PATH` prints an ACL, and `rookeeper acl set PATH ACL` sets it"),
    ("", "monitor", "`rookeeper trace` prints what the clients do, and `rookeeper status` how the members are"),
    ("", "addauth login auth", "each command takes `--auth digest:USER:PASSWORD`, or the variable ROOKEEPER_AUTH"),
    ("", "start start-foreground run up", "`rookeeper server` runs a server, and `rookeeper ensemble` three"),
    ("", "stop restart kill down", "Ctrl-C or SIGTERM stops a server, and `zkServer.sh stop` one that this script has started"),
    ("", "cli client repl connect zkcli", "`rookeeper shell` has the commands of zkCli.sh"),
    ("", "health ping info endpoint leader", "`rookeeper status` shows the members and their health"),
    ("", "members nodes reconfig", "`rookeeper cluster list` lists the members of the ensemble, and `rookeeper cluster --help` their changes"),
    ("", "log blame", "`rookeeper history PATH` shows who changed a znode"),
    ("", "revert reset", "`rookeeper undo PATH --to MOMENT` brings a subtree back"),
    ("", "quota quotas", "`rookeeper shell setquota -N COUNT PATH` limits a subtree, and `rookeeper shell listquota PATH` shows its usage"),
    ("", "ui web dashboard", "`rookeeper console` serves the web console"),
    ("cluster", "status health", "`rookeeper status` shows the members and their health"),
    ("config", "list ls", "`rookeeper ls /config` lists the applications, and `rookeeper config get APPLICATION` the settings of one"),
    ("limits", "list ls show get", "`rookeeper limits` alone lists the rules"),
    ("member", "add remove promote update", "`rookeeper cluster --help` lists the changes to the members of the ensemble"),
    ("queue", "list ls size", "`rookeeper ls PATH` lists the items"),
    ("sessions", "list ls show", "`rookeeper sessions` alone lists the sessions"),
];

/// Returns the hint for `typed`, which is no subcommand of `place`.
pub(super) fn hint(place: &Place<'_>, typed: &str, shell_usages: &[String]) -> String {
    let typed = typed.to_lowercase();
    let is_synonym = |row: &&(&str, &str, &str)| row.0 == place.name && is_one_of(&typed, row.1);
    if let Some((_, _, hint)) = SYNONYMS.iter().find(is_synonym) {
        return (*hint).to_owned();
    }

    if typed.ends_with(".cfg") && place.find_option("config").is_some() {
        return "write --config before the zoo.cfg".to_owned();
    }

    let visible = place.command.get_subcommands().filter(|it| !it.is_hide_set());
    let names = Vec::from_iter(visible.map(Command::get_name));
    if !place.name.is_empty() {
        return format!("the commands of `rookeeper {}` are: {}", place.name, names.join(", "));
    }

    if let Some(name) = names.iter().find(|name| **name == typed) {
        return format!("write `rookeeper {name}` in lowercase");
    }
    find_word(place.command, &typed)
        .or_else(|| find_shell_command(shell_usages, &typed))
        .or_else(|| find_nested(place.command, &typed))
        .or_else(|| find_similar(&names, &typed))
        .unwrap_or_else(|| "`rookeeper --help` lists the commands".to_owned())
}

fn find_word(binary: &Command, typed: &str) -> Option<String> {
    let words = binary.find_subcommand("4lw")?.get_positionals().next()?.get_possible_values();
    let word = words.iter().find(|word| word.get_name() == typed)?;
    Some(format!("this is a four-letter word: `rookeeper 4lw {}`", word.get_name()))
}

fn find_shell_command(usages: &[String], typed: &str) -> Option<String> {
    let mut usages = usages.iter().filter_map(|usage| usage.lines().next());
    let usage =
        usages.find(|it| it.split(' ').next().is_some_and(|it| it.to_lowercase() == typed))?;
    Some(format!("this is a command of the shell: `rookeeper shell {}`", usage.trim_end()))
}

/// Finds the commands that were typed without their parent, such as `transfer-leader`.
fn find_nested(binary: &Command, typed: &str) -> Option<String> {
    let visible = binary.get_subcommands().filter(|it| !it.is_hide_set());
    let nested = visible.filter_map(|parent| {
        let name = parent.find_subcommand(typed)?.get_name();
        Some(format!("`rookeeper {} {name}`", parent.get_name()))
    });

    let nested = Vec::from_iter(nested);
    (!nested.is_empty()).then(|| format!("did you mean {}?", nested.join(" or ")))
}

/// Finds the nearest name that `typed` abbreviates, or misspells in at most a third of its letters.
fn find_similar(names: &[&str], typed: &str) -> Option<String> {
    let distance = |name: &str| strsim::damerau_levenshtein(name, typed);
    let is_abbreviation = |name: &str| typed.len() >= 3 && name.starts_with(typed);

    let similar = names.iter().filter(|it| distance(it) <= typed.len() / 3 || is_abbreviation(it));
    let nearest = similar.min_by_key(|name| distance(name))?;
    Some(format!("did you mean `rookeeper {nearest}`?"))
}
