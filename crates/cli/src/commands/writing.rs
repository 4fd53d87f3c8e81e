//! create, set, delete, setAcl.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use rookeeper_client::{Acl, CreateError, ErrorCode, Perms};
use serde_json::json;

use super::{Command, number};
use crate::acl;
use crate::answer::Answer;
use crate::complaint::{About, Complaint, keeper_error, see_path};
use crate::dump;
use crate::shell::Shell;
use crate::walk::progress;
use tools::options::{Choice, Given, flag, value};
use tools::{complain, mention};

/// As many milliseconds as fit beside the mark of such znodes.
const TTL_MS_MAX: u64 = 0xff_ffff_ffff;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("create", "[-s] [-e] [-c] [-t ttl] path [data] [acl]", 1, create).at_most(3).with(
        &[
            flag("e", "Ephemeral: deleted when this session ends"),
            flag("s", "Sequential: the server appends a 10-digit counter to the name"),
            flag("c", "Container: deleted after its last child is deleted"),
            value("t", "TTL: deleted after this many milliseconds without changes or children"),
            BASE64_DATA,
            HEX_DATA,
            FILE_DATA,
        ],
    ),
    Command::new("delete", "[-v version] path", 1, delete)
        .at_most(2)
        .with(&[value("v", "Delete only if the data has this version")]),
    Command::new("set", SET, 1, set).at_most(2).with(&[
        flag("s", "Print znode stats additionally"),
        value("v", "Set with an expected version"),
        BASE64_DATA,
        HEX_DATA,
        FILE_DATA,
    ]),
    Command::new("setAcl", "[-s] [-v version] [-R] path acl", 2, set_acl).with(&[
        flag("s", "Also print the stat"),
        value("v", "Set only if the ACL has this version"),
        flag("R", "Set it on the whole subtree"),
    ]),
];

const BASE64_DATA: Choice = flag("b", "Supply data in base64 format");
const HEX_DATA: Choice = flag("x", "Supply data in hexadecimal digits");
const FILE_DATA: Choice = value("file", "Read the data from a file; - is standard input");

/// What is to be written: a file, or what stands at this place.
fn data(shell: &Shell, given: &Given, place: usize) -> Result<Option<Vec<u8>>, Complaint> {
    let sources = [BASE64_DATA, HEX_DATA, FILE_DATA];
    if sources.iter().filter(|source| given.has(source.name)).count() > 1 {
        return Err(Complaint::new("only one of -b, -x and -file can be given"));
    }
    if let Some(file) = given.value(FILE_DATA.name) {
        return shell.read_file(file).map(Some);
    }
    let Some(word) = given.words.get(place) else { return Ok(None) };
    let said = if given.has(BASE64_DATA.name) {
        BASE64.decode(word).map_err(|error| format!("the data is not base64: {error}"))
    } else if given.has(HEX_DATA.name) {
        dump::bytes(word).ok_or_else(|| "the data is not hexadecimal".to_owned())
    } else {
        Ok(word.clone().into_bytes())
    };
    said.map(Some).map_err(Complaint::new)
}

const SET: &str = "path data [-s] [-v version] [-b]
 -b         Supply data in base64 format
 -s         Print znode stats additionally
 -v <arg>   Set with an expected version
";

/// Apache's shell skips the invalid parts of an ACL and applies the rest. Strict mode refuses it.
fn parse_acl(shell: &Shell, text: &str) -> Result<Vec<Acl<'static>>, Complaint> {
    if shell.is_strict() {
        acl::parse_strictly(text).map_err(Complaint::new)
    } else {
        Ok(acl::parse(text))
    }
}

