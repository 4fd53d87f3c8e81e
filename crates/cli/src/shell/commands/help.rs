//! The `help` command, and the hints for an unknown command.

use command::options::ParsedArgs;
use command::{CommandError, CommandResult, print_line};

use super::{Command, all, find, names, old_syntax};
use crate::shell::Shell;

/// How similar a command's name must be to a mistyped one, as Jaro similarity.
const SIMILARITY_MIN: f64 = 0.75;

/// What the file utilities and etcdctl call a command, and its name here.
const SYNONYMS: [(&[&str], &str); 5] = [
    (&["cat"], "get"),
    (&["put"], "set"),
    (&["mkdir", "touch"], "create"),
    (&["rm", "rmdir", "del", "remove"], "delete"),
    (&["list", "dir", "cd"], "ls"),
];

/// The name, summary and example of each command.
#[rustfmt::skip]
const TOPICS: &[(&str, &str, &str)] = &[
    ("addWatch", "Set a watch that stays after it fires.", "addWatch -m PERSISTENT /app"),
    ("addauth", "Add credentials to this session.", "addauth digest user:password"),
    ("close", "Close the session.", "close"),
    ("config", "Print the members of the ensemble.", "config -c"),
    ("connect", "Close the session and open a new one.", "connect zoo1:2181"),
    ("cp", "Copy a subtree, except its ephemeral znodes.", "cp /app /app-copy"),
    ("create", "Create a znode. An ACL has the form scheme:id:cdrwa,...", "create -s /jobs/job- 'some data'"),
    ("delete", "Delete a znode that has no children.", "delete -v 3 /app/db"),
    ("deleteall", "Delete a subtree.", "deleteall /app"),
    ("delquota", "Remove one limit of a quota, or the whole quota.", "delquota -n /app"),
    ("diff", "Compare two subtrees: < only left, > only right, ! different data or ACL.", "diff /app /app-copy"),
    ("du", "Print the bytes and znodes below each child, most memory first.", "du /"),
    ("edit", "Edit the data in $EDITOR. The write fails if the znode changed meanwhile.", "edit /app/db"),
    ("exit", "Close the session and leave the shell.", "exit"),
    ("export", "Write a subtree as JSON, except /zookeeper and ephemeral znodes.", "export /app app.json"),
    ("find", "List the paths whose last name matches a pattern with * and ?.", "find / 'lock-*'"),
    ("get", "Print the data of a znode.", "get -s /app/db"),
    ("getAcl", "Print the ACL of a znode.", "getAcl /app"),
    ("getAllChildrenNumber", "Count all znodes below a znode.", "getAllChildrenNumber /app"),
    ("getEphemerals", "List this session's ephemeral znodes that start with a prefix.", "getEphemerals /app"),
    ("grep", "Print the lines of data in a subtree that contain a text.", "grep -i /app localhost"),
    ("help", "List the commands, or explain one.", "help create"),
    ("history", "Print the last commands with their numbers.", "history"),
    ("import", "Create an exported subtree at a path. The file - is standard input.", "import app.json /app"),
    ("listquota", "Print the quota of a znode and its usage.", "listquota /app"),
    ("ls", "List the children of a znode.", "ls -R /app"),
    ("mv", "Copy a subtree, then delete the source unless it has ephemeral znodes.", "mv /app /old-app"),
    ("printwatches", "Turn the printing of watch events on or off.", "printwatches off"),
    ("quit", "Close the session and leave the shell.", "quit"),
    ("reconfig", "Change the members of the ensemble.", "reconfig -remove 3"),
    ("redo", "Repeat a command by its number in the history.", "redo 2"),
    ("removewatches", "Remove this session's watches on a znode.", "removewatches /app -d"),
    ("set", "Set the data of a znode. Quote data that contains spaces.", "set /app/db '{\"port\": 5432}'"),
    ("setAcl", "Set the ACL of a znode, in the form scheme:id:cdrwa,...", "setAcl /app auth::cdrwa,world:anyone:r"),
    ("setquota", "Limit the znodes or bytes in a subtree. A soft limit only logs.", "setquota -N 1000 /app"),
    ("stat", "Print the metadata of a znode.", "stat /app"),
    ("sync", "Wait until this server has caught up with the leader.", "sync /"),
    ("tree", "Draw a subtree.", "tree -L 2 /"),
    ("version", "Print the version of the shell.", "version"),
    ("watch", "Print every change in a subtree until Ctrl-C.", "watch /app"),
    ("whoami", "Print the identities of this session.", "whoami"),
];

