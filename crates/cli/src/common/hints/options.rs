//! Hints for an unknown option.

use clap::Command;

use super::{Place, is_one_of};

const LIVE_VIEWS: &str = "this command prints once; `rookeeper top` shows the clients live, and \
    `rookeeper console` the members";

/// The options with which other tools keep printing.
const WATCH: &str = "-w --watch -f --follow";

/// Some commands, options that their relatives have, and the hint.
#[rustfmt::skip]
const OF_RELATIVES: &[(&str, &str, &str)] = &[
    ("", "-v", "`rookeeper version` prints the version"),
    ("create", "-e --ephemeral", "an ephemeral znode would end with this command; type `create -e PATH` in `rookeeper shell`, or hold one with `rookeeper member join PATH`"),
    ("create", "-c", "write --container"),
    ("create", "-t --lease", "write --ttl, which takes seconds or a unit, as in `--ttl 500ms`"),
    ("create set", "-f --file", "the value is read from standard input if you omit it: append `< FILE`"),
    ("set", "-p --parents -c --create --upsert", "`rookeeper create -p PATH VALUE` creates a znode and its parents; set changes one that exists"),
    ("get ls set", "-s --stat", "`rookeeper stat PATH` prints the metadata, and --json includes it"),
    ("get ls stat", WATCH, "`rookeeper watch PATH` prints each change"),
    ("tree du find", WATCH, "`rookeeper watch -r PATH` prints each change in a subtree"),
    ("status sessions", WATCH, LIVE_VIEWS),
    ("top trace", WATCH, "leave it out: this command keeps printing until Ctrl-C"),
    ("get", "-r -R --recursive --prefix", "`rookeeper ls -R PATH` lists a subtree, and `rookeeper export PATH` prints its data"),
    ("delete watch", "--prefix", "-r includes the subtree"),
    ("ls", "-l -a", "`rookeeper du PATH` shows the size of each child, and `rookeeper stat PATH` the metadata of one"),
    ("delete", "-f --force", "leave it out: delete never asks, and exits with 1 if the znode does not exist"),
    ("delete", "--dry-run -n -i --interactive", "`rookeeper ls -R PATH` lists what -r would delete, and changes nothing"),
    ("cp mv", "--dry-run -n", "`rookeeper ls -R SOURCE` lists what it would take, and `rookeeper diff SOURCE TARGET` what differs in a target that exists"),
    ("restore", "--dry-run -n", "`rookeeper restore --check ARCHIVE` verifies an archive, and changes nothing"),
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
pub(super) fn hint(
    binary: &Command,
    place: &Place<'_>,
    typed: &str,
    words: &[String],
) -> Option<String> {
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
    hint.map(str::to_owned).or_else(|| hint_for_missing_feature(binary, place, typed))
}

/// Returns the hint for an option that many tools have, in a command without a row for it.
fn hint_for_missing_feature(binary: &Command, place: &Place<'_>, typed: &str) -> Option<String> {
    if is_one_of(typed, WATCH) {
        let (family, action) = place.name.split_once(' ')?;
        if !is_one_of(action, "list get resolve pick") {
            return None;
        }
        return Some(match binary.find_subcommand(family)?.find_subcommand("watch") {
            Some(_) => format!("`rookeeper {family} watch` in its place prints each change"),
            None => LIVE_VIEWS.to_owned(),
        });
    }

    match typed {
        "--json" => Some("leave it out: this command has no JSON".to_owned()),
        "--dry-run" => Some("this command has no dry run; nothing was done".to_owned()),
        _ => None,
    }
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
