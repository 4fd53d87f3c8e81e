//! Hints for an unknown option.

use clap::Command;

use super::{Place, is_one_of};

/// Some commands, options that their relatives have, and the hint.
#[rustfmt::skip]
const OF_RELATIVES: &[(&str, &str, &str)] = &[
    ("", "-v", "`rookeeper version` prints the version"),
    ("create", "-e --ephemeral", "an ephemeral znode would end with this command; type `create -e PATH` in `rookeeper shell`, or hold one with `rookeeper member join PATH`"),
    ("create", "-c", "write --container"),
    ("create", "-t --lease", "write --ttl, which takes seconds or a unit, as in `--ttl 500ms`"),
    ("create set", "-f --file", "the value is read from standard input if you omit it: append `< FILE`"),
    ("get ls set", "-s --stat", "`rookeeper stat PATH` prints the metadata, and --json includes it"),
    ("get ls stat", "-w --watch -f --follow", "`rookeeper watch PATH` prints each change"),
    ("get", "-r -R --recursive --prefix", "`rookeeper ls -R PATH` lists a subtree, and `rookeeper export PATH` prints its data"),
    ("delete watch", "--prefix", "-r includes the subtree"),
    ("ls", "-l -a", "`rookeeper du PATH` shows the size of each child, and `rookeeper stat PATH` the metadata of one"),
    ("delete", "-f --force", "leave it out: delete never asks, and exits with 1 if the znode does not exist"),
    ("cp mv diff export import", "-r -R -a --recursive", "leave it out: this command always takes the whole subtree"),
    ("export", "-o --output", "the file follows the path: `rookeeper export PATH FILE`"),
    ("du", "-s --summarize --max-depth -L", "--depth sets the levels, and the last row is the total"),
    ("tree", "-d --depth --level", "-L sets the levels"),
    ("find undo", "--dry-run -n", "leave it out: without --yes, this command only prints what it would do"),
    ("history", "-p --patch", "write --diff"),
    ("lock", "-w -n --nonblock", "write `--wait SECONDS`; with 0, the command tries once"),
    ("sessions du", "-n", "write `--limit ROWS`"),
    ("limits", "--server", "limits are set on each member's machine, with `--config zoo.cfg`"),
    ("console", "-p --port", "write `--listen 127.0.0.1:PORT` for the console's port, or `--server HOST:PORT` for the ensemble's"),
    ("ensemble", "-n --size --nodes --members", "write `--servers N`"),
    ("ensemble", "-p", "write --port"),
    ("ensemble", "-D", "write a key of zoo.cfg as KEY=VALUE, and put other properties into SERVER_JVMFLAGS"),
];

/// One of our options, its names in other tools, and the hint in each command that has it.
#[rustfmt::skip]
const SYNONYMS: &[(&str, &str, &str)] = &[
    ("server", "--host --hosts -H --port --address --endpoint --endpoints --zookeeper --zk -z --connect --bootstrap-server", "write `--server HOST:PORT`"),
    ("auth", "--user --username -u --password --digest", "write `--auth digest:USER:PASSWORD`"),
    ("json", "-o --output --format --write-out -j", "write --json"),
    ("trust-store", "--cacert --ca-file", "write --trust-store"),
    ("key-store", "--cert --key", "write --key-store, with one file that has the key and the certificate"),
];

/// The operands that take any text, which may begin with a dash.
const FREE_TEXT: &str = "VALUE ITEMS DATA WORK";

/// Returns the hint for `typed`, which is no option of `place`.
pub(super) fn hint(place: &Place<'_>, typed: &str, words: &[String]) -> Option<String> {
    // Clap reads `-server` as six short options, and reports the first unknown one.
    let options = words.iter().take_while(|word| *word != "--");
    let names = options.filter_map(|word| word.strip_prefix('-')?.split('=').next());
    let mut with_one_dash = names.filter(|name| name.len() > 1 && !name.starts_with('-'));

    if let Some(long) = with_one_dash.clone().find(|name| place.find_option(name).is_some()) {
        return Some(format!("write --{long}, with two dashes"));
    }
    let is_nested = |long: &&str| is_option_below(place.command, long);
    if let Some(long) = with_one_dash.find(is_nested).or(typed.strip_prefix("--").filter(is_nested))
    {
        return Some(format!("write --{long} after the command"));
    }

    if words.windows(2).any(|pair| pair[0] == typed && pair[1] == "json")
        && place.find_option("json").is_some()
    {
        return Some("write --json".to_owned());
    }

    let mut rows = OF_RELATIVES
        .iter()
        .filter(|row| is_one_of(&place.name, row.0))
        .chain(SYNONYMS.iter().filter(|row| place.find_option(row.0).is_some()));
    let hint = rows.find(|row| is_one_of(typed, row.1)).map(|row| row.2);
    let without_json = (typed == "--json").then_some("leave it out: this command has no JSON");
    hint.or(without_json).map(str::to_owned)
}

/// Returns the hint for a word that looks like an option, if it may be meant as a value.
pub(super) fn hint_for_dash(place: &Place<'_>) -> Option<String> {
    let mut names = place.command.get_positionals().filter_map(|it| it.get_value_names()?.first());
    names
        .any(|name| is_one_of(name, FREE_TEXT))
        .then(|| "put `--` before a value that begins with a dash".to_owned())
}

fn is_option_below(command: &Command, long: &str) -> bool {
    command.get_subcommands().any(|subcommand| {
        subcommand.get_arguments().any(|it| it.get_long() == Some(long))
            || is_option_below(subcommand, long)
    })
}
