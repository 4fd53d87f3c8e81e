//! Hints for an operand that is one too many.

use clap::Arg;
use formats::secrets::is_secret_key;

use super::{Place, is_one_of};

/// Returns the tips for `words[position]`, which `place` does not take.
pub(super) fn hints(place: &Place<'_>, words: &[String], position: usize) -> Vec<String> {
    let mut tips = vec![format!("argument {position} is one too many")];
    tips.extend(hint(place, words, position));
    tips
}

fn hint(place: &Place<'_>, words: &[String], position: usize) -> Option<String> {
    let name = &place.name;
    let word = &words[position];
    let before = &words[..position];

    let is_after_secret = match before {
        [.., option, _] if option == "--auth" => true,
        [.., last] => last.starts_with("--auth=") || is_secret_key(last),
        [] => false,
    };
    if is_after_secret {
        let hint = "write a value as one word: `--auth digest:USER:PASSWORD`, or `-D NAME=VALUE`";
        return Some(hint.to_owned());
    }

    let runs_command = place.command.get_arguments().any(Arg::is_last_set);
    if runs_command && words.iter().all(|word| word != "--") {
        return Some(format!(
            "add `--` before the command to run: `rookeeper {name} ... -- COMMAND`"
        ));
    }

    let is_number = word.parse::<u32>().is_ok();
    let has_port = word.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    let may_be_server = has_port || is_one_of(name, "status sessions top console");
    let quote = "quote a value that has spaces, as in 'two words'";
    Some(match name.as_str() {
        "create" if word.matches(':').count() >= 2 => "write --acl before an ACL".to_owned(),
        "set" if is_number => format!("{quote}, or write --version before a version"),
        "create" | "set" | "job assign" => quote.to_owned(),
        "delete" if is_number => "write --version before a version".to_owned(),
        "undo" if !word.starts_with('/') => "write --to before the moment".to_owned(),
        "backup" if before.iter().any(|word| is_one_of(word, "save create")) => {
            "the archive is the only operand: `rookeeper backup --config ZOO.CFG ARCHIVE`"
                .to_owned()
        }
        "restore" if !word.ends_with(".cfg") => "write --data-dir before the directory".to_owned(),
        "certs" => "write --member before a server's host, or --client before a name".to_owned(),
        "watch" if before.iter().any(|word| word == "--") => {
            "watch runs no command; pipe its lines into a `while read` loop".to_owned()
        }
        _ if word.ends_with(".cfg") && place.find_option("config").is_some() => {
            "write --config before the zoo.cfg".to_owned()
        }
        _ if word.starts_with('/') && is_one_of(name, "get ls stat delete watch tree du") => {
            format!("`rookeeper {name}` takes one path; run it once for each")
        }
        _ if may_be_server && place.find_option("server").is_some() => {
            "if it names a server, write `--server HOST:PORT`".to_owned()
        }
        _ => return None,
    })
}
