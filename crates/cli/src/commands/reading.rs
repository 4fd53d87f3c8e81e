//! get, ls, stat, and what else only looks.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::json;

use super::Command;
use crate::acl::letters;
use crate::answer::{Answer, Content};
use crate::complaint::{About, Complaint, see_path};
use crate::dump;
use crate::shell::Shell;
use tools::options::{Given, flag};
use tools::{complain, escape_field};

pub(super) const COMMANDS: &[Command] = &[
    Command::new("get", GET, 1, get).at_most(2).with(&[
        flag("s", "Print znode stats additionally"),
        flag("w", "Watch for changes on the znode"),
        flag("b", "Output data in base64 format"),
        flag("x", "Output data in hexdump format"),
    ]),
    Command::new("getAcl", "[-s] path", 1, get_acl).with(&[flag("s", "Also print the stat")]),
    Command::new("getAllChildrenNumber", "path", 1, count),
    Command::new("getEphemerals", "path", 0, ephemerals).at_most(1),
    Command::new("ls", "[-s] [-w] [-R] path", 1, ls).at_most(2).with(&[
        flag("s", "Also print the stat"),
        flag("w", "Watch for the next change of the children"),
        flag("R", "List the whole subtree, one path per line"),
    ]),
    Command::new("stat", "[-w] path", 1, stat)
        .at_most(2)
        .with(&[flag("w", "Watch for the next change, creation or deletion")]),
];

const GET: &str = "[-s] [-w] [-b] [-x] path
 -b   Output data in base64 format
 -s   Print znode stats additionally
 -w   Watch for changes on the znode
 -x   Output data in hexdump format
";

/// Whether to watch. Long ago one wrote `get path watch`, and some still do.
fn watches(given: &Given, usage: &str) -> bool {
    let is_old = given.words.len() > 2;
    if is_old {
        let name = given.word(0);
        complain(&format!(
            "'{name} path [watch]' has been deprecated. Please use '{name} {usage} path' instead."
        ));
    }
    is_old || given.has("w")
}

fn get(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let path = see_path(given.word(1))?;
    let node = if watches(given, "[-s] [-w]") {
        let (node, watch) = shell.wait(client.get_and_watch(path))?.about(path)?;
        shell.keep(path, "DataWatchRemoved", watch);
        node
    } else {
        shell.wait(client.get(path))?.about(path)?
    };
    let value = json!(Content::of(path, &node));
    let data = if node.is_null { b"null".to_vec() } else { node.data };
    let shown = match (given.has("x"), given.has("b")) {
        (true, _) => dump::hex(&data),
        (false, true) => BASE64.encode(&data),
        (false, false) => String::from_utf8_lossy(&data).into_owned(),
    };
    shell.answer(Answer::new(shown, value).with_stat(&node.stat, given.has("s")));
    Ok(())
}

fn ls(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let path = see_path(given.word(1))?;
    if given.has("R") {
        if given.has("w") {
            complain("warning: -w has no effect with -R; use addWatch");
        }
        return super::subtree::list(shell, path, |_| true);
    }
    let mut children = if watches(given, "[-w]") {
        let (children, watch) = shell.wait(client.children_and_watch(path))?.about(path)?;
        shell.keep(path, "ChildWatchRemoved", watch);
        children
    } else {
        shell.wait(client.children(path))?.about(path)?
    };
    children.names.sort();
    let shown = format!("[{}]", children.names.join(", "));
    let value = json!({ "path": path, "children": children.names });
    shell.answer(Answer::new(shown, value).with_stat(&children.stat, given.has("s")));
    Ok(())
}

fn stat(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let path = see_path(given.word(1))?;
    let stat = if watches(given, "[-w]") {
        let (stat, watch) = shell.wait(client.exists_and_watch(path))?.about(path)?;
        shell.keep(path, "DataWatchRemoved", watch);
        stat
    } else {
        shell.wait(client.exists(path))?.about(path)?
    };
    let stat = stat.ok_or_else(|| Complaint::new(format!("Node does not exist: {path}")))?;
    shell.answer(Answer::quiet(json!({ "path": path })).with_stat(&stat, true));
    Ok(())
}

fn get_acl(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let path = see_path(given.word(1))?;
    let (acl, stat) = shell.wait(client.acl(path))?.about(path)?;
    let entries = acl.iter().map(|entry| {
        let (scheme, id, perms) = (entry.id.scheme(), entry.id.name(), letters(entry.perms));
        let value = json!({ "scheme": scheme, "id": id, "perms": perms });
        (format!("'{},'{}\n: {perms}", escape_field(scheme), escape_field(id)), value)
    });
    let mut answer = Answer::list(entries);
    answer.value = json!({ "path": path, "acl": answer.value });
    shell.answer(answer.with_stat(&stat, given.has("s")));
    Ok(())
}

fn count(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let path = see_path(given.word(1))?;
    let count = shell.wait(client.count_descendants(path))?.about(path)?;
    shell.answer(Answer::new(count.to_string(), json!({ "path": path, "count": count })));
    Ok(())
}

fn ephemerals(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let prefix = if given.words.len() > 1 { see_path(given.word(1))? } else { "/" };
    let mut paths = shell.wait(client.ephemerals(prefix))?.about(prefix)?;
    paths.sort();
    shell.answer(Answer::new(format!("[{}]", paths.join(", ")), json!(paths)));
    Ok(())
}