fn create(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let ttl = ttl(given)?;
    let path = given.word(1);
    let data = data(shell, given, 2)?;
    // A file's data leaves its place to what follows.
    let acl = match given.words.get(if given.has(FILE_DATA.name) { 2 } else { 3 }) {
        Some(text) => parse_acl(shell, text)?,
        None => vec![Acl::world(Perms::ALL)],
    };
    if acl.is_empty() {
        // Nobody need be asked.
        complain(&keeper_error(ErrorCode::InvalidAcl, ""));
        return Err(Complaint::new("Acl is not valid : null"));
    }
    let mut create = client.create(path, data.as_deref().unwrap_or_default()).acl(&acl);
    if data.is_none() {
        create = create.without_data();
    }
    if given.has("e") {
        create = create.ephemeral();
    }
    if given.has("c") {
        create = create.container();
    }
    if let Some(ttl) = ttl {
        create = create.ttl(ttl);
    }
    if given.has("s") {
        create = create.sequential();
    } else {
        see_path(path)?;
    }
    match shell.wait(create.into_future())? {
        Ok(created) => {
            complain(&format!("Created {}", created.path));
            shell.answer(Answer::quiet(json!({ "path": created.path })));
        }
        Err(error) => {
            match error.code() {
                Some(ErrorCode::EphemeralOnLocalSession) => {
                    complain("Unable to create ephemeral node on a local session");
                }
                Some(code @ ErrorCode::InvalidAcl) => complain(&keeper_error(code, path)),
                Some(ErrorCode::Unimplemented) if ttl.is_some() => {
                    complain(
                        "A time to live takes servers with -Dzookeeper.extendedTypesEnabled=true",
                    );
                }
                _ => {}
            }
            return Err::<(), CreateError>(error).about(path);
        }
    }
    Ok(())
}

fn ttl(given: &Given) -> Result<Option<Duration>, Complaint> {
    let complain = |text: &str| Err(Complaint::new(text));
    if given.has("c") && (given.has("e") || given.has("s")) {
        return complain(
            "-c cannot be combined with -s or -e. Containers cannot be ephemeral or sequential.",
        );
    }
    let Some(ttl) = given.value("t") else { return Ok(None) };
    let Ok(ttl) = ttl.parse::<i64>() else { return complain("-t argument must be a long value") };
    if given.has("e") {
        return complain("TTLs cannot be used with Ephemeral znodes");
    }
    if given.has("c") {
        return complain("TTLs cannot be used with Container znodes");
    }
    match u64::try_from(ttl) {
        Ok(ttl @ 1..=TTL_MS_MAX) => Ok(Some(Duration::from_millis(ttl))),
        _ => complain(&format!("ttl must be positive and cannot be larger than: {TTL_MS_MAX}")),
    }
}

fn version(given: &Given) -> Result<i32, Complaint> {
    given.value("v").map_or(Ok(-1), number)
}

fn set(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let version = version(given)?;
    let data = data(shell, given, 2)?.ok_or_else(|| Complaint::new(format!("set {SET}")))?;
    let path = see_path(given.word(1))?;
    let stat = shell.wait(client.set(path, &data).version(version).into_future())?.about(path)?;
    shell.answer(Answer::quiet(json!({ "path": path })).with_stat(&stat, given.has("s")));
    Ok(())
}

fn delete(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    if given.words.len() > 2 {
        complain(
            "'delete path [version]' has been deprecated. Please use 'delete [-v version] path' instead.",
        );
    }
    let (version, path) = (version(given)?, see_path(given.word(1))?);
    shell.wait(client.delete(path).version(version).into_future())?.about(path)
}

fn set_acl(shell: &mut Shell, given: &Given) -> Result<(), Complaint> {
    let client = shell.client()?;
    let acl = parse_acl(shell, given.word(2))?;
    if acl.is_empty() {
        return Err(Complaint::new("Acl is not valid : null"));
    }
    let (version, path) = (version(given)?, see_path(given.word(1))?);
    if given.has("R") {
        let paths = super::subtree::load(shell, path)?.paths()?;
        mention(&format!("{} znodes get this ACL, from {path} down", paths.len()));
        let (mut progress, mut failures) = (progress("setting ACLs", paths.len()), 0);
        for path in paths {
            let set = shell.wait(client.set_acl(&path, &acl).version(version).into_future())?;
            if let Err(complaint) = set.about(&path) {
                shell.remark(&complaint.text);
                failures += 1;
            }
            progress.advance(1);
        }
        if failures > 0 && shell.is_strict() {
            return Err(Complaint::new(format!("the ACL of {failures} znodes was not set")));
        }
        return Ok(());
    }
    let stat =
        shell.wait(client.set_acl(path, &acl).version(version).into_future())?.about(path)?;
    shell.answer(Answer::quiet(json!({ "path": path })).with_stat(&stat, given.has("s")));
    Ok(())
}