pub(super) fn help(_: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let Some(name) = args.words.get(1) else {
        all().for_each(|command| print_line(&format!("{:22}{}", command.name, command.summary())));
        print_line(
            "\n`help COMMAND` explains its options. A line that starts with # is a comment.",
        );
        return Ok(());
    };
    let unknown = || CommandError::new(format!("Command not found {name}{}", hint(name)));
    describe(find(name).ok_or_else(unknown)?);
    Ok(())
}

/// Prints the usage, options and example of a command.
pub(super) fn describe(command: &Command) {
    let (summary, example) = topic(command);
    let usage = command.usage();
    print_line(&format!(
        "{summary}\n\nUsage: {}",
        usage.lines().next().unwrap_or_default().trim_end()
    ));
    for option in command.options.all {
        let name = format!("-{}{}", option.name, if option.takes_value { " <arg>" } else { "" });
        print_line(&format!("  {name:16}{}", option.description));
    }
    print_line(&format!("\nExample: {example}"));
}

/// Returns a line of advice for an unknown command, with a leading newline, or an empty string.
pub(super) fn hint(unknown: &str) -> String {
    if let Some((_, note)) = old_syntax::find_replacement(unknown) {
        return format!("\n{note}");
    }
    if let Some((_, name)) = SYNONYMS.iter().find(|(words, _)| words.contains(&unknown)) {
        return format!("\nDid you mean `{name}`?");
    }
    if unknown.contains(char::is_whitespace) {
        return format!(
            "\n{unknown:?} is one word; separate the words with plain, unquoted spaces"
        );
    }

    let lowercase = unknown.to_lowercase();
    let scored = names().map(|name| (strsim::jaro(&lowercase, &name.to_lowercase()), name));
    let similar = scored.filter(|(similarity, _)| *similarity >= SIMILARITY_MIN);
    let nearest = names().find(|name| {
        let is_same = name.eq_ignore_ascii_case(unknown);
        is_same || (name.len() == unknown.len() && is_transposed(name, unknown))
    });
    let nearest = nearest.or(similar.max_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, name)| name));
    nearest.map(|name| format!("\nDid you mean `{name}`?")).unwrap_or_default()
}

/// True if two neighboring letters are swapped, which Jaro similarity misses in short names.
fn is_transposed(name: &str, typed: &str) -> bool {
    strsim::osa_distance(name, typed) == 1 && strsim::levenshtein(name, typed) == 2
}

/// The summary and the example of a command.
pub(super) fn topic(command: &Command) -> (&'static str, &'static str) {
    let topic = TOPICS.iter().find(|(name, ..)| *name == command.name);
    topic.map_or(("", ""), |(_, summary, example)| (summary, example))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::words;

    #[test]
    fn every_command_has_a_valid_example_and_explains_its_options() {
        assert!(names().eq(TOPICS.iter().map(|(name, ..)| *name)));
        for command in all() {
            let args = command.options.parse(&words::split(topic(command).1).all).unwrap();
            assert_eq!(args.word(0), command.name);
            let range = command.words_min..=command.words_max;
            assert!(range.contains(&(args.words.len() - 1)), "{}", command.name);
            assert!(command.options.all.iter().all(|option| !option.description.is_empty()));
        }
    }

    #[test]
    fn unknown_commands_get_a_hint() {
        for (typed, advice) in [
            ("craete", "`create`"),
            ("getacl", "`getAcl`"),
            ("gte", "`get`"),
            ("delet", "`delete`"),
            ("ls2", "`ls -s`"),
            ("rmr", "`deleteall`"),
            ("ls\u{a0}/", "plain, unquoted spaces"),
        ] {
            assert!(hint(typed).contains(advice), "{typed}: {}", hint(typed));
        }
        assert_eq!(hint("xyzzy"), "");
    }
}
